"""The limits of a destination are kept, and a slow destination does not delay others."""

import threading
import time

import pytest

from harness import clock
from harness.init_settings import NO_RETURN_PATHS
from harness.sink import Hold, Slow
from harness.wait import stays, wait_until
from harness.many import submit_many

RETRY = {"queue": {"retry": ["1s", "2s"], "retry_jitter": "10%", "delay_warning": "0s"}, "log": {"level": "info"}}


def throttled(box, limit):
    return box.api.metrics().sum("postrider_scheduler_throttled", limit=limit)


def test_connection_limit_is_never_exceeded(box, mx):
    box.start(config={**RETRY, "limits": [{"destination": "limited.example", "connections": 3}], "queue": {"shards": 4, "retry": ["1s"]}})
    s = mx(box, "127.0.0.3", rules={"eod": Slow(0.15)})
    box.dns.mx("limited.example", (10, "m.limited.example", "127.0.0.3"))
    submit_many(box, "limited.example", 60)
    s.wait(n=60, timeout=60)
    assert 2 <= s.max_open <= 3, f"{s.max_open} connections at once"


@pytest.mark.parametrize("role", ["scheduler", "deliverer"])
def test_limit_holds_through_a_restart(box, mx, role):
    box.start(config={**RETRY, "queue": {"shards": 4, "retry": ["1s"], "hold_time": "5s"},
                      "limits": [{"destination": "limited.example", "connections": 2}]})
    s = mx(box, "127.0.0.3", rules={"eod": Slow(0.2)})
    box.dns.mx("limited.example", (10, "m.limited.example", "127.0.0.3"))
    submit_many(box, "limited.example", 60)
    s.wait(n=10, timeout=30)
    assert s.max_open <= 2
    box.processes[role].kill()
    if role == "deliverer":
        # The sink sees the end of a connection when it has slept.
        wait_until(lambda: s.open == 0, 10, "the dead one's connections are gone")
    box.processes[role].start()
    box.wait_ready([role])
    wait_until(lambda: len({r for t in s.all() for r in t.rcpts}) == 60, 90, lambda: f"60 delivered, {len(s.all())} so far")
    assert s.max_open <= 2, f"{s.max_open} connections at once"


def test_two_domains_behind_one_route_share_its_limit(box, mx):
    s = mx(box, "127.0.0.3", rules={"eod": Slow(0.15)})
    hop = f"[127.0.0.3]:{box.smtp_port}"
    box.start(config={**RETRY, "routes": [{"domain": "a.example", "via": hop}, {"domain": "b.example", "via": hop}],
                      "limits": [{"destination": hop, "connections": 2}]})
    submit_many(box, "a.example", 20)
    submit_many(box, "b.example", 20)
    s.wait(n=40, timeout=60)
    assert s.max_open <= 2, f"{s.max_open} connections at once"


def test_messages_per_connection(box, mx):
    box.start(config={**RETRY, "limits": [{"destination": "*", "connections": 1, "messages_per_connection": 4}]})
    s = mx(box, "127.0.0.3", rules={"eod": Slow(0.02)})
    box.dns.mx("m.example", (10, "mx.m.example", "127.0.0.3"))
    submit_many(box, "m.example", 21)
    s.wait(n=21, timeout=60)
    assert max(x.transactions for x in s.sessions) == 4
    assert s.max_open == 1


def test_recipients_per_message(box, mx):
    box.start(config={**RETRY, **NO_RETURN_PATHS, "limits": [{"destination": "r.example", "recipients_per_message": 3}]})
    s = mx(box, "127.0.0.3")
    box.dns.mx("r.example", (10, "m.r.example", "127.0.0.3"))
    rcpts = [f"u{i}@r.example" for i in range(10)]
    box.submit(rcpts)
    wait_until(lambda: sum(len(t.rcpts) for t in s.all()) == 10, 30, "ten recipients")
    assert sorted(r for t in s.all() for r in t.rcpts) == sorted(rcpts)
    assert max(len(t.rcpts) for t in s.all()) == 3


