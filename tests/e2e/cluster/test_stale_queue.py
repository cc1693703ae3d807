"""A missing or older queue sends nothing until somebody says so: docs/operate/backup.md."""

import contextlib
import json
import os
import shutil
from pathlib import Path

import pytest
from harness.backups import in_directory
from harness.box import Box
from harness.cli import Cli
from harness.cluster import Cluster
from harness.customers import Customers
from harness.receivers import SECRET, Webhook
from harness.smtp import mail
from harness.wait import stays, wait_until

READER = "reader@dest.example"


def unmount(disk):
    os.rename(disk, disk + ".away")
    os.mkdir(disk, 0o700)


def mount(disk):
    shutil.rmtree(disk)
    os.rename(disk + ".away", disk)


def assert_refuses(box):
    scheduler = box.processes["scheduler"]
    scheduler.start()
    assert scheduler.popen.wait(60) == 1
    scheduler.kill()
    said = Cli(box).run("status")
    assert "postrider queue init" in said.stdout + said.stderr, said


def pauses(box):
    return [s["by"] for s in box.api.get("/api/v2/suspensions")["suspensions"] if s.get("destination") == "*"]


def queue_due_mail(box, **config):
    box.start(["scheduler", "ingress"], config)
    box.submit(READER)


def assert_waits_for_resume(box, copies):
    stays(lambda: len(box.sink.all(READER)) == copies, 5)
    assert "dest resume '*'" in Cli(box).run("status").stdout
    Cli(box).ok("dest", "resume", "*")
    wait_until(lambda: len(box.sink.all(READER)) == copies + 1)
    box.restart("scheduler")
    assert not pauses(box)


def test_a_machine_waits_for_its_disk(box):
    queue_due_mail(box)
    cli, disk = Cli(box), box.config["data_dir"]
    assert cli.run("queue", "init").returncode == 4
    box.stop()
    unmount(disk)
    assert_refuses(box)
    assert not os.path.exists(f"{disk}/queue"), "a restore needs an empty place"
    mount(disk)
    box.start()
    box.sink.one(READER)

    box.stop()
    unmount(disk)
    assert_refuses(box)
    cli.ok("queue", "init")
    box.start()
    box.submit("fresh@dest.example")
    box.sink.one("fresh@dest.example")


def test_a_cluster_is_not_founded_again():
    with contextlib.closing(Cluster("unmounted", {"queue": {"shards": 1}})) as c:
        c.start()
        before = c.cluster("queue-1")["cluster"]
        for name in c.nodes:
            c.kill(name)
            unmount(c.data_of(name))
        for name in c.nodes:
            c.run(name)
        wait_until(lambda: "postrider queue init" in c.log("queue-1").written(), 90, advance=True)
        assert c.log("queue-1").written().count("cluster_founded") == 1
        Cli(c).ok("queue", "init", "-c", c.config_of("queue-1"), config=False)
        c.wait_ready(list(c.nodes))
        assert c.cluster("queue-1")["cluster"] != before


@pytest.mark.parametrize("way", ["snapshot", "directory"])
def test_an_older_copy_is_paused(box, way):
    queue_due_mail(box)
    cli, disk = Cli(box), box.config["data_dir"]
    cli.ok("snapshot", "save", f"{box.dir}/snapshot")
    box.stop()
    shutil.copytree(disk, disk + ".away", ignore=shutil.ignore_patterns("maildrop"))  # a socket is there
    box.start()
    box.sink.one(READER)
    box.stop()
    if way == "snapshot":
        shutil.rmtree(disk)
        assert "dest resume" in cli.run("restore", "--new-cluster", f"{box.dir}/snapshot").stderr
    else:
        mount(disk)
    box.start()
    assert_waits_for_resume(box, 1)


