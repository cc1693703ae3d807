"""tests/bench/breadth.py runs, and judges its figures as it says. No test here asserts a time."""
import json
import os
import pathlib
import subprocess
import sys

import pytest
from harness.box import BIN, ROOT

BENCH = pathlib.Path(ROOT, "tests", "bench")
sys.path.append(str(BENCH))
from breadthlib import report  # noqa: E402
from breadthlib.measure import Cost  # noqa: E402
from breadthlib.row import LARGE, USUAL, Row, Sizes, Stage  # noqa: E402
from breadthlib.runner import BEFORE, NOW  # noqa: E402
from breadthlib.servers import Postfix  # noqa: E402
from breadthlib.table import ROWS  # noqa: E402

TWO = Sizes(1, 10)
#: At least one from each file of workloads.
SOME = ["mailgun", "idle", "late-bounce", "status-empty", "backup-verify", "postmap-q"]


def breadth(*words, programs=BIN):
    """Without the tests' clock and barrier, which are in the environment."""
    env = {"PATH": os.environ["PATH"], "POSTRIDER_BIN": str(programs)}
    argv = [sys.executable, "-B", BENCH / "breadth.py", *words]
    return subprocess.run(argv, env=env, capture_output=True, text=True, check=False)


def measured(tmp_path, *words, **how):
    done = breadth("--scale", "0.01", "--json", tmp_path / "result.json", *words, **how)
    if "needs root" in done.stderr:
        pytest.skip(done.stderr.strip())
    assert (tmp_path / "result.json").exists(), done.stderr
    return done, {row["name"]: row for row in json.loads((tmp_path / "result.json").read_text())["rows"]}


@pytest.mark.deadline(600)
def test_rows_run_with_what_they_need(tmp_path):
    done, rows = measured(tmp_path, *SOME)
    assert done.returncode == 0, done.stderr
    assert {*SOME, "smtp-kept", "inbound", "backup-now"} <= rows.keys()
    assert ("postfix-postmap-q" in rows) == Postfix.is_installed()
    assert [line.split()[0] for line in done.stdout.splitlines()[1:-1]] == list(rows)
    assert [size["size"] for size in rows["backup-verify"]["sizes"]] == [200, 2000]
    for size in rows["mailgun"]["sizes"]:
        assert size[NOW]["ratio"] and size[NOW]["shares"]["ingress"] and size[NOW]["daemons_mib"]


@pytest.mark.deadline(300)
def test_a_failure_of_one_build_leaves_the_figures_of_the_other(tmp_path):
    (tmp_path / "postrider").symlink_to("/bin/false")
    done, rows = measured(tmp_path, "reload", "--no-baselines", "--before", BIN, programs=tmp_path)
    assert done.returncode == 3 and "FAILED" in done.stdout, done.stderr
    (size,) = rows.pop("reload")["sizes"]
    assert "init" in size[NOW]["failure"] and size[BEFORE]["seconds"] and not rows


def test_a_pattern_must_match():
    assert breadth("--list", "postmap*").stdout.split()[:2] == ["postmap", "postfix-postmap"]
    assert breadth("--list", "postmap*", "no-such-row").returncode == 2


def test_the_table_names_only_what_exists():
    names = [row.name for row in ROWS]
    assert len(set(names)) == len(names)
    for at, row in enumerate(ROWS):
        assert row.baseline_name in (*names, "hash", "sign", "second", ""), row
        assert row.baseline.partition(":")[2] in (USUAL, LARGE, ""), row
        assert row.baseline or not row.wanted, row
        assert not row.after or row.after in (other.name for other in ROWS[:at] if other.stage is row.stage), row


def judged(baseline, times):
    """The row `a`, with a wanted ratio of 2."""
    rows = [Row("a", None, TWO, "", baseline, 2), Row("b", None, TWO, "")]
    rows.append(Row("postfix", None, Sizes(), "", stage=Stage(Postfix)))
    others = {(NOW, "b", USUAL): [1], (NOW, "b", LARGE): [4], (NOW, "postfix", USUAL): [8]}
    costs = {key: [Cost(s, 100, {}, 0, 0, 0) for s in runs] for key, runs in (others | times).items()}
    return report.result(rows, report.Measured(costs, {}, byte_s=0.02, signature_s=3), lambda count: count)[0]


@pytest.mark.parametrize(
    "baseline, ratios",
    [
        ("b", [2, 2]),
        ("b:usual", [2, 8]),
        ("b:large", [0.5, 2]),
        ("postfix", [0.25, 1]),
        ("hash", [1, 4]),
        ("sign", [0.4, 1.6]),
        ("not-measured", [None, None]),
    ],
)
def test_ratios(baseline, ratios):
    row = judged(baseline, {(NOW, "a", USUAL): [2], (NOW, "a", LARGE): [8]})
    assert [size[NOW]["ratio"] for size in row["sizes"]] == ratios


@pytest.mark.parametrize(
    "now, before, marks",
    [
        ([8], [], []),
        ([8.1], [], ["missed"]),
        ([5.4], [5], []),
        ([5.6], [5], ["worse"]),
        ([9, 5, 1], [1, 5, 9], []),
        ([9], [5], ["missed", "worse"]),
    ],
)
def test_marks_and_exit_code(now, before, marks):
    row = judged("b", {(NOW, "a", USUAL): [1], (NOW, "a", LARGE): now, (BEFORE, "a", LARGE): before})
    assert row["marks"] == marks
    assert (report.exit_code([row], scale=1), report.exit_code([row], scale=0.5)) == (bool(marks), 0)
    assert report.table([row], compares=True).endswith(" ".join(marks).upper())
