"""Domains, mailboxes and aliases from a database (Postfix: virtual_mailbox_domains and the like), and the way of their mail."""
import http.client
import json
import os

import pytest

from harness.box import Box
from harness.cli import Cli
from harness.databases import Postgres
from harness.ports import free_port
from harness.smtp import Smtp, mail
from harness.wait import wait_until

SCHEMA = """
CREATE TABLE domain(name text); CREATE TABLE mailbox(name text); CREATE TABLE alias(name text, target text);
INSERT INTO domain VALUES ('shop.example'), ('club.example');
INSERT INTO mailbox VALUES ('anna@shop.example'), ('bert@club.example');
INSERT INTO alias VALUES ('info@shop.example', 'anna@shop.example, bert@club.example, far@dest.example');
"""


@pytest.fixture(scope="module")
def hosting():
    b, d = Box("hosted"), Postgres()
    d.sql(SCHEMA)
    b.database, b.mailboxes = d, b.new_sink(path=os.path.join(b.open_dir, "lmtp"), lmtp=True)
    b.http_port, b.inside = free_port(), free_port()
    b.token = Cli(b).ok("token", "new", "--file", os.path.join(b.dir, "tokens"), "shop", "default", config=False).strip()

    def table(name, query):
        return {"name": name, "type": "pgsql", "servers": [f"unix:{d.dir}/.s.PGSQL.{d.port}"], "user": "root", "database": "postgres",
                "query": query, "cache": {"ttl": 0, "negative_ttl": 0}}

    b.start(config={
        "tables": [table("domains", "SELECT name FROM domain WHERE name = '%s'"), table("users", "SELECT 1 FROM mailbox WHERE name = '%s'"),
                   table("aliases", "SELECT target FROM alias WHERE name = '%s'"),
                   {"name": "copies", "entries": ["watched@src.example bert@club.example"]}],
        "ingress": {"http": {"address": f"127.0.0.1:{b.http_port}", "tokens": os.path.join(b.dir, "tokens")}, "trusted_networks": [],
                    "hosted": {"tables": ["domains"], "route": "mailboxes.internal"}, "own_recipients": ["users"],
                    "listeners": [{"name": "main", "address": f"127.0.0.1:{b.listen_port}"},
                                  {"name": "inside", "kind": "private", "address": f"127.0.0.1:{b.inside}", "trusted_networks": ["127.0.0.1"]}]},
        "rewrite": {"virtual_aliases": ["aliases"], "sender_bcc": ["copies"]},
        "routes": [{"domain": "mailboxes.internal", "via": f"lmtp:unix:{b.mailboxes.path}"}]})
    yield b
    b.close()
    d.close()


def rcpt(b, address):
    with b.smtp() as c:
        c.expect("MAIL FROM:<stranger@src.example>", 250)
        return c.cmd(f"RCPT TO:<{address}>")


def back(b):
    """A server that has failed for longer than the time-out is tried twice a second; look-ups in between fail at once."""
    def taken():
        r = rcpt(b, "anna@shop.example")
        assert r in (250, 451), r
        return r == 250
    wait_until(taken, 30, "the database is asked again")


def reached(sink, mark):
    return sorted(r for m in sink.all() if mark.encode() in m.header for r in m.rcpts)


def test_who_gets_mail(hosting):
    assert rcpt(hosting, "anna@shop.example") == 250
    assert rcpt(hosting, "Anna@SHOP.example") == 250
    assert rcpt(hosting, "nobody@shop.example") == 550
    assert rcpt(hosting, "anna@other.example") in (550, 554)  # relaying
    assert rcpt(hosting, "postmaster@club.example") == 250


def test_a_new_domain_counts_at_once(hosting):
    assert rcpt(hosting, "carl@new.example") in (550, 554)
    hosting.database.sql("INSERT INTO domain VALUES ('new.example'); INSERT INTO mailbox VALUES ('carl@new.example')")
    assert rcpt(hosting, "carl@new.example") == 250


def test_ways(hosting, fresh):
    """Mailboxes get their mail by LMTP, whether they were named or an alias leads to them; others are reached as always."""
    with hosting.smtp() as c:
        c.message("stranger@src.example", ["info@shop.example", "bert@club.example"], mail("for " + fresh))
    wait_until(lambda: reached(hosting.sink, fresh) == ["far@dest.example"])
    wait_until(lambda: sorted(set(reached(hosting.mailboxes, fresh))) == ["anna@shop.example", "bert@club.example"])


