"""kill -9 and SIGSTOP at random moments in a cluster under load: nothing that got a 250 is lost, nothing comes twice but what
was between final dot and reply at a deliverer that died; all replicas are equal in the end."""
import os
import signal
import time

import pytest

from harness.cluster import Cluster
from harness.faults import Trial

SOAK = bool(os.environ.get("POSTRIDER_SOAK"))
ROUNDS = 300 if SOAK else 30  # with those of test_kill.py: fifty
SEED = int(os.environ.get("POSTRIDER_SEED", "20261121"))
CONNECTIONS = 8
CONFIG = {"queue": {"shards": 3, "hold_time": "20s", "retry": ["1s", "2s"], "retry_jitter": "10%"},
          "log": {"level": "info"},
          "ingress": {"timeouts": {"commit": "8s"}},
          "limits": [{"destination": "*", "connections": CONNECTIONS, "messages_per_connection": 20}]}


@pytest.fixture
def cluster(request):
    c = Cluster(request.node.name, CONFIG, deliverers=2)
    yield c
    c.close()


@pytest.mark.deadline(7200 if SOAK else 500)
def test_kill_any_role(cluster):
    """While a node returns, an ingress and a deliverer are killed: only the next node has to wait for it."""
    cluster.start()
    cluster.wait_spread()
    t = Trial(cluster, SEED, sessions=8, pause=0)
    nodes = list(cluster.nodes)
    for i in range(ROUNDS):
        victim = (nodes[i // 3 % 3], "ingress", ("deliverer", "deliverer-2")[i // 3 % 2])[i % 3]
        if victim in nodes:
            cluster.wait_ready(nodes)
        t.flows(f"before round {i} ({victim})")
        t.moment()
        if victim.startswith("deliverer"):
            t.kills.append((time.time(), CONNECTIONS))
        cluster.kill(victim)
        if victim in nodes and t.rng.random() < 0.5:
            t.led_by([n for n in nodes if n != victim])
            t.flows(f"without {victim}")
        cluster.run(victim)
    cluster.wait_ready(list(cluster.processes))
    t.judge()


@pytest.mark.deadline(400)
def test_kill_all_nodes_at_once(cluster):
    """All three lose power at once: acknowledged mail is on at least two disks."""
    cluster.start()
    cluster.wait_spread()
    t = Trial(cluster, SEED + 1)
    for i in range(20 if SOAK else 3):
        t.flows(f"before round {i}")
        t.moment()
        for name in cluster.nodes:
            cluster.kill(name)
        for name in cluster.nodes:
            cluster.run(name)
        cluster.wait_ready(list(cluster.nodes))
    t.judge()


@pytest.mark.deadline(400)
def test_stopped_leader_wakes_up_late(cluster):
    """A leader is paused while another takes over. When it continues it notices that, and sends nothing twice."""
    cluster.start()
    cluster.wait_spread()
    t = Trial(cluster, SEED + 2)
    for name in list(cluster.nodes) * (10 if SOAK else 1):
        t.flows(f"before {name} is stopped")
        cluster.processes[name].signal(signal.SIGSTOP)
        t.led_by([n for n in cluster.nodes if n != name])
        t.flows(f"without {name}", 40)
        cluster.processes[name].signal(signal.SIGCONT)
        cluster.wait_ready([name])
    t.judge()
