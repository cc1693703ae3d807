"""Temporary limits set by an operator: the whole cluster keeps them, also when leaders change, and they end by themselves."""
import signal
import time

import pytest

from harness.admin import ApiError
from harness.cli import Cli
from harness.cluster import Cluster
from harness.sink import Slow
from harness.wait import wait_until
from harness.many import submit_many

CONFIG = {
    "queue": {"shards": 4, "retry": ["1s"], "delay_warning": "0s"},
    "limits": [{"destination": "*", "connections": 8}],
    "providers": [{"name": "big", "domains": ["big.example"]}],
}
BACKLOG = 700


def slow_site(box, domain, seconds=0.2):
    s = box.new_sink(host=box.host(), rules={"eod": Slow(seconds)})
    box.dns.mx(domain, (10, f"mx.{domain}", s.host))
    return s


def from_now_on(s, n):
    """Waits until no more than n connections are open, and then counts from zero."""
    def low():
        with s.lock:
            if s.open > n:
                return False
            s.max_open = s.open
            return True
    wait_until(low, 20, lambda: f"{s.open} connections open, {n} allowed")


def more(s, n):
    have = len(s.all())
    s.wait(n=have + n, timeout=60)


def busy_site(box):
    """All 8 connections are open, and have mail for long. Replies come at one quick pace: if they got slower with more
    connections, the gate would take the site for a tarpit and try fewer."""
    s = slow_site(box, "slow.example", 0.4)
    Cli(box).ok("dest", "suspend", "slow.example")
    submit_many(box, "slow.example", BACKLOG)
    Cli(box).ok("dest", "resume", "slow.example")
    wait_until(lambda: s.open == 8, 40, lambda: f"all connections are used, not {s.open}")
    return s


def drain(s):
    s.rules.clear()
    s.wait(n=BACKLOG, timeout=120)
    assert s.max_open <= 8


@pytest.fixture
def cli(shared):
    return Cli(shared)


def in_force(box, scope="destination"):
    return box.api.metrics().sum("postrider_scheduler_overrides", scope=scope)


def test_lower_and_back(shared, cli):
    s = busy_site(shared)
    change = "connections 2 (before: 8, shared with the other mail of mx:mx.slow.example)"
    assert change in cli.ok("dest", "set", "slow.example", "--connections", "2", "--dry-run")
    assert in_force(shared) == 0
    out = cli.ok("dest", "set", "slow.example", "--connections", "2", "--for", "2h", "--reason", "they complain")
    assert f"{change} for 2h" in out
    from_now_on(s, 2)
    more(s, 20)
    assert s.max_open == 2
    wait_until(lambda: shared.api.get("/api/v1/destinations/slow.example")["connections"] == 2, 20, "the deliverer reports both")
    d = shared.api.get("/api/v1/destinations/slow.example")
    assert d["limit"] == 2 and d["overrides"][0]["limits"] == {"connections": 2} and d["overrides"][0]["reason"] == "they complain", d
    assert "All 2 allowed connections (set by" in d["why"] and "they complain" in d["why"], d
    listed = cli.ok("overrides")
    assert "slow.example" in listed and "connections 2" in listed and "in 1h" in listed and "they complain" in listed
    assert in_force(shared) == 1
    assert "set limits" in cli.ok("audit") and "slow.example connections=2" in cli.ok("audit")
    # A reload leaves it alone: it stands over whatever the file says.
    shared.processes["scheduler"].signal(signal.SIGHUP)
    more(s, 10)
    assert s.max_open == 2
    cli.ok("dest", "unset", "slow.example", "--reason", "all is well")
    wait_until(lambda: s.max_open > 2, 20, "more than two again")
    drain(s)
    assert cli.run("dest", "unset", "slow.example").returncode == 3


@pytest.mark.advances_clock
def test_rate_ends_by_itself(shared, cli):
    s = slow_site(shared, "rated.example", 0)
    began = time.time()
    cli.ok("dest", "set", "rated.example", "--rate", "60/min", "--for", "20s")
    submit_many(shared, "rated.example", 100)
    dots = sorted(t.dot - began for t in s.wait(n=100, timeout=45))  # not the 100 s that they would take
    limited = [dot for dot in dots if dot < 19]
    assert len(limited) >= 3 and all(i <= 1 + dot for i, dot in enumerate(limited)), limited
    assert "configuration" in cli.run("overrides").stderr
    assert shared.api.get("/api/v1/overrides") == {"overrides": []}


