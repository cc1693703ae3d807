"""Suspending a tenant, a source, or a provider: which mail waits, which continues, and where the reason is shown."""
import os

import pytest

from harness import barrier
from harness.admin import ApiError
from harness.box import Box
from harness.cli import Cli
from harness.ports import free_port
from harness.wait import wait_until
from harness.inject import Api, new_token

PORT = free_port()
SOURCES = {"out1": "127.0.9.1", "out2": "127.0.9.2", "news": "127.0.9.3"}
CONFIG = {
    "queue": {"retry": ["1h"], "delay_warning": "0s"},
    "ingress": {"http": {"address": f"127.0.0.1:{PORT}", "tokens": "/nonexistent"}},
    "sources": [{"name": n, "ipv4": a, "ehlo": f"{n}.test.example"} for n, a in SOURCES.items()],
    "pools": [{"name": "default", "sources": ["out1", "out2"]}, {"name": "newsletters", "sources": ["news"], "senders": ["news.example"]}],
    "providers": [{"name": "big", "domains": ["big.example", ".big.example", "bücher.example"]}],
}


@pytest.fixture(scope="module")
def box():
    b = Box("test_suspend", CONFIG)
    b.acme = new_token(b, "shop", "acme")
    b.overrides["ingress"]["http"]["tokens"] = os.path.join(b.dir, "tokens")
    b.start()
    yield b
    b.close()


@pytest.fixture(scope="module")
def cli(box):
    return Cli(box)


def waits(box, name, n):
    """The destination, once it says that so many wait for somebody who is suspended."""
    return wait_until(lambda: (lambda d: d["suspended"] == n and d)(box.api.get(f"/api/v1/destinations/{name}")), 30,
                      lambda: box.api.get("/api/v1/destinations"))


def in_force(box, scope):
    return box.api.metrics().sum("postrider_scheduler_suspensions", scope=scope)


def test_tenant(box, cli):
    acme = Api(PORT, box.acme)
    assert "acme suspended for 2h" in cli.ok("tenant", "suspend", "acme", "--for", "2h", "--reason", "sends spam")
    for i in range(3):
        acme.ok({"from": "a@src.example", "to": [f"acme{i}@dest.example"], "subject": "x", "text": "x"})
    box.submit("other@dest.example")
    box.sink.one("other@dest.example")
    barrier.flush()  # it is counted until its result is committed
    d = waits(box, "dest.example", 3)
    assert "tenant acme is suspended by" in d["why"] and "sends spam" in d["why"] and d["suspension"] is None, d
    ready = [line.split()[1] for line in cli.ok("dest", "list").splitlines() if line.startswith("mx:mx.dest.example ")]
    assert ready == ["3"]  # a backlog that is stopped does not look empty
    cli.run("queue", "flush")
    listed = cli.ok("suspensions")
    assert "tenant" in listed and "acme" in listed and "sends spam" in listed and "in 1h" in listed
    assert "tenant acme" in cli.ok("audit")
    assert in_force(box, "tenant") == 1 and in_force(box, "destination") == 0
    box.submit("last@dest.example")
    box.sink.one("last@dest.example")
    assert not [t for t in box.sink.all() if t.rcpts[0].startswith("acme")]
    cli.ok("tenant", "resume", "acme")
    for i in range(3):
        box.sink.one(f"acme{i}@dest.example")
    assert cli.run("tenant", "resume", "acme").returncode == 3
    assert in_force(box, "tenant") == 0


