"""The lists that sort the end-to-end tests, and how results are counted."""
import re
import subprocess
import sys

import pytest

from harness.box import ROOT
from harness.lists import FOLDER, SLOW, entries, part_of, slow_files


@pytest.mark.parametrize("name", [*SLOW, "threads", "release", "asan", "large", "full_segments"])
def test_each_line_names_a_test(name):
    for entry in entries(name):
        file, _, test = entry.partition("::")
        with open(f"{FOLDER}/{file}", encoding="utf-8") as f:
            assert not test or re.search(rf"^def {test.partition('[')[0]}\(", f.read(), re.M), entry


def test_each_slow_test_is_in_one_part():
    dealt = [file for k in range(1, 8) for file in part_of(slow_files(), f"{k}/7")]
    for entry in (entry for name in SLOW for entry in entries(name)):
        assert dealt.count(entry.partition("::")[0]) == 1, entry


def test_failures_errors_and_skips_are_counted(tmp_path):
    cases = [("test_good", ""), ("test_bad[1]", "<failure/>"), ("test_teardown", ""), ("test_teardown", "<error/>"),
             ("test_left_out", '<skipped message="no helm"/>')]
    text = "".join(f'<testcase classname="a.test_b" name="{test}">{inside}</testcase>' for test, inside in cases)
    (tmp_path / "results").write_text(f"<testsuite>{text}</testsuite>")
    counted = subprocess.check_output(
        [sys.executable, f"{ROOT}/tests/junit_counts.py", "e2e", tmp_path / "results"], text=True
    )
    assert counted.splitlines() == [
        "1 2 1",
        "FAILED e2e: a/test_b.py::test_bad[1]",
        "FAILED e2e: a/test_b.py::test_teardown",
        "SKIPPED e2e: 1: no helm",
    ]