def test_a_copy_takes_the_same_way(hosting, fresh):
    with hosting.smtp() as c:
        c.message("watched@src.example", "anna@shop.example", mail("for " + fresh))
    wait_until(lambda: reached(hosting.mailboxes, fresh) == ["anna@shop.example", "bert@club.example"])


def test_requeued_mail_keeps_its_way(hosting, fresh):
    hosting.mailboxes.rules["rcpt"] = "450 4.2.0 not now"
    with hosting.smtp() as c:
        id_ = c.message("stranger@src.example", "anna@shop.example", mail("for " + fresh))
    hosting.log("deliverer").wait("delivery", id=id_, status="deferred")
    del hosting.mailboxes.rules["rcpt"]
    wait_until(lambda: Cli(hosting).run("msg", "requeue", id_).returncode == 0, 30, "requeued between two attempts")
    wait_until(lambda: reached(hosting.mailboxes, fresh) == ["anna@shop.example"])


def test_redirected_mail_finds_the_way(hosting, fresh):
    hosting.mailboxes.rules["rcpt"] = "450 4.2.0 not now"
    with hosting.smtp() as c:
        id_ = c.message("stranger@src.example", "anna@shop.example", mail("for " + fresh))
    hosting.log("deliverer").wait("delivery", id=id_, status="deferred")
    cli = Cli(hosting)
    assert f"{hosting.mailboxes.path} (ingress.hosted.route)" in cli.run("dest", "suspend", "shop.example").stderr
    wait_until(lambda: cli.run("queue", "flush", "shop.example", "--dry-run").returncode == 0, 30, "it waits")
    del hosting.mailboxes.rules["rcpt"]
    wait_until(lambda: cli.run("msg", "redirect", id_, "--to", f"bert@Club.example,{fresh}").returncode == 0, 30, "redirected between two attempts")
    wait_until(lambda: reached(hosting.mailboxes, fresh) == ["bert@Club.example"])
    hosting.sink.one(fresh)


def test_reports_reach_our_senders(hosting, fresh):
    """The sender is an alias in a domain of the database."""
    with Smtp(("127.0.0.1", hosting.inside)) as c:
        c.message("info@shop.example", "x@nowhere.example", mail("for " + fresh))

    def reports():
        return sorted(r for m in hosting.mailboxes.all() if m.sender == "" and fresh.encode() in m.content for r in m.rcpts)
    wait_until(lambda: reports() == ["anna@shop.example", "bert@club.example"], 30, reports)


def test_a_silent_database_refuses_nobody_for_good(hosting):
    hosting.database.stop()
    assert rcpt(hosting, "anna@shop.example") == 451
    hosting.database.start()
    back(hosting)


def test_by_http(hosting, fresh):
    def post(*to):
        c = http.client.HTTPConnection("127.0.0.1", hosting.http_port, timeout=60)
        c.request("POST", "/api/v1/messages", json.dumps({"from": "a@src.example", "to": list(to), "subject": fresh, "text": "hello"}),
                  {"Content-Type": "application/json", "Authorization": "Bearer " + hosting.token})
        r = c.getresponse()
        return r.status, r.read()

    status, answer = post("info@shop.example")
    assert status == 200, answer
    wait_until(lambda: reached(hosting.sink, fresh) == ["far@dest.example"])
    wait_until(lambda: reached(hosting.mailboxes, fresh) == ["anna@shop.example", "bert@club.example"])
    assert post("nobody@shop.example")[0] == 422


def test_explain(hosting):
    """Both forms know the domain: how its mail is sent, and whether the ingress accepts it."""
    r = Cli(hosting).run("explain", "--to", "bert@club.example")
    assert r.returncode == 0 and "mailboxes.internal" in r.stdout and hosting.mailboxes.path in r.stdout, r.stdout + r.stderr
    assert Cli(hosting).run("explain", "--client", "192.0.2.1", "--to", "bert@club.example").returncode == 0
    assert Cli(hosting).run("explain", "--client", "192.0.2.1", "--to", "bert@other.example").returncode == 4


def test_doctor(hosting):
    hosting.database.stop()
    r = Cli(hosting).run("doctor", timeout=120)
    hosting.database.start()
    assert f"table users: users: warning: unix:{hosting.database.dir}" in r.stdout, r.stdout + r.stderr
    assert "table users: its servers answer" in Cli(hosting).run("doctor", timeout=120).stdout
