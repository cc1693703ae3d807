"""From an earlier version to this one while mail flows, process by process, with real programs of both. tests/released/build.sh builds
the earlier one; without it there is nothing to test."""
import functools
import json
import os
import pathlib
import re
import signal
import subprocess
import urllib.request

import dkim
import pytest

from harness import clock
from harness.admin import ApiError
from harness.box import BIN, ROOT, Box, program
from harness.cli import Cli
from harness.cluster import Cluster
from harness.contents import wait_compressed
from harness.customers import Customers
from harness.dkim_keys import signatures
from harness.faults import Trial
from harness.ports import free_port
from harness.previous import OLD, old_file, old_has, old_version
from harness.sink import Slow
from harness.smtp import mail
from harness.wait import holds, wait_until

PACKING = 13  # the feature level
SEED = int(os.environ.get("POSTRIDER_SEED", "20261121"))
CONFIG = {"queue": {"shards": 3, "hold_time": "20s", "retry": ["1s", "2s"], "retry_jitter": "10%"},
          "log": {"level": "info"},
          "ingress": {"timeouts": {"commit": "8s"}}}

pytestmark = [pytest.mark.skipif(not OLD, reason="POSTRIDER_OLD_BIN names no earlier version"), pytest.mark.deadline(400)]


def is_0_1_0():
    return not old_has("suppression")


@pytest.fixture
def cluster(request):
    c = Cluster(request.node.name, {**CONFIG, **old_file(), **({"admin": None} if is_0_1_0() else {})})
    yield c
    c.close()


def restart(c, names, old):
    """(Re)starts these processes, those in `old` with the earlier programs."""
    for name in names:
        p = c.processes[name]
        assert p.popen is None or p.stop() == 0
        file = os.path.basename(p.argv[0])
        p.argv[0] = os.path.join(OLD, file) if name in old else program(file)
        p.start()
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
    start(c, old=c.processes)
    before = levels(c)["queue-1"]
    closed = [] if is_0_1_0() else ["closed.example"]
    c.wait_spread()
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
        change(c, name, old)
        t.flows(f"with {name} of {'the old' if old else 'this'} version", 40)
    known = max(c.cluster("queue-1")["feature_levels"].values())
    wait_until(lambda: set(levels(c).values()) == {known}, 30, lambda: f"all of it may be used: {levels(c)}")
    c.wait_spread()
    assert [s["destination"] for s in c.api.get("/api/v1/suspensions")["suspensions"]] == closed
    assert limits(c) == 1
    wait_compressed(c)
    for name, old in (("deliverer", True), ("ingress", True), ("deliverer", False), ("ingress", False)):
        change(c, name, old)
        t.flows(f"with {name} of {'the old' if old else 'this'} version, and compressed mail", 80)
    t.judge()


def test_commands_of_both_versions(cluster):
    """The old command asks every node and adds up. The new one does so only until a scheduler is upgraded."""
    if is_0_1_0():
        pytest.skip("the earlier version takes no changes on loopback")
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


