"""The postrider command in a cluster: it shows and changes the messages of all nodes, and says if a node is missing."""
import json
import re
import threading
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from types import SimpleNamespace

import pytest

from harness.cli import Cli
from harness.cluster import Cluster
from harness.load import Load
from harness.wait import wait_until

pytestmark = pytest.mark.deadline(240)
REFUSED, UNAVAILABLE, PARTIAL = 4, 5, 7


@pytest.fixture
def cluster(request):
    # Over TCP the content of messages takes a token.
    token = {"name": "test", "role": "admin", "token": "0123456789abcdef", "content": True}
    c = Cluster(request.node.name, {"queue": {"shards": 3, "retry": ["1h"]}, "admin": {"tokens": [token]}})
    yield c
    c.close()


def test_queue_of_all_nodes(cluster):
    """One list has the messages of all shards; each message can be shown, held, released and deleted by its id from any node."""
    cluster.sink.down()
    cluster.start()
    cluster.wait_spread()
    cli = Cli(cluster)
    cli.ok("wait", "ready")
    ids = sorted(cluster.submit(f"u{i}@dest.example") for i in range(24))
    # By load, so that each shard has some.
    wait_until(lambda: sorted(m["id"] for m in cli.json("queue", "list")["messages"]) == ids, 30, "all are listed once")
    assert cli.json("status")["queue"]["messages"] == len(ids)
    for id_ in ids[:6]:
        assert cli.json("msg", "get", id_)["id"] == id_
        assert "Subject:" in cli.ok("msg", "cat", id_)
    cli.ok("msg", "hold", *ids[:6])
    wait_until(lambda: sorted(m["id"] for m in cli.json("queue", "list", "--state", "held")["messages"]) == ids[:6], 20, "six held")
    cli.ok("msg", "release", *ids[:6])
    cli.ok("msg", "delete", *ids[6:12], "--yes")
    wait_until(lambda: len(cli.json("queue", "list")["messages"]) == 18, 20, "six are gone")
    # Whoever led a shard when its mail came in does not see how it ends.
    cli.ok("leader", "transfer", "0", next(n for n in cluster.running() if n != cluster.leaders()[0]))
    cluster.sink.up()

    def delivered():
        """Released messages may be in delivery when they are to be sent: then the command says so, and is repeated."""
        cli.run("msg", "retry", "--all", "--yes")
        return len(cluster.sink.all()) == 18
    wait_until(delivered, 60, "the rest is delivered")
    wait_until(lambda: not cli.json("queue", "list")["messages"], 20, "and has left the queue")
    found = cli.lines("msg", "find", "--domain", "dest.example")
    assert sorted(m["id"] for m in found) == ids and [m["at_ms"] for m in found] == sorted((m["at_ms"] for m in found), reverse=True)
    assert sorted(m["id"] for m in found if m["state"] == "deleted") == sorted(ids[6:12])
    assert {m["state"] for m in found} == {"deleted", "delivered"}, found
    # They share one Message-ID, on three nodes: the latest is told, with what each of them knows.
    assert cli.ok("msg", "trace", found[0]["message_id"]) == cli.ok("msg", "trace", found[0]["id"])
    assert not any(" for ," in cli.ok("msg", "trace", m["id"]) for m in found if m["state"] == "delivered")


def test_a_stream_is_not_forwarded(cluster):
    cluster.start()
    for version in (1, 2):
        status, answer, _ = cluster.admin("queue-1").request("GET", f"/api/v{version}/events/stream?node=queue-2")
        assert status == 400 and b"cannot be forwarded" in answer


def test_a_node_is_missing(cluster):
    cluster.sink.down()
    cluster.start()
    cluster.wait_spread()
    cli = Cli(cluster)
    cluster.kill("queue-2")
    cluster.wait_leaders()
    cluster.submit("u@dest.example")
    assert "queue: 1 message, " in cli.run("status").stdout
    r = cli.run("queue", "list")
    assert r.returncode == PARTIAL and "queue-2" in r.stderr, (r.returncode, r.stderr)
    # Not twice a second.
    r = cli.run("events", "tail", "--timeout", "3s")
    assert r.returncode == 0 and r.stderr.count("queue-2 is missing") == 1 and len(r.stderr.splitlines()) == 1, r.stderr
    r = cli.run("member", "remove", "queue-1", "--no-wait")
    assert r.returncode == REFUSED, (r.returncode, r.stderr)
    assert cli.run("wait", "quorum-plus-one", "--timeout", "1s").returncode != 0
    # The remaining nodes answer, and the output names the shards without an answer.
    assert "has no leader" not in cli.run("queue", "shape").stderr
    cluster.kill("queue-3")
    wait_until(lambda: cli.run("queue", "shape").stderr.count("has no leader") == 3, 30, "three shards have no leader")
    r = cli.run("msg", "retry", "--all", "--yes")
    assert r.returncode == PARTIAL and "shard 2 has no leader" in r.stderr, (r.returncode, r.stderr)
    wait_until(lambda: len(re.findall(r"NO LEADER(?: +-){4}", cli.run("cluster", "status").stdout)) == 3, 30, "nothing is known of three shards")
    out = cli.run("status").stdout
    assert "0 held, in the shards that have" in cli.run("top", "--once").stdout
    assert "lacks the leader of a shard" in out and "queue: unknown while no shard has a leader" in out, out
    cluster.run("queue-3")
    cluster.run("queue-2")
    cluster.wait_ready(["queue-2", "queue-3"])
    cli.ok("wait", "quorum-plus-one")


