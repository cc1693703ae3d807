#!/usr/bin/env python3
"""scale.py [bytes] [rate] [against]: what more schedulers add, with 3, 6 and 9 on this machine.

bytes:   written and stored on each node for the same waiting mail.
rate:    messages delivered each second, with every scheduler under the same processor quota. Needs root.
against: one machine and three nodes without a quota, beside the programs in --old.
POSTRIDER_BIN: the daemons to measure."""
import argparse
import contextlib
import os
import re
import statistics
import sys
import tempfile
import time

from rig import ROOT, Cgroup, Traffic, own_defaults, read

sys.path.insert(0, os.path.join(ROOT, "tests", "e2e"))

from harness.box import Box  # noqa: E402
from harness.cli import Cli  # noqa: E402
from harness.cluster import Cluster  # noqa: E402

SIZES = (3, 6, 9)
PERIOD_US = 100000  # the kernel's default


class Run:
    def __init__(self, options, traffic):
        self.options, self.traffic = options, traffic

    @contextlib.contextmanager
    def cluster(self, size, programs=None, before=lambda c: None):
        config = {"log": {"level": "warn"}, "queue": {"shards": self.options.shards},
                  "limits": [{"destination": "*", "connections": self.options.connections}],
                  "routes": [{"domain": "*", "via": f"[127.0.0.1]:{self.traffic.port}"}]}
        if programs:
            config.update(own_defaults(os.path.join(programs, "postrider")))
        c = Cluster("scale", config, size=size) if size > 1 else Box("scale", config)
        for p in c.processes.values():
            p.argv[0] = os.path.join(programs or os.path.dirname(p.argv[0]), os.path.basename(p.argv[0]))
        try:
            before(c)
            c.start()
            if size > 1:
                c.wait_spread()
            yield c
        finally:
            c.close()

    def warm_up(self, c):
        """The files of the logs are written twice at first, and memory is new."""
        self.rate(c, 5000 * len(c.nodes))

    def send(self, c, count):
        scale = max(1, len(getattr(c, "nodes", ())) // 3)
        self.traffic.send(c.listen_port, count, size=self.options.size, sessions=self.options.sessions * scale)

    def rate(self, c, count):
        began = time.monotonic()
        with self.traffic.awaiting(count):
            self.send(c, count)
        return count / (time.monotonic() - began)


def written(c):
    """At the block layer, and of that the entries of the logs. Files of a log are filled with zeros once, before their
    first use."""
    return {
        "written": [
            int(re.search(r"^write_bytes: (\d+)", read(f"/proc/{p.pid}/io"), re.M)[1]) for p in c.nodes.values()
        ],
        "written as log entries": [
            c.admin(n).metrics().sum("postrider_raft_log_written_bytes_total", kind="entries") for n in c.nodes
        ],
    }


def stored(c, name):
    return sum(
        os.path.getsize(os.path.join(d, f)) for d, _, files in os.walk(c.data_of(name)) for f in files if "/db" in d
    )


def measure_bytes(run):
    count, found = run.options.messages, {}
    for size in SIZES:
        with run.cluster(size) as c:
            run.warm_up(c)
            Cli(c).ok("dest", "suspend", "*")
            before = written(c)
            run.send(c, count)
            c.wait_equal()
            found[size] = {
                kind: [a - b for a, b in zip(now, before[kind], strict=True)] for kind, now in written(c).items()
            }
            c.stop()  # writes everything to the database
            found[size]["stored"] = [stored(c, n) for n in c.nodes]
    for size, kinds in found.items():
        for kind, values in kinds.items():
            base = statistics.mean(found[3][kind])
            print(
                f"{size} nodes, {kind}: {statistics.mean(values) / count / 1000:.1f} KB a message and node; "
                f"{min(values) / base:.2f} to {max(values) / base:.2f} of that with 3, wanted {3 / size:.2f}",
                flush=True,
            )


class Capped:
    """A cluster whose schedulers are each in a control group."""

    def __init__(self, run, size, stack):
        self.run, self.size, self.groups = run, size, [Cgroup("cpu", f"{size}-{i}") for i in range(size)]
        for g in self.groups:
            stack.callback(os.rmdir, g.path)
        self.cluster = stack.enter_context(run.cluster(size, before=self.hold))
        run.warm_up(self.cluster)

    def hold(self, c):
        for group, process in zip(self.groups, c.nodes.values(), strict=True):
            group.hold(process)

    def cap(self, quota):
        for g in self.groups:
            g.write(*(("cpu.cfs_quota_us", quota or -1) if g.v1 else ("cpu.max", quota or "max")))

    def periods(self):
        return [(s["nr_throttled"], s["nr_periods"]) for s in (g.stat("cpu.stat") for g in self.groups)]

    def rate(self):
        percent = self.run.options.quota
        self.cap(PERIOD_US * percent // 100)
        try:
            before = self.periods()
            rate = self.run.rate(self.cluster, 400 * percent * self.size)
            bound = [(a - a0) / (b - b0) for (a, b), (a0, b0) in zip(self.periods(), before, strict=True)]
        finally:
            self.cap(None)
        print(
            f"{self.size} nodes: {rate:.0f}/s; the quota bound in {min(bound):.0%} to {max(bound):.0%} of periods",
            flush=True,
        )
        return rate


def measure_rate(run):
    """The clusters take turns, so that they meet the same machine in the same minute."""
    with contextlib.ExitStack() as stack:
        clusters = [Capped(run, size, stack) for size in SIZES]
        rounds = [{c.size: c.rate() for c in clusters} for _ in range(run.options.reps)]
    for size in SIZES[1:]:
        ratios = [rates[size] / rates[3] for rates in rounds]
        print(
            f"{size} nodes: {statistics.median(ratios):.2f} times the rate of 3 ({min(ratios):.2f} to "
            f"{max(ratios):.2f})"
        )


def measure_against(run):
    for size in (1, 3):
        ratios = []
        for _ in range(run.options.reps):
            rates = []
            for programs in (run.options.old, None):
                with run.cluster(size, programs) as c:
                    run.rate(c, 20000)
                    rates.append(run.rate(c, 20000))
            print(f"{size} nodes: {rates[1]:.0f}/s, the old programs {rates[0]:.0f}/s", flush=True)
            ratios.append(rates[1] / rates[0])
        print(f"{size} nodes: {statistics.median(ratios):.2f} times the rate of the old programs")


def main():
    works = {"bytes": measure_bytes, "rate": measure_rate, "against": measure_against}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("works", nargs="*", help="default: bytes and rate")
    parser.add_argument("--size", type=int, default=20000, help="of a message (default: %(default)s)")
    parser.add_argument("--messages", type=int, default=9000, help="for bytes (default: %(default)s)")
    parser.add_argument("--sessions", type=int, default=200, help="for each three nodes (default: %(default)s)")
    parser.add_argument("--connections", type=int, default=300, help="to the sink (default: %(default)s)")
    parser.add_argument(
        "--shards", type=int, default=6, help="queue.shards; larger clusters get two a node (default: %(default)s)"
    )
    parser.add_argument(
        "--quota", type=int, default=5, help="percent of a processor for each scheduler (default: %(default)s)"
    )
    parser.add_argument("--reps", type=int, default=3)
    parser.add_argument("--old", help="a folder with other programs")
    options = parser.parse_args()
    if not set(options.works) <= set(works) or "against" in options.works and not options.old:
        parser.error("the works are bytes, rate, and against with --old")
    with tempfile.TemporaryDirectory() as directory, Traffic(directory) as traffic:
        for work in options.works or ("bytes", "rate"):
            works[work](Run(options, traffic))


if __name__ == "__main__":
    main()
