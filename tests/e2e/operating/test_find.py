"""Delivered mail is found by what people know of it: recipient, sender, Message-ID; and in which forms listings come."""
import contextlib
import json
import os

import pytest

from harness.box import Background, Box
from harness.cli import Cli
from harness.smtp import mail
from harness.wait import wait_until
from harness.many import submit_many

CONFIG = {"queue": {"retry": ["1h"]}, "ingress": {"own_domains": ["ours.example"]},
          "tables": [{"name": "aliases", "type": "inline", "entries": ["info@ours.example ann@dest.example, ben@dest.example"]}],
          "rewrite": {"virtual_aliases": ["aliases"]}}
OFF = {"enabled": False}
WITHOUT_EVENT_LOG = {"events": OFF, "suppression": OFF, "statistics": OFF}


@pytest.fixture(scope="module", params=[{}, WITHOUT_EVENT_LOG], ids=["event-log", "history"])
def shared(request):
    """Without the event log, the history in the scheduler's memory answers."""
    with contextlib.closing(Box("test_find", {**CONFIG, **request.param})) as b:
        yield b.start()


@pytest.fixture(scope="module")
def cli(shared):
    return Cli(shared)


def found(cli, *options):
    r = cli.run("msg", "find", *options, "-o", "name")
    assert r.returncode in (0, 3), r.stderr
    return r.stdout.split()


def ended(cli, *options):
    wait_until(lambda: "queued" not in cli.ok("msg", "find", *options), 30, "all have ended")


def test_by_what_people_know(shared, cli):
    ids = [shared.submit("Anna@dest.example", mail("one.1"), "orders@shop.example")]
    ended(cli, "--recipient", "anna@dest.example")  # --limit keeps the messages with the latest events
    ids.append(shared.submit("anna@dest.example", mail("two.2"), "news@shop.example"))
    ended(cli, "--recipient", "anna@dest.example")
    assert found(cli, "--recipient", "anna@DEST.example") == ids[::-1]
    assert found(cli, "--recipient", "anna@dest.example", "--limit", "1") == ids[1:]
    assert found(cli, "--sender", "orders@shop.example") == found(cli, "--sender", "O <ORDERS@shop.example>") == ids[:1]
    assert found(cli, "--domain", "dest.example", "--sender", "news@shop.example") == ids[1:]
    assert found(cli, "--message-id", "one.1@src.example") == found(cli, "--message-id", "<one.1@src.example>") == ids[:1]
    assert found(cli, "--recipient", "anna@dest.example", "--message-id", "no@src.example") == []
    assert cli.ok("msg", "trace", "<two.2@src.example>") == cli.ok("msg", "trace", ids[1])
    m, = cli.lines("msg", "find", "--sender", "orders@shop.example")
    assert (m["state"], m["recipients"], m["message_id"]) == ("delivered", ["Anna@dest.example"], "<one.1@src.example>"), m
    assert m["reply"].startswith("250") and "delivered" in cli.ok("msg", "find", "--sender", "orders@shop.example")
    assert cli.run("msg", "find").returncode == cli.run("msg", "find", "--recipient", "").returncode == 2


def test_large_mail_and_many_recipients(shared, cli):
    """Its header came ahead of it in a part; each recipient is remembered, however many there are."""
    rcpts = [f"u{i}@dest.example" for i in range(150)] + [f"one@d{i}.example" for i in range(30)]
    for i in range(30):
        shared.dns.mx(f"d{i}.example", (10, f"mx.d{i}.example", shared.sink.host))
    id_ = shared.submit(rcpts, mail("large") + b"y\r\n" * 200_000)
    assert found(cli, "--message-id", "large@src.example") == found(cli, "--domain", "d29.example") == [id_]
    assert found(cli, "--recipient", "u149@dest.example") == found(cli, "--recipient", "one@d29.example") == [id_]


