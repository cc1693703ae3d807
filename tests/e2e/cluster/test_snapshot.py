"""A backup that is taken while mail flows becomes the queue of another cluster, which delivers it."""
import hashlib
import json
import os
import shutil
import subprocess
import threading

import pytest

from harness.box import program, sanitizer_env
from harness.cli import Cli
from harness.cluster import Cluster
from harness.contents import Mailing, wait_compressed
from harness.load import ACCEPTED, Load
from harness.oracle import Oracle
from harness.sink import Hold
from harness.receivers import file_events
from harness.wait import wait_until

DEFERRED = {"queue": {"shards": 2, "retry": ["1h"]}, "log": {"level": "info"}}


def parts(path):
    """Files of the queue in a backup."""
    return [os.path.join(d, f) for d, _, files in os.walk(path) for f in files if f != "manifest"]


def test_lone_node(box):
    """Saves and checks a backup, finds damage, and restores it on a wiped machine."""
    box.sink.down()
    box.start(config=DEFERRED)
    mailing = Mailing("news", attached=True)
    mailing.send(box, 5)
    ids = {box.submit(f"kept{i}@dest.example") for i in range(7)} | set(mailing.ids.values())
    wait_compressed(box)
    cli, backup = Cli(box), os.path.join(box.dir, "backup")
    assert "is complete" in cli.ok("snapshot", "save", backup)
    assert os.stat(backup).st_mode & 0o077 == 0
    assert {a["target"] for a in box.api.get("/api/v1/audit")["audit"] if a["act"] == "backup"} == {"shard 1 and 1 more"}
    assert "is good" in cli.ok("snapshot", "check", backup, config=False)
    assert cli.run("snapshot", "save", backup).returncode == 4
    series = os.path.join(box.dir, "series")
    for name in ("20200101T000000Z/manifest", "20200102T000000Z/manifest", "20200103T000000Z/shard-00", "notes/manifest"):
        os.makedirs(os.path.join(series, os.path.dirname(name)))
        with open(os.path.join(series, name), "w", encoding="utf-8"):
            pass
    assert "is complete" in cli.ok("snapshot", "save", series, "--rotate", "2")
    new = max(os.listdir(series), key=lambda n: (n[0] == "2", n))
    assert sorted(os.listdir(series)) == sorted(["20200102T000000Z", new, "notes"]), "the newest two that are complete, and what is not ours"
    assert "is good" in cli.ok("snapshot", "check", os.path.join(series, new), config=False)
    quick = os.path.join(box.dir, "quick")
    for _ in range(3):  # however many fit into a second
        cli.ok("snapshot", "save", quick, "--rotate", "3")
    assert len(os.listdir(quick)) == 3
    os.rename(os.path.join(quick, max(os.listdir(quick))), os.path.join(quick, "20990101T000000Z"))
    cli.ok("snapshot", "save", quick, "--rotate", "1")
    assert len(os.listdir(quick)) == 2, "a copy from a wrong clock does not push the new one out"
    assert f"/{new} is good" in cli.ok("snapshot", "check", series, config=False)
    assert cli.run("snapshot", "save", series, "--rotate", "0").returncode == 2
    late = box.submit("late@dest.example")
    box.stop()
    # Nothing but an empty place is taken, and only when it is said that this is a new cluster.
    assert cli.run("restore", "--new-cluster", backup, *(["--user", "nobody"] if os.geteuid() == 0 else [])).returncode == 4
    assert cli.run("restore", backup).returncode == 2
    old = identity(box.config["data_dir"])
    shutil.rmtree(box.config["data_dir"])

    damaged = os.path.join(box.dir, "damaged")
    shutil.copytree(backup, damaged)
    path = max(parts(damaged), key=os.path.getsize)
    with open(path, "r+b") as f:
        f.seek(os.path.getsize(path) // 2)
        byte = f.read(1)[0]
        f.seek(-1, os.SEEK_CUR)
        f.write(bytes([byte ^ 4]))
    for words in (("snapshot", "check", damaged), ("restore", "--new-cluster", damaged)):
        r = cli.run(*words)
        assert r.returncode == 1 and os.path.basename(path) in r.stderr, r
    assert not os.path.exists(box.config["data_dir"])

    cli.ok("restore", "--new-cluster", backup)
    assert identity(box.config["data_dir"])["cluster"] != old["cluster"]
    for p in box.processes.values():
        p.start()
    box.wait_ready()
    assert {m["id"] for m in box.messages()} == ids and late not in ids
    box.sink.up()
    cli.ok("dest", "resume", "*")
    # An attempt that began while the sink was down may be deferred after a retry.
    wait_until(lambda: box.api.post("/api/v1/actions", {"action": "retry", "all": True})["matched"] == 0, 60, box.messages, poll=0.5)
    for i in range(7):
        box.sink.one(f"kept{i}@dest.example")
    mailing.send(box, 1)
    mailing.assert_arrives(box.sink)
    box.queue_empty()


def test_restored_mail_does_not_wait_for_the_deliverer_that_had_it(box):
    cli, backup, asked, saved = Cli(box), box.dir + "/backup", threading.Event(), threading.Event()
    box.sink.rules["rcpt"] = lambda *_: asked.set() or Hold(saved, "450 4.2.0 later")
    box.start(config=DEFERRED)
    box.submit("had@dest.example")
    wait_until(asked.is_set)
    cli.ok("snapshot", "save", backup)
    saved.set()
    box.stop()
    del box.sink.rules["rcpt"]
    shutil.rmtree(box.config["data_dir"])
    cli.ok("restore", "--new-cluster", backup)
    box.start()
    cli.ok("dest", "resume", "*")
    box.sink.one("had@dest.example")
    box.queue_empty()


@pytest.mark.skipif(os.geteuid() != 0, reason="only root gives files away")
def test_restore_gives_away_nothing_else(box):
    """The daemons' user owns data_dir and replaces the restored queue by a link: the target of the link must stay root's."""
    bin_, victim = os.path.join(box.dir, "bin"), os.path.join(box.dir, "victim")
    os.mkdir(bin_)
    os.mkdir(victim)
    open(os.path.join(victim, "file"), "w", encoding="ascii").close()
    shutil.copy(program("postrider"), bin_)
    scheduler = os.path.join(bin_, "postrider-scheduler")
    with open(scheduler, "w", encoding="ascii") as f:
        f.write(f"#!/bin/sh\n[ $1 = verify ] || ln -s {victim} {box.base()['data_dir']}/queue\n")
    os.chmod(scheduler, 0o755)
    backup = os.path.join(box.dir, "backup")
    os.makedirs(os.path.join(backup, "shard-00"))
    text = "postrider-backup 1\ncluster 1\ntaken 1\nshard 0 1\n"
    with open(os.path.join(backup, "manifest"), "w", encoding="ascii") as f:
        f.write(f"{text}end {hashlib.sha256(text.encode()).hexdigest()}\n")
    box.write_config()
    r = subprocess.run([os.path.join(bin_, "postrider"), "restore", "--new-cluster", backup, "--user", "nobody", "-c", box.config_path],
                       capture_output=True, text=True, timeout=60, env=sanitizer_env(box.dir, "restore"))
    assert r.returncode == 1 and "cannot give" in r.stderr, r
    assert os.stat(victim).st_uid == 0 and os.stat(os.path.join(victim, "file")).st_uid == 0


def test_readers_skip_no_event_after_a_restore(box):
    """Shards are saved one after the other. Here shard 1 is older than the positions that shard 0 has for it."""
    box.sink.rules["rcpt"] = lambda _, to: "550 5.1.1 no such user" if to.startswith("gone") else None
    consumer_a = {"name": "a", "type": "file", "file": {"directory": box.dir + "/events"}}
    box.start(config={"suppression": {"enabled": True}, "events": {"consumers": [consumer_a]}})
    cli, early, late = Cli(box), box.dir + "/early", box.dir + "/late"
    cli.ok("snapshot", "save", early)
    for i in range(12):
        box.submit(f"kept{i}@dest.example")
    box.queue_empty()

    def consumer():
        return wait_until(lambda: [k for k in cli.json("consumers") if k["state"] == "running" and k["behind"] == 0])[0]
    before = consumer()
    assert before["shard"] == 0 and not before["position"].endswith(".1")
    cli.ok("snapshot", "save", late)
    box.stop()
    shutil.rmtree(late + "/shard-01")
    shutil.copytree(early + "/shard-01", late + "/shard-01")
    shutil.rmtree(box.config["data_dir"])
    os.mkdir(box.config["data_dir"])
    subprocess.run([program("postrider-scheduler"), "restore", f"config={box.config_path}", f"dir={late}"], check=True, timeout=60, env=sanitizer_env(box.dir, "restore"))
    box.start()
    cli.ok("dest", "resume", "*")
    for now, saved in zip(consumer()["position"].split("."), (before["position"].split(".")[0], "1"), strict=True):
        assert now == saved or int(now) > 10**15  # it follows the numbers, which jump to the time in microseconds
    gone = [f"gone{i}@dest.example" for i in range(4)]
    for to in gone:
        box.submit(to)
    wait_until(lambda: [e["address"] for e in box.api.get("/api/v1/suppressions")["suppressions"]] == gone)
    assert cli.json("suppress", "rm", gone[0], gone[0].upper())["changed"] == 1
    wait_until(lambda: {e["recipient"] for e in file_events(box.dir + "/events", "a") if e["event"] == "bounced"} == set(gone))


def identity(data_dir):
    with open(os.path.join(data_dir, "queue", "identity"), encoding="ascii") as f:
        return dict(line.split(" ", 1) for line in f.read().splitlines())


@pytest.fixture
def cluster(request):
    # The nodes are asked over TCP, where a backup takes a token that may read mail.
    token = {"name": "backup", "role": "admin", "content": True, "token": "b" * 30}
    c = Cluster(request.node.name, {**DEFERRED, "admin": {"tokens": [token]}})
    yield c
    c.close()


@pytest.mark.deadline(300)
def test_majority_lost(cluster):
    """Two of three nodes are gone for good. From a backup taken under load a new cluster grows, while the last of the old one
    still runs: it has no part in it."""
    c = cluster
    c.sink.down()
    c.start()
    c.wait_spread()
    load = Load(c.address, sessions=4, pause=0.01, attachments=True).start()
    wait_until(lambda: load.books.count(ACCEPTED) >= 80, 60, "mail is accepted")
    wait_compressed(c)
    before = {r.queue_id for r in load.books.records if r.outcome == ACCEPTED}
    cli, backup = Cli(c), os.path.join(c.dir, "backup")
    cli.ok("snapshot", "save", backup)
    after = {r.queue_id for r in load.stop().records if r.outcome == ACCEPTED}
    old = c.cluster("queue-3")["cluster"]
    for name in ("ingress", "deliverer", "queue-1", "queue-2"):
        c.kill(name)
    for name in ("queue-1", "queue-2"):
        c.wipe(name)
    last = os.path.join(c.dir, "last")
    assert "is complete" in cli.ok("snapshot", "save", last, "--node", "queue-3")  # without a majority
    own = ["-c", c.config_of("queue-1")]
    cli.ok("restore", "--new-cluster", backup, *own, "--user", "root" if os.geteuid() else "nobody", config=False)
    c.run("queue-1")
    c.wait_ready(["queue-1"])
    view = c.cluster("queue-1")
    assert view["cluster"] != old and [m["name"] for m in view["members"]] == ["queue-1"]
    c.run("queue-2")
    wait_until(lambda: [p["name"] for p in c.cluster("queue-1")["pending"]] == ["queue-2"], 30,
               "queue-2 asks for a place, and queue-3, which has one in the old cluster, does not")
    c.kill("queue-3")
    cli.ok("wait", "ready", "--timeout", "30s")  # its only member serves
    c.wipe("queue-3")
    c.run("queue-3")
    for name in ("queue-2", "queue-3"):
        wait_until(lambda: c.edit("add", name), 30, f"{name} added")
        c.wait_ready([name])
        wait_until(lambda: c.edit("promote", name), 30, f"{name} promoted")
    wait_until(lambda: all(c.cluster(n)["quorum_plus_one"] and c.cluster(n)["ready"] for n in c.nodes), 60, "three voters")
    have = {m["id"] for m in c.messages()}
    assert before <= have <= after, json.dumps({"lost": sorted(before - have)[:5], "strange": sorted(have - after)[:5]})
    c.sink.up()
    c.run("ingress")
    c.run("deliverer")
    c.wait_ready(["ingress", "deliverer"])
    wait_until(lambda: cli.run("dest", "resume", "*").returncode in (0, 3), 30, "delivery is resumed")
    # 7: a shard was between two leaders. It is not left out in silence.
    wait_until(lambda: cli.run("msg", "retry", "--all", "--yes").returncode in (0, 3), 30, "all is tried again")
    wait_until(lambda: not c.messages(), 90, lambda: f"queue empties, has {c.messages()[:3]}")
    oracle = Oracle(load.books, c.sink.all())
    assert len(oracle.copies) >= len(have) and not oracle.damaged()
    c.wait_equal()
