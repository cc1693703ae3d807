"""What a release has promised: what it stored opens whole, and programs written against the latest one go on working.
harness/released.py describes the files."""
import collections
import contextlib
import hashlib
import json
import os
import re
import shutil
import smtplib
import time
from pathlib import Path

import dkim
import pytest

from harness import clock
from harness.box import ROOT
from harness.cli import Cli
from harness.customers import Customers
from harness.receivers import Webhook, file_events, once
from harness.released import DEPEND_ON_NOW, RELEASES, STATS, as_of, differences, interfaces, promises, unpack
from harness.smtp import mail
from harness.wait import wait_until

pytestmark = pytest.mark.advances_clock
# The journal has no deferrals and no events.
AS_IN_THE_BACKUP = {
    "queue list": {"state", "attempts", "due_ms", "enhanced", "diagnostic", "remote"},
    "audit balance": {"bytes", "next"},
    STATS: {"deferred"},
}


def check_answers(box, also_free=None):
    cli, wrong = Cli(box), []
    for command, then in box.answers.items():
        wanted, ask = (as_of(time.time() * 1000, then), cli.lines) if isinstance(then, list) else (then, cli.json)
        free = DEPEND_ON_NOW.get(command, set()) | (also_free or {}).get(command, set())
        now = ask(*command.split())
        if command == "audit list":  # a backup is due, and adds its entries at the top
            now = now[-len(then):]
        wrong += differences(wanted, now, free, command)
    assert not wrong, "\n".join(wrong)


@contextlib.contextmanager
def logged_in(box, user, password):
    with smtplib.SMTP("127.0.0.1", box.people, "client.example") as c:
        c.starttls()
        c.login(user, password)
        yield c


def inject(box, token, sender, to):
    body = json.dumps({"from": sender, "to": [to], "subject": "s", "text": "t"})
    return box.http.request("POST", "/api/v1/messages", body, {"Authorization": "Bearer " + token, "Content-Type": "application/json"})[0]


def check_delivery(box):
    """Each recipient gets the stored content, once."""
    cli, messages = Cli(box), box.answers["queue list"]
    contents = {m["id"]: box.api.request("GET", f"/api/v1/messages/{m['id']}/content")[1] for m in messages}
    assert {id_: hashlib.sha256(content).hexdigest() for id_, content in contents.items()} == box.release["contents"]
    if held := [m["id"] for m in messages if m["state"] == "held"]:
        cli.ok("msg", "release", *held)
    for stop in cli.json("suspensions"):
        cli.ok("tenant", "resume", stop["tenant"])
    cli.ok("msg", "retry", "--all", "--yes")
    box.processes["deliverer"].start()
    wait_until(lambda: not box.messages(), 120, box.messages)
    wanted = [(r["address"], contents[m["id"]]) for m in messages for r in m["recipients"]]
    assert collections.Counter((to, t.content) for t in box.sink.all() for to in t.rcpts) == collections.Counter(wanted)


def check_logins(box):
    with logged_in(box, "ann@shop.example", "open sesame") as c:
        c.sendmail("ann@shop.example", "login@one.example", mail(sender="ann@shop.example"))
    box.sink.one("login@one.example")
    assert inject(box, box.release["token"][:-1], "ann@shop.example", "token@one.example") == 401
    assert inject(box, box.release["token"], "ann@shop.example", "token@one.example") == 200
    box.sink.one("token@one.example")


def check_suppressions(box):
    """An erased address is listed by its hash. Mail to these is accepted, and dropped."""
    listed = [e["address"] if "@" in e["address"] else box.release["erased"] for e in box.answers["suppress list"] if not e["tenant"]]
    with box.smtp() as c:
        c.envelope("ann@shop.example", "other@one.example")
        for address in listed:
            assert c.cmd(f"RCPT TO:<{address}>") == 250
        assert c.data(mail(sender="ann@shop.example")) == 250
    box.queue_empty()
    assert box.sink.all("other@one.example") and not any(box.sink.all(address) for address in listed)


def check_events(box):
    """The file consumer continues where it was."""
    box.queue_empty()
    events = once(Cli(box).lines("events", "list", "--limit", "1000"))
    wait_until(lambda: once(file_events(box.dir + "/data/events", "archive")).keys() >= events.keys(), 60)