@pytest.mark.advances_clock
def test_limits_hold_during_an_upgrade(cluster):
    """Old and new schedulers lend each other a tenant's connections, and a quota or warm-up budget is not granted twice."""
    if is_0_1_0():
        pytest.skip("the earlier version has no limits for tenants")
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
    """Old and new processes add to one list. 0.2.0 has it in every shard, and its ingress goes on writing there."""
    c, web, path, stopped = cluster, free_port(), "/api/v1/suppressions", set()
    if is_0_1_0():
        pytest.skip("the earlier version has no suppression list")
    c.sink.rules["rcpt"] = lambda _, to: "550 5.1.1 no such user" if to.startswith("gone") else None
    start(c, old=c.processes, config={
        "suppression": {"enabled": True, "at_injection": "drop"},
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
    if not old_has("customers"):
        wait_until(lambda: {e["shard"] for n in c.nodes for e in c.log(n).events("suppression_moved")} == {"1", "2"}, 60, "the copies go")
    assert is_listed()
    c.wait_equal()


@pytest.mark.advances_clock
def test_mail_of_a_stored_tenant_never_leaves_unsigned(cluster):
    """An ingress and a deliverer since 0.3.0 get tenants and keys from new schedulers. With older ones it waits, and other mail moves."""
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
        assert client.data(content) == (250 if old_has("customers") else 451)
        client.envelope("a@other.example", "forged@dest.example")
        assert client.data(mail(sender="a@other.example", extra="X-Tenant: shop\r\n")) == (550 if old_has("customers") else 451)
    c.submit("first@dest.example")
    c.sink.one("first@dest.example")
    change(c, "ingress")
    c.submit("shop@dest.example", content, sender="a@shop.example")
    if old_has("customers"):
        assert_signed("early@dest.example")
    else:
        wait_until(lambda: any(c.log(n).events("problem", subject="older deliverers") for n in c.nodes))
        c.submit("second@dest.example")
        assert [t.rcpts for t in c.sink.wait(n=2)] == [["first@dest.example"], ["second@dest.example"]]
        change(c, "deliverer")
    assert_signed("shop@dest.example")


@pytest.mark.advances_clock
def test_plans_erasure_and_removal_wait_for_the_last_scheduler(cluster):
    if not old_has("customers"):
        pytest.skip("the earlier version stores no tenants")
    if old_has("backup"):
        pytest.skip("the earlier version has these features: tests/upgrade.sh 0.3.0")
    c = cluster
    start(c, old=["queue-3"], config={"events": {"enabled": True}})
    api = Customers(c.admin("queue-1"))
    made = api.add_tenant("shop")
    api.verified_domain("shop", "shop.example", c.dns)
    c.admin("queue-1").post("/api/v2/suspensions", {"action": "suspend", "tenant": "shop"})

    def submit():
        with c.smtp() as client:
            client.envelope("a@shop.example", "ann@dest.example")
            return client.data(mail(sender="a@shop.example", extra="X-Tenant: shop\r\n")).code

    def erase():
        body = json.dumps({"address": "ann@dest.example"})
        return c.admin("queue-1").request("POST", "/api/v2/erasures", body, {"Content-Type": "application/json"})

    wait_until(lambda: submit() == 250)
    for status, answer, *_ in (api.call("PATCH", "tenants/shop", {"queue_messages": 1}), erase(),
                               api.call("DELETE", "tenants/shop", cascade="true", mail="delete")):
        assert status >= 400 and "not_yet" in str(answer), answer
    change(c, "queue-3")
    assert wait_until(lambda: api.change("tenants", "shop", queue_messages=1), 30)["id"] == made["id"]
    wait_until(lambda: submit() == 452, 30, "the limit holds", poll=0.5)
    assert erase()[0] == 202
    wait_until(lambda: "ann@" not in str([c.admin(n).get(f"/api/v2/{p}") for n in c.nodes for p in ("log", "messages")]), 60, poll=0.5)
    api.delete("tenants", "shop", cascade="true", mail="delete")
    assert not c.sink.all()


@pytest.mark.advances_clock
@pytest.mark.parametrize("single", [True, False], ids=["single", "cluster"])
def test_an_upgrade_is_taken_back_until_it_is_finalized(request, single):
    """The old version gets back all that both have stored. Afterwards 0.3.0 says that the data is too new."""
    if not old_has("customers"):
        pytest.skip("rollback_to is for 0.3.0 and later")
    release = old_version()
    same_level = release != "0.3.0"
    config = {"queue": {"shards": 2}, "events": {"enabled": True}, "statistics": {"enabled": True}, "suppression": {"enabled": True},
              "admin": {"loopback": "admin"}, **old_file()}
    c = Box(request.node.name, config) if single else Cluster(request.node.name, config)
    request.addfinalizer(c.close)
    schedulers, keys, sent = ["scheduler"] if single else list(c.nodes), {}, []

    def run(old, setting=None):
        c.write_config(setting)
        for name, p in c.processes.items():
            assert p.popen is None or p.stop() == 0
            file = os.path.basename(p.argv[0])
            p.argv[0] = os.path.join(OLD, file) if old else program(file)
            p.start()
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
    assert (erase() == 202) if same_level else (erase() >= 400)

    run(old=True)
    assert all(f"no-{tenant}@" in command("suppress", "list") for tenant in keys)
    command("dest", "resume", "dest.example")
    for tenant, to in sent:
        assert dkim.verify(c.sink.one(to).content, dnsfunc=lambda name, timeout, key=keys[tenant]: key)
    use("again")
    assert not [e for name in schedulers for e in c.log(name).events("problem") if e["kind"].endswith("damaged")]

    run(old=False)
    wait_until(lambda: erase() == 202, 60)
    last = c.processes[schedulers[-1]]
    identity = pathlib.Path(c.config["data_dir"] if single else c.data_of(schedulers[-1]), "queue", "identity")
    wait_until(lambda: "level" in identity.read_text())
    assert last.stop() == 0
    if not same_level:
        r = subprocess.run([f"{OLD}/postrider-scheduler", *last.argv[1:]], capture_output=True, text=True, timeout=60)
        assert r.returncode == 1 and "written by a later version" in r.stderr
    c.write_config({"rollback_to": "0.3.0"})
    last.start()
    c.wait_ready(list(c.processes))
    assert "rollback_to has no effect" in command("status")


@pytest.mark.advances_clock
def test_mail_that_crashed_0_5_0_is_released_as_the_changelog_says(box):
    if old_version() != "0.5.0":
        pytest.skip("the earlier version does not have this crash")
    deliverer, cli = box.processes["deliverer"], Cli(box)
    deliverer.argv[0] = f"{OLD}/postrider-deliverer"
    feedback = {"keys": [{"secret": "what nobody can guess"}], "verp": {"classes": ["normal"], "domain": "bounces.src.example"}}
    box.start(["scheduler", "ingress"], {**old_file(), "feedback": feedback, "queue": {"retry": ["1s"], "hold_time": "20s"}})
    own_hold = box.submit("kept@dest.example")
    cli.ok("msg", "hold", own_hold)
    box.sink.rules["connect"] = "554 5.7.1 127.0.0.1 is blocked using zen.spamhaus.org"
    box.submit("ann@dest.example")
    wait_until(lambda: len(box.messages(state="held")) == 2 if deliverer.running() else deliverer.start(), 900, "it is put on hold", poll=1)
    box.sink.rules.clear()
    deliverer.argv[0] = program("postrider-deliverer")
    box.restart("deliverer", kill=True)
    line = re.search(r"postrider queue list --state held.*", pathlib.Path(ROOT, "CHANGELOG.md").read_text())[0]
    subprocess.run(line, shell=True, check=True, env={**os.environ, "PATH": f"{BIN}:{os.environ['PATH']}", "POSTRIDER_CONFIG": box.config_path})
    box.sink.one("ann@dest.example", 200)
    assert [m["id"] for m in box.messages(state="held")] == [own_hold]