def test_rate(box, mx):
    box.start(config={**RETRY, "limits": [{"destination": "slowly.example", "rate": "5/s"}]})
    s = mx(box, "127.0.0.3")
    box.dns.mx("slowly.example", (10, "m.slowly.example", "127.0.0.3"))
    began = time.time()
    submit_many(box, "slowly.example", 30)
    dots = sorted(t.dot - began for t in s.wait(n=30, timeout=15))
    # A burst of one second's worth, then the rate. Delays can bunch messages, so sim_cluster_paces checks the other windows.
    assert all(i <= 5 + 5 * dot for i, dot in enumerate(dots)), dots


@pytest.mark.advances_clock
def test_rate_of_a_trickle(box, mx):
    """The rate also holds for mail that comes one by one, each after the previous connection has ended."""
    box.start(config={**RETRY, "limits": [{"destination": "slowly.example", "rate": "12/min"}], "delivery": {"timeouts": {"idle": "0s"}}})
    s = mx(box, "127.0.0.3")
    box.dns.mx("slowly.example", (10, "m.slowly.example", "127.0.0.3"))
    began = time.time()
    for i in range(3):
        box.submit(f"u{i}@slowly.example")
        s.wait(n=i + 1, timeout=30)
        wait_until(lambda: s.open == 0, 10, "the connection has ended")
        clock.advance(1.5)  # its slot is given back
    dots = sorted(t.dot - began for t in s.all())
    assert all(dot >= 4.99 * i for i, dot in enumerate(dots)), dots


def test_slow_destination_does_not_delay_a_fast_one(box, mx):
    box.start(config=RETRY)
    release = threading.Event()
    slow = mx(box, "127.0.0.3", rules={"eod": Hold(release)})
    box.dns.mx("slow.example", (10, "m.slow.example", "127.0.0.3"))
    submit_many(box, "slow.example", 200)
    wait_until(lambda: slow.sessions, 20, "the slow one is at work")
    wait_until(lambda: throttled(box, "connections") == 1, 15, "the metrics say that it needs more connections than it may have")
    submit_many(box, "dest.example", 100, "fast")
    box.sink.wait(n=100, timeout=12)
    assert len(slow.all()) < 200
    release.set()


def test_dead_destination_does_not_delay_another(box):
    """The dead destination refuses connections. One that never answers a SYN cannot be simulated on loopback."""
    box.start(config=RETRY)
    box.dns.mx("dead.example", (10, "m.dead.example", "127.0.0.3"))
    submit_many(box, "dead.example", 200)
    submit_many(box, "dest.example", 100, "alive")
    box.sink.wait(n=100, timeout=12)
    wait_until(lambda: len(box.messages()) == 200, 10, lambda: f"{len(box.messages())} left")


def test_dead_site_is_left_alone(box, mx):
    """Two hundred messages for a site that greets with 421 must not cause two hundred connections a second."""
    box.start(config=RETRY)
    s = mx(box, "127.0.0.3", rules={"connect": "421 4.3.2 closed today"})
    box.dns.mx("dead.example", (10, "m.dead.example", "127.0.0.3"))
    submit_many(box, "dead.example", 200)
    wait_until(lambda: len(s.sessions) >= 5, 20, "it was tried")
    clock.advance(6)
    early = len(s.sessions)
    assert early < 150, f"{early} connections within seconds"
    wait_until(lambda: throttled(box, "backoff") == 1, 15, "the metrics say that it is held back")
    # Nothing is lost by waiting: flush means probe, and all goes out.
    s.rules.clear()
    box.api.post("/api/v1/flush", {"destination": "dead.example"})
    s.wait(n=200, timeout=60)
    stays(lambda: len(s.all()) == 200, 0.5)


def test_deliverer_wide_limit(box, mx):
    box.start(config={**RETRY, "delivery": {"connections": 4}})
    sinks = []
    for i in range(3, 6):
        s = mx(box, f"127.0.0.{i}", rules={"eod": Slow(0.1)})
        box.dns.mx(f"d{i}.example", (10, f"m.d{i}.example", f"127.0.0.{i}"))
        sinks.append(s)
    for i in range(3, 6):
        submit_many(box, f"d{i}.example", 25)
    wait_until(lambda: sum(len(s.all()) for s in sinks) == 75, 60, "75 delivered")
    # The highest moments of each add up to more than ever were at once, but none can pass the whole.
    assert max(s.max_open for s in sinks) <= 4
