"""Random accidents, each followed by its runbook as the manual prints it. Every accepted message that is on a readable
disk arrives once, unless somebody has meant to delete it, and all others are listed."""

import collections
import contextlib
import datetime
import itertools
import json
import os
import random
import shlex
import shutil
import threading
import time
from pathlib import Path

import pytest
from harness import clock
from harness.backups import in_directory, wait_restorable
from harness.box import MX, SEED, Background, save_yaml
from harness.cli import Cli
from harness.cluster import Cluster
from harness.contents import attachment, newsletter
from harness.customers import Customers
from harness.manual import lines
from harness.sink import Hold
from harness.smtp import mail
from harness.wait import wait_until

pytestmark = pytest.mark.deadline(900)
SEEDS = range(int(SEED), int(SEED) + (20 if os.environ.get("POSTRIDER_SOAK") else 1))
CONFIG = {"queue": {"retry": ["1h"], "shards": 2}, "log": {"level": "info"}, "ingress": {"threads": 1}}


class History:
    def __init__(self, box, seed=0):
        self.box, self.cli, self.customers = box, Cli(box), Customers(box)
        self.rng, self.numbers, self.nodes = random.Random(seed), itertools.count(), list(getattr(box, "nodes", ()))
        self.disks = [box.data_of(name) for name in self.nodes] or [f"{box.dir}/data"]
        self.contents, self.waiting, self.saved, self.gone = {}, set(), set(), set()  # by recipient
        self.suppressed, self.credentials = set(), {}
        box.dns.mx("other.example", (10, "mx.other.example", MX))
        box.sink.rules["rcpt"] = lambda _, to: "450 4.2.2 full" if to in self.waiting else None
        box.start(config={**CONFIG, "backup": {**in_directory(box.dir), "keep": 20}})
        self.back_up()

    def skip(self, seconds):
        clock.advance(seconds, step=clock.STEP if self.nodes else 1)

    def until(self, condition, what, seconds=90):
        wait_until(lambda: condition() or self.skip(1), seconds, what)

    def run(self, *words):
        command = Background(self.cli.run, *words, timeout=600)
        self.until(lambda: command.thread.join(0.1) or not command.thread.is_alive(), words, 400)
        r = command.result()
        assert r.returncode == 0, (words, r.stdout, r.stderr)
        return r

    def follow(self, words, page="backup-journal.md", **names):
        printed = [[names.get(word, word) for word in shlex.split(line)[1:]] for line in lines(page, words)]
        return [self.lost() if line == ["backup", "lost"] else self.run(*line).stdout for line in printed]

    def lost(self):
        """As the manual says, the lists are deleted afterwards."""
        configs = [self.box.config_of(name) for name in self.nodes] or [self.box.config_path]
        text = "".join(self.cli.run("-c", path, "backup", "lost", config=False).stdout for path in configs)
        self.delete_lists()
        return {json.loads(line)["recipient"] for line in text.splitlines()}

    def delete_lists(self):
        for path in [path for disk in self.disks for path in Path(disk).glob("queue/*.jsonl")]:
            path.unlink()

    def lose(self, recipients):
        self.gone |= recipients
        self.waiting -= recipients

    def moment(self):
        self.skip(1)
        now = datetime.datetime.fromtimestamp(time.time(), datetime.UTC).isoformat()
        self.skip(1)
        return now

    def queued(self):
        recipients = [r for m in self.box.messages() for r in m["recipients"]]
        return sorted(r["address"] for r in recipients if r["status"] == "pending")

    def check(self):
        self.until(lambda: self.queued() == sorted(self.waiting), lambda: (self.queued(), self.waiting))
        assert {c["tenant"]: c["id"] for c in self.customers.list("credentials")} == self.credentials
        assert {s["address"] for s in self.cli.lines("suppress", "list")} == self.suppressed
        self.cli.ok("secrets", "status")

    def finish(self):
        self.deliver(set(self.waiting))
        arrived = [(to, t.content) for t in self.box.sink.all() for to in t.rcpts if to in self.contents]
        assert collections.Counter(to for to, _ in arrived) == dict.fromkeys(self.contents.keys() - self.gone, 1)
        assert all(content.endswith(self.contents[to]) for to, content in arrived)

    # Ordinary events.

    def send(self, field=b""):
        new = set()
        for body in ("short\r\n", newsletter("spring", next(self.numbers)), attachment("spring")):
            domains = self.rng.choices(["dest.example", "other.example"], k=self.rng.randint(1, 3))
            to = [f"r{next(self.numbers)}@{domain}" for domain in domains]
            self.contents.update(dict.fromkeys(to, body.encode()))
            new.update(to)
            self.waiting.update(to)
            self.box.submit(to, field + mail(body=body))
        return new

    def deliver(self, recipients=None):
        self.waiting -= recipients or set(self.rng.sample(sorted(self.waiting), len(self.waiting) // 3))
        self.until(
            lambda: self.queued() == sorted(self.waiting) or not self.cli.run("msg", "retry", "--all", "--yes"),
            lambda: (self.queued(), self.waiting),
        )

    def requeue(self):
        self.cli.run("msg", "requeue", "--all", "--yes")

    def delete_on_purpose(self):
        recipients = self.send(b"X-Campaign: unwanted\r\n")
        self.back_up()
        self.cli.ok("msg", "delete", "--campaign", "unwanted", "--yes")
        self.lose(recipients)

    def change(self):
        name = f"t{next(self.numbers)}"
        tenant = self.customers.add_tenant(name, webhooks=[{"url": "https://hooks.example/"}])
        self.credentials[name] = tenant["credentials"][0]["id"]
        self.cli.ok("suppress", "add", f"{name}@dest.example", "--tenant", name)
        self.suppressed.add(f"{name}@dest.example")
        return name

    def back_up(self):
        self.run("backup", "now")
        self.saved = set(self.waiting)

    def crash(self):
        self.box.restart(self.rng.choice(self.nodes or ["scheduler"]), kill=True)
        if self.nodes:
            self.box.wait_spread(advance=True)

    # Accidents.

    def stop(self):
        if self.nodes:
            wait_restorable(self.box)
        self.box.stop()

    def copy_disks(self, name):
        for disk in self.disks:
            shutil.copytree(disk, f"{disk}.{name}", ignore=shutil.ignore_patterns("maildrop"))

    def start_from(self, name, fenced=True):
        for disk in self.disks:
            shutil.rmtree(disk)
            os.rename(f"{disk}.{name}", disk)
        self.box.start()
        self.until(lambda: not fenced or "node_fenced" in str(self.box.api.get("/api/v2/status")), "it is fenced")

    def revert(self):
        self.send()
        revoked = self.change()
        self.box.stop()
        self.copy_disks("snapshot")
        in_snapshot = set(self.waiting)
        self.box.start()
        for step in self.rng.sample([self.send, self.requeue, self.deliver, self.change], 4):
            step()
        self.customers.change("credentials", self.credentials[revoked], may_manage=True)
        self.cli.ok("tenant", "suspend", revoked)
        self.stop()
        overwritten = self.waiting - in_snapshot
        self.start_from("snapshot")
        self.send()
        self.customers.delete("credentials", self.credentials.pop(revoked))
        self.follow("backup repair")
        assert self.lost() == overwritten
        assert revoked in [s.get("tenant") for s in self.box.api.get("/api/v2/suspensions")["suspensions"]]
        self.lose(overwritten)
        self.saved = set(self.waiting)

    def accident(self):
        early = self.moment()
        self.send()
        self.back_up()
        for step in self.rng.sample([self.send, self.requeue, self.deliver], 3):
            step()
        tenant, late = self.change(), self.moment()
        slip = ["msg", self.rng.choice(["delete", "bounce"]), "--sender", "sender@src.example", "--yes"]
        self.until(lambda: self.cli.run(*slip) and not self.queued(), slip)
        self.cli.ok("tenant", "delete", tenant, "--cascade", "--yes")
        unsaved = self.waiting - self.saved
        untouched = self.send()
        times = self.rng.sample([early, late], 2)
        assert self.follow("backup lost", TIME=times[0])[1] == unsaved and set(self.queued()) == untouched
        self.lose(unsaved)
        self.follow("backup now", TIME=times[0])
        self.check()
        self.cli.run("msg", "release", "--all", "--yes")
        self.deliver()
        self.customers.delete("credentials", self.credentials.pop(tenant))
        self.crash()
        assert "brought back: 0 messages, 0 suppressions\n" in self.follow("backup now", TIME=times[1])[0]
        self.delete_lists()
        self.saved = set(self.waiting)

    def replace(self):
        """The machine that was thought destroyed comes back, and accepts more mail."""
        self.send()
        self.skip(20)
        self.back_up()
        backed_up = time.time()
        self.skip(20)
        newer = self.send()
        self.box.stop()
        self.copy_disks("old")
        shutil.rmtree(self.disks[0])
        self.run("restore", "--new-cluster")
        assert self.lost() == newer
        self.copy_disks("new")
        self.start_from("old")
        assert "was not reverted" in self.cli.run("backup", "repair").stderr
        newer |= self.send()
        self.follow("--older-than AGE", AGE=f"{time.time() - backed_up:.0f}s")
        held, self.waiting = self.waiting - newer, set()
        self.until(lambda: self.cli.run("queue", "flush") and set(self.queued()) == held, "only held mail is left")
        self.waiting = held
        self.box.stop()
        self.start_from("new", fenced=False)
        self.follow("dest resume", "backup.md")

    def play(self, *accidents):
        steps = [*accidents, self.delete_on_purpose, *self.rng.choices([self.send, self.change, self.crash], k=2)]
        for step in self.rng.sample(steps, len(steps)):
            print(step.__name__)
            step()
            self.check()
        self.finish()
        self.cli.ok("backup", "verify")


@pytest.mark.parametrize("seed", SEEDS)
def test_histories_of_one_machine(box, seed):
    h = History(box, seed)
    h.play(h.revert, h.accident, h.replace)


@pytest.mark.parametrize("seed", SEEDS)
def test_histories_of_a_cluster(seed):
    token = {"name": "backup", "role": "admin", "content": True, "token": "b" * 30}
    with contextlib.closing(Cluster("runbooks", {"admin": {"tokens": [token]}})) as c:
        h = History(c, seed)
        h.play(h.revert, h.accident)
        c.wait_equal()


def test_an_undo_lets_no_unwanted_mail_out(box):
    h, file = History(box), f"{box.dir}/tenants.yaml"
    tenants = [{"name": name, "credentials": [{"label": "app"}, {"label": "leaked"}]} for name in ("shop", "bank")]
    save_yaml(file, {"set": "git", "tenants": tenants})
    h.cli.ok("apply", "-f", file)
    h.cli.ok("dest", "suspend", "dest.example")
    h.cli.ok("tenant", "suspend", "shop")
    h.cli.ok("campaign", "hours", "nightly", "22:00-06:00", "--tenant", "shop", "--time-zone", "UTC")
    for name in ("shop", "bank"):
        h.customers.verified_domain(name, f"{name}.example", box.dns)
        sender = f"app@{name}.example"
        box.submit(f"{name}@dest.example", mail(sender=sender, extra=f"X-Tenant: {name}\r\n"), sender)
    ids = {name: box.submit(f"{name}@dest.example") for name in ("held", "erased", "wanted")}
    h.cli.ok("msg", "hold", ids["held"])
    h.cli.ok("suppress", "add", "erased@dest.example", "--tenant", "shop")
    h.back_up()
    before, shop = h.moment(), h.customers.get("tenants", "shop")["id"]
    h.cli.delete("--all")
    h.customers.delete("credentials", "shop/leaked")
    save_yaml(file, {"set": "git", "tenants": [{"name": "other"}]})
    h.cli.ok("apply", "-f", file, "--prune", "--yes")
    h.until(lambda: not h.customers.list("tenants", state="deleted"), "the tenants are removed")
    h.customers.do("POST", "erasures", {"address": "erased@dest.example"})
    h.customers.add_tenant("bank", credentials=())

    assert h.cli.run("backup", "undo", "--since", "soon").returncode == 2
    assert "name of a tenant" in h.cli.run("backup", "undo", "--since", before, "--tenant", "").stderr
    assert "nothing to repair" in h.cli.run("backup", "repair").stderr
    assert "back: 0 messages, 0 suppressions\n" in h.run("backup", "undo", "--since", before, "--campaign", "x").stdout
    said = h.run("backup", "undo", "--since", before).stdout
    assert "tenant bank is left out" in said and "on hold before they ended: 1 messages" in said
    assert [(c["tenant"], c["label"]) for c in h.customers.list("credentials")] == [("shop", "app")]
    assert h.customers.get("tenants", "shop")["id"] == shop
    assert "22:00-06:00 UTC" in h.cli.ok("campaign", "list", "--tenant", "shop")
    assert ["@" in s["address"] for s in h.cli.lines("suppress", "list", "--tenant", "shop")] == [False]
    h.run("backup", "undo", "--since", before, "--tenant", "bank")
    h.cli.ok("dest", "resume", "dest.example")
    for name in ("wanted", "shop", "bank"):
        h.cli.ok("msg", "release", "--recipient", f"{name}@dest.example", "--yes")
    h.until(lambda: len(box.sink.all()) >= 2, "the wanted mail arrives")
    h.skip(10)
    assert h.queued() == ["held@dest.example", "shop@dest.example"] and len(box.sink.all()) == 2


def test_a_snapshot_of_a_running_machine(box):
    """It has an attempt under way, and journal rows that the storage got later. The first master key is newer."""
    h, begun, may_end = History(box), threading.Event(), threading.Event()
    box.sink.rules["eod"] = lambda *_: begun.set() or Hold(may_end)
    box.submit("once@dest.example")
    assert begun.wait(60)
    h.cli.ok("dest", "suspend", "other.example")
    box.submit("waits@other.example")
    box.processes["scheduler"].kill()
    h.copy_disks("snapshot")
    box.start(["scheduler"])
    may_end.set()
    h.waiting.add("waits@other.example")
    h.change()
    h.check()
    box.stop()
    h.start_from("snapshot")
    h.follow("backup repair")
    h.check()
    assert not h.lost() and len(box.sink.all("once@dest.example")) == 1
    box.submit("later@dest.example")
    h.until(lambda: "delivered" in h.cli.run("msg", "find", "later@dest.example").stdout, "the event log goes on")
