"""Health and the shipped alerts, with the real metrics of set-ups that work and of set-ups in which no mail leaves."""

import contextlib
import time

import pytest
from harness import clock, netns
from harness.alerts import alerts, alerts_settle_on
from harness.box import MX, ROLES
from harness.cli import Cli
from harness.cluster import Cluster
from harness.wait import wait_until


def verdict(box):
    clock.advance(2)  # gauges are refreshed once a second
    return box.api.get("/api/v2/status")["health"]["reason"], alerts(box.dir, map(box.admin, ROLES))


def send_five(box, domain="dest.example"):
    for i in range(5):
        box.submit(f"r{i}@{domain}")


def test_mail_that_waits_as_configured(box):
    warming = {
        "name": "new",
        "ipv4": "127.0.8.1",
        "warmup": {"start": time.strftime("%F", time.gmtime(time.time())), "days": [3]},
    }
    box.start(
        config={
            "sources": [warming],
            "pools": [{"name": "new", "sources": ["new"]}],
            "routes": [{"domain": "warm.example", "via": "mx", "pool": "new"}],
            "limits": [{"destination": "rated.example", "rate": "1/h"}],
        }
    )
    assert verdict(box) == (None, set())
    Cli(box).ok("dest", "suspend", "held.example")
    for name in ("warm", "rated", "held"):
        box.dns.mx(f"{name}.example", (10, f"mx.{name}.example", MX))
        send_five(box, f"{name}.example")
    box.log("deliverer").wait("delivery", 2, status="delivered", source="new")
    box.dns.mx("dead.example", (10, "mx.dead.example", box.host()))
    send_five(box, "dead.example")
    box.log("deliverer").wait("delivery", status="deferred")
    clock.advance(11)
    assert verdict(box) == (None, set())
    assert "suspended: destination held.example" in Cli(box).ok("status")

    Cli(box).ok("dest", "suspend", "*")
    assert verdict(box) == ("delivery paused", {"DeliveryPaused"})


@pytest.mark.parametrize("route", ["direct", "relay", "mailboxes"])
def test_five_messages_cannot_leave(box, route):
    sink = box.new_sink(host=box.host(), lmtp=True) if route == "mailboxes" else box.sink
    hop = f"[{sink.host}]:{sink.port}"
    routes = {
        "direct": [],
        "relay": [{"domain": "*", "via": hop}],
        "mailboxes": [{"domain": "dest.example", "via": f"lmtp:{hop}"}],
    }
    sink.down()
    send_five(box.start(config={"routes": routes[route]}))
    box.log("deliverer").wait("problem", kind="no_delivery")
    wait_until(lambda: "No mail leaves" in Cli(box).ok("status"))
    assert verdict(box) == ("no delivery", {"NoDelivery"})
    sink.up()
    Cli(box).ok("queue", "flush")
    wait_until(lambda: not box.api.get("/api/v2/status")["problems"] and not box.messages())
    assert verdict(box) == (None, set())


def test_a_cluster():
    with contextlib.closing(Cluster("health")) as c:
        c.start()
        wait_until(lambda: c.api.get("/api/v2/status")["health"]["state"] == "good")
        daemons = [c.admin(name) for name in [*c.nodes, "ingress", "deliverer"]]
        alerts_settle_on({"ConfigSkew"}, c.dir, daemons)  # each has its own data_dir
        Cli(c).ok("dest", "suspend", "*")
        assert {c.admin(node).get("/api/v2/status")["health"]["reason"] for node in c.nodes} == {"delivery paused"}


def test_backpressure_agrees_with_readiness(box):
    box.start([]).processes["ingress"].start()
    wait_until(lambda: box.admin("ingress").metrics().sum("postrider_ingress_backpressure") == 1)
    box.start(["scheduler"]).wait_ready(["ingress"])
    assert box.admin("ingress").metrics().sum("postrider_ingress_backpressure") == 0


def test_only_shared_settings_count_as_skew(box):
    box.start(["scheduler"])

    def hash_with(settings):
        box.write_config(settings)
        box.restart("scheduler")
        return [labels["hash"] for name, labels, _ in box.api.metrics().samples if name == "postrider_config_info"]

    assert hash_with({}) == hash_with({"cluster": {"zone": "a"}}) != hash_with({"queue": {"lifetime": "3d"}})


def test_discovery_tells_machines_with_one_hostname_apart():
    if why := netns.why_not():
        pytest.skip(why)
    with (
        contextlib.closing(netns.Network(["queue-1", "deliverer", "deliverer-2"])) as network,
        contextlib.closing(
            Cluster(
                "discovery", {"admin": {"deliverer": "0.0.0.0:7106"}}, size=1, deliverers=2, keys=True, network=network
            )
        ) as c,
    ):
        c.allow(c.new_key("deliverer", "out", "roles"))
        c.start(["queue-1"])
        for name in network.names[1:]:
            c.processes[name].netns = network.path(name)
            c.processes[name].start()
        wanted = {f"{network.hosts[name]}:7106" for name in network.names[1:]}
        wait_until(lambda: {group["targets"][0] for group in c.admin("queue-1").get("/api/v1/sd")} == wanted)
