"""Three scheduler nodes: start, takeover, a node that comes back, a disk that is lost, changes of the members."""
import os
import shutil
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness import clock
from harness.admin import ApiError
from harness.box import SIGHUP
from harness.cli import Cli
from harness.cluster import Cluster
from harness.load import ACCEPTED, Load
from harness.oracle import Oracle
from harness.wait import wait_until

pytestmark = pytest.mark.deadline(240)


@pytest.fixture
def cluster(request):
    c = Cluster(request.node.name, {"queue": {"shards": 3}})
    yield c
    c.close()


def drained(c, load, timeout=90):
    """Waits until every message with a 250 has arrived, and checks that none is damaged or invented."""
    books = load.stop()
    wait_until(lambda: not c.messages(), timeout, lambda: f"queue empty, has {len(c.messages())}: {c.messages()[:2]}")
    wrong = Oracle(books, c.sink.all()).check()
    assert not wrong, "\n".join(wrong[:20])
    assert books.count(ACCEPTED) > 0
    return books


def test_start_and_deliver(cluster):
    """The nodes found a cluster by themselves, the leaders are spread, and mail is delivered."""
    cluster.start()
    cluster.wait_spread()
    seen = {cluster.cluster(n)["cluster"] for n in cluster.nodes}
    assert len(seen) == 1
    assert sorted(set(cluster.leaders().values())) == sorted(cluster.nodes)
    known = Cli(cluster).json("version")["feature_level"]
    wait_until(lambda: all(cluster.cluster(n)["level"] == known for n in cluster.nodes), 30, "what all have may be used")
    load = Load(cluster.address, sessions=4).start()
    wait_until(lambda: load.books.count(ACCEPTED) >= 200, 60, "200 messages accepted")
    drained(cluster, load)
    cluster.wait_equal()


def test_leader_killed_under_load(cluster):
    """Acknowledged mail is delivered exactly once; the killed node returns and catches up."""
    cluster.start()
    cluster.wait_spread()
    load = Load(cluster.address, sessions=6).start()
    for victim in cluster.nodes:
        before = load.books.count(ACCEPTED)
        wait_until(lambda: load.books.count(ACCEPTED) >= before + 50, 60, "mail is accepted")
        cluster.kill(victim)
        cluster.wait_leaders()
        after = load.books.count(ACCEPTED)
        wait_until(lambda: load.books.count(ACCEPTED) >= after + 50, 60, "mail is accepted by the others")
        cluster.run(victim)
        cluster.wait_ready([victim])
    drained(cluster, load)
    cluster.wait_equal()


def test_ordered_stop_hands_over(cluster):
    """A node that is stopped hands its shards over to the others before it ends."""
    cluster.start()
    cluster.wait_spread()
    load = Load(cluster.address, sessions=4).start()
    for name in cluster.nodes:
        before = load.books.count(ACCEPTED)
        wait_until(lambda: load.books.count(ACCEPTED) >= before + 30, 60, "mail is accepted")
        assert cluster.processes[name].stop() == 0
        assert name not in cluster.wait_leaders().values()
        cluster.run(name)
        cluster.wait_ready([name])
    drained(cluster, load)
    cluster.wait_equal()


def test_wiped_disk_is_replaced(cluster):
    """A node with a new disk is not the old member: it waits until an operator replaces the old one by name. Nothing of the old
    member stays."""
    cluster.start()
    cluster.wait_spread()
    load = Load(cluster.address, sessions=4).start()
    wait_until(lambda: load.books.count(ACCEPTED) >= 100, 60, "mail is accepted")
    victim = "queue-2"
    old = next(m["id"] for m in cluster.cluster("queue-1")["members"] if m["name"] == victim)
    cluster.kill(victim)
    cluster.wipe(victim)
    cluster.wait_leaders()
    cluster.run(victim)
    wait_until(lambda: all(any(p["name"] == victim for p in cluster.cluster(n)["pending"]) for n in ("queue-1", "queue-3")), 30,
               "it asks for a place")
    assert wait_until(lambda: cluster.admin(victim).status_of("/readyz"), 30, "it listens") == 503
    wait_until(lambda: cluster.edit("replace", victim), 20, "replaced")
    cluster.wait_ready([victim])

    def replaced():
        for n in cluster.nodes:
            view = cluster.cluster(n)
            assert [m["name"] for m in view["members"]] == ["queue-1", "queue-2", "queue-3"]
            for s in view["shards"]:
                assert old not in [m["id"] for m in s["members"]], s
                assert sorted(m["role"] for m in s["members"]) == ["voter"] * 3, s
        return True
    wait_until(replaced, 60, lambda: str(cluster.cluster("queue-1")["shards"]))
    drained(cluster, load)
    cluster.wait_equal()


