"""Six nodes, of which none has every shard: the suppression list, backups, and restores.
The tests share the cluster, and kill it in the end."""
import http.client
import itertools
import os
import re

import pytest
import yaml

from harness.box import Plain
from harness.cli import Cli
from harness.cluster import Cluster
from harness.contents import Mailing
from harness.ports import free_port
from harness.smtp import mail
from harness.wait import holds, wait_until

PATH = "/api/v1/suppressions"
USER = ["--user", "root" if os.geteuid() else "nobody"]
COMMON = {
    "queue": {"shards": 4, "retry": ["1h"]},
    "log": {"level": "info"},
    "suppression": {"enabled": True, "at_injection": "drop"},
    "admin": {"tokens": [{"name": "backup", "role": "admin", "content": True, "token": "b" * 30}]},
}
pytestmark = pytest.mark.deadline(300)


@pytest.fixture(scope="module")
def c():
    c = Cluster("placed-data", COMMON, size=6)
    c.web, c.backup = free_port(), os.path.join(c.dir, "backup")
    c.sink.rules["rcpt"] = lambda _, to: {"gone": "550 5.1.1 no such user", "kept": "450 4.2.2 full"}.get(to[:4])
    try:
        c.start(config={"feedback": {"keys": [{"secret": "what nobody can guess"}],
                                     "unsubscribe": {"url": "https://u.ours.example", "address": f"127.0.0.1:{c.web}",
                                                     "classes": ["normal"]}}})
        c.wait_leaders()
        yield c
    finally:
        c.close()


def listed(c, node):
    return {e["address"] for e in c.admin(node).get(PATH)["suppressions"]}


def add(c, node, addresses):
    wait_until(
        lambda: c.admin(node).post(PATH, {"action": "add", "addresses": addresses})["everywhere"], 60, "confirmations"
    )


def unsubscribe(c, delivered):
    token = re.search(rb"List-Unsubscribe:\s*<https://u\.ours\.example/([^>]+)>", delivered.header)[1].decode()
    h = http.client.HTTPConnection("127.0.0.1", c.web, timeout=60)
    try:
        h.request(
            "POST", "/" + token, "List-Unsubscribe=One-Click", {"Content-Type": "application/x-www-form-urlencoded"}
        )
        return h.getresponse().status == 200
    finally:
        h.close()


def assert_stopped(c, address):
    """So many messages reach every open shard."""
    before = len(c.sink.all(address))
    ids = {c.submit(address, mail()) for _ in range(12)}
    wait_until(lambda: not ids & {m["id"] for m in c.messages()}, 60, "they leave the queue")
    assert len(c.sink.all(address)) == before


def test_one_list_for_all_shards(c):
    gone = {f"gone{i}@dest.example" for i in range(12)}
    for address in gone:
        c.submit(address)
    for name in c.nodes:
        wait_until(lambda: listed(c, name) == gone, 60, f"the bounces of all shards on {name}")
    add(c, "queue-6", ["ann@dest.example"])
    assert_stopped(c, "ann@dest.example")
    c.submit("bob@dest.example")
    wait_until(lambda: unsubscribe(c, c.sink.one("bob@dest.example")), 60, "an answer to the POST")
    assert_stopped(c, "bob@dest.example")
    assert not any(c.log(name).events("suppression_moved") for name in c.nodes), "another shard had entries"


def test_backup_through_one_node(c):
    c.mailing = Mailing("kept")
    c.mailing.send(c, 24)
    c.kept = set(c.mailing.ids.values())
    c.submit("eve@dest.example")
    c.sink.one("eve@dest.example")
    wait_until(lambda: {m["id"] for m in c.messages()} == c.kept, 60, "only deferred mail is queued")
    seed = os.path.join(c.dir, "seed.yaml")
    with open(seed, "w", encoding="utf-8") as f:
        yaml.dump({**c.config, "cluster": {"nodes": c.listed[-1:]}}, f, Plain)
    assert "is complete" in Cli(c).ok("snapshot", "save", c.backup, "-c", seed, config=False)
    c.saved_shards = len(c.places())


