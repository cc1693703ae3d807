"""Plans and monthly totals on three nodes. The tests share the cluster, and the last one moves it into the next
month."""

import base64
import csv
import datetime
import time
import zoneinfo

import pytest

from harness import clock
from harness.cli import Cli
from harness.cluster import Cluster
from harness.customers import Customers
from harness.inject import Api, simple
from harness.ports import free_port
from harness.smtp import mail
from harness.wait import wait_until

ZONE = "Asia/Kathmandu"
pytestmark = pytest.mark.deadline(300)


@pytest.fixture(scope="module")
def c():
    c = Cluster("plans", {"queue": {"shards": 2, "retry": ["1h"]}, "statistics": {"enabled": True, "time_zone": ZONE}})
    try:
        c.http_port = free_port()
        listener = {"name": "main", "address": f"127.0.0.1:{c.listen_port}", "auth": "optional", "auth_in_clear": True}
        c.start(
            config={
                "ingress": {"threads": 2, "listeners": [listener], "http": {"address": f"127.0.0.1:{c.http_port}"}},
            }
        )
        c.sink.rules["rcpt"] = lambda _, to: "450 4.2.2 full" if to.startswith("kept") else None
        c.customers = Customers(c)
        yield c
    finally:
        c.close()


class Tenant:
    def __init__(self, c, name, **plan):
        self.c, self.name, self.sender = c, name, f"a@{name}.example"
        plan["quota_reserve"] = "0%"  # the tests use up each limit with normal mail
        made = wait_until(lambda: c.customers.add_tenant(name, **plan), 60, "the name is free", poll=0.2)
        self.id, self.api = made["id"], Api(c.http_port, made["credentials"][0]["secret"])
        c.customers.verified_domain(name, f"{name}.example")
        for node in c.running():  # mail that is refused for its domain would occupy the plan
            wait_until(
                lambda n=node: Customers(c.admin(n)).get("domains", f"{name}.example")["state"] == "verified", 30, node
            )
        wait_until(lambda: self.api.post({})[0] == 422, 30, "the credential")

    def send(self, n=1, to="user"):
        status, answer, headers = self.api.post(
            simple([f"{to}{i}@dest.example" for i in range(n)], **{"from": self.sender})
        )
        assert status != 429 or int(headers["Retry-After"]) > 0
        return "ok" if status == 200 else answer["error"]["code"]

    def usage(self, node="scheduler", **query):
        headers = {"Authorization": f"Bearer {self.api.token}"}
        status, answer = Customers(self.c.admin(node)).call("GET", "usage", headers=headers, **query)
        assert status == 200 and len(answer["usage"]) == 1, answer
        return answer["usage"][0]

    def limits(self, node):
        return {name: (of["used"], of["limit"]) for name, of in self.usage(node)["limits"].items()}


def test_the_intake_rate_and_the_usage_of_each_limit(c):
    t = Tenant(c, "blog", intake_rate="5/d", quota="50000/d", queue_messages=9, queue_size="1MiB")
    assert [t.send(2), t.send(4), t.send(1, "kept")] == ["ok", "rate_limited", "ok"]
    expected = {"monthly_quota": (3, None), "quota": (1, 50000), "intake_rate": (3, 5), "queue_messages": (1, 9)}
    for node in c.running():
        wait_until(lambda n=node: expected.items() <= t.limits(n).items(), 30, t.usage)
    assert "3 of 5/d" in Cli(c).ok("tenant", "usage", "blog")
    assert "1MiB" in Cli(c).ok("tenant", "show", "blog")
    status, answer, _ = t.api.stream(
        [{"from": t.sender, "subject": "s", "text": "x"}, *({"to": f"s{i}@dest.example"} for i in range(4))]
    )
    assert (status, answer["error"]["code"], answer["accepted"], answer["next_line"]) == (429, "rate_limited", 2, 4)


