"""Next hops by sender, login, tenant and listener, and from tables."""
import re
import sqlite3

import pytest

from harness import tls, users
from harness.box import Box
from harness.cli import Cli
from harness.ports import free_port
from harness.smtp import Smtp, mail
from harness.wait import stays, wait_until

RELAYS = ["default", "billing", "login", "tenant", "listener", "both", "partner", "table", "sql", "by_sender"]


@pytest.fixture(scope="module")
def site():
    b = Box("transports")
    b.relay = {name: b.new_sink(host=b.host()) for name in RELAYS}
    b.hop = hop = {name: f"[{s.host}]:{b.smtp_port}" for name, s in b.relay.items()}
    b.ports = {name: free_port() for name in ("apps", "logins")}
    users.add(b, f"{b.dir}/users", "crm@src.example", "a long password")
    with sqlite3.connect(f"{b.open_dir}/routes.db") as db:
        db.execute("create table transport (k, v)")
        db.executemany("insert into transport values (?, ?)", [("sql.example", f"smtp:{hop['sql']}"), ("typo.example", "dovecott"),
                                                               ("evil.example", "program:/bin/true")])
    db.close()
    certificate, key = tls.make(b.dir)
    try:
        b.start(config={
            "queue": {"retry": ["1h"]},
            "rewrite": {"recipient_delimiter": "+"},
            "ingress": {"auth": {"users": f"{b.dir}/users"},
                        "listeners": [{"name": "main", "address": f"127.0.0.1:{b.listen_port}", "may_set": ["tenant"]},
                                      {"name": "apps", "address": f"127.0.0.1:{b.ports['apps']}"},
                                      {"name": "logins", "kind": "submission", "address": f"127.0.0.1:{b.ports['logins']}",
                                       "tls": {"certificate": certificate, "key": key}}]},
            "delivery": {"tls_policies": [{"destination": "bank.example", "mode": "required"}]},
            "routes": [{"domain": "*", "via": hop["default"]},
                       {"domain": "partner.example", "via": hop["partner"]},
                       {"domain": "transport:both", "via": hop["both"], "senders": ["billing.example"], "listeners": ["apps"]},
                       {"domain": "transport:billing", "via": "[127.0.0.1]:1", "fallback": [hop["billing"]],
                        "senders": ["Billing.example", ".billing.example", "Boss@bücher.example"]},
                       {"domain": "transport:login", "via": hop["login"], "logins": ["CRM@src.example"]},
                       {"domain": "transport:tenant", "via": hop["tenant"], "tenants": ["acme"]},
                       {"domain": "transport:listener", "via": hop["listener"], "listeners": ["apps"]},
                       {"domain": "transport:direct", "via": "mx", "senders": ["direct.example"]},
                       {"domain": "transport:named", "via": hop["table"]}],
            "routing": {"recipient_tables": ["transport", "sql"], "sender_tables": ["senders"]},
            "tables": [{"name": "transport", "entries": [f"vip@partner.example smtp:{hop['table']}", ".below.example named:", "kept.below.example :",
                                                         f"inside.example relay:{hop['table']}", "dest.example smtp:",
                                                         "dead.example error:5.1.2 No mail for this domain"]},
                       {"name": "sql", "type": "sqlite", "file": f"{b.open_dir}/routes.db", "query": "select v from transport where k = :key"},
                       {"name": "senders", "entries": [f"@shop.example {hop['by_sender']}", "plain@shop.example DUNNO"]}]})
        yield b
    finally:
        b.close()


def relay_of(site, rcpt):
    def found():
        return [name for name, s in {**site.relay, "mx": site.sink}.items() if any(rcpt in t.rcpts for t in s.all())]
    [name] = wait_until(found, 30, f"mail for {rcpt}")
    return name


