#!/usr/bin/python3
"""How long does it take to find mail in a large event log? Exit 1 if the median of a search is 0.2 s or more.

The log is filled while the scheduler is stopped, so it is indexed like one of an earlier version. The files are in the
page cache. POSTRIDER_BIN: the programs to measure, with event_fill."""

import argparse
import glob
import os
import random
import statistics
import subprocess
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "e2e"))

from harness.box import Box, program  # noqa: E402
from harness.cli import Cli  # noqa: E402
from harness.wait import wait_until  # noqa: E402

TARGET_S, TRIES, SHOWN = 0.2, 7, 50


def indexer_seconds(box):
    for path in glob.glob(f"/proc/{box.processes['scheduler'].pid}/task/*/stat"):
        with open(path) as f:
            fields = f.read().split()
        if fields[1] == "(event-index)":
            return (int(fields[13]) + int(fields[14])) / os.sysconf("SC_CLK_TCK")
    return 0


def fill(box, events):
    box.start(["scheduler"])
    wait_until(lambda: box.api.get("/api/v1/log/search", tenant="t0")["on"], 30)
    box.stop()
    shards = sorted(glob.glob(box.config["data_dir"] + "/queue/shard-*"))
    each, began = events // 2 // len(shards), time.monotonic()
    loaders = [
        subprocess.Popen([program("event_fill"), s + "/db", str(i * each), str(each)]) for i, s in enumerate(shards)
    ]
    assert [p.wait() for p in loaders] == [0] * len(shards)
    print(f"{events:,} events in {len(shards)} shards, loaded in {time.monotonic() - began:.0f} s", flush=True)
    box.start(["scheduler"])
    wait_until(
        lambda: (
            not box.api.get("/api/v1/log/search", campaign="none", scan=256 * len(shards))["next"] or time.sleep(0.5)
        ),
        600,
    )
    size = sum(os.path.getsize(f) for s in shards for f in glob.glob(s + "/event-index/*"))
    print(
        f"index: {indexer_seconds(box) / events * 1e6:.2f} µs of processor time and {size / events:.1f} "
        "bytes per event",
        flush=True,
    )
    return each * len(shards)


def measure(box, messages):
    cli = Cli(box)

    def by_api(key, value):
        found, cursor = [], ""
        while True:
            page = box.api.get("/api/v1/log/search", cursor=cursor, **{key.replace("-", "_"): value})
            found += page["events"]
            if not (cursor := page["next"]) or len(found) >= 4 * SHOWN:
                return found

    ways = {
        "API": by_api,
        "msg find": lambda key, value: cli.json("msg", "find", "--" + key, value)["messages"],
        "events list": lambda key, value: cli.json("events", "list", "--" + key, value)["events"],
    }
    searches = {  # with the least number of messages that each must find
        "recipient": lambda n: ("recipient", f"user{n}@d{n % 1000}.example", 1),
        "Message-ID": lambda n: ("message-id", f"{n}@fill.example", 1),
        "campaign": lambda n: ("campaign", f"c{n // 5000}", SHOWN // 2),
        "scattered campaign": lambda n: ("campaign", "rare", SHOWN // 2),
    }
    worst = 0
    for name, search in searches.items():
        for way, ask in ways.items():
            times = []
            for n in random.sample(range(messages), TRIES):
                key, value, least = search(n)
                began = time.monotonic()
                assert len({row["id"] for row in ask(key, value)}) >= least, (way, value)
                times.append(time.monotonic() - began)
            worst = max(worst, statistics.median(times))
            print(f"{name:20}{way:13}median {statistics.median(times):.3f} s, longest {max(times):.3f} s", flush=True)
    return worst


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--events", type=int, default=10_000_000, help="at least 100000")
    parser.add_argument("--shards", type=int, default=4)
    options = parser.parse_args()
    box = Box(
        "event_search", {"events": {"enabled": True}, "queue": {"shards": options.shards}, "log": {"level": "info"}}
    )
    try:
        return int(measure(box, fill(box, options.events)) >= TARGET_S)
    finally:
        box.close()


if __name__ == "__main__":
    sys.exit(main())
