"""Suspensions, back-offs and quotas hold for the whole cluster when no node has all shards."""

import pytest

from harness.cli import Cli
from harness.cluster import Cluster
from harness.sink import Slow
from harness.wait import wait_until

CONFIG = {
    "queue": {"shards": 3, "retry": ["5m"], "delay_warning": "0s"},
    "limits": [{"destination": "mx:*", "connections": 10}],
    "tenants": [{"name": "narrow", "connections": 2}],
    "log": {"level": "info"},
}
DOMAINS = [f"d{i}.example" for i in range(6)]  # so that several homes have rows


@pytest.fixture(scope="module")
def cluster():
    c = Cluster("placed_limits", CONFIG, size=4)
    try:
        c.start()
        c.wait_leaders(60)
        assert any(len(nodes) < 4 for nodes in c.places().values())
        yield c
    finally:
        c.close()


def submit(c, tenant, addresses):
    with c.smtp() as client:
        for to in addresses:
            client.message(f"{tenant}@src.example", to, f"X-Tenant: {tenant}\r\n\r\nx\r\n".encode())


def received(sink, tenant):
    return {t.rcpts[0] for t in sink.all() if t.sender.startswith(tenant + "@")}


def everywhere(c, what):
    """Waits until each node says so by itself."""
    for name in c.nodes:
        wait_until(lambda name=name: what(c.admin(name)), 30, name)


def change(c, *words):
    wait_until(lambda: Cli(c).run(*words).returncode == 0, 60, str(words))


def suspended(admin):
    return {s[s["scope"]] for s in admin.get("/api/v1/suspensions")["suspensions"]}


def test_a_suspended_tenant_waits_and_then_keeps_its_limit(cluster):
    c = cluster
    sink = c.new_sink(host=c.host(), rules={"eod": lambda *_: Slow(0.05)})
    c.dns.mx("tenants.example", (10, "mx.tenants.example", sink.host))
    addresses = [f"u{i}@tenants.example" for i in range(40)]
    assert c.admin("queue-1").post("/api/v1/suspensions", {"action": "suspend", "tenant": "narrow"})["everywhere"]
    submit(c, "narrow", addresses)
    submit(c, "other", addresses)
    wait_until(lambda: len(received(sink, "other")) == 40, 60)
    assert not received(sink, "narrow")

    # One node is enough, because the other leaders follow shard 0.
    c.admin("queue-4").post("/api/v1/suspensions", {"action": "resume", "tenant": "narrow"})
    wait_until(lambda: len(received(sink, "narrow")) == 40, 60, lambda: len(received(sink, "narrow")))
    sent = [t for t in sink.all() if t.sender.startswith("narrow@")]
    assert max(sum(o.started <= t.started < o.ended for o in sent) for t in sent) <= 2


def test_every_node_knows_the_rows_of_every_home(cluster):
    c = cluster
    sink = c.new_sink(host=c.host())
    for domain in [*DOMAINS, "free.example"]:
        c.dns.mx(domain, (10, "mx.shared.example", sink.host))
    for domain in DOMAINS:
        change(c, "dest", "suspend", domain)
    submit(c, "site", [f"u{i}@{d}" for i in range(4) for d in [*reversed(DOMAINS), "free.example"]])
    sink.wait(n=4)
    everywhere(c, lambda admin: suspended(admin) == set(DOMAINS))

    def waiting():
        return [m for m in c.messages() if m["sender"].startswith("site@")]

    wait_until(lambda: len(waiting()) == 4 * len(DOMAINS), 30, "the others wait")
    assert received(sink, "site") == {f"u{i}@free.example" for i in range(4)}
    for domain in DOMAINS:
        change(c, "dest", "resume", domain)
    everywhere(c, lambda admin: not suspended(admin))
    wait_until(lambda: not waiting(), 60, waiting)


def test_shards_without_a_majority_do_not_keep_the_others_from_stopping(cluster):
    """The last test, because two nodes stay dead."""
    c = cluster
    places = c.places()
    dead = set(c.nodes) - places[1] | {min(places[1])}
    led = {shard for shard, names in places.items() if shard > 0 and len(names - dead) >= 2}
    for name in dead:
        c.kill(name)
    wait_until(lambda: set(c.leaders()) - {0} == led, 30, c.leaders)
    admin = c.admin(c.leaders()[1])
    answer = admin.post("/api/v1/suspensions", {"action": "suspend", "destination": "*"})
    assert answer["changed"] > 0 and not answer["everywhere"] and "*" in suspended(admin)