@pytest.mark.parametrize("sender, domain, relay", [
    ("a@src.example", "far.example", "default"),
    ("a@BILLING.example", "far.example", "billing"),
    ("a@eu.billing.example", "far.example", "billing"),
    ("boss@xn--bcher-kva.example", "far.example", "billing"),
    ("clerk@xn--bcher-kva.example", "far.example", "default"),
    ("a@billing.example", "partner.example", "partner"),  # a transport only takes the place of the default route
    ("a@direct.example", "src.example", "mx"),
    ("a@shop.example", "far.example", "by_sender"),
    ("plain+x@shop.example", "far.example", "default"),
    ("a@billing.example", "x.y.below.example", "table"),
    ("a@billing.example", "kept.below.example", "billing"),
    ("a@src.example", "dest.example", "mx"),
    ("", "SQL.example", "sql"),
])
def test_by_sender_and_table(site, fresh, sender, domain, relay):
    rcpt = fresh.replace("dest.example", domain)
    site.submit(rcpt, sender=sender)
    assert relay_of(site, rcpt) == relay
    if sender:
        way = Cli(site).ok("explain", "--from", sender, "--to", rcpt)
        assert ("mail exchangers of" if relay == "mx" else site.hop[relay]) in way


def test_recipients_of_one_domain_part(site):
    site.submit(["vip+a@partner.example", "other@partner.example", "third@sql.example"], mail(body=("x" * 70 + "\r\n") * 9000))
    assert [relay_of(site, r) for r in ("vip+a@partner.example", "other@partner.example", "third@sql.example")] == ["table", "partner", "sql"]


def test_by_login_tenant_and_listener(site):
    with Smtp(("127.0.0.1", site.ports["logins"])) as c:
        c.starttls()
        c.ehlo()
        c.expect("AUTH PLAIN " + users.plain("crm@src.example", "a long password"), 235)
        c.message("crm@src.example", "login@far.example", mail())
    site.submit("tenant@far.example", mail(extra="X-Tenant: acme\r\n"))
    with Smtp(("127.0.0.1", site.ports["apps"])) as c:
        c.message("a@src.example", "listener@far.example", mail())
        c.message("a@billing.example", "both@far.example", mail())
    for name in ("login", "tenant", "listener", "both"):
        assert relay_of(site, f"{name}@far.example") == name


def test_the_tls_policy_of_the_domain_holds(site):
    id_ = site.submit("x@bank.example", sender="a@shop.example")
    [r] = wait_until(lambda: [r for m in site.messages(domain="bank.example") for r in m["recipients"] if "TLS" in r["diagnostic"]])
    assert r["transport"] == site.hop["by_sender"]
    assert not [t for t in site.relay["by_sender"].all() if "x@bank.example" in t.rcpts]
    Cli(site).ok("msg", "redirect", id_, "--to", "moved@far.example,moved@sql.example")
    assert [relay_of(site, r) for r in ("moved@far.example", "moved@sql.example")] == ["by_sender", "sql"]


def test_a_suspension_names_the_next_hop(site):
    Cli(site).ok("dest", "suspend", site.hop["sql"])
    site.submit("later@sql.example")
    stays(lambda: site.messages(domain="sql.example"), 1)
    Cli(site).ok("dest", "resume", site.hop["sql"])
    assert relay_of(site, "later@sql.example") == "sql"


def test_what_a_table_cannot_say(site):
    with site.smtp() as c:
        c.expect("MAIL FROM:<a@src.example>", 250)
        assert str(c.cmd("RCPT TO:<x@dead.example>")) == "550 5.1.2 No mail for this domain"
        c.expect("RCPT TO:<x@typo.example>", 451)
        c.expect("RCPT TO:<x@evil.example>", 451)
        c.expect("RCPT TO:<x@far.example>", 250)
    wait_until(lambda: "transport:dovecott" in site.log("ingress").text() and "is not allowed in a table" in site.log("ingress").text())
    r = Cli(site).run("explain", "--to", "x@typo.example")
    assert r.returncode == 5 and "transport:dovecott" in r.stdout


