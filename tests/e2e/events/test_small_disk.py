"""A volume that is too small for the event log, and one that is full at the start."""

import os
import shutil
import signal

import pytest

from harness import power
from harness.inject import Api, new_token
from harness.ports import free_port
from harness.reload import reload
from harness.wait import wait_until

pytestmark = pytest.mark.skipif(bool(power.why_not()), reason=power.why_not() or "-")
LOW = 64 << 20
QUEUE = {"shards": 1, "snapshot": "2MiB", "trailing": "1MiB", "free_space": {"low": "64MiB", "floor": "16MiB"}}


@pytest.fixture
def disk(box):
    d = power.Disk(box.dir, megabytes=300)
    yield d.path
    for p in box.processes.values():
        p.kill()
    d.close()


def leave_free(disk, size):
    with open(f"{disk}/filler", "wb") as f:
        os.posix_fallocate(f.fileno(), 0, shutil.disk_usage(disk).free - size)


def test_an_archive_is_deleted_only_for_the_room_that_the_queue_needs(box, disk):
    def closed():
        return sorted(name for name in os.listdir(f"{disk}/events") if name.startswith("archive-"))

    def consumer():
        return box.api.get("/api/v2/consumers")["consumers"][0]

    def assert_waits():
        failures = consumer()["failures"]
        box.submit()
        wait_until(lambda: consumer()["failures"] > failures, advance=True)
        assert closed() == files

    os.mkdir(f"{disk}/events")
    files = [f"archive-20200101T000000{i:03}Z.jsonl.gz" for i in range(120)]
    for name in files:
        with open(f"{disk}/events/{name}", "wb") as f:
            os.posix_fallocate(f.fileno(), 0, 200 << 10)
    archive = {"name": "archive", "type": "file"}
    box.start(config={"data_dir": disk, "queue": QUEUE, "events": {"consumers": [archive]}})
    box.submit()
    wait_until(lambda: os.path.exists(f"{disk}/events/archive.jsonl"))
    leave_free(disk, LOW + (4 << 20))  # all files together would not be enough
    assert_waits()

    reload(box, {"events": {"yield_to_mail": False}})
    os.truncate(f"{disk}/filler", os.path.getsize(f"{disk}/filler") - (22 << 20))
    assert_waits()

    reload(box, {"events": {"yield_to_mail": True}})
    box.log("scheduler").wait("problem", kind="events_dropped")
    wait_until(lambda: consumer()["behind"] == 0, advance=True)
    assert 0 < len(closed()) < len(files) and closed() == files[-len(closed()) :]


@pytest.mark.deadline(300)
def test_events_give_way_to_mail(box, disk):
    client = Api(free_port(), new_token(box, "shop"))
    away = {"url": f"http://127.0.0.1:{free_port()}/", "secret": "a secret of this test only"}
    config = {
        "data_dir": disk,
        "queue": QUEUE,
        "log": {"level": "info"},
        "routes": [{"domain": "*", "via": "discard"}],
        "ingress": {"http": {"address": f"127.0.0.1:{client.port}", "tokens": f"{box.dir}/tokens"}},
        "events": {"yield_to_mail": False, "consumers": [{"name": "away", "type": "webhook", "webhook": away}]},
    }
    box.start(config=config)

    def send(n):
        to = [{"to": f"u{i}@dest.example", "metadata": {"basket": os.urandom(5900).hex()}} for i in range(n)]
        return client.post({"from": "shop@src.example", "subject": "Hello", "text": "Hi", "recipients": to})[0] == 200

    def kept():
        return box.api.get("/api/v2/balance")["shards"][0]["bytes"]

    wait_until(lambda: send(100) and kept() > 40 << 20, 120)
    box.queue_empty()
    leave_free(disk, LOW - (8 << 20))
    wait_until(lambda: not send(1), poll=0.2)
    assert kept() > 40 << 20

    box.write_config({"events": {"yield_to_mail": True}})
    box.processes["scheduler"].signal(signal.SIGHUP)
    wait_until(lambda: send(1), 90, "mail is accepted again", poll=0.5)
    assert 8 << 20 < kept() < 40 << 20
    box.log("scheduler").wait("problem", kind="events_dropped", subject="away")


def test_start_on_a_full_disk(box, disk):
    box.start(["scheduler"], {"data_dir": disk, "queue": {**QUEUE, "shards": 4}})
    scheduler = box.processes["scheduler"]
    assert scheduler.stop() == 0
    for size in (0, 64 << 10, 8 << 20):
        leave_free(disk, size)
        scheduler.start()
        assert scheduler.popen.wait(30) == 1
    assert len(scheduler.log.events("disk_floor")) == 3
    os.unlink(f"{disk}/filler")
    box.start(["scheduler"])
