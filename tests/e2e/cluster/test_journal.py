"""The journal between backups, with the event log off: docs/operate/backup-journal.md."""

import glob
import json
import os
import re
import shutil
import socket
import subprocess
from pathlib import Path

import pytest

from harness import clock
from harness.box import Box
from harness.campaigns import Campaign
from harness.cli import Cli
from harness.cluster import Cluster
from harness.customers import Customers
from harness.wait import holds, stays, wait_until

pytestmark = pytest.mark.deadline(400)
SHARDS = 3
KEY = "0123456789abcdefghijklmnopqrstuvwxyz"
TOKEN = {"name": "backup", "role": "admin", "content": True, "token": "b" * 30}
CONFIG = {"queue": {"shards": SHARDS, "retry": ["1h"]}, "log": {"level": "info"}, "admin": {"tokens": [TOKEN]},
"events": {"enabled": False},
"statistics": {"enabled": False},
"suppression": {"enabled": False}}
USER = ["--user", "root" if os.geteuid() else "nobody"]


def secret(box, name, text):
    path = Path(box.dir, name)
    path.write_text(text, encoding="ascii")
    path.chmod(0o600)
    return str(path)


def behind(box):
    return [p["text"] for p in box.api.get("/api/v1/status")["problems"] if p["kind"] == "journal_behind"]


def wait_stored(to):
    """A shard writes its idle object only when no row waits. The first may have been on its way already."""
    for _ in range(2):
        for path in glob.glob(f"{to}/journal/*/*-idle"):
            os.remove(path)
        wait_until(lambda: len(glob.glob(f"{to}/journal/*/*-idle")) == SHARDS, 120, "all is stored", advance=True)


def send(c, name, count=6):
    return {f"{name}{i}@dest.example": c.submit(f"{name}{i}@dest.example") for i in range(count)}


def wait_queue(c, *mail):
    wanted = {id_ for part in mail for id_ in part.values()}
    wait_until(lambda: {m["id"] for m in c.messages()} == wanted, 60, c.messages)


def test_after_a_restore_a_campaign_goes_to_those_who_have_no_copy(box):
    to, campaign = start_with_backups(box), Campaign(box, "spring")
    deleted, delivered, lost = people = campaign.people(3)
    campaign.save([deleted])
    campaign.send("--at", "1d")
    campaign.cli.ok("backup", "now")
    campaign.cli.delete("--all")
    campaign.save([delivered])
    campaign.send()
    box.queue_empty()
    campaign.save([lost])
    campaign.send("--at", "1d")
    wait_stored(to)
    box.stop()
    shutil.rmtree(box.config["data_dir"])
    campaign.cli.ok("restore", "--new-cluster", *USER)
    box.start()
    campaign.save(people)
    assert campaign.send("--at", "1d") == {"good": 2, "already": 1, "queued": 2}
    assert {m["recipients"][0]["address"] for m in box.messages()} == {deleted, lost}


def start_with_backups(box):
    to = f"{box.dir}/storage"
    os.mkdir(to)
    box.start(config={**CONFIG, "backup": {"to": to, "key_file": secret(box, "key", KEY)}})
    return to


@pytest.mark.advances_clock
@pytest.mark.parametrize("how", ["repair", "claim"])
def test_a_reverted_machine_knows_the_readers_of_a_campaign_or_refuses(box, how):
    to, campaign, data = start_with_backups(box), Campaign(box, "spring"), box.config["data_dir"]
    people = campaign.people(30)
    campaign.save(people[:10])
    campaign.send()
    box.queue_empty()
    campaign.cli.ok("backup", "now")
    box.stop()
    subprocess.run(["cp", "-a", data, f"{data}.snapshot"], check=True)
    box.start()
    campaign.save(people[:20])
    campaign.send()
    box.queue_empty()
    wait_stored(to)
    box.stop()
    shutil.rmtree(data)
    os.rename(f"{data}.snapshot", data)
    box.start()
    wait_until(lambda: "node_fenced" in str(box.api.get("/api/v1/status")["problems"]), 60, "the fence")
    wait_until(lambda: campaign.run("--dry-run").returncode == 4, 60, "the refusal before the repair")
    campaign.cli.ok("backup", *{"repair": ["repair"], "claim": ["now", "--claim"]}[how])
    campaign.save(people)
    if how == "repair":
        assert campaign.send() == {"already": 20, "good": 10, "queued": 10}
        return
    wait_until(lambda: "node_fenced" not in str(box.api.get("/api/v1/status")["problems"]), 60, "the claim")
    assert "--allow-duplicates" in campaign.run().stderr and not box.messages()
    assert campaign.send("--allow-duplicates") == {"already": 10, "good": 20, "queued": 20}
    campaign.name = "summer"
    assert campaign.send() == {"good": 30, "queued": 30}


@pytest.mark.advances_clock
def test_readers_go_with_their_tenant_and_come_back_with_it(box):
    to, campaign, customers = start_with_backups(box), Campaign(box, "spring"), Customers(box.api)
    customers.add_tenant("shop")
    customers.verified_domain("shop", "src.example", box.dns)
    people = campaign.people(12)
    campaign.cli.ok("backup", "now")
    campaign.save(people)
    campaign.send("--tenant", "shop")
    box.queue_empty()
    campaign.cli.ok("tenant", "delete", "shop", "--cascade", "--yes")
    wait_until(lambda: not customers.list("tenants", state="deleted"), 120, "the removal")
    assert campaign.send("--tenant", "shop", "--new-name", "--dry-run") == {"good": 12}
    wait_stored(to)
    campaign.cli.ok("backup", "undo", "--since", "1h")
    assert campaign.send("--tenant", "shop") == {"already": 12}


