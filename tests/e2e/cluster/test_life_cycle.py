"""Suspending and deleting tenants, and reusing their names, on three schedulers. Recipients named `dead` bounce."""
import collections
import contextlib
import re
import subprocess
import time

import pytest

from harness import clock
from harness.admin import Admin
from harness.cli import Cli
from harness.cluster import Cluster
from harness.customers import Customers
from harness.earlier_release import earlier_release
from harness.feedback import web
from harness.inject import Api
from harness.ports import free_port
from harness.previous import OLD
from harness.queue_ids import shard_of
from harness.receivers import SECRET, Webhook, once
from harness.smtp import mail
from harness.wait import wait_until

CONFIG = {
    "events": {"enabled": True},
    "suppression": {"enabled": True},
    "statistics": {"enabled": True, "sample_data": True},
    "reputation": {"interval": "500ms", "guard": {"enabled": True, "min_recipients": 20}},
    "customers": {"webhooks": {"allowed_networks": ["127.0.0.0/8"]}},
}
pytestmark = pytest.mark.advances_clock


@pytest.fixture(scope="module")
def c():
    with contextlib.closing(Webhook()) as hook, contextlib.closing(Cluster("life", CONFIG)) as c:
        c.hook, c.http, c.web = hook, free_port(), free_port()
        c.sink.rules["rcpt"] = lambda _, to: "550 5.1.1 User unknown" if "dead" in to else None
        c.start(config={"queue": {"shards": 3}, "ingress": {"http": {"address": f"127.0.0.1:{c.http}"}},
                        "feedback": {"keys": [{"secret": "what nobody can guess"}],
                                     "unsubscribe": {"url": "https://u.example", "address": f"127.0.0.1:{c.web}"}}})
        c.customers, c.cli = Customers(c), Cli(c)
        c.key = subprocess.run(
            ["openssl", "genpkey", "-algorithm", "ed25519"], capture_output=True, text=True, check=True
        ).stdout
        yield c


class Tenant:
    def __init__(self, c, name, **fields):
        self.c, self.name, self.domain = c, name, f"{name}.example"
        made = c.customers.add_tenant(name, [{"name": self.domain, "selector": "s", "private_key": c.key}],
                                      webhooks=[{"url": c.hook.url, "secret": SECRET}], **fields)
        self.id, self.secret = made["id"], made["credentials"][0]["secret"]
        c.customers.verified_domain(name, self.domain)

    def send(self, to, key="", **more):
        def accepted():
            body = {"from": f"a@{self.domain}", "to": f"{to}@dest.example", "subject": "s", "text": "t", **more}
            return Api(self.c.http, self.secret).ok(body, Idempotency_Key=key or to)["messages"][0]["id"]
        return wait_until(accepted, 30, poll=0.2)

    def get(self, path, **query):
        return Admin(self.c.nodes["queue-1"].node["admin"], token=self.secret).get(f"/api/v2/{path}", **query)

    def told(self):
        return [e["event"] for _, e in sorted(once(self.c.hook.events()).items()) if e.get("tenant_id") == self.id]


def origins(b, name):
    return [s["origin"] for s in Customers(b).get("tenants", name)["suspensions"]]


def trip_guard(b, name):
    b.api.post(
        "/api/v1/stats/samples",
        {"samples": [{"time": int(time.time()), "class": "bulk", "tenant": name, "bounced": 100}]},
    )
    wait_until(lambda: any(s["tenant"] == name for s in b.api.get("/api/v1/suspensions")["suspensions"]), 60, poll=0.2)


def removed(c, name):
    wait_until(lambda: "its name is free" in Customers(c).call("GET", f"tenants/{name}")[1]["error"]["message"], 120,
               lambda: Customers(c).list("tenants", state="deleted"), poll=0.2)


def test_neither_suspension_ends_the_other(c):
    t = Tenant(c, "both")
    trip_guard(c, "both")
    wait_until(t.told)
    c.cli.ok("tenant", "suspend", "both", "--for", "ever", "--reason", "a private note")
    waiting = t.send("patient")
    assert t.get(f"messages/{waiting}")["suspended_by"] == ["operator", "guard"]
    assert t.get("tenants/both")["state"] == "suspended" and "private" not in str([t.get("tenants/both"), t.get("log")])
    assert "by the operator, ends when resumed: a private note" in c.cli.ok("tenant", "show", "both")
    assert t.id in c.cli.ok("tenant", "list", "--state", "suspended")
    assert "the guard's goes on" in c.cli.ok("tenant", "resume", "both")
    assert "only by the guard" in c.cli.run("tenant", "resume", "both", "--origin", "operator").stderr
    c.cli.ok("tenant", "suspend", "both", "--for", "8s")
    clock.advance(8)
    wait_until(lambda: t.told() == ["guard_suspended", *["tenant_suspended", "tenant_resumed"] * 2], 30, t.told)
    assert origins(c, "both") == ["guard"] and not c.sink.all("patient@dest.example")
    c.cli.ok("tenant", "resume", "both")
    c.sink.one("patient@dest.example")


