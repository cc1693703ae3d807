"""From an earlier version to this one while mail flows, process by process, with real programs of both. tests/upgrade.sh builds the
earlier one; without it there is nothing to test."""
import datetime
import os
import re
import subprocess
import urllib.request

import pytest
import yaml

from harness.admin import ApiError
from harness.box import program, root_option
from harness.cluster import Cluster
from harness.contents import wait_compressed
from harness.customers import Customers
from harness.dkim_keys import signatures
from harness.faults import Trial
from harness.ports import free_port
from harness.sink import Slow
from harness.smtp import mail
from harness.wait import wait_until

OLD = os.environ.get("POSTRIDER_OLD_BIN")
PACKING = 13  # the feature level
SEED = int(os.environ.get("POSTRIDER_SEED", "20261121"))
CONFIG = {"queue": {"shards": 3, "hold_time": "20s", "retry": ["1s", "2s"], "retry_jitter": "10%"},
          "log": {"level": "info"},
          "ingress": {"timeouts": {"commit": "8s"}}}

pytestmark = [pytest.mark.skipif(not OLD, reason="POSTRIDER_OLD_BIN names no earlier version"), pytest.mark.deadline(400)]


@pytest.fixture
def cluster(request):
    c = Cluster(request.node.name, CONFIG)
    yield c
    c.close()


def write(path, config):
    """At once: a process that was just started may be reading the file."""
    with open(path + ".new", "w", encoding="utf-8") as f:
        yaml.safe_dump(config, f, sort_keys=False)
    os.replace(path + ".new", path)


def fit(path, old):
    """The tests' configuration has a setting that an earlier version may refuse and does not need. True: the version knows it."""
    with open(path, encoding="utf-8") as f:
        config = yaml.safe_load(f)
    config["admin"]["loopback"] = "admin"
    write(path, config)
    check = [os.path.join(OLD, "postrider-scheduler"), "-c", path, "--check"] + root_option()
    if not old or subprocess.run(check, capture_output=True).returncode == 0:
        return True
    del config["admin"]["loopback"]
    write(path, config)
    return False


def restart(c, name, old):
    """Restarts the processes in order, with the programs of that version."""
    p = c.processes[name]
    assert p.popen is None or p.stop() == 0
    fit(p.argv[p.argv.index("-c") + 1], old)
    file = os.path.basename(p.argv[0])
    p.argv[0] = os.path.join(OLD, file) if old else program(file)
    p.start()


def levels(c):
    return {n: c.cluster(n)["level"] for n in c.nodes}


def everywhere(c, path, body):
    """Each node does it for the shards that it leads. Returns the number of nodes that did, or the refusal."""
    try:
        return sum(c.admin(n).post(path, body)["changed"] for n in c.nodes)
    except ApiError as e:
        return e.status


def limits(c):
    return everywhere(c, "/api/v1/overrides", {"action": "set", "destination": "slow.example", "limits": {"connections": 2}})


