#!/usr/bin/python3
"""What do the statistics cost, and how fast do they answer?

`rate` sends mail of many tenants to three machines in turn: without the event log, with it, and with statistics too.
`queries` fills 400 days and times the dashboard's queries. It needs the program stats_fill (a target of the build)
and 5 GB of disk. Exit 1 if a target is missed. POSTRIDER_BIN: the programs to measure."""

import argparse
import contextlib
import glob
import json
import os
import statistics
import struct
import subprocess
import sys
import tempfile
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "e2e"))

from harness.box import Box, program  # noqa: E402
from harness.ports import free_port  # noqa: E402
from harness.wait import wait_until  # noqa: E402
from rig import build  # noqa: E402

DAY, ON, OFF = 86400, {"enabled": True}, {"enabled": False}
RANGES = {"1h": 3600, "24h": DAY, "7d": 7 * DAY, "30d": 30 * DAY, "13mo": 395 * DAY}
PAGES = {
    "": [
        "provider",
        "tenant",
        "source",
        "tenant,campaign",
        "class",
        "tenant,provider&top=100",
        "source,provider&top=100",
    ],
    "provider=google": ["tenant", "source", "tenant,campaign"],
    "source=ip3": ["provider", "tenant", "tenant,provider&top=100"],
    "campaign=news-7-0": ["provider", "tenant", "tenant,provider&top=100"],
    "source=ip3&provider=google": ["tenant"],
    "tenant=tenant-7": ["provider", "campaign", "source", "domain", "class"],
    "tenant=tenant-5000&provider=google": ["campaign", "source"],
    "tenant=tenant-7&campaign=news-7-0": ["provider"],
}


def processor_s(box):
    """Of all daemons, and of their threads that have ended."""
    return sum(time.clock_gettime(~p.pid << 3 | 2) for p in box.processes.values() if p.running())


def queries():
    for page, groups in PAGES.items():
        yield from (f"stats?{page}&step=auto", f"stats/refusals?{page}", f"stats/backoffs?{page}")
        yield from (f"stats?{page}&group={group}&sort=deferred&limit=1000" for group in groups)


def forget_files(files):
    for path in files:
        with contextlib.suppress(FileNotFoundError), open(path, "rb") as f:
            os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def timed(box, query):
    began, before = time.monotonic(), processor_s(box)
    status, answer, _ = box.api.request("GET", "/api/v1/" + query.replace("?&", "?"))
    assert status == 200, answer
    return time.monotonic() - began, processor_s(box) - before


def measure_queries(options, stack):
    box = Box("statistics", {"log": {"level": "warn"}, "statistics": OFF})
    stack.callback(box.close)
    box.start(["scheduler"])
    box.processes["scheduler"].stop()
    database = os.path.join(box.dir, "data", "queue", "shard-00", "db")
    subprocess.run([program("stats_fill"), database, str(options.tenants), str(options.size)], check=True)
    files = glob.glob(database + "/*/*.sst")
    print(f"{sum(map(os.path.getsize, files)) / 2**30:.2f} GiB on disk")
    box.start(["scheduler"], {"statistics": {**ON, "size": f"{options.size}MiB"}})
    rows = []
    for name, seconds in RANGES.items():
        for query in queries():
            forget_files(files)
            cold = timed(box, f"{query}&since_s={seconds}")[0]
            rows.append((*timed(box, f"{query}&since_s={seconds}"), cold, f"{name} {query}"))
    print("seconds  processor  from disk")
    for took, processor, cold, query in sorted(rows)[-12:] + [max(rows, key=lambda row: row[2])]:
        print(f"{took:7.3f} {processor:10.3f} {cold:10.3f}  {query}")
    print(f"{len(rows)} queries, median {statistics.median(row[0] for row in rows):.3f} s")
    return max(rows)[0] <= 0.5


def measure_rate(options, stack):
    directory, port = stack.enter_context(tempfile.TemporaryDirectory()), free_port()
    status, load = os.path.join(directory, "status"), build(directory, "bench_load")
    sink = stack.enter_context(
        subprocess.Popen([build(directory, "bench_sink"), status, status + ".json", f"127.0.0.1:{port}"])
    )
    stack.callback(sink.terminate)
    common = {
        **dict.fromkeys(("events", "statistics", "suppression"), OFF),  # each of them turns the event log on
        "log": {"level": "warn"},
        "limits": [{"destination": "*", "connections": 50}],
        "routes": [{"domain": "*", "via": f"[127.0.0.1]:{port}"}],
    }
    boxes = {}
    for name, config in {"neither": {}, "event log": {"events": ON}, "statistics": {"statistics": ON}}.items():
        boxes[name] = Box(name, {**common, **config})
        stack.callback(boxes[name].close)
        boxes[name].start()

    def delivered():
        with open(status, "rb") as f:
            return struct.unpack("Q", f.read(8))[0]

    def turn(box):
        numbers = map(str, (box.listen_port, 50, options.messages, options.bytes, 1, 0, 0))
        env, goal, began = (
            {**os.environ, "BENCH_TENANTS": str(options.tenants)},
            delivered() + options.messages,
            time.monotonic(),
        )
        said = subprocess.run(
            [load, "127.0.0.1", *numbers, "dest.example"], check=True, capture_output=True, env=env
        ).stdout
        assert json.loads(said)["accepted"] == options.messages, said
        wait_until(lambda: delivered() >= goal, 300, "all mail has arrived", poll=0.01)
        rate = options.messages / (time.monotonic() - began)
        time.sleep(1.2)  # its last count must not slow the next one down
        return rate

    names = list(boxes)
    rounds = [{name: turn(boxes[name]) for name in names[i % 3 :] + names[: i % 3]} for i in range(options.turns + 1)][
        1:
    ]
    sent = options.messages * (options.turns + 1)
    for name, box in boxes.items():
        print(
            f"{name:11} {statistics.median(r[name] for r in rounds):6.0f}/s, processor "
            f"{processor_s(box) / sent * 1e6:.0f} µs a message"
        )
    counted = boxes["statistics"].api.get("/api/v1/stats", group="tenant")
    assert (counted["total"]["delivered"], counted["groups"]) == (sent, min(options.tenants, options.messages)), (
        counted["groups"]
    )
    for name in names[:2]:
        ratios = sorted(r["statistics"] / r[name] for r in rounds)
        print(f"statistics against {name}: {statistics.median(ratios):.2f} ({ratios[0]:.2f} to {ratios[-1]:.2f})")
    return statistics.median(ratios) >= 0.95


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("what", choices=["rate", "queries"])
    parser.add_argument("--tenants", type=int, default=10000)
    parser.add_argument("--size", type=int, default=4096, help="statistics.size, in MiB")
    parser.add_argument("--messages", type=int, default=20000, help="in one turn")
    parser.add_argument("--bytes", type=int, default=10000, help="of a message")
    parser.add_argument("--turns", type=int, default=12)
    options = parser.parse_args()
    with contextlib.ExitStack() as stack:
        return 0 if (measure_rate if options.what == "rate" else measure_queries)(options, stack) else 1


if __name__ == "__main__":
    sys.exit(main())
