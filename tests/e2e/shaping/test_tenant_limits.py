"""Limits and quotas for the mail of one tenant: never exceeded, over all shards, deliverers and leaders; others pass."""
import os
import re
import threading
import time

import pytest

from harness import netns
from harness.box import SIGHUP, Box
from harness.cli import Cli
from harness.cluster import Cluster
from harness.ports import free_port
from harness.sink import Hold, Slow
from harness.wait import wait_until
from harness.inject import Api, new_token

PORT = free_port()
CONFIG = {
    "queue": {"shards": 4, "retry": ["1s", "2s"], "delay_warning": "0s"},
    "ingress": {"http": {"address": f"127.0.0.1:{PORT}", "tokens": "/nonexistent"}},
    "delivery": {"threads": 3},
    "limits": [{"destination": "*", "connections": 20, "connections_per_tenant": 2}, {"destination": "slow.example", "rate_per_tenant": "5/s"}],
    "tenants": [{"name": "many", "connections": 1}, {"name": "daily", "quota": "2/d"}, {"name": "paced", "rate": "60/min"},
                {"name": "capped", "quota": "20/d", "connections": 2}, {"name": "plain", "quota": "5/d"}],
}


def prepare(box):
    box.tokens = {t: new_token(box, t, t) for t in ("acme", "many", "daily", "other")}
    box.overrides["ingress"]["http"]["tokens"] = os.path.join(box.dir, "tokens")


@pytest.fixture(scope="module")
def box():
    sources = [{"name": f"s{i}", "ipv4": f"127.0.9.{i + 1}"} for i in range(7)]
    pools = [{"name": "news", "sources": [s["name"] for s in sources[1:]]}, {"name": "default", "sources": ["s0"]}]
    b = Box("test_tenant_limits", {**CONFIG, "sources": sources, "pools": pools})
    prepare(b)
    b.start()
    yield b
    b.close()


def send(box, tenant, n, domain, port=PORT):
    api = Api(port, box.tokens[tenant])
    for i in range(n):
        api.ok({"from": f"{tenant}@src.example", "to": [f"{tenant}{i}@{domain}"], "subject": "x", "text": "x"})


def submit(box, tenant, kind, addresses, pool="default"):
    with box.smtp() as c:
        for to in addresses:
            c.message(f"{tenant}@src.example", to, f"X-Tenant: {tenant}\r\nX-Class: {kind}\r\nX-Pool: {pool}\r\n\r\nx\r\n".encode())


def at_once(transactions):
    """The largest number of transactions that overlap."""
    events = sorted([(t.started, 1) for t in transactions] + [(t.ended, -1) for t in transactions], key=lambda e: (e[0], e[1]))
    most = now = 0
    for _, by in events:
        now += by
        most = max(most, now)
    return most


def crowd(transactions, most):
    """Those that overlap with more than `most` others, for the report of a failure."""
    return [(round(t.started, 2), round(t.ended, 2), t.rcpts[0]) for t in transactions
            if sum(o.started < t.ended and t.started < o.ended for o in transactions) > most]


def of(sink, tenant):
    return [t for t in sink.all() if t.rcpts[0].startswith(tenant)]


def test_both_slots_are_used(box, mx, domain):
    go = threading.Event()
    sink = mx(box, rules={"eod": lambda session, _: Hold(go)})
    box.dns.mx(domain, (10, f"m.{domain}", sink.host))
    send(box, "acme", 10, domain)
    try:
        wait_until(lambda: sink.open >= 2, 5, "two connections")
    finally:
        go.set()