def test_a_report_takes_the_way_of_its_recipient(site):
    Cli(site).ok("dest", "suspend", site.hop["partner"])
    id_ = site.submit("x@partner.example", sender="clerk@inside.example")
    Cli(site).ok("msg", "bounce", id_)
    Cli(site).ok("dest", "resume", site.hop["partner"])
    assert relay_of(site, "clerk@inside.example") == "table"


@pytest.mark.advances_clock
def test_mail_waits_for_a_transport_that_has_gone(box):
    relay = box.new_sink(host=box.host())
    route = {"domain": "transport:t", "via": f"[{relay.host}]:{box.smtp_port}", "senders": ["src.example"]}
    box.start(["scheduler", "ingress"], config={"routes": [route]})
    box.submit()
    box.stop()
    box.start(config={"routes": []})
    wait_until(lambda: box.messages()[0]["recipients"][0]["enhanced"].startswith("4."))
    assert "no-route-for-this-transport" in Cli(box).ok("dest", "list") and not box.sink.all()
    box.stop()
    box.start(config={"routes": [route]})
    Cli(box).ok("queue", "flush", "dest.example")
    relay.one("user@dest.example")


def test_commands_for_a_domain_whose_mail_goes_through_next_hops(box):
    default, special = (box.new_sink(host=box.host(), rules={"rcpt": "450 4.2.0 not now"}) for _ in range(2))
    hops = [f"[{s.host}]:{box.smtp_port}" for s in (default, special)]
    box.start(config={"queue": {"retry": ["1h"]}, "routes": [{"domain": "*", "via": hops[0]}, {"domain": "direct.example", "via": "mx"},
                                                             {"domain": "transport:t", "via": hops[1], "senders": ["special.example"]}]})
    cli = Cli(box)
    box.submit("a@xn--bcher-kva.example"), box.submit("b@xn--bcher-kva.example", sender="x@special.example"), box.submit("c@other.example")
    wait_until(lambda: [(m["state"], m["attempts"]) for m in box.messages()] == [("scheduled", 1)] * 3, 30, box.messages)
    default.rules.clear(), special.rules.clear()
    assert cli.json("queue", "flush", "Bücher.example") == {"messages": 2}
    default.one("a@xn--bcher-kva.example"), special.one("b@xn--bcher-kva.example")
    wait_until(lambda: len(box.messages()) == 1)
    assert not default.all("c@other.example")
    assert cli.run("queue", "flush", "nothing.example").returncode == 3
    assert f"{hops[0]} (routes), unless a transport takes it elsewhere" in cli.run("dest", "suspend", "other.example").stderr
    assert "does not stop mail for direct.example that a transport takes elsewhere" in cli.run("dest", "suspend", "direct.example").stderr
    r = cli.run("dest", "suspend", hops[1])
    assert (r.returncode, r.stderr) == (0, "")


def test_a_tls_policy_finds_its_next_hop_in_any_spelling(box):
    """No host has an address, so nothing connects to port 25."""
    box.write_config({"routes": [{"domain": "a.example", "via": "[a.relay.example]:25"}, {"domain": "b.example", "via": "[b.relay.example]"},
                                 {"domain": "d.example", "via": "[d.relay.example]:587"}, {"domain": "e.example", "via": f"[127.0.0.1]:{box.sink.port}"}],
                      "routing": {"recipient_tables": ["transport"]},
                      "delivery": {"tls_table": "tls", "tls_policies": [{"destination": "provider.example", "mode": "required"}]},
                      "tables": [{"name": "tls", "entries": ["[a.relay.example] encrypt", "[b.relay.example]:25 encrypt",
                                                             "[d.relay.example]:submission encrypt", f"127.0.0.1:{box.sink.port} encrypt"]},
                                 {"name": "transport", "entries": ["c.example smtp:provider.example"]}]})
    for domain in ("a.example", "b.example", "d.example", "e.example"):
        assert "required (delivery.tls_table)" in Cli(box).run("tls", domain).stdout
    assert re.search(r"(?m)^tls +required", Cli(box).run("explain", "--to", "x@c.example").stdout)
