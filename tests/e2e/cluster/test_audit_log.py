"""The audit log is the cluster's: docs/operate/observing.md."""

import json
import os
import time

import pytest

from harness import clock
from harness.admin import TOKENS
from harness.backups import in_directory, wait_restorable
from harness.box import Box
from harness.cli import Cli
from harness.cluster import Cluster
from harness.customers import Customers
from harness.earlier_release import earlier_release
from harness.previous import OLD
from harness.remains import files_with
from harness.wait import holds, wait_until

pytestmark = pytest.mark.deadline(400)
NEXT_PURGE_S = 60 + 50 * 10  # a replica rests 50 times as long as its last purge took, which is seconds on busy cores
CONFIG = {
    "queue": {"shards": 3, "retry": ["1h"]},
    "suppression": {"enabled": True},
    "admin": {"tokens": [{**TOKENS[0], "content": True}]},
}
USER = ["--user", "root" if os.geteuid() else "nobody"]


@pytest.fixture
def c(request):
    cluster = Cluster(request.node.name, CONFIG)
    yield cluster
    cluster.close()


def lines(admin, reason=None, **query):
    return [e for e in admin.get("/api/v2/audit", **query)["audit"] if reason in (None, e["reason"])]


def post(admin, path, body, action):
    headers = {"Content-Type": "application/json", "Postrider-Action": action}
    status, answer, _ = admin.request("POST", f"/api/v2/{path}", json.dumps(body), headers)
    assert status == 200, answer


def test_one_line_for_one_action(c):
    c.start()
    cli, admins = Cli(c), [c.admin(name) for name in c.nodes]
    cli.ok("dest", "suspend", "*", "--reason", "suspend")
    ids = [c.submit(f"u{i}@dest.example") for i in range(12)]
    admins[1].post("/api/v2/flush", {"reason": "flush"})
    admins[2].post("/api/v2/config", {"reason": "reload"})
    cli.ok("msg", "hold", "--domain", "dest.example", "--dry-run", "--reason", "preview")
    cli.ok("msg", "hold", "--domain", "dest.example", "--yes", "--reason", "hold")
    for step, admin in enumerate(admins):
        post(admin, "actions", {"action": "delete", "ids": ids[step::3], "reason": "steps"}, "one click")
        batch = [f"{step}-{i}@gone.example" for i in range(4)]
        post(admin, "suppressions", {"action": "add", "addresses": batch, "reason": "batches"}, "an import")
    for _ in range(2):
        admins[0].post("/api/v2/flush", {"reason": "twice"})
    post(admins[0], "flush", {"reason": "not hidden"}, "one click")
    Customers(c).add_tenant("shop", reason="tenant")

    found = lines(admins[0])
    reasons = ["suspend", "flush", "reload", "hold", "steps", "batches", "twice", "twice", "not hidden", "tenant"]
    assert [e["reason"] for e in reversed(found)] == reasons
    targets = {e["reason"]: e["target"] for e in found}
    assert targets["hold"].startswith("12 of 12 of domain dest.example: ") and targets["steps"].startswith("12 of 12: ")
    assert targets["batches"] == "0-0@gone.example and 11 more"
    assert targets["tenant"] == "shop and 1 more: credential_add shop/default"
    assert {e["who"] for e in found} == {"tests"}
    for admin in admins:
        assert lines(admin) == admin.get("/api/v1/audit")["audit"] == found and lines(admin, limit=5) == found[:5]
    assert cli.json("audit")["audit"] == found


def test_a_lost_machine_takes_no_line_with_it(c):
    c.start()
    lost = c.wait_leaders()[0]
    for name in c.nodes:
        c.admin(name).post("/api/v2/suppressions", {"action": "add", "addresses": [f"{name}@gone.example"]})
    c.admin(lost).post("/api/v2/flush", {"reason": "its last"})
    c.kill(lost)
    c.wait_leaders()

    @holds
    def all_are_there():
        answer = Cli(c).run("audit", "-o", "json")
        assert answer.returncode == 0 and "missing" not in answer.stderr, answer
        found = json.loads(answer.stdout)
        assert found["whole"] and found["missing_nodes"] == [lost]
        assert [e["target"] for e in reversed(found["audit"])] == [*(f"{name}@gone.example" for name in c.nodes), "*"]


