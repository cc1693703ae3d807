"""Lanes between the daemons over connections that break: what was under way is lost with them, and nothing of it may be
missing, come twice, or wait for long."""
import os
import time

import pytest
import yaml

from harness import clock
from harness.box import Plain, merge
from harness.load import Load
from harness.oracle import Oracle
from harness.ports import free_port
from harness.relay import Relay
from harness.wait import wait_until

# Longer than any wait below: nothing here may need the hold time or a retry to come right.
CONFIG = {"queue": {"hold_time": "15m", "retry": ["1h"]},
          "ingress": {"timeouts": {"commit": "60s"}},
          "log": {"level": "info"},
          "limits": [{"destination": "*", "connections": 8, "messages_per_connection": 20}]}


@pytest.fixture
def relayed(box):
    """The box with relays between the scheduler and the others; box.relays: control, bulk."""
    ports = [free_port(), free_port()]
    box.relays = [Relay(p) for p in ports]
    bus = lambda a, b: {"bus": {"address": f"tcp://127.0.0.1:{a}", "bulk_address": f"tcp://127.0.0.1:{b}"}}
    box.overrides = merge(CONFIG, bus(*ports))
    config = box.write_config()
    path = os.path.join(box.dir, "lanes.yaml")
    with open(path, "w", encoding="utf-8") as f:
        yaml.dump(merge(config, bus(*(r.port for r in box.relays))), f, Plain, sort_keys=False)
    for role in ("ingress", "deliverer"):
        argv = box.processes[role].argv
        argv[argv.index(box.config_path)] = path
    box.start()
    yield box
    for r in box.relays:
        r.close()


def judge(box, load):
    books = load.stop()
    box.wait_ready()
    wait_until(lambda: not box.messages(), 60, lambda: f"queue empties, has {box.messages()[:5]}")
    wrong = Oracle(books, box.sink.all()).check()
    assert not wrong, "\n".join(wrong[:20]) + f"\n({len(wrong)} in all)"


def flows(load, n=25, timeout=60):
    done = load.books.count("accepted")
    wait_until(lambda: load.books.count("accepted") >= done + n, timeout, "mail flows")


@pytest.mark.deadline(300)
def test_resets_lose_nothing(relayed):
    """Connections are reset at random moments, and come back within the silence both sides allow."""
    box = relayed
    load = Load(box.address, sessions=8, seed=7).start()
    for i in range(12):
        flows(load)
        moment = time.monotonic() + 0.02 * (i % 5)
        wait_until(lambda: time.monotonic() >= moment, 5, poll=0.001)
        assert box.relays[0].cut() > 0
        if i % 3 == 0:
            box.relays[1].cut()
    judge(box, load)


@pytest.mark.deadline(240)
def test_lost_job_is_missed(relayed):
    """A job is lost with a connection that is back at once, when nobody had anything to say meanwhile: the lane sees that a
    frame is missing, and says what it has."""
    box = relayed
    relay = box.relays[0]
    for i in range(8):
        # The lane has slots afterwards.
        box.submit(f"before{i}@dest.example")
        box.sink.one(f"before{i}@dest.example", timeout=20)
        relay.cut_at = f"once{i}@dest.example".encode()
        box.submit(f"once{i}@dest.example")
        box.sink.one(f"once{i}@dest.example", timeout=60)
        assert relay.cut_at is None, "the job was not lost"
    box.queue_empty()
    assert len(box.sink.all()) == 16


@pytest.mark.deadline(300)
@pytest.mark.parametrize("way", ["up", "down"])
def test_one_way_silence(relayed, way):
    """For some time one side does not hear the other; afterwards everything works as before."""
    box = relayed
    load = Load(box.address, sessions=6, seed=11, pause=0.01).start()
    for _ in range(2):
        flows(load)
        box.relays[0].swallow = way
        clock.advance(5.6)  # the node gives a lane up after five seconds, lanes a node after three or four
        # The relay has dropped bytes in the middle, so the connection can no longer be used.
        box.relays[0].cut()
        box.relays[0].swallow = None
        flows(load)
    judge(box, load)
