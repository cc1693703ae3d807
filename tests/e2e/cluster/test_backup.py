"""Encrypted backups of one machine, to a directory and to S3: schedule, retention, failures, and the restore."""

import contextlib
import json
import os
import pathlib
import shutil
import signal
import time

import pytest
from harness import clock, idle
from harness.backups import Seaweed, Stall, in_directory, recovery_key
from harness.cli import Cli
from harness.contents import noise
from harness.customers import Customers
from harness.reload import reload
from harness.manual import lines
from harness.smtp import mail
from harness.wait import wait_until

pytestmark = pytest.mark.machine_time  # the S3 server checks the time of each signature

WAITS = {"queue": {"retry": ["1h"]}, "log": {"level": "info"}, "events": {"enabled": True}}
LAST = "postrider_backup_last_success_timestamp_seconds"


def problem(box, kind="backup_failing"):
    return "".join(p["text"] for p in box.api.get("/api/v1/status")["problems"] if p["kind"] == kind)


def names(cli):
    return [b["name"] for b in cli.json("backup", "list")]


def fails(cli, *words, code=1):
    r = cli.run(*words)
    assert r.returncode == code, r.stderr
    return r.stderr


def lose_disk(box):
    box.stop()
    shutil.rmtree(box.config["data_dir"])


@pytest.mark.deadline(300)
def test_a_directory(box):
    cli, backup = Cli(box), {**in_directory(box.dir), "keep": 2}
    storage = pathlib.Path(backup["to"])
    box.sink.down()
    box.start(config=WAITS)
    assert "backup.to" in fails(cli, "backup", "now", code=4)
    before = box.api.get("/api/v2/status")["health"]
    Customers(box).add_tenant("shop", [{"name": "shop.example"}])
    wait_until(lambda: "secrets export" in problem(box, "master_key_unsaved"), 60)
    assert "exists only on the schedulers" in cli.ok("status")
    assert box.api.get("/api/v2/status")["health"] == before
    assert [
        f["verdict"] for f in json.loads(cli.run("doctor", "-o", "json").stdout) if f["check"] == "master_key_unsaved"
    ] == ["warning"]
    master = cli.ok("secrets", "export").split()[0]
    wait_until(lambda: not problem(box, "master_key_unsaved"), 60)
    cli.ok("secrets", "rotate")
    wait_until(lambda: problem(box, "master_key_unsaved"), 60)

    large = mail(to="large@dest.example", body=noise(1, 6 << 20))  # of several pieces
    kept = {box.submit("large@dest.example", large), box.submit("kept@dest.example")}
    reload(box, {**WAITS, "backup": backup})
    wait_until(
        lambda: box.api.metrics().sum(LAST) and not problem(box, "master_key_unsaved"),
        90,
        "the first backup comes by itself",
        poll=0.2,
    )
    remains = storage / "data/20200101T000000Z/shard-00/CURRENT/0"
    remains.parent.mkdir(parents=True)
    remains.write_text("interrupted")
    assert len(names(cli)) == 1
    made = [cli.json("backup", "now")["name"] for _ in range(2)]
    assert names(cli) == made == sorted(os.listdir(storage / "data"))
    assert "is good" in cli.ok("backup", "verify")
    files = [p for p in storage.rglob("*") if p.is_file()]
    assert not [
        p
        for p in files
        if any(text in p.read_bytes() for text in (master.encode(), b"kept@", b"rocksdb", b"postrider-backup"))
    ]
    assert not os.path.exists(box.config["data_dir"] + "/backup.tmp")

    storage.rename(f"{storage}-away")
    assert "mount it" in fails(cli, "backup", "now")
    wait_until(lambda: "mount it" in problem(box), 60)
    assert box.api.metrics().sum("postrider_backups_total", result="failed") > 0
    os.rename(f"{storage}-away", storage)
    cli.ok("backup", "now")
    made = names(cli)
    wait_until(lambda: not problem(box), 60)

    lose_disk(box)
    cli.ok("queue", "init")
    box.start(config={**WAITS, "backup": backup})
    assert "belongs to the cluster" in fails(cli, "backup", "now"), (
        "an empty cluster must not push the good backups out"
    )
    lose_disk(box)
    assert names(cli) == made
    piece = max((storage / "data" / made[1]).rglob("[1-9]*[0-9]"), key=lambda p: p.stat().st_size)
    piece.write_bytes(piece.read_bytes()[:-1])
    assert "damaged" in fails(cli, "backup", "verify") and "--backup" in fails(cli, "restore", "--new-cluster")
    assert "backup list" in fails(cli, "restore", "--new-cluster", "--backup", "../owner")
    box.write_config({**WAITS, "backup": {**backup, "key_file": recovery_key(box.dir, "other.key")}})
    assert "another recovery key" in fails(cli, "restore", "--new-cluster")
    box.write_config({**WAITS, "backup": backup})
    owner = (storage / "owner").read_bytes()
    cli.ok("restore", "--new-cluster", "--storage", str(storage), "--backup", made[0])
    assert (storage / "owner").read_bytes() == owner, "a rehearsal changes nothing"
    shutil.rmtree(box.config["data_dir"])
    said = cli.run("restore", "--new-cluster", "--backup", made[0])
    assert said.returncode == 0 and "missing" not in said.stderr and "dest resume" in said.stderr, said.stderr
    box.start()
    assert {m["id"] for m in box.messages()} == kept
    assert [k["state"] for k in cli.json("secrets", "status")["keys"]] == ["current", "old"]
    assert cli.json("backup", "now")["name"] > made[1]
    box.sink.up()
    cli.ok("dest", "resume", "*")
    cli.ok("queue", "flush")
    assert box.sink.one("large@dest.example").content.endswith(large[-(5 << 20) :])


