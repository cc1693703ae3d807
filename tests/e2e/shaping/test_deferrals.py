"""What one refusal holds back, and what many do. Retries take an hour here."""
import itertools

import pytest

from harness import barrier
from harness.cli import Cli
from harness.clock import today
from harness.many import submit_many
from harness.wait import wait_until

CONFIG = {
    "queue": {"retry": ["1h"], "retry_transactional": "200ms"},
    "limits": [{"destination": "fixed.example", "learning": False}, {"destination": "rated.example", "rate": "1/s"}],
}
NO_PTR = "550 5.7.25 The IP address sending this message does not have a PTR record"
BUSY = "451 4.7.500 Server busy"


def site(box, mx, domain, *others, **rules):
    sink = mx(box, rules=rules)
    box.dns.mx(domain, (10, f"mx.{domain}", *others, sink.host))
    return sink


def backoffs(box, domain):
    return {b["name"]: b["reply"] for b in box.api.get("/api/v2/silences")["silences"] if domain in b["destination"]}


@pytest.mark.parametrize("stage", ["connect", "rcpt", "eod"])
def test_ipv4_follows_a_refusal_over_ipv6(shared, mx, domain, stage):
    mx(shared, "::1", rules={stage: NO_PTR})
    four = site(shared, mx, domain, "::1")
    submit_many(shared, domain, 5)
    four.wait(n=5)
    assert wait_until(lambda: backoffs(shared, domain), 20, "it is listed") == {"ipv6": f"{NO_PTR} (our address: ::1)"}


def test_the_source_waits_when_both_addresses_are_refused(shared, mx, domain):
    mx(shared, "::1", rules={"mail": NO_PTR})
    site(shared, mx, domain, "::1", mail=NO_PTR)
    shared.submit(f"u@{domain}")
    wait_until(lambda: set(backoffs(shared, domain)) == {"", "ipv6"}, 20, "both are listed")


def test_one_busy_reply_delays_one_login_code_briefly(shared, mx, domain):
    replies = iter([BUSY])
    sink = site(shared, mx, domain, mail=lambda *_: next(replies, None))
    shared.submit(f"u@{domain}", b"X-Class: transactional\r\nSubject: Code\r\n\r\n123456\r\n")
    sink.wait(n=1)


def test_without_learning_the_rule_applies(shared, mx):
    site(shared, mx, "fixed.example", mail=BUSY)
    shared.submit("u@fixed.example")
    wait_until(lambda: backoffs(shared, "fixed.example") == {"": BUSY}, 20, "a back-off")


def test_a_used_up_quota_pauses_with_its_reason(shared, mx, domain):
    count = itertools.count()
    site(shared, mx, domain, mail=lambda *_: BUSY if next(count) >= 10 else None)
    submit_many(shared, domain, 40)
    assert shared.log("scheduler").wait("learned_limit", limit="per_hour", reason="all recipients are deferred")
    wait_until(lambda: f"{BUSY}; next probe in" in Cli(shared).ok("dest", "show", domain), 20, "it is shown")


def test_a_low_quota_pauses_although_it_gives_no_reason(box):
    count = itertools.count()
    box.sink.rules["rcpt"] = lambda *_: "451 Please try later" if next(count) >= 10 else None
    box.start(config={**CONFIG, "limits": [{"destination": "dest.example", "connections": 1}]})
    submit_many(box, "dest.example", 60)
    assert box.log("scheduler").wait("learned_limit", limit="per_hour", reason="all recipients are deferred")


@pytest.mark.advances_clock
def test_greylisted_probes_end_a_pause(box):
    box.sink.rules["mail"] = BUSY
    box.start(config=CONFIG)
    submit_many(box, "dest.example", 40)
    box.log("scheduler").wait("learned_limit", reason="all recipients are deferred")
    box.sink.rules["rcpt"] = "450 4.2.0 Greylisted"
    del box.sink.rules["mail"]
    submit_many(box, "dest.example", 10, "later")
    box.log("scheduler").wait("learned_limit", timeout=150, reason="mail is accepted again")


@pytest.mark.advances_clock
def test_mail_that_came_too_fast_is_retried_early(box):
    replies = iter([None, BUSY])
    box.sink.rules["mail"] = lambda *_: next(replies, None)
    box.start(config={**CONFIG, "limits": [{"destination": "dest.example", "connections": 1}]})
    submit_many(box, "dest.example", 3)
    box.log("deliverer").wait("delivery", timeout=60, status="delivered", attempt="2")


def test_a_block_at_rcpt_is_in_the_providers_history(shared, mx):
    sink = mx(shared, rules={"rcpt": "550 5.7.1 Part of your network is on our block list (S3150)"})
    shared.dns.mx("hotmail.com", (10, "a.olc.protection.outlook.com", sink.host))
    shared.submit("u@hotmail.com")
    wait_until(lambda: shared.api.get("/api/v2/stats/backoffs", provider="outlook")["backoffs"], 60, "the history")


def test_a_learned_rate_repeats_the_day_of_a_warm_up(box):
    source = {"name": "new", "ipv4": "127.0.0.9", "ehlo": "new.example", "warmup": {"start": str(today())}}
    box.sink.rules["mail"] = BUSY
    box.start(config={**CONFIG, "sources": [source], "pools": [{"name": "default", "sources": ["new"]}]})
    submit_many(box, "dest.example", 10)
    assert box.log("scheduler").wait("warmup_paused", source="new", reason=BUSY)
    assert not backoffs(box, "dest.example")


@pytest.mark.deadline(240)
def test_a_tenants_rate_is_shown_and_survives_a_restart(box):
    refused = []
    box.sink.rules["rcpt"] = lambda _, to: (refused.append(to) or BUSY) if "loud" in str(to) else None
    box.start(config={"queue": {"retry": ["1h"]}})
    numbers = itertools.count()

    def send(tenant, kind="bulk"):
        head = f"X-Tenant: {tenant}\r\nX-Class: {kind}\r\nSubject: News\r\n\r\n"
        queued = box.submit(f"{tenant}{next(numbers)}@dest.example", head.encode())
        log = box.log("deliverer")
        return str(wait_until(lambda: log.events("delivery", id=queued) or log.events("not_tried", id=queued)))

    site = "mx:mx.dest.example"  # without a deliverer, nobody can look up the domain's site

    def shown():
        return "messages/h for tenant loud (" in Cli(box).run("dest", "show", site).stdout

    wait_until(lambda: send("clean") and "learned for tenant loud" in send("loud"), 60, "it is slowed")
    assert box.log("scheduler").wait("learned_limit", group="tenant loud", reason="all recipients are deferred")
    assert "learned" not in send("clean") + send("loud", "transactional")
    before = len(refused)
    wait_until(lambda: send("loud") and len(refused) > before, 80, "any of its messages probes, after at most 64 s")
    barrier.flush()
    for role in "deliverer", "scheduler":
        box.processes[role].kill()
    box.processes["scheduler"].start()
    box.wait_ready(["scheduler"])
    wait_until(shown, 30, "the next gate has it")
    box.api.post("/api/v1/flush", {"destination": site})
    wait_until(lambda: not shown(), 30, "the operator has made it forget")


def test_a_rate_has_room_for_a_login_code(shared, mx):
    sink = site(shared, mx, "rated.example")
    submit_many(shared, "rated.example", 100)
    sink.wait(n=2)
    shared.submit("code@rated.example", b"X-Class: transactional\r\nSubject: Code\r\n\r\n123456\r\n")
    before = len(sink.all())
    assert ["code@rated.example"] in [m.rcpts for m in sink.wait(n=before + 3)[:before + 3]]
