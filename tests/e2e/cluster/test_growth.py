"""One machine grows to three and nine and shrinks to three, under load, with every feature on and a kill in each
step."""

import datetime
import itertools
import os
import subprocess

import pytest
from harness.box import Box
from harness.cli import Cli
from harness.clock import today
from harness.load import ACCEPTED, REFUSED, Load
from harness.machines import Machine, five_ports
from harness.oracle import Oracle
from harness.receivers import file_events
from harness.sink import Slow
from harness.wait import wait_until

POLL, AT_SITE, OF_TENANT = 0.5, 3, 5


def everything_on(directory):
    key = os.path.join(directory, "dkim.pem")
    subprocess.run(["openssl", "genpkey", "-algorithm", "ed25519", "-out", key], check=True)
    warmup = {"start": str(today() - datetime.timedelta(days=2)), "days": [100000] * 5}
    files = {"name": "files", "type": "file", "file": {"directory": directory + "/events"}}
    return {
        "log": {"level": "info"},
        "ingress": {"threads": 1},
        "queue": {"retry": ["1s"]},
        "limits": [{"destination": "mx:*", "connections": AT_SITE}],
        "sources": [{"name": "old", "ipv4": "127.0.0.8"}, {"name": "new", "ipv4": "127.0.0.9", "warmup": warmup}],
        "pools": [{"name": "default", "sources": ["old", "new"]}],
        "tenants": [{"name": "*", "connections": OF_TENANT, "rate": "500/s", "quota": "1000000/d"}],
        "dkim": {"keys": [{"domain": "src.example", "selector": "s1", "key_file": key}]},
        "events": {"enabled": True, "consumers": [files]},
        "suppression": {"enabled": True},
        "keep": {"mail": [{"classes": ["normal"], "for": "1d"}]},
    }


class Growth:
    def __init__(self, box):
        self.box, self.cli, self.machines = box, Cli(box), {}
        self.seed = f"127.0.0.1:{five_ports()}"
        for domain in ("a.example", "b.example", "stopped.example"):
            box.dns.mx(domain, (10, "mx.dest.example", box.sink.host))
        box.sink.rules["eod"] = Slow(0.05)
        box.start(config=everything_on(box.dir))
        self.cli.ok("suppress", "add", "listed@a.example")
        self.cli.ok("dest", "suspend", "stopped.example")
        self.load = Load(box.address, sessions=4, pause=0.4, rcpts_of=self.rcpts_of).start()

    @staticmethod
    def rcpts_of(n):
        return [
            "listed@a.example"
            if n % 50 == 7
            else f"u{n}@{'stopped' if n % 10 == 0 and n > 40 else 'ab'[n % 2]}.example"
        ]

    def view(self):
        return self.box.api.get("/api/v1/cluster")

    def join(self, numbers, *first):
        token = self.cli.ok(
            "join-token", "create", "--role", "scheduler", "--uses", str(len(numbers)), "-o", "name", *first
        ).strip()
        for i in numbers:
            machine = self.machines[i] = Machine(self.box, f"queue-{i}", {"cluster": {"zone": "abc"[i % 3]}})
            done = machine.join(self.seed, token)
            assert done.returncode == 0, done.stderr
            machine.start("scheduler")
        wait_until(lambda: len(self.view()["members"]) == len(self.machines) + 1, 90, self.view, POLL)

    def crash(self, i):
        self.machines[i].process("scheduler").kill()
        self.flows()
        self.machines[i].start("scheduler")

    def flows(self):
        had = self.load.books.count(ACCEPTED)
        wait_until(lambda: self.load.books.count(ACCEPTED) >= had + 10, 60, "mail is accepted")

    def settle(self, members, open_shards):
        def settled():
            view = self.view()
            zones = {m["name"]: m["zone"] for m in view["members"]}
            current = all({zones[r["name"]] for r in s["replicas"]} == set("abc") for s in view["shards"]) and all(
                r["state"] == "current" for s in view["shards"] for r in s["replicas"]
            )
            is_open = sum(s["life"] == "open" for s in view["shards"])
            return len(view["members"]) == members and is_open == open_shards and current and view

        view = wait_until(settled, 120, lambda: self.cli.run("cluster", "status").stdout, POLL)
        self.flows()
        return view


