#!/usr/bin/python3
"""previous_tests.py [FILE...] [PYTEST OPTION...]
Runs the quick end-to-end tests of the previous release, unchanged, against today's programs.

  FILE            only these tests, such as smtp/test_ingress_verbs.py
  POSTRIDER_BIN   the programs; default: build/release/bin
  POSTRIDER_PART  K/N: only every Nth file, from the Kth on
  E2E_WORKERS     default: four for each processor, at most 8

tests/released/VERSION/differences.txt lists the tests that may fail, each with its reason. They are reported as XFAIL,
or as XPASS if they pass: remove those from the list. Any other failure gives exit code 1.
A reason that begins with "not run:" keeps the test from starting.
Exit code 3: the programs are missing, or this clone lacks the release's commit."""

import glob
import json
import os
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
RELEASE = max((p.parent for p in HERE.glob("*/release.json")), key=lambda p: [int(n) for n in p.name.split(".")])


def differences():
    reasons = {}
    for line in (RELEASE / "differences.txt").read_text().splitlines():
        if line.strip() and not line.startswith("#"):
            test, _, reason = (part.strip() for part in line.partition(" # "))
            if "::" not in test or not reason:
                sys.exit(f"{RELEASE}/differences.txt: expected 'FILE::TEST  # reason': {line}")
            reasons[test] = reason
    return reasons


def pytest_collection_modifyitems(items):
    """This file is also a plugin of the run that it starts."""
    reasons = differences()
    for item in items:
        if reason := reasons.get(item.nodeid) or reasons.get(item.nodeid.partition("[")[0]):
            item.add_marker(pytest.mark.xfail(reason=reason, run=not reason.startswith("not run:")))


def check_out(commit, tree):
    """The tests also read the release's examples and manual, and ask git for its files."""
    subprocess.run(["git", "clone", "--quiet", "--shared", "--no-checkout", ROOT, tree], check=True)
    subprocess.run(["git", "-C", tree, "checkout", "--quiet", "--detach", commit], check=True)
    tree.chmod(0o755)
    (tree / "build").mkdir()
    (tree / "build/tools").symlink_to(ROOT / "build/tools")


def main(arguments):
    if {"-h", "--help"} & set(arguments):
        print(__doc__)
        return 0
    programs = Path(os.environ.get("POSTRIDER_BIN") or ROOT / "build/release/bin").resolve()
    commit = json.loads((RELEASE / "release.json").read_text())["commit"]
    if not (programs / "postrider").exists():
        print(f"no programs in {programs}: build them, or set POSTRIDER_BIN", file=sys.stderr)
        return 3
    if subprocess.run(["git", "-C", ROOT, "cat-file", "-e", commit], capture_output=True, check=False).returncode:
        print(f"this clone does not have {RELEASE.name} (commit {commit})", file=sys.stderr)
        return 3
    print(f"tests of {RELEASE.name}, programs in {programs}, {len(differences())} allowed differences", flush=True)
    workers = os.environ.get("E2E_WORKERS") or str(min(8, 4 * len(os.sched_getaffinity(0))))
    command = [sys.executable, "-m", "pytest", "-q", "-rfExX", "-p", "no:cacheprovider", "-p", Path(__file__).stem]
    command += ["-m", "not slow and not soak", "-n", workers, "--dist", "loadfile"]
    command += [argument.removeprefix("tests/e2e/") for argument in arguments]
    env = {**os.environ, "POSTRIDER_BIN": str(programs), "PYTHONPATH": str(HERE), "PYTHONDONTWRITEBYTECODE": "1"}
    env.pop("POSTRIDER_OLD_BIN", None)  # to those tests it means the release before theirs
    with tempfile.TemporaryDirectory(prefix="postrider-previous-", dir="/var/tmp") as tree:
        check_out(commit, Path(tree))
        if part := env.pop("POSTRIDER_PART", None):
            k, n = map(int, part.split("/"))
            command += sorted(glob.glob("*/test_*.py", root_dir=f"{tree}/tests/e2e"))[k - 1 :: n]
        return subprocess.run(command, cwd=f"{tree}/tests/e2e", env=env, check=False).returncode


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
