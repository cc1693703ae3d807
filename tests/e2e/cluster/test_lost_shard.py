"""Shards that have lost their majority for good are recovered one by one, as docs/operate/lost-shard.md says."""

import contextlib

from harness.cli import Cli
from harness.cluster import Cluster
from harness.receivers import once
from harness.wait import wait_until

USAGE, NOTHING, REFUSED = 2, 3, 4
SEED_TERMS = 1 << 16


def lost_shards(api):
    problems = api.get("/api/v2/status")["problems"]
    return {int(p["subject"].split()[1]): p["text"] for p in problems if p["kind"] == "shard_down"}


def events_of(api):
    events, position = [], "oldest"
    while True:
        page = api.get("/api/v1/log", position=position, limit=1000)
        events += page["events"]
        position = page["position"]
        if not page["more"]:
            return events


def refuses(cli, code, part, *words):
    r = cli.run("shard", "recover", *words)
    assert r.returncode == code and part in r.stderr, (r.returncode, r.stderr)


def submit(c, tenant, names):
    with c.smtp() as client:
        for name in names:
            client.message("s@src.example", f"{name}@dest.example", f"X-Tenant: {tenant}\r\n\r\nx\r\n".encode())


def test_two_old_members_that_return_together_are_rebuilt():
    """The survivor crashes during the recovery, and one shard is abandoned."""
    tenants = [{"name": "held"}] + [{"name": f"t{i}", "quota": "50/d", "connections": 2} for i in range(4)]
    config = {"queue": {"shards": 2}, "events": {"enabled": True}, "tenants": tenants, "log": {"level": "info"}}
    with contextlib.closing(Cluster("lost_shard", config)) as c:
        c.start()
        cli, survivor, old = Cli(c), c.admin("queue-3"), ("queue-1", "queue-2")
        refuses(cli, REFUSED, "has a leader", "1", "--yes")
        refuses(cli, NOTHING, "no such shard", "2", "--yes")
        refuses(cli, USAGE, "one shard at a time", "all", "--abandon")
        survivor.post("/api/v1/suspensions", {"action": "suspend", "tenant": "held"})
        submit(c, "held", [f"early{i}" for i in range(20)])
        c.wait_equal()
        waiting = {s["shard"]: s["messages"] for s in c.cluster("queue-3")["shards"]}
        assert waiting[0] and waiting[1]
        before = events_of(survivor)

        for name in old:
            c.kill(name)
        wait_until(lambda: len(lost_shards(survivor)) == 2, 60, "both shards are reported")
        assert "postrider shard recover 1" in lost_shards(survivor)[1]
        refuses(cli, USAGE, "--yes", "0")
        refuses(cli, REFUSED, "cannot start empty", "0", "--abandon", "--yes")
        refuses(cli, REFUSED, "must come first", "1", "--yes")
        plans = cli.json("shard", "recover", "all", "--dry-run")
        assert [(p["node"], p["silent"], p["messages"], p["current"]) for p in plans] == [("queue-3", list(old), waiting[s], True) for s in (0, 1)]

        cli.ok("shard", "recover", "0", "--yes", "--no-wait")
        log = c.nodes["queue-3"].log
        wait_until(lambda: "shard_recovering" in log.written(), 30, "the recovery begins", poll=0.001)
        c.kill("queue-3")
        c.run("queue-3")
        wait_until(lambda: c.leaders().get(0) and set(lost_shards(survivor)) == {1}, 90, log.tail)
        (order,) = cli.json("shard", "recover", "1", "--abandon", "--reset-quotas", "--yes")
        assert order["complete"] and order["action"] == "abandon"
        survivor.post("/api/v1/suspensions", {"action": "resume", "tenant": "held"})
        c.sink.wait(n=waiting[0], timeout=60)

        for name in old:
            c.run(name)
        cli.ok("wait", "quorum-plus-one", timeout=150)
        for t in tenants[1:]:  # both shards keep some of these limits
            submit(c, t["name"], [t["name"]])
            c.sink.wait(f"{t['name']}@dest.example", timeout=120)
        c.wait_equal()
        assert len(c.sink.all()) == waiting[0] + len(tenants) - 1
        for name in old:
            since = c.nodes[name].log.text().rpartition("serving")[2]
            terms = [int(line.split("term=")[1].split()[0]) for line in since.splitlines() if "shard_leading" in line]
            assert all(term > SEED_TERMS for term in terms)
        after = events_of(survivor)
        once(before + after)
        assert {e["shard"] for e in after} == {0, 1}
