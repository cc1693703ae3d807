"""Power cuts of the whole machine under load, for real: the file system stops taking writes from one moment to the next, then
every process dies, then the disk is mounted again. What got its 250 is still there."""
import os
import random
import time

import pytest

from harness import power
from harness.contents import wait_compressed
from harness.load import ACCEPTED, Load
from harness.oracle import Oracle, in_flight
from harness.wait import wait_until

SOAK = bool(os.environ.get("POSTRIDER_SOAK"))
ROUNDS = 100 if SOAK else 10
SEED = int(os.environ.get("POSTRIDER_SEED", "20261121"))
CONFIG = {"queue": {"hold_time": "20s", "retry": ["1s", "2s"], "retry_jitter": "10%",
                    "free_space": {"low": "96MiB", "floor": "32MiB"}},
          "log": {"level": "info"},
          "ingress": {"timeouts": {"commit": "5s"}},
          "limits": [{"destination": "*", "connections": 8, "messages_per_connection": 20}]}

pytestmark = pytest.mark.skipif(bool(power.why_not()), reason=power.why_not() or "-")


@pytest.fixture
def disk(box):
    d = power.Disk(box.dir)
    yield d
    for p in box.processes.values():
        p.kill()
    d.close()


def queued(box):
    page = box.api.get("/api/v1/messages", limit=1000)
    yield from page["messages"]
    while page["next"]:
        page = box.api.get("/api/v1/messages", limit=1000, cursor=page["next"])
        yield from page["messages"]


def test_the_cut_is_real(disk):
    """Tests the harness: synced data survives the power cut, data that was only written does not."""
    with open(os.path.join(disk.path, "synced"), "wb") as f:
        f.write(b"kept")
        f.flush()
        os.fsync(f.fileno())
    fd = os.open(disk.path, os.O_RDONLY)
    os.fsync(fd)
    os.close(fd)
    with open(os.path.join(disk.path, "written"), "wb") as f:
        f.write(b"lost")
        f.flush()
        disk.cut()
    disk.unmount()
    disk.mount()
    assert os.listdir(disk.path).count("synced") == 1
    with open(os.path.join(disk.path, "synced"), "rb") as f:
        assert f.read() == b"kept"
    assert "written" not in os.listdir(disk.path)


@pytest.mark.deadline(2400 if SOAK else 400)
def test_power_cuts_lose_nothing(box, disk):
    """The deliverer's journal is not synced, so a cut may repeat mail, but only mail whose result was not stored."""
    rng = random.Random(SEED)
    print("seed", SEED)
    box.start(config={**CONFIG, "data_dir": os.path.join(disk.path, "data")})
    load = Load(box.address, sessions=8, seed=SEED, pause=0.005, attachments=True).start()
    leased = []
    for i in range(ROUNDS):
        done = load.books.count(ACCEPTED)
        wait_until(lambda: load.books.count(ACCEPTED) >= done + 20, 60, f"mail flows before round {i}")
        moment = time.monotonic() + rng.uniform(0, 0.5)
        wait_until(lambda: time.monotonic() >= moment, 5, poll=0.001)
        finished = {t.sender for t in box.sink.all()} - {m["sender"] for m in queued(box)}
        disk.cut()  # first, so that nothing is flushed in between
        for p in box.processes.values():
            p.kill()
        disk.unmount()
        disk.mount()
        box.processes["scheduler"].start()
        box.wait_ready(["scheduler"])
        assert not finished & {m["sender"] for m in queued(box)}
        leased += in_flight(box)
        for role in ("ingress", "deliverer"):
            box.processes[role].start()
        box.wait_ready()
    wait_compressed(box)
    books = load.stop()
    box.wait_ready()
    wait_until(lambda: not box.messages(), 120, lambda: f"queue empties, has {box.messages()[:5]}")
    wrong = Oracle(books, box.sink.all(), leased=leased).check()
    assert books.count(ACCEPTED) > 20 * ROUNDS
    assert not wrong, "\n".join(wrong[:20]) + f"\n({len(wrong)} in all, seed {SEED})"
