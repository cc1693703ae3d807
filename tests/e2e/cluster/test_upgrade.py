"""From the previous release to this one and back while mail flows, process by process, with real programs of both.
tests/upgrade.sh builds them; without them there is nothing to test."""
import functools
import json
import os
import re
import signal
import subprocess
import urllib.request

import dkim
import pytest

from harness import clock
from harness.box import BIN, Box, program
from harness.cli import Cli
from harness.cluster import Cluster
from harness.contents import wait_compressed
from harness.customers import Customers
from harness.dkim_keys import signatures
from harness.faults import Trial
from harness.ports import free_port
from harness.previous import OLD, TOO_OLD, old_version
from harness.sink import Slow
from harness.smtp import mail
from harness.wait import holds, wait_until

SEED = int(os.environ.get("POSTRIDER_SEED", "20261121"))
CONFIG = {"queue": {"shards": 3, "hold_time": "20s", "retry": ["1s", "2s"], "retry_jitter": "10%"},
          "log": {"level": "info"},
          "ingress": {"timeouts": {"commit": "8s"}}}

pytestmark = [pytest.mark.skipif(not OLD, reason="POSTRIDER_OLD_BIN names no earlier version"), pytest.mark.deadline(400)]


def old_file():
    """A file keeps this for as long as the previous release may read it."""
    return {"written_for": old_version()}


@pytest.fixture
def cluster(request):
    c = Cluster(request.node.name, {**CONFIG, **old_file()})
    yield c
    c.close()


def replace(c, name, folder):
    """Starts the process again, with the programs of that folder."""
    p = c.processes[name]
    assert p.popen is None or p.stop() == 0
    p.argv[0] = os.path.join(folder, os.path.basename(p.argv[0]))
    p.start()


def restart(c, names, old):
    """(Re)starts these processes, those in `old` with the earlier programs."""
    for name in names:
        replace(c, name, OLD if name in old else BIN)
    c.wait_ready(list(c.processes))
    c.wait_leaders()


def start(c, old, config=None):
    c.start([], config)
    restart(c, c.processes, old)
    wait_until(lambda: min(levels(c).values()) > 0, 30, "what all have may be used")


def change(c, name, old=False):
    restart(c, [name], [name] if old else [])


def levels(c):
    return {n: c.cluster(n)["level"] for n in c.nodes}


def test_rolling_upgrade_and_rollback(cluster):
    """As upgrading.md says: only the new programs read a file with rollback_to."""
    c, cli = cluster, Cli(cluster)
    start(c, old=c.processes)
    before = levels(c)
    c.wait_spread()
    cli.ok("dest", "suspend", "closed.example")
    t = Trial(c, SEED)

    def roll(names, old, setting=None):
        for name in names:
            c.write_config(setting)
            change(c, name, old)
            t.flows(f"with {name} of {'the old' if old else 'this'} version", 40)
        c.wait_spread()
        wait_compressed(c)

    t.flows("before the upgrade")
    roll(["queue-1", "ingress", "queue-2", "deliverer", "queue-3"], old=False, setting={"rollback_to": old_version()})
    cli.ok("dest", "set", "slow.example", "--connections", "2")
    roll(["queue-3", "deliverer", "queue-1", "ingress", "queue-2"], old=True)
    assert levels(c) == before
    roll(["deliverer", "ingress", *c.nodes], old=False)
    known = max(c.cluster("queue-1")["feature_levels"].values())
    wait_until(lambda: set(levels(c).values()) == {known}, 30, lambda: f"all of it may be used: {levels(c)}")
    assert [[x["destination"] for x in cli.lines(kind)] for kind in ("suspensions", "overrides")] == [["closed.example"], ["slow.example"]]
    t.judge()


@pytest.mark.skipif(not TOO_OLD, reason="POSTRIDER_TOO_OLD_BIN names no version that is too old")
@pytest.mark.parametrize("upgraded, refused", [("queue-3", "scheduler"), ("ingress", "scheduler"), ("deliverer", "scheduler"),
                                               ("schedulers", "ingress"), ("schedulers", "deliverer")])
def test_an_older_peer_is_refused_with_advice(request, upgraded, refused):
    """The upgrade of the stopped cluster, which is advised, then delivers the mail."""
    c = Cluster(request.node.name, {**CONFIG, "written_for": "0.5.0"})
    request.addfinalizer(c.close)

    def start_all(new):
        c.stop()
        for name in c.processes:
            replace(c, name, BIN if name in new else TOO_OLD)

    c.start([])
    start_all(new=[])
    c.wait_ready(list(c.processes))
    holds(lambda: Cli(c).ok("dest", "suspend", "dest.example"))
    c.submit("ann@dest.example")

    new = list(c.nodes) if upgraded == "schedulers" else [upgraded]
    start_all(new)
    said = wait_until(lambda: [e["text"] for name in new for e in c.log(name).events("problem") if e["subject"].startswith(f"old {refused}")], 60)
    assert all("is older than 0.6.0" in text and "Stop the whole cluster" in text and "to 0.6.0 first" in text for text in said), said
    assert c.admin(refused if upgraded == "schedulers" else upgraded).status_of("/readyz") != 200

    start_all(new=c.processes)
    c.wait_ready(list(c.processes))
    holds(lambda: Cli(c).ok("dest", "resume", "dest.example"))
    wait_until(lambda: c.sink.all() and not c.messages(), 60, c.messages)
    c.sink.one("ann@dest.example")


