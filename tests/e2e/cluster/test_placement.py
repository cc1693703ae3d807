"""More schedulers than copies: each has a part of the mail, and the cluster moves the parts by itself."""
import collections
import os

import pytest
from harness.admin import ApiError
from harness.cli import Cli
from harness.cluster import Cluster
from harness.faults import Trial
from harness.wait import holds, wait_until

CONFIG = {
    "queue": {"shards": 3, "retry": ["1s"], "delay_warning": "0s", "hold_time": "5s"},
    "cluster": {"heal_after": "1h"},
}


def on_disk(c, name):
    return {int(d[6:]) for d in os.listdir(os.path.join(c.data_of(name), "queue")) if d.startswith("shard-")}


def at_rest(c, nodes):
    """Waits until only these nodes have replicas, all are current, and the disks have just what the record says."""
    def rests():
        view, places = c.newest(), c.places()
        return (
            all(r["state"] == "current" and r["name"] in nodes for s in view["shards"][1:] for r in s["replicas"])
            and all(on_disk(c, name) == {s for s, names in places.items() if name in names} for name in nodes)
            and places
        )
    return wait_until(rests, 60, lambda: f"replicas on {nodes}: {c.newest()['shards']}", poll=0.5)


@pytest.fixture
def c(request):
    cluster = Cluster(request.node.name, CONFIG, size=5)
    yield cluster
    cluster.close()


@pytest.mark.deadline(600)
def test_heal_and_remove(c):
    for node, zone in zip(c.listed, "abcab", strict=True):
        node["zone"] = zone
    zones = {node["name"]: node["zone"] for node in c.listed}
    c.start(config={"queue": {"copies": 3}})
    places = at_rest(c, set(c.nodes))
    for shard in set(places) - {0}:
        assert max(collections.Counter(zones[n] for n in places[shard]).values()) <= len(places[shard]) // 2, places
    assert len(on_disk(c, "queue-1")) < len(places)
    trial = Trial(c, seed=1, sessions=2, pause=0.1)
    trial.flows("on five nodes")

    c.kill("queue-1")
    trial.flows("without one node")
    c.write_config({"cluster": {"heal_after": "3s"}})
    c.reload_nodes()
    at_rest(c, set(c.nodes) - {"queue-1"})
    assert on_disk(c, "queue-1") != {0}
    Cli(c).ok("wait", "quorum-plus-one")  # the silent member has nothing that the others need
    c.write_config()
    c.reload_nodes()

    wait_until(lambda: c.edit("remove", "queue-5"), 30, "it is removed")
    wait_until(
        lambda: "queue-5" not in {m["name"] for m in c.newest()["members"]}, 120, "its replicas have moved", poll=0.5
    )
    c.kill("queue-5")
    c.run("queue-1")  # with replicas that the others have dropped
    wait_until(lambda: c.nodes["queue-1"].log.text().count("replica_started") > 0, 60, "it gets new replicas")
    wait_until(lambda: c.edit("remove", "queue-4"), 30, "it is removed")

    @holds
    def three_must_stay():
        with pytest.raises(ApiError, match="no room"):
            c.edit("remove", "queue-2")

    wait_until(lambda: len(c.newest()["members"]) == 3, 120, "its replicas have moved", poll=0.5)
    c.kill("queue-4")
    at_rest(c, {"queue-1", "queue-2", "queue-3"})
    trial.flows("on three nodes")
    trial.judge()


@pytest.mark.deadline(240)
def test_leaders_are_spread_when_the_command_returns(request):
    c = Cluster(request.node.name, CONFIG)
    request.addfinalizer(c.close)

    def leading():
        return sorted(name for shard, name in c.leaders().items() if shard != 0)

    c.start(config={"queue": {"shards": 5}})
    new = c.new_node()
    c.write_config()
    c.reload_nodes()
    c.run(new)
    cli = Cli(c)
    wait_until(lambda: c.edit("add", new, vote=True), 30, "it is added")
    cli.ok("shard", "rebalance", timeout=130)
    assert leading() == sorted(c.nodes)
    cli.ok("wait", "quorum-plus-one", timeout=130)
    cli.ok("drain", new, timeout=130)
    cli.ok("undrain", new, timeout=130)
    assert leading() == sorted(c.nodes)