def test_bounces_and_aliases(shared, cli):
    id_ = shared.submit("info@ours.example", sender="")
    assert found(cli, "--recipient", "ann@dest.example") == found(cli, "--recipient", "info@ours.example") == [id_]
    assert id_ in found(cli, "--sender", "")


def test_forms(shared, cli):
    for i in range(3):
        cli.ok("dest", "suspend", f"s{i}.example", "--reason", "forms")
        shared.submit(f"a@s{i}.example")
    assert len(cli.lines("dest", "list", "--limit", "2")) == len(cli.lines("audit", "--limit", "2")) == 2
    assert len(cli.lines("dest", "list")) > 2 < len(cli.lines("audit"))
    assert cli.ok("dest", "show", "s1.example", "-o", "name") == "s1.example\n"
    assert cli.ok("explain", "--to", "a@dest.example", "-o", "name") == "mx:mx.dest.example\n"
    assert cli.ok("status", "-o", "name").split() == [shared.api.get("/api/v1/status")["node"]]
    one, = cli.lines("explain", "--to", "a@dest.example")
    assert one["to"] == ["a@dest.example"] and one["facts"]
    one, = cli.lines("explain", "--to", "a@ours.example", "--client", "127.0.0.1")
    assert one["accepted"] and one["rules"] is not None


def test_a_redirected_recipient_is_found(shared, cli):
    cli.ok("dest", "suspend", "two.example")
    shared.submit(["old@two.example", "other@two.example"])
    r = cli.run("msg", "redirect", "--recipient", "old@two.example", "--to", "new@two.example", "--dry-run")
    assert r.returncode == 0 and r.stdout.startswith("1 messages match") and "1 other recipient of" in r.stderr, r
    cli.ok("msg", "redirect", "--recipient", "old@two.example", "--to", "new@two.example", "--yes")
    old, = cli.lines("msg", "find", "--recipient", "old@two.example")
    new, = cli.lines("msg", "find", "--recipient", "new@two.example")
    if shared.config.get("events") == OFF:
        assert new == old  # it came in when it did
    else:
        assert new["id"] == old["id"] and new["state"] == "queued" and "new@two.example" in new["recipients"]
        outcomes = {row["recipient"]: row["outcome"] for row in cli.json("msg", "find", "old@two.example")["mail"]}
        assert outcomes == {"old@two.example": "deleted", "new@two.example": "queued"}
    listed, = cli.lines("queue", "list", "--domain", "two.example")
    assert [r["address"] for r in listed["recipients"] if r["status"] == "pending"] == ["other@two.example", "new@two.example"]
    r = cli.run("msg", "hold", "--domain", "two.example", "--dry-run")
    assert r.returncode == 0 and "other recipient" not in r.stderr, r


def test_explain_says_what_a_broken_table_does(tmp_path, cli):
    (tmp_path / "t.sqlite").write_text("no database at all")
    (tmp_path / "c.yaml").write_text(json.dumps({
        "hostname": "mx.test.example", "tables": [{"name": "al", "type": "sqlite", "file": str(tmp_path / "t.sqlite"), "query": "SELECT 1"}],
        "rewrite": {"virtual_aliases": ["al"]}}))
    r = cli.run("-c", str(tmp_path / "c.yaml"), "explain", "--to", "old@alias.example", config=False)
    assert r.returncode == 5 and "al" in r.stderr, r  # the ingress answers 451


def test_doctor_report_has_events(shared, cli):
    shared.submit("ill@dest.example")
    shared.sink.one("ill@dest.example")
    report = os.path.join(shared.dir, "report")
    cli.run("doctor", report)
    with open(os.path.join(report, "events.jsonl"), encoding="utf-8") as f:
        assert any("ill@dest.example" in json.loads(line).get("recipients", ()) for line in f)


def test_all_of_them(shared, cli):
    """--limit 0 gives all that is remembered, and not only as much as one answer of the API usually has."""
    for session in [Background(submit_many, shared, "many.example", 51) for _ in range(20)]:
        session.result()
    assert len(cli.lines("msg", "find", "--domain", "many.example", "--limit", "0")) == 1020
