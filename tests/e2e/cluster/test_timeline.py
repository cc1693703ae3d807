"""A backup that is called good restores, and only a replaced, reverted or cloned machine is paused."""

import contextlib
import datetime
import itertools
import json
import os
import random
import shutil
import signal
import time
from pathlib import Path

import pytest
import yaml
from harness import clock
from harness.backups import in_directory, wait_restorable
from harness.box import SEED, Background, Box, save_yaml
from harness.bucket import Bucket, error
from harness.cli import Cli
from harness.cluster import Cluster
from harness.customers import Customers
from harness.earlier_release import earlier_release
from harness.previous import OLD
from harness.wait import wait_until

pytestmark = pytest.mark.deadline(900)
CONFIG = {
    "queue": {"retry": ["1h"]},
    "log": {"level": "info"},
    "ingress": {"threads": 1},
}
OBJECTS = ["journal/*/*", "journal/*/*-*-*", "data/**/*", "data/*/begun", "backups/*", "master-keys/*", "owner"]
SEEDS = range(int(SEED), int(SEED) + (20 if os.environ.get("POSTRIDER_SOAK") else 3))


def problems(box, kind):
    return "".join(p["text"] for p in box.api.get("/api/v2/status")["problems"] if p["kind"] == kind)


def is_paused(box):
    return any(s.get("destination") == "*" for s in box.api.get("/api/v2/suspensions")["suspensions"])


def skip(seconds):
    """A single machine has no peers that would miss it."""
    clock.advance(seconds, step=1)


def skip_until(condition, what):
    wait_until(lambda: condition() or skip(2), 300, what)


def claim(box):
    command = Background(Cli(box).run, "backup", "now", "--claim", timeout=200)
    skip_until(lambda: not command.thread.is_alive(), "the claim ends")
    return command.result()


