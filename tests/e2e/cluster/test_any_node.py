"""No node has all shards, and the command's file names only one of them: everything is seen and done from there."""

import json
import os
import re
from types import SimpleNamespace

import pytest

from harness.admin import TOKENS
from harness.cli import Cli
from harness.cluster import Cluster
from harness.wait import holds, wait_until

pytestmark = pytest.mark.deadline(240)
PARTIAL = 7
SEED = "queue-5"


@pytest.fixture(scope="module")
def cluster():
    config = {"queue": {"shards": 4, "copies": 3, "retry": ["1h"]}, "events": {"enabled": True}}
    c = Cluster("any_node", config, size=5)
    try:
        c.sink.down()
        c.start()
        c.wait_spread()
        yield c
    finally:
        c.close()


@pytest.fixture(scope="module")
def cli(cluster):
    path = os.path.join(cluster.dir, "seed.yaml")
    config = {"hostname": "desk.example.com", "cluster": {"nodes": [cluster.nodes[SEED].node]}}
    config["admin"] = {"tokens": TOKENS}
    with open(path, "w", encoding="utf-8") as f:
        json.dump(config, f)
    return Cli(SimpleNamespace(dir=cluster.dir, config_path=path))


@pytest.fixture(scope="module")
def ids(cluster):
    return sorted(cluster.submit(f"u{i}@dest.example") for i in range(24))


def test_every_node_lists_all_shards(cluster, cli):
    cli.ok("wait", "quorum-plus-one")
    api = cluster.admin(SEED)

    @holds
    def at_rest():
        view = api.get("/api/v1/cluster")
        assert all(s["current"] == s["wanted"] and not s["moving"] for s in view["shards"])
        local = {s["shard"] for s in view["shards"] if s["local"]}
        assert view["placed"] and local < {s["shard"] for s in view["shards"]}
        for s in view["shards"][1:]:
            names = {r["name"] for r in s["replicas"]}
            assert len(names) == (5 if s["home"] else 3) and s["leader"] in names and s["local"] == (SEED in names), s
        assert sum(m["leads"] for m in view["members"]) == len(view["shards"])
        assert all(m["free_bytes"] > 0 for m in view["members"])
        metrics = api.metrics()
        assert {int(n) for n in re.findall(r'^postrider_raft_term\{shard="(\d+)"', metrics.text, re.M)} == local
        assert metrics.sum("postrider_replicas") == len(local)
        assert metrics.sum("postrider_cluster_shards") == len(view["shards"])
        assert f"{len(view['shards'])} shards on 5 nodes" in cli.ok("cluster", "status")


def test_the_whole_queue_through_one_node(cluster, cli, ids):
    @holds
    def everything_is_seen():
        assert sorted(m["id"] for m in cli.json("queue", "list")["messages"]) == ids
        assert "queue: 24 messages" in cli.ok("status")
        assert cli.json("audit", "balance")["accepted"] == len(ids)
        for id_ in (ids[0], ids[-1]):
            assert cli.json("msg", "get", id_)["id"] == id_
        whole = cluster.admin(SEED).get("/api/v1/messages", node="*")
        assert sorted(m["id"] for a in whole["answers"] for m in a["body"]["messages"]) == ids
        assert whole["missing_nodes"] == whole["missing_shards"] == []
        answers = cluster.admin(SEED).get("/api/v1/status?%6Eode=*")["answers"]
        assert sorted(a["body"]["node"] for a in answers) == sorted(cluster.nodes), "each node answers only for itself"
        assert cluster.admin(SEED).status_of("/api/v1/status?Node=*") == 400

    cli.ok("dest", "suspend", "dest.example")
    assert cli.json("dest", "show", "dest.example")["state"] == "suspended"


def test_what_cannot_be_reached_is_named(cluster, cli, ids):
    """All nodes of one shard are down, so none that answers has a replica of it."""
    shard, dead = next((s, names) for s, names in cluster.places().items() if SEED not in names)
    api = cluster.admin(SEED)
    first, *others = sorted(dead)
    cluster.kill(first)
    assert api.get("/api/v1/balance")["accepted"] == len(ids)
    wait_until(lambda: api.metrics().sum("postrider_cluster_shards_short_of_copies") > 0, 30, "copies are missed")
    wait_until(lambda: f"{first} (silent)" in cli.run("cluster", "status").stdout, 30, "the silent replica is shown")
    for name in others:
        cluster.kill(name)

    @holds
    def only_the_dead_are_missing():
        whole = api.get("/api/v1/messages", node="*")
        assert set(whole["missing_nodes"]) == dead and shard in whole["missing_shards"]
        assert shard in api.get("/api/v1/balance")["missing_shards"]
        assert cli.run("audit", "balance").returncode == PARTIAL
        r = cli.run("queue", "list")
        assert r.returncode == PARTIAL and all(f"node {name} is missing" in r.stderr for name in dead), r.stderr
        assert re.search(rf"shard {shard} has no leader|missing too:.* {shard}\b", r.stderr), r.stderr

    wait_until(lambda: not api.get("/api/v1/status")["ready"], 30, "the node knows that a shard has no leader")
