"""A typed domain stands for the destination of its mail, whether or not a scheduler has looked up its MX hosts yet."""

import contextlib

import pytest
from harness.backoffs import REPLIES, backoffs, block
from harness.box import Box
from harness.cli import Cli
from harness.cluster import Cluster
from harness.dns import Rule
from harness.wait import wait_until

CONFIG = {
    "replies": REPLIES,
    "queue": {"retry": ["1h"]},
    "providers": [{"name": "big", "domains": ["mx:mx.hosted.example"]}],
}
BLOCKED = ("shown", "hosted", "clear", "flush", "retry", "routed", "broken")
NOTHING, UNAVAILABLE = 3, 5


@pytest.fixture(scope="module")
def restarted():
    """Each domain has a back-off and a deferred message from before the restart."""
    with contextlib.closing(Box("typed_names", CONFIG)) as b:
        b.relay = f"[{b.sink.host}]:{b.sink.port}"
        routes = [{"domain": "routed.example", "via": b.relay}, {"domain": "bare.example", "via": "relay.example"}]
        b.start(config={"routes": routes})
        b.ids = block(b, {f"source@{name}.example": "news" for name in BLOCKED})
        b.stop()
        b.dns.rules["broken.example"] = Rule(rcode="SERVFAIL")
        yield b.start()


def listed(box, name):
    return [s["destination"] for s in Cli(box).json("backoff", "list", name)]


def test_deferred_mail_returns_to_its_site_unasked(restarted):
    wait_until(lambda: restarted.messages(destination="big"))
    assert restarted.messages(destination="hosted.example") == restarted.messages(destination="big")
    assert "hosted.example" not in Cli(restarted).ok("dest", "list", "-o", "name").split()


@pytest.mark.parametrize(
    ("typed", "destination"),
    [("Shown.Example.", "mx:mx.shown.example"), ("hosted.example", "big")],
)
def test_the_back_off_is_shown(restarted, typed, destination):
    assert listed(restarted, typed) == [destination]
    shown = Cli(restarted).json("dest", "show", typed)
    assert (shown["destination"], shown["scheduled"]) == (destination, 1)
    assert shown["silences"] == restarted.api.get("/api/v1/silences", destination=typed)["silences"] != []


def test_a_routed_domain_has_the_back_off_of_its_relay(restarted):
    assert listed(restarted, "routed.example") == [restarted.relay]


def test_a_relay_is_not_taken_for_a_recipient_domain(restarted):
    restarted.dns.zone("relay.example MX 10 mx.relay.example")
    restarted.dns.rules["mx.relay.example"] = Rule(rcode="SERVFAIL")  # so the mail waits, and no host is contacted
    restarted.submit("u@bare.example")
    assert Cli(restarted).json("dest", "show", "relay.example")["destination"] == "relay.example"


def test_a_domain_without_mail_is_looked_up(restarted):
    restarted.dns.zone("idle.example MX 10 mx.hosted.example")
    assert listed(restarted, "idle.example") == ["big"]
    assert Cli(restarted).json("dest", "show", "idle.example")["destination"] == "big"
    change = {"action": "set", "destination": "idle.example", "limits": {"connections": 1}, "dry_run": True}
    assert restarted.api.post("/api/v2/overrides", change)["shared_with"] == "big"


@pytest.mark.parametrize(("noun", "verb"), [("backoff", "clear"), ("queue", "flush"), ("msg", "retry")])
def test_the_back_off_is_ended(restarted, noun, verb):
    before = backoffs(restarted.api)
    Cli(restarted).ok(noun, verb, restarted.ids["source@retry.example"] if noun == "msg" else f"{verb}.example")
    assert before - backoffs(restarted.api) == {f"mx:mx.{verb}.example"}


def assert_unknown(cli, *words):
    r = cli.run(*words)
    assert r.returncode == UNAVAILABLE and "are unknown" in r.stderr, r


def test_unknown_is_not_normal(restarted):
    cli = Cli(restarted)
    assert "state unknown" in " ".join(cli.ok("dest", "show", "broken.example").split())
    (row,) = (line for line in cli.ok("dest", "list").splitlines() if line.startswith("broken.example"))
    assert "unknown" in row.split() and "normal" not in row
    assert_unknown(cli, "backoff", "list", "broken.example")
    assert_unknown(cli, "backoff", "clear", "broken.example")
    assert "stays in force" in cli.run("queue", "flush", "broken.example").stderr
    cli.ok("backoff", "clear", "mx:mx.broken.example")


def test_a_domain_that_does_not_exist_has_no_back_off(restarted):
    assert listed(restarted, "nowhere.example") == []
    assert Cli(restarted).run("backoff", "clear", "nowhere.example").returncode == NOTHING


def test_any_node_of_a_cluster():
    """Only one node has the mail, and often another has the back-off."""
    c = Cluster("names", {**CONFIG, "queue": {"retry": ["1h"], "shards": 3}})
    try:
        c.start()
        block(c, {f"source@{node}.example": "news" for node in c.nodes})
        for node in c.nodes:
            api, idle, site = c.admin(node), f"idle.{node}.example", f"mx:mx.{node}.example"
            c.dns.zone(f"{idle} MX 10 mx.{node}.example")
            for typed in (f"{node}.example", idle):
                shown = api.get(f"/api/v2/destinations/{typed}")
                assert (shown["destination"], shown["scheduled"]) == (site, 1)
                assert len(api.get("/api/v2/silences", destination=typed)["silences"]) == 1
            assert api.post("/api/v2/silences", {"action": "forget", "destination": idle})["changed"] == 1
        c.dns.rules["silent.example"] = Rule(silent=True)
        assert c.api.get("/api/v2/silences", destination="silent.example")["mx_unknown"]
        c.kill("deliverer")
        assert_unknown(Cli(c), "backoff", "list", "dest.example")
    finally:
        c.close()
