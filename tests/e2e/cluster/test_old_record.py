"""Clusters whose recorded feature level is below the oldest that these programs run beside."""

import contextlib
import json
import os
import shutil

import pytest
from harness import released
from harness.box import program
from harness.cli import Cli
from harness.cluster import Cluster
from harness.previous import OLD
from harness.wait import stays, wait_until

pytestmark = pytest.mark.deadline(300)
LEVEL_OF_0_5, LEVEL_OF_0_6 = 17, 18


@contextlib.contextmanager
def stopped_cluster(release):
    record = json.loads((released.FOLDER / release / "cluster.json").read_text())
    with contextlib.closing(Cluster(f"old-record-{release}", keys=True)) as c:
        for node in c.listed:
            shutil.rmtree(c.keys_of(node["name"]))
            node["key"] = record["keys"][node["name"]]
        released.extract(released.FOLDER / release / "cluster.tar.xz", c.dir)
        released.set_clock(record["answers"], 1)
        c.start([], {"written_for": None, **record["settings"]})
        yield c


def levels(c):
    return {c.cluster(name)["level"] for name in c.running()}


def wait_for_our_level(c):
    ours = Cli(c).json("version")["feature_level"]
    wait_until(lambda: levels(c) == {ours}, 60, lambda: levels(c))


def delivers(c, to):
    c.submit(to)
    c.sink.one(to)


@pytest.mark.parametrize("release", ["0.2.0", "0.5.0"])
def test_a_majority_is_enough_to_upgrade(release):
    with stopped_cluster(release) as c:
        c.start(["queue-1", "queue-3", "ingress", "deliverer"])
        c.wait_leaders()
        assert wait_until(lambda: min(levels(c)) > LEVEL_OF_0_5, 60, lambda: levels(c))
        delivers(c, "first@dest.example")
        c.start(["queue-2"])
        c.wait_spread()
        wait_for_our_level(c)
        delivers(c, "second@dest.example")
        c.wait_equal()


@pytest.mark.skipif(not OLD, reason="POSTRIDER_OLD_BIN names no earlier version")
def test_a_cluster_that_is_held_back_must_be_finalized_first():
    with stopped_cluster("0.5.0") as c:
        for p in c.nodes.values():
            p.argv[0] = os.path.join(OLD, "postrider-scheduler")
        c.start(list(c.nodes), {"rollback_to": "0.5.0"})
        del c.overrides["rollback_to"]
        c.start(["ingress", "deliverer"])
        upgraded = c.nodes["queue-1"]
        assert upgraded.stop() == 0
        upgraded.argv[0] = program("postrider-scheduler")
        upgraded.start()
        for name in ("queue-2", "queue-3"):
            (said, *_) = upgraded.log.wait("problem", subject=f"old scheduler {name}")
            assert "remove that setting" in str(said)
        delivers(c, "first@dest.example")
        stays(lambda: max(levels(c)) == LEVEL_OF_0_5 and "queue-1" not in c.leaders().values(), 12)
        assert not upgraded.log.events("problem", kind="shard_down")  # it would advise recovering the shard
        for name in ("queue-2", "queue-3"):
            assert c.nodes[name].stop() == 0
            c.start([name])
        c.wait_spread()
        wait_until(lambda: levels(c) == {LEVEL_OF_0_6}, 60, lambda: levels(c))
        delivers(c, "second@dest.example")