def test_a_shard_without_a_leader(c):
    """It blocks no unsubscribe, and fails a backup by name."""
    voters = {m["name"] for m in c.newest()["members"] if m["voter"]}
    shard, replicas = next((s, sorted(r)) for s, r in c.places().items() if len(r) == 3)
    for name in replicas[:2]:
        c.kill(name)
    assert len(voters - set(replicas[:2])) >= 3
    wait_until(lambda: unsubscribe(c, c.sink.one("eve@dest.example")), 60, "an answer to the POST")
    wait_until(lambda: "eve@dest.example" in listed(c, replicas[2]), 60, "the third node has the entry")
    wait_until(lambda: shard not in c.leaders(), 60, "the last replica does not lead")
    r = Cli(c).run("snapshot", "save", os.path.join(c.dir, "failed"))
    assert (
        r.returncode != 0
        and f"shard {shard} has no leader" in r.stderr
        and not os.path.exists(os.path.join(c.dir, "failed"))
    ), r
    c.kill(replicas[2])
    rest = ["snapshot", "save", os.path.join(c.dir, "rest"), "--node", c.running()[0]]
    assert f"shard {shard} cannot be read" in Cli(c).run(*rest).stderr
    assert "is saved, but damaged" in Cli(c).ok(*rest, "--allow-damage")
    assert f"shard {shard} is missing" in Cli(c).run("snapshot", "check", rest[2]).stderr
    for name in replicas:
        c.run(name)
    c.wait_ready(replicas)
    c.wait_leaders()
    assert_stopped(c, "eve@dest.example")


def test_mail_moves_while_shard_0_has_no_majority(c):
    """Only a domain whose home is left can get mail, so there are several."""
    domains = [f"d{i}.example" for i in range(16)]
    for domain in domains:
        c.dns.mx(domain, (10, "mx." + domain, c.sink.host))
    add(c, "queue-1", [f"no@{d}" for d in domains])
    view, places = c.newest(), c.places()

    def survivors(dead):
        left = [s for s in view["shards"][1:] if 2 * len(places[s["shard"]] - set(dead)) > len(places[s["shard"]])]
        return min(sum(s["home"] for s in left), sum(s["life"] == "open" for s in left))
    victims = max(itertools.combinations([m["name"] for m in view["members"] if m["voter"]], 3), key=survivors)

    def told():
        return sum(len(c.log(name).events("problem", kind="suppression_outdated")) for name in c.nodes)
    before = told()
    for name in victims:
        c.kill(name)
    for name in c.running():
        wait_until(lambda: not c.cluster(name)["shards"][0]["leads"], 60, "shard 0 has no leader")
    wait_until(lambda: told() > before, 60, "the operator is told")
    # A message that has gone to a shard as it lost its majority would wait for it.
    wait_until(
        lambda: all(s["leader"] not in victims for n in c.running() for s in c.cluster(n)["shards"][1:]),
        60,
        "no victim leads",
    )
    ids = {d: c.submit(f"no@{d}") for d in domains}
    for domain in domains:
        c.submit(f"free@{domain}")
    domain = wait_until(lambda: next((d for d in domains if c.sink.all(f"free@{d}")), None), 60, "mail moves")
    wait_until(lambda: ids[domain] not in {m["id"] for m in c.messages()}, 60, "the listed one leaves the queue")
    assert not [d for d in domains if c.sink.all(f"no@{d}")]


def assert_whole(c, new):
    wait_until(lambda: len(new.leaders()) == c.saved_shards, 60, new.leaders)

    @holds
    def all_is_there():
        assert {m["id"] for m in new.messages()} == c.kept
        assert listed(new, "queue-1") >= {"ann@dest.example", "bob@dest.example", "gone1@dest.example"}
        for to, id_ in c.mailing.ids.items():
            answers = (new.admin(name).request("GET", f"/api/v1/messages/{id_}/content")[1] for name in new.running())
            assert any(content.endswith(c.mailing.contents[to]) for content in answers), to


@pytest.fixture
def new(c):
    for name in c.processes:
        if c.processes[name].running():
            c.kill(name)
    new = Cluster("restored", COMMON)
    yield new
    new.close()


@pytest.mark.deadline(600)
@pytest.mark.parametrize("together", [False, True])
def test_restore(c, new, together):
    new.write_config()
    nodes = list(new.nodes) if together else ["queue-1"]
    options = USER + ["--together", "monday"] * together
    for name in nodes:
        Cli(new).ok("restore", "--new-cluster", c.backup, "-c", new.config_of(name), *options, config=False)
    parts = [[d for d in os.listdir(new.data_of(name) + "/queue") if d.startswith("shard-")] for name in nodes]
    assert sum(map(len, parts)) == c.saved_shards and all(parts)
    new.start(nodes)
    assert_whole(c, new)
    if together:
        def short():
            return [(s["shard"], s["replicas"]) for s in new.newest()["shards"] if s["current"] != 3]
        # the copies are made a few at a time, so each has its own deadline
        for left in reversed(range(c.saved_shards)):
            wait_until(lambda left=left: len(short()) <= left, 180, lambda: str(short()), poll=0.5)
        new.kill("queue-1")
        wait_until(lambda: {m["id"] for m in new.messages()} == c.kept, 60, "the others have the mail of queue-1")
    else:
        new.sink.down()
        new.start(["ingress", "deliverer"])
        assert new.submit("new@dest.example") in {m["id"] for m in new.messages()}
