"""The messages behind a figure, in a log that is long enough to be indexed; and new reply rules on its refusals."""

import json
import os
from pathlib import Path

import pytest
import yaml

from harness import clock
from harness.box import MX, Box
from harness.cli import Cli
from harness.feedback import SECRET, STRANGER, complaint, events
from harness.smtp import mail
from harness.wait import wait_until

SEARCH, FBL = "/api/v1/log/search", "fbl@loops.example"
REFUSALS = {
    "odd": "550 5.7.1 <{}> house rule seven",
    "gon": "550 5.1.1 <{}> no such user",
    "ful": "452 4.2.2 <{}> mailbox full",
}
ODD = ["odd1@firm.example", "odd2@firm.example"]
RULE = {
    "name": "seven",
    "match": "rule seven",
    "sample": "550 rule seven",
    "about": "sender",
    "then": "wait",
    "for": "10m",
}


@pytest.fixture(scope="module")
def b():
    b = Box("log_filters", {
        "queue": {"shards": 1, "retry": ["1h"]},
        "sources": [{"name": "ip1", "ipv4": "127.0.0.1"}],
        "pools": [{"name": "default", "sources": ["ip1"]}],
        "feedback": {"keys": [{"secret": SECRET}],
                     "verp": {"classes": ["bulk"], "domain": "bounces.example"},
                     "complaint_addresses": [FBL]},
    })
    for domain in ("firm.example", "gmail.com"):
        b.dns.mx(domain, (10, "aspmx.l.google.com", MX))
    b.sink.rules["rcpt"] = lambda session, to: REFUSALS.get(to[:3], "").format(to) or None
    try:
        b.start()
        b.submit(
            "Ann@firm.example", mail("first", extra="X-Class: bulk\r\nX-Campaign: may\r\n"), sender="news@shop.example"
        )
        b.submit([*ODD, "gone@dest.example", "full@gmail.com"])
        wait_until(
            lambda: (
                [len(events(b, kind)) for kind in ("bounced", "deferred")] == [3, 1]
                and events(b, "delivered", campaign="may")
            )
        )
        for i in range(6):
            b.submit([f"r{i}.{k}@dest.example" for k in range(100)])
        wait_until(lambda: b.api.get("/api/v1/balance")["waiting"] == 1, 60)
        wait_until(lambda: not b.api.get(SEARCH, campaign="none", scan=256)["next"], 60)
        yield b
    finally:
        b.close()


@pytest.mark.parametrize(
    "query", [{"recipient": "<ann@FIRM.example>"}, {"message_id": "<first@src.example>"}, {"campaign": "may"}]
)
def test_most_of_the_log_is_not_read(b, query):
    page = b.api.get(SEARCH, scan=512, event="accepted,delivered", **query)
    assert [e["event"] for e in page["events"]] == ["delivered", "accepted"] and not page["next"]


@pytest.mark.parametrize("query, recipients", [
    ({"provider": "google", "event": "delivered,bounced"}, ["Ann@firm.example", *ODD]),
    ({"provider": "google", "event": "accepted"}, ["full@gmail.com"]),
    ({"without": "provider", "event": "bounced"}, ["gone@dest.example"]),
    ({"failure": "full,bad_mailbox", "source": "ip1"}, ["full@gmail.com", "gone@dest.example"]),
    ({"source": "ip2"}, []),
    ({"class": "bulk", "without": "source"}, ["Ann@firm.example"]),
    ({"sending_domain": "SHOP.example", "event": "delivered"}, ["Ann@firm.example"]),
    ({"pattern": "550 5.7.1 <address> house rule seven"}, ODD),
    ({"event": "deferred", "from": int(clock.START) - 5, "to": 2**32 - 1}, ["full@gmail.com"]),
    ({"to": int(clock.START) - 5}, []),
    ({"from": 2**32 - 1}, []),
])
def test_filters(b, query, recipients):
    for path in (SEARCH, "/api/v1/log"):
        assert sorted(e["recipient"] for e in b.api.get(path, **query)["events"]) == recipients


def test_wrong_filters(b):
    for query in ("class=first", "failure=x", "without=tenant", "from=yesterday", "counted=maybe"):
        assert b.api.request("GET", f"{SEARCH}?tenant=default&{query}")[0] == 400, query
    for options in (("--provider", ""), ("--until", "x"), ("--newest-first", "--follow")):
        assert Cli(b).run("events", "list", *options).returncode == 2


def test_the_command_lists_in_both_directions(b):
    asked = ("events", "list", "--domain", "dest.example", "--since", "1h", "--limit", "0")
    numbers = [e["number"] for e in Cli(b).lines(*asked)]
    assert len(numbers) == 1202 and [e["number"] for e in Cli(b).lines(*asked, "--newest-first")] == numbers[::-1]
    assert Cli(b).ok(*asked, "--until", "50m") == ""


def test_a_complaint_has_provider_and_source_of_its_delivery(b):
    t = b.sink.one("Ann@firm.example")
    b.submit(FBL, complaint(f"Return-Path: <{t.sender}>\r\n".encode() + t.content), sender="", source=STRANGER)
    (e,) = wait_until(lambda: b.api.get(SEARCH, event="complained")["events"])
    assert (e["provider"], e["source"]) == ("google", "ip1")


def replay(b, rules, *options):
    path = os.path.join(b.dir, "new.yaml")
    with open(path, "w") as f:
        yaml.safe_dump({**b.config, "replies": rules}, f)
    return Cli(b).run("reply", "replay", "-c", path, *options, config=False)


def test_replay(b):
    same = replay(b, [])
    assert (same.returncode, same.stdout) == (3, "0 of 4 refusals would be treated differently.\n")
    rules = [RULE, {"name": "full", "match": "mailbox full", "sample": "452 mailbox full",
                    "about": "recipient", "then": "bounce", "host": ".google.com"}]
    answer = json.loads(replay(b, rules, "--since", "24h", "-o", "json").stdout)
    assert [(g["count"], g["provider"], g["old"]["action"], g["new"]["action"]) for g in answer["groups"]] == [
        (2, "google", "bounce", "wait 10m (sender)"), (1, "google", "retry", "bounce")]
    told = replay(b, rules, "--limit", "1")
    shown = (Path(__file__).parents[3] / "docs/send/replies.md").read_text().split("212  ")[1].split("```")[0]
    assert told.returncode == 0 and shown in told.stdout and "1  in other groups" in told.stdout
    assert replay(b, [{**RULE, "host": "other.example"}]).returncode == 3
    assert replay(b, [{**RULE, "sample": "550 other"}]).returncode == 1