def test_commands_of_both_versions(cluster):
    c, old, new = cluster, f"{OLD}/postrider", program("postrider")

    def run(command, *words, code=0):
        r = subprocess.run([command, "-c", c.config_path, *words, "-o", "json"], capture_output=True, text=True, timeout=90)
        assert r.returncode == code, r
        return json.loads(r.stdout)

    start(c, old=c.nodes)
    c.wait_spread()
    run(old, "dest", "suspend", "dest.example")
    ids = sorted(c.submit(f"u{i}@dest.example") for i in range(12))
    assert run(new, "status")["ready"] and run(new, "dest", "list")[0]["state"] == "suspended"
    for upgraded in ([], ["queue-2"], ["queue-1", "queue-3"]):
        restart(c, upgraded, [])
        c.wait_spread()
        for command in (old, new):
            @holds
            def sees_each_once():
                assert sorted(m["id"] for m in run(command, "queue", "list")["messages"]) == ids
                assert run(command, "status")["queue"]["messages"] == run(command, "queue", "shape")["all"]["total"] == 12
                assert run(command, "dest", "show", "dest.example")["ready"] == 12 and run(command, "msg", "get", ids[-1])["id"] == ids[-1]
            assert [run(command, "msg", verb, "--all", "--yes")["changed"] for verb in ("hold", "release")] == [12, 12]
            assert [run(command, "dest", verb, "other.example")["changed"] for verb in ("suspend", "resume")] == [1, 1]


def test_the_audit_log_during_an_upgrade(cluster):
    def reasons(name):
        return [e["reason"] for e in cluster.admin(name).get("/api/v2/audit")["audit"]]

    def add(name):
        cluster.admin(name).post("/api/v2/suppressions", {"action": "add", "addresses": [f"{name}@dest.example"], "reason": name})

    start(cluster, old=["queue-2", "queue-3"], config={"suppression": {"enabled": True}})
    for name in cluster.nodes:
        add(name)
    assert reasons("queue-1") == reasons("queue-2") == ["queue-3", "queue-2", "queue-1"]
    cluster.wait_equal()
    for name in ("queue-2", "queue-3"):
        change(cluster, name)
    wait_until(lambda: not any(os.path.exists(f"{cluster.data_of(n)}/queue/audit") for n in cluster.nodes), 120, "all is stored", advance=True)
    cluster.kill("queue-3")
    wait_until(lambda: reasons("queue-1") == ["queue-3", "queue-2", "queue-1"], 30, "the others have its line")


@pytest.mark.advances_clock
def test_limits_hold_during_an_upgrade(cluster):
    """Old and new schedulers lend each other a tenant's connections, and a quota or warm-up budget is not granted twice."""
    c, new_address = cluster, "127.0.9.1"
    start(c, old=c.nodes, config={
        "tenants": [{"name": "shop", "connections": 2}, {"name": "daily", "quota": "5/d"}],
        "sources": [{"name": "new", "ipv4": new_address, "warmup": {"start": str(clock.today()), "days": [8, 8]}}, {"name": "old", "ipv4": "127.0.9.2"}],
        "pools": [{"name": "default", "sources": ["new", "old"]}]})
    c.sink.rules["eod"] = lambda session, _: Slow(0.1)

    def of(tenant):
        return [t for t in c.sink.all() if t.sender.startswith(tenant)]

    for step, name in enumerate([None, *c.nodes], 1):
        if name is not None:
            change(c, name)
        c.wait_spread()
        with c.smtp() as client:
            for i, tenant in enumerate(["shop"] * 18 + ["daily"] * 6):
                client.message(f"{tenant}@src.example", f"u{step}-{i}@dest.example", f"X-Tenant: {tenant}\r\n\r\nx\r\n".encode())
        wait_until(lambda: len(of("shop")) >= 18 * step, 60, lambda: f"mail moves after {name}: {len(of('shop'))}")
    assert max(sum(o.started <= t.started < o.ended for o in of("shop")) for t in of("shop")) <= 2
    assert 0 < len(of("daily")) <= 5
    assert 0 < sum(t.session.peer[0] == new_address for t in c.sink.all()) <= 8