def test_rolling_upgrade(cluster):
    """Every mixture of versions works, also on the way back. Features that only the new version knows are used once all nodes have
    it, and not before."""
    c = cluster
    c.write_config()
    for d in (c.config["data_dir"], c.config["runtime_dir"]):
        os.makedirs(d, mode=0o700, exist_ok=True)
    for name in c.processes:
        restart(c, name, old=True)
    c.wait_ready(list(c.processes))
    c.wait_spread()
    wait_until(lambda: min(levels(c).values()) > 0, 30, "what all have may be used")
    before = levels(c)["queue-1"]
    closed = ["closed.example"] if fit(c.config_of("queue-1"), old=True) else []
    for name in closed:
        assert everywhere(c, "/api/v1/suspensions", {"action": "suspend", "destination": name}) == 1
    t = Trial(c, SEED)
    for name, old in (("queue-1", False), ("queue-1", True), ("queue-1", False), ("ingress", False), ("queue-2", False),
                      ("deliverer", False), ("queue-3", False)):
        # It never falls, so one that was raised too soon stays. A node that has just started reads it within a second.
        wait_until(lambda: set(levels(c).values()) == {before}, 30, lambda: f"the level is {before}: {levels(c)}")
        t.flows(f"before {name} is changed")
        if before < PACKING and name == "queue-3":
            assert c.admin("ingress").metrics().sum("postrider_ingress_compressed_bytes_total") == 0
        restart(c, name, old)
        c.wait_ready(list(c.processes))
        t.flows(f"with {name} of {'the old' if old else 'this'} version", 40)
    known = max(c.cluster("queue-1")["feature_levels"].values())
    wait_until(lambda: set(levels(c).values()) == {known}, 30, lambda: f"all of it may be used: {levels(c)}")
    assert [s["destination"] for s in c.api.get("/api/v1/suspensions")["suspensions"]] == closed
    assert limits(c) == 1
    wait_compressed(c)
    for name, old in (("deliverer", True), ("ingress", True), ("deliverer", False), ("ingress", False)):
        restart(c, name, old)
        c.wait_ready(list(c.processes))
        t.flows(f"with {name} of {'the old' if old else 'this'} version, and compressed mail", 80)
    t.judge()


def test_limits_hold_during_an_upgrade(cluster):
    """Old and new schedulers lend each other a tenant's connections, and a quota or warm-up budget is not granted twice."""
    c, new_address, today = cluster, "127.0.9.1", str(datetime.datetime.now(datetime.timezone.utc).date())
    c.write_config({"tenants": [{"name": "shop", "connections": 2}, {"name": "daily", "quota": "5/d"}],
                    "sources": [{"name": "new", "ipv4": new_address, "warmup": {"start": today, "days": [8, 8]}}, {"name": "old", "ipv4": "127.0.9.2"}],
                    "pools": [{"name": "default", "sources": ["new", "old"]}]})
    if not fit(c.config_of("queue-1"), old=True) or subprocess.run(
            [os.path.join(OLD, "postrider-scheduler"), "-c", c.config_of("queue-1"), "--check"] + root_option(), capture_output=True).returncode != 0:
        pytest.skip("the earlier version has no limits for tenants")
    for d in (c.config["data_dir"], c.config["runtime_dir"]):
        os.makedirs(d, mode=0o700, exist_ok=True)
    for name in c.processes:
        restart(c, name, old=name in c.nodes)
    c.wait_ready(list(c.processes))
    c.wait_spread()
    c.sink.rules["eod"] = lambda session, _: Slow(0.1)

    def of(tenant):
        return [t for t in c.sink.all() if t.sender.startswith(tenant)]

    for step, name in enumerate([None, *c.nodes], 1):
        if name is not None:
            restart(c, name, old=False)
            c.wait_ready(list(c.processes))
            c.wait_spread()
        with c.smtp() as client:
            for i, tenant in enumerate(["shop"] * 40 + ["daily"] * 6):
                client.message(f"{tenant}@src.example", f"u{step}-{i}@dest.example", f"X-Tenant: {tenant}\r\n\r\nx\r\n".encode())
        wait_until(lambda: len(of("shop")) >= 40 * step, 60, lambda: f"mail moves after {name}: {len(of('shop'))}")
    assert max(sum(o.started <= t.started < o.ended for o in of("shop")) for t in of("shop")) <= 2
    assert 0 < len(of("daily")) <= 5
    assert 0 < sum(t.session.peer[0] == new_address for t in c.sink.all()) <= 8