def check_tenant(box):
    """Its credential sends, the key that it has published signs, its webhook is told, and the statistics add to what they had."""
    api, secret, (domain,) = Customers(box), box.release["credential"], box.answers["domain list"]
    assert api.get("tenants", "blog")["id"] == api.change("tenants", "blog", connections=7)["id"] == box.release["tenant_id"]
    api.verified_domain("blog", domain["name"])
    published = {r["name"].encode() + b".": r["value"].encode() for r in domain["records"]}
    with contextlib.closing(Webhook()) as hook:
        api.change("webhooks", "blog/default", url=hook.url, paused=False)
        assert inject(box, secret, "a@blog.example", "reader@one.example") == 200
        assert dkim.verify(box.sink.one("reader@one.example").content, dnsfunc=lambda name, timeout: published[name])
        post, = wait_until(lambda: [p for p in hook.posts if any(e["event"] == "delivered" for e in p.events)][:1], 60)
        assert post.headers["webhook-signature"].startswith("v1,")
    delivered = box.answers[STATS]["total"]["delivered"] + sum(len(t.rcpts) for t in box.sink.all() if t.sender)
    wait_until(lambda: Cli(box).json(*STATS.split())["total"]["delivered"] == delivered, 60, poll=2)


@pytest.mark.parametrize("days", [1, 31])
@pytest.mark.parametrize("release", RELEASES, ids=os.path.basename)
def test_data_opens_whole_and_works(box, release, days):
    unpack(box, release, days)
    Cli(box).ok("-c", str(release / "postrider.yaml"), "config", "check", config=False, env={"REL": box.dir})
    box.start(["scheduler", "ingress"])  # without a deliverer, no attempt changes the data
    check_answers(box)
    if release.name == "0.2.0":
        wait_until(lambda: box.log("scheduler").events("suppression_moved", shard="1"), 60)
    clock.advance(3)  # the migrations that a leader begins by itself
    check_answers(box)
    check_delivery(box)
    check_logins(box)
    if "suppress list" in box.answers:
        check_suppressions(box)
        check_events(box)
    if "credential" in box.release:
        check_tenant(box)
    assert not box.log("scheduler").events("clock_was_set")


@pytest.mark.parametrize("release", [r for r in RELEASES if (r / "recovery.key").exists()], ids=os.path.basename)
def test_backup_and_journal_are_restored(box, release):
    """The stored tenant and the erasure are only in the journal."""
    unpack(box, release, 1)
    shutil.rmtree(f"{box.dir}/data")
    box.start([])
    cli = Cli(box)
    cli.ok("backup", "verify")
    r = cli.run("restore", "--new-cluster")
    assert r.returncode == 0 and "journal:" in r.stderr and "GAP" not in r.stderr, r
    box.start(["scheduler", "ingress"])
    cli.ok("dest", "resume", "*")
    wait_until(lambda: [bool(e["erased_ms"]) for e in cli.json("erasure", "list")] == [True], 60)
    accepted = [e for e in box.answers.pop("events list --limit 1000") if e["event"] == "accepted"]
    events = cli.lines("events", "list", "--limit", "1000")
    assert not list(differences(accepted, [e for e in events if e["event"] == "accepted"], set(), "events"))
    assert box.release["erased"] not in str(events)
    held = [[m["id"] for m in ms if m["state"] == "held"] for ms in (box.answers["queue list"], cli.lines("queue", "list"))]
    assert held[0] == held[1]
    box.answers.pop("audit list", None)  # these releases kept it outside the backups
    check_answers(box, AS_IN_THE_BACKUP)
    check_delivery(box)
    check_suppressions(box)
    check_tenant(box)


def test_interfaces_stay(box):
    """Only what gone.txt lists may go, and the changelog names each of those."""
    def lines(name):
        return [line for line in (RELEASES[-1] / name).read_text().splitlines() if not line.startswith("#")]

    def covers(entry, line):
        return re.match(re.escape(entry) + r"($|[ .\[])", line)

    missing, gone = set(lines("promises.txt")) - interfaces(box), lines("gone.txt")
    unlisted = sorted(line for line in missing if not any(covers(entry, line) for entry in gone))
    assert not unlisted, "\n".join(unlisted)
    assert [entry for entry in gone if not any(covers(entry, line) for line in missing)] == []
    changes = Path(ROOT, "CHANGELOG.md").read_text().partition(f"\n## {RELEASES[-1].name}")[0]
    assert [entry for entry in gone if promises.name(entry) not in changes] == []
