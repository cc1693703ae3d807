"""Shared by the tests of clusters under faults: a constant flow of mail, and the checks at the end."""
import random
import time

from .contents import wait_compressed
from .load import ACCEPTED, UNKNOWN, Load
from .oracle import Oracle
from .wait import wait_until


class Trial:
    """Load on a running cluster until judge(). kills: (time, connections there may have been) of each end of a deliverer."""

    def __init__(self, cluster, seed, sessions=6, pause=0.01, attachments=True):
        self.cluster, self.seed, self.rng, self.kills = cluster, seed, random.Random(seed), []
        self.load = Load(cluster.address, sessions=sessions, seed=seed, pause=pause, attachments=attachments).start()

    def flows(self, what, n=15, timeout=90):
        """Waits until that many more messages were accepted."""
        books = self.load.books
        done = books.count(ACCEPTED)
        wait_until(lambda: books.count(ACCEPTED) >= done + n, timeout, lambda: f"mail flows {what}: {self.cluster.leaders()}")

    def moment(self, most=0.25):
        end = time.monotonic() + self.rng.uniform(0, most)
        wait_until(lambda: time.monotonic() >= end, most + 5, poll=0.001)

    def led_by(self, nodes, timeout=60):
        """Waits until these nodes lead all shards, whatever other nodes still believe."""
        c = self.cluster

        def led():
            return {s["shard"] for n in nodes for s in c.cluster(n)["shards"] if s["leads"]} == set(range(c.config["queue"]["shards"]))
        wait_until(led, timeout, lambda: f"{nodes} lead all: {c.leaders()}")

    def judge(self):
        """Checks that no mail with a 250 is lost, that nothing arrives twice without a reason, and that all replicas are equal."""
        c = self.cluster
        wait_compressed(c)
        books = self.load.stop(120)
        c.wait_ready([n for n, p in c.processes.items() if p.running()])
        wait_until(lambda: not c.messages(), 150, lambda: f"queue empties, has {c.messages()[:5]}")
        wrong = Oracle(books, c.sink.all(), kills=self.kills).check()
        print(f"{len(books.records)} sent, {books.count(ACCEPTED)} accepted, {books.count(UNKNOWN)} unknown, "
              f"{len(c.sink.all())} delivered, {len(self.kills)} deliverer kills")
        assert not wrong, "\n".join(wrong[:20]) + f"\n({len(wrong)} in all, seed {self.seed})"
        c.wait_equal()
        return books
