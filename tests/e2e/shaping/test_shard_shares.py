"""Tenants' shares of the flows in memory and of the event log."""

import time

import pytest

from harness.box import Box
from harness.cli import Cli
from harness.customers import Customers
from harness.inject import Api, new_token, simple
from harness.ports import free_port
from harness.wait import wait_until

TENANTS = ("loud", "wide", "quiet")


def start(box, config):
    port = free_port()
    box.as_tenant = {t: Api(port, new_token(box, t, t)) for t in TENANTS}
    box.start(
        config={
            "ingress": {"http": {"address": f"127.0.0.1:{port}", "tokens": f"{box.dir}/tokens"}},
            "routes": [{"domain": "*", "via": f"[{box.sink.host}]:{box.sink.port}"}],
            "tenants": [{"name": t, "quota": "1000000/d"} for t in TENANTS],
            **config,
        }
    )


@pytest.fixture
def small():
    b = Box("test_shard_shares", {"queue": {"shards": 1}})
    yield b
    b.close()


def schedule(box, tenant, domains, **more):
    to = [f"r@d{d}.example" for d in domains]
    return box.as_tenant[tenant].post(simple(to[0], bcc=to[1:], release_in=3600, **more))


def is_named(box, words):
    wait_until(lambda: words in Cli(box).run("status").stdout.replace("\n", " "), 30, words, poll=0.2)


def test_campaigns_share_flows_and_can_still_be_suspended(small):
    start(small, {"memory": "64MiB"})
    loud, cli = small.as_tenant["loud"], Cli(small)
    for i in range(80):  # more pairs of campaign and domain than a tenant may have flows
        assert schedule(small, "loud", range(100), campaign=f"run-{i}")[0] == 200
    cli.ok("campaign", "suspend", "spring")
    for name in ("spring", "summer"):
        loud.ok(simple(f"{name}@d0.example", bcc=[f"{name}@d{d}.example" for d in range(1, 100)], campaign=name))
    small.sink.wait(n=100)
    small.restart("scheduler")
    small.as_tenant["quiet"].ok(simple("code@d0.example"))
    small.sink.one("code@d0.example")
    assert not [t for t in small.sink.all() if t.rcpts[0].startswith("spring")]
    assert [m["attempts"] for m in small.messages(campaign="spring")] == [0]
    cli.ok("campaign", "resume", "spring")
    small.sink.wait(n=201)
    assert cli.json("campaign", "cancel", "run-79", "--yes")["recipients"] == 100
    assert not small.messages(campaign="run-79") and small.messages(campaign="run-78")

    answers = [schedule(small, "wide", range(i, i + 500)) for i in range(0, 8000, 500)]
    assert (answers[0][0], answers[-1][0], answers[-1][1]["error"]["code"]) == (200, 429, "over_share")
    is_named(small, "wide has used its share of flows")
    small.as_tenant["quiet"].ok(simple("code@new.example"))
    small.sink.one("code@new.example")


def test_a_flood_leaves_the_events_of_others(small):
    start(small, {"events": {"enabled": True, "size": "1MiB"}})
    for name in ("one", "two"):
        Customers(small).add_tenant(name)
    small.as_tenant["quiet"].ok(simple("first@d0.example"))
    wait_until(lambda: schedule(small, "loud", range(200))[0] == 429, 60, "a refusal", poll=0.1)
    is_named(small, "loud has used its share of the event log")
    small.as_tenant["quiet"].ok(simple("second@d0.example"))
    assert Customers(small).do("GET", "log", tenant="quiet")["events"][0]["recipient"] == "first@d0.example"


@pytest.mark.advances_clock
def test_deferrals_leave_the_events_of_others(small):
    small.sink.rules["rcpt"] = lambda _, to: "450 4.2.2 Mailbox full " + "x" * 400 if "full" in to else None
    start(small, {"events": {"enabled": True, "size": "1MiB"}, "queue": {"retry": ["1s"]}})
    for name in ("one", "two"):
        Customers(small).add_tenant(name)
    small.as_tenant["quiet"].ok(simple("first@d0.example"))
    small.as_tenant["loud"].ok(simple("full@d0.example", bcc=[f"full{i}@d0.example" for i in range(89)]))
    wait_until(
        lambda: (small.messages(tenant="loud")[0].get("due_ms") or 0) > (time.time() + 600) * 1000, 60, small.messages
    )
    is_named(small, "loud has used its share of the event log")
    assert Customers(small).do("GET", "log", tenant="quiet")["events"][0]["recipient"] == "first@d0.example"
    small.sink.rules["rcpt"] = None
    Cli(small).ok("msg", "retry", "--tenant", "loud", "--yes")
    small.sink.one("full@d0.example")
