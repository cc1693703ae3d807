#!/usr/bin/env python3
"""login_codes.py [--bulk N] [--codes N] [--connections N] [--rate N]: how long a login code takes past a mailing.

Queues bulk mail for a site with few connections and a low rate, then sends one transactional message a second to the same site, and prints
how long each took from MAIL to the site's 250. POSTRIDER_BIN: the daemons to measure. BENCH_LOAD: the load generator, built as run.sh does."""
import argparse
import json
import os
import subprocess
import sys
import tempfile
import time

ROOT = os.path.abspath(os.path.join(os.path.dirname(__file__), "..", ".."))
sys.path.insert(0, os.path.join(ROOT, "tests", "e2e"))

from harness.box import Box  # noqa: E402
from harness.ports import free_port  # noqa: E402
from harness.smtp import Smtp  # noqa: E402
from harness.wait import wait_until  # noqa: E402
from rig import build  # noqa: E402

SITE, SESSIONS = "site.example", 20


def load_program(directory):
    return os.environ.get("BENCH_LOAD") or build(directory, "bench_load")


def config(options, ports):
    return {
        "log": {"level": "warning"},
        "queue": {"shards": 4},
        "delivery": {"threads": 3},
        "ingress": {"listeners": [{"name": "codes", "address": f"127.0.0.1:{ports[0]}", "class": "transactional"},
                                  {"name": "news", "address": f"127.0.0.1:{ports[1]}", "class": "bulk"}]},
        "limits": [{"destination": "*"}, {"destination": "mx:*", "connections": options.connections, "rate": f"{options.rate}/s"}],
    }


def send_codes(port, n):
    """Returns when each was sent."""
    begun = []
    with Smtp(("127.0.0.1", port)) as s:
        for i in range(n):
            begun.append(time.time())
            s.message("login@src.example", f"code{i}@{SITE}", b"Subject: 123456\r\n\r\n123456\r\n")
            time.sleep(max(0, begun[0] + i + 1 - time.time()))
    return begun


def measure(box, options, ports, program):
    sink = box.new_sink(keep_content=False)
    box.dns.mx(SITE, (10, f"mx.{SITE}", sink.host))
    began = time.time()
    load = subprocess.run([program, "127.0.0.1", str(ports[1]), str(SESSIONS), str(options.bulk), "2000", "1", "0", "0", SITE],
                          check=True, capture_output=True, text=True)
    queued = json.loads(load.stdout)["accepted"]  # the generator gives up after ten minutes
    print(f"queued {queued} messages in {time.time() - began:.0f} s: {load.stdout.strip()[:200]}", flush=True)
    began = time.time()
    begun = send_codes(ports[0], options.codes)
    took, waited = {}, 60

    def arrived():
        for t in sink.all():
            if t.rcpts[0].startswith("code"):
                i = int(t.rcpts[0][4:].split("@")[0])
                took.setdefault(i, t.ended - begun[i])
        return len(took) == options.codes

    wait_until(arrived, waited, lambda: f"{len(took)} codes")
    bulk = sum(1 for t in sink.all() if not t.rcpts[0].startswith("code") and t.ended > began)
    all_ = sorted(took.values())
    at = lambda p: round(all_[min(len(all_) - 1, int(len(all_) * p / 100))], 3)
    return {"bulk_waiting": queued, "codes": options.codes, "p50_s": at(50), "p90_s": at(90), "p99_s": at(99), "max_s": round(all_[-1], 3),
            "connections": sink.max_open, "bulk_per_s": round(bulk / (time.time() - began), 1)}


def main():
    parser = argparse.ArgumentParser(description=__doc__.split("\n", 1)[0])
    parser.add_argument("--bulk", type=int, default=200000)
    parser.add_argument("--codes", type=int, default=100)
    parser.add_argument("--connections", type=int, default=2)
    parser.add_argument("--rate", type=int, default=10)
    options = parser.parse_args()
    ports = [free_port(), free_port()]
    with tempfile.TemporaryDirectory() as directory:
        program = load_program(directory)
        box = Box("login_codes", config(options, ports), sink=False)
        try:
            box.start()
            print(json.dumps(measure(box, options, ports, program)))
        finally:
            box.close()


if __name__ == "__main__":
    main()
