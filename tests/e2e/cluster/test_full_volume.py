"""The volume fills while a host is down, and empties when it is back: new mail is soon accepted again, and no process stops
meanwhile."""
import os

import pytest

from harness import power
from harness.smtp import mail, stuff
from harness.wait import wait_until

FLOOR = 60 << 20
CONFIG = {"queue": {"shards": 1, "retry": ["1s"], "retry_jitter": "0%", "memtable": "16MiB", "snapshot": "8MiB", "delay_warning": "0s",
                    "compression": False, "free_space": {"low": "140MiB", "floor": f"{FLOOR >> 20}MiB"}},
          "log": {"level": "info"},
          "limits": [{"destination": "*", "connections": 8}]}

pytestmark = pytest.mark.skipif(bool(power.why_not()), reason=power.why_not() or "-")


@pytest.fixture
def disk(box):
    d = power.Disk(box.dir, megabytes=420)
    yield d
    for p in box.processes.values():
        p.kill()
    d.close()


def fill(box, content):
    """Sends mail until the volume is full; returns the number of accepted messages."""
    n = 0
    with box.smtp(timeout=60) as c:
        while True:
            reply = c.cmd("MAIL FROM:<sender@src.example>")
            if reply.code == 250:
                c.expect("RCPT TO:<user@dest.example>", 250)
                reply = c.cmd("DATA")  # the space may run out at any command
            if reply.code == 354:
                c.send(stuff(content))
                reply = c.reply()
            if reply.code != 250:
                assert reply.code == 452, reply
                return n
            n += 1


@pytest.mark.deadline(300)
def test_it_empties_by_itself(box, disk):
    away = {"destination": "dest.example", "reason": "the host is away"}
    box.start(config={**CONFIG, "data_dir": disk.path})
    box.api.post("/api/v1/suspensions", {"action": "suspend", **away})
    taken = fill(box, mail(body="".join(f"{i:077}\r\n" for i in range(13000))))  # 1 MB each
    assert taken > 50
    box.api.post("/api/v1/suspensions", {"action": "resume", **away})
    free = []

    def empty():
        s = os.statvfs(disk.path)
        free.append(s.f_bavail * s.f_frsize)
        return not box.messages()

    def admits():
        with box.smtp() as c:  # the ingress hears of it a moment after the scheduler
            return c.cmd("MAIL FROM:<sender@src.example>") == 250

    wait_until(empty, 150, "all of it leaves")
    wait_until(lambda: box.api.get("/api/v1/status")["admission"] == 0 and admits(), 60, "new mail is taken")
    box.submit("last@dest.example")
    assert min(free) > FLOOR, f"{min(free) >> 20} MiB were left"