def test_a_reused_name_starts_empty(c):
    kept, old = Tenant(c, "acme2"), Tenant(c, "acme", quota="2/d")
    kept.send("dead2", campaign="own")
    old.send("reader", "first", campaign="lab-results", **{"class": "bulk"})
    old.send("dead")
    link = re.search(r"https://u.example(/[^>]+)", c.sink.one("reader@dest.example").content.decode())[1]
    wait_until(lambda: old.get("suppressions")["suppressions"] and old.get("stats")["total"]["bounced"], poll=0.2)
    old.send("later", release_in=3600)
    trip_guard(c, "acme")
    for name in ("acme", "acme2"):
        c.cli.ok("tenant", "suspend", name, "--for", "ever")
        c.cli.ok("campaign", "hours", "nightly", "22:00-06:00", "--tenant", name, "--time-zone", "UTC")
    assert c.customers.call("DELETE", "tenants/acme", cascade="true") == (204, None)
    new = Tenant(c, "acme", quota="2/d")
    assert [row["tenant"] for row in c.cli.json("campaign", "list", "nightly")["campaigns"]] == ["acme2"]
    assert new.id != old.id and not origins(c, "acme")
    assert web(c.web, "POST", link, "List-Unsubscribe=One-Click")[0] == 200
    for path, rows in (
        ("messages", "messages"),
        ("history", "messages"),
        ("suppressions", "suppressions"),
        ("balance", "tenants"),
    ):
        assert new.get(path)[rows] == []
    assert {e["event"] for e in new.get("log")["events"]} <= {"domain_verified"}
    assert "lab-results" not in str(new.get("stats", group="campaign")) and new.get("stats")["total"]["bounced"] == 0
    new.send("reader", "first", text="another request")
    c.sink.wait("reader@dest.example", 2)
    assert [e["tenant_id"] for e in c.api.get("/api/v2/log", event="tenant_deleted", tenant="acme")["events"]] == [
        old.id
    ]
    assert kept.get("stats", campaign="own")["total"]["bounced"] == 1 and kept.get("suppressions")["suppressions"]
    assert origins(c, "acme2") == ["operator"] and c.api.get("/api/v2/balance")["difference"] == 0
    c.customers.delete("tenants", "acme", cascade="true")
    wait_until(lambda: all(c.admin(n).request("GET", "/api/v1/tenants/acme")[0] == 404 for n in c.nodes))
    assert web(c.web, "POST", link, "List-Unsubscribe=One-Click")[0] == 200
    assert not c.api.get("/api/v2/suppressions", tenant="acme")["suppressions"]


def test_a_tenant_moves_to_the_configuration_and_back(c):
    t = Tenant(c, "mover")
    waiting = t.send("moved", release_in=3600)
    c.write_config({"tenants": [{"name": "mover", "rate": "9/s"}]})
    c.reload_nodes()
    wait_until(lambda: all(c.admin(n).get("/api/v1/tenants/mover")["shadowed_by"] for n in c.nodes))
    assert "queued messages to keep: 1" in c.cli.ok("tenant", "delete", "mover")
    c.write_config()
    c.reload_nodes()
    wait_until(lambda: c.customers.call("POST", "tenants", {"name": "mover"})[0] == 201)
    assert [m["id"] for m in t.get("messages")["messages"]] == [waiting]


def test_queued_mail_ends_as_asked_through_a_change_of_leader(c):
    ends = {"delete": "deleted", "bounce": "bounced", "deliver": "delivered"}
    for action in ends:
        t = Tenant(c, action)
        c.cli.ok("tenant", "suspend", action, "--for", "ever")
        for i in range(4):
            t.send(f"{action}{i}")
    queued = c.api.get("/api/v2/messages", tenant="bounce")["messages"]
    on_shard = collections.Counter(shard_of(m["id"]) for m in queued)
    c.dns.mx("bounce.example", (10, "mx.bounce.example", c.sink.host))
    assert c.customers.call("DELETE", "tenants/delete", cascade="true", mail="burn")[0] == 400
    wait_until(
        lambda: (
            "to deliver: 4" in c.cli.ok("tenant", "delete", "deliver", "--cascade", "--mail", "deliver", "--dry-run")
        )
    )
    for action in ends:
        assert c.customers.do("DELETE", f"tenants/{action}", cascade="true", mail=action)["mail"] == {
            "messages": 4,
            "action": action,
        }
    c.kill(c.wait_leaders()[0])
    c.wait_leaders()
    assert re.search(rf"deliver +{t.id} +mail +deliver +4", c.cli.ok("tenant", "list", "--state", "deleted"))
    assert c.customers.call("POST", "tenants", {"name": "deliver"})[1]["error"]["code"] == "being_removed"
    wait_until(lambda: c.cli.run("tenant", "resume", "deliver") and c.sink.all("deliver0@dest.example"), 60, poll=0.5)
    for action, end in ends.items():
        removed(c, action)
        events = [e["event"] for e in once(c.hook.events()).values() if e.get("recipient", "").startswith(action)]
        assert sorted(events) == ["accepted"] * 4 + [end] * 4
        assert not c.customers.list("domains", tenant=action) + c.customers.list("webhooks", tenant=action)
    assert "tenant_deleted" in t.told()
    assert len(c.sink.all("a@bounce.example")) == sum(min(n, 2) for n in on_shard.values())
    assert b"d=deliver.example" in c.sink.one("deliver0@dest.example").content


