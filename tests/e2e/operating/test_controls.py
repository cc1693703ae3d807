"""Characters that steer a display reach no terminal, log, export or page, and the mail keeps them."""

import contextlib
import email.policy
import json
import os
import pty
import subprocess

import pytest
from harness.admin import TOKEN, TOKENS
from harness.box import Box, program
from harness.browser import Browser, chromium
from harness.cli import Cli
from harness.customers import Customers
from harness.ports import free_port

DIRECTIONS = "\u061c\u200e\u200f\u202a\u202b\u202c\u202d\u202e\u2066\u2067\u2068\u2069"
CONTROLS = DIRECTIONS + "\x85\x9b\u2028\u2029"
SUBJECT, REASON = f"Zoë{DIRECTIONS}fdp.exe", f"Zoë{CONTROLS}moves"


@pytest.fixture(scope="module")
def site():
    with contextlib.closing(Box("controls")) as box:
        box.web = f"127.0.0.1:{free_port()}"
        box.start(config={"admin": {"dashboard": box.web, "tokens": TOKENS}})
        box.submit("ann@dest.example", f"From: <s@src.example>\r\nSubject: {SUBJECT}\r\n\r\nhello\r\n".encode())
        box.got = box.sink.one("ann@dest.example")
        Customers(box).do("POST", "suppressions", {"action": "add", "addresses": ["a@b.example"], "reason": REASON})
        yield box


def assert_shown(text):
    assert "Zoë" in text and not set(text) & set(CONTROLS), ascii(text)


def test_the_mail_keeps_them(site):
    assert email.message_from_bytes(site.got.content, policy=email.policy.default)["Subject"] == SUBJECT


@pytest.mark.parametrize("form", ["wide", "json", "jsonl", "yaml", "csv"])
def test_the_command(site, form):
    for words in (("msg", "find", "ann@dest.example"), ("suppress", "list")):
        assert_shown(Cli(site).ok(*words, "-o", form))


def test_json_keeps_its_value(site):
    assert Cli(site).lines("suppress", "list")[0]["reason"] == REASON
    answer = site.admin("scheduler").request("GET", "/api/v2/suppressions")[1].decode()
    assert_shown(answer)
    assert json.loads(answer)["suppressions"][0]["reason"] == REASON


def test_the_log(site):
    assert_shown(site.log("scheduler").text())


def test_an_error_on_a_terminal(site):
    ours, theirs = pty.openpty()
    subprocess.run([program("postrider"), REASON], stderr=theirs, timeout=60, check=False)
    said = os.read(ours, 4096).decode()
    os.close(ours)
    os.close(theirs)
    assert_shown(said)


@pytest.mark.skipif(chromium() is None, reason="no chromium: deploy/install-deps.sh test-all")
def test_the_dashboard(site):
    export = """new Promise(resolve => {
        HTMLAnchorElement.prototype.click = () => {};
        URL.createObjectURL = blob => resolve(blob.text());
        [...document.querySelectorAll('main .csv')].find(button => button.offsetParent).click(); })"""
    with contextlib.closing(Browser(TOKEN)) as page:
        page.go(f"http://{site.web}/#/suppressions")
        page.wait("document.querySelector('main').innerText.includes('Zoë')")
        assert_shown(page.js("document.body.textContent"))
        assert_shown(page.js(export))
