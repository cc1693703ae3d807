"""The runbook of backup.md as it is printed: all machines of a joined cluster are destroyed, and three others take
over."""

import collections
import contextlib
import json
import os
import pathlib
import re
import shutil

import pytest
from harness.backups import in_directory
from harness.box import MX, merge
from harness.customers import Customers
from harness.feedback import CLICK, SECRET, web
from harness.joined import TENANT, Joined
from harness.load import ACCEPTED
from harness.manual import lines
from harness.oracle import Oracle
from harness.ports import free_port
from harness.wait import wait_until

SIZE = 6 if os.environ.get("POSTRIDER_SOAK") else 5  # two more than there are copies, so that shards are added
LINKS = {"keys": [{"secret": SECRET}], "unsubscribe": {"url": "https://u.example", "classes": ["normal"]}}
pytestmark = pytest.mark.deadline(900)


def follow(m, words, **names):
    return [m.type(line, **names) for line in lines("backup.md", words)]


def queue(c, to):
    """It stays in the queue until it is released."""
    queue_id = c.send(c.scheduler(), to)
    c.scheduler().cli.ok("msg", "hold", queue_id)
    return queue_id


def wait_for_journal(c, storage):
    """Each shard has stored something twice, so the second was read after this call."""
    seen = collections.defaultdict(set)
    stamp = pathlib.Path(c.dir, "stamp")
    stamp.touch()
    shards = [f"{s['shard']:02x}" for s in c.api.get("/api/v1/cluster")["shards"]]

    def stored():
        for path in storage.glob("journal/*/*"):
            if (at := path.stat().st_mtime_ns) > stamp.stat().st_mtime_ns:
                seen[path.name[:2]].add(at)
        return all(len(seen[s]) > 1 for s in shards)

    wait_until(stored, 180, "the journal is stored", poll=0.5)


def destroy(c, machines):
    for m in machines:
        m.kill()
    for m in machines:
        shutil.rmtree(m.data)
        c.machines.remove(m)


@pytest.fixture
def c():
    with contextlib.closing(Joined(config={"feedback": LINKS})) as cluster:
        cluster.overrides = merge(cluster.overrides, {"backup": in_directory(cluster.dir)})
        cluster.dns.mx("slow.example", (10, "mx.slow.example", MX))
        cluster.links = free_port()
        first = cluster.new_machine(config={"feedback": {"unsubscribe": {"address": f"127.0.0.1:{cluster.links}"}}})
        first.start()
        cluster.wait_ready()
        first.cli.ok("join-token", "create", "--address", first.address)
        yield cluster.grow(SIZE, ("scheduler",)).sign_up()


def test_all_machines_are_destroyed(c):
    storage, first = pathlib.Path(c.overrides["backup"]["to"]), c.scheduler()
    c.send(first, "leaver@slow.example")
    link = re.search(rb"List-Unsubscribe:\s*<https://u.example(/.*?)>", c.sink.one("leaver@slow.example").content)[
        1
    ].decode()
    revoked = Customers(c).add_credential(TENANT, "leaked")
    wait_until(lambda: not c.messages(), 60)
    first.cli.ok("dest", "suspend", "slow.example")
    waiting = {name: queue(c, f"{name}@slow.example") for name in ("leaver", "kept", "early")}
    first.cli.ok("backup", "now", "--rescue")  # runs on this machine, which has started alone
    c.start_load()
    for command in ("now", "list", "verify"):
        c.machines[-1].cli.ok("backup", command)

    assert web(c.links, "POST", link, CLICK)[0] == 200
    Customers(c).delete("credentials", revoked["id"])
    queue(c, "lost@slow.example")
    first.cli.ok("msg", "release", waiting["early"])
    first.cli.ok("dest", "resume", "slow.example")
    c.sink.one("early@slow.example")
    c.flows()
    c.load.stop(120)
    wait_until(
        lambda: len(c.messages()) == 3 and "leaver@" in first.cli.run("suppress", "list").stdout,
        120,
        "only the held mail waits",
    )
    finished = {r.id for r in c.load.books.records if r.outcome == ACCEPTED}
    wait_for_journal(c, storage)
    c.start_load().flows()
    books = c.load.stop(120)
    destroy(c, list(c.machines))
    before = len(c.sink.all())

    new = c.new_machine()
    follow(new, "--address ADDRESS", ADDRESS=new.address)
    (printed,) = follow(new, "join-token create", COUNT="2")
    for _ in range(2):
        m = c.new_machine(roles=("scheduler", "deliverer"))
        m.type(f"{printed} --node {m.node} --address {m.address}")
        m.start()
    c.wait_whole()
    c.send(new, "new@dest.example")
    assert len(c.sink.all()) == before, "delivery is paused"
    lost = {
        json.loads(line)["recipient"]
        for line in pathlib.Path(new.data, "queue/lost-mail.jsonl").read_text().splitlines()
    }
    assert "lost@slow.example" in lost and not lost & {to for r in books.records if r.id in finished for to in r.rcpts}
    follow(new, "dest resume")

    new.cli.ok("msg", "release", "--all", "--yes")
    with contextlib.suppress(AssertionError):  # it may be refused at once
        c.send(new, "leaver@slow.example")
    wait_until(lambda: not c.messages(), 150, "the queue empties")
    assert c.is_signed(c.sink.one("kept@slow.example").content) and c.is_signed(c.sink.one("new@dest.example").content)
    assert [len(c.sink.all(f"{name}@slow.example")) for name in ("leaver", "early", "lost")] == [1, 1, 0]
    copies = collections.Counter({name: len(got) for (name, _), got in Oracle(books, c.sink.all()).copies.items()})
    assert {copies[name] for name in finished} == {1}
    assert revoked["id"] not in new.cli.ok("credential", "list")
    wait_until(lambda: not c.api.get("/api/v2/status")["problems"], 90, lambda: c.api.get("/api/v2/status")["problems"])

    # One of these three is left.
    new.cli.ok("dest", "suspend", "slow.example")
    last = queue(c, "last@slow.example")
    wait_until(lambda: new.cli.run("wait", "quorum-plus-one").returncode == 0, 120)
    survivor = c.machines[-1]
    held = {s["shard"]: s["commit"] for s in c.api.get("/api/v2/cluster")["shards"]}
    wait_until(
        lambda: all(s["applied"] >= held.get(s["shard"], 0) for s in survivor.admin().get("/api/v1/cluster")["shards"]),
        60,
    )
    destroy(c, c.machines[:-1])
    follow(survivor, "--rescue")
    survivor.halt()
    survivor.wipe()
    follow(survivor, "--address ADDRESS", ADDRESS=survivor.address)
    assert [m["id"] for m in c.messages()] == [last]
