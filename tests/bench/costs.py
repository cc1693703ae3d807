#!/usr/bin/env python3
"""costs.py [NODES...]: processor time in clusters of different sizes on this machine, by default 3, 9 and 18.

For each size: an idle scheduler and deliverer; then, for all schedulers together and without their idle time, a message
by SMTP with and without tenant limits that are never reached, a message of an HTTP mailing, and an unsubscribe, alone
and in a burst. And the pairs of schedulers whose failure would stop a shard.
POSTRIDER_BIN: the daemons to measure."""

import argparse
import collections
import concurrent.futures
import contextlib
import itertools
import os
import re
import sys
import tempfile
import time

from rig import ROOT, Traffic, used_ms

sys.path.insert(0, os.path.join(ROOT, "tests", "e2e"))

from harness.cluster import Cluster  # noqa: E402
from harness.feedback import CLICK, SECRET, web  # noqa: E402
from harness.inject import Api, new_token  # noqa: E402
from harness.ports import free_port  # noqa: E402
from harness.wait import wait_until  # noqa: E402

MAILING, ALONE, BURST = 3000, 50, 1280
CLIENTS = 128  # of a burst
WORKS = ("smtp", "mailing", "unsubscribe")
NEVER_REACHED = {"connections": 100, "rate": "10000/s", "quota": "10000000/d"}


class Meter:
    def __init__(self, c, options):
        self.c, self.options, self.found, self.idle = c, options, {}, collections.Counter()

    def note(self, name, by_thread, count):
        self.found[name] = sum(by_thread.values()) / count
        most = ", ".join(f"{thread} {ms / count:.3f}" for thread, ms in by_thread.most_common(7))
        print(
            f"{len(self.c.nodes)} nodes, {name}: {self.found[name]:.3f}"
            + (f" ({most})" if self.options.threads else ""),
            flush=True,
        )

    def rest(self, seconds, tell=True):
        groups = self.c.nodes.values(), [self.c.processes["deliverer"]]
        before = [used_ms(g) for g in groups]
        time.sleep(seconds)
        schedulers, deliverer = (used_ms(g) - b for g, b in zip(groups, before, strict=True))
        self.idle = {thread: ms / seconds for thread, ms in schedulers.items()}
        if tell:
            self.note("ms/s of an idle scheduler", schedulers, seconds * len(self.c.nodes))
            self.note("ms/s of an idle deliverer", deliverer, seconds)

    @contextlib.contextmanager
    def each(self, name, count):
        before, began = used_ms(self.c.nodes.values()), time.monotonic()
        yield
        used = used_ms(self.c.nodes.values())
        used.subtract(before)
        used.subtract({thread: ms * (time.monotonic() - began) for thread, ms in self.idle.items()})
        self.note(f"ms for {name}", used, count)


@contextlib.contextmanager
def cluster(size, traffic, options):
    config = {
        "log": {"level": "warn"},
        "queue": {"shards": 4},
        "events": {"enabled": True},
        "suppression": {"enabled": True},
        "ingress": {"threads": options.lanes},
        "delivery": {"threads": options.lanes},
        "tenants": [{"name": "t0", **NEVER_REACHED}],
    }
    with contextlib.closing(Cluster("costs", config, size=size, keys=True)) as c:
        for role in "ingress", "deliverer":
            c.allow(c.new_key(role, role, "roles"))
        c.links, port = free_port(), free_port()
        c.client = Api(port, new_token(c, "shop"))
        links = {"url": "https://u.example", "classes": ["bulk"], "address": f"127.0.0.1:{c.links}"}
        c.start(
            config={
                "ingress": {"http": {"address": f"127.0.0.1:{port}", "tokens": os.path.join(c.dir, "tokens")}},
                "feedback": {"keys": [{"secret": SECRET}], "unsubscribe": links},
                "routes": [
                    {"domain": "links.example", "via": f"[{c.sink.host}]:{c.sink.port}"},
                    {"domain": "*", "via": f"[127.0.0.1]:{traffic.port}"},
                ],
            }
        )
        yield c


