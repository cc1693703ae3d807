#!/usr/bin/python3
"""replace_pod.py [--stale SECONDS] [--clients N]: the pause of intake while a scheduler's pod is replaced (root).

Each of three schedulers is stopped and started at another address, while its name still gives the old one. Once
everybody learns of the new address late, once only the ingress and the deliverer, and once only the schedulers. Half of
the clients use SMTP, the others HTTP with an Idempotency-Key, which binds a request to one shard. The pause is the
longest time that any of them took to hand over one message, with its repeats. Uses the programs in POSTRIDER_BIN.
Exit 1 if a pause is longer than a second, or an accepted message does not arrive."""

import argparse
import itertools
import os
import sys
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "e2e"))

from harness.inject import Api, new_token, simple
from harness.pods import NAMES, pods
from harness.ports import free_port
from harness.wait import wait_until

MOST_S = 1.0
LATE = {"everybody": ("schedulers", "lanes"), "lanes": ("lanes",), "schedulers": ("schedulers",)}


class Clients:
    def __init__(self, cluster, api, count, gap):
        self.cluster, self.api, self.gap = cluster, api, gap
        self.numbers, self.waits, self.accepted, self.stopping = itertools.count(), [], set(), False
        ways = itertools.islice(itertools.cycle((self.by_smtp, self.by_http)), count)
        self.threads = [threading.Thread(target=self.run, args=(way,), daemon=True) for way in ways]
        for t in self.threads:
            t.start()

    def by_smtp(self, to):
        return self.cluster.submit(to)

    def by_http(self, to):
        return self.api.ok(simple(to), Idempotency_Key=to)

    def run(self, send):
        while not self.stopping:
            to, began = f"u{next(self.numbers)}@dest.example", time.monotonic()
            wait_until(lambda to=to: send(to), 120, to)
            self.waits.append(time.monotonic() - began)
            self.accepted.add(to)
            time.sleep(self.gap)

    def stop(self):
        assert all(t.is_alive() for t in self.threads), "a client has given up"
        self.stopping = True
        for t in self.threads:
            t.join()


def replace(c, clients, name, late, stale_s):
    first = len(clients.waits)
    c.replace(name)
    for group in {"schedulers", "lanes"} - set(LATE[late]):
        c.publish(group)
    time.sleep(stale_s)
    for group in LATE[late]:
        c.publish(group)
    c.wait_spread(120)
    time.sleep(2 * MOST_S)
    waits = clients.waits[first:]
    print(f"{name:10} {late:12} {len(waits):8} {max(waits):7.2f} s", flush=True)
    return max(waits)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--stale", type=float, default=15, help="how long the name gives the old address")
    parser.add_argument("--clients", type=int, default=8)
    parser.add_argument("--gap", type=float, default=0.02, help="seconds between two messages of a client")
    args = parser.parse_args()
    with pods("replace_pod", {"queue": {"shards": 3}, "log": {"level": "info"}}) as c:
        port = free_port()
        http = {"address": f"127.0.0.1:{port}", "tokens": os.path.join(c.dir, "tokens")}
        api = Api(port, new_token(c, "shop"))
        c.start(config={"ingress": {"http": http}})
        clients = Clients(c, api, args.clients, args.gap)
        print(f"{'replaced':10} {'learns late':12} {'messages':>8} {'pause':>9}")
        pauses = [replace(c, clients, name, late, args.stale) for name, late in zip(NAMES, LATE, strict=True)]
        clients.stop()
        wait_until(lambda: clients.accepted <= {t.rcpts[0] for t in c.sink.all()}, 120, "all accepted mail arrives")
    print(f"longest pause of intake: {max(pauses):.2f} s (wanted: at most {MOST_S:.0f} s)")
    return int(max(pauses) > MOST_S)


if __name__ == "__main__":
    sys.exit(main())