def test_source(box, cli):
    cli.ok("sources", "suspend", "out1", "--reason", "is on a list")
    cli.ok("sources", "suspend", "news", "--reason", "warms up")
    with box.smtp() as c:
        for i in range(12):
            c.message("s@src.example", f"s{i}@dest.example", b"Subject: x\r\n\r\nx\r\n")
    box.submit("letter@dest.example", sender="x@news.example")
    sent = [box.sink.one(f"s{i}@dest.example") for i in range(12)]
    assert {t.session.peer[0] for t in sent} == {SOURCES["out2"]}
    # A pool without another source keeps its mail.
    d = waits(box, "dest.example", 1)
    assert "source news is suspended by" in d["why"] and "warms up" in d["why"], d
    assert {s["source"]: s["state"] for s in box.api.get("/api/v1/sources")} == {"out1": "suspended", "out2": "ok", "news": "suspended"}
    # Who asks for other mail is not told of it.
    for sender, told in (("x@news.example", True), ("s@src.example", False)):
        assert ("source news is suspended" in cli.run("explain", "--to", "u@dest.example", "--from", sender).stdout) is told, sender
    cli.ok("sources", "resume", "news")
    assert box.sink.one("letter@dest.example").session.peer[0] == SOURCES["news"]
    cli.ok("sources", "resume", "out1")


def test_provider(box, cli):
    for name in ("big.example", "mail.big.example"):
        box.dns.mx(name, (10, "mx.dest.example"))
    cli.ok("provider", "suspend", "big", "--for", "ever", "--reason", "they asked us")
    box.submit(["a@big.example", "b@mail.big.example"])
    d = wait_until(lambda: (lambda d: d["ready"] == 2 and d)(box.api.get("/api/v1/destinations/mail.big.example")), 30, "waits")
    assert d["why"].startswith("The provider big is suspended by") and d["suspension"]["provider"] == "big", d
    box.submit("free@dest.example")
    box.sink.one("free@dest.example")
    assert not box.sink.all("a@big.example") and not box.sink.all("b@mail.big.example")
    cli.ok("provider", "resume", "big")
    box.sink.one("a@big.example")
    box.sink.one("b@mail.big.example")


def test_provider_in_either_spelling(box, cli):
    box.dns.mx("xn--bcher-kva.example", (10, "mx.dest.example"))
    cli.ok("provider", "suspend", "big")
    box.submit("a@xn--bcher-kva.example")
    box.submit("b@bücher.example", params=" SMTPUTF8")
    d = wait_until(lambda: (lambda d: d["ready"] == 2 and d)(box.api.get("/api/v1/destinations/xn--bcher-kva.example")), 30, "both wait")
    assert d["suspension"]["provider"] == "big" and [n for n in cli.ok("dest", "list", "-o", "name").split() if "cher" in n or n == "big"] == [d["destination"]]
    cli.ok("provider", "resume", "big")
    box.sink.one("a@xn--bcher-kva.example")


def test_bad_wishes(box, cli):
    assert "no provider" in cli.run("provider", "suspend", "nobody").stderr
    assert "no source" in cli.run("sources", "suspend", "nobody").stderr
    assert "no source" in cli.run("sources", "resume", "nobody").stderr
    assert "is not suspended" in cli.run("sources", "resume", "out1").stderr
    for body in ({"tenant": "a", "source": "out1"}, {"tenant": "*"}, {"tenant": ""}, {"tenant": "a" * 300}, {"everything": True}):
        with pytest.raises(ApiError) as e:
            box.api.post("/api/v1/suspensions", {"action": "suspend", "for_s": 60, **body})
        assert e.value.status == 400
    assert box.api.get("/api/v1/suspensions")["suspensions"] == []


@pytest.mark.parametrize("what", [("dest", "warm.example"), ("dest", "*"), ("provider", "big"), ("sources", "news")])
def test_a_suspension_holds_when_the_command_returns(box, cli, what):
    """Earlier mail has left credit in the shards, with which a job would leave in the entry that accepts its message."""
    domain = "warm.big.example" if what[0] == "provider" else "warm.example"
    box.dns.mx(domain, (10, "mx.warm.example", box.sink.host))

    def send():
        return [box.submit(f"u{i}@{domain}", sender="a@news.example") for i in range(4)]

    def jobs():
        return box.api.metrics().sum("postrider_scheduler_dispatches_total")

    send()
    box.queue_empty()
    before = jobs()
    answer = cli.json(what[0], "suspend", what[1])
    cli.ok("msg", "delete", "--yes", *send())
    assert 0 < before == jobs() and answer["everywhere"]
    cli.ok(what[0], "resume", what[1])
