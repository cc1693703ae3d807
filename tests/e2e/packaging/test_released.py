"""What a release has promised: programs written against what it says of itself go on working, and what it stored opens whole.

tests/released/VERSION has promises.txt, a data directory (20 messages, a limit and a suspension set by hand; from 0.2.0 also events and
suppressed addresses, left by a kill -9), a configuration, a users file and API tokens. messages.json, events.jsonl and release.json are what the
release itself said about that data."""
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

import pytest
import yaml

from harness import tls
from harness.admin import Admin
from harness.box import ROLES, ROOT, Box
from harness.cli import Cli
from harness.clock import Clock
from harness.ports import free_port
from harness.wait import wait_until

sys.path.insert(0, os.path.join(ROOT, "tests", "released"))
import promises  # noqa: E402

RELEASES = sorted(os.path.dirname(p) for p in glob.glob(os.path.join(ROOT, "tests", "released", "*", "promises.txt")))
RELAY = "[127.0.0.1]:20725"  # the next hop of the stored configuration; its limit and the failures in the queue name it


@pytest.fixture(scope="module", params=RELEASES, ids=os.path.basename)
def released(request):
    """Runs today's programs on the data of the release."""
    b = Box("released")
    b.release = request.param
    with tarfile.open(os.path.join(request.param, "data.tar.xz")) as f:
        f.extractall(b.dir)
    with open(os.path.join(b.release, "release.json"), encoding="utf-8") as f:
        b.said = json.load(f)
    with open(os.path.join(b.release, "postrider.yaml"), encoding="utf-8") as f:
        theirs = yaml.safe_load(f.read().replace("${env:REL}", b.release))
    cert, key = tls.make(b.dir)
    b.people, b.http = free_port(), free_port()
    # Messages, suspensions and events expire, and the queue's clock skips an outage of more than a day. So the daemons run
    # six hours after the data was stored.
    with open(os.path.join(b.release, "messages.json"), encoding="utf-8") as f:
        stored_at = max(m["arrival_ms"] for m in json.load(f).values()) / 1000
    clock = Clock(b.dir)
    clock.ahead((stored_at + 6 * 3600 - time.time()) / 86400)
    b.start([], config={
        **{section: theirs[section] for section in ("events", "suppression", "feedback") if section in theirs},
        "hostname": "mail.example.org",
        "ingress": {
            "listeners": [{"name": "in", "address": f"127.0.0.1:{b.listen_port}"},
                          {"name": "people", "address": f"127.0.0.1:{b.people}", "kind": "submission", "tls": {"certificate": cert, "key": key}}],
            "http": {"address": f"127.0.0.1:{b.http}", "tokens": os.path.join(request.param, "tokens")},
            "auth": {"users": os.path.join(request.param, "users")}},
        "queue": {"shards": 2, "lifetime": "100d", "bounce_lifetime": "100d", "delay_warning": "0", "retry": ["30d"],
                  "memtable": "8MiB", "snapshot": "1MiB", "trailing": "1MiB"},
        "routes": [{"domain": "*", "via": RELAY}]})
    for process in b.processes.values():
        clock.start(process)
    b.wait_ready()
    yield b
    b.close()


def stored(b):
    """The fields of each message that neither time nor attempts change."""
    out = {}
    for m in b.messages():
        status, content, _ = b.api.request("GET", f"/api/v1/messages/{m['id']}/content")
        assert status == 200
        out[m["id"]] = {"sender": m["sender"], "size": m["size"], "arrival_ms": m["arrival_ms"], "expiry_ms": m["expiry_ms"],
                        "held": m["state"] == "held", "to": [r["address"] for r in m["recipients"]],
                        "sha256": hashlib.sha256(content).hexdigest(), **{k: m.get(k) for k in ("class", "tenant", "campaign")}}
    return out


def test_queue_opens_whole(released):
    with open(os.path.join(released.release, "messages.json"), encoding="utf-8") as f:
        then, now = json.load(f), stored(released)
    for id_ in then.keys() & now.keys():  # an outage of days does not count towards a message's lifetime
        assert now[id_].pop("expiry_ms") >= then[id_].pop("expiry_ms")
        now[id_] = {field: now[id_][field] for field in then[id_]}
    assert now == then