def test_the_schedule_and_a_claim(box):
    cli, backup = Cli(box), {**in_directory(box.dir), "every": "1m"}
    box.start(config={**WAITS, "backup": backup})
    first = cli.json("backup", "now")["name"]
    wait_until(lambda: box.api.get("/api/v1/backups")["newest_ms"], 60)
    box.restart("scheduler")
    clock.advance(20)
    wait_until(lambda: len(names(cli)) > 1 or clock.advance(5), 120, "the next one")
    taken = [b["taken_ms"] for b in cli.json("backup", "list")]
    assert taken[1] - taken[0] >= 60000, "a restart does not make one due"
    lose_disk(box)
    cli.ok("queue", "init")
    box.start()
    wait_until(lambda: "--claim" in problem(box), 60)
    cli.ok("backup", "now", "--claim")
    wait_until(lambda: not problem(box), 60)
    assert names(cli)[0] == first


@pytest.fixture
def weed(box):
    with contextlib.closing(Seaweed(box.dir)) as server:
        server.wait_ready()
        yield server


@pytest.mark.deadline(300)
def test_s3(box, weed):
    cli = Cli(box)
    with contextlib.closing(Stall(weed.port)) as stall:
        box.start(config={**WAITS, "backup": {**weed.settings(box.dir, stall.port), "keep": 1}})
        Customers(box).add_tenant("shop", [{"name": "shop.example"}])
        cli.ok("dest", "suspend", "other.example")
        kept = box.submit("large@other.example", mail(to="large@other.example", body=noise(1, 5 << 20)))
        cli.ok("backup", "now")
        good = [cli.json("backup", "now")["name"]]
        assert names(cli) == good

        stall.at = b"/shard-00/"
        cli.ok("backup", "now", "--no-wait")
        assert stall.hangs.wait(60)
        box.submit("meanwhile@dest.example")
        box.sink.one("meanwhile@dest.example")
        wait_until(
            lambda: box.api.metrics().sum("postrider_backup_running") and box.api.get("/api/v1/backups")["bytes"], 60
        )
        assert len({name.split("/")[3] for name in weed.names("one/two/data/")}) == 2 and names(cli) == good
        assert not problem(box)
        clock.set(time.time() + 13 * 3600)
        wait_until(lambda: problem(box), 60, "the newest is too old")
        clock.set(time.time() - 13 * 3600)
        (upload,) = idle.children(box.processes["scheduler"].pid)
        os.kill(upload, signal.SIGKILL)
        stall.at = None
        wait_until(lambda: "signal 9" in problem(box), 60)
        assert good[0] in {name.split("/")[3] for name in weed.names("one/two/data/")} <= set(names(cli))

        right = weed.credentials.read_text()
        weed.credentials.write_text(right.replace(weed.secret, "0" * 40))
        assert "403 SignatureDoesNotMatch" in fails(cli, "backup", "now")
        weed.credentials.write_text(right)
        cli.ok("backup", "now")
        wait_until(lambda: not problem(box), 60)
        assert weed.secret not in box.log("scheduler").text()

        stall.hangs.clear()
        stall.at = b" HTTP/1.1"
        cli.ok("backup", "now", "--no-wait")
        assert stall.hangs.wait(60)
        assert box.processes["scheduler"].stop() == 0
        stall.at = None

        lose_disk(box)
        # the manifest is on the second page
        assert weed.curl("/one/two/backups/0[0001-1001]", "-X", "PUT", "-d", "").returncode == 0
        assert "is good" in cli.ok("backup", "verify")
        cli.ok("restore", "--new-cluster")
        box.start()
        assert kept in {m["id"] for m in box.messages()}
        cli.ok("secrets", "status")
        box.stop()