def test_provider(shared, cli):
    s = slow_site(shared, "big.example")
    cli.ok("provider", "set", "big", "--connections", "1", "--for", "ever", "--reason", "warming up")
    submit_many(shared, "big.example", 250)
    more(s, 5)
    assert s.max_open == 1
    why = shared.api.get("/api/v1/destinations/big.example")["why"]
    assert "for the provider big until it is unset: warming up" in why, why
    of_provider = list(s.sessions)
    assert "connections 3 (before: 1, shared with the other mail of big)" in cli.ok("dest", "set", "big.example", "--connections", "3")
    wait_until(lambda: all(session.closed for session in of_provider), 20, "the provider's connection, which counts apart, ends")
    from_now_on(s, 3)
    wait_until(lambda: s.max_open == 3, 20, "its own goes before")
    more(s, 5)
    assert s.max_open == 3 and in_force(shared, "provider") == 1
    cli.ok("provider", "unset", "big")
    cli.ok("dest", "unset", "big.example")
    s.rules.clear()


def test_bad_wishes(shared, cli):
    assert "too large" in cli.run("dest", "set", "a.example", "--connections", "100000").stderr
    assert "is not a rate" in cli.run("dest", "set", "a.example", "--rate", "often").stderr
    assert cli.run("dest", "set", "a.example").returncode == 2
    good = {"action": "set", "destination": "a.example", "limits": {"connections": 2}, "for_s": 60}
    for bad in ({"destination": "*"}, {"limits": {}}, {"limits": {"connections": 0}}, {"limits": {"destination": "x"}}, {"limits": [1]},
                {"limits": {"connections": None}}, {"limits": {"rate": "1/min 2"}}, {"provider": "big"}, {"action": "suspend"}, {"for_s": 0},
                {"dry_run": 1}, {"destination": "a" * 300}):
        with pytest.raises(ApiError) as e:
            shared.api.post("/api/v1/overrides", {**good, **bad})
        assert e.value.status == 400, bad
    with pytest.raises(ApiError) as e:
        shared.api.post("/api/v1/overrides", {"action": "set", "tenant": "acme", "limits": {"connections": 2}})
    assert e.value.status == 400
    assert shared.api.get("/api/v1/overrides") == {"overrides": []}


@pytest.mark.deadline(300)
def test_leader_dies(request):
    """The new leader's gate knows the limit and its end before it grants any slots."""
    c = Cluster(request.node.name, CONFIG, deliverers=2)
    try:
        c.start()
        c.wait_spread()
        s, cli = busy_site(c), Cli(c)
        cli.ok("dest", "set", "slow.example", "--connections", "2", "--for", "1h")
        end = c.api.get("/api/v1/overrides")["overrides"][0]["until_ms"]
        from_now_on(s, 2)
        gate = wait_until(lambda: [n for n in c.nodes if c.admin(n).get("/api/v1/destinations/slow.example")["limit"] == 2], 10, "who has it")
        more(s, 10)
        c.kill(gate[0])
        left = wait_until(lambda: [n for n in c.running() if c.admin(n).get("/api/v1/destinations/slow.example")["limit"] == 2], 40,
                          "another leader has it")
        assert left and left != gate
        more(s, 10)
        assert s.max_open == 2
        assert [o["until_ms"] for o in c.admin(left[0]).get("/api/v1/overrides")["overrides"]] == [end]
        cli.ok("dest", "set", "slow.example", "--connections", "2", "--for", "2s")
        wait_until(lambda: s.max_open > 2, 60, "it ends by itself")
        c.run(gate[0])
        drain(s)
        c.wait_ready(gate)
        wait_until(lambda: c.admin(gate[0]).get("/api/v1/overrides") == {"overrides": []}, 20, "the node has caught up")
        c.wait_equal()
    finally:
        c.close()