class Site:
    """One machine, and what it must remember."""

    def __init__(self, box, seed=0):
        self.box, self.cli, self.rng, self.numbers = box, Cli(box), random.Random(seed), itertools.count()
        self.config = {**CONFIG, "backup": {**in_directory(box.dir), "keep": 3}}
        self.storage, self.data = Path(self.config["backup"]["to"]), f"{box.dir}/data"
        self.waiting, self.saved, self.suppressed, self.tenants = {}, set(), set(), set()
        box.sink.rules["rcpt"] = lambda _, to: "450 4.2.2 full" if to in self.waiting else None
        box.start(config=self.config)
        self.back_up()

    def address(self):
        return f"r{next(self.numbers)}@dest.example"

    def wait_queue(self):
        wanted = set(self.waiting.values())
        skip_until(lambda: {m["id"] for m in self.box.messages()} == wanted, "only the refused mail waits")

    def wait_promise(self):
        now_ms = time.time() * 1000
        skip_until(lambda: (self.box.api.get("/api/v2/backups")["restorable_ms"] or 0) > now_ms, "restorable")

    def kill(self):
        for p in self.box.processes.values():
            p.kill()

    def snapshot(self, to):
        """It has a message that is due at once."""
        self.box.processes["deliverer"].stop()
        self.box.submit(self.address())
        self.box.stop()
        shutil.copytree(self.data, to, ignore=shutil.ignore_patterns("maildrop"))  # a socket is there
        self.box.start()
        self.wait_queue()

    def restore(self, *options):
        shutil.rmtree(self.data, ignore_errors=True)
        r = self.cli.run("restore", "--new-cluster", "--take-over", *options)
        assert r.returncode == 0 and "GAP" not in r.stderr and "missing" not in r.stderr, r.stderr
        lost = {json.loads(line)["recipient"] for line in self.cli.ok("backup", "lost").splitlines()}
        assert lost <= self.waiting.keys() - self.saved
        self.waiting = {to: id_ for to, id_ in self.waiting.items() if to not in lost}
        self.box.start()
        self.wait_queue()
        assert {t["name"] for t in Customers(self.box).list("tenants")} == self.tenants
        assert {s["address"] for s in self.cli.lines("suppress", "list")} == self.suppressed
        self.cli.ok("secrets", "status")
        self.cli.ok("dest", "resume", "*")
        self.back_up()

    # Ordinary events.

    def send(self):
        for to in (self.address(), self.address()):
            self.waiting[to] = None
            self.waiting[to] = self.box.submit(to)

    def deliver(self):
        self.send()
        to = self.rng.choice(sorted(self.waiting))
        id_ = self.waiting.pop(to)
        skip_until(lambda: self.cli.run("msg", "retry", id_) and self.box.sink.all(to), to)
        self.wait_queue()

    def change(self):
        to, name = self.address(), f"t{next(self.numbers)}"
        self.cli.ok("suppress", "add", to)
        Customers(self.box).add_tenant(name, webhooks=[{"url": "https://hooks.example/"}])
        self.suppressed.add(to)
        self.tenants.add(name)

    def back_up(self):
        self.cli.ok("backup", "now")
        self.saved = set(self.waiting)

    def crash(self):
        self.box.restart("scheduler", kill=True)

    def outage(self):
        self.box.stop()
        self.storage.rename(f"{self.storage}.away")
        self.box.start()
        self.deliver()
        self.crash()
        os.rename(f"{self.storage}.away", self.storage)

    def drill(self):
        with contextlib.closing(Box("spare", self.config, sink=False)) as spare:
            spare.write_config()
            self.back_up()
            assert "messages" in Cli(spare).run("restore", "--dry-run").stderr
            restore = Background(Cli(spare).run, "restore", "--new-cluster", timeout=200)
            wait_until(lambda: not restore.thread.is_alive() or self.back_up(), 200, poll=1)
            assert restore.result().returncode == 4 and "--take-over" in restore.result().stderr
            assert not os.path.exists(f"{spare.dir}/data/queue")

    # Accidents.

    def clone(self):
        with contextlib.closing(Box("clone", self.config, sink=False)) as clone:
            self.back_up()
            self.box.processes["scheduler"].signal(signal.SIGSTOP)
            wait_until(lambda: shutil.copytree(f"{self.data}/queue", f"{clone.dir}/data/queue", dirs_exist_ok=True))
            self.box.processes["scheduler"].signal(signal.SIGCONT)
            clone.start(["scheduler"])
            skip_until(lambda: "cloned" in problems(clone, "node_fenced"), "the clone is fenced")
            assert is_paused(clone) and Cli(clone).run("backup", "now").returncode == 1
            assert "another copy of this queue still writes" in claim(clone).stderr
        self.back_up()

    def start_fenced(self, disk, why):
        shutil.rmtree(self.data)
        os.rename(disk, self.data)
        self.box.start()
        skip_until(lambda: why in problems(self.box, "node_fenced"), why)
        assert is_paused(self.box)

    def revert(self):
        self.snapshot(self.data + ".old")
        self.deliver()
        self.change()
        self.box.stop()  # which stores the journal
        self.start_fenced(self.data + ".old", "reverted")
        self.box.stop()
        self.restore()

    def replace(self):
        self.box.stop()
        os.rename(self.data, self.data + ".old")
        self.restore()
        self.deliver()
        self.box.stop()
        shutil.copytree(self.data, self.data + ".new", ignore=shutil.ignore_patterns("maildrop"))
        self.start_fenced(self.data + ".old", "replaced")
        self.box.stop()
        shutil.rmtree(self.data)
        os.rename(self.data + ".new", self.data)
        self.box.start()

    def damage(self):
        self.change()
        self.wait_promise()
        self.kill()
        kind = self.rng.choice(OBJECTS)
        files = sorted((p for p in self.storage.glob(kind) if p.is_file()), key=os.path.getmtime)
        for path in files[-self.rng.randint(1, 3) :]:
            if self.rng.random() < 0.5:
                path.unlink()
            else:
                path.write_bytes(path.read_bytes()[:-1])
        if self.cli.run("backup", "verify").returncode == 0:
            self.restore()
        else:
            self.box.start()
            self.back_up()
            self.cli.ok("backup", "verify")


