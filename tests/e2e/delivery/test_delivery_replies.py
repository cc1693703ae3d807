"""What a reply refers to: our command, the connection, the host, or the mail."""
import pytest

from harness.sink import Drop
from harness.smtp import mail
from harness.wait import wait_until

CONFIG = {"queue": {"retry": ["1s", "1s", "2s"], "retry_jitter": "0%", "delay_warning": "0s"},
          "delivery": {"timeouts": {"connect": "2s"}, "ipv6": False}}


def hosts(box, mx, domain, *rules):
    """The domain's exchangers, the preferred one first."""
    sinks = [mx(box, rules=r) for r in rules]
    box.dns.mx(domain, *[(10 * i, f"m{i}.{domain}", s.host) for i, s in enumerate(sinks)])
    return sinks


def deferred(box, id_, n):
    wait_until(lambda: box.api.get(f"/api/v1/messages/{id_}")["attempts"] >= n, 40, f"{n} attempts for {id_}")
    return str(box.api.get(f"/api/v1/messages/{id_}"))


def test_rset_refused(shared, mx, domain):
    (s,) = hosts(shared, mx, domain, {"rset": "503 5.5.0 not available", "rcpt": lambda _, arg: "550 5.1.1 no" if "bad" in str(arg) else None})
    back = f"back.{domain}@src.example"
    for who in ("bad1", "good1", "bad2", "good2"):
        shared.submit(f"{who}@{domain}", sender=back)
    wait_until(lambda: len(shared.sink.all(back)) == 2 and s.all(f"good1@{domain}") and s.all(f"good2@{domain}"), 30, "two sent, two returned")
    assert len(s.all()) == 2


def test_session_limit(shared, mx, domain):
    def limited(session, _):
        session.asked = getattr(session, "asked", 0) + 1
        return "452 4.4.5 maximum number of messages per session exceeded" if session.asked > 3 else None

    (s,) = hosts(shared, mx, domain, {"mail": limited})
    for i in range(12):
        shared.submit(f"u{i}@{domain}")
    wait_until(lambda: len(s.all()) == 12, 20, "all delivered")


def test_end_of_content_answered_twice(shared, mx, domain):
    """The second 250 must not count for the next message, which the host refuses."""
    (s,) = hosts(shared, mx, domain, {"eod": lambda _, t: "554 5.7.1 no" if b"spam" in t.content else "250 2.0.0 stored\r\n250 2.0.0 done"})
    back = f"back.{domain}@src.example"
    for i in range(6):
        shared.submit(f"u{i}@{domain}", mail(body="spam\r\n" if i % 2 else "ham\r\n"), sender=back)
    wait_until(lambda: len(shared.sink.all(back)) == 3 and len(s.all()) >= 3, 30, "three sent, three returned")
    assert [len(s.all(f"u{i}@{domain}")) for i in range(6)] == [1, 0] * 3
    assert all(any(f"u{i}@{domain}".encode() in t.content for t in shared.sink.all(back)) for i in (1, 3, 5))


def test_body_parameter_not_known(shared, mx, domain):
    """The host offers 8BITMIME, but refuses BODY=: mail that is not ASCII is converted, as for a host without it."""
    (s,) = hosts(shared, mx, domain, {"mail": lambda _, arg: "555 5.5.4 unsupported option" if "BODY=" in str(arg) else None})
    shared.submit(f"u@{domain}", mail(body="grüße\r\n"), params=" BODY=8BITMIME")
    assert s.one(f"u@{domain}").content.isascii()


def test_content_that_is_cut(shared, mx, domain):
    """A filter cuts the connection for the large messages of a mailing: other mail of that domain must still be sent."""
    (s,) = hosts(shared, mx, domain, {"eod": lambda _, t: Drop() if len(t.content) > 50000 else None})
    for i in range(30):
        shared.submit(f"reader{i}@{domain}", mail(body="a line of a newsletter\r\n" * 3000))
    wait_until(lambda: len(s.sessions) >= 30, 30, "the mailing is tried")
    shared.submit(f"customer@{domain}")
    s.one(f"customer@{domain}", timeout=20)


@pytest.mark.parametrize("stage", ["mail", "rcpt"])
def test_next_host_when_the_first_puts_it_off(shared, mx, domain, stage):
    """The next host is tried in the same attempt; the next mail starts at the preferred host again."""
    first, second = hosts(shared, mx, domain, {stage: "451 4.7.1 not now"}, {})
    for i in range(3):
        shared.submit(f"u{i}@{domain}")
        second.one(f"u{i}@{domain}")
    assert len(first.sessions) == 3


def test_next_host_while_connections_are_scarce(box, mx):
    """Then a connection is to end with the only mail of its domain, but not before the other host has been tried."""
    box.start(config={"queue": {"retry": ["1h"]}, "delivery": {"connections": 1, "threads": 1, "timeouts": {"idle": "1m"}}})
    for name in ("a", "b", "c"):
        sink, = hosts(box, mx, f"{name}.example", {})
        box.submit(f"u@{name}.example")
        sink.one(f"u@{name}.example")
    _, second = hosts(box, mx, "d.example", {"rcpt": "451 4.7.1 not now"}, {})
    box.submit("u@d.example")
    second.one("u@d.example")
    last = mx(box, extensions=["PIPELINING"])
    box.dns.mx("e.example", (10, "mx.e.example", last.host))
    box.submit("u@e.example")
    last.one("u@e.example")
    wait_until(lambda: last.open == 0, 20, "the connection has ended with its mail")


def test_next_host_has_the_last_word(shared, mx, domain):
    hosts(shared, mx, domain, {"rcpt": "450 4.7.1 not now"}, {"rcpt": "550 5.1.1 nobody"})
    back = f"back.{domain}@src.example"
    shared.submit(f"u@{domain}", sender=back)
    assert b"550 5.1.1 nobody" in shared.sink.one(back).content


def test_greylisting_is_not_asked_everywhere(shared, mx, domain):
    """If both hosts defer mail, only one of them is tried for the next messages."""
    _, second = hosts(shared, mx, domain, {"rcpt": "450 4.7.1 greylisted"}, {"rcpt": "450 4.7.1 greylisted as well"})
    for i in range(4):
        assert "greylisted" in deferred(shared, shared.submit(f"u{i}@{domain}"), 2)
    assert 1 <= len(second.sessions) <= 2  # one for each lane


def test_next_host_is_down(shared, mx, domain):
    """The reply of the first host is kept."""
    first = mx(shared, rules={"rcpt": "450 4.7.1 come back later"})
    shared.dns.mx(domain, (10, f"a.{domain}", first.host), (20, f"b.{domain}", shared.host()))
    assert "come back later" in deferred(shared, shared.submit(f"u@{domain}"), 2)


def test_family_that_is_off(shared, domain):
    """A missing address family on our side is not the domain's fault, and the reason says so."""
    shared.dns.mx(domain, (10, f"six.{domain}", "2001:db8::1"))
    assert "delivery.ipv6 is off" in deferred(shared, shared.submit(f"u@{domain}"), 1)


def test_next_host_when_the_first_hangs_up_after_the_content(shared, mx, domain):
    first, second = hosts(shared, mx, domain, {"eod": Drop()}, {})
    id_ = shared.submit(f"u@{domain}")
    second.one(f"u@{domain}")
    assert len(first.sessions) == 1
    assert shared.log("deliverer").wait("delivery", id=id_)[0]["status"] == "delivered"
