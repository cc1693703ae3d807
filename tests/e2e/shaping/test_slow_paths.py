"""Transactional mail leaves a source or relay that throttles it or makes no progress. The retry schedule is an hour, so
whatever arrives here has not waited for it."""

import pytest
from harness.cli import Cli
from harness.clock import advance, today
from harness.sink import Hang, Slow
from harness.wait import stays, wait_until

pytestmark = pytest.mark.advances_clock

FIRST, SECOND = "127.0.9.1", "127.0.9.2"
THROTTLED = "450 4.7.1 Error: too much mail from your address"
GREYLISTED = "450 4.2.0 Recipient address rejected: Greylisted"


class World:
    """The pool has two of the sources first, second and hosted. Only the one named first has a weight."""

    def __init__(self, box, usual, other, **hosted):
        self.box = box
        self.mx, self.relay = (
            box.new_sink(host=box.host()),
            box.new_sink(host=box.host()),
        )
        for domain in ("firm.example", "other.example"):
            box.dns.mx(domain, (10, f"mx.{domain}", self.mx.host))
        sources = [
            {"name": "first", "ipv4": FIRST},
            {"name": "second", "ipv4": SECOND},
            {
                "name": "warming",
                "ipv4": FIRST,
                "warmup": {"start": str(today()), "days": [50]},
            },
            {"name": "hosted", "via": f"[{self.relay.host}]:{box.smtp_port}", **hosted},
        ]
        config = {
            "queue": {"shards": 1, "retry": ["1h"], "retry_transactional": "0s"},
            "delivery": {"ipv6": False},
            "sources": [s for s in sources if s["name"] in (usual, other)],
            "pools": [{"name": "default", "sources": [usual, f"{other}:0"]}],
        }
        box.start(config=config)

    def send(self, to, kind="transactional"):
        with self.box.smtp() as c:
            c.message(
                "s@src.example",
                to,
                f"From: s@src.example\r\nX-Class: {kind}\r\n\r\nx\r\n".encode(),
            )

    def arrives(self, sink, to, within=30):
        """Within so many seconds of the daemons' clock."""
        for _ in range(within):
            if sink.all(to):
                break
            advance(1, step=1)
        return sink.one(to, timeout=5)


def of_first(rule):
    return lambda session, _: rule if session.peer[0] == FIRST else None


@pytest.mark.parametrize("usual", ["first", "warming"])
def test_codes_leave_a_throttled_address_and_bulk_mail_stays(box, usual):
    w = World(box, usual, "hosted")
    w.mx.rules["mail"] = THROTTLED
    w.send("reader@firm.example", "bulk")
    for i in range(3):
        w.send(f"code{i}@firm.example")
        w.arrives(w.relay, f"code{i}@firm.example")
    assert not w.relay.all("reader@firm.example")
    box.log("scheduler").wait("source_slow", source=usual, reason="deferrals")

    del w.mx.rules["mail"]
    advance(310)
    w.send("later@firm.example")
    w.arrives(w.mx, "later@firm.example", within=120)


@pytest.mark.parametrize("stage", ["connect", "mail", "data"])
def test_codes_leave_a_relay_that_hangs(box, stage):
    w = World(box, "hosted", "first")
    w.relay.rules[stage] = Hang()
    w.send("code@firm.example")
    w.arrives(w.mx, "code@firm.example")
    w.send("next@other.example")
    w.arrives(w.mx, "next@other.example", within=5)
    wait_until(
        lambda: "makes no progress at the relay" in Cli(box).run("status").stdout,
        20,
        "the operator is told",
    )
    assert not w.relay.all(accepted=False)


def test_a_code_whose_content_has_left_is_not_sent_twice(box):
    w = World(box, "hosted", "first")
    w.relay.rules["eod"] = Hang()
    w.send("code@firm.example")
    wait_until(
        lambda: (
            w.relay.sessions
            and any("DATA" in str(c) for c in w.relay.sessions[0].commands)
        ),
        20,
        "DATA",
    )
    advance(40, step=1)
    w.send("next@firm.example")
    w.arrives(w.mx, "next@firm.example", within=5)
    assert not w.mx.all("code@firm.example")


def test_the_cap_of_the_relay_holds(box):
    w = World(box, "first", "hosted", daily_cap=2)
    w.mx.rules["mail"] = THROTTLED
    for i in range(5):
        w.send(f"code{i}@firm.example")
    advance(40, step=1)
    w.relay.wait(n=2)
    stays(lambda: len(w.relay.all()) == 2, 1)


def test_a_greylisted_code_keeps_its_source(box):
    w = World(box, "first", "second")
    w.mx.rules["rcpt"] = [GREYLISTED]
    w.send("grey@firm.example")
    box.log("deliverer").wait("delivery", rcpt="grey@firm.example", status="deferred")
    w.mx.rules["mail"] = of_first(THROTTLED)
    w.send("code@firm.example")
    assert w.arrives(w.mx, "code@firm.example").session.peer[0] == SECOND
    del w.mx.rules["mail"]
    Cli(box).ok("queue", "flush")
    assert w.arrives(w.mx, "grey@firm.example", within=120).session.peer[0] == FIRST


def test_a_host_that_is_slow_for_every_source_gets_the_code_once(box):
    w = World(box, "first", "second")
    w.mx.rules["rcpt"] = Slow(14)
    w.send("code@firm.example")
    w.mx.one("code@firm.example", timeout=90)


def test_suspended_mail_does_not_make_its_source_slow(box):
    w = World(box, "first", "hosted")
    Cli(box).ok("tenant", "suspend", "default", "--for", "1h")
    w.send("code@firm.example")
    advance(30, step=1)
    Cli(box).ok("tenant", "resume", "default")
    w.arrives(w.mx, "code@firm.example")
    assert not box.log("scheduler").events("source_slow")