def test_a_busy_cluster_can_lose_a_node(cluster):
    cluster.start(config={"queue": {"shards": 6}})
    cluster.wait_leaders()
    load = Load(cluster.address, sessions=4, pause=0.01).start()
    try:
        cluster.sink.wait(n=50)
        for _ in range(3):
            Cli(cluster).ok("wait", "quorum-plus-one", "--timeout", "20s")
    finally:
        load.stop()


def test_before_the_cluster_begins(cluster):
    """Nodes without a place in a cluster have no mail, say so, and take no harm from whoever asks for some."""
    cluster.write_config()
    for name in ("queue-1", "queue-2"):
        cluster.run(name)
        wait_until(lambda: cluster.admin(name).status_of("/livez") == 200, 20, f"{name} answers")
    cli = Cli(cluster)
    assert "there is no cluster yet" in cli.run("cluster", "status").stderr
    for words in (["queue", "list"], ["msg", "hold", "--all", "--yes"], ["msg", "retry", "--domain", "x.example", "--yes"],
                  ["msg", "find", "--domain", "x.example"], ["msg", "trace", "<a@b.example>"], ["msg", "get", "0006HA0AXHP40009"],
                  ["msg", "cat", "0006HA0AXHP40009"], ["queue", "flush"], ["dest", "suspend", "x.example"], ["queue", "shape"]):
        r = cli.run(*words)
        assert r.returncode in (UNAVAILABLE, PARTIAL) and "are supported" not in r.stderr and "queue id" not in r.stderr, (words, r.returncode, r.stderr)
    assert cluster.running() == ["queue-1", "queue-2"]


def test_a_node_that_asks_to_join(cluster):
    """It is not missing: it has no mail. An id that is given twice is one message."""
    cluster.sink.down()
    cluster.start()
    cluster.wait_spread()
    id_ = cluster.submit("u@dest.example")
    name = cluster.new_node()
    cluster.write_config()
    cluster.run(name)
    wait_until(lambda: cluster.admin(name).status_of("/livez") == 200, 20, f"{name} answers")
    cli = Cli(cluster)
    for act in ("hold", "release"):
        r = cli.run("msg", act, id_, id_.lower())
        assert r.returncode == 0 and r.stdout.startswith("1 of 1") and not r.stderr, (r.returncode, r.stdout, r.stderr)


def test_drain_and_transfer(cluster):
    cluster.start()
    cluster.wait_spread()
    cli = Cli(cluster)
    assert cli.run("wait", "drained", "queue-1", "--timeout", "1s").returncode == 124
    assert cli.run("wait", "drained", "nobody").returncode == 2 and cli.run("wait", "drained").returncode == 2
    cli.ok("drain", "queue-1", "--no-wait")
    cli.ok("wait", "drained", "queue-1", timeout=100)
    assert "queue-1" not in cluster.leaders().values()
    cli.ok("undrain", "queue-1", timeout=100)
    done = cli.json("leader", "transfer", "0", "queue-3", timeout=100)
    assert (done["op"], done["name"], done["shard"], done["complete"]) == ("prefer", "queue-3", 0, True)
    assert cluster.leaders()[0] == "queue-3"
    cli.ok("shard", "rebalance", timeout=100)
    cluster.wait_spread()
    out = cli.ok("cluster", "status")
    assert all(n in out for n in cluster.nodes)


class Forgetful(BaseHTTPRequestHandler):
    """A leader that stores a change but loses its leadership before it answers; afterwards it knows the present state."""

    def reply(self, status, body):
        text = json.dumps(body).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(text)))
        self.send_header("Content-Type", "application/json")
        self.end_headers()
        self.wfile.write(text)

    def do_GET(self):
        members = [{"id": i + 1, "name": n, "voter": True} for i, n in enumerate(self.server.members)]
        self.reply(200, {"node": "queue-1", "revision": len(members), "members": members, "pending": [], "shards": []})

    def do_POST(self):
        name = json.loads(self.rfile.read(int(self.headers["Content-Length"])))["name"]
        if name in self.server.members:
            self.reply(409, {"error": {"code": "refused", "message": "there is a member of that name"}})
        else:
            self.server.members.append(name)
            self.reply(503, {"error": {"code": "outcome_unknown", "message": "nobody knows"}})

    def log_message(self, *_):
        pass


