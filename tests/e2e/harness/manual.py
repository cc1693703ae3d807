"""The fenced blocks of README.md and docs/."""
import glob
import os
import re

from .box import ROOT

BLOCK = re.compile(r"^( *)```(\w*)\n(.*?)^ *```", re.M | re.S)
PAGES = {**{os.path.basename(p): p for p in sorted(glob.glob(f"{ROOT}/docs/**/*.md", recursive=True))}, "../README.md": f"{ROOT}/README.md",
         **{page: f"{ROOT}/docs/{page}" for page in ("README.md", "service/README.md")}}


def text_of(page):
    with open(PAGES[page], encoding="utf-8") as f:
        return f.read()


def blocks_of(page):
    """(language, text)"""
    return [(language, "".join(line.removeprefix(indent) for line in text.splitlines(True))) for indent, language, text in BLOCK.findall(text_of(page))]


def block(page, words):
    """The one block of the page that has these words."""
    found, = [text for _, text in blocks_of(page) if words in text]
    return found


def typed(text):
    """The commands of a block, without comments; where there is a prompt, without what they print."""
    found = text.replace("\\\n", " ").splitlines()
    found = [line.removeprefix("$ ") for line in found if line.startswith("$ ")] or found
    return [re.sub(r"\s+#\s.*", "", line).rstrip() for line in found if line.strip() and not line.startswith("# ")]


def lines(page, words):
    return typed(block(page, words))
