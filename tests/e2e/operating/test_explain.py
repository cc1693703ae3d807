"""`postrider explain --to` shows the way that mail would take, and the settings that decide it. test_restrictions.py checks
whether the ingress would accept it."""
import json
import re

import pytest

from harness.cli import Cli
from harness.dns import Rule
from harness.wait import wait_until

CONFIG = {
    "ingress": {"auth": {"logins": [{"login": "shop", "tenant": "acme"}]}},
    "tables": [{"name": "aliases", "entries": ["team@ours.example a@one.example, b@two.example, c@one.example"]}],
    "rewrite": {"virtual_aliases": ["aliases"]},
    "sources": [{"name": "out1", "ipv4": "127.0.0.1"}, {"name": "out2", "ipv4": "127.0.0.2"}],
    "pools": [{"name": "bulk", "sources": ["out1", "out2"], "tenants": ["acme"]}, {"name": "calm", "sources": ["out2"]},
              {"name": "none", "sources": [], "senders": ["sourceless.example"]}],
    "routes": [{"domain": "relayed.example", "via": "[relay.example]:587", "pool": "calm", "fallback": ["[127.0.0.9]:2526"]},
               {"domain": "ours.example", "via": "lmtp:unix:/run/dovecot/lmtp"}],
    "delivery": {"tls_policies": [{"destination": "strict.example", "mode": "verified"}]},
    "providers": [{"name": "big", "domains": ["big.example"]}],
    "limits": [{"destination": "one.example", "connections": 3, "rate": "60/min"}],
}


@pytest.fixture
def cli(shared):
    return Cli(shared)


def told(cli, to, *words, code=0):
    """[(recipients, {what: [(value, set by)]})]"""
    r = cli.run("explain", "--to", to, *words, "-o", "json")
    assert r.returncode == code, f"{r.returncode}: {r.stdout}{r.stderr}"
    out = []
    for way in json.loads(r.stdout):
        facts = {}
        for f in way["facts"]:
            facts.setdefault(f["what"], []).append((f["value"], f.get("set_by")))
        out.append((way["to"], facts))
    return out


def line_of(shared, text):
    lines = open(shared.config_path, encoding="utf-8").read().splitlines()
    return f"{shared.config_path}:{1 + next(i for i, line in enumerate(lines) if text in line)}"


def test_aliases_and_exchangers(shared, cli):
    shared.dns.mx("one.example", (10, "mx1.one.example", "127.0.0.3"), (20, "mx2.one.example", "127.0.0.4"))
    shared.dns.mx("two.example", (5, "mx.two.example", "127.0.0.5"))
    (to_one, one), (to_two, two) = told(cli, "team@ours.example")
    assert (to_one, to_two) == (["a@one.example", "c@one.example"], ["b@two.example"])
    assert one["next_hop"] == [("mail exchangers of one.example", "routes[].via, the default")]
    assert [a for a, _ in one["address"]] == [f"mx1.one.example [127.0.0.3]:{shared.smtp_port}, preference 10",
                                              f"mx2.one.example [127.0.0.4]:{shared.smtp_port}, preference 20"]
    assert one["connections"] == [("3", f"limits[].connections, {line_of(shared, 'connections: 3')}")]
    assert one["rate"] == [("60 messages in 60 s", f"limits[].rate, {line_of(shared, 'rate: 60/min')}")]
    assert one["tls"] == [("opportunistic", "delivery.tls, the default"), ("or stricter by MTA-STS: see `postrider tls`", None)]
    assert two["connections"][0] == ("40 (auto)", "limits[].connections, the default") and "rate" not in two
    assert one["now"] == [("Nothing waits, and none went there lately.", None)]


def test_routes_and_pools(shared, cli):
    shared.dns.zone("relay.example A 127.0.0.8")
    [(_, way)] = told(cli, "x@relayed.example", "--login", "shop")
    assert way["destination"] == [("[relay.example]:587", None)]
    assert way["next_hop"] == [("[relay.example]:587", f"routes[].via, {line_of(shared, 'relay.example')}")]
    assert [a for a, _ in way["address"]] == ["relay.example [127.0.0.8]:587", "[127.0.0.9]:2526"]
    assert way["fallback"][0][0] == "[127.0.0.9]:2526" and way["source"][0][0] == "out2 (pool calm)"
    [(_, way)] = told(cli, "x@dest.example", "--login", "shop")
    assert way["source"][0][0] == "out1, out2 (pool bulk)"
    [(_, way)] = told(cli, "x@dest.example")
    assert "source" not in way
    [(_, way)] = told(cli, "user@ours.example")
    assert way["next_hop"][0][0] == "lmtp:unix:/run/dovecot/lmtp" and "address" not in way