@contextmanager
def imitated(handler, tmp_path, size=1):
    """A cluster of so many nodes that this handler imitates, and the command for it."""
    servers = [ThreadingHTTPServer(("127.0.0.1", 0), handler) for _ in range(size)]
    nodes = []
    for i, s in enumerate(servers):
        s.members, s.index = ["queue-1"], i
        threading.Thread(target=s.serve_forever, daemon=True).start()
        nodes.append({"name": f"queue-{i + 1}", "address": f"ipc://{tmp_path}/bus{i}", "admin": f"127.0.0.1:{s.server_port}"})
    config = tmp_path / "postrider.yaml"
    cluster = {"node": "queue-1", "nodes": nodes}
    config.write_text(json.dumps({"hostname": "queue-1.example.com", "cluster": cluster}))
    try:
        yield Cli(SimpleNamespace(dir=str(tmp_path), config_path=str(config)))
    finally:
        for s in servers:
            s.shutdown()
            s.server_close()


def test_a_change_whose_answer_was_lost(tmp_path):
    """The command repeats the change and is refused because it is done already: that is not a failure. A real refusal is."""
    with imitated(Forgetful, tmp_path) as cli:
        assert "queue-2" in cli.ok("member", "add", "queue-2", "--no-wait")
        assert cli.run("member", "add", "queue-2", "--no-wait").returncode == REFUSED


class Unaware(Forgetful):
    """A leader that hears of queue-2 only after others have."""
    asked = 0

    def do_GET(self):
        self.reply(200, {"node": "queue-1", "revision": 1, "members": [], "pending": [{"name": "queue-2"}], "shards": []})

    def do_POST(self):
        name = json.loads(self.rfile.read(int(self.headers["Content-Length"])))["name"]
        Unaware.asked += 1
        if name == "queue-2" and Unaware.asked > 1:
            self.reply(200, {"revision": 2})
        else:
            self.reply(404, {"error": {"code": "refused", "message": "no node with this name asks to join"}})


class Full(Forgetful):
    """A node that remembers more messages than it lists at once."""

    def do_GET(self):
        rows = [{"id": f"{i:016}", "at_ms": i, "sender": "s@src.example", "recipients": ["u@dest.example"], "state": "delivered"} for i in (1, 2)]
        self.reply(200, {"node": "queue-1", "since_ms": 1, "total": 7, "messages": rows})


def test_more_than_a_node_lists(tmp_path):
    with imitated(Full, tmp_path) as cli:
        r = cli.run("msg", "find", "--domain", "dest.example", "--limit", "0", "-o", "name")
        assert len(r.stdout.split()) == 2 and "2 of 7 messages shown, the latest ones" in r.stderr, (r.stdout, r.stderr)


def test_a_node_that_the_leader_has_not_heard_yet(tmp_path):
    with imitated(Unaware, tmp_path) as cli:
        assert "queue-2" in cli.ok("member", "add", "queue-2", "--no-wait") and Unaware.asked == 2
        r = cli.run("member", "add", "queue-3", "--no-wait")
        assert r.returncode != 0 and "asks to join" in r.stderr and Unaware.asked == 3


class Hundred(Forgetful):
    """A seed that answers for a hundred members. Shard 100 is retired, and a replica of shard 201 moves."""

    def do_GET(self):
        merged = self.path.startswith("/api/v2/")
        node = self.path.partition("node=")[2] or "queue-1"
        members = [{"id": i, "name": f"queue-{i}", "replicas": 7} for i in range(1, 101)]
        shards = []
        for n in (n for n in range(202) if n != 100):
            leader = f"queue-{n % 100 + 1}"
            shards.append({"shard": n, "leader": leader, "leader_id": n % 100 + 1, "leads": merged or leader == node, "moving": n == 201,
                           "replicas": [{"name": "queue-9", "state": "adding" if n == 201 else "current"}]})
        whose = {"nodes": [{"node": m["name"], "ready": True} for m in members]} if merged else {"node": node, "ready": True}
        self.reply(200, {**whose, "revision": 1, "placed": True, "copies": 3, "members": members, "shards": shards})


def test_a_hundred_nodes_through_one(tmp_path, monkeypatch):
    monkeypatch.setattr(ThreadingHTTPServer, "request_queue_size", 128)
    with imitated(Hundred, tmp_path) as cli:
        out = cli.ok("cluster", "status")
        assert len(re.findall(r" voter +ready ", out)) == 100 and "201 shards on 100 nodes, queue.copies 3; 1 moving" in out, out
        assert re.findall(r"^ *(\d+) +queue-", out, re.M) == ["201"] and "queue-9 (adding)" in out, out
        assert len(re.findall(r"^ *\d+ +queue-", cli.ok("cluster", "status", "-o", "wide"), re.M)) == 201
        assert [view["node"] for view in cli.json("cluster", "status")] == [f"queue-{i}" for i in range(1, 101)]
