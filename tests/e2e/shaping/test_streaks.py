"""How many messages get a refusal decides before its wording does."""

import itertools

import pytest
from harness import clock
from harness.cli import Cli
from harness.many import submit_many
from harness.wait import wait_until

CONFIG = {"queue": {"retry": ["1h"]}}
REJECTED = "554 5.7.1 Sender address rejected: Access denied"
UNAUTHENTICATED = "550 5.7.515 Access denied, the sending domain does not meet the required authentication level"
FULL = "554 5.2.2 mailbox full"
QUOTA = "554 5.7.1 Recipient address rejected: Quota exceeded"
OWN_RULE = {
    "name": "final",
    "match": "Access denied",
    "about": "message",
    "then": "bounce",
    "sample": REJECTED,
}


def problem(box):
    return "".join(
        p["text"]
        for p in box.api.get("/api/v2/status")["problems"]
        if p["kind"] == "mail_refused"
    )


def outcomes(box, domain, n):
    """Sends one message after another."""
    ids = (box.submit(f"u{i}@{domain}") for i in range(n))
    return [box.log("deliverer").wait("delivery", id=id_)[0]["status"] for id_ in ids]


def start_with_smarthost(box, **settings):
    box.start(
        config={
            **CONFIG,
            "routes": [{"domain": "*", "via": f"[{box.sink.host}]:{box.sink.port}"}],
            **settings,
        }
    )


def test_stray_refusals_stop_no_other_mail(shared, mx, domain):
    count = itertools.count()
    sink = mx(
        shared,
        rules={"eod": lambda *_: UNAUTHENTICATED if next(count) % 10 == 0 else None},
    )
    shared.dns.mx(domain, (10, f"mx.{domain}", sink.host))
    assert outcomes(shared, domain, 32).count("delivered") == 28


@pytest.mark.parametrize("stage", ["mail", "rcpt", "data", "eod"])
def test_a_host_rejects_everything(shared, mx, domain, stage):
    sink = mx(shared, rules={stage: REJECTED})
    shared.dns.mx(domain, (10, f"mx.{domain}", sink.host))
    assert outcomes(shared, domain, 5) == ["bounced"] * 2 + ["deferred"] * 3
    shared.log("deliverer").wait("problem", kind="mail_refused")


def test_dead_addresses_bounce(shared, mx, domain):
    sink = mx(shared, rules={"rcpt": "550 5.1.1 User unknown"})
    shared.dns.mx(domain, (10, f"mx.{domain}", sink.host))
    assert outcomes(shared, domain, 12) == ["bounced"] * 12


@pytest.mark.advances_clock
@pytest.mark.parametrize(
    ("stage", "reply"),
    [("rcpt", REJECTED), ("eod", REJECTED), ("eod", FULL), ("rcpt", QUOTA)],
)
def test_a_smarthost_that_runs_out_loses_nothing(box, stage, reply):
    start_with_smarthost(box)
    assert outcomes(box, "before.example", 5) == ["delivered"] * 5
    box.sink.rules[stage] = reply
    submit_many(box, "dest.example", 40)
    wait_until(
        lambda: f"stays queued. Last reply: {reply}" in problem(box),
        30,
        "the operator is told",
    )
    del box.sink.rules[stage]
    wait_until(
        lambda: Cli(box).ok("queue", "flush") and not box.messages(),
        200,
        "all have left",
    )
    assert all(box.sink.all(f"u{i}@dest.example") for i in range(40))
    wait_until(lambda: not problem(box), 30, "the problem ends")


@pytest.mark.advances_clock
def test_a_smarthost_rejects_one_message(box):
    box.sink.rules["rcpt"] = lambda _, to: REJECTED if "stray" in str(to) else None
    start_with_smarthost(box)
    assert outcomes(box, "stray.example", 1) + outcomes(box, "dest.example", 1) == [
        "deferred",
        "delivered",
    ]
    clock.advance(11)
    box.log("deliverer").wait("delivery", rcpt="u0@stray.example", status="bounced")


@pytest.mark.advances_clock
def test_a_smarthost_that_knows_nobody_keeps_the_mail_until_it_takes_other_mail(box):
    box.sink.rules["rcpt"] = "550 5.1.1 User unknown"
    start_with_smarthost(box)
    assert outcomes(box, "dest.example", 6)[2:] == ["deferred"] * 4
    wait_until(lambda: "User unknown" in problem(box), 30, "the operator is told")
    box.sink.rules["rcpt"] = lambda _, to: (
        "550 5.1.1 User unknown" if "u5@" in str(to) else None
    )
    assert outcomes(box, "other.example", 1) == ["delivered"]
    clock.advance(12)
    box.log("deliverer").wait("delivery", rcpt="u5@dest.example", status="bounced")
    assert all(box.sink.wait(f"u{i}@dest.example") for i in (2, 3, 4))
    wait_until(lambda: not problem(box), 30, "the problem ends")


def test_a_smarthost_defers_everything(box):
    box.sink.rules["eod"] = "450 4.7.1 Your account is under review"
    start_with_smarthost(box)
    assert outcomes(box, "dest.example", 3) == ["deferred"] * 3
    assert not box.log("deliverer").events("problem", kind="mail_refused")
    clock.advance(301)
    box.submit("later@dest.example")
    wait_until(lambda: "under review" in problem(box), 30, "the operator is told")


def test_a_smarthost_and_a_rule_of_the_operator(box):
    box.sink.rules["eod"] = REJECTED
    start_with_smarthost(box, replies=[OWN_RULE])
    assert outcomes(box, "dest.example", 5) == ["bounced"] * 5
