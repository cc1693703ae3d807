"""Domains with the same mail exchangers are one site: their mail shares one set of limits (limits for "mx:*")."""
import json
import signal

import pytest

from harness.cli import Cli
from harness.sink import Slow
from harness.wait import wait_until

CONFIG = {"queue": {"shards": 4, "retry": ["1s", "2s"]}, "log": {"level": "info"}}
DOMAINS = [f"company{i}.example" for i in range(40)]


def submit(box, domains, each=1):
    with box.smtp() as c:
        for d in domains:
            for i in range(each):
                c.message("s@src.example", f"u{i}@{d}", b"Subject: x\r\n\r\nx\r\n")


def submit_together(box, domains, each):
    """Ten domains in a message, so that mail piles up also where submitting is slower than delivering."""
    for first in range(0, len(domains), 10):
        for i in range(each):
            box.submit([f"u{i}@{d}" for d in domains[first:first + 10]])


def recipients(sink):
    return {r for t in sink.all() for r in t.rcpts}


def test_domains_with_the_same_exchangers_share_limits(box, mx):
    box.start(config={**CONFIG, "limits": [{"destination": "mx:*", "connections": 3}]})
    s = mx(box, "127.0.0.3", rules={"eod": Slow(0.05)})
    for d in DOMAINS:
        box.dns.mx(d, (10, "mx1.big.example", "127.0.0.3"), (20, "mx2.big.example", "127.0.0.3"))
    submit_together(box, DOMAINS, each=3)
    wait_until(lambda: len(recipients(s)) == 120, 60, lambda: f"{len(recipients(s))} delivered")
    assert len(s.all()) == 120
    assert s.max_open == 3, f"{s.max_open} connections at once"
    # Mail of different domains goes over one connection.
    carried = {}
    for t in s.all():
        carried.setdefault(t.session.number, set()).update(r.split("@")[1] for r in t.rcpts)
    assert max(len(domains) for domains in carried.values()) > 5, carried


def test_without_such_limits_each_domain_has_its_own(box, mx):
    box.start(config={**CONFIG, "provider_file": "none", "limits": [{"destination": "*", "connections": 1}]})
    s = mx(box, "127.0.0.3", rules={"eod": Slow(0.3)})
    for d in DOMAINS[:8]:
        box.dns.mx(d, (10, "mx1.big.example", "127.0.0.3"))
    submit(box, DOMAINS[:8], each=2)
    wait_until(lambda: len(recipients(s)) == 16, 60, lambda: f"{len(recipients(s))} delivered")
    assert s.max_open > 1


def test_mail_follows_a_domain_that_moves(box, mx):
    """The exchangers change while connections are open and mail is on its way: it goes to the new ones, and counts there."""
    box.start(config={**CONFIG, "limits": [{"destination": "mx:*", "connections": 2}]})
    old, new = mx(box, "127.0.0.3", rules={"eod": Slow(0.1)}), mx(box, "127.0.0.4", rules={"eod": Slow(0.1)})
    box.dns.zone("mx.old.example A 127.0.0.3\nmx.new.example A 127.0.0.4")
    for d in DOMAINS[:5]:
        box.dns.zone(f"{d} MX 10 mx.old.example", ttl=1)
    submit(box, DOMAINS[:5], each=4)
    old.wait(n=4, timeout=30)
    for d in DOMAINS[:5]:
        box.dns.remove(d, "MX")
        box.dns.zone(f"{d} MX 10 mx.new.example", ttl=1)
    sent = 20

    def arrives():
        nonlocal sent
        sent += 5
        submit(box, DOMAINS[:5])
        return len(new.all()) > 10

    wait_until(arrives, 60, "mail goes to the new ones", poll=0.3)
    wait_until(lambda: len(old.all()) + len(new.all()) == sent, 60, "all is delivered, once")
    assert old.max_open <= 2 and new.max_open <= 2


def test_a_domain_that_dns_does_not_know_is_returned(box):
    box.start(config={**CONFIG, "limits": [{"destination": "mx:*"}]})
    box.submit("u@nowhere.invalid")
    box.submit("u@dest.example")
    box.sink.wait(rcpt="u@dest.example", timeout=30)
    box.sink.wait(rcpt="sender@src.example", timeout=30)