@pytest.mark.parametrize("released", [r for r in RELEASES if os.path.exists(f"{r}/events.jsonl")], ids=os.path.basename, indirect=True)
def test_events_and_suppressions_open_whole(released):
    cli = Cli(released)
    with open(os.path.join(released.release, "events.jsonl"), encoding="utf-8") as f:
        then = [json.loads(line) for line in f]
    now = {(e["shard"], e["number"]): e for e in cli.lines("events", "list", "--limit", "1000")}
    assert len(then) > 90 and [e for e in then if not e.items() <= now[e["shard"], e["number"]].items()] == []
    assert cli.json("suppress", "list") == released.said["suppressed"]
    released.processes["scheduler"].log.wait("suppression_moved", shard="1")
    assert cli.json("suppress", "list") == released.said["suppressed"]
    assert cli.json("audit", "balance")["tenants"] == released.said["balance"]


def test_configuration_is_good(released):
    """The release's own file, with what it names beside it."""
    folder = os.path.join(released.dir, "configuration")
    os.makedirs(folder)
    for name in {"postrider.yaml", "users", "tokens", "secret"} & set(os.listdir(released.release)):
        shutil.copy(os.path.join(released.release, name), folder)
        os.chmod(os.path.join(folder, name), 0o640)
    cert, key = tls.make(folder)
    os.rename(cert, os.path.join(folder, "cert.pem"))
    os.rename(key, os.path.join(folder, "key.pem"))
    r = Cli(released).run("-c", os.path.join(folder, "postrider.yaml"), "config", "check", config=False, env={"REL": folder})
    assert r.returncode == 0, r.stdout + r.stderr


def test_acts_of_operators_hold(released):
    cli = Cli(released)
    limit, = cli.json("overrides")
    assert (limit["destination"], limit["limits"]) == (RELAY, released.said["limits"])
    stop, = cli.json("suspensions")
    assert (stop["scope"], stop["tenant"], stop["reason"]) == ("tenant", released.said["suspended"], "unpaid")


def test_logins_and_tokens_hold(released):
    with smtplib.SMTP("127.0.0.1", released.people) as c:
        c.starttls()
        assert c.login("ann@shop.example", "open sesame")[0] == 235
    token = released.said["token"]
    assert post(released, token) == 422 and post(released, token[:-1]) == 401


def post(b, token):
    """Status of an empty POST: a client with permission gets an error about the missing content."""
    return Admin(f"127.0.0.1:{b.http}").request("POST", "/api/v1/messages", "{}", {"Authorization": "Bearer " + token,
                                                                                  "Content-Type": "application/json"})[0]


def openapi(b):
    status, text, _ = Admin(f"127.0.0.1:{b.http}").request("GET", "/api/v1/openapi.json")
    assert status == 200
    return json.loads(text)


def commands(cli):
    """Each command of the overview, with its own help."""
    overview = cli.ok("--help")
    for line in re.findall(r"^  ([a-z].*?)(?:  |$)", overview, re.M):
        yield re.sub(r" (?:\[|-|[A-Z]).*", "", line)


def test_interfaces_stay(released):
    cli = Cli(released)
    events = subprocess.run([sys.executable, os.path.join(ROOT, "docs", "tools", "log_events.py"), "--json"], capture_output=True, text=True, check=True)
    parts = [promises.settings(json.loads(cli.ok("config", "schema", config=False))),
             promises.routes(released.api.get("/api/v1/openapi.json")), promises.routes(openapi(released)),
             promises.events(json.loads(events.stdout))]
    parts += [promises.metrics(role, released.admin(role).request("GET", "/metrics")[1].decode()) for role in ROLES]
    parts += [promises.options(c, cli.ok(*c.split(), "--help", config=False)) for c in sorted(set(commands(cli)))]
    with open(os.path.join(released.release, "promises.txt"), encoding="utf-8") as f:
        gone = set(f.read().splitlines()) - set().union(*parts)
    assert not gone, "\n".join(sorted(gone))


def test_stored_mail_is_delivered(released):
    """Runs last, because it empties the queue: all mail arrives when its next hop works again."""
    wanted = [to for m in stored(released).values() for to in m["to"]]
    host = released.new_sink(host="127.0.0.1", port=free_port())
    released.write_config({"routes": [{"domain": "*", "via": f"[127.0.0.1]:{host.port}"}]})
    cli = Cli(released)
    cli.ok("config", "apply")
    held = [m["id"] for m in released.messages() if m["state"] == "held"]
    if held:
        cli.ok("msg", "release", *held)
    cli.ok("tenant", "resume", released.said["suspended"])
    cli.run("msg", "retry", "--all", "--yes")
    wait_until(lambda: sorted(r for t in host.transactions for r in t.rcpts) == sorted(wanted), 60, lambda: f"{len(host.transactions)} came")
    released.queue_empty()