def test_slots_at_a_destination(box, mx, domain):
    go = threading.Event()
    sink = mx(box, rules={"eod": lambda _, t: Slow(0.05) if go.is_set() or t.rcpts[0].startswith("other") else Hold(go)})
    box.dns.mx(domain, (10, f"m.{domain}", sink.host))
    send(box, "acme", 40, domain)
    wait_until(lambda: sink.open >= 1, 30, "a connection")
    d = wait_until(lambda: (lambda d: "more wait: the tenant acme" in d["why"] and d)(box.api.get(f"/api/v1/destinations/{domain}")), 30,
                   lambda: box.api.get(f"/api/v1/destinations/{domain}")["why"])
    assert re.search(r"the tenant acme may send 2 messages at a time here \(limits\[\]\.connections_per_tenant, \S+postrider\.yaml:\d+\)", d["why"])
    assert "the tenant acme may send 2" in Cli(box).ok("dest", "show", domain)
    # Mail of others goes on at once, over connections of its own.
    send(box, "other", 10, domain)
    wait_until(lambda: len(of(sink, "other")) == 10, 30, "others pass")
    assert not of(sink, "acme")
    go.set()
    wait_until(lambda: len(of(sink, "acme")) == 40, 60, lambda: len(of(sink, "acme")))
    assert at_once(of(sink, "acme")) == 2


def test_slots_of_a_tenant_at_each_destination(box, mx, domain):
    sink = mx(box, rules={"eod": lambda session, _: Slow(0.2)})
    for i in range(4):
        box.dns.mx(f"d{i}.{domain}", (10, f"m{i}.{domain}", sink.host))
        send(box, "many", 5, f"d{i}.{domain}")
    wait_until(lambda: len(of(sink, "many")) == 20, 60, lambda: len(of(sink, "many")))
    for i in range(4):
        assert at_once([t for t in of(sink, "many") if t.rcpts[0].endswith(f"@d{i}.{domain}")]) == 1
    assert at_once(of(sink, "many")) > 1


def test_explain(box, domain):
    box.dns.mx(domain, (10, f"m.{domain}", box.sink.host))
    rows = [f for f in Cli(box).json("explain", "--to", f"a@{domain}", "--tenant", "many")[0]["facts"] if "tenant many" in f["value"]]
    assert [(f["what"], f["value"], f["set_by"].split(",")[0]) for f in rows] == [
        ("replaced", "connections 2 at a time for the tenant many", "limits[].connections_per_tenant"),
        ("connections", "1 at a time for the tenant many", "tenants[].connections")]
    assert all(re.search(r"postrider\.yaml:\d+$", f["set_by"]) for f in rows)


def test_rates(box, mx):
    sink = mx(box)
    box.dns.mx("slow.example", (10, "m.slow.example", sink.host))
    began = time.time()
    send(box, "acme", 25, "slow.example")
    wait_until(lambda: len(of(sink, "acme")) == 25, 60, lambda: len(of(sink, "acme")))
    assert max(t.started for t in of(sink, "acme")) - began > 24 / 5 - 0.2


def test_a_login_code_passes_the_newsletter_of_its_tenant(box, mx, domain):
    sink = mx(box)
    box.dns.mx(domain, (10, f"m.{domain}", sink.host))
    submit(box, "paced", "bulk", [f"reader{i}@{domain}" for i in range(100)], "news")
    wait_until(lambda: len(sink.all()) >= 2, 60, "the newsletter begins")
    submit(box, "paced", "transactional", [f"code@{domain}"])
    before = len(sink.all())
    wait_until(lambda: len(sink.all()) > before + 12 or any(t.rcpts == [f"code@{domain}"] for t in sink.all()), 60, "more mail")
    assert [f"code@{domain}"] in [t.rcpts for t in sink.all()]


def test_a_newsletter_leaves_a_reserve_of_the_quota(box, mx, domain):
    def explained():
        return Cli(box).ok("explain", "--to", f"code@{domain}", "--tenant", "capped")

    def why():
        return box.api.get(f"/api/v1/destinations/{domain}")["why"]

    sink = mx(box)
    box.dns.mx(domain, (10, f"m.{domain}", sink.host))
    submit(box, "capped", "transactional", [f"first@{domain}"])
    sink.wait(n=1)
    submit(box, "capped", "bulk", [f"reader{i}@{domain}" for i in range(30)], "news")
    wait_until(lambda: len(sink.all()) == 18 and "the last 2 for transactional mail only" in why(), 60, why)
    submit(box, "capped", "transactional", [f"code{i}@{domain}" for i in range(3)])
    wait_until(lambda: len(sink.all()) == 20 and "The tenant capped may send 20/d in all" in explained(), 60, explained)
    assert sum(t.rcpts[0].startswith("code") for t in sink.all()) == 2


