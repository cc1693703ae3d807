"""Shards that have lost their majority for good are recovered one by one, as docs/operate/lost-shard.md says."""

import contextlib
import os
import pty
import subprocess

import pytest

from harness import manual
from harness.admin import ApiError
from harness.box import program, sanitizer_env
from harness.cli import Cli
from harness.cluster import Cluster
from harness.joined import SUPPRESSED, joined
from harness.queue_ids import shard_of
from harness.receivers import once
from harness.suppressed import wait_dropped
from harness.wait import wait_until

PAGE = "lost-shard.md"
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


def old_terms(*processes):
    """The leaderships that these schedulers have had in groups from before a recovery."""
    return [
        (e["shard"], e["term"]) for p in processes for e in p.log.events("shard_leading") if int(e["term"]) < SEED_TERMS
    ]


def answer(machine, line, reply):
    """Types the line at a terminal, and answers its question."""
    ours, theirs = pty.openpty()
    try:
        os.write(ours, reply + b"\n")
        argv = [program("postrider"), "-c", machine.config_path, *line.split()[1:]]
        env = sanitizer_env(machine.dir, "postrider")
        return subprocess.run(
            argv, stdin=theirs, stderr=theirs, stdout=subprocess.PIPE, text=True, env=env, timeout=180
        )
    finally:
        os.close(ours)
        os.close(theirs)


def refuses(cli, code, part, *words):
    r = cli.run("shard", "recover", *words)
    assert r.returncode == code and part in r.stderr, (r.returncode, r.stderr)


def submit(c, tenant, names):
    with c.smtp() as client:
        return [
            client.message("s@src.example", f"{name}@dest.example", f"X-Tenant: {tenant}\r\n\r\nx\r\n".encode())
            for name in names
        ]


@pytest.mark.deadline(300)
def test_two_old_members_that_return_together_are_rebuilt():
    """The survivor crashes during the recovery, and one shard is abandoned."""
    tenants = [{"name": "held"}] + [{"name": f"t{i}", "quota": "50/d", "connections": 2} for i in (4, 5)]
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
        led = old_terms(*(c.nodes[name] for name in old))
        wait_until(lambda: len(lost_shards(survivor)) == 2, 60, "both shards are reported")
        assert "postrider shard recover 1" in lost_shards(survivor)[1]
        refuses(cli, USAGE, "--yes", "0")
        refuses(cli, REFUSED, "cannot start empty", "0", "--abandon", "--yes")
        refuses(cli, REFUSED, "must come first", "1", "--yes")
        ((line, printed),) = manual.steps(manual.block(PAGE, "$ postrider"))
        assert manual.shows(printed, cli.ok(*line.split()[1:]))
        plans = cli.json("shard", "recover", "all", "--dry-run")
        assert {p["shard"]: p["messages"] for p in plans} == waiting
        assert all(p["node"] == "queue-3" and p["silent"] == list(old) for p in plans)

        cli.ok("shard", "recover", "0", "--reset-quotas", "--yes", "--no-wait")
        log = c.nodes["queue-3"].log
        wait_until(lambda: "shard_recovering" in log.written(), 30, "the recovery begins", poll=0.001)
        c.kill("queue-3")
        c.run("queue-3")
        wait_until(lambda: c.leaders().get(0) and set(lost_shards(survivor)) == {1}, 90, log.tail)
        (abandon,) = manual.lines(PAGE, "--abandon")
        (order,) = cli.json(*abandon.replace("SHARD", "1").split()[1:], "--reset-quotas", "--yes")
        assert order["complete"] and order["action"] == "abandon"
        survivor.post("/api/v1/suspensions", {"action": "resume", "tenant": "held"})
        c.sink.wait(n=waiting[0], timeout=60)

        for name in old:
            c.run(name)
        cli.ok("wait", "quorum-plus-one", timeout=150)
        for t in tenants[1:]:  # each shard keeps the quota of one
            submit(c, t["name"], [t["name"]])
            c.sink.wait(f"{t['name']}@dest.example", timeout=120)
        late = []  # which shard takes a message is the ingress's choice
        while 1 not in map(shard_of, late):
            assert len(late) < 200, "the abandoned shard takes no mail"
            late += submit(c, "held", [f"late{len(late)}"])
        expected = waiting[0] + len(tenants) - 1 + len(late)
        c.sink.wait(n=expected, timeout=60)
        c.wait_equal()
        assert len(c.sink.all()) == expected
        assert old_terms(*(c.nodes[name] for name in old)) == led
        after = events_of(survivor)
        once(before + after)
        assert {e["shard"] for e in after} == {0, 1}


@pytest.mark.deadline(420)
def test_the_runbook_after_two_of_four_machines_are_lost():
    """The second fails when the others have all that was accepted, so the oracle excuses no loss."""
    with joined(4) as c:
        c.start_load()
        by_name = {m.node: m for m in c.machines}
        voters = [by_name[m["name"]] for m in c.api.get("/api/v1/cluster")["members"] if m["voter"]]
        replaced, removed = voters[:2]
        c.crash(replaced)
        c.flows()
        c.scheduler().cli.ok("wait", "leaders")
        removed.stop("deliverer")  # which of its messages were in flight could not be asked afterwards
        c.flows()
        removed.kill("ingress", "scheduler")
        led = old_terms(replaced.process("scheduler"), removed.process("scheduler"))
        here = c.scheduler()
        down = wait_until(
            lambda: (d := lost_shards(c.api)) and 0 in d and len(d) > 1 and d, 60, "lost shards are reported"
        )
        assert "postrider shard recover 0" in down[0] and replaced.node in down[0]

        look, recover = manual.lines(PAGE, "recover all --dry-run")
        # The node with the best replica counts its own ten seconds.
        wait_until(
            lambda: "10 seconds" not in here.cli.run(*look.split()[1:]).stderr, 30, "no shard is refused for now"
        )
        said = here.type(look)
        assert "Shard 0: rebuild" in said and "may be sent twice" in said
        assert answer(here, recover, b"n").returncode == REFUSED
        assert answer(here, recover, b"y").returncode == 0
        here.cli.ok("wait", "leaders")
        c.flows()

        revoke, token = manual.lines(PAGE, "keys revoke")
        for m in (replaced, removed):
            here.type(revoke, NAME=m.node)
        printed = here.type(token, ROLES=",".join(replaced.roles)).split()
        new = c.new_machine(replaced.node)
        join, start = manual.lines(PAGE, "postrider join ADDRESS")
        new.type(
            f"{join} --address {new.address}",
            ADDRESS=printed[2],
            TOKEN=printed[printed.index("--token") + 1],
            NAME=new.node,
        )
        new.type(start)
        wait_until(lambda: new.is_ready("scheduler"), 90, new.process("scheduler").log.tail)
        here.type(*manual.lines(PAGE, "member remove"), NAME=removed.node)
        here.type(*manual.lines(PAGE, "wait quorum-plus-one"))
        c.wait_whole()
        c.flows()

        for m in (replaced, removed):
            m.start("scheduler")
        for m in (replaced, removed):
            log = m.process("scheduler").log
            wait_until(lambda m=m, log=log: not m.runs() or "no part in elections" in log.written(), 60, log.tail)
        assert old_terms(replaced.process("scheduler"), removed.process("scheduler")) == led
        for m in (replaced, removed):
            if m.runs():
                with pytest.raises(ApiError, match="cannot tell who runs"):
                    m.admin().post("/api/v2/recovery", {"shard": 0})
            m.kill("scheduler")
        wait_dropped(c.api, c.send(new, SUPPRESSED))
        c.judge()
