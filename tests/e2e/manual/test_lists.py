"""The lists that sort the end-to-end tests, and the rule for retries."""
import re
import shutil
import subprocess
import sys

import pytest

from harness.box import ROOT
from harness.lists import FOLDER, entries


@pytest.mark.parametrize("name", ["slow", "threads", "unsteady"])
def test_each_line_names_a_test(name):
    for entry, comment in entries(name).items():
        file, _, test = entry.partition("::")
        with open(f"{FOLDER}/{file}", encoding="utf-8") as f:
            assert not test or re.search(rf"^def {test.partition('[')[0]}\(", f.read(), re.M), entry
        assert comment or name != "unsteady", f"{entry}: what is the suspected cause?"


def test_only_a_listed_test_may_pass_on_a_retry(tmp_path):
    (tmp_path / "e2e" / "harness").mkdir(parents=True)
    shutil.copy(f"{ROOT}/tests/junit_counts.py", tmp_path)
    shutil.copy(f"{FOLDER}/harness/lists.py", tmp_path / "e2e" / "harness")
    (tmp_path / "e2e" / "unsteady.txt").write_text("a/test_b.py::test_listed # a race\na/test_b.py::test_broken # a race\n")
    first = {"test_good": "", "test_listed[1]": "<failure/>", "test_listed_not": "<failure/>", "test_broken": "<error/>",
             "test_left_out": '<skipped message="no helm"/>'}
    retry = {"test_listed[1]": "", "test_listed_not": "", "test_broken": "<failure/>"}
    for name, cases in (("first", first), ("retry", retry)):
        text = "".join(f'<testcase classname="a.test_b" name="{test}">{inside}</testcase>' for test, inside in cases.items())
        (tmp_path / name).write_text(f"<testsuite>{text}</testsuite>")

    def counted(*args):
        return subprocess.check_output([sys.executable, "junit_counts.py", *args], cwd=tmp_path, text=True).splitlines()

    assert counted("--unsteady", "first") == ["a/test_b.py::test_listed[1]", "a/test_b.py::test_broken"]
    assert counted("e2e", "first", "retry") == ["2 2 1", "UNSTEADY e2e: a/test_b.py::test_listed[1]",
                                                "FAILED e2e: a/test_b.py::test_listed_not", "FAILED e2e: a/test_b.py::test_broken",
                                                "SKIPPED e2e: 1: no helm"]
