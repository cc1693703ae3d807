"""A change holds on every daemon when its call returns, or the answer says who has not confirmed it."""
import contextlib
import itertools
import json
import signal
import threading

import pytest
from harness.admin import Admin
from harness.cli import Cli
from harness.cluster import Cluster
from harness.customers import Customers
from harness.inject import Api, simple
from harness.ports import free_port
from harness.wait import wait_until

NO_WAIT = {"Postrider-Confirm": "no"}
labels = (f"c{i}" for i in itertools.count())


@pytest.fixture(scope="module")
def c():
    cluster = Cluster("in force")  # two shards, so one scheduler leads none
    cluster.http_port = free_port()
    with contextlib.closing(cluster):
        cluster.start(config={"ingress": {"http": {"address": f"127.0.0.1:{cluster.http_port}"}},
                              "customers": {"self_service": True}})
        Customers(cluster).add_tenant("shop")
        Customers(cluster).verified_domain("shop", "src.example")
        yield cluster


def call(admin, method, path, body=None, headers=()):
    """The answer, and who has not confirmed."""
    status, text, said = admin.request(method, "/api/v2/" + path, body and json.dumps(body),
                                       {"Content-Type": "application/json", **dict(headers)})
    assert status // 100 == 2, text
    return json.loads(text or "null"), said.get("Postrider-Unconfirmed", "")


def add_credential(admin, headers=()):
    return call(admin, "POST", "credentials", {"tenant": "shop", "label": next(labels)}, headers)


def as_tenant(c, node, credential):
    return Admin(c.nodes[node].node["admin"], token=credential["secret"])


def uses(c, credential):
    """The statuses from all threads of the ingress and from all schedulers."""
    sent = {Api(c.http_port, credential["secret"]).post(simple("ann@dest.example"))[0] for _ in range(4)}
    return sent | {as_tenant(c, node, credential).status_of("/api/v2/tenants/shop") for node in c.nodes}


def leader_and_idle(c):
    leaders = c.wait_leaders()
    return leaders[0], min(set(c.nodes) - set(leaders.values()))


@contextlib.contextmanager
def frozen(process, seconds=600):
    process.signal(signal.SIGSTOP)
    thaw = threading.Timer(seconds, process.signal, [signal.SIGCONT])
    thaw.start()
    try:
        yield
    finally:
        thaw.cancel()
        process.signal(signal.SIGCONT)


@pytest.mark.parametrize("node", ["queue-1", "queue-2", "queue-3"])
def test_a_credential_begins_and_ends_with_its_call(c, node):
    for _ in range(3):
        credential, _ = add_credential(c.admin(node))
        assert uses(c, credential) == {200}
        call(c.admin(node), "DELETE", "credentials/" + credential["id"])
        assert uses(c, credential) == {401}


def test_many_changes_wait_once(c):
    admin = c.admin(leader_and_idle(c)[0])
    credentials = [add_credential(admin, NO_WAIT)[0] for _ in range(3)]
    first = call(admin, "GET", "revision")[0]["revision"]
    assert all(uses(c, x) == {200} for x in credentials)
    for x in credentials:
        call(admin, "DELETE", "credentials/" + x["id"], headers=NO_WAIT)
    assert call(admin, "GET", "revision")[0]["revision"] > first
    assert all(uses(c, x) == {401} for x in reversed(credentials))


def test_a_node_catches_up_before_it_denies_something_new(c):
    for i in range(4):
        leader, idle = leader_and_idle(c)
        with frozen(c.nodes[idle], 0.1):
            new, _ = add_credential(c.admin(leader), NO_WAIT)
            if i % 2:
                assert c.admin(idle).status_of("/api/v2/credentials/" + new["id"]) == 200
            else:
                assert as_tenant(c, idle, new).status_of("/api/v2/tenants/shop") == 200


def test_a_reload_has_reached_all_threads(c):
    for i in range(3):
        c.write_config({"ingress": {"trusted_networks": [f"127.0.0.{10 + i}/32"]}})
        assert c.admin("ingress").post("/api/v1/config", {})["ok"]
        for _ in range(4):
            c.submit(sender="desk@ours.example", source=f"127.0.0.{10 + i}")


def test_a_drained_node_leads_nothing(c):
    node = c.wait_leaders()[1]
    _, missing = call(c.api, "POST", "cluster", {"op": "drain", "name": node})
    assert all(f"shard {shard}" in missing for shard, leader in c.leaders().items() if leader == node)
    Cli(c).ok("undrain", node)


def test_silent_daemons_are_named_and_waited_for_once(c):
    leader, idle = leader_and_idle(c)
    admin = c.admin(leader)
    with frozen(c.processes["deliverer"]):
        own, missing = add_credential(admin)
        assert "deliverer " in missing
    with frozen(c.nodes[idle]):
        for _ in range(50):  # with a wait each, they would miss the test's deadline
            assert f"scheduler {idle}" in call(admin, "PATCH", "credentials/" + own["id"], {"may_send": True})[1]
        assert call(as_tenant(c, leader, own), "POST", "domains/src.example/verify", {"reason": "x"})[1] == "some"
        told = Cli(c).run("-c", c.config_of(leader), "tenant", "set", "shop", "intake_rate=9000/h", config=False)
        assert told.returncode == 0 and f"not yet confirmed by scheduler {idle}" in told.stderr
    wait_until(lambda: call(admin, "GET", "revision")[1] == "", 60, "all confirm again")
