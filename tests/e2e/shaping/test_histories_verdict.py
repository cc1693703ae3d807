"""The rule by which tests/bench/histories.py compares builds."""

import pathlib
import sys

import pytest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[2] / "bench"))
from history.draw import END_S, draw  # noqa: E402
from history.verdict import figures, wanted, worse  # noqa: E402

HISTORIES = {history.name: history for history in draw(1)}
USUAL = {"drain_s": 100, "mailing_s": 20, "late_codes": 0, "missing": 0, "bounced": 0, "refusals": 10}


@pytest.mark.parametrize(
    "trouble, other, last, expected",
    [
        ("outage", {}, {"drain_s": 110, "mailing_s": 25, "late_codes": 1}, {}),
        ("outage", {}, {"drain_s": 111, "late_codes": 2}, {"drain_s": 100, "late_codes": 0}),
        ("outage", {}, {"bounced": 1}, {"bounced": 0}),
        ("outage", {"drain_s": 50, "refusals": 500}, {}, {"drain_s": 50}),
        ("limit", {"drain_s": 50, "refusals": 500}, {}, {}),
        ("limit", {"drain_s": 50, "refusals": 30}, {}, {"drain_s": 50}),
        ("limit", {"drain_s": 50, "refusals": 500}, {"refusals": 300}, {"drain_s": 50}),
        ("limit", {}, {"drain_s": 50, "refusals": 500}, {"refusals": 10}),
    ],
)
def test_the_best_build_that_respects_the_limit_counts(trouble, other, last, expected):
    assert worse(HISTORIES[f"idle-{trouble}-mx"], [USUAL, USUAL | other], USUAL | last) == expected


def test_bouncing_drains_nothing():
    history = HISTORIES["idle-outage-mx"]
    arrivals = wanted(history, *history.mail)
    bounced = {history.mail[kind][0][1] for kind in ("bulk", "transactional")}
    got = figures(history, {to: at for to, at in arrivals.items() if to not in bounced}, bounced, 0)
    assert (got["drain_s"], got["late_codes"], got["missing"], got["bounced"]) == (END_S, 1, 2, 2)


@pytest.mark.parametrize("receiver, late", [("mx", False), ("backup", True)])
def test_a_code_may_wait_only_while_no_host_works(receiver, late):
    history = HISTORIES[f"idle-outage-{receiver}"]
    begins, ends = history.down
    arrivals = {to: ends if begins <= due < ends else due for to, due in wanted(history, *history.mail).items()}
    assert (figures(history, arrivals, set(), 0)["late_codes"] > 0) == late