def test_an_empty_queue_beside_the_backups_of_another_is_paused(box):
    """As with pods that have all lost their volumes: the machine has no record of the last queue."""
    box.start(config={"backup": in_directory(box.dir)})
    assert not pauses(box)
    Cli(box).ok("backup", "now")
    box.stop()
    shutil.rmtree(box.config["data_dir"])
    shutil.rmtree(box.config_path + ".cluster")
    box.start()
    box.submit(READER)
    assert_waits_for_resume(box, 0)


def test_a_drill_sends_nothing(box):
    with contextlib.ExitStack() as stack:
        tenants, consumers, chat = (stack.enter_context(contextlib.closing(Webhook(lambda _: 503))) for _ in range(3))
        backup, archive = in_directory(box.dir), Path(box.dir, "archive")
        hook = {"name": "hook", "type": "webhook", "webhook": {"url": consumers.url, "secret": SECRET}}
        config = {"customers": {"webhooks": {"allowed_networks": ["127.0.0.1/32"]}}, "events": {"consumers": [hook]}}
        box.start(config=config | {"backup": backup})
        Customers(box).add_tenant("shop", webhooks=[{"url": tenants.url}])
        Customers(box).verified_domain("shop", "shop.example")
        box.submit(READER, mail(sender="app@shop.example", extra="X-Tenant: shop\r\n"), "app@shop.example")
        wait_until(lambda: tenants.posts and consumers.posts)
        Customers(box).add_domain("shop", "pending.example")
        box.api.post("/api/v2/suspensions", {"action": "suspend", "destination": "*", "reason": "maintenance"})
        Cli(box).ok("backup", "now")
        box.stop()

        files = {"name": "files", "type": "file", "start": "oldest", "file": {"directory": str(archive)}}
        config |= {
            "events": {"consumers": [hook, files]},
            "backup": {"key_file": backup["key_file"]},
            "admin": {"notify_url": chat.url, "notify_after": "1s"},
        }
        spare = stack.enter_context(contextlib.closing(Box("spare", config, sink=False)))
        spare.write_config()
        Cli(spare).ok("restore", "--new-cluster", "--storage", backup["to"])
        for receiver in (tenants, consumers, chat):
            receiver.posts.clear()
            receiver.rule = lambda _: 200

        def outside():
            checks = [q for q in spare.dns.queries if "pending.example" in str(q)]
            return [bool(x) for x in (tenants.posts, consumers.posts, list(archive.glob("*.jsonl")), checks)]

        spare.start(["scheduler"])
        assert "maintenance" in json.dumps(spare.api.get("/api/v2/suspensions"))
        Cli(spare).ok("dest", "suspend", "*", "--reason", "to be sure")
        stays(lambda: not any(outside()) and not chat.posts, 10)
        Cli(spare).ok("dest", "resume", "*")
        wait_until(lambda: all(outside()), 60, outside, advance=True)


def test_an_operators_pause_stops_no_webhook(box):
    with contextlib.closing(Webhook()) as hook:
        consumer = {"name": "hook", "type": "webhook", "webhook": {"url": hook.url, "secret": SECRET}}
        box.start(config={"events": {"consumers": [consumer]}})
        Cli(box).ok("dest", "suspend", "*")
        box.submit(READER)
        wait_until(hook.events)


def test_an_undo_holds_what_it_brings_back(box):
    box.start(["scheduler", "ingress"], {"backup": in_directory(box.dir)})
    cli = Cli(box)
    for name in ("invoices", "sale"):
        box.submit(f"{name}@dest.example", mail(extra=f"X-Campaign: {name}\r\n"))
    cli.ok("backup", "now")
    cli.delete("--all")
    assert "msg release" in cli.ok("backup", "undo", "--since", "10m")
    box.start(["deliverer"])
    assert [m["state"] for m in box.messages()] == ["held", "held"]
    cli.ok("msg", "release", "--campaign", "invoices", "--yes")
    box.sink.one("invoices@dest.example")
    assert not box.sink.all("sale@dest.example")
