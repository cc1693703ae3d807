"""It does not matter which scheduler is asked, has the message, or keeps the destination's limits."""

import contextlib
import itertools
import json
import signal

import pytest

from harness.backoffs import KINDS, REPLIES, backoffs, block
from harness.cli import Cli
from harness.cluster import Cluster
from harness.queue_ids import shard_of
from harness.wait import stays

CONFIG = {
    "queue": {"shards": 3, "retry": ["1h"]},
    "replies": REPLIES,
    "limits": [{"destination": "mx:*", "connections": 5}],
}


@pytest.fixture(scope="module")
def c():
    with contextlib.closing(Cluster("any_node", CONFIG)) as cluster:
        cluster.start()
        block(cluster, {"source@unrelated.example": "other"})
        cluster.unrelated = backoffs(cluster.api)
        yield cluster


@pytest.mark.parametrize("verb", ["retry", "requeue", "flush"])
def test_a_backoff_ends_at_its_gate(c, verb):
    ids = block(c, {f"{kind}@{verb}-{kind}{i}.example": verb for kind in KINDS for i in range(3)})
    for (rcpt, id_), node in zip(ids.items(), itertools.cycle(c.nodes)):
        before, domain = backoffs(c.api), rcpt.partition("@")[2]
        path, body = (
            ("flush", {"destination": domain}) if verb == "flush" else ("actions", {"action": verb, "ids": [id_]})
        )
        c.admin(node).post(f"/api/v2/{path}", body)
        (ended,) = before - backoffs(c.api)
        assert ended.endswith(domain)
        c.sink.one(rcpt)


def test_many_domains_do_not_mean_all(c):
    block(c, {f"source@spring{i}.example": "spring" for i in range(6)})
    rcpts = [f"u@many{i}.example" for i in range(150)]
    c.api.post("/api/v2/suspensions", {"action": "suspend", "campaign": "spring"})
    shards = set()
    while len(shards) < 3:
        shards.add(shard_of(c.submit(rcpts, b"X-Campaign: spring\r\n\r\nHello\r\n")))
    Cli(c).ok("msg", "retry", "--campaign", "spring", "--yes")
    assert backoffs(c.api) == c.unrelated


def test_a_flush_of_everything_ends_the_backoff_of_one_domain(c):
    """It ends the unrelated back-off too, so it follows the tests that need that."""
    block(c, {"source@alone.example": "alone"})
    c.api.post("/api/v2/flush", {})
    assert "mx:mx.alone.example" not in backoffs(c.api)
    c.sink.one("source@alone.example")


def test_backups_are_those_of_the_leader(c):
    for name in c.nodes:
        assert c.admin(name).get("/api/v2/backups")["node"] == c.leaders()[0]
        assert c.api.get("/api/v2/backups", node=name)["node"] == c.admin(name).get("/api/v1/backups")["node"] == name


@contextlib.contextmanager
def stream(admin, position=""):
    """Gives the server-sent events, each as a dict of its fields."""
    with contextlib.closing(admin.connection()) as connection:
        headers = {"Last-Event-ID": position, "Authorization": f"Bearer {admin.token}"}
        connection.request("GET", "/api/v2/events/stream", headers=headers)
        lines = (line.decode().rstrip("\n") for line in connection.getresponse())
        yield (
            dict(line.split(": ", 1) for line in event) for filled, event in itertools.groupby(lines, bool) if filled
        )


def received(events, count):
    data = (json.loads(e["data"]) for e in events if set(e) == {"data"})
    return sorted(itertools.islice((e["id"] for e in data if e["event"] == "received"), count))


def test_the_stream_has_all_nodes_and_resumes_at_another(c):
    with stream(c.admin("queue-1"), "no position") as events:
        ids = sorted(c.submit(f"u{i}@dest.example") for i in range(12))
        assert received(events, 12) == ids
        position = next(e["id"] for e in events if "id" in e)
    ids = sorted(c.submit(f"v{i}@dest.example") for i in range(12))
    with stream(c.admin("queue-2"), position) as events:
        assert received(events, 12) == ids


def test_the_harness_lets_no_stall_move_a_leader(c):
    def terms():
        return [s["term"] for s in c.cluster("queue-1")["shards"]]

    before = terms()
    c.nodes["queue-3"].popen.send_signal(signal.SIGSTOP)
    try:
        stays(lambda: terms() == before, 4)
    finally:
        c.nodes["queue-3"].popen.send_signal(signal.SIGCONT)


def test_what_is_missing_is_named(c):
    """As api.md shows it."""
    leader = c.leaders()[0]
    asked, other = sorted(set(c.nodes) - {leader})
    with stream(c.admin(asked)) as events:
        c.kill(other)
        c.kill(leader)
        notices = (json.loads(e["data"]) for e in events if e.get("event") == "missing")
        assert 0 in next(n for n in notices if set(n["missing_nodes"]) == {leader, other})["missing_shards"]
        assert c.admin(asked).get("/api/v2/backups")["missing_shards"] == [0]
        assert c.nodes[asked].stop() == 0