def test_no_way(shared, cli):
    shared.dns.zone("null.example MX 0 .")
    shared.dns.rules["sick.example"] = Rule("SERVFAIL")
    [(_, way)] = told(cli, "x@null.example", code=4)
    assert "5.1.10" in way["failure"][0][0] and "goes back" in way["failure"][0][0]
    [(_, way)] = told(cli, "x@sick.example", code=5)
    assert "mail waits" in way["failure"][0][0]
    shared.dns.mx("plain.example", (10, "mx.plain.example", "127.0.0.3"))
    [(_, way)] = told(cli, "x@plain.example", "--from", "a@sourceless.example", code=5)
    assert way["source"][0][0] == "none, so mail waits (pool none)" and "failure" not in way and way["address"], way
    assert cli.run("explain", "--to", "nobody").returncode == cli.run("explain").returncode == 2


def test_what_holds_it_now(shared, cli, mx):
    sink = mx(shared, rules={"rcpt": "450 4.2.0 later"})
    shared.dns.mx("strict.example", (10, "mx.strict.example", sink.host))
    cli.ok("dest", "suspend", "strict.example", "--for", "10m", "--reason", "they move")
    shared.submit("a@strict.example")
    wait_until(lambda: "they move" in cli.ok("explain", "--to", "a@strict.example"), 30, "the reason")
    [(_, way)] = told(cli, "a@strict.example")
    assert way["tls"] == [("verified", f"delivery.tls_policies[].mode, {line_of(shared, 'mode: verified')}")]


@pytest.mark.parametrize("site, host", [("mx:mx.host.example", "mx.host.example"), ("google", "smtp.google.com")])
@pytest.mark.parametrize("change, undo", [(["suspend"], "resume"), (["set", "--connections", "2"], "unset")])
def test_a_changed_domain_leaves_its_site(shared, cli, site, host, change, undo):
    domains = [f"{name}.{undo}.{host}.example" for name in ("changed", "other")]
    for domain in domains:
        shared.dns.mx(domain, (10, host, "127.0.0.3"))

    def destinations():
        return [cli.ok("explain", "--to", f"a@{domain}", "-o", "name").strip() for domain in domains]

    for name, expected in ((domains[0], [domains[0], site]), (site, [site, site])):
        cli.ok("dest", *change, name)
        assert destinations() == expected
        cli.ok("dest", undo, name)


def test_what_would_hold_it(shared, cli):
    """Operators have changed something for a destination to which no mail goes yet."""
    for name in ("big.example", "quiet.example"):
        shared.dns.mx(name, (10, f"mx.{name}", "127.0.0.3"))
    cli.ok("provider", "suspend", "big", "--for", "10m", "--reason", "they asked us")
    cli.ok("dest", "set", "quiet.example", "--connections", "2", "--for", "10m")
    [(_, way)] = told(cli, "a@big.example")
    assert way["now"][0][0].startswith("The provider big is suspended by") and "they asked us" in way["now"][0][0], way
    [(_, way)] = told(cli, "a@quiet.example")
    assert "2" in [v for v, _ in way["connections"]] and way["now"] == [("Nothing waits.", None)], way
    cli.ok("tenant", "suspend", "acme", "--for", "ever", "--reason", "unpaid")
    [(_, way)] = told(cli, "a@quiet.example", "--login", "shop")
    assert re.fullmatch("acme is suspended by .* until it is resumed: unpaid", way["tenant"][-1][0]), way
    cli.ok("tenant", "suspend", "acme", "--for", "1h")
    assert re.search(r"acme is suspended by .* until [-\d]+ [:\d]+ UTC\n?", cli.ok("explain", "--to", "a@quiet.example", "--login", "shop"))
    assert [v for v, _ in told(cli, "a@quiet.example")[0][1]["tenant"]] == ["default"]
    cli.ok("tenant", "resume", "acme")
    assert [v for v, _ in told(cli, "a@quiet.example", "--login", "shop")[0][1]["tenant"]] == ["acme"]
    cli.ok("provider", "resume", "big")
    [(_, way)] = told(cli, "a@big.example")
    assert way["now"] == [("Nothing waits, and none went there lately.", None)]
