"""Stored customers: their limits hold without a reload, and they survive crashes, a lost disk and a restore.
The tests share the cluster, and kill it in the end."""

import os

import pytest

from harness.cli import Cli
from harness.cluster import Cluster
from harness.customers import Customers
from harness.smtp import mail
from harness.wait import holds, wait_until

CONFIG = {
    "log": {"level": "info"},
    "queue": {"shards": 2, "retry": ["1h"]},
    "events": {"enabled": True},
    "admin": {"tokens": [{"name": "backup", "role": "admin", "content": True, "token": "b" * 30}]},
}
KINDS = ("tenants", "domains", "credentials", "webhooks", "templates")
pytestmark = pytest.mark.deadline(300)


@pytest.fixture(scope="module")
def c():
    c = Cluster("customer-store", CONFIG)
    try:
        c.start()
        c.sink.rules["rcpt"] = lambda _, to: "450 4.2.2 full" if to.startswith("kept") else None
        customers = Customers(c)
        webhook = {"url": "https://hooks.shop.example/", "paused": True}
        customers.add_tenant("shop", webhooks=[webhook], lifetimes={"normal": "7h"}, quota="4/d", quota_reserve="0%")
        customers.verified_domain("shop", "shop.example")
        customers.do("PUT", "templates/shop/welcome", {"html": "<p>Hello {{name}}, welcome to our shop.</p>" * 5000})
        yield c
    finally:
        c.close()


def send(c, to):
    """An ingress may need a moment to hear that the domain is verified."""
    content = mail(sender="s@shop.example", extra="X-Tenant: shop\r\n")
    return wait_until(lambda: c.submit(to, content, "s@shop.example"), 60, f"mail to {to} is accepted", poll=0.2)


def objects(admin):
    customers = Customers(admin)
    return {kinds: [(o.get("name") or o["id"], o["created_ms"]) for o in customers.list(kinds)] for kinds in KINDS}


def wait_for_the_quota(c):
    def told():
        answers = (c.admin(name).request("GET", "/api/v1/destinations/dest.example")[1] for name in c.running())
        return any(b"shop may send 4/d in all (quota of the stored tenant)" in answer for answer in answers)

    wait_until(told, 60, "mail waits for the quota", poll=0.1)


def test_a_lifetime(c):
    id_ = send(c, "kept@dest.example")
    message = wait_until(
        lambda: [m for m in c.messages() if m["id"] == id_ and m["state"] == "scheduled"], 60, c.messages
    )[0]
    assert message["expiry_ms"] - message["arrival_ms"] == 7 * 3600 * 1000


def test_a_quota_holds_over_a_crash_until_it_is_lifted(c):
    recipients = [f"r{i}@dest.example" for i in range(10)]
    for to in recipients:
        send(c, to)
    wait_for_the_quota(c)
    facts = Cli(c).json("explain", "--to", "r@dest.example", "--tenant", "shop")[0]["facts"]
    assert [f["set_by"] for f in facts if f["what"] == "quota"] == ["quota of the stored tenant"]

    for name in c.nodes:
        c.kill(name)
    c.start(list(c.nodes))
    wait_for_the_quota(c)
    assert len({t.rcpts[0] for t in c.sink.all()}) <= 4
    Customers(c).change("tenants", "shop", quota=None)
    for to in recipients:
        c.sink.wait(to, timeout=120)


def test_a_node_with_a_new_disk_gets_them(c):
    stored = objects(c.admin("queue-1"))
    assert all(stored.values())
    c.kill("queue-2")
    c.wipe("queue-2")
    c.run("queue-2")
    wait_until(lambda: c.edit("replace", "queue-2"), 60, "replaced", poll=0.2)
    c.wait_ready(["queue-2"])

    @holds
    def it_has_them():
        assert objects(c.admin("queue-2")) == stored
        assert c.admin("queue-2").metrics().sum("postrider_customer_objects") == len(KINDS)

    c.wait_equal()


def test_a_backup_has_them(c):
    stored, backup = objects(c), os.path.join(c.dir, "backup")
    Cli(c).ok("snapshot", "save", backup)
    for name in c.processes:
        c.kill(name)
    new = Cluster("restored", CONFIG, size=1)
    try:
        new.write_config()
        user = "root" if os.geteuid() else "nobody"
        Cli(new).ok("restore", "--new-cluster", backup, "-c", new.config_of("queue-1"), "--user", user, config=False)
        new.start(["queue-1"])
        assert objects(new) == stored
        Customers(new).add_tenant("later")
    finally:
        new.close()
