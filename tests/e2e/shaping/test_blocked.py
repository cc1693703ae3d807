"""A host refuses our address: nothing bounces, login codes take another way, newsletters wait."""
import pytest

from harness.box import MX, Box
from harness.cli import Cli
from harness.ports import free_port
from harness.wait import wait_until

OUT1, OUT2 = "127.0.8.1", "127.0.8.2"
BLOCK = "554 5.7.1 Service unavailable; client host [{}] blocked using the list of this test"


class Blocker:
    """Refuses messages from some addresses."""

    def __init__(self, *addresses):
        self.addresses, self.refused = set(addresses), []

    def __call__(self, session, argument):
        if session.peer[0] not in self.addresses:
            return None
        self.refused.append(session.peer[0])
        return BLOCK.format(session.peer[0])


@pytest.fixture(scope="module")
def box(request):
    b = Box(request.module.__name__)
    b.prompt = ("127.0.0.1", free_port())
    relay = f"[127.0.7.1]:{b.smtp_port}"
    b.relay = b.new_sink(host="127.0.7.1")
    b.processes["scheduler"].seed = 1  # with it, neither shard draws out2 for its first 100 messages
    b.start(config={
        "queue": {"retry": ["5m"], "delay_warning": "0s"},
        "ingress": {"listeners": [{"name": "main", "address": f"127.0.0.1:{b.listen_port}", "class": "bulk"},
                                  {"name": "codes", "address": f"127.0.0.1:{b.prompt[1]}", "class": "transactional"}]},
        "delivery": {"ipv6": False, "when_blocked_after": "3s"},
        "sources": [{"name": "out1", "ipv4": OUT1, "ehlo": "out1.test.example"}, {"name": "out2", "ipv4": OUT2, "ehlo": "out2.test.example"}],
        "pools": [{"name": "default", "sources": ["out1:1000", "out2"]}],
        "routes": [{"domain": ".relayed.example", "via": "mx", "when_blocked": [relay]},
                   {"domain": ".looped.example", "via": "mx", "when_blocked": ["[127.0.7.2]:%d" % b.smtp_port]}],
    })
    b.relay_name = relay
    yield b
    b.close()


def code(b, rcpt):
    listen, b.listen_port = b.listen_port, b.prompt[1]
    try:
        return b.submit(rcpt)
    finally:
        b.listen_port = listen


def host(b, name, *blocked, **kw):
    rule = Blocker(*blocked)
    s = b.new_sink(host=b.host(), rules={"mail": rule}, **kw)
    b.dns.mx(name, (10, f"mx.{name}", s.host))
    return s, rule


def left(b, domain, gone):
    """The queue ids of the domain's mail, once these have left."""
    ids = [m["id"] for m in b.messages(domain=domain)]
    return ids if not set(gone) & set(ids) else None


def refused(b, id_):
    return b.api.get(f"/api/v1/messages/{id_}")["refused"]


def test_codes_leave_from_another_source(box):
    b, name = box, "picky.example"
    s, rule = host(b, name, OUT1)
    news = [b.submit(f"n{i}@{name}") for i in range(10)]
    codes = [code(b, f"c{i}@{name}") for i in range(10)]
    for i in range(10):
        assert s.one(f"c{i}@{name}").session.peer[0] == OUT2
    codes.append(code(b, f"late@{name}"))
    assert s.one(f"late@{name}").session.peer[0] == OUT2
    # Newsletters that were given out1 wait for it, and few found out.
    waiting = wait_until(lambda: left(b, name, codes), 20, "the codes are gone")
    assert sorted(waiting) == sorted(news), [t.session.peer for t in s.all() if t.rcpts[0].startswith("n")]
    assert len(rule.refused) <= 4, rule.refused
    assert not b.sink.all("sender@src.example")
    why, = refused(b, waiting[0])
    assert why["waits"] and (why["source"], why["destination"]) == ("out1", f"mx:mx.{name}") and "blocked using" in why["reply"]
    cli = Cli(b)
    assert f"{name} refuses our source out1 until" in cli.ok("msg", "get", waiting[0])
    assert "source out1 until" in cli.ok("explain", "--to", f"x@{name}")
    # One event for all of them.
    assert len(b.log("scheduler").wait("silence", dest=f"mx:mx.{name}")) == 1
    assert b.api.metrics().sum("postrider_silences", about="source") >= 1


def test_relay_when_all_are_refused(box):
    b, name = box, "a.relayed.example"
    s, rule = host(b, name, OUT1, OUT2)
    news = b.submit(f"news@{name}")
    id_ = code(b, f"code@{name}")
    t = b.relay.one(f"code@{name}", timeout=60)
    assert t.accepted and not s.all()
    next_ = code(b, f"next@{name}")
    b.relay.one(f"next@{name}")
    assert wait_until(lambda: left(b, name, [id_, next_]), 20, "the codes are gone") == [news]
    assert len(rule.refused) <= 4, rule.refused
    # It comes back when the host wants mail again.
    rule.addresses.clear()
    Cli(b).ok("reply", "forget", name)
    wait_until(lambda: not Cli(b).json("reply", "heard", name), 20, "forgotten")
    wait_until(lambda: code(b, f"again@{name}") and s.all(f"again@{name}"), 30, "the host's own")


def test_relay_that_refuses_us_as_well(box):
    """The mail waits there; it is sent to no third host, and not back."""
    b, name = box, "a.looped.example"
    s, _ = host(b, name, OUT1, OUT2)
    rule = Blocker(OUT1, OUT2)
    relay = b.new_sink(host="127.0.7.2", rules={"mail": rule})
    id_ = code(b, f"code@{name}")
    wait_until(lambda: rule.refused, 60, "the relay is asked")
    wait_until(lambda: b.log("deliverer").events("delivery", id=id_, dest=f"[127.0.7.2]:{b.smtp_port}", status="deferred"), 20, "it is deferred")
    # The result may file it in a flow that follows the block only in the next second.
    wait_until(lambda: [r["goes_to"] for r in refused(b, id_)] == [f"[127.0.7.2]:{b.smtp_port}"], 20, "it waits there")
    assert b.api.get(f"/api/v1/messages/{id_}")["recipients"][0]["status"] == "pending"
    assert not s.all() and not relay.all() and len(rule.refused) <= 2
    assert MX not in rule.refused