def test_an_action_without_a_leader_is_stored_later(c):
    c.start()
    alone, *others = c.nodes
    for name in others:
        c.kill(name)
    wait_until(lambda: not any(s["leader_id"] for s in c.cluster(alone)["shards"]), 60, "no leader")
    c.admin(alone).post("/api/v2/config", {"reason": "asked by ann@example.net"})
    assert len(lines(c.admin(alone), "asked by ann@example.net")) == 1
    partial = Cli(c).run("audit")
    assert partial.returncode == 7 and "may be missing" in partial.stderr and "asked by" in partial.stdout
    c.kill(alone)
    for name in c.nodes:
        c.run(name)
    c.wait_ready(list(c.nodes))
    wait_until(lambda: not os.path.exists(f"{c.data_of(alone)}/queue/audit"), 60, "it is stored")
    c.kill(alone)
    wait_until(lambda: len(lines(c.admin(others[0]), "asked by ***@example.net")) == 1, 60, "the others have it")


@pytest.mark.parametrize("until", [False, True])
def test_a_restore_has_the_lines_of_backup_and_journal(c, until):
    backup, new = in_directory(c.dir), Box("restored", CONFIG)
    try:
        c.start(config={"backup": backup})
        cli = Cli(c)
        cli.ok("queue", "flush", "--reason", "before")
        cli.ok("backup", "now")
        wait_restorable(c)
        moment = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + 1))
        clock.advance(3)
        cli.ok("dest", "suspend", "*", "--reason", "after")
        wait_restorable(c)
        before = lines(c.admin())
        assert {"before", "after"} <= {e["reason"] for e in before}
        for name in c.processes:
            c.kill(name)
        clock.advance(40, step=40)  # or the restore would wait to see whether the cluster still runs
        new.overrides = {**CONFIG, "backup": backup}
        new.write_config()
        Cli(new).ok("restore", "--new-cluster", *USER, *(["--until", moment] if until else []))
        new.start(["scheduler"])
        assert lines(new.api)[-len(before) :] == before
    finally:
        new.close()


def test_erasures_and_deletions_reach_it(c):
    c.start()
    cli, customers = Cli(c), Customers(c)
    customers.add_tenant("shop")
    cli.ok("dest", "suspend", "*")
    cli.ok("msg", "redirect", c.submit("old@dest.example"), "--to", "zelda@dest.example")
    cli.ok("queue", "flush", "--reason", "Zelda@dest.example has called")
    cli.ok("suppress", "add", "zelda@dest.example")
    cli.ok("suppress", "add", "yorick@dest.example", "--tenant", "shop")
    cli.ok("suppress", "add", "stays@dest.example")
    before = lines(c.admin())
    assert str(before).lower().count("zelda@") == 3 and "yorick@" in str(before)
    customers.do("POST", "erasures", {"address": "zelda@dest.example"})
    customers.do("DELETE", "tenants/shop", cascade="true", mail="delete")

    def states():
        return [e["state"] for e in cli.json("erasure", "list")]

    wait_until(lambda: states() == ["done", "done"], NEXT_PURGE_S, states, poll=5, advance=True)
    after = lines(c.admin())
    assert len(after) == len(before) + 2 and "stays@dest.example" in str(after)
    for word in ("zelda", "yorick"):
        assert word not in str(after).lower()
        wait_until(lambda word=word: not any(files_with(word, c.data_of(name)) for name in c.nodes), 30, word)
    c.wait_equal()


def test_it_is_bounded(box):
    box.start(["scheduler"], {"queue": {"shards": 1}, "log": {"level": "warn"}, "events": {"enabled": False}})
    for i in range(5300):
        box.api.post("/api/v1/flush", {"reason": str(i)})
    kept = [int(e["reason"]) for e in lines(box.api)]
    assert 5000 <= len(kept) <= 5200 and sorted(kept) == list(range(5300 - len(kept), 5300))


@pytest.mark.skipif(OLD is None, reason="POSTRIDER_OLD_BIN is not set")
def test_lines_of_the_previous_release_are_stored(box):
    with earlier_release(box, {}):
        box.start()
        for reason in ("first", "second"):
            box.api.post("/api/v2/flush", {"reason": reason})
        before = lines(box.api)
    wait_until(lambda: not os.path.exists(f"{box.config['data_dir']}/queue/audit"), 60, "they are stored")
    box.restart("scheduler")
    assert len(before) == 2 and lines(box.api) == before
