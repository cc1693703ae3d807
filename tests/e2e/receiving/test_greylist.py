"""Greylisting: the first message of a stranger waits, and the cluster remembers who has passed, also when nodes fail. Clients come
through the PROXY protocol, so they can have any address."""
import pytest

from harness import barrier, clock
from harness.box import Box
from harness.cli import Cli
from harness.cluster import Cluster
from harness.smtp import Smtp
from harness.wait import wait_until

pytestmark = pytest.mark.deadline(240)

OURS = "user@ours.example"
GREYLIST = {"own_domains": ["ours.example"], "greylist": {"delay": "2s", "retry_window": "1m", "auto_pass": 2},
            "restrictions": {"rcpt": [{"if": "trusted_network"}, {"if": "greylist"}]}}


def config(port):
    return {"ingress": {**GREYLIST, "listeners": [{"name": "main", "address": f"127.0.0.1:{port}", "proxy_networks": ["127.0.0.1/32"],
                                                  "trusted_networks": ["10.0.0.0/8"]}]}}


def reply_to(port, client, sender="a@src.example", to=OURS):
    """What RCPT gets."""
    with Smtp(("127.0.0.1", port), greet=False) as c:
        c.send(f"PROXY TCP4 {client} 127.0.0.1 4711 25\r\n")
        assert c.reply() == 220
        c.ehlo("mx.src.example")
        assert c.cmd(f"MAIL FROM:<{sender}>") == 250
        return c.cmd(f"RCPT TO:<{to}>")


@pytest.fixture(scope="module")
def grey():
    b = Box("greylist")
    b.start(["scheduler", "ingress"], config=config(b.listen_port))
    yield b
    b.close()


def test_waits_and_passes(grey):
    port = grey.listen_port
    first = reply_to(port, "192.0.2.1")
    assert first == 450 and first.enhanced == "4.2.0" and "in 2 s" in first.text
    assert reply_to(port, "192.0.2.1") == 450
    assert reply_to(port, "10.1.1.1") == 250  # trusted
    assert reply_to(port, "192.0.2.1", to="other@ours.example") == 450
    barrier.flush()
    clock.advance(2)  # for both threads: each counts from when it heard of the first try
    # Another machine of the same network tries again.
    assert reply_to(port, "192.0.2.99") == 250
    assert reply_to(port, "192.0.2.1") == 250
    assert reply_to(port, "198.51.100.1") == 450
    grey.log("ingress").wait("greylist_passed")


def test_client_that_passes_often(grey):
    port = grey.listen_port
    for to in ("one@ours.example", "two@ours.example"):
        assert reply_to(port, "203.0.113.1", to=to) == 450
        wait_until(lambda: reply_to(port, "203.0.113.1", to=to) == 250, 20, "it passes")
        barrier.flush()
        clock.advance(11)  # each thread of the ingress keeps the client's count for ten seconds
    assert reply_to(port, "203.0.113.1", to="new@ours.example") == 250


def test_command_shows_and_forgets(grey):
    port, cli = grey.listen_port, Cli(grey)
    assert reply_to(port, "192.0.3.1") == 450
    key = "greylist/192.0.3.0/24 a@src.example user@ours.example"
    found = wait_until(lambda: cli.json("notes", "greylist/192.0.3."), 20, "it is written")
    assert [n["key"] for n in found] == [key] and 0 < found[0]["left_ms"] <= 60000
    wait_until(lambda: reply_to(port, "192.0.3.1") == 250, 20, "it passes")
    wait_until(lambda: "passed" in cli.ok("notes", "greylist/192.0.3."), 20, "that is written")
    assert cli.run("notes", "forget", "greylist/nobody").returncode == 3
    cli.ok("notes", "forget", key, "--dry-run")
    cli.ok("notes", "forget", key)
    wait_until(lambda: cli.json("notes", key) == [], 20, "it is forgotten")


def test_survives_a_restart(grey):
    port = grey.listen_port
    assert reply_to(port, "192.0.4.1") == 450
    wait_until(lambda: reply_to(port, "192.0.4.1") == 250, 20, "it passes")
    wait_until(lambda: "passed" in Cli(grey).ok("notes", "greylist/192.0.4."), 20, "it is written")
    grey.restart("scheduler", kill=True)
    grey.restart("ingress")
    grey.wait_ready(["scheduler", "ingress"])
    assert reply_to(port, "192.0.4.1") == 250


@pytest.mark.deadline(300)
def test_leader_is_killed(request):
    c = Cluster(request.node.name, {"queue": {"shards": 3}})
    try:
        c.start(config=config(c.listen_port))
        c.wait_leaders()
        clients = [f"192.0.{i}.1" for i in range(10, 22)]
        for client in clients:  # a new cluster remembers nothing until its members have agreed on their versions
            wait_until(lambda: reply_to(c.listen_port, client) == 450, 30, "it is deferred")

        def all_have_passed():  # a 250 alone does not say so: a client gets it too if the queue nodes are slow to answer
            return (all([reply_to(c.listen_port, x) == 250 for x in clients]) and
                    sum(n["value"] == "passed" for n in Cli(c).json("notes", "greylist/")) == len(clients))

        wait_until(all_have_passed, 60, c.report, poll=0.3)
        victim = next(iter(c.nodes))
        c.kill(victim)
        c.wait_leaders()
        c.restart("ingress")  # so that only the queue nodes can know
        c.wait_ready(["ingress"])
        assert [reply_to(c.listen_port, x).code for x in clients] == [250] * len(clients)
        assert reply_to(c.listen_port, "198.51.100.1") == 450
    finally:
        c.close()