def mailing(c, domain, count, **more):
    text = "Dear {{name}},\n" + "This is what is new in the shop.\n" * 150
    recipients = [{"to": f"u{i}@{domain(i)}", "substitutions": {"name": f"reader {i}"}} for i in range(count)]
    status, answer, _ = c.client.stream(
        [{"from": "news@src.example", "subject": "News", "text": text, **more}, *recipients]
    )
    assert status == 200, answer


def measure_smtp(meter, traffic):
    c, options = meter.c, meter.options
    for name, tenants in ("a message", {}), ("a message with limits", {"BENCH_TENANTS": "1"}):
        with meter.each(name, options.messages):
            traffic.deliver(
                c.listen_port,
                options.messages,
                size=5000,
                sessions=40,
                rate=options.rate,
                domain="d*50.example",
                env=tenants,
            )


def measure_mailing(meter, traffic):
    with meter.each("a message of a mailing", 3 * MAILING):
        for _ in range(3):
            with traffic.awaiting(MAILING):
                mailing(meter.c, lambda i: f"d{i % 50}.example", MAILING)


def measure_unsubscribe(meter, _):
    c = meter.c
    mailing(c, lambda _: "links.example", ALONE + BURST, **{"class": "bulk"})
    arrived = c.sink.wait(n=ALONE + BURST, timeout=120)
    links = [re.search(rb"List-Unsubscribe:\s*<https://u.example(/.*?)>", t.content)[1].decode() for t in arrived]

    def click(link):
        assert web(c.links, "POST", link, CLICK)[0] == 200

    time.sleep(4)
    meter.rest(3, tell=False)
    with meter.each("an unsubscribe", ALONE):
        for link in links[:ALONE]:
            click(link)
    with meter.each("an unsubscribe in a burst", BURST), concurrent.futures.ThreadPoolExecutor(CLIENTS) as clients:
        list(clients.map(click, links[ALONE:]))


def fatal_pairs(c):
    voters = [{r["name"] for r in s["replicas"]} for s in c.newest()["shards"][1:] if s["life"] == "open"]
    return {pair for names in voters if len(names) == 3 for pair in itertools.combinations(sorted(names), 2)}


def measure(size, traffic, options):
    with cluster(size, traffic, options) as c:
        wait_until(lambda: size <= 3 or len(set(c.leaders().values())) == size, 120, "each node leads")
        meter = Meter(c, options)
        traffic.deliver(c.listen_port, 2000, size=5000, domain="d*50.example")
        time.sleep(options.settle)
        meter.rest(options.settle)
        for work in options.works:
            globals()[f"measure_{work}"](meter, traffic)
        if size > 3:
            print(f"{size} nodes: {len(fatal_pairs(c))} of {size * (size - 1) // 2} pairs stop a shard", flush=True)
        return meter.found


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("sizes", metavar="NODES", nargs="*", type=int, default=[3, 9, 18])
    parser.add_argument("--works", nargs="*", choices=WORKS, default=WORKS, help="after the idle time (default: all)")
    parser.add_argument("--messages", type=int, default=6000, help="by SMTP (default: %(default)s)")
    parser.add_argument("--rate", type=int, default=300, help="messages a second by SMTP (default: %(default)s)")
    parser.add_argument(
        "--lanes", type=int, default=2, help="threads of the ingress and the deliverer (default: %(default)s)"
    )
    parser.add_argument(
        "--settle", type=int, default=10, help="seconds before and for the idle time (default: %(default)s)"
    )
    parser.add_argument("--threads", action="store_true", help="also show the busiest kinds of threads")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as directory, Traffic(directory) as traffic:
        rows = [measure(size, traffic, options) for size in options.sizes]
    for name in rows[0] if len(rows) > 1 else ():
        print(
            f"{name}: {rows[-1][name] / rows[0][name]:.2f} times as much on {options.sizes[-1]} nodes as on "
            f"{options.sizes[0]}"
        )
    if "smtp" in options.works:
        print(
            "limits against none:",
            ", ".join(f"{r['ms for a message with limits'] / r['ms for a message']:.2f}" for r in rows),
        )


if __name__ == "__main__":
    main()
