"""Retention purges what it has deleted itself, and makes nobody else's mistake permanent."""

import contextlib
import shutil
import time
from pathlib import Path

import pytest
from harness import clock
from harness.backups import in_directory
from harness.bucket import Bucket, error
from harness.cli import Cli


@pytest.fixture
def bucket():
    with contextlib.closing(Bucket()) as server:
        yield server


def start(box, backup, keep):
    box.start(["scheduler"], {"queue": {"shards": 1}, "backup": {**backup, "keep": keep}})


def back_up(box):
    return Cli(box).json("backup", "now")["name"]


def restart_later(box):
    """By then the journal is old enough to be deleted."""
    box.stop()
    clock.set(time.time() + 7200)
    box.start(["scheduler"])


@pytest.mark.parametrize("emptied", ["", "backups/", "data/", "journal/", ("backups/", "data/")], ids=str)
def test_a_mistaken_deletion_can_be_undone(box, bucket, emptied):
    start(box, bucket.settings(box.dir), keep=2)
    first = back_up(box)
    Cli(box).ok("suppress", "add", "gone@dest.example")
    restart_later(box)
    before = bucket.version_ids(first) | bucket.version_ids("journal/")
    hidden = {bucket.versions[key][-1].id for key in list(bucket.versions) if key.startswith(emptied)} & before
    markers = bucket.empty(emptied)
    back_up(box)
    assert hidden | {id_ for id_ in before if emptied != "journal/"} <= bucket.version_ids("")
    bucket.remove_versions(markers)
    Cli(box).ok("backup", "verify", first)

    bucket.empty(emptied)
    for _ in range(2):
        back_up(box)
    assert hidden <= bucket.version_ids(""), "also beyond backup.keep"


@pytest.mark.parametrize("refused", ["/backups/", "/data/", "/journal/", "versionId", "/retired/"])
def test_an_interrupted_deletion_is_finished_after_a_restart(box, bucket, refused):
    start(box, bucket.settings(box.dir), keep=1)
    first = back_up(box)
    Cli(box).ok("suppress", "add", "gone@dest.example")
    back_up(box)
    assert not bucket.version_ids(first)
    old = bucket.version_ids("/") - bucket.version_ids("master-keys/")
    restart_later(box)
    bucket.fault = lambda r: r.command == "DELETE" and refused in r.path and error(403, "AccessDenied")
    back_up(box)
    assert bucket.version_ids("retired/")
    box.restart("scheduler", kill=True)
    bucket.fault = lambda _: None
    back_up(box)
    assert not old & bucket.version_ids("") and not bucket.version_ids("retired/")


def test_failed_uploads_leave_no_versions(box, bucket):
    start(box, bucket.settings(box.dir), keep=7)
    first = back_up(box)
    for refused in (("/backups/",), ("/backups/", "/retired/")):
        bucket.fault = lambda r, paths=refused: r.path.startswith(paths) and r.command == "PUT" and error(403, "No")
        assert Cli(box).run("backup", "now").returncode == 1
    bucket.fault = lambda _: None
    restart_later(box)
    last = back_up(box)
    assert bucket.version_ids("data/") == bucket.version_ids(f"data/{first}") | bucket.version_ids(f"data/{last}")


def test_only_intact_backups_count_in_a_directory(box):
    backup = in_directory(box.dir)
    storage = Path(backup["to"])
    start(box, backup, keep=2)
    first, broken = back_up(box), back_up(box)
    shutil.rmtree(storage / "data" / broken / "shard-00")
    back_up(box)
    Cli(box).ok("backup", "verify", first)

    (storage / "backups").rename(storage / "moved")
    kept = [back_up(box)]
    shutil.copy(storage / "moved" / first, storage / "backups")
    Cli(box).ok("backup", "verify", first)
    kept.append(back_up(box))
    assert sorted(path.name for path in storage.glob("data/*")) == kept
