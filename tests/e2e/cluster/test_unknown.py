"""What the cluster does not know is never shown as "none" or "done"."""

import json
import re
import time

import pytest

from harness import clock
from harness.cli import Cli
from harness.cluster import Cluster
from harness.feedback import SECRET, STRANGER, status
from harness.sendmail import Family
from harness.smtp import mail
from harness.wait import holds, wait_until

pytestmark = pytest.mark.deadline(400)
UNAVAILABLE, PARTIAL = 5, 7
CONFIG = {
    "queue": {"shards": 3, "retry": ["1h"]},
    "events": {"enabled": True},
    "statistics": {"enabled": True},
    "suppression": {"enabled": True},
    "feedback": {"keys": [{"secret": SECRET}], "verp": {"classes": ["bulk"], "domain": "bounces.src.example"}},
}
CLAIMS = "no messages|no message matched|is empty|no active|nothing (waits|of)|has no entry|no such mail|no mail waits"
FAILED = "bounced,bounced_later,expired"


@pytest.fixture
def c(request):
    cluster = Cluster(request.node.name, CONFIG)
    replies = {"gone": "550 5.1.1 no such user", "full": "450 4.2.2 full"}
    cluster.sink.rules["rcpt"] = lambda _, to: replies.get(to[:4])
    yield cluster
    cluster.close()


def letter(campaign):
    return mail(extra=f"X-Class: bulk\r\nX-Campaign: {campaign}\r\n")


def queue_is_empty(c):
    wait_until(lambda: not c.messages(), 60, c.messages)


@pytest.mark.parametrize("log", [True, False])
def test_shards_without_a_leader(c, log):
    c.start(config={name: {"enabled": log} for name in ("events", "statistics", "suppression")})
    ids = [c.submit(f"full{i}@dest.example", letter("may")) for i in range(6)]
    wait_until(lambda: [m["attempts"] for m in c.messages()] == [1] * 6, 60, c.messages)
    alone, *others = c.nodes
    for name in others:
        c.kill(name)
    api, cli = c.admin(alone), Cli(c)
    wait_until(lambda: not any(s["leader_id"] for s in c.cluster(alone)["shards"]), 60, "no leader")

    for id_ in ids:
        assert api.get(f"/api/v2/messages/{id_}/trace")["unknown"] and api.status_of(f"/api/v2/messages/{id_}") == 503
    assert {m["state"] for m in api.get("/api/v2/history", campaign="may")["messages"]} == {"unknown"}
    wait = api.get("/api/v2/wait", campaign="may")
    assert (wait["reason"], wait["missing_shards"]) == ("unknown", [0, 1, 2])

    listings = ["queue list", "queue shape", "dest list", "backoff list", "campaign why may", "top --once"]
    searches = [f"msg trace {ids[0]}", f"msg why {ids[0]}", "msg find --sender no@x.example", "dest show dest.example"]
    changes = ["queue flush dest.example", "queue flush --campaign may", "cache delete a/b", f"msg hold {ids[0]}"]
    of_log = ["msg find full0@dest.example", "msg find no@dest.example", "events list"] if log else []
    for command in [*listings, *searches, *changes, *of_log, "queue list -o mailq"]:
        r = cli.run(*command.split())
        said = (r.stdout + r.stderr).lower()
        assert r.returncode in (PARTIAL, UNAVAILABLE), (command, r)
        assert not re.search(CLAIMS, said), (command, said)
    for command in listings:
        answer = json.loads(cli.run(*command.split(), "-o", "json").stdout)
        assert answer == [] or answer["missing_shards"] == [0, 1, 2], command
    found = cli.run("msg", "find", "--campaign", "may", "-o", "json")
    assert found.returncode == PARTIAL and {m["state"] for m in json.loads(found.stdout)["messages"]} == {"unknown"}
    mailq = Family(c).run("mailq")
    assert mailq.returncode != 0 and "unknown" in mailq.out and "empty" not in mailq.out, mailq
    for command in ["erasure list", *(["stats", "stats -o csv"] if log else [])]:
        wait_until(lambda command=command: cli.run(*command.split()).returncode == PARTIAL, 30, command)


def flow_of(api):
    return api.get("/api/v2/flow", fine=1)


def accepted(flow):
    return sum(sample[0] for sample in flow["samples"])


