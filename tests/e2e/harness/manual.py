"""The fenced blocks of README.md and docs/."""
import glob
import os
import re

from .box import ROOT

BLOCK = re.compile(r"^( *)```(\w*)\n(.*?)^ *```", re.M | re.S)
PAGES = {**{os.path.basename(p): p for p in sorted(glob.glob(f"{ROOT}/docs/**/*.md", recursive=True))}, "../README.md": f"{ROOT}/README.md",
         **{page: f"{ROOT}/docs/{page}" for page in ("README.md", "service/README.md")}}
with open(f"{ROOT}/common/conf/schema/retired.c", encoding="utf-8") as table:
    RETIRED = re.findall(r'^    "([\w.]+)",$', table.read(), re.M)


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


def inline(page, begin):
    """The one command within the text that begins so."""
    found, = {" ".join(c.split()) for c in re.findall(f"`({re.escape(begin)}[^`]*)`", text_of(page))}
    return found


def typed(text):
    """The commands of a block, without comments; where there is a prompt, without what they print."""
    found = text.replace("\\\n", " ").splitlines()
    found = [line.removeprefix("$ ") for line in found if line.startswith("$ ")] or found
    return [re.sub(r"\s+#\s.*", "", line).rstrip() for line in found if line.strip() and not line.startswith("# ")]


def lines(page, words):
    return typed(block(page, words))


def added(base, more):
    """As install.md says: into the same sections, and an entry of the same name is changed."""
    if isinstance(base, dict) and isinstance(more, dict):
        return {**base, **{key: added(base.get(key), value) for key, value in more.items()}}
    if isinstance(base, list):
        more = [entry for entry in more if entry not in base]
        return [entry for entry in base if not any(is_same(entry, new) for new in more)] + more
    return more


def is_same(a, b):
    keys = ("name", "address", "domain", "destination")
    return isinstance(a, dict) and any(key in a and a[key] == b.get(key) for key in keys)


def steps(text):
    """(command, output) for each prompt of a block."""
    return re.findall(r"(?m)^\$ ((?:.*\\\n)*.*)\n((?:(?!\$ ).*\n)*)", text)


VARIES = re.compile("|".join((
    r"\b0[0-9A-Z]{15}\b|[0-9a-f]{16,32}\b",  # ids
    r"\b\d{4}-\d\d-\d\dT?|(?<![\d.:])\d\d:\d\d(:\d\d(\.\d+)?)?|\b1\d{9}\b",  # dates and times
    r"\b(\w{3} )?(Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec) +\d+",
    r"\b(\d+(\.\d+)? ?(ms|[dhms]))+\b",  # a duration
    r"[·▁-█]{10,}",  # a chart by the hour
    r"(?<=compressed: to )\d\d\.\d(?=K)",
    r"(?<=\.yaml:)\d+|(?<=\"number\": )\d+|(?<=\"size\": )\d+|(?<=Content-Length: )\d+",
)))


def shows(printed, said):
    """Whether an output is the printed one, apart from spacing and what varies. "..." is any text in a line or, alone, any lines."""
    def plain(text):
        return [" ".join(line.split()) + "\n" for line in VARIES.sub("*", text).splitlines() if line.strip()]
    pattern = (r"(?:.*\n)*" if line == "...\n" else ".*".join(map(re.escape, line.split("..."))) for line in plain(printed))
    return bool(re.fullmatch("".join(pattern), "".join(plain(said))))
