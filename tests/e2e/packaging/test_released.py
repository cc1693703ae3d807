"""What a release has promised: programs written against what it says of itself go on working, and what it stored opens whole.

tests/released/VERSION has
  promises.txt   its interfaces (promises.py)
  data.tar.xz    a data directory, from 0.2.0 on left by a kill -9, from 0.4.0 on with backups; beside it the configuration and the files that it names
  answers.json   what the release's own commands printed about that data
  release.json   its commit, the secrets that clients have, and the SHA-256 of each message"""
import collections
import contextlib
import glob
import hashlib
import json
import os
import re
import shutil
import smtplib
import subprocess
import sys
import tarfile
import time
from pathlib import Path

import dkim
import pytest
import yaml

from harness import clock, tls
from harness.admin import Admin
from harness.box import ROLES, ROOT, merge
from harness.cli import Cli
from harness.customers import Customers
from harness.ports import free_port
from harness.receivers import Webhook, file_events, once
from harness.smtp import mail
from harness.wait import wait_until

sys.path.insert(0, os.path.join(ROOT, "tests", "released"))
import promises  # noqa: E402

pytestmark = pytest.mark.advances_clock
RELEASES = sorted((Path(p).parent for p in glob.glob(f"{ROOT}/tests/released/*/release.json")),
                  key=lambda p: [int(n) for n in p.name.split(".")])
STATS = "stats --since 300d --by tenant"
# Every other field is compared. as_of() has the two things that change in a known way.
DEPEND_ON_NOW = {
    STATS: {"from", "to", "step_s", "waiting", "held_back"},  # the period that is asked for; samples of the present
    "tenant usage --month 2027-01": {"final", "limits", "reserve_percent"},  # the month ends
    "domain list": {"finding", "problem", "revision", "changed_ms"},  # a DNS check is due, and stores what it finds
}
OF_THIS_MONTH = {"reserve_percent"}  # a past month lacks the field
# The journal has no deferrals and no events.
AS_IN_THE_BACKUP = {
    "queue list": {"state", "attempts", "due_ms", "enhanced", "diagnostic", "remote"},
    "audit balance": {"bytes", "next"},
    STATS: {"deferred"},
}
# Defaults that 0.2.0 changed. They cannot be what both releases had.
SUPERSEDED = {'setting .ingress.auth.mechanisms default ["PLAIN", "LOGIN", "SCRAM-SHA-256"]',
              'setting .ingress.listeners[].line_endings default "reject"'}


def unpack(box, release, days):
    """Puts the release's files into the box, and the clock so many days after its last message. Only addresses are changed."""
    def read(name):
        return (release / name).read_text().replace("${env:REL}", box.dir)

    box.release, box.answers = json.loads(read("release.json")), json.loads(read("answers.json"))
    with tarfile.open(release / "data.tar.xz") as f:
        f.extraction_filter = lambda member, path: member  # our own files, with their modes
        f.extractall(box.dir)
    for name in {"users", "tokens", "secret", "recovery.key"} & set(os.listdir(release)):
        os.chmod(shutil.copy(release / name, box.dir), 0o640)
    for made, name in zip(tls.make(box.dir), ("cert.pem", "key.pem")):
        os.rename(made, os.path.join(box.dir, name))
    config = yaml.safe_load(read("postrider.yaml"))
    box.people, http = free_port(), free_port()
    for listener, port in zip([*config["ingress"]["listeners"], config["ingress"]["http"]], (box.listen_port, box.people, http)):
        listener["address"] = f"127.0.0.1:{port}"
    for route in config["routes"]:
        route["via"] = f"[{box.sink.host}]:{box.sink.port}"
    box.http = Admin(f"127.0.0.1:{http}")
    box.overrides = merge({"written_for": None, **config}, {"customers": {"webhooks": {"allowed_networks": ["127.0.0.1/32"]}}})
    clock.set(max(m["arrival_ms"] for m in box.answers["queue list"]) / 1000 + days * clock.DAY)


def as_of(now_ms, items):
    """Suspensions and limits end, and deferred mail becomes due."""
    return [{**x, "state": "ready"} if x.get("state") == "scheduled" and x["due_ms"] <= now_ms else x
            for x in items if x.get("until_ms") is None or x["until_ms"] > now_ms]


def differences(then, now, free, at):
    """Later versions may add fields."""
    if isinstance(then, dict) and isinstance(now, dict):
        yield from (f"{at}.{key} is gone" for key in then.keys() - now.keys() - (free & OF_THIS_MONTH))
        for key in then.keys() & now.keys() - free:
            yield from differences(then[key], now[key], free, f"{at}.{key}")
    elif isinstance(then, list) and isinstance(now, list) and len(then) == len(now):
        for i, pair in enumerate(zip(then, now)):
            yield from differences(*pair, free, f"{at}[{i}]")
    elif then != now or type(then) is not type(now):
        yield f"{at} was {then!r}, is {now!r}"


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
    """An erased address is listed by its hash. The files with written_for accept such mail, and drop it."""
    listed = [e["address"] if "@" in e["address"] else box.release["erased"] for e in box.answers["suppress list"] if not e["tenant"]]
    with box.smtp() as c:
        c.envelope("ann@shop.example", "other@one.example")
        for address in listed:
            assert c.cmd(f"RCPT TO:<{address}>") == (250 if "written_for" in box.config else 550)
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
    delivered = box.answers[STATS]["total"]["delivered"] + sum(len(t.rcpts) for t in box.sink.all())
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
    box.answers.pop("audit list", None)  # each node keeps its own, outside the backups
    check_answers(box, AS_IN_THE_BACKUP)
    check_delivery(box)
    check_suppressions(box)
    check_tenant(box)


def commands(cli):
    """Each command of the overview, with its own help."""
    overview = cli.ok("--help")
    for line in re.findall(r"^  ([a-z].*?)(?:  |$)", overview, re.M):
        yield re.sub(r" (?:\[|-|[A-Z]).*", "", line)


def test_interfaces_stay(box):
    unpack(box, RELEASES[-1], 1)
    box.start()
    box.submit()
    wait_until(lambda: b"\npostrider_provider_deferral_ratio{" in box.api.request("GET", "/metrics")[1], 180, "recent traffic", poll=2)
    cli = Cli(box)
    events = subprocess.run([sys.executable, os.path.join(ROOT, "docs", "tools", "log_events.py"), "--json"], capture_output=True, text=True, check=True)
    parts = [promises.settings(json.loads(cli.ok("config", "schema", config=False))), promises.events(json.loads(events.stdout))]
    parts += [promises.routes(api.get("/api/v1/openapi.json")) for api in (box.api, box.http)]
    parts += [promises.routes(box.api.get("/api/v2/openapi.json"))]
    parts += [promises.metrics(role, box.admin(role).request("GET", "/metrics")[1].decode()) for role in ROLES]
    parts += [promises.options(c, cli.ok(*c.split(), "--help", config=False)) for c in sorted(set(commands(cli)))]
    kept = SUPERSEDED.union(*parts)
    gone = [f"{r.name}: {line}" for r in RELEASES for line in (r / "promises.txt").read_text().splitlines() if line not in kept]
    assert not gone, "\n".join(gone)
