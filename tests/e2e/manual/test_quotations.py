"""Slow tests take their commands from the manual. An edit that removes one fails here, long before they run."""

import ast
import pathlib

from harness import manual

READERS = {"block": manual.block, "lines": manual.block, "inline": manual.inline}


def calls(tree):
    """(name, arguments)"""
    return [(n.func.id, n.args) for n in ast.walk(tree) if isinstance(n, ast.Call) and isinstance(n.func, ast.Name)]


def quotations(tree):
    """(reader, page, words), also where a function of the file passes its parameter on as the words."""
    assigned = {ast.unparse(n.targets[0]): n.value for n in tree.body if isinstance(n, ast.Assign)}
    all_calls = calls(tree)
    for function in (n for n in ast.walk(tree) if isinstance(n, ast.FunctionDef)):
        parameters = [a.arg for a in function.args.args]
        for reader, arguments in calls(function):
            if reader not in READERS or len(arguments) != 2:
                continue
            page, words = (assigned.get(getattr(a, "id", None), a) for a in arguments)
            given = [words]
            if getattr(words, "id", None) in parameters:
                at = parameters.index(words.id)
                given = [passed[at] for name, passed in all_calls if name == function.name and at < len(passed)]
            if isinstance(page, ast.Constant):
                yield from ((reader, page.value, w.value) for w in given if isinstance(w, ast.Constant))


def test_the_manual_has_what_tests_take_from_it():
    sources = {path: path.read_text() for path in pathlib.Path(__file__).parents[1].glob("*/*.py")}
    trees = {path: ast.parse(text) for path, text in sources.items() if "manual import" in text}
    found = {(path.name, *q) for path, tree in trees.items() for q in quotations(tree)}
    missing = []
    for file, reader, page, words in sorted(found):
        try:
            READERS[reader](page, words)
        except (KeyError, ValueError):
            missing.append((file, page, words))
    assert len(found) > 100 and not missing