@pytest.mark.parametrize("seed", SEEDS)
def test_random_histories(box, seed):
    s = Site(box, seed)
    accidents = [s.clone, s.revert, s.replace, s.drill, s.outage, s.damage]
    steps = [
        *accidents[seed % 3 :: 3],
        s.damage,
        *s.rng.choices([s.send, s.deliver, s.change, s.back_up, s.crash], k=6),
    ]
    s.rng.shuffle(steps)
    for step in steps:
        print(f"seed {seed}: {step.__name__}")
        step()
        assert not is_paused(box)
    s.back_up()  # which compares the queue with the storage
    s.deliver()
    box.stop()
    s.cli.ok("backup", "verify")
    s.restore()
    delivered = [to for t in box.sink.all() for to in t.rcpts]
    assert len(delivered) == len(set(delivered))


def test_a_gap_starts_a_backup_and_a_claim_lifts_the_fence(box):
    s = Site(box)
    s.snapshot(s.data + ".old")
    s.change()
    s.wait_promise()
    assert "restorable up to" in s.cli.ok("status")
    wait_until(lambda: box.api.metrics().sum("postrider_backup_restorable_timestamp_seconds"), 60)
    box.stop()
    shutil.rmtree(s.storage / "master-keys")
    assert "master key" in s.cli.run("backup", "verify").stderr
    for path in s.storage.glob("journal/*/*-*-*"):
        path.unlink()
    r = s.cli.run("backup", "verify")
    assert r.returncode == 1 and "GAP" in r.stderr
    box.start()
    s.wait_promise()
    wait_until(lambda: not box.api.get("/api/v2/backups")["running"], 60)
    box.stop()
    shutil.rmtree(s.storage / "master-keys")
    s.cli.ok("backup", "verify")
    max(s.storage.glob("backups/*")).unlink()
    assert "has vanished" in s.cli.run("backup", "verify").stderr

    s.start_fenced(s.data + ".old", "reverted")
    s.cli.ok("backup", "now", "--claim")
    s.cli.ok("dest", "resume", "*")
    s.crash()
    s.deliver()
    s.tenants, s.suppressed = set(), set()
    s.change()
    box.stop()
    s.restore()


def test_staging_with_a_copy_of_the_configuration_stops_no_mail(box):
    s = Site(box)
    s.change()
    last = s.cli.json("backup", "now")["name"]
    config = {**s.config, "backup": {**s.config["backup"], "keep": 1}}
    with contextlib.closing(Box("staging", config, sink=False)) as staging:
        staging.start(["scheduler"])
        assert "give this cluster its own backup.to" in Cli(staging).run("backup", "now").stderr
        refused = claim(staging)
        assert refused.returncode == 1 and "still writes" in refused.stderr

        s.change()
        box.stop()
        staging.stop()
        clock.set(time.time() + 7200)  # production's journal is older than any that staging needs
        staging.start(["scheduler"])
        assert claim(staging).returncode == 0
        assert staging.log("scheduler").events("backup_of_other_cluster_kept")[0]["name"] == last
        assert len(s.cli.json("backup", "list")) == 2
        said = s.cli.run("backup", "verify", last).stderr
        assert "journal: it ends at" in said and "GAP in" not in said, said

        box.start()
        s.deliver()
        skip_until(lambda: "keep this one running" in problems(box, "backup_failing"), "production is told")
        assert not is_paused(box) and not problems(box, "node_fenced")
        staging.processes["scheduler"].kill()
    assert claim(box).returncode == 0
    box.stop()
    s.restore()


def test_a_claim_by_a_restored_copy_replaces_the_cluster(box):
    s = Site(box)
    box.stop()
    os.rename(s.data, s.data + ".old")
    s.cli.ok("restore", "--new-cluster", "--storage", str(s.storage))
    box.start()
    assert claim(box).returncode == 0
    box.stop()
    s.start_fenced(s.data + ".old", "replaced")

    shutil.rmtree(s.storage)
    s.storage.mkdir()
    assert s.cli.run("backup", "now").returncode == 1
    assert not os.listdir(s.storage), "a replaced cluster must not take an emptied storage from its successor"


