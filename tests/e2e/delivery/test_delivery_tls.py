"""TLS for outgoing mail: a policy's requirements are always kept, and sessions resume."""
import signal
import threading

import pytest

from harness import tls
from harness.sink import DEFAULT_EXTENSIONS, Close, Drop, Raw
from harness.wait import wait_until

CONFIG = {"queue": {"retry": ["1s"] * 20, "retry_jitter": "0%", "delay_warning": "0s"},
          "delivery": {"tls_policies": [{"destination": ".enc.example", "mode": "required"}, {"destination": ".ver.example", "mode": "verified"}]}}


@pytest.fixture(scope="module")
def context(shared):
    return tls.server_context(*tls.make(shared.dir, "other.example"))


def site(shared, mx, name, **kw):
    s = mx(shared, **kw)
    shared.dns.mx(name, (10, f"m.{name}", s.host))
    return s


@pytest.mark.parametrize("fault", ["not offered", "454", "broken", "dropped"])
def test_required_waits_for_tls(shared, mx, context, fault):
    """Whatever prevents TLS, no envelope is sent in clear text; once TLS works, the mail is sent."""
    rule = {"454": "454 4.7.0 not now", "broken": Raw(b"220 go\r\nthis is not TLS\r\n" * 3), "dropped": Drop()}.get(fault)
    name = f"{fault.replace(' ', '-')}.enc.example"
    s = site(shared, mx, name, tls=None if fault == "not offered" else context, rules={"starttls": rule} if rule else {})
    shared.submit(f"user@{name}")
    wait_until(lambda: len(s.sessions) >= 2, 30, "two attempts")
    assert not s.all()
    s.tls, s.rules = context, {}
    assert s.one(f"user@{name}", timeout=60).session.tls
    with s.lock:
        said = [(x.tls, c) for x in s.sessions for c in x.commands if c.startswith("MAIL")]
    assert said and all(version for version, _ in said), said


def test_verified_wants_the_right_certificate(shared, mx, context):
    s = site(shared, mx, "x.ver.example", tls=context)
    id_ = shared.submit("user@x.ver.example")
    line = wait_until(lambda: shared.log("deliverer").events("delivery", id=id_), 30, "an attempt")[0]
    assert line["status"] == "deferred" and line["stage"] == "starttls", line
    assert not s.all()


def test_sessions_resume(shared, mx, context):
    """A connection for each message: the second begins with the ticket of the first."""
    s = site(shared, mx, "resume.enc.example", tls=context, close_after=1, extensions=DEFAULT_EXTENSIONS)
    for i in range(2):
        shared.submit(f"u{i}@resume.enc.example")
        s.one(f"u{i}@resume.enc.example")
    assert [x.resumed for x in s.sessions if x.tls] == [False, True]
    wait_until(lambda: shared.admin("deliverer").metrics().sum("postrider_delivery_tls_total", policy="required", result="resumed") >= 1,
               20, "it is counted")


@pytest.mark.parametrize(("reply", "failures"), [("530 5.7.0 Must issue a STARTTLS command first", 2), ("550 no", 1)])
def test_refusal_of_our_cleartext_fallback_defers(shared, mx, context, domain, reply, failures):
    rules = {"starttls": [Drop()] * failures, "mail": lambda session, _: None if session.tls else reply}
    s = site(shared, mx, domain, tls=context, rules=rules)
    shared.submit(f"u@{domain}")
    assert s.one(f"u@{domain}").session.tls


@pytest.mark.parametrize(("reply", "attempt"), [("550 5.1.1 no such user", 1), ("550 no", 2)])
def test_host_with_broken_tls_can_still_refuse(shared, mx, context, domain, reply, attempt):
    site(shared, mx, domain, tls=context, rules={"starttls": Drop(), "rcpt": reply})
    shared.log("deliverer").wait("delivery", id=shared.submit(f"u@{domain}"), status="bounced", attempt=attempt)


def test_only_opportunistic_tls_is_given_up_after_the_handshake(shared, mx, context):
    s = site(shared, mx, "late.enc.example", tls=context, rules={"rcpt": lambda x, _: Drop() if x.tls else None})
    shared.dns.mx("late.example", (10, "m.late.example", s.host))
    id_ = shared.submit("u@late.enc.example")
    shared.log("deliverer").wait("delivery", id=id_, status="deferred", attempt=3)
    shared.submit("u@late.example")
    s.one("u@late.example")
    assert not s.all("u@late.enc.example")


def test_our_own_delay_is_no_reason_to_give_up_tls(box, mx, context):
    """The host hangs up during the handshake because the deliverer stands still."""
    box.start()
    deliverer = box.processes["deliverer"]

    def stall(*_):
        deliverer.signal(signal.SIGSTOP)
        threading.Timer(2, deliverer.signal, [signal.SIGCONT]).start()
        return Close("220 2.0.0 go ahead")
    s = site(box, mx, "impatient.example", tls=context, rules={"starttls": [stall]})
    box.submit("u@impatient.example")
    assert s.one("u@impatient.example").session.tls


def test_policy_of_one_domain_does_not_stop_its_site(box):
    box.dns.zone("x.enc.example MX 10 mx.dest.example")
    box.start(config={"delivery": CONFIG["delivery"], "limits": [{"destination": "mx:*", "connections": 5}]})
    for i in range(40):
        box.submit(f"u{i}@x.enc.example")
    box.log("deliverer").wait("delivery", 40, status="deferred")
    box.submit("u@dest.example")
    box.sink.one("u@dest.example")
