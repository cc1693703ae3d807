"""Consumers and the log API in a cluster that grows until no node has all shards. The tests are the steps of one
story."""

import json
import os

import pytest

from harness.cli import Cli
from harness.cluster import Cluster
from harness.receivers import SECRET, Webhook, file_events, once
from harness.wait import holds, wait_until

CONFIG = {"queue": {"shards": 3}, "suppression": {"enabled": True}, "log": {"level": "info"}, "reload_on_change": False}
FAST = {"start": "now", "batch": {"wait": "20ms"}, "retry_max": "200ms"}
PARTIAL = 7


class World:
    def __init__(self):
        self.cluster = Cluster("events_placed", CONFIG)
        self.hooks = {name: Webhook() for name in ("steady", "paused", "late")}
        self.folder = os.path.join(self.cluster.dir, "files")
        self.ids, self.limits = [], {}

    def use(self, *hooks):
        consumers = [{"name": "files", "type": "file", **FAST, "file": {"directory": self.folder}}]
        for name in hooks:
            hook = {"url": self.hooks[name].url, "secret": SECRET}
            consumers.append({"name": name, "type": "webhook", **FAST, "webhook": hook})
        self.cluster.overrides = {**CONFIG, "events": {"consumers": consumers, **self.limits}}

    def reload(self, *hooks):
        self.use(*hooks)
        self.cluster.write_config()
        self.cluster.reload_nodes()
        wait_until(lambda: all(set(self.consumers(node)) == {"files", *hooks} for node in self.cluster.running()), 60)

    def consumers(self, node="queue-1"):
        return {k["name"]: k for k in self.cluster.admin(node).get("/api/v1/consumers")["consumers"]}

    def send(self, n):
        self.ids += [self.cluster.submit(f"u{len(self.ids) + i}@dest.example") for i in range(n)]

    def settled(self):
        """Returns all events, once each consumer has stored its position behind them."""

        def done():
            events, page = read_log(self.cluster.admin("queue-1"))
            delivered = {e["id"] for e in events if e["event"] == "delivered"}
            at_end = all(k["position"] == page["position"] for k in self.consumers().values())
            return delivered == set(self.ids) and at_end and "missing_shards" not in page and [events]

        return wait_until(done, 45, lambda: str(self.consumers()), poll=0.2)[0]


def read_log(api, position="oldest", limit=1000):
    events = []
    while True:
        page = api.get("/api/v1/log", position=position, limit=limit)
        events += page["events"]
        position = page["position"]
        if not page["more"]:
            return events, page


def search(api, **query):
    events, cursor = [], ""
    while True:
        page = api.get("/api/v1/log/search", sender="sender@src.example", cursor=cursor, **query)
        events += page["events"]
        if not (cursor := page["next"]):
            return events, page


def numbers(events):
    return sorted((e["shard"], e["number"]) for e in events)


@pytest.fixture(scope="module")
def world():
    w = World()
    try:
        w.use("steady", "paused")
        w.cluster.start()
        wait_until(lambda: all(k["position"] for k in w.consumers().values()), 60)
        w.send(12)
        w.first = w.settled()
        w.old_position = read_log(w.cluster.admin("queue-1"))[1]["position"]
        w.reload("steady")
        w.send(6)
        grow(w.cluster)
        w.send(30)
        yield w
    finally:
        w.cluster.close()
        for hook in w.hooks.values():
            hook.close()


def grow(cluster):
    new = [cluster.new_node() for _ in range(3)]
    cluster.write_config()
    cluster.reload_nodes()
    for name in ("ingress", "deliverer"):  # they read the list of nodes at their start
        cluster.processes[name].stop()
    for name in (*new, "ingress", "deliverer"):
        cluster.run(name)
    for name in new:
        wait_until(lambda name=name: cluster.edit("add", name, vote=True), 60)

    def spread():
        view = cluster.newest()
        still = view.get("placed") and not any(s["moving"] for s in view["shards"])
        lacking = all(any(node not in on for on in cluster.places().values()) for node in cluster.nodes)
        return still and lacking and set(cluster.leaders().values()) & set(new)

    wait_until(spread, 90, lambda: f"{cluster.places()} {cluster.leaders()}", poll=0.5)
    cluster.wait_ready(["ingress", "deliverer"])


def at_rest(cluster):
    """Returns the places, once the planner has nothing more to do."""
    revisions = []

    def still():
        view = cluster.newest()
        revisions.append(view["revision"])
        return revisions[-4:] == [view["revision"]] * 4 and not any(s["moving"] for s in view["shards"])

    wait_until(still, 90, poll=1)
    return cluster.places()