def test_commands_take_a_domain_of_a_site(box, mx):
    """Acts on one domain leave the others of its site alone. Before any mail, `explain` names the site and its limits."""
    box.start(config={**CONFIG, "limits": [{"destination": "mx:*", "connections": 7}, {"destination": "big", "connections": 9}],
                      "providers": [{"name": "Big", "domains": ["mx:.big.example"]}]})
    s, cli = mx(box, "127.0.0.3"), Cli(box)
    for d in ("one.example", "two.example"):
        box.dns.mx(d, (10, "mx.small.example", "127.0.0.3"))
    box.dns.mx("three.example", (10, "a.big.example", "127.0.0.3"))

    def explained(to):
        r = cli.run("explain", "--to", to, "-o", "json")
        return {f["what"]: (f["value"], f.get("set_by", "")) for f in json.loads(r.stdout)[0]["facts"]}

    def shown(name):
        return json.loads(cli.run("dest", "show", name, "-o", "json").stdout)["destination"]

    before = cli.ok("dest", "set", "three.example", "--connections", "1", "--dry-run")
    assert "(before: 9, shared with the other mail of big)" in before, before  # though no scheduler has looked up its exchangers
    assert "(before: 7, shared with the other mail of mx:mx.small.example)" in cli.ok("dest", "set", "one.example", "--connections", "1", "--dry-run")
    assert "before" not in cli.ok("dest", "set", "unknown.example", "--connections", "1", "--dry-run")
    assert explained("x@one.example")["destination"][0] == "mx:mx.small.example"
    value, by = explained("x@one.example")["connections"]
    assert value == "7" and by.startswith(f"limits[].connections, {box.config_path}:")
    assert explained("x@three.example")["destination"][0] == "big" and explained("x@three.example")["connections"][0] == "9"
    assert cli.run("dest", "suspend", "Big").returncode == cli.run("dest", "suspend", "mx:MX.small.example.").returncode == 0
    assert sorted(s["destination"] for s in json.loads(cli.run("suspensions", "-o", "json").stdout)) == ["big", "mx:mx.small.example"]
    assert cli.run("dest", "resume", "big").returncode == cli.run("dest", "resume", "mx:mx.small.example").returncode == 0
    value, by = explained("x@three.example")["replaced"]
    assert value == "connections 7 of mx:*" and by.startswith(f"limits[].connections, {box.config_path}:")
    assert "replaced" not in explained("x@one.example")
    submit(box, ["one.example", "two.example", "three.example"])
    s.wait(n=3, timeout=30)
    assert (shown("one.example"), shown("three.example")) == ("mx:mx.small.example", "big")
    assert cli.run("dest", "suspend", "one.example", "--for", "1h").returncode == 0
    assert shown("one.example") == "one.example", "it has a destination of its own"
    submit(box, ["one.example", "two.example"])
    s.wait(rcpt="u0@two.example", n=2, timeout=30)
    wait_until(lambda: len(box.messages()) == 1, 20, "only its own mail waits")
    assert len(s.all("u0@one.example")) == 1
    r = cli.run("dest", "set", "two.example", "--connections", "1")
    assert r.returncode == 0 and "connections 1 (before: 7, shared with the other mail of mx:mx.small.example)" in r.stdout, r.stdout
    assert shown("two.example") == "two.example", "its limit applies to it alone"
    submit(box, ["two.example"])
    s.wait(rcpt="u0@two.example", n=3, timeout=30)
    assert cli.run("dest", "resume", "one.example").returncode == 0
    s.wait(rcpt="u0@one.example", n=2, timeout=30)