def test_the_suppression_list_holds_during_an_upgrade(cluster):
    """Earlier versions have it in every shard, and their ingress goes on writing there."""
    c, web, path, stopped = cluster, free_port(), "/api/v1/suppressions", set()
    c.write_config({"suppression": {"enabled": True, "at_injection": "drop"},
                    "feedback": {"keys": [{"secret": "what nobody can guess"}],
                                 "unsubscribe": {"url": "https://u.example", "address": f"127.0.0.1:{web}", "classes": ["normal"]}}})
    if subprocess.run([os.path.join(OLD, "postrider-scheduler"), "-c", c.config_of("queue-1"), "--check"] + root_option(),
                      capture_output=True).returncode != 0:
        pytest.skip("the earlier version has no suppression list")
    c.sink.rules["rcpt"] = lambda _, to: "550 5.1.1 no such user" if to.startswith("gone") else None
    for d in (c.config["data_dir"], c.config["runtime_dir"]):
        os.makedirs(d, mode=0o700, exist_ok=True)

    def is_listed():
        return all({e["address"] for e in c.admin(n).get(path)["suppressions"]} == stopped for n in c.nodes)

    def change_and_check(step):
        gone, manual, left = (f"{kind}{step}@dest.example" for kind in ("gone", "manual", "left"))
        c.wait_ready(list(c.processes))
        c.wait_leaders()
        wait_until(lambda: c.admin(list(c.nodes)[step % 3]).post(path, {"action": "add", "addresses": [manual]})["everywhere"], 60)
        c.submit([gone, left])
        token = re.search(rb"List-Unsubscribe:\s*<https://u\.example/([^>]+)>", c.sink.one(left).header)[1].decode()
        wait_until(lambda: urllib.request.urlopen(f"http://127.0.0.1:{web}/{token}", b"List-Unsubscribe=One-Click").status == 200, 60)
        stopped.update((gone, manual, left))
        wait_until(is_listed, 60, "all nodes list the same")
        before = len(c.sink.all())
        for _ in range(6):
            c.submit(sorted(a for a in stopped if not a.startswith("gone")))
        wait_until(lambda: not c.messages(), 60, "the queue is empty")
        assert not [t for t in c.sink.all()[before:] if stopped & set(t.rcpts)]

    for name in c.processes:
        restart(c, name, old=True)
    change_and_check(0)
    for step, name in enumerate([*c.nodes, "ingress"], 1):
        restart(c, name, old=False)
        change_and_check(step)
    wait_until(lambda: {e["shard"] for n in c.nodes for e in c.log(n).events("suppression_moved")} == {"1", "2"}, 60, "the copies go")
    assert is_listed()
    c.wait_equal()


def test_mail_of_a_stored_tenant_waits_for_the_upgrade(cluster):
    """An older ingress would not confine it, and an older deliverer would not sign it. Other mail moves."""
    c, content = cluster, mail(sender="a@shop.example", extra="X-Tenant: shop\r\n")
    c.write_config()
    for d in (c.config["data_dir"], c.config["runtime_dir"]):
        os.makedirs(d, mode=0o700, exist_ok=True)
    for name in c.processes:
        restart(c, name, old=name not in c.nodes)
    c.wait_ready(list(c.processes))
    Customers(c).add_tenant("shop")
    Customers(c).verified_domain("shop", "shop.example")
    wait_until(lambda: all(Customers(c.admin(n)).call("GET", "domains/shop.example")[0] == 200 for n in c.nodes))
    with c.smtp() as client:
        client.envelope("a@shop.example", "shop@dest.example")
        assert client.data(content) == 451
    c.submit("first@dest.example")
    restart(c, "ingress", old=False)
    c.wait_ready(["ingress"])
    c.submit("shop@dest.example", content, sender="a@shop.example")
    wait_until(lambda: any(c.log(n).events("problem", subject="older deliverers") for n in c.nodes))
    c.submit("second@dest.example")
    assert [t.rcpts for t in c.sink.wait(n=2)] == [["first@dest.example"], ["second@dest.example"]]
    restart(c, "deliverer", old=False)
    assert [s["d"] for s in signatures(c.sink.one("shop@dest.example").content)] == ["shop.example"]
