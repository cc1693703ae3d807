"""Only the changelog, upgrading.md and the table of formats speak of earlier releases and retired settings."""

import re
from pathlib import Path

from harness.box import ROOT, VERSION
from harness.manual import RETIRED

HISTORY = ("CHANGELOG.md", "docs/operate/upgrading.md")
FOLDERS = ("docs", "common", "ingress", "scheduler", "deliverer", "deploy", "tests")
RELEASES = {folder.name for folder in Path(ROOT, "tests/released").glob("[0-9]*")} - {VERSION}
# Without their section too, unless they are plain words or a present setting has that key.
RETIRED_KEYS = {key for key in (name.rpartition(".")[2] for name in RETIRED) if "_" in key} - {"null_sender"}


def history_in(text):
    """The releases and settings that it names. A measurement may name its build, and rollback_to its value."""
    text = re.sub(r"Postrider [\d.]+ \([0-9a-f]+\)|\| `rollback_to` \| `[\d.]+` \|", "", text)
    words = set(re.findall(r"\w+(?:\.\w+)*", text))
    keys = {word.rpartition(".")[2] for word in words}
    return sorted(words & {*RELEASES, *RETIRED} | keys & RETIRED_KEYS)


def test_what_counts_as_history():
    text = "Since 0.2.0. Set `by_class` or `fair_shares.mail` in 10.1.0.0/16. Postrider 0.3.0 (b81c7210)"
    assert history_in(text) == ["0.2.0", "by_class", "fair_shares.mail"]


def test_pages_describe_the_present():
    pages = [*Path(ROOT).glob("*.md"), *(page for folder in FOLDERS for page in Path(ROOT, folder).rglob("*.md"))]
    texts = {str(page.relative_to(ROOT)): page.read_text().partition("\n## On-disk formats\n")[0] for page in pages}
    assert not {page: names for page, text in texts.items() if page not in HISTORY and (names := history_in(text))}


def test_the_changelog_names_each_retired_setting():
    changelog = Path(ROOT, "CHANGELOG.md").read_text()
    assert RETIRED
    assert not [name for name in RETIRED if f"`{name}`" not in changelog]
