"""The lists beside conftest.py, such as slow.txt. A line names a file, a test or one case of it."""
import functools
import os

FOLDER = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))


@functools.cache
def entries(name):
    """Entry -> the comment on its line"""
    with open(os.path.join(FOLDER, name + ".txt"), encoding="utf-8") as f:
        lines = [line.partition("#") for line in f]
    return {entry.strip(): comment.strip() for entry, _, comment in lines if entry.strip()}


def names(name, test):
    """test: FOLDER/test_FILE.py::test_NAME[CASE]"""
    return any(test == entry or test.startswith((entry + "::", entry + "[")) for entry in entries(name))
