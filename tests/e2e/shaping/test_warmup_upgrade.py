"""In 0.5.0 warm-ups followed the date. Neither an upgrade nor a restore starts one again that had ended."""

import datetime
import shutil

import pytest
from harness import clock
from harness.cli import Cli
from harness.released import RELEASES, unpack

pytestmark = pytest.mark.advances_clock


def source(name, address, days_ago):
    return {"name": name, "ipv4": address, "warmup": {"start": str(clock.today() - datetime.timedelta(days=days_ago))}}


@pytest.mark.parametrize("restored", [False, True], ids=["upgraded", "restored"])
def test_an_ended_warmup_stays_ended(box, restored):
    unpack(box, next(r for r in RELEASES if r.name == "0.5.0"), 1)
    if restored:
        shutil.rmtree(f"{box.dir}/data")
        box.start([])
        Cli(box).ok("restore", "--new-cluster")
    sources = [source("ended", "127.0.9.1", 30), source("unused", "127.0.9.2", 5)]
    box.start(["scheduler"], {"sources": sources, "pools": [{"name": "default", "sources": ["ended", "unused"]}]})
    clock.advance(3)
    assert {s["source"]: s["warmup"][-1]["budget"] for s in box.api.get("/api/v1/sources")} == {
        "ended": None,
        "unused": 50,
    }
