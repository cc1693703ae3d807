"""Three nodes that are killed under load, a webhook that fails half the time, and Kafka that goes away: each consumer has exactly one final
event for each recipient and no gap, and the balance is right whenever somebody asks."""
import collections
import os
import random

import pytest

from harness.admin import ApiError
from harness.cli import Cli
from harness.cluster import Cluster
from harness.load import ACCEPTED, UNKNOWN, Load
from harness.receivers import FINAL, SECRET, Kafka, Webhook, file_events, once
from harness.wait import wait_until

SOAK = bool(os.environ.get("POSTRIDER_SOAK"))
KILLS, MOMENTS = (200, 100) if SOAK else (6, 12)
SEED = int(os.environ.get("POSTRIDER_SEED", "20261225"))
CONFIG = {"queue": {"shards": 3, "hold_time": "5s", "retry": ["1s"], "retry_jitter": "10%"}, "log": {"level": "info"},
          "ingress": {"timeouts": {"commit": "8s"}}, "limits": [{"destination": "*", "connections": 8}]}


@pytest.fixture
def world(request):
    rng, seen = random.Random(SEED), set()
    cluster = Cluster(request.node.name, CONFIG)
    hook, kafka = Webhook(lambda post: rng.choice([200, 200, 500, None])), Kafka(cluster.dir)

    def rcpt(session, to):
        first = to not in seen
        seen.add(to)
        return "550 5.1.1 no such user" if "gone" in to else "450 4.2.0 later" if "late" in to and first else None

    cluster.sink.rules["rcpt"] = rcpt
    common = {"batch": {"wait": "50ms"}, "retry_max": "200ms", "timeout": "2s"}
    cluster.overrides = {**CONFIG, "events": {"consumers": [
        {"name": "files", "type": "file", **common, "file": {"rotate_size": "64KiB", "keep": 0}},
        {"name": "hook", "type": "webhook", **common, "webhook": {"url": hook.url, "secret": SECRET}},
        {"name": "topic", "type": "kafka", **common, "kafka": {"brokers": kafka.brokers, "topic": kafka.topic}}]}}
    try:
        yield cluster.start(), hook, kafka
    finally:
        try:
            cluster.close()
        finally:
            hook.close()
            kafka.close()


def recipients(n):
    return [f"u{n}@dest.example"] + [f"gone{n}@dest.example"] * (n % 5 == 0) + [f"late{n}@dest.example"] * (n % 7 == 0)


def balance(cluster, node):
    def ask():
        try:
            return cluster.admin(node).get("/api/v1/balance")
        except ApiError as e:  # it has just started
            if e.status not in (421, 503):
                raise RuntimeError(e) from e
    return wait_until(ask, 60)


def consumers(cluster):
    """As the nodes see them where they run."""
    return {k["name"]: k for node in cluster.running() for k in cluster.admin(node).get("/api/v1/consumers")["consumers"] if "node" in k}


def judge(events, heads, books):
    seen = once(events)
    assert set(seen) == {(shard, n) for shard, end in heads.items() for n in range(1, end)}
    accepted = collections.Counter((e["id"], e["recipient"]) for e in seen.values() if e["event"] == "accepted")
    ended = collections.Counter((e["id"], e["recipient"]) for e in seen.values() if e["event"] in FINAL)
    assert accepted == ended and set(ended.values()) == {1}
    fate = {(e["id"], e["recipient"]): e["event"] for e in seen.values() if e["event"] in FINAL}
    for r in books.records:
        if r.outcome == ACCEPTED:
            assert [fate[r.queue_id, to] for to in r.rcpts] == ["bounced" if "gone" in to else "delivered" for to in r.rcpts]
    return seen


@pytest.mark.deadline(7200 if SOAK else 400)
def test_each_recipient_has_one_fate(world):
    cluster, hook, kafka = world
    rng, nodes, moments = random.Random(SEED), list(cluster.nodes), 0
    load = Load(cluster.address, sessions=3, rcpts_of=recipients, size=200, seed=SEED, pause=0.05).start()

    def flows():
        before = load.books.count(ACCEPTED)
        wait_until(lambda: load.books.count(ACCEPTED) >= before + rng.randrange(5, 15), 90, "mail flows")

    for i in range(KILLS):
        cluster.wait_ready(nodes)
        flows()
        name = ("files", "hook", "topic")[i % 3]
        victim = ("deliverer", "ingress")[i // 6 % 2] if i % 6 == 4 else wait_until(lambda: consumers(cluster).get(name), 60)["node"]
        if i % 2 == 1:
            kafka.set_up(i % 4 == 3)
        cluster.kill(victim)
        while moments < (i + 1) * MOMENTS // KILLS:
            assert balance(cluster, rng.choice(cluster.running()))["difference"] == 0
            moments += 1
            if victim in nodes:
                flows()
        cluster.run(victim)
    kafka.set_up(True)
    cluster.wait_ready(list(cluster.processes))
    books = load.stop(120)

    def at_rest():
        all_ = [balance(cluster, node) for node in nodes]
        heads = [{s["shard"]: s["next"] for s in b["shards"]} for b in all_]
        position = ".".join(str(heads[0][s]) for s in range(3))
        done = all(b["waiting"] == 0 for b in all_) and heads.count(heads[0]) == 3 and [k["position"] for k in consumers(cluster).values()] == [position] * 3
        return done and (all_[0], heads[0])

    total, heads = wait_until(at_rest, 150, lambda: f"all is sent: {consumers(cluster)}", poll=0.2)
    n = sum(end - 1 for end in heads.values())
    wait_until(lambda: len(once(kafka.events())) >= n, 60, poll=0.2)
    listed = Cli(cluster).json("consumers")
    assert [(k["state"], k["behind"], k["missed"]) for k in listed] == [("running", 0, 0)] * 3 and all(k["node"] in nodes for k in listed)
    assert Cli(cluster).json("consumers", "move", "topic", "oldest", "--dry-run")["repeated"] == n
    cluster.wait_equal()
    cluster.stop()
    in_files = [e for node in nodes for e in file_events(cluster.data_of(node) + "/events", "files")]
    seen = judge(in_files, heads, books)
    assert judge(hook.events(), heads, books) == seen == judge(kafka.events(), heads, books)
    kinds = collections.Counter(e["event"] for e in seen.values())
    assert total["difference"] == 0 and all(kinds[k] == total[k] for k in ("accepted", *FINAL)) and kinds["bounced"] and kinds["deferred"]
    assert moments == MOMENTS and any(p.status != 200 for p in hook.posts)
    print(f"{KILLS} kills, {books.count(ACCEPTED)} messages accepted, {books.count(UNKNOWN)} unknown, {n} events; repeats: "
          f"{len(in_files) - n} in files, {len(hook.events()) - n} by webhook, {len(kafka.events()) - n} in Kafka")