@pytest.fixture
def growth():
    box = Box("growth", {"queue": {"shards": 2}, "cluster": {"zone": "b"}})
    try:
        yield Growth(box)
    finally:
        box.close()


def most_at_a_time(transactions):
    edges = sorted([(t.started, 1) for t in transactions] + [(t.dot, -1) for t in transactions])
    return max(itertools.accumulate(step for _, step in edges))


def test_the_first_token_stops_no_delivery(growth):
    """The deliverer moves to the scheduler's network socket. No shard gets a new leader, which would mend the
    session."""
    g, box = growth, growth.box
    wait_until(lambda: len(box.sink.all()) >= 20, 60, "mail is delivered")
    g.cli.ok("join-token", "create", "--address", g.seed)
    box.log("scheduler").wait("lane_up", 2, role="deliverer")
    g.flows()
    g.load.stop()
    g.cli.ok("dest", "resume", "stopped.example")
    wait_until(lambda: box.api.get("/api/v1/balance")["waiting"] == 0, 40, lambda: box.api.get("/api/v1/balance"), POLL)


@pytest.mark.deadline(900)
def test_one_three_nine_three(growth):
    g, box = growth, growth.box
    g.flows()
    g.join([2, 3], "--address", g.seed)
    g.settle(3, 2)
    g.crash(2)

    g.join(range(4, 10))
    g.crash(3)
    view = g.settle(9, 18)
    assert sum(s["local"] for s in view["shards"]) <= len(view["shards"]) // 2

    for i in range(9, 3, -1):
        wait_until(
            lambda i=i: box.api.post("/api/v1/cluster", {"op": "remove", "name": f"queue-{i}"}),
            60,
            "it is removed",
            POLL,
        )
    g.crash(2)
    g.settle(3, 2)
    for i in range(4, 10):
        g.machines[i].process("scheduler").kill()

    books = g.load.stop()
    assert not [r for t in box.sink.all() for r in t.rcpts if r.endswith("@stopped.example") or r.startswith("listed@")]
    g.cli.ok("dest", "resume", "stopped.example")
    listed = [r for r in books.records if r.rcpts == ["listed@a.example"]]
    books.records = [r for r in books.records if r not in listed]
    deferred = [r.reply for r in books.records if r.outcome == REFUSED]
    assert all(reply.startswith("4") for reply in deferred), deferred
    wait_until(lambda: box.api.get("/api/v1/balance")["waiting"] == 0, 90, lambda: box.api.get("/api/v1/balance"), POLL)
    sent = [t for t in box.sink.all() if t.sender]
    assert not Oracle(books, sent).check()
    assert box.admin("deliverer").metrics().sum("postrider_delivery_decompressions_total", result="ok") > 0
    assert all(b"DKIM-Signature:" in t.header for t in sent) and most_at_a_time(sent) <= AT_SITE
    balance = box.api.get("/api/v1/balance")
    assert (balance["difference"], balance["missing_shards"]) == (0, [])
    accepted = {r.queue_id for r in books.records if r.outcome == ACCEPTED}

    def delivered():
        return {e["id"] for e in file_events(box.dir + "/events", "files") if e["event"] == "delivered"}

    wait_until(lambda: accepted <= delivered(), 60, "the consumer has all events", POLL)
    assert {box.api.status_of(f"/api/v2/messages/{queue_id}/content") for queue_id in accepted} == {200}, "it is kept"
    times = sorted(r.when for r in books.records if r.outcome == ACCEPTED)
    pause = max(b - a for a, b in itertools.pairwise(times))
    print(f"{len(times)} accepted, {len(deferred)} deferred; the longest pause in intake was {pause:.2f} s")
