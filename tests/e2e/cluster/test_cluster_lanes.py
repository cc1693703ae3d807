"""Ingress and deliverers with three scheduler nodes: whichever of them dies or is stopped, nothing that got a 250 is lost, and
nothing comes twice but what was between final dot and reply at a deliverer that died."""
import os
import random
import signal
import time

import pytest

from harness.cluster import Cluster
from harness.load import ACCEPTED, UNKNOWN, Load
from harness.oracle import Oracle, in_flight
from harness.sink import Slow
from harness.wait import wait_until

SEED = int(os.environ.get("POSTRIDER_SEED", "20261121"))
ROUNDS = 60 if os.environ.get("POSTRIDER_SOAK") else 8
CONNECTIONS = 8
CONFIG = {"queue": {"shards": 3, "hold_time": "20s", "retry": ["1s", "2s"], "retry_jitter": "10%"},
          "log": {"level": "info"},
          "ingress": {"timeouts": {"commit": "20s"}},
          "limits": [{"destination": "*", "connections": CONNECTIONS, "messages_per_connection": 20}]}

pytestmark = pytest.mark.deadline(420)


@pytest.fixture
def cluster(request):
    c = Cluster(request.node.name, CONFIG, deliverers=getattr(request, "param", 1))
    yield c
    c.close()


def begin(c, **load):
    c.start()
    c.wait_spread()
    return Load(c.address, **load).start()


def flows(load, n=20, timeout=60):
    done = load.books.count(ACCEPTED)
    wait_until(lambda: load.books.count(ACCEPTED) >= done + n, timeout, "mail flows")


def at_a_random_moment(rng, most=0.25):
    moment = time.monotonic() + rng.uniform(0, most)
    wait_until(lambda: time.monotonic() >= moment, 5, poll=0.001)


def judge(c, load, kills=(), leased=()):
    books = load.stop()
    c.wait_leaders()
    wait_until(lambda: not c.messages(), 120, lambda: f"queue empty, has {len(c.messages())}: {c.messages()[:2]}")
    wrong = Oracle(books, c.sink.all(), kills=kills, leased=leased).check()
    print(f"{books.count(ACCEPTED)} accepted, {books.count(UNKNOWN)} unknown, {len(c.sink.all())} delivered, {len(kills)} kills")
    assert not wrong, "\n".join(wrong[:20]) + f"\n({len(wrong)} in all, seed {SEED})"
    assert books.count(ACCEPTED) > 100


def kill_and_restart(c, role):
    """Returns the time and the highest number of connections at that moment: duplicates are allowed for these."""
    excuse = (time.time(), CONNECTIONS)
    c.kill(role)
    c.run(role)
    c.wait_ready([role])
    return excuse


@pytest.mark.deadline(ROUNDS * 50)
def test_kill_lanes_and_leaders(cluster):
    """kill -9 of the ingress, the deliverer and a node in turn, each at a random moment under load."""
    rng = random.Random(SEED)
    load = begin(cluster, sessions=8, seed=SEED)
    kills = []
    for i in range(ROUNDS):
        flows(load)
        at_a_random_moment(rng)
        kill_and_restart(cluster, "ingress")
        flows(load)
        at_a_random_moment(rng)
        kills.append(kill_and_restart(cluster, "deliverer"))
        flows(load)
        at_a_random_moment(rng)
        kill_and_restart(cluster, rng.choice(sorted(cluster.nodes)))
    judge(cluster, load, kills)


def test_paused_leader_is_not_believed(cluster):
    """A leader is stopped, its shard goes to another; when it is continued it says what it wanted to say: nothing of it is
    taken for true, nothing comes twice."""
    load = begin(cluster, sessions=8, seed=SEED + 1)
    for victim in sorted(cluster.nodes)[:2]:
        flows(load)
        shards = [s for s, n in cluster.leaders().items() if n == victim]
        assert shards
        cluster.nodes[victim].signal(signal.SIGSTOP)
        try:
            # Mail goes on at once, through the other shards; then the shard has a leader again.
            flows(load, 50)
            others = [n for n in cluster.nodes if n != victim]
            wait_until(lambda: all(any(s["shard"] == shard and s["leads"] for n in others
                                       for s in cluster.cluster(n)["shards"]) for shard in shards), 30, "taken over")
            flows(load, 100)
        finally:
            cluster.nodes[victim].signal(signal.SIGCONT)
        cluster.wait_ready([victim])
        flows(load, 50)
    judge(cluster, load)


@pytest.mark.parametrize("cluster", [2], indirect=True)
def test_two_deliverers_share(cluster):
    """Both deliverers work within the common limit. One dies and stays away: the other takes over its mail."""
    c = cluster
    # A fast destination keeps only one deliverer busy; both are needed only for a backlog.
    c.sink.rules["eod"] = Slow(0.05)
    load = begin(c, sessions=8, seed=SEED + 2)

    def delivered(name):
        return c.admin(name).metrics().sum("postrider_deliveries_total")
    wait_until(lambda: delivered("deliverer") > 30 and delivered("deliverer-2") > 30, 60, "both deliver")
    del c.sink.rules["eod"]
    at_a_random_moment(random.Random(SEED))
    # Its journal stays away with it: what it had noted there and not yet reported is in doubt too, not only the last of a connection.
    c.kill("deliverer-2")
    leased = in_flight(c)
    flows(load, 100)
    before = delivered("deliverer")
    wait_until(lambda: delivered("deliverer") > before + 100, 60, "the other goes on")
    judge(c, load, leased=leased)
    assert c.sink.max_open <= CONNECTIONS
    c.run("deliverer-2")
    c.wait_ready(["deliverer-2"])
    c.submit("again@dest.example")
    c.sink.one("again@dest.example")