@pytest.mark.advances_clock
def test_the_suppression_list_holds_during_an_upgrade(cluster):
    """Old and new processes add to one list."""
    c, web, path, stopped = cluster, free_port(), "/api/v1/suppressions", set()
    c.sink.rules["rcpt"] = lambda _, to: "550 5.1.1 no such user" if to.startswith("gone") else None
    start(c, old=c.processes, config={
        "feedback": {"keys": [{"secret": "what nobody can guess"}],
                     "unsubscribe": {"url": "https://u.example", "address": f"127.0.0.1:{web}", "classes": ["normal"]}}})

    def is_listed():
        return all({e["address"] for e in c.admin(n).get(path)["suppressions"]} == stopped for n in c.nodes)

    def change_and_check(step):
        gone, manual, left = (f"{kind}{step}@dest.example" for kind in ("gone", "manual", "left"))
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

    change_and_check(0)
    for step, name in enumerate([*c.nodes, "ingress"], 1):
        change(c, name)
        change_and_check(step)
    assert is_listed()
    c.wait_equal()


@pytest.mark.advances_clock
def test_mail_of_a_stored_tenant_never_leaves_unsigned(cluster):
    """An old ingress and deliverer get tenants and keys from new schedulers."""
    c, content = cluster, mail(sender="a@shop.example", extra="X-Tenant: shop\r\n")
    start(c, old=["ingress", "deliverer"])
    Customers(c).add_tenant("shop")
    key, = (r["value"].encode() for r in Customers(c).verified_domain("shop", "shop.example")["records"] if r["purpose"] == "dkim")
    wait_until(lambda: all(Customers(c.admin(n)).call("GET", "domains/shop.example")[1].get("state") == "verified" for n in c.nodes))

    def assert_signed(to):
        arrived = c.sink.one(to).content
        assert [s["d"] for s in signatures(arrived)] == ["shop.example"] and dkim.verify(arrived, dnsfunc=lambda name, timeout: key)

    with c.smtp() as client:
        client.envelope("a@shop.example", "early@dest.example")
        assert client.data(content) == 250
        client.envelope("a@other.example", "forged@dest.example")
        assert client.data(mail(sender="a@other.example", extra="X-Tenant: shop\r\n")) == 550
    c.submit("first@dest.example")
    c.sink.one("first@dest.example")
    change(c, "ingress")
    c.submit("shop@dest.example", content, sender="a@shop.example")
    assert_signed("early@dest.example")
    assert_signed("shop@dest.example")


@pytest.mark.advances_clock
@pytest.mark.parametrize("single", [True, False], ids=["single", "cluster"])
def test_an_upgrade_is_taken_back_until_it_is_finalized(request, single):
    """The old version gets back all that both have stored."""
    release = old_version()
    config = {"queue": {"shards": 2}, **old_file()}
    c = Box(request.node.name, config) if single else Cluster(request.node.name, config)
    request.addfinalizer(c.close)
    schedulers, keys, sent = ["scheduler"] if single else list(c.nodes), {}, []

    def run(old, setting=None):
        c.write_config(setting)
        for name in c.processes:
            replace(c, name, OLD if old else BIN)
        c.wait_ready(list(c.processes))

    def command(*words):
        said = []
        holds(lambda: said.append(Cli(c).ok(*words)))
        return said[0]

    def use(tenant):
        api = Customers(c.admin(schedulers[0]))
        api.add_tenant(tenant)
        keys[tenant], = (r["value"].encode() for r in api.verified_domain(tenant, f"{tenant}.example", c.dns)["records"] if r["purpose"] == "dkim")
        api.add_tenant(f"{tenant}-gone")
        api.delete("tenants", f"{tenant}-gone", cascade="true")
        command("dest", "suspend", "dest.example")
        command("suppress", "add", f"no-{tenant}@dest.example")

        def submit(to):
            with c.smtp() as client:
                client.envelope(f"a@{tenant}.example", to)
                return client.data(mail(sender=f"a@{tenant}.example", extra=f"X-Tenant: {tenant}\r\n") + b"some text\r\n" * 1000).code == 250

        for to in (f"{tenant}{i}@dest.example" for i in range(8)):
            wait_until(functools.partial(submit, to), 60)
            sent.append((tenant, to))
        wait_until(lambda: submit(f"{tenant}@src.example"), 60)
        c.sink.one(f"{tenant}@src.example")

    def erase():
        return c.admin(schedulers[0]).request("POST", "/api/v2/erasures", '{"address": "ann@dest.example"}', {"Content-Type": "application/json"})[0]

    c.start([])
    run(old=True)
    use("before")
    run(old=False, setting={"rollback_to": release})
    use("after")
    c.write_config()
    for name in schedulers:
        c.processes[name].signal(signal.SIGHUP)
    clock.advance(20)
    assert f"can be rolled back to {release}" in command("status")
    assert erase() == 202

    run(old=True)
    assert all(f"no-{tenant}@" in command("suppress", "list") for tenant in keys)
    command("dest", "resume", "dest.example")
    for tenant, to in sent:
        assert dkim.verify(c.sink.one(to).content, dnsfunc=lambda name, timeout, key=keys[tenant]: key)
    use("again")
    assert not [e for name in schedulers for e in c.log(name).events("problem") if e["kind"].endswith("damaged")]

    run(old=False)
    wait_until(lambda: erase() == 202, 60)
    assert "can be rolled back" not in command("status")