def test_events_that_are_not_erased_yet_stay_hidden(box):
    address, api = f"127.0.0.1:{free_port()}", Customers(box)
    stalled = {
        "name": "down",
        "type": "webhook",
        "webhook": {"url": f"http://127.0.0.1:{free_port()}/", "secret": SECRET},
    }
    box.start(config={"admin": {"dashboard": address}, "events": {"enabled": True, "consumers": [stalled]}})
    box.submit(content=mail(extra="X-Tenant: acme\r\n"))
    box.queue_empty()
    old = Admin(address, token=api.add_tenant("acme")["credentials"][0]["secret"])
    assert old.get("/api/v1/log")["events"]
    api.delete("tenants", "acme", cascade="true", mail="delete")
    removed(box, "acme")
    new = Admin(address, token=api.add_tenant("acme")["credentials"][0]["secret"])
    for path in ("log", "log/search", "history"):
        assert "user@dest.example" not in str(new.get(f"/api/v1/{path}"))
    assert box.api.get("/api/v1/log", event="delivered")["events"]


def test_a_stuck_removal_is_reported(box):
    api, cli = Customers(box.start()), Cli(box)
    cli.ok("tenant", "suspend", "acme", "--for", "ever")
    box.submit(content=mail(extra="X-Tenant: acme\r\n"))
    api.add_tenant("acme")
    cli.ok("msg", "hold", "--tenant", "acme", "--yes")
    api.do("DELETE", "tenants/acme", cascade="true", mail="deliver")
    clock.advance(1)
    assert not box.api.get("/api/v2/status")["problems"]
    box.stop()
    clock.set(time.time() + 6 * clock.DAY)
    box.start()
    box.log("scheduler").wait("problem", kind="erasure_overdue", subject="tenant acme")
    cli.ok("msg", "delete", "--tenant", "acme", "--yes")
    removed(box, "acme")


@pytest.mark.skipif(not OLD, reason="POSTRIDER_OLD_BIN names no earlier version")
def test_what_0_3_0_has_left(box):
    """With rollback_to, 0.6.0 stores only what 0.3.0 did."""
    api = Customers(box)
    with earlier_release(box, {"written_for": "0.3.0", "rollback_to": "0.3.0"}):
        box.start(config=CONFIG)
        box.submit(content=mail(extra="X-Tenant: gone\r\n"))
        box.queue_empty()
        api.add_tenant("stays")
        api.add_tenant("gone")
        api.delete("tenants", "gone", cascade="true")
        trip_guard(box, "stays")
    clock.advance(3)
    Cli(box).ok("tenant", "suspend", "stays")
    assert origins(box, "stays") == ["operator", "guard"]
    assert box.api.get("/api/v1/log", tenant="gone")["events"]
    box.api.post("/api/v2/tenants", {"name": "gone"})
    wait_until(lambda: not box.api.get("/api/v1/log", tenant="gone")["events"], 60)


@pytest.mark.skipif(not OLD, reason="POSTRIDER_OLD_BIN names no earlier version")
def test_an_upgrade_deletes_nothing_that_a_deletion_has_kept(box):
    def kept():
        listed = [e["address"] for e in api.list("suppressions", tenant="gone")]
        events = api.do("GET", "log", tenant="gone")["events"]
        return [m["id"] for m in box.messages(tenant="gone")], listed, len(events)

    api = Customers(box)
    with earlier_release(box, {"customers": {"purge_deleted": "never"}}):
        box.start(config=CONFIG)
        Cli(box).ok("tenant", "suspend", "gone", "--for", "ever")
        waiting = box.submit(content=mail(extra="X-Tenant: gone\r\n"))
        api.add_tenant("gone")
        api.do("POST", "suppressions", {"action": "add", "addresses": ["left@dest.example"], "tenant": "gone"})
        api.delete("tenants", "gone", cascade="true")
        before = kept()
    assert before[:2] == ([waiting], ["left@dest.example"])
    clock.advance(60)
    assert kept() == before and not api.list("tenants", state="deleted")