@pytest.fixture
def boxes():
    old, new = Cluster("journal", CONFIG), Box("restored", CONFIG)
    yield old, new
    old.close()
    new.close()


def test_absent_storage_and_new_leaders_leave_no_gap(boxes):
    c, new = boxes
    to, refused = f"{c.dir}/storage", {"done", "kept", "lost", "gone"}
    os.mkdir(to)
    backup = {"to": to, "key_file": secret(c, "key", KEY)}
    c.sink.rules["rcpt"] = lambda _, rcpt: "450 4.2.2 full" if rcpt[:4] in refused else None
    c.start(config={"backup": backup})
    cli, customers = Cli(c), Customers(c)
    revoked = customers.add_tenant("shop")["credentials"][0]["id"]
    done, kept = send(c, "done"), send(c, "kept")
    cli.ok("dest", "suspend", "before.example")
    cli.ok("backup", "now")

    os.rename(to, to + ".away")
    refused.remove("done")
    lost, fast = send(c, "lost"), send(c, "fast")
    send(c, "gone", 1)
    wait_until(
        lambda: cli.run("msg", "retry", *done.values()) and all(c.sink.all(r) for r in done | fast),
        60,
        "mail moves",
        poll=0.5,
    )
    customers.delete("credentials", revoked)
    cli.ok("dest", "resume", "before.example")
    cli.ok("dest", "suspend", "after.example")
    assert to in wait_until(lambda: behind(c), 120, "the operator is told", advance=True)[0]

    leader = c.wait_leaders()[0]
    c.kill(leader)
    c.wait_leaders()
    os.rename(to + ".away", to)
    customers.add_tenant("bank")
    order = customers.do("POST", "erasures", {"address": "gone0@dest.example"})
    c.run(leader)
    c.wait_ready([leader])
    c.wait_spread(advance=True)
    wait_queue(c, kept, lost)
    wait_stored(to)
    wait_until(lambda: not behind(c), 60, "the problem ends", advance=True)
    c.wait_equal()
    for name in c.processes:
        c.kill(name)
    clock.advance(40, step=40)  # or the restore would wait to see whether the cluster still runs

    new.overrides = {**CONFIG, "backup": backup}
    new.write_config()
    restored = Cli(new).run("restore", "--new-cluster", *USER)
    assert restored.returncode == 0 and "GAP" not in restored.stderr, restored.stderr
    listed = Path(re.search(r"/\S+\.jsonl", restored.stderr)[0]).read_text(encoding="utf-8")
    assert {(x["recipient"], x["id"]) for x in map(json.loads, listed.splitlines())} == set(lost.items())
    new.start()
    customers = Customers(new)
    wait_queue(new, kept)

    @holds
    def changes_are_in_force():
        assert {t["name"] for t in customers.list("tenants")} == {"shop", "bank"}
        assert customers.call("GET", f"credentials/{revoked}")[0] == 404
        assert {s["destination"] for s in new.api.get("/api/v1/suspensions")["suspensions"]} == {"*", "after.example"}

    wait_until(
        lambda: customers.get("erasures", order["id"])["state"] == "done", 200, "erased again", poll=1, advance=True
    )
    Cli(new).ok("msg", "retry", "--all", "--yes")
    stays(lambda: not new.sink.all(), 3, "delivery is paused")
    Cli(new).ok("dest", "resume", "*")
    new.queue_empty(60)
    assert all(new.sink.all(r) for r in kept) and len(new.sink.all()) == len(kept)


def test_storage_that_never_answers():
    box = Box("journal-hangs", CONFIG)
    with socket.create_server(("127.0.0.1", 0)) as silent:
        s3 = {
            "endpoint": f"http://127.0.0.1:{silent.getsockname()[1]}",
            "credentials_file": secret(box, "s3", "aws_access_key_id = a\naws_secret_access_key = b\n"),
        }
        try:
            box.start(config={"backup": {"to": "s3://bucket", "key_file": secret(box, "key", KEY), "s3": s3}})
            wait_until(lambda: behind(box), 120, "the operator is told", advance=True)
            box.submit("ann@dest.example")
            box.sink.one("ann@dest.example")
            box.stop()
        finally:
            box.close()


def test_storage_of_another_cluster_gets_nothing():
    box = Box("journal-foreign", CONFIG)
    to = f"{box.dir}/storage"
    os.mkdir(to)
    try:
        box.start(["scheduler"], {"backup": {"to": to, "key_file": secret(box, "key", KEY)}})
        Cli(box).ok("backup", "now")
        wait_until(lambda: os.listdir(f"{to}/journal"), 60, "its own journal", advance=True)
        box.stop()
        shutil.rmtree(f"{box.dir}/data")
        Cli(box).ok("queue", "init")
        box.start(["scheduler"])
        assert "belongs to the cluster" in wait_until(lambda: behind(box), 120, "the operator is told", advance=True)[0]
        assert len(os.listdir(f"{to}/journal")) == 1
    finally:
        box.close()
