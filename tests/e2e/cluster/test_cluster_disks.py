"""What happens to disks: power cuts of one node and of all, for real; a full volume; a flipped bit in the log; and a rolling
restart. Each node has a file system of its own."""
import glob
import os

import pytest

from harness import power
from harness.cluster import Cluster
from harness.faults import Trial
from harness.wait import wait_until

SOAK = bool(os.environ.get("POSTRIDER_SOAK"))
ROUNDS = 100 if SOAK else 10
SEED = int(os.environ.get("POSTRIDER_SEED", "20261121"))
NAMES = ["queue-1", "queue-2", "queue-3"]
CONFIG = {"queue": {"shards": 2, "hold_time": "20s", "retry": ["1s", "2s"], "retry_jitter": "10%",
                    "free_space": {"low": "96MiB", "floor": "32MiB"}},
          "log": {"level": "info"},
          "ingress": {"timeouts": {"commit": "8s"}},
          "limits": [{"destination": "*", "connections": 8, "messages_per_connection": 20}]}

pytestmark = pytest.mark.skipif(bool(power.why_not()), reason=power.why_not() or "-")


@pytest.fixture
def cluster(request):
    c = Cluster(request.node.name, CONFIG)
    disks = {}
    try:
        for name in NAMES:
            disks[name] = power.Disk(c.dir, "disk-" + name, 512)
        c.disks = {n: d.path for n, d in disks.items()}
        c.volumes = disks
        yield c
        c.stop()
    finally:
        for p in c.processes.values():
            p.kill()
        for d in disks.values():
            d.close()
        c.close()


def cut(c, names):
    """These nodes lose their power at the same moment, and get it back."""
    for n in names:
        c.volumes[n].cut()  # all of them first: nothing may be flushed in between
    for n in names:
        c.kill(n)
    for n in names:
        c.volumes[n].unmount()
        c.volumes[n].mount()
        c.run(n)


@pytest.mark.deadline(3600 if SOAK else 400)
def test_power_cuts(cluster):
    """Cuts the power of one node, and every other time of all three: acknowledged mail was synced on at least two disks."""
    cluster.start()
    cluster.wait_spread()
    t = Trial(cluster, SEED)
    for i in range(ROUNDS):
        names = NAMES if i % 2 else [t.rng.choice(NAMES)]
        t.flows(f"before round {i}")
        t.moment()
        cut(cluster, names)
        cluster.wait_ready(NAMES)
    t.judge()


def fill(path, left=24 << 20):
    """Below what the node wants for itself (free_space.floor); returns the file that holds the rest."""
    name = os.path.join(path, "filler")
    free = os.statvfs(path)
    with open(name, "wb") as f:
        os.posix_fallocate(f.fileno(), 0, free.f_bavail * free.f_frsize - left)
    return name


def full_disk(t, name):
    """The node stops in order before its disk is full; the others deliver the mail; with free space it works as before."""
    c = t.cluster
    filler = fill(c.volumes[name].path)
    t.flows(f"while the disk of {name} is full", 40)
    wait_until(lambda: not c.nodes[name].running(), 60, f"{name} has stopped")
    assert c.nodes[name].popen.returncode == 0, c.log(name).tail()
    os.unlink(filler)
    c.run(name)
    c.wait_ready([name])


def flipped_bit(t, name):
    """The next start finds and refuses it: the node gets a new disk, and all data from the others."""
    c = t.cluster
    c.kill(name)
    used = {}
    for path in glob.glob(os.path.join(c.data_of(name), "queue", "shard-00", "log", "log-*")):
        with open(path, "rb") as f:
            used[path] = len(f.read().rstrip(b"\0"))
    path = max(used, key=used.get)
    at = t.rng.randrange(used[path] // 4, used[path] // 2)  # never in the last write, which may be torn
    with open(path, "r+b") as f:
        f.seek(at)
        byte = f.read(1)[0]
        f.seek(at)
        f.write(bytes([byte ^ (1 << t.rng.randrange(8))]))
    c.run(name)
    wait_until(lambda: not c.nodes[name].running(), 60, "a damaged log is refused")
    assert c.nodes[name].popen.returncode not in (0, 99), c.log(name).tail()
    assert os.path.basename(path) in c.log(name).text()
    t.flows(f"without {name}")
    c.wipe(name)
    c.run(name)
    wait_until(lambda: c.edit("replace", name), 60, f"{name} is replaced")
    c.wait_ready([name])


def rolling_restart(t):
    """Restarts one node after the other, as an upgrade does, and none while the cluster could not lose another one."""
    c = t.cluster
    for name in NAMES:
        wait_until(lambda: all(c.cluster(n)["quorum_plus_one"] and c.cluster(n)["ready"] for n in NAMES), 90,
                   "one more may be missing")
        t.flows(f"before {name} is restarted")
        assert c.nodes[name].stop() == 0
        t.flows(f"without {name}")
        c.run(name)
        c.wait_ready([name])


@pytest.mark.deadline(400)
def test_full_disk_flipped_bit_rolling_restart(cluster):
    cluster.start()
    cluster.wait_spread()
    t = Trial(cluster, SEED + 1)
    t.flows("at first", 50)
    full_disk(t, "queue-1")
    flipped_bit(t, "queue-2")
    rolling_restart(t)
    t.judge()