@pytest.mark.skipif(not OLD, reason="POSTRIDER_OLD_BIN names no earlier version")
@pytest.mark.parametrize("fencing", [False, True])
def test_an_upgrade_and_a_rollback_go_on_with_the_journal(box, fencing):
    def goes_on():
        s.deliver()
        s.change()
        s.wait_promise()
        assert not is_paused(box) and not problems(box, "node_fenced")

    old = {"backup": {"fencing": fencing}}
    with earlier_release(box, old, way_back=True):
        s = Site(box)
        goes_on()
    goes_on()
    box.stop()
    with earlier_release(box, old):
        box.start()
        goes_on()
    s.wait_promise()
    box.stop()
    s.restore()


def test_until_undoes_an_accident(box):
    s = Site(box)
    customers = Customers(box)
    revoked, kept = (customers.add_tenant(name)["credentials"][0]["id"] for name in ("shop", "bank"))
    s.tenants = {"shop", "bank"}
    s.change()
    s.cli.ok("dest", "suspend", "dest.example")
    for _ in range(13):  # so many that a search lists the queue
        s.send()
    s.back_up()
    skip(3)
    moment = datetime.datetime.fromtimestamp(time.time(), datetime.UTC).isoformat()
    skip(1)

    sent, requeued, redirected, erased, *others = s.waiting
    s.cli.ok("msg", "requeue", s.waiting[requeued])
    s.cli.ok("msg", "redirect", s.waiting[redirected], "--to", "wrong@dest.example")
    s.cli.ok("msg", "delete", "--yes", *(s.waiting[to] for to in (erased, *others)))
    for to in (sent, requeued, erased):
        del s.waiting[to]
    s.cli.ok("dest", "resume", "dest.example")
    box.queue_empty(60)
    s.cli.ok("suppress", "rm", *s.suppressed)
    s.cli.ok("suppress", "add", "late@dest.example")
    s.suppressed.add("late@dest.example")
    customers.do("POST", "erasures", {"address": erased})
    customers.delete("credentials", revoked)
    s.cli.ok("tenant", "delete", "bank", "--cascade", "--yes")
    s.cli.ok("backup", "now")

    assert s.cli.run("restore", "--dry-run", "--until", "soon").returncode == 2
    assert "were undone" in s.cli.run("restore", "--dry-run", "--until", moment).stderr
    box.stop()
    s.restore("--until", moment)
    assert [customers.call("GET", f"credentials/{id_}")[0] for id_ in (revoked, kept)] == [404, 200]
    assert redirected in s.cli.ok("msg", "show", s.waiting[redirected])
    assert s.cli.lines("msg", "find", sent)[0]["outcome"] == "unknown"
    for to, state in ((sent, "unknown"), (others[0], "queued")):
        assert s.cli.lines("msg", "find", "--recipient", to)[0]["state"] == state
    states = {m["recipients"][0]: m["state"] for m in s.cli.lines("msg", "find", "--domain", "dest.example")}
    assert states[sent] == "unknown" and {states[to] for to in others} == {"queued"}


def test_a_second_restore_until_sends_nothing_again(box):
    s = Site(box)
    s.send()
    s.back_up()
    skip(3)
    moment = datetime.datetime.fromtimestamp(time.time(), datetime.UTC).isoformat()
    skip(1)
    s.cli.delete("--all")
    box.stop()
    s.restore("--until", moment)
    s.waiting = {}
    skip_until(lambda: s.cli.run("queue", "flush") and not box.messages(), "the mail is delivered")
    box.stop()
    s.restore("--until", moment)
    assert len(box.sink.all()) == 2


@pytest.mark.skipif(not OLD, reason="POSTRIDER_OLD_BIN names no earlier version")
def test_a_journal_that_begins_after_the_backup_starts_another(box):
    cli, backup = Cli(box), in_directory(box.dir)
    with earlier_release(box, {"rollback_to": "0.3.0"}):
        box.start(["scheduler"], {**CONFIG, "backup": backup})
        skip_until(lambda: box.api.get("/api/v2/backups")["newest_ms"], "the first backup")
    skip_until(lambda: len(os.listdir(f"{backup['to']}/backups")) == 2, "a second backup")
    cli.ok("backup", "verify")