def test_the_first_leader_takes_a_change_at_once(request):
    """It has not stored the list of members yet."""
    c = Cluster(request.node.name, {"queue": {"shards": 1}}, size=1)
    try:
        c.start(roles=[])
        c.nodes["queue-1"].start()
        c.wait_leaders()
        assert c.admin("queue-1").post("/api/v1/cluster", {"op": "rebalance"})["revision"] > 1
    finally:
        c.close()


def test_changes_at_the_same_time_wait_for_each_other(cluster):
    """The check of a drain takes a moment, like that of the replacement which the cluster tries by itself."""
    cluster.start()
    cluster.wait_spread()
    leader = cluster.leaders()[0]
    drain = {"op": "drain", "name": next(name for name in cluster.nodes if name != leader), "dry_run": True}
    with ThreadPoolExecutor() as pool:
        asked = [pool.submit(cluster.admin(leader).post, "/api/v1/cluster", drain) for _ in range(3)]
    assert all(answer.result()["revision"] > 0 for answer in asked)


def test_a_member_that_died_a_moment_ago_is_replaced(cluster):
    cluster.start()
    cluster.wait_spread()
    leader = cluster.leaders()[0]
    victim = next(name for name in cluster.nodes if name != leader)
    cluster.kill(victim)
    cluster.wipe(victim)
    cluster.run(victim)

    def answer():
        try:
            return cluster.edit("replace", victim) and 200
        except ApiError as e:
            return e.status not in (404, 421, 503) and e.status

    assert wait_until(answer, 60) == 200
    cluster.wait_ready([victim])


def test_refusals(cluster):
    """Changes that would cost the majority are refused."""
    cluster.start()
    cluster.wait_spread()
    with pytest.raises(ApiError) as e:
        cluster.edit("replace", "queue-2")
    assert e.value.status in (404, 409)
    with pytest.raises(ApiError) as e:
        cluster.edit("add", "queue-9")
    assert e.value.status == 404
    cluster.kill("queue-3")
    cluster.wait_leaders()
    # Immediately after a failure: a node that has just died must not count as alive.
    for op, name in (("remove", "queue-2"), ("demote", "queue-2"), ("replace", "queue-2")):
        with pytest.raises(ApiError) as e:
            cluster.edit(op, name)
        assert e.value.status in (404, 409), e.value.body
    with pytest.raises(ApiError) as e:
        cluster.edit("remove", "queue-2")
    assert b"majority" in e.value.body
    cluster.run("queue-3")
    cluster.wait_ready(["queue-3"])


def in_groups(c, names, role="voter"):
    """Every group has exactly these members with that role, as its leader sees it."""
    seen = 0
    for n in c.running():
        for s in c.cluster(n)["shards"]:
            if s["leads"]:
                seen += 1
                assert sorted(m["name"] for m in s["members"]) == sorted(names), s["members"]
                assert {m["role"] for m in s["members"]} == {role}, s["members"]
    return seen == c.config["queue"]["shards"]


