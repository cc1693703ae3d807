#!/usr/bin/env python3
"""long_list.py [MILLIONS...]: what a recipient of an HTTP mailing costs a scheduler whose suppression list has so many
addresses, by default 1 and 50. The recipients lie between the listed addresses. The files are in the page cache.
POSTRIDER_BIN: the programs to measure, with list_fill."""

import argparse
import contextlib
import os
import random
import re
import statistics
import subprocess
import sys
import tempfile

from rig import ROOT, Traffic, read, used_ms

sys.path.insert(0, os.path.join(ROOT, "tests", "e2e"))

from harness.box import Box, program  # noqa: E402
from harness.inject import Api, new_token  # noqa: E402
from harness.ports import free_port  # noqa: E402

MAILING, ROUNDS = 20000, 5


def send(box, names):
    recipients = [{"to": f"{name}@gone.example"} for name in names]
    text = "This is what is new in the shop.\n" * 150
    return box.client.stream([{"from": "news@src.example", "subject": "News", "text": text}, *recipients])[1]


@contextlib.contextmanager
def scheduler_with(millions, traffic):
    config = {
        "log": {"level": "warn"},
        "queue": {"shards": 4, "scrub_rate": 0},
        "events": {"enabled": True},
        "suppression": {"enabled": True},
        "routes": [{"domain": "*", "via": f"[127.0.0.1]:{traffic.port}"}],
    }
    with contextlib.closing(Box("list", config)) as box:
        port = free_port()
        box.client = Api(port, new_token(box, "shop"))
        box.start(
            config={"ingress": {"http": {"address": f"127.0.0.1:{port}", "tokens": os.path.join(box.dir, "tokens")}}}
        )
        box.stop()
        listed = 0
        for permille in 900, 90, 9, 1:
            count = millions * 1000 * permille
            subprocess.run(
                [program("list_fill"), box.config["data_dir"] + "/queue/shard-00/db", str(listed), str(count)],
                check=True,
            )
            listed += count
        box.start()
        assert "suppressed" in str(send(box, ["u000000000.0"]))
        yield box


def cost(box, traffic):
    """Microseconds, and bytes read from files and sockets."""
    p = box.processes["scheduler"]

    def used():
        return sum(used_ms([p]).values()) * 1000, int(re.search(r"rchar: (\d+)", read(f"/proc/{p.pid}/io"))[1])

    before = used()
    with traffic.awaiting(MAILING):
        send(box, [f"u{random.randrange(10**9):09}" for _ in range(MAILING)])
    return [(after - then) / MAILING for after, then in zip(used(), before, strict=True)]


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("sizes", metavar="MILLIONS", nargs="*", type=int, default=[1, 50])
    sizes = parser.parse_args().sizes
    with tempfile.TemporaryDirectory() as directory, Traffic(directory) as traffic, contextlib.ExitStack() as stack:
        boxes = [stack.enter_context(scheduler_with(millions, traffic)) for millions in sizes]
        rounds = [[cost(box, traffic) for box in boxes] for _ in range(1 + ROUNDS)][1:]
    for i, millions in enumerate(sizes):
        us, octets = (statistics.median(r[i][k] for r in rounds) for k in (0, 1))
        ratio = statistics.median(r[i][0] / r[0][0] for r in rounds)
        print(
            f"{millions} million: {us:.0f} µs and {octets:.0f} bytes read; {ratio:.2f} times the time with "
            f"{sizes[0]} million"
        )


if __name__ == "__main__":
    main()
