"""Mail of many domains through one next hop: each message uses only connections that meet its requirements."""
import json

import pytest

from harness import tls
from harness.box import Box
from harness.cli import Cli
from harness.ports import free_port
from harness.wait import wait_until
from harness.reload import reload


@pytest.fixture(scope="module")
def relayed(request):
    """Routes with one dead `via` and fallbacks of their own; relays without TLS, and one that has it."""
    b = Box(request.module.__name__)
    b.clear, b.other = b.new_sink(host=b.host()), b.new_sink(host=b.host())
    b.secure = b.new_sink(host=b.host(), tls=tls.server_context(*tls.make(b.dir, "other.example")), extensions=["STARTTLS", "8BITMIME"])
    clear, other, secure = (f"[{s.host}]:{b.smtp_port}" for s in (b.clear, b.other, b.secure))
    dead = f"[127.0.0.1]:{free_port()}"
    b.start(config={
        "queue": {"retry": ["1s"] * 30, "retry_jitter": "0%", "delay_warning": "0s"},
        "delivery": {"tls_policies": [{"destination": "bücher.example", "mode": "required"},
                                      {"destination": "bank.example", "mode": "required"},
                                      {"destination": "vault.example", "mode": "verified"}]},
        "routes": [
            {"domain": "one.example", "via": dead, "fallback": [clear]},
            {"domain": "two.example", "via": dead, "fallback": [other]},
            {"domain": "none.example", "via": dead, "fallback": []},
            {"domain": "bank.example", "via": dead, "fallback": [clear, secure]},
            {"domain": "plain.example", "via": clear, "fallback": []},
            {"domain": "xn--bcher-kva.example", "via": clear, "fallback": []},
            {"domain": "vault.example", "via": secure, "fallback": []},
            {"domain": "köln.example", "via": secure, "fallback": []},
        ]})
    yield b
    b.close()


def rcpts(sink):
    return sorted(r for t in sink.all() for r in t.rcpts)


def deferred(b, id_):
    line = b.log("deliverer").wait("delivery", id=id_, timeout=60)[0]
    assert line["status"] == "deferred", line
    return line


def test_each_route_has_its_own_fallback(relayed):
    b = relayed
    for i in range(3):
        held = b.submit(f"{i}@none.example")
        b.submit(f"{i}@one.example")
        b.submit(f"{i}@two.example")
    for i in range(3):
        b.clear.one(f"{i}@one.example", timeout=60)
        b.other.one(f"{i}@two.example", timeout=60)
    deferred(b, held)
    assert all(r.endswith("@two.example") for r in rcpts(b.other))
    assert not [r for s in (b.clear, b.other, b.secure) for r in rcpts(s) if r.endswith("@none.example")]


def test_a_domain_that_demands_tls_has_it_by_any_way(relayed):
    """A connection without TLS is open all the time for other mail."""
    b = relayed
    for i in range(3):
        b.submit(f"{i}@plain.example")
        waits = b.submit(f"{i}@xn--bcher-kva.example")
        b.submit(f"{i}@bank.example")
    for i in range(3):
        b.clear.one(f"{i}@plain.example", timeout=60)
        assert b.secure.one(f"{i}@bank.example", timeout=60).session.tls  # the second fallback
    assert "TLS is required" in deferred(b, waits)["reply"]
    assert "self-signed" in deferred(b, b.submit("a@vault.example"))["reply"]
    assert not [r for r in rcpts(b.clear) if r.endswith(("@bank.example", "@xn--bcher-kva.example"))]
    assert not [r for r in rcpts(b.secure) if r.endswith("@vault.example")]


def test_fallback_relays_are_no_way_around_tls(box):
    relay = box.new_sink(host=box.host())
    for name in ("bank", "plain"):
        box.dns.mx(f"{name}.example", (10, f"mx.{name}.example", box.host()))  # nobody listens there
    box.start(config={"delivery": {"fallback_relays": [f"[{relay.host}]:{box.smtp_port}"],
                                   "tls_policies": [{"destination": "bank.example", "mode": "required"}]}})
    box.submit("u@plain.example")
    relay.one("u@plain.example")
    assert "TLS is required" in deferred(box, box.submit("u@bank.example"))["reply"]
    assert rcpts(relay) == ["u@plain.example"]