def test_three_five_three(cluster):
    """Nodes join as learners, get their votes, and are removed again, each time two at once, under load."""
    cluster.start(config={"queue": {"copies": 5}})
    cluster.wait_spread()
    load = Load(cluster.address, sessions=4).start()
    old = list(cluster.nodes)
    for _ in range(2):
        name = cluster.new_node()
        cluster.write_config()
        cluster.run(name)
        wait_until(lambda: cluster.edit("add", name), 30, f"{name} added")
        cluster.wait_ready([name])
        wait_until(lambda: cluster.edit("promote", name), 30, f"{name} promoted")
    wait_until(lambda: in_groups(cluster, cluster.nodes), 60, "five voters in each group")
    with pytest.raises(ApiError) as e:
        cluster.edit("promote", "queue-4")
    assert e.value.status == 409
    cluster.wait_spread()
    for name in ("queue-4", "queue-5"):
        wait_until(lambda: cluster.edit("remove", name), 30, f"{name} removed")
    # One more fails before the groups have followed: those that leave still count until they have.
    cluster.kill("queue-3")
    wait_until(lambda: in_groups(cluster, old), 60, f"groups of {old}, without queue-3")
    before = load.books.count(ACCEPTED)
    wait_until(lambda: load.books.count(ACCEPTED) >= before + 50, 60, "mail is accepted")
    for name in ("queue-4", "queue-5"):
        wait_until(lambda: cluster.processes[name].popen.poll() is not None, 60, f"{name} ends by itself")
        assert "removed from its cluster" in cluster.log(name).text()
        cluster.processes[name].killed = True
    cluster.run("queue-3")
    cluster.wait_ready(["queue-3"])
    drained(cluster, load)
    cluster.wait_equal()


def test_one_becomes_three(request):
    """A single node with mail grows into a cluster; nothing is lost."""
    c = Cluster(request.node.name, {"queue": {"shards": 2}}, size=1)
    try:
        c.start()
        load = Load(c.address, sessions=2).start()
        wait_until(lambda: load.books.count(ACCEPTED) >= 30, 60, "mail is accepted")
        for _ in range(2):
            name = c.new_node(listed=False)
            c.write_config()
            c.run(name)
            wait_until(lambda: c.edit("add", name, vote=True), 30, f"{name} added")
            wait_until(lambda: in_groups(c, c.nodes), 60, f"{name} votes in each group once it has caught up")
        # Ingress and deliverer know one node only; a reload tells them of the others.
        c.listed = [p.node for p in c.nodes.values()]
        c.write_config()
        for role in ("ingress", "deliverer"):
            c.processes[role].signal(SIGHUP)
        for name in c.nodes:
            wait_until(lambda: {p["role"] for p in c.admin(name).get("/api/v1/status")["peers"]} == {"ingress", "deliverer"},
                       60, f"ingress and deliverer have found {name}")
        drained(c, load)
        c.wait_equal()
    finally:
        c.close()


def test_a_lost_disk_is_replaced_by_itself(request):
    """The configuration allows automatic replacement. While two of three disks are lost nobody is replaced, because no majority
    has the mail."""
    c = Cluster(request.node.name, {"queue": {"shards": 2}, "cluster": {"replace_after": "3s"}})
    try:
        c.start()
        c.wait_spread()
        ids = {m["name"]: m["id"] for m in c.cluster("queue-1")["members"]}
        load = Load(c.address, sessions=2).start()
        wait_until(lambda: load.books.count(ACCEPTED) >= 50, 60, "mail is accepted")
        c.kill("queue-2")
        c.wipe("queue-2")
        c.run("queue-2")
        wait_until(lambda: in_groups(c, c.nodes) and
                   {m["name"]: m["id"] for m in c.cluster("queue-1")["members"]}["queue-2"] > max(ids.values()), 90,
                   "queue-2 votes again, as another member")
        wait_until(lambda: "member_replace node=queue-2" in "".join(c.log(n).text() for n in c.nodes), 20, "it is logged")
        drained(c, load)
        c.wait_equal()
    finally:
        c.close()


