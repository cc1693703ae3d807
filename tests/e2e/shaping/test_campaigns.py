"""Campaigns are stopped and chosen by name, and who has no tenant gets a share of its own, whatever its mail is marked with."""
import threading

import pytest

from harness.box import Box
from harness.cli import Cli
from harness.sink import Hold
from harness.smtp import mail
from harness.turns import AHEAD_AT_MOST, ahead_of
from harness.wait import wait_until


@pytest.fixture(scope="module")
def box():
    b = Box("test_campaigns", {"limits": [{"destination": "*", "connections": 1}]})
    b.start()
    yield b
    b.close()


def send(c, sender, to, campaign=None, tenant=None):
    marks = "".join(f"{k}: {v}\r\n" for k, v in (("X-Campaign", campaign), ("X-Tenant", tenant)) if v)
    return c.message(sender, to, mail(sender=sender, to=to, extra=marks))


def test_suspended_and_chosen_by_name(box, mx, domain):
    cli = Cli(box)
    sink = mx(box)
    box.dns.mx(domain, (10, f"m.{domain}", sink.host))
    cli.ok("campaign", "suspend", "spring")
    with box.smtp() as c:
        waits = [send(c, "s@src.example", f"spring{i}@{domain}", "spring", t) for i, t in enumerate((None, "shop", "bank"))]
        send(c, "s@src.example", f"summer@{domain}", "summer", "shop")
    sink.one(f"summer@{domain}")
    assert [t.rcpts for t in sink.all()] == [[f"summer@{domain}"]]
    assert set(cli.ok("queue", "list", "--campaign", "spring", "-o", "name").split()) == set(waits)
    assert cli.ok("queue", "list", "--campaign", "spring", "--tenant", "shop", "-o", "name").split() == [waits[1]]
    cli.ok("msg", "delete", "--campaign", "spring", "--tenant", "bank", "--yes")
    cli.ok("campaign", "resume", "spring")
    for i in range(2):
        sink.one(f"spring{i}@{domain}")
    wait_until(lambda: not cli.ok("queue", "list", "--campaign", "spring", "-o", "name"), 30, "none is left")
    assert len(sink.all()) == 3


@pytest.mark.parametrize("campaign", [None, "news"])
def test_a_newsletter_without_a_tenant_delays_nobody(box, mx, domain, campaign):
    go = threading.Event()
    sink = mx(box, rules={"eod": lambda session, _: None if go.is_set() else Hold(go)})
    box.dns.mx(domain, (10, f"m.{domain}", sink.host))
    with box.smtp() as c:
        for i in range(200):
            send(c, "news@loud.example", f"loud{i}@{domain}", campaign)
        send(c, "ann@quiet.example", f"quiet@{domain}", campaign)
    queued = box.messages(domain=domain)
    go.set()
    wait_until(lambda: len(sink.all()) == 201, 60, lambda: len(sink.all()))
    assert ahead_of("ann@quiet.example", queued, sink) <= AHEAD_AT_MOST


def test_flush_of_one(box, domain):
    """Only its mail is tried now, like that which `campaign suspend` stops."""
    cli = Cli(box)
    box.dns.mx(domain, (10, f"m.{domain}", "127.0.0.77"))  # nobody there
    with box.smtp() as c:
        spring, _ = [send(c, "s@src.example", f"{name}@{domain}", name, "shop") for name in ("easter", "autumn")]
    wait_until(lambda: len(cli.ok("queue", "list", "--state", "scheduled", "--domain", domain, "-o", "name").split()) == 2, 30, "both wait")
    assert "1 message would be due now" in cli.ok("queue", "flush", "--campaign", "easter", "--dry-run")
    assert cli.json("queue", "flush", domain, "--campaign", "easter", "--tenant", "shop") == {"messages": 1}
    wait_until(lambda: [m["id"] for m in box.messages() if m["attempts"] > 1] == [spring], 30, "tried again")
    r = cli.run("queue", "flush", "--campaign", "esater")
    assert r.returncode == 3 and "nothing of esater waits" in r.stderr
