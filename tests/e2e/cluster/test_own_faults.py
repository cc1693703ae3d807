"""What fails on our side is not held against a destination: a deliverer that cannot connect, a dead resolver, a link
that is cut."""
import itertools
import signal

import pytest
import yaml

from harness import netns
from harness.box import Plain, merge
from harness.cluster import Cluster
from harness.dns import Rule
from harness.ports import free_port
from harness.wait import wait_until

CONFIG = {"queue": {"shards": 1, "retry": ["1h"]}, "log": {"level": "info"}}


def change(cluster, name, settings):
    with open(cluster.config_of(name), encoding="utf-8") as f:
        config = merge(yaml.safe_load(f), settings)
    with open(cluster.config_of(name), "w", encoding="utf-8") as f:
        yaml.dump(config, f, Plain)


def send_until(box, done):
    """Each message arrives at its first attempt, because the second would come after an hour."""
    numbers = itertools.count(len(box.sink.all()))

    def one():
        rcpt = f"r{next(numbers)}@dest.example"
        box.submit(rcpt)
        box.sink.wait(rcpt)
        return done()
    wait_until(one, 60, poll=0.3)


def test_a_deliverer_that_cannot_connect_loses_its_work_until_a_probe_passes():
    c = Cluster("blocked", CONFIG, size=1, deliverers=2)
    try:
        c.start(["queue-1", "ingress"])
        change(c, "deliverer-2", {"delivery": {"smtp_port": free_port()}})
        c.run("deliverer")
        c.run("deliverer-2")
        c.wait_ready(["deliverer", "deliverer-2"])
        bad = c.processes["deliverer-2"]
        c.processes["deliverer"].signal(signal.SIGSTOP)  # so the slot goes to the other one
        try:
            c.submit("first@dest.example")
            bad.log.wait("connection_failed")
        finally:
            c.processes["deliverer"].signal(signal.SIGCONT)
        send_until(c, lambda: bad.log.events("problem", kind="deliverer_failing"))
        assert not c.log("deliverer").events("problem") and not c.log("queue-1").events("destination_state")

        change(c, "deliverer-2", {"delivery": {"smtp_port": c.smtp_port}})
        bad.signal(signal.SIGHUP)
        bad.log.wait("problem_ended", kind="deliverer_failing", timeout=60)
    finally:
        c.close()


def test_mail_finds_the_one_deliverer_that_can_connect():
    """At first only one deliverer hears of a destination, and mostly it is a blocked one."""
    c = Cluster("all-but-one", CONFIG, size=1, deliverers=4)
    try:
        domains = [f"d{i}.example" for i in range(16)]
        for domain in domains:
            c.dns.mx(domain, (10, f"mx.{domain}", c.sink.host))
        blocked = ["deliverer-2", "deliverer-3", "deliverer-4"]
        c.start(["queue-1", "ingress", "deliverer"])
        for name in blocked:
            change(c, name, {"delivery": {"smtp_port": free_port()}})
            c.run(name)
        c.wait_ready(blocked)
        for domain in domains:
            c.submit(f"r@{domain}")
        c.sink.wait(n=len(domains))
        wait_until(lambda: any(c.log(name).events("connection_failed") for name in blocked))
    finally:
        c.close()


class Everything(dict):
    def get(self, key, default=None):
        return Rule(rcode="SERVFAIL")


def test_a_lone_deliverer_with_a_dead_resolver_suspends_no_destination(box):
    box.start(config=CONFIG)
    box.dns.rules = Everything()
    for i in range(3):
        box.submit(f"r@d{i}.example")
    box.log("deliverer").wait("problem", kind="deliverer_failing", subject="resolver")
    for i in range(30):
        box.submit(f"r{i}@dest.example")
    box.log("deliverer").wait("delivery", dest="dest.example", status="deferred")
    box.dns.rules = {}
    wait_until(lambda: len(box.sink.all()) >= 20, 60)
    box.log("deliverer").wait("problem_ended", subject="resolver")
    assert not box.log("scheduler").events("destination_state")


@pytest.mark.deadline(200)
def test_ingress_and_deliverer_reach_the_only_leader_through_another_node():
    if why := netns.why_not():
        pytest.skip(why)
    network = netns.Network(["queue-1", "queue-2", "queue-3"])
    try:
        c = Cluster("detour", CONFIG, keys=True, network=network)
        try:
            c.allow(c.new_key("ingress", "edge-1", "roles"))
            c.allow(c.new_key("deliverer", "out-1", "roles"))
            c.start()
            c.wait_spread()
            leader = c.leaders()[0]
            rule = ("iif", "lo", "to", network.hosts[leader], "blackhole")  # only what the hub itself sends
            netns.ip("rule", "add", *rule)
            for role in ("ingress", "deliverer"):
                c.log(role).wait("problem", kind="link_down", subject=leader)
            c.submit("large@dest.example", b"Subject: in parts\r\n\r\n" + (b"x" * 98 + b"\r\n") * 6000)
            assert c.sink.one("large@dest.example").body.count(b"x") == 98 * 6000

            netns.ip("rule", "del", *rule)
            send_until(
                c,
                lambda: all(c.log(role).events("problem_ended", kind="link_down") for role in ("ingress", "deliverer")),
            )
        finally:
            c.close()
    finally:
        network.close()