def test_a_disk_that_is_mounted_late(request):
    """After an outage a node starts before its disk is mounted: it must not be replaced because of that."""
    c = Cluster(request.node.name, {"queue": {"shards": 2}, "cluster": {"replace_after": "8s"}})
    try:
        c.start()
        c.wait_spread()
        old = {m["name"]: m["id"] for m in c.cluster("queue-1")["members"]}
        c.kill("queue-2")
        disk = c.data_of("queue-2")
        os.rename(disk, disk + ".elsewhere")
        os.makedirs(disk, mode=0o700)
        clock.advance(9)  # the member is silent for longer than it takes
        c.run("queue-2")
        wait_until(lambda: any(p["name"] == "queue-2" for p in c.cluster("queue-1")["pending"]), 30, "it asks for a place")
        clock.advance(5)  # the others could have given it one
        c.kill("queue-2")
        shutil.rmtree(disk)
        os.rename(disk + ".elsewhere", disk)
        c.run("queue-2")
        c.wait_ready(["queue-2"])
        wait_until(lambda: in_groups(c, c.nodes), 60, "three voters in each group")
        assert {m["name"]: m["id"] for m in c.cluster("queue-1")["members"]} == old
    finally:
        c.close()


def test_a_shard_whose_disk_is_not_mounted(request):
    """Shards may have separate disks. If one is missing the node does not start, because it would vote again without remembering
    its earlier votes."""
    c = Cluster(request.node.name, {"queue": {"shards": 2}})
    try:
        c.start()
        c.wait_spread()
        c.kill("queue-2")
        disk = os.path.join(c.data_of("queue-2"), "queue", "shard-01")
        os.rename(disk, disk + ".elsewhere")
        os.makedirs(disk, mode=0o700)
        c.run("queue-2")
        wait_until(lambda: c.processes["queue-2"].popen.poll() is not None, 60, "it ends by itself")
        assert "the directory of a shard is missing, or empty" in c.log("queue-2").text()
        c.processes["queue-2"].killed = True
        os.rmdir(disk)
        os.rename(disk + ".elsewhere", disk)
        c.run("queue-2")
        c.wait_ready(["queue-2"])
    finally:
        c.close()


def test_late_node_gets_a_checkpoint(request):
    """The log no longer has what a node missed: it gets a checkpoint of the state while mail flows."""
    c = Cluster(request.node.name, {"queue": {"shards": 1, "snapshot": "4MiB", "trailing": "1MiB"},
                                    "routes": [{"domain": "dest.example", "via": "[127.0.0.1]:1"}]})
    try:
        c.start()
        c.wait_spread()
        c.kill("queue-3")
        c.wait_leaders()
        load = Load(c.address, sessions=4, size=100000, mailings=False).start()
        wait_until(lambda: load.books.count(ACCEPTED) >= 400, 100, "40 MB are accepted")
        c.run("queue-3")
        c.wait_ready(["queue-3"])
        wait_until(lambda: c.cluster("queue-3")["shards"][0]["installs"] >= 1, 60, "a checkpoint is installed")
        books = load.stop()
        c.wait_equal()
        messages = c.cluster("queue-3")["shards"][0]["messages"]
        assert messages >= books.count(ACCEPTED)
    finally:
        c.close()


def test_secured(request):
    """The same with CURVE on all connections: between nodes, for a checkpoint, and for a node that asks to join."""
    c = Cluster(request.node.name, {"queue": {"shards": 2, "snapshot": "4MiB", "trailing": "1MiB"}}, keys=True)
    try:
        c.allow(c.new_key("ingress", "edge-1", "roles"))
        c.allow(c.new_key("deliverer", "out-1", "roles"))
        c.start()
        c.wait_spread()
        load = Load(c.address, sessions=4, size=50000, mailings=False).start()
        wait_until(lambda: load.books.count(ACCEPTED) >= 100, 60, "mail is accepted")
        c.kill("queue-2")
        c.wipe("queue-2")
        c.run("queue-2")
        wait_until(lambda: c.edit("replace", "queue-2"), 40, "replaced")
        c.wait_ready(["queue-2"])
        drained(c, load)
        c.wait_equal()
        for name in c.nodes:
            metrics = c.admin(name).metrics()
            for reason in ("unknown_key", "wrong_role", "spoofed"):
                assert metrics.sum("postrider_bus_refused_total", reason=reason) == 0
            assert metrics.sum("postrider_peer_dropped_total", reason="spoofed") == 0
    finally:
        c.close()