def test_what_one_domain_demands_stops_no_other(relayed):
    """Failures that come from one domain's requirements do not count against the next hop."""
    b = relayed
    many = [b.submit(f"d{i}@xn--bcher-kva.example") for i in range(40)]

    def first_attempts():
        status = {line["id"]: line["status"] for line in reversed(b.log("deliverer").events("delivery"))}
        return status.keys() >= set(many) and {status[id_] for id_ in many}

    assert wait_until(first_attempts, 60) == {"deferred"}
    b.submit("after@plain.example")
    b.clear.one("after@plain.example", timeout=20)
    d = next(d for d in b.api.get("/api/v1/destinations") if d["destination"] == f"[{b.clear.host}]:{b.smtp_port}")
    assert d["state"] == "normal", d


def test_routes_and_policies_in_the_other_spelling(relayed):
    b = relayed
    b.submit("a@xn--kln-sna.example")
    b.secure.one("a@xn--kln-sna.example", timeout=60)
    assert "TLS is required" in deferred(b, b.submit("u@bücher.example", params=" SMTPUTF8"))["reply"]


def test_explain_says_which_policy_counts(relayed):
    def said(to):
        r = Cli(relayed).run("explain", "--to", to, "-o", "json")
        return [f["value"] for f in json.loads(r.stdout)[0]["facts"] if f["what"] == "tls"]

    assert said("a@plain.example") == ["opportunistic"]
    assert said("a@xn--bcher-kva.example") == ["required, as the policy for xn--bcher-kva.example requires"]
    assert said("a@vault.example") == ["verified, as the policy for vault.example requires"]


def ehlo(session):
    return next(c.split()[1] for c in session.commands if c.startswith("EHLO"))


def test_a_reload_reaches_open_connections(box):
    """Connections with the old name, address or policy get no more mail; a reload that changes none of these disturbs nothing."""
    s = box.new_sink(host=box.host())
    box.dns.mx("a.example", (10, "m.a.example", s.host))
    config = {"queue": {"retry": ["1s"] * 30, "retry_jitter": "0%", "delay_warning": "0s"},
              "delivery": {"timeouts": {"idle": "10m"}},
              "sources": [{"name": "s1", "ipv4": "127.0.0.11", "ehlo": "old.example"}], "pools": [{"name": "default", "sources": ["s1"]}]}
    box.start(config=config)

    def by(rcpt):
        box.submit(rcpt)
        return s.one(rcpt, timeout=60).session

    first = by("1@a.example")
    reload(box, dict(config, dkim={"expire": "30d"}))
    assert by("2@a.example") is first
    config["sources"] = [{"name": "s1", "ipv4": "127.0.0.12", "ehlo": "new.example"}]
    reload(box, config)
    second = by("3@a.example")
    assert second is not first and (ehlo(first), ehlo(second)) == ("old.example", "new.example")
    config["delivery"] = {"timeouts": {"idle": "10m"}, "tls_policies": [{"destination": "A.EXAMPLE", "mode": "required"}]}
    reload(box, config)
    assert "TLS is required" in deferred(box, box.submit("4@a.example"))["reply"]
    assert not s.all("4@a.example")


def test_the_first_next_hop_again(box):
    """Steady mail keeps the connection to a fallback busy, but the first next hop is still tried again."""
    first, spare = box.new_sink(host=box.host()), box.new_sink(host=box.host())
    first.down()
    box.start(config={"limits": [{"destination": "*", "connections": 1}],
                      "routes": [{"domain": "*", "via": f"[{first.host}]:{box.smtp_port}", "fallback": [f"[{spare.host}]:{box.smtp_port}"]}]})
    box.submit("0@x.example")
    spare.one("0@x.example", timeout=60)
    first.up()
    sent = iter(range(1, 1000))

    def another():
        box.submit(f"{next(sent)}@x.example")
        return first.all()

    wait_until(another, 40, "the first next hop has mail")
