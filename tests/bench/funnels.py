#!/usr/bin/env python3
"""funnels.py: the threads that all mail of a cluster can pass through, and the messages a second that each could carry.

Five schedulers begin with one shard, so one home, which holds no mail, keeps all limits: those of the destinations,
those of the tenants, and a rate for clients. Its node also merges the statistics. Each figure is one second divided by
the thread's processor time for a message. The home's thread gets the lowest priority, so that it finds work waiting, as
it would at its limit. POSTRIDER_BIN: the daemons to measure."""

import argparse
import contextlib
import glob
import os
import sys
import tempfile
import time

from rig import ROOT, Traffic, read, used_ms

sys.path.insert(0, os.path.join(ROOT, "tests", "e2e"))

from harness.cluster import Cluster  # noqa: E402

MERGE_S = 32
THREADS = {
    "shard-0": "the home's thread (tenants' limits)",
    "bus": "its bus (gate, rates, own mail)",
    "statistics": "the statistics",
}


def lower_priority(process, thread):
    for task in glob.glob(f"/proc/{process.pid}/task/*"):
        if read(f"{task}/comm").strip() == thread:
            os.sched_setscheduler(int(os.path.basename(task)), os.SCHED_IDLE, os.sched_param(0))


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--messages", type=int, default=60000)
    parser.add_argument("--domains", type=int, default=101, help="(default: %(default)s)")
    parser.add_argument("--tenants", type=int, default=20, help="(default: %(default)s)")
    o = parser.parse_args()
    config = {
        "log": {"level": "warn"},
        "queue": {"shards": 1, "copies": 3},
        "events": {"enabled": True},
        "statistics": {"enabled": True},
        "ingress": {"threads": 1, "rates": [{"limit": "messages", "match": "127.0.0.1/32", "rate": "1000000/s"}]},
        "tenants": [{"name": "*", "connections": 100, "rate": "10000/s", "quota": "100000000/d"}],
    }
    with (
        tempfile.TemporaryDirectory() as d,
        Traffic(d) as traffic,
        contextlib.closing(Cluster("funnels", config, size=5)) as c,
    ):
        for i in range(o.domains):
            c.dns.mx(f"d{i}.example", (10, "mx.sink.example", "127.0.0.1"))
        c.start(config={"delivery": {"smtp_port": traffic.port, "dns": {"ttl_min": "1h"}}})
        home = c.leaders()[0]
        how = {
            "size": 1000,
            "sessions": 200,
            "domain": f"d*{o.domains}.example",
            "env": {"BENCH_TENANTS": str(o.tenants)},
        }
        traffic.deliver(c.listen_port, 5000, **how)
        lower_priority(c.nodes[home], "shard-0")
        before, began = used_ms([c.nodes[home]], numbered=True), time.monotonic()
        rate = traffic.deliver(c.listen_port, o.messages, **how)
        used = used_ms([c.nodes[home]], numbered=True) - before
        time.sleep(max(2, began + MERGE_S - time.monotonic()))
        used["statistics"] = used_ms([c.nodes[home]])["statistics"] - before["statistics"]
        assert c.leaders()[0] == home
    print(f"{o.messages} messages of {o.tenants} tenants to {o.domains} domains, at {rate:.0f} a second")
    for thread, what in THREADS.items():
        print(
            f"{what}: {used[thread] * 1000 / o.messages:.1f} µs a message, enough for "
            f"{o.messages * 1000 / used[thread]:,.0f} a second"
        )


if __name__ == "__main__":
    main()
