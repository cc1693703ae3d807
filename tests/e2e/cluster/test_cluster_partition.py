"""Real partitions between three nodes under load: whoever cannot reach a majority acknowledges nothing, the others go on, and
after healing all are the same."""
import os
import signal

import pytest

from harness import netns
from harness.cluster import Cluster
from harness.faults import Trial
from harness.load import ACCEPTED

SOAK = bool(os.environ.get("POSTRIDER_SOAK"))
SEED = int(os.environ.get("POSTRIDER_SEED", "20261121"))
NAMES = ["queue-1", "queue-2", "queue-3"]
CONFIG = {"queue": {"shards": 3, "hold_time": "20s", "retry": ["1s", "2s"], "retry_jitter": "10%"},
          "log": {"level": "info"},
          "ingress": {"timeouts": {"commit": "8s"}},
          "limits": [{"destination": "*", "connections": 8, "messages_per_connection": 20}]}


@pytest.fixture
def cluster(request):
    why = netns.why_not()
    if why:
        pytest.skip(why)
    network = netns.Network(NAMES)
    try:
        c = Cluster(request.node.name, CONFIG, keys=True, network=network)
        try:
            c.allow(c.new_key("ingress", "edge-1", "roles"))
            c.allow(c.new_key("deliverer", "out-1", "roles"))
            yield c
        finally:
            network.heal()
            c.close()
    finally:
        network.close()


def others(name):
    return [n for n in NAMES if n != name]


def alone(t, name):
    """Cut off from the other nodes only: ingress and deliverer still reach a leader without followers."""
    t.cluster.network.split([name], others(name))
    t.led_by(others(name))
    t.flows(f"while {name} is alone", 30)


def unplugged(t, name):
    """Cut off from everything."""
    t.cluster.network.unplug(name)
    t.led_by(others(name))
    t.flows(f"while {name} is unplugged", 30)


def mute(t, name):
    """The node hears the others, but they do not hear it."""
    for n in others(name):
        t.cluster.network.cut(name, n)
    t.led_by(others(name))
    t.flows(f"while {name} is mute")


def deaf(t, name):
    """The others hear the node, but it does not hear them: a leader without answers steps down."""
    for n in others(name):
        t.cluster.network.cut(n, name)
    t.led_by(others(name))
    t.flows(f"while {name} is deaf")


def bridge(t, name):
    """Only this node still hears both others: it need not take over, but the cluster must keep a leader."""
    a, b = others(name)
    t.cluster.network.split([a], [b])
    t.flows(f"with {name} between two halves", 30, 120)


@pytest.mark.deadline(2400 if SOAK else 400)
def test_partitions(cluster):
    cluster.start()
    cluster.wait_spread()
    t = Trial(cluster, SEED)
    for i, cut in enumerate((alone, mute, deaf, unplugged, bridge) * (10 if SOAK else 1)):
        t.flows("before the cut")
        t.moment()
        cut(t, NAMES[i % 3])
        cluster.network.heal()
        cluster.wait_ready(NAMES)
    t.judge()


@pytest.mark.deadline(1200 if SOAK else 400)
def test_pause_write_cut_resume(cluster):
    """A node that stands still misses what is written; one that has it is cut off; then the first comes back, and a majority of
    one that knows and one that does not must end with all of it."""
    cluster.start()
    cluster.wait_spread()
    t = Trial(cluster, SEED + 1)
    for i in range(10 if SOAK else 2):
        a, b, c = (NAMES[(i + k) % 3] for k in range(3))
        t.flows("before")
        cluster.processes[a].signal(signal.SIGSTOP)
        t.led_by([b, c])
        t.flows(f"without {a}", 60)
        cluster.network.unplug(b)
        before = t.load.books.count(ACCEPTED)
        cluster.processes[a].signal(signal.SIGCONT)  # only c has what was written meanwhile: a must not lead before it has, too
        t.led_by([a, c])
        t.flows(f"with {a} and {c}", 30)
        assert t.load.books.count(ACCEPTED) >= before + 30
        cluster.kill(b)
        cluster.network.heal()
        cluster.run(b)
        cluster.wait_ready(NAMES)
    t.judge()
