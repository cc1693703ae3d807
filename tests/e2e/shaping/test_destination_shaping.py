"""A destination's own connection rate, retry schedule, lifetime and timeouts; others keep the general ones."""
import time

import pytest

from harness.box import Box
from harness.cli import Cli
from harness.many import submit_many
from harness.sink import Hang
from harness.smtp import mail
from harness.wait import wait_until

BUSY = "451 4.3.0 try later"
CONFIG = {
    "queue": {"shards": 2, "retry": ["1h"]},
    "delivery": {"threads": 3, "timeouts": {"idle": "10m"}},
    "limits": [
        {"destination": "mx:*", "connections": 20},
        {"destination": "paced.example", "connection_rate": "4/s", "messages_per_connection": 1},
        {"destination": "big", "retry": ["200ms"], "timeouts": {"idle": "0s"}},
        {"destination": "own.big.example", "timeouts": {"greeting": "1m"}},
        {"destination": "brief.example", "retry": ["300ms"], "lifetime": "2s"},
        {"destination": "mute.example", "retry": ["200ms"], "timeouts": {"greeting": "300ms"}},
    ],
    "providers": [{"name": "big", "domains": ["own.big.example", "mx:mx.hosted.example"]}],
}


@pytest.fixture(scope="module")
def box():
    b = Box("test_destinations", CONFIG)
    b.start()
    yield b
    b.close()


def site(box, domain, **rules):
    s = box.new_sink(host=box.host(), rules=rules)
    box.dns.mx(domain, (10, f"mx.{domain}", s.host))
    return s


def test_connection_rate(box):
    paced, free = site(box, "paced.example"), site(box, "free.example")
    began = time.time()
    submit_many(box, "paced.example", 12)
    submit_many(box, "free.example", 12)
    free.wait(n=12)
    paced.wait(n=12, timeout=60)
    opened = sorted(s.opened - began for s in paced.sessions)
    # Lower bounds only, which no slow machine can break.
    assert len(opened) >= 12 and all(at >= i / 4 - 0.01 for i, at in enumerate(opened)), opened
    assert "connection_rate  4/s" in Cli(box).ok("explain", "--to", "a@paced.example")


@pytest.mark.parametrize("domain", ["hosted.example", "own.big.example"])
def test_retry_and_idle_of_a_provider(box, domain):
    """One domain belongs to it by its exchanger, and one inherits from it."""
    usual = site(box, f"usual-{domain}", rcpt=[BUSY])
    s = site(box, domain, rcpt=[BUSY, BUSY])
    submit_many(box, f"usual-{domain}", 1)
    submit_many(box, domain, 1)
    s.wait()
    wait_until(lambda: s.open == 0 and usual.open == 1, 30, "only the provider's connections are closed")
    assert usual.all() == []


@pytest.mark.advances_clock
def test_lifetime_ends_only_the_recipients_there(box):
    site(box, "brief.example", rcpt=BUSY)
    other, back = site(box, "patient.example", rcpt=[BUSY]), site(box, "writer.example")
    with box.smtp() as c:
        c.message("me@writer.example", ["a@brief.example", "b@patient.example"], mail())
    report = back.wait(timeout=120)[0].content.decode()
    assert (
        "rfc822; a@brief.example" in report and "Action: failed" in report and "rfc822; b@patient.example" not in report
    )
    Cli(box).ok("queue", "flush", "patient.example")
    other.one("b@patient.example")


def test_greeting_timeout(box):
    s = site(box, "mute.example", connect=[Hang()])
    submit_many(box, "mute.example", 1)
    s.wait(timeout=60)