def test_bad_input(c):
    for field, value in (
        ("intake_rate", 5),
        ("monthly_quota", -1),
        ("monthly_quota", "9"),
        ("queue_messages", 1.5),
        ("queue_size", "big"),
    ):
        status, answer = c.customers.call("POST", "tenants", {"name": "bad", field: value})
        assert status == 400 and field in str(answer)
    for query in (
        {"month": "2026-13"},
        {"month": "9999-01"},
        {"month": "2001-01"},
        {"tenant": ""},
        {"limit": 0},
        {"format": "xml"},
    ):
        assert c.customers.call("GET", "usage", **query)[0] == 400, query
    assert c.customers.call("GET", "usage", tenant="nobody")[0] == 404


def test_the_monthly_quota_and_the_bill(c):
    t = Tenant(c, "shop", monthly_quota=6)
    assert [t.send(7), t.send(4), t.send(3)] == ["monthly_quota", "ok", "monthly_quota"]
    wait_until(lambda: t.usage()["accepted"] == 4, 30, t.usage)
    c.kill(c.wait_leaders()[0])
    c.wait_leaders()
    assert wait_until(lambda: {t.send(3)} - {"unavailable"}, 60, "an answer") == {"monthly_quota"}
    content = mail(sender=t.sender, extra="X-Tenant: shop\r\n")
    wait_until(
        lambda: c.submit(["a@dest.example", "b@dest.example"], content, t.sender), 90, "the rest of the quota", poll=0.5
    )
    with c.smtp() as s:
        assert s.cmd("AUTH PLAIN " + base64.b64encode(f"\0shop\0{t.api.token}".encode()).decode()).code == 235
        s.expect(f"MAIL FROM:<{t.sender}>", 250)
        reply = s.cmd("RCPT TO:<c@dest.example>")
        assert reply.code == 452 and "monthly quota" in str(reply)
    Cli(c).ok("tenant", "set", "shop", "monthly_quota=7")
    wait_until(lambda: t.send() == "ok", 30, "the larger plan", poll=0.1)

    c.customers.delete("tenants", "shop", cascade="true")
    heir = Tenant(c, "shop", monthly_quota=1)
    wait_until(lambda: heir.send() == "ok", 90, "the new holder sends", poll=0.2)
    assert heir.send() == "monthly_quota"
    wait_until(lambda: heir.usage()["accepted"] == 1, 30, heir.usage)
    node = c.admin().get("/api/v1/status")["node"]  # with it in that header, a client can give the parameters of nodes
    headers = {"Authorization": f"Bearer {heir.api.token}", "X-Postrider-For": node}
    for query in ("format=csv", "shards=3"):
        status, text, _ = c.admin().request("GET", f"/api/v1/usage?{query}", None, headers)
        assert status == 200 and b"blog" not in text and t.id.encode() not in text
    c.customers.add_tenant("idle")
    month = c.customers.do("GET", "usage")
    assert (month["final"], month["incomplete"]) == (False, None)
    assert [u["id"] for u in c.customers.list("usage", limit=1)] == [u["id"] for u in month["usage"]]
    assert (
        datetime.datetime.fromtimestamp(month["to_ms"] / 1000, zoneinfo.ZoneInfo(ZONE)).strftime("%d %T")
        == "01 00:00:00"
    )

    for name in [*c.running(), "ingress"]:
        c.kill(name)
    clock.set(max(time.time(), month["to_ms"] / 1000 + 120))
    for name in [*c.nodes, "ingress"]:
        c.run(name)
    wait_until(lambda: heir.send() == "ok", 90, "the next month's quota", poll=0.2)
    wait_until(lambda: heir.usage()["accepted"] == 1, 30, heir.usage)
    for node in c.nodes:
        wait_until(
            lambda n=node: Customers(c.admin(n)).do("GET", "usage", month="last")["final"], 60, "the month is final"
        )
    bill = list(csv.DictReader(Cli(c).ok("tenant", "usage", "--month", "last", "-o", "csv").splitlines()))
    assert {(r["month"], r["status"]) for r in bill} == {(month["month"], "final")}
    assert [(r["id"], r["deleted"], r["accepted"]) for r in bill if r["tenant"] == "shop"] == [
        (t.id, "true", "7"),
        (heir.id, "false", "1"),
    ]
    assert [r["accepted"] for r in bill if r["tenant"] == "idle"] == ["0"]