def test_no_reserve_without_transactional_mail(box, mx, domain):
    sink = mx(box)
    box.dns.mx(domain, (10, f"m.{domain}", sink.host))
    submit(box, "plain", "normal", [f"reader{i}@{domain}" for i in range(5)])
    sink.wait(n=5)


def test_a_used_up_quota_says_why(box, mx, domain):
    sink = mx(box)
    box.dns.mx(domain, (10, f"m.{domain}", sink.host))
    send(box, "daily", 4, domain)
    d = wait_until(lambda: (lambda d: "daily may send 2/d" in d["why"] and d)(box.api.get(f"/api/v1/destinations/{domain}")), 30,
                   lambda: box.api.get(f"/api/v1/destinations/{domain}"))
    assert re.search(r"[Tt]he tenant daily may send 2/d in all \(tenants\[\]\.quota, \S+postrider\.yaml:\d+\)", d["why"]), d["why"]
    assert len(of(sink, "daily")) <= 2
    # With more it goes on.
    box.write_config({"tenants": [{"name": "daily", "quota": "100/d"}]})
    box.processes["scheduler"].signal(SIGHUP)
    wait_until(lambda: len(of(sink, "daily")) == 4, 30, lambda: len(of(sink, "daily")))


@pytest.mark.deadline(300)
def test_leaders_come_and_go(mx):
    port = free_port()
    ingress = {"http": {"address": f"127.0.0.1:{port}", "tokens": "/nonexistent"}}
    limits = [{"destination": "*", "connections_per_tenant": 2}]
    box = Cluster("test_tenant_limits_cluster", {**CONFIG, "ingress": ingress, "limits": limits, "tenants": []}, deliverers=2)
    prepare(box)
    try:
        box.start()
        box.wait_leaders()
        go = threading.Event()
        go.set()
        sink = mx(box, rules={"eod": lambda _, t: Slow(0.3, Hold(go)) if t.rcpts[0].startswith("acme") else None})
        box.dns.mx("c.example", (10, "m.c.example", sink.host))
        send(box, "acme", 200, "c.example", port)
        wait_until(lambda: len(of(sink, "acme")) > 20, 60, "it begins")
        for i, name in enumerate(box.nodes, 1):
            n = len(of(sink, "acme"))
            wait_until(lambda: len(of(sink, "acme")) > n + 20, 60, "it goes on")
            go.clear()  # the new leaders find these transactions open
            box.kill(name)
            box.wait_leaders()
            box.run(name)
            send(box, "other", 8, "c.example", port)
            wait_until(lambda: len(of(sink, "other")) >= 8 * i, 60, "other tenants pass")
            go.set()
        wait_until(lambda: len({t.rcpts[0] for t in of(sink, "acme")}) == 200, 120, lambda: len(of(sink, "acme")))
        limited = of(sink, "acme")  # from the first message of a new cluster on
        assert at_once(limited) <= 2, crowd(limited, 3)
    finally:
        box.close()


@pytest.mark.deadline(240)
def test_leaders_whose_link_is_down_talk_through_a_third_node():
    if why := netns.why_not():
        pytest.skip(why)
    network = netns.Network(["queue-1", "queue-2", "queue-3"])
    box = None
    try:
        box = Cluster("test_tenant_limits_link", {"queue": {"shards": 3}, "tenants": [{"name": "*", "connections": 1}]}, keys=True, network=network)
        box.allow(box.new_key("ingress", "edge-1", "roles"))
        box.allow(box.new_key("deliverer", "out-1", "roles"))
        box.start()
        box.wait_spread()
        network.cut("queue-1", "queue-2")
        for i in range(12):  # so that each shard borrows from each other one
            submit(box, f"tenant{i}", "normal", [f"u{i}-{k}@dest.example" for k in range(6)])
        wait_until(lambda: len({t.rcpts[0] for t in box.sink.all()}) == 72, 60, lambda: len(box.sink.all()))
    finally:
        network.heal()
        if box is not None:
            box.close()
        network.close()