@pytest.mark.advances_clock
def test_a_reload_makes_sites_of_domains_with_waiting_mail(box, mx):
    box.start(config={**CONFIG, "provider_file": "none", "limits": [{"destination": "*", "connections": 1}]})
    s = mx(box, "127.0.0.3", rules={"eod": Slow(0.3)})
    for d in DOMAINS[:10]:
        box.dns.mx(d, (10, "mx1.big.example", "127.0.0.3"))
    submit_together(box, DOMAINS[:10], each=12)
    wait_until(lambda: s.open >= 8, 30, lambda: f"each domain has its connection, {s.open} are open")
    box.write_config({**CONFIG, "limits": [{"destination": "*", "connections": 1}, {"destination": "mx:*", "connections": 2}]})
    for role in ("scheduler", "deliverer"):
        box.processes[role].signal(signal.SIGHUP)
    wait_until(lambda: s.open <= 2, 30, lambda: f"{s.open} are open")
    s.max_open = s.open
    wait_until(lambda: len(recipients(s)) == 120, 90, lambda: f"{len(recipients(s))} delivered")
    assert s.max_open <= 2


def test_what_an_exchanger_s_own_limits_replace(box):
    """Also values that its entry takes from mx:*."""
    box.start(config={**CONFIG, "limits": [{"destination": "*", "connections": 20, "rate": "9/s"}, {"destination": "mx:*", "connections": 10},
                                           {"destination": "mx:mx1.solo.example", "rate": "5/s"}]})
    box.dns.mx("solo.example", (10, "mx1.solo.example", "127.0.0.3"))
    facts = json.loads(Cli(box).run("explain", "--to", "u@solo.example", "-o", "json").stdout)[0]["facts"]
    assert [f["value"] for f in facts if f["what"] in ("connections", "replaced")] == ["10", "connections 20 of *", "rate 9/s of *"], facts


def test_what_waits_for_a_site_is_found(box, mx):
    """The page asks by the name of the site, people by the name of a domain."""
    box.start(config={"limits": [{"destination": "mx:*", "connections": 2}]})
    s, cli, site = mx(box, "127.0.0.3", rules={"mail": "421 4.7.0 [TSS04] deferred"}), Cli(box), "mx:mx.big.example"
    for d in DOMAINS[:3]:
        box.dns.mx(d, (10, "mx.big.example", s.host))
    submit(box, DOMAINS[:3])
    wait_until(lambda: len(box.messages(destination=site)) == 3, 20, "listed")
    assert [(d["destination"], d["total"]) for d in box.api.get("/api/v1/shape", by="destination")["destinations"]] == [(site, 3)]
    heard, = wait_until(lambda: cli.json("reply", "heard", DOMAINS[1].upper()), 20, "heard")
    assert heard["destination"] == site
    assert cli.json("reply", "forget", DOMAINS[2])["changed"] == 1


def test_a_resumed_domain_returns_to_the_limits_of_its_site(box, mx):
    box.start(config={**CONFIG, "limits": [{"destination": "mx:*", "connections": 2}]})
    s, cli = mx(box, "127.0.0.3", rules={"eod": Slow(0.05)}), Cli(box)
    box.dns.mx(DOMAINS[0], (10, "mx.big.example", s.host))
    cli.ok("dest", "suspend", DOMAINS[0])
    cli.ok("dest", "suspend", "mx:mx.big.example")
    submit(box, DOMAINS[:1], each=60)
    wait_until(lambda: [d["ready"] for d in box.api.get("/api/v1/destinations") if d["destination"] == DOMAINS[0]] == [60], 20, "it waits alone")
    cli.ok("dest", "resume", "mx:mx.big.example")
    cli.ok("dest", "resume", DOMAINS[0])
    s.wait(n=60, timeout=60)
    assert s.max_open <= 2


def test_a_domain_without_its_own_limits_sends_nothing_beside_its_site(box, mx):
    """At this rate the deliverer has the next job in hand when the limits end."""
    box.start(config={**CONFIG, "limits": [{"destination": "mx:*", "connections": 2}]})
    s, cli = mx(box, "127.0.0.3"), Cli(box)
    box.dns.mx(DOMAINS[0], (10, "mx.big.example", s.host))
    cli.ok("dest", "suspend", "mx:mx.big.example")
    cli.ok("dest", "set", DOMAINS[0], "--rate", "1/h")
    submit(box, DOMAINS[:1], each=4)
    s.wait(n=1)
    wait_until(lambda: len(box.messages()) == 3 and box.messages(state="inflight"))
    cli.ok("dest", "unset", DOMAINS[0])
    wait_until(lambda: not box.messages(state="inflight"))
    assert len(s.all()) == 1
