"""A sending domain from its first check to its second key, and its return path."""

import itertools

import dkim

import pytest

from harness.customers import Customers, publish
from harness.dns import Rule
from harness.feedback import SECRET, STRANGER, events, status
from harness.smtp import mail
from harness.wait import wait_until

CONFIG = {
    "customers": {"domains": {"check_new": "200ms", "check_every": "1s"}},
    "dkim": {"rotation": {"settle": "0", "keep": "0"}},
    "feedback": {"keys": [{"secret": SECRET}], "verp": {"classes": ["normal"], "domain": None}},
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


def sent(box, name, to):
    box.submit(to, mail(sender=f"ann@{name}", extra=f"X-Tenant: {name}\r\n"), sender=f"ann@{name}")
    return box.sink.one(to)


def test_return_path(shared):
    c, name = Customers(shared), "path.example"
    made = add(shared, name)
    publish(shared.dns, of(made, "dkim"))
    c.do("POST", f"domains/{name}/verify")
    first = wait_until(lambda: sent(shared, name, "before@dest.example"))
    assert first.sender == f"ann@{name}"

    publish(shared.dns, of(made, "return_path"))
    c.do("POST", f"domains/{name}/verify")
    addresses = (f"after{i}@dest.example" for i in itertools.count())
    t = wait_until(
        lambda: (t := sent(shared, name, next(addresses))).sender.endswith(f"@bounces.{name}") and t, poll=0.3
    )
    shared.submit(t.sender, status("somebody@else.example", "failed", "5.1.1"), sender="", source=STRANGER)
    (bounce,) = events(shared, "bounced_later")
    assert (bounce["tenant"], bounce["recipient"], bounce["sender"]) == (name, t.rcpts[0], f"ann@{name}")
    with shared.smtp(source=STRANGER) as s:
        s.expect("MAIL FROM:<>", 250)
        s.expect(f"RCPT TO:<{t.sender.replace(name, 'come.example')}>", 550)
    c.delete("domains", name)


@pytest.mark.advances_clock
def test_rotation_waits_for_the_record(shared):
    c, name = Customers(shared), "turn.example"
    add(shared, name)
    (old,) = of(c.verified_domain(name, name), "dkim")
    rotating = c.do("POST", f"domains/{name}/rotate")
    assert [k["state"] for k in rotating["keys"]] == ["signing", "next"]
    assert c.do("POST", f"domains/{name}/rotate")["keys"] == rotating["keys"]
    asked = told(shared, "key_pending", name)
    new = {"name": asked["dns_name"], "type": asked["dns_type"], "value": asked["dns_value"]}
    addresses = (f"turn{i}@dest.example" for i in itertools.count())

    def is_signed_with(record):
        content = sent(shared, name, next(addresses)).content
        return dkim.verify(
            content, dnsfunc=lambda n, timeout: record["value"].encode() if n.decode() == record["name"] + "." else None
        )

    assert c.do("POST", f"domains/{name}/verify")["keys"] == rotating["keys"] and is_signed_with(old)
    publish(shared.dns, [new])
    told(shared, "key_rotated", name, dns_name=new["name"])
    wait_until(lambda: is_signed_with(new), poll=0.3)
    told(shared, "key_removed", name, dns_name=old["name"])
    assert [r["name"] for r in of(c.get("domains", name), "dkim")] == [new["name"]]
