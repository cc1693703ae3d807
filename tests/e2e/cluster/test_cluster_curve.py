"""Three scheduler nodes with CURVE: everything between the processes is secured, and the key of a node can change."""
import os

import pytest

from harness.box import SIGHUP
from harness.cli import Cli
from harness.cluster import Cluster
from harness.load import ACCEPTED, Load
from harness.oracle import Oracle
from harness.wait import wait_until

pytestmark = pytest.mark.deadline(240)


class Secured(Cluster):
    """Each node has a directory of keys of its own, ingress and deliverer share one."""

    def keys_of(self, name):
        return os.path.join(self.dir, f"keys-{name}" if name.startswith("queue-") else "keys")

    def make_key(self, role, name):
        return Cli(self).ok("keys", "new", "--role", role, "--node", name, "--dir", self.keys_of(name), config=False).split()

    def new_node(self, listed=True):
        name = super().new_node(listed)
        self.nodes[name].node["key"] = self.make_key("scheduler", name)[0]
        return name

    def base(self):
        return super().base() | {"cluster": {"nodes": self.listed, "keys": self.keys_of("lanes")}}

    def has_own_keys(self, name):
        return name in self.nodes

    def start(self, roles=None, config=None):
        lines = [self.make_key("ingress", "edge-1"), self.make_key("deliverer", "out-1")]
        for name in self.nodes:
            for line in lines:
                Cli(self).ok("keys", "allow", *line, "--dir", self.keys_of(name), config=False)
        return super().start(roles, config)

    def refused(self, role, reason=None):
        labels = {"reason": reason} if reason else {}
        return self.admin(role).metrics().sum("postrider_bus_refused_total", **labels)


@pytest.fixture
def cluster(request):
    c = Secured(request.node.name, {"queue": {"shards": 3}})
    yield c
    c.close()


def settle(c, load):
    books = load.stop()
    wait_until(lambda: not c.messages(), 90, lambda: f"queue empty, has {len(c.messages())}")
    wrong = Oracle(books, c.sink.transactions).check()
    assert not wrong, "\n".join(wrong[:20])


def test_deliver_and_take_over(cluster):
    cluster.start()
    cluster.wait_spread()
    for role in [*cluster.nodes, "ingress", "deliverer"]:
        assert cluster.refused(role) == 0, cluster.log(role).tail()
    for name in cluster.nodes:
        m = cluster.admin(name).metrics()
        assert m.sum("postrider_peer_dropped_total", reason="spoofed") == 0
        assert m.sum("postrider_peer_frames_total") > 0
        wait_until(lambda: cluster.cluster(name)["feature_level"] > 0, 20, "all were heard")
        assert cluster.admin(name).metrics().sum("postrider_cluster_feature_level") == cluster.cluster(name)["feature_level"]
    load = Load(cluster.address, sessions=4).start()
    wait_until(lambda: load.books.count(ACCEPTED) >= 50, 60, "mail is accepted")
    victim = cluster.leaders()[0]
    cluster.kill(victim)
    cluster.wait_leaders()
    after = load.books.count(ACCEPTED)
    wait_until(lambda: load.books.count(ACCEPTED) >= after + 50, 60, "mail is accepted by the others")
    cluster.run(victim)
    cluster.wait_ready([victim])
    settle(cluster, load)
    cluster.wait_equal()


def heard(c, name):
    return any(m["name"] == name and m["heard"] for n in c.running() for s in c.cluster(n)["shards"] if s["leads"]
               for m in s["members"])


def test_the_key_of_a_node_changes(cluster):
    """Until the others know its new key, the node is refused; then it is a member again. Mail flows all the time."""
    cluster.start()
    cluster.wait_spread()
    load = Load(cluster.address, sessions=2).start()
    wait_until(lambda: load.books.count(ACCEPTED) >= 20, 60, "mail is accepted")
    assert cluster.processes["queue-3"].stop() == 0
    os.unlink(os.path.join(cluster.keys_of("queue-3"), "scheduler.key"))
    others = ("queue-1", "queue-2")
    cluster.nodes["queue-3"].node["key"] = cluster.make_key("scheduler", "queue-3")[0]
    cluster.write_config()  # which the others have not read yet
    before = {n: cluster.refused(n, "unknown_key") for n in others}
    cluster.run("queue-3")
    for n in others:
        wait_until(lambda: cluster.refused(n, "unknown_key") > before[n], 30, f"refused by {n}")
    wait_until(lambda: not heard(cluster, "queue-3"), 20, "not heard")
    accepted = load.books.count(ACCEPTED)
    wait_until(lambda: load.books.count(ACCEPTED) >= accepted + 20, 60, "the others go on")
    for role in (*others, "ingress", "deliverer"):
        cluster.processes[role].signal(SIGHUP)
    wait_until(lambda: heard(cluster, "queue-3"), 60, "a member again")
    cluster.wait_ready(["queue-3"])
    wait_until(lambda: "queue-3" in cluster.leaders().values(), 60, "it leads again")
    settle(cluster, load)
    cluster.wait_equal()


def test_the_key_of_a_node_is_lost(cluster):
    """The file with its public key is missing everywhere: its place in the list stays, members know the key from their own
    records, and nobody connects to it in clear."""
    cluster.start()
    cluster.wait_spread()
    everybody = [*cluster.nodes, "ingress", "deliverer"]
    for name in reversed(everybody):
        assert cluster.processes[name].stop() == 0
    cluster.nodes["queue-3"].node["key"] = "${file:/nonexistent/key}"
    cluster.write_config()
    for name in everybody:
        cluster.processes[name].start()
    cluster.wait_ready(everybody)
    wait_until(lambda: heard(cluster, "queue-3"), 60, "still a member")
    for name in everybody:
        assert cluster.log(name).wait("value_unreadable", setting="cluster.nodes[].key"), name
    for i in range(10):
        cluster.submit(f"u{i}@dest.example")
    wait_until(lambda: len(cluster.sink.transactions) == 10, 60, "all mail arrives")