def test_a_bucket_like_amazon(box):
    cli = Cli(box)
    with contextlib.closing(Bucket()) as bucket:
        backup = {**bucket.settings(box.dir), "keep": 1}
        box.start(["scheduler"], {**CONFIG, "backup": backup})
        bucket.locked = True
        first = cli.json("backup", "now")["name"]
        cli.ok("backup", "now")
        assert "object lock" in box.log("scheduler").events("backup_versions_kept")[0]["error"]

        bucket.locked, refusals = False, [error(503, "SlowDown", Retry_After=1), *[error(500, "InternalError")] * 2]
        bucket.fault = lambda r: "/shard-" in r.path and refusals and refusals.pop(0)
        Path(box.config_path).write_text("limit: [", encoding="ascii")
        number = box.api.post("/api/v2/backups", {})["request"]
        wait_until(lambda: box.api.get("/api/v2/backups")["last_requested"]["request"] == number, 120)
        assert not box.api.get("/api/v2/backups")["last_requested"]["error"] and not refusals
        box.stop()
        assert not [key for key, versions in bucket.versions.items() if first in key and versions]

        box.write_config()
        key = Path(backup["key_file"])
        key.write_text(key.read_text(encoding="ascii"), encoding="utf-8-sig")
        cli.ok("backup", "verify")
        bucket.fault = lambda _: error(301, "PermanentRedirect", "Ask elsewhere.", x_amz_bucket_region="eu-west-3")
        assert "Ask elsewhere. (set backup.s3.region to eu-west-3)" in cli.run("backup", "list").stderr


def test_a_stale_survivor_gets_what_the_storage_has():
    token = {"name": "backup", "role": "admin", "content": True, "token": "b" * 30}
    with contextlib.closing(Cluster("stale", {**CONFIG, "queue": {"shards": 2}, "admin": {"tokens": [token]}})) as c:
        c.start(config={"backup": in_directory(c.dir)})
        cli = Cli(c)
        cli.ok("dest", "suspend", "dest.example")
        c.submit("sent@dest.example")
        c.wait_equal()
        c.kill("queue-1")
        c.wait_leaders()
        cli.ok("dest", "resume", "dest.example")
        c.queue_empty(120)
        cli.ok("dest", "suspend", "dest.example")
        c.submit("late@dest.example")
        cli.ok("suppress", "add", "gone@dest.example")
        cli.ok("backup", "now")
        wait_restorable(c)
        for name in c.running():
            c.kill(name)
        c.run("queue-1")

        wait_until(lambda: "Shard 1" in problems(c, "shard_down"), 120, advance=True)
        cli.ok("backup", "now", "--rescue")
        r = cli.run("backup", "verify")
        assert r.returncode == 0 and ": 1 messages" in r.stderr and ": 0 recipients were accepted" in r.stderr, r.stderr

        cli.ok("shard", "recover", "all", "--yes", timeout=200)
        wait_until(lambda: cli.run("backup", "now").returncode == 0, 120, poll=1)
        assert "gone@dest.example" in cli.ok("suppress", "list") and not c.messages() and not is_paused(c)
        assert "late@dest.example" in Path(c.data_of("queue-1"), "queue/lost-mail.jsonl").read_text(encoding="utf-8")


def test_a_leader_without_the_settings_is_reported():
    with contextlib.closing(Cluster("unset", {**CONFIG, "queue": {"shards": 1}})) as c:
        c.start(config={"backup": in_directory(c.dir)})
        Cli(c).ok("drain", "queue-1")
        for path in map(c.config_of, ("queue-2", "queue-3")):
            save_yaml(path, {k: v for k, v in yaml.safe_load(Path(path).read_text()).items() if k != "backup"})
        c.reload_nodes()
        wait_until(lambda: "no backup.to" in problems(c, "journal_behind"), 200, advance=True)