@pytest.mark.parametrize("locked", [False, True], ids=["versioning", "object_lock"])
@pytest.mark.deadline(300)
def test_a_restore_finds_what_the_bucket_has_kept(box, locked):
    cli = Cli(box)
    with contextlib.closing(Seaweed(box.dir)) as weed:
        weed.wait_ready("-H", f"x-amz-bucket-object-lock-enabled: {str(locked).lower()}")
        query, xml = "?versioning=", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
        if locked:
            query = "?object-lock="
            xml = (
                "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention>"
                "<Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>"
            )
        assert weed.curl(query, "-X", "PUT", "-H", "Content-Type: application/xml", "-d", xml).returncode == 0
        box.start(config={"queue": {"shards": 1}, "backup": {**weed.settings(box.dir), "keep": 2}})
        cli.ok("dest", "suspend", "dest.example")
        waiting = box.submit()
        kept = [cli.json("backup", "now")["name"] for _ in range(3)][1:]
        cli.ok("suppress", "add", "gone@dest.example")
        box.stop()
        shutil.rmtree(f"{box.dir}/data")
        if locked:
            manifest = f"one/two/backups/{kept[-1]}"
            version = weed.curl(f"/{manifest}", "-o", os.devnull, "-w", "%header{x-amz-version-id}").stdout
            assert version and weed.curl(f"/{manifest}?versionId={version}", "-X", "DELETE").returncode != 0

        for deleted in ("journal/", f"data/{kept[-1]}/shard", f"backups/{kept[-1]}", ""):
            assert "undelete" not in cli.run("restore", "--dry-run").stderr
            for name in weed.names(f"one/two/{deleted}") * 2:
                assert weed.curl(f"/{name}", "-X", "DELETE").returncode == 0
            assert "backup undelete" in cli.run("restore", "--dry-run").stderr, deleted
            for line in lines("backup.md", "backup undelete"):
                cli.ok(*line.split()[1:])
        assert names(cli) == kept
        cli.ok("restore", "--new-cluster")
        box.start(["scheduler"])
        assert [m["id"] for m in box.messages()] == [waiting] and "gone@" in cli.ok("suppress", "list")
