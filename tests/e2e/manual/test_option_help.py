"""An option's help is about its own command."""

import functools
import re
import subprocess
from pathlib import Path

import pytest
from harness.box import ROOT, program


@functools.cache
def said(*words):
    return subprocess.check_output([program("postrider"), *words], text=True, timeout=60)


def helps():
    """(command, option, help) of all commands, which the completion for fish has in one output."""
    found = re.findall(r"(?m)^complete -c postrider -n '(.*?)' -l (\S+).* -d '(.*)'$", said("completion", "fish"))
    return [(" ".join(re.findall(r"_from ([\w-]+)", when)), option, text) for when, option, text in found]


def test_no_help_makes_exceptions_for_other_commands():
    nouns = "|".join({command.split()[0] for command, _, _ in helps()})
    exception = re.compile(rf"([;,] |\()(for|with|in) `?({nouns})(s|ing)?\b|(; |\()({nouns})( \w+)?: ")
    for text in ("domain; for init, the sender's", "recipient; for `msg redirect` several", "connections (bench: 20)"):
        assert exception.search(text)
    assert len(helps()) > 500 and not {(option, text) for _, option, text in helps() if exception.search(text)}


def test_each_row_reaches_its_commands():
    rows = re.findall(r'(?m)^\{\w+, "(.*?)", "(.*)"\},', Path(ROOT, "deploy/cli/option_help.inc").read_text())
    shown = {(name, text.replace("\\", "")) for command, _, text in helps() for name in (command, command.split()[0])}
    assert rows and {(name, text) for names, text in rows for name in names.split(",")} <= shown


@pytest.mark.parametrize(
    "command, text", [("msg delete", "recipient domain"), ("dkim new", "domain that the key signs for")]
)
def test_one_option_with_two_meanings(command, text):
    assert re.search(rf"--domain DOMAIN +{text}\n", said(*command.split(), "--help"))
    assert text in said("man", "postrider") and text in said("help", "reference")