@pytest.mark.deadline(400)
def test_consumers_keep_their_positions(world):
    before = world.settled()
    world.reload("steady", "paused", "late")
    wait_until(
        lambda: "0" not in world.consumers()["late"]["position"].split(".") and world.consumers()["late"]["position"],
        60,
    )
    world.send(12)
    events = world.settled()
    assert max(e["shard"] for e in events) >= CONFIG["queue"]["shards"]
    assert once(world.hooks["steady"].events()) == once(events) == once(file_events(world.folder, "files"))
    assert once(world.hooks["paused"].events()) == once(events)
    assert [n for n in numbers(world.hooks["paused"].events()) if n in once(world.first)] == numbers(world.first)
    assert set(once(world.hooks["late"].events())) == set(once(events)) - set(once(before))

    @holds
    def none_is_behind():
        listed = Cli(world.cluster).json("consumers")
        assert [(k["state"], k["behind"], k["missed"]) for k in listed] == [("running", 0, 0)] * 4
        assert all(len(k["nodes"]) > 1 for k in listed)


@pytest.mark.deadline(400)
def test_every_node_has_the_whole_log(world):
    events = world.settled()
    for node in world.cluster.nodes:
        api = world.cluster.admin(node)
        wait_until(lambda api=api: read_log(api, limit=25)[0] == events, 30)

        @holds
        def is_whole(api=api):
            assert numbers(world.first + read_log(api, world.old_position)[0]) == numbers(events)
            found = search(api, limit=30, scan=20)[0]
            assert numbers(found) == numbers(events)
            assert [e["at_ms"] for e in found] == sorted((e["at_ms"] for e in found), reverse=True)


@pytest.mark.deadline(300)
def test_a_shard_that_is_away_holds_up_no_other(world):
    cluster, hook = world.cluster, world.hooks["steady"]
    events = world.settled()
    places = at_rest(cluster)
    shard = min({e["shard"] for e in events}, key=lambda s: len(places[s]))
    victims = sorted(places[shard])
    other = next(node for node in cluster.nodes if node not in victims)
    api = cluster.admin(other)
    for node in victims[1:]:
        cluster.kill(node)
    wait_until(lambda: 0 in cluster.leaders() and shard not in cluster.leaders(), 60)
    hook.posts.clear()
    moved = wait_until(lambda: api.post("/api/v1/consumers", {"name": "steady", "to": "oldest"}), 60)
    assert moved["repeated"] == len(events)
    led = {s for s, nodes in places.items() if len(nodes - set(victims[1:])) > len(nodes) / 2}
    wait_until(lambda: set(once(hook.events())) >= {n for n in once(events) if n[0] in led}, 30)
    cluster.kill(victims[0])

    some, page = read_log(api)
    missing = page["missing_shards"]
    assert shard in missing and some == [e for e in events if e["shard"] not in missing]
    assert search(api)[1]["missing_shards"] == world.consumers(other)["steady"]["missing_shards"] == missing
    now = api.get("/api/v1/log", position="now")["position"]
    r = Cli(cluster).run("events", "list", "--limit", "0", "-o", "json")
    assert r.returncode == PARTIAL and f"shard {shard} does not answer" in r.stderr
    assert json.loads(r.stdout)["events"] == some

    for node in victims:
        cluster.run(node)
    cluster.wait_ready(victims)
    assert world.settled() == events and once(hook.events()) == once(events)
    assert numbers(some + read_log(api, page["position"])[0]) == numbers(events)
    assert read_log(api, now)[0] == []


def test_old_events_go_once_they_are_read(world):
    api, hook, n_old = world.cluster.admin("queue-1"), world.hooks["late"], len(world.ids)
    old = once(world.settled())
    hook.rule = lambda post: 503
    world.limits = {"keep": "1s"}
    world.reload("steady", "paused", "late")
    world.send(12)
    new = {(id_, kind) for id_ in world.ids[n_old:] for kind in ("accepted", "delivered")}
    wait_until(
        lambda: (left := read_log(api)[0]) and not set(once(left)) & set(old) and len(left) == len(new), 60, poll=0.2
    )

    @holds
    def the_late_one_fails():
        listed = {k["name"]: k for k in Cli(world.cluster).json("consumers")}
        assert (listed["late"]["state"], listed["late"]["behind"]) == ("failing", len(new))

    hook.rule = lambda post: 200
    wait_until(lambda: not read_log(api)[0], 60, poll=0.2)
    assert {(e["id"], e["event"]) for e in hook.events()} >= new and world.consumers()["late"]["missed"] == 0
