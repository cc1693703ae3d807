"""Mail leaves by what works, long before its next retry: another MX host, another source, a server that is back."""

from contextlib import closing

import pytest
from harness.cli import Cli
from harness.egress import Talker
from harness.sink import Close, Drop, Hang, Slow
from harness.smtp import mail
from harness.wait import wait_until

CONFIG = {"queue": {"retry": ["4h"], "retry_transactional": 0, "shards": 1}}
BROKEN = "451 4.3.0 Error: queue file write error"
CODE = mail(extra="X-Class: transactional\r\n")
GOOD, CLOSED = "127.0.8.1", "127.0.8.2"


def hosts(box, mx, domain, *rules):
    sinks = [mx(box, rules=r) for r in rules]
    box.dns.mx(
        domain, *[(10 * i, f"m{i}.{domain}", s.host) for i, s in enumerate(sinks)]
    )
    return sinks


def attempts(box, id_):
    return box.api.get(f"/api/v1/messages/{id_}")["attempts"]


def deferred(box, *args):
    id_ = box.submit(*args)
    wait_until(lambda: attempts(box, id_) == 1)
    return id_


@pytest.mark.parametrize(
    "reply, lines",
    [
        (BROKEN, 1),
        (BROKEN, 6000),
        ("451 4.7.1 Service unavailable - try again later", 1),
        (Close("421 4.3.0 bye"), 1),
    ],
    ids=["small", "large", "milter", "closes"],
)
def test_next_host_after_the_content(shared, mx, domain, reply, lines):
    _, second = hosts(shared, mx, domain, {"eod": reply}, {})
    body = ("x" * 70 + "\r\n") * lines
    shared.submit(f"u@{domain}", mail(body=body))
    assert second.one(f"u@{domain}").body == body.encode()


def test_next_host_for_pipelined_messages(shared, mx, domain):
    _, second = hosts(shared, mx, domain, {"connect": Slow(0.3), "eod": BROKEN}, {})
    readers = [f"u{i}@{domain}" for i in range(8)]
    for reader in readers:
        shared.submit(reader)
    for reader in readers:
        second.one(reader)


@pytest.mark.parametrize(
    "reply",
    ["451 4.7.1 Greylisted", "451 4.7.0 Too many messages, slow down"],
    ids=["grey", "rate"],
)
def test_the_content_is_not_sent_again(shared, mx, domain, reply):
    _, second = hosts(shared, mx, domain, {"eod": reply}, {})
    deferred(shared, f"u@{domain}")
    assert not second.sessions


@pytest.mark.parametrize("outage", ["down", "421", "restart"])
@pytest.mark.deadline(300)
def test_mail_leaves_when_the_smarthost_is_back(box, mx, outage):
    relay = mx(box, rules={"rcpt": ["450 4.2.2 Mailbox full"], "eod": [Drop()]})
    box.start(
        config=CONFIG
        | {"routes": [{"domain": "*", "via": f"[{relay.host}]:{relay.port}"}]}
    )
    kept = [deferred(box, f"{name}@a.example") for name in ("full", "in-doubt")]
    relay.down()
    if outage == "421":
        relay.rules["connect"] = Close("421 4.3.2 Service not available")
        relay.up()
    deferred(box, "order@a.example")
    code = deferred(box, "code@b.example", CODE)
    if outage == "restart":
        box.restart("scheduler")
    wait_until(
        lambda: len(box.log("deliverer").events("delivery", id=code)) > 1,
        120,
        "a probe",
        advance=True,
    )
    assert attempts(box, code) == 1
    if not relay.rules.pop("connect", None):
        relay.up()
    wait_until(
        lambda: relay.all("code@b.example") and relay.all("order@a.example"),
        120,
        "the mail",
        advance=True,
    )
    assert [attempts(box, id_) for id_ in kept] == [1, 1]


@pytest.mark.deadline(300)
def test_a_host_that_never_greets_does_not_hold_its_probe(box, mx):
    relay = mx(box, rules={"connect": [Hang(), Hang()]})
    route = {"domain": "*", "via": f"[{relay.host}]:{relay.port}"}
    box.start(
        config=CONFIG
        | {
            "routes": [route],
            "delivery": {"threads": 1, "timeouts": {"greeting": "3m"}},
        }
    )
    code = box.submit("code@a.example", CODE)
    wait_until(
        lambda: attempts(box, code) == 1, 240, "the first time-out", advance=True
    )
    wait_until(relay.all, 170, "the second probe", advance=True)


def start_pool(box, **closed):
    """Nearly all mail draws the source `closed`."""
    sources = [
        {"name": "good", "ipv4": GOOD},
        {"name": "closed", "ipv4": CLOSED, **closed},
    ]
    box.start(
        config=CONFIG
        | {
            "sources": sources,
            "pools": [{"name": "default", "sources": ["good", "closed:1000"]}],
        }
    )


def shut_out(session, _):
    return Drop(reset=True) if session.peer[0] == CLOSED else Slow(0.5)


def test_a_dead_source_is_replaced_and_taken_back(box, mx):
    start_pool(box)
    (sink,) = hosts(box, mx, "a.example", {"connect": shut_out})
    Cli(box).ok(
        "dest", "suspend", "*", "--reason", "so that enough fails at once for a pause"
    )
    for _ in range(40):
        box.submit("first@a.example")
    Cli(box).ok("dest", "resume", "*")
    assert {t.session.peer[0] for t in sink.wait("first@a.example", 40)} == {GOOD}
    assert "not accepting" not in box.api.get("/api/v1/destinations/a.example")["why"]
    box.log("deliverer").wait(
        "problem", kind="deliverer_failing", subject="source closed"
    )
    sink.rules.clear()
    box.log("deliverer").wait("problem_ended", subject="source closed", timeout=60)
    wait_until(
        lambda: (
            box.submit("next@a.example") and sink.all()[-1].session.peer[0] == CLOSED
        ),
        poll=0.3,
    )


def test_a_proxy_that_connects_to_nobody(box):
    with closing(Talker((b"\5\0", b"\5\5\0\1\0\0\0\0\0\0"))) as proxy:
        start_pool(box, proxy={"address": "{}:{}".format(*proxy.address)})
        box.submit("u@dest.example")
        assert box.sink.one("u@dest.example").session.peer[0] == GOOD


def test_a_dead_domain_is_not_the_fault_of_the_source(box, mx):
    start_pool(box)
    (sink,) = hosts(box, mx, "a.example", {"connect": Drop()})
    deferred(box, "u@a.example")
    wait_until(lambda: any(s.peer[0] == GOOD and s.closed for s in sink.sessions))
    box.submit("u@dest.example")
    assert box.sink.one("u@dest.example").session.peer[0] == CLOSED
    assert not box.log("deliverer").events("problem", kind="deliverer_failing")
