"""Shards are added, closed and retired under load, while a cluster grows from three nodes to five and shrinks again."""

import itertools
import re
from collections import Counter
from signal import SIGHUP

import pytest

from harness import barrier
from harness.admin import ApiError
from harness.box import merge
from harness.campaigns import Campaign
from harness.cluster import Cluster
from harness.faults import Trial
from harness.feedback import CLICK, SECRET, STRANGER, status, web
from harness.inject import Api, new_token, simple
from harness.load import ACCEPTED
from harness.oracle import Oracle
from harness.ports import free_port
from harness.queue_ids import shard_of
from harness.suppressed import wait_dropped
from harness.wait import wait_until

HOMES, POLL = 2, 0.5
ADDED = set(range(HOMES, HOMES + 10))
pytestmark = pytest.mark.deadline(400)


@pytest.fixture
def c():
    c = Cluster("shards", {"queue": {"shards": HOMES}})
    c.write_config()
    c.web, port = free_port(), free_port()
    c.app = Api(port, new_token(c, "app", "shop"))
    config = {
        "log": {"level": "info"},
        "statistics": {"enabled": False},  # until the shards are about to retire
        "ingress": {"http": {"address": f"127.0.0.1:{port}", "tokens": c.dir + "/tokens"}},
        "feedback": {
            "keys": [{"secret": SECRET}],
            "verp": {"classes": ["bulk"], "domain": "bounces.src.example"},
            "unsubscribe": {"url": "https://u.ours.example", "address": f"127.0.0.1:{c.web}"},
        },
    }
    try:
        yield c.start(config=config)
    finally:
        c.close()


def lives(c):
    return {s["shard"]: s["life"] for s in c.newest()["shards"]}


def wait_open(c, shards):
    wait_until(
        lambda: {s for s, life in lives(c).items() if life == "open"} == shards, 90, lambda: f"open: {lives(c)}", POLL
    )


def reload(c, config):
    c.overrides = merge(c.overrides, config)
    c.write_config()
    for p in c.processes.values():
        if p.running():
            p.signal(SIGHUP)


def send(c, to, **headers):
    body = simple(to, headers={"List-Id": "<news>"}, **{"class": "bulk"})
    return c.app.ok(body, **headers)["messages"][0]["id"]


def sent_by_added_shard(c):
    for i in range(1000):
        queue_id = send(c, f"reader{i}@dest.example")
        if shard_of(queue_id) in ADDED:
            return queue_id, c.sink.one(f"reader{i}@dest.example")
    raise AssertionError("the added shards get no mail")


def grow(c):
    added = [c.new_node(), c.new_node()]
    reload(c, {})
    for name in added:
        c.run(name)
    for name in added:
        wait_until(lambda name=name: c.edit("add", name, vote=True), 30, f"{name} added")
    wait_open(c, ADDED)
    return added


def shrink(c, names):
    for name in names:
        wait_until(lambda name=name: c.edit("remove", name), 60, f"{name} removed")
    wait_open(c, set(range(HOMES)))
    wait_until(lambda: len(c.newest()["members"]) == 3, 120, lambda: f"their replicas move: {c.places()}", POLL)
    for name in names:
        c.kill(name)


def check_heir(c, queue_id, sent):
    """A later bounce and a click that name a retired shard."""
    to = sent.rcpts[0]
    position = c.api.get("/api/v1/log", position="now")["position"]
    link = re.search(rb"List-Unsubscribe:\s*<https://u\.ours\.example(/[^>]+)>", sent.header)[1].decode()
    c.submit(sent.sender, status(to, "failed", "5.1.1", sent.content), sender="", source=STRANGER)
    assert web(c.web, "POST", link, CLICK)[0] == 200

    def heard():
        events = c.api.get("/api/v1/log", position=position)["events"]
        return {(e["event"], e["recipient"], e["shard"]) for e in events if e.get("id") == queue_id}

    heir = shard_of(queue_id) % HOMES
    wait_until(lambda: heard() == {("bounced_later", to, heir), ("unsubscribed", to, heir)}, 30, heard)
    assert len(c.api.get("/api/v1/log/search", id=queue_id)["events"]) == 2
    barrier.flush()
    wait_dropped(c.api, c.app.ok(simple(to))["messages"][0]["id"])
    with pytest.raises(ApiError) as e:
        c.api.get(f"/api/v1/messages/{queue_id}")
    assert e.value.status == 404


def test_grow_shrink_and_retire(c):
    def keyed():
        return wait_until(
            lambda: [send(c, f"keyed{i}@dest.example", Idempotency_Key=f"key-{i}") for i in range(8)], 60, "an answer"
        )

    first = keyed()
    trial = Trial(c, 1, sessions=1, pause=0.1, attachments=False)
    added = grow(c)
    queue_id, sent = sent_by_added_shard(c)
    trial.flows("with five nodes")
    assert keyed() == first
    shrink(c, added)
    assert keyed() == first
    assert set(lives(c)) == set(range(HOMES)) | ADDED

    reload(c, {"cluster": {"retire_after": "1s"}, "events": {"keep": "1s"}, "statistics": {"enabled": True}})
    wait_until(lambda: set(lives(c)) == set(range(HOMES)), 120, lambda: f"the added shards retire: {lives(c)}", POLL)
    reload(c, {"events": {"keep": "1d"}})
    trial.flows("after they have retired", 5)
    books = trial.load.stop()
    assert Counter(r.outcome for r in books.records).keys() == {ACCEPTED}, {r.reply for r in books.records}
    wait_until(lambda: not c.messages(), 60, "the queue is empty")
    assert not Oracle(books, [t for t in c.sink.all() if b"Message-ID: <load" in t.content]).check()
    delivered = sum(len(t.rcpts) for t in c.sink.all())
    for name in c.running():
        wait_until(lambda name=name: c.admin(name).get("/api/v1/balance")["delivered"] == delivered, 30, "the balance")
        balance = c.admin(name).get("/api/v1/balance")
        assert (balance["accepted"], balance["difference"], balance["missing_shards"]) == (delivered, 0, [])
        wait_until(
            lambda name=name: c.admin(name).get("/api/v1/stats")["total"]["delivered"] == delivered,
            30,
            "the statistics",
        )
    check_heir(c, queue_id, sent)
    c.wait_equal()


def test_shards_retire_without_waiting_for_their_readers(c):
    campaign = Campaign(c, "spring")
    campaign.save(campaign.people(200))
    reload(c, {"cluster": {"retire_after": "1s"}, "events": {"keep": "1s"}})
    added = grow(c)
    probes = (Campaign(c, f"probe{i}") for i in itertools.count())

    def keys_have_moved():
        probe = next(probes)
        probe.save(probe.people(1))
        probe.send("--at", "1d")
        return ADDED & {shard_of(m["id"]) for m in c.messages()}

    wait_until(keys_have_moved, 90, "the added shards own keys", POLL)
    campaign.cli.delete("--all")
    campaign.send()
    assert len(campaign.copies()) == 200
    shrink(c, added)
    wait_until(lambda: set(lives(c)) == set(range(HOMES)), 120, lambda: f"the added shards retire: {lives(c)}", POLL)
    assert campaign.send() == {"already": 200}
    c.wait_equal()
