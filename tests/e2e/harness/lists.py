"""The lists beside conftest.py, such as slow.txt. A line names a file, a test or one case of it."""
import functools
import os

FOLDER = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
SLOW = ("slow", "neighbours", "costly")


@functools.cache
def entries(name):
    """Entry -> the comment on its line"""
    with open(os.path.join(FOLDER, name + ".txt"), encoding="utf-8") as f:
        lines = [line.partition("#") for line in f]
    return {entry.strip(): comment.strip() for entry, _, comment in lines if entry.strip()}


def names(name, test):
    """test: FOLDER/test_FILE.py::test_NAME[CASE]"""
    return not entries(name).keys().isdisjoint((test, test.partition("[")[0], test.partition("::")[0]))


def slow_files():
    """Roughly the longest first."""
    return list(dict.fromkeys(entry.partition("::")[0] for name in SLOW for entry in entries(name)))


def part_of(files, part):
    """part: K/N, with K from 1 to N. The files are dealt out in turn."""
    k, n = map(int, part.split("/"))
    return files[k - 1 :: n]
