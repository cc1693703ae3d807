"""A sending domain from its first check to its second key, and its return path."""

from harness.customers import Customers, publish
from harness.dns import Rule
from harness.feedback import SECRET, events
from harness.wait import wait_until

CONFIG = {
    "customers": {"domains": {"check_new": "200ms", "check_every": "1s"}},
    "dkim": {"rotation": {"settle": "0", "keep": "0"}},
    "feedback": {"keys": [{"secret": SECRET}], "verp": {"classes": ["normal"]}},
}


def add(box, name):
    box.dns.zone("mx.test.example A 127.0.0.1")
    return Customers(box).add_tenant(name, domains=[name], credentials=())["domains"][0]


def told(box, kind, domain, **fields):
    (event,) = wait_until(lambda: events(box, "domain_" + kind, domain=domain, tenant=domain, **fields), 60, kind)
    return event


def of(domain, *purposes):
    return [r for r in domain["records"] if r["purpose"] in purposes]


def test_records_come_and_go(shared):
    c, name = Customers(shared), "come.example"
    made = add(shared, name)
    assert c.do("POST", f"domains/{name}/verify")["state"] == "pending"
    assert {r["finding"] for r in c.get("domains", name)["records"]} == {"missing"}

    publish(shared.dns, made["records"])
    told(shared, "verified", name)
    assert {r["finding"] for r in c.do("POST", f"domains/{name}/verify")["records"]} == {"good"}

    (key,) = of(made, "dkim")
    shared.dns.remove(key["name"])
    assert key["name"] in told(shared, "broken", name, record="dkim")["reason"]
    assert c.get("domains", name)["state"] == "broken"
    publish(shared.dns, [key])
    told(shared, "repaired", name, record="dkim")
    for kind in ("domain_broken", "domain_verified"):
        assert [e["event"] for e in shared.api.get("/api/v1/log", event=kind, tenant=name)["events"]] == [kind]

    assert c.call("POST", "domains/other.example/verify")[0] == 404
    assert c.call("POST", f"domains/{name}/rotate", {"bits": 512})[0] == 400
    c.delete("domains", name)


def test_a_dead_name_server_breaks_nothing(shared):
    c, name = Customers(shared), "dead.example"
    add(shared, name)
    verified = c.verified_domain(name, name)
    for r in verified["records"]:
        shared.dns.rules[r["name"]] = Rule(rcode="SERVFAIL")
    assert c.call("POST", f"domains/{name}/verify")[0] == 502
    wait_until(lambda: shared.api.metrics().sum("postrider_domain_checks_total", result="unanswered") > 1, 60)

    for r in verified["records"]:
        shared.dns.rules[r["name"]] = Rule(silent=True)
    publish(shared.dns, add(shared, "alive.example")["records"])
    told(shared, "verified", "alive.example")
    assert c.get("domains", name) == verified and not events(shared, "domain_broken", domain=name)
    for gone in (name, "alive.example"):
        c.delete("domains", gone)