def test_the_flow_is_whole_with_a_node_down(c):
    c.start()
    dead, *_ = c.nodes
    api = c.admin("queue-2")
    wait_until(lambda: all("replicas" in c.admin(name).get("/api/v1/flow") for name in c.nodes), 30, "all sample")
    for i in range(30):
        c.submit(f"u{i}@dest.example")
    wait_until(lambda: accepted(flow_of(api)) == 30, 30, lambda: flow_of(api))
    c.kill(dead)
    c.wait_leaders()

    @holds
    def nothing_is_lacking():
        flow = flow_of(api)
        assert flow["missing_nodes"] == [dead] and accepted(flow) == accepted(api.get("/api/v2/flow")) == 30
        assert not [i for i in flow["incomplete"] if flow["samples"][i][0]]
        assert len(flow["samples"]) - 1 not in flow["incomplete"]

    c.run(dead)
    c.wait_ready([dead])
    c.wait_spread(advance=True)
    assert accepted(flow_of(c.admin(dead))) == 30

    for name in (dead, "queue-3"):
        c.kill(name)

    @holds
    def the_present_is_marked():
        flow = flow_of(api)
        assert not flow["whole"] and len(flow["samples"]) - 1 in flow["incomplete"]


def test_an_export_says_when_the_log_has_aged(c):
    def export(campaign):
        return c.admin().get("/api/v2/log/search", campaign=campaign, event=FAILED, counted="true")

    def listed(campaign, *more):
        return cli.run("events", "list", "--campaign", campaign, "--event", FAILED, *more)

    c.start()
    cli = Cli(c)
    for to in ("gone1", "gone2", "gone3", "late"):
        c.submit(f"{to}@dest.example", letter("may"))
    path = c.sink.one("late@dest.example").sender
    for _ in range(2):
        c.submit(path, status("late@dest.example", "failed", "5.1.1"), sender="", source=STRANGER)

    @holds
    def each_recipient_has_one_row():
        assert len(export("may")["events"]) == 4 and not export("may")["aged"]
        assert len(listed("may", "--counted").stdout.splitlines()) == 4 == len(listed("may").stdout.splitlines()) - 1

    queue_is_empty(c)
    c.write_config({"events": {"keep": "1s"}})
    c.reload_nodes()
    wait_until(lambda: not c.admin().get("/api/v2/log")["events"], 120, "the log has aged", advance=True)
    c.write_config()
    c.reload_nodes()
    assert export("may")["aged"] and export("may")["whole_ms"] <= time.time() * 1000
    for more in ([], ["-o", "csv"], ["--newest-first"], ["-o", "json"]):
        r = listed("may", *more)
        assert r.returncode == PARTIAL and "may be missing" in r.stderr, r
    assert json.loads(r.stdout)["aged"]
    for command in ("msg find --campaign may", "msg find gone1@dest.example --since 1d", "events list --since 1d"):
        assert cli.run(*command.split()).returncode == PARTIAL, command

    clock.advance(120, step=10)  # the statistics count by the minute
    ids = []

    @holds
    def the_ingress_has_reconnected():
        ids.append(c.submit("gone4@dest.example", letter("june")))

    @holds
    def what_is_younger_is_whole():
        assert len(export("june")["events"]) == 1 and not export("june")["aged"]
        assert listed("june").returncode == cli.run("events", "list", "--since", "1m").returncode == 0
        assert not c.admin().get("/api/v2/log/search", id=ids[0])["aged"]


def test_suppressed_mail_is_not_shown_as_bounced(c):
    c.start()
    cli, api = Cli(c), c.admin()
    cli.ok("dest", "suspend", "*")
    alone = c.submit("left@dest.example", letter("may"))
    owed = c.submit("left@dest.example")
    mixed = c.submit(["left@dest.example", "stays@dest.example"], letter("may"))
    cli.ok("suppress", "add", "left@dest.example")
    cli.ok("dest", "resume", "*")
    queue_is_empty(c)
    for id_ in (alone, owed, mixed):
        events = api.get(f"/api/v2/messages/{id_}/trace")["events"]
        outcomes = {e["outcome"] for e in events if e["event"] == "reply"}
        assert outcomes - {"delivered"} == {"suppressed"} and events[-1]["how"] == "suppressed", events
        assert json.loads(api.request("GET", f"/api/v2/messages/{id_}")[1])["error"]["code"] == "suppressed"
        trace = cli.ok("msg", "trace", id_)
        assert trace.count(" suppressed ") == 1 and "bounced" not in trace and "deleted" not in trace, trace
    assert {m["state"] for m in api.get("/api/v2/history", recipient="left@dest.example")["messages"]} == {"suppressed"}
    assert {e["cause"] for e in api.get("/api/v2/log", event="deleted")["events"]} == {"manual"}

    for name in c.nodes:  # now only the event log knows
        c.restart(name)
    c.wait_leaders()

    @holds
    def the_log_agrees():
        found = cli.json("msg", "find", "--recipient", "left@dest.example")["messages"]
        assert [m["state"] for m in found] == ["suppressed"] * 3
        assert " suppressed " in cli.ok("msg", "trace", alone)
