"""Delivery status notifications (RFC 3461-3464), parsed by Python's email package."""
import threading
import time
from email.utils import parsedate_to_datetime

import pytest

from harness import clock
from harness.box import SIGHUP
from harness.cli import Cli
from harness import tls
from harness.init_settings import BULK, NO_RETURN_PATHS_FOR_BULK
from harness.postfix import Postfix
from harness.sink import Hold
from harness.smtp import Smtp, mail, queue_id
from harness.wait import stays, wait_until
from harness.dsn import Report

CONFIG = {"queue": {"retry": ["1s", "1s"], "retry_jitter": "0%", "delay_warning": "3s", "lifetime": "8s", "bounce_lifetime": "9s"},
          **NO_RETURN_PATHS_FOR_BULK,
          "tables": [{"name": "lists", "entries": ["all@lists.example a@members.example, b@members.example",
                                                                    "news@lists.example a@readers.example, b@readers.example",
                                                                    "one@lists.example c@members.example"]}],
          "rewrite": {"virtual_aliases": ["lists"], "virtual_domains": ["lists.example"]}}


@pytest.fixture
def dead(shared, mx, domain):
    """dead(rules) is a domain whose server follows the rules; with .back for the sender."""
    def make(**rules):
        s = mx(shared, rules=rules)
        shared.dns.mx(domain, (10, f"m.{domain}", s.host))
        s.domain, s.rcpt, s.back = domain, f"user@{domain}", f"back.{domain}@src.example"
        return s

    return make


def report(shared, s, timeout=30):
    return Report(shared.sink.one(s.back, timeout))


def test_failure(shared, dead):
    s = dead(rcpt="550 5.1.1 <user> unknown here")
    with shared.smtp() as c:
        c.expect(f"MAIL FROM:<{s.back}> RET=FULL ENVID=QQ+2B1", 250)
        c.expect(f"RCPT TO:<{s.rcpt}> ORCPT=rfc822;first+2Blast@orig.example", 250)
        assert c.data(mail("lost", body="the text\r\n")) == 250
    r = report(shared, s)
    assert r.fields["Original-Envelope-Id"] == "QQ+1"
    f = r.rcpt(s.rcpt)
    assert f["Action"] == "failed" and f["Status"] == "5.1.1"
    assert f["Original-Recipient"] == "rfc822;first+last@orig.example" or f["Original-Recipient"] == "rfc822; first+last@orig.example"
    assert f["Diagnostic-Code"].startswith("smtp; 550 5.1.1 <user> unknown here")
    assert f["Remote-MTA"].startswith("dns; ") and parsedate_to_datetime(f["Last-Attempt-Date"])
    assert s.rcpt in r.text and "unknown here" in r.text
    assert r.returned.get_content_type() == "message/rfc822"
    original = r.returned.get_payload()[0]
    assert original["Subject"] == "lost" and "the text" in original.get_payload()
    wait_until(lambda: not [m for m in shared.messages() if m["sender"] == s.back], 20, "the original is gone")


@pytest.mark.parametrize("ret,kind", [("HDRS", "text/rfc822-headers"), ("FULL", "message/rfc822")])
def test_ret(shared, dead, ret, kind):
    s = dead(rcpt="550 5.1.1 no")
    shared.submit(s.rcpt, mail("ret", body="secret words\r\n"), s.back, f" RET={ret}")
    r = report(shared, s)
    assert r.returned.get_content_type() == kind
    assert (b"secret words" in r.raw) == (ret == "FULL")
    assert b"Subject: ret" in r.raw


def test_large_content_is_cut(shared, dead):
    s = dead(rcpt="550 5.1.1 no")
    body = "".join(f"line {i:060d}\r\n" for i in range(20000))
    shared.submit(s.rcpt, mail("large", body=body), s.back)
    r = report(shared, s)
    assert len(r.raw) < 70000
    assert b"Subject: large" in r.raw


def test_one_report_for_all_recipients(shared, dead):
    s = dead(rcpt="550 5.1.1 nobody")
    rcpts = [f"u{i}@{s.domain}" for i in range(25)]
    shared.submit(rcpts, sender=s.back)
    r = report(shared, s)
    assert len(r.rcpts) == 25
    for x in rcpts:
        assert r.rcpt(x)["Status"] == "5.1.1"
    stays(lambda: len(shared.sink.all(s.back)) == 1, 1.0, "one report")


LONG = "see the pages of the postmaster for what to do about it " * 7


def named(shared, back, action):
    """Waits until the reports to this sender name a thousand recipients so, and returns them."""
    def reports():
        return [[r["Final-Recipient"].split(";")[1].strip() for r in Report(t).rcpts if r["Action"] == action] for t in shared.sink.all(back)]

    wait_until(lambda: sum(map(len, reports())) >= 1000, 60, lambda: f"all are {action}, now {[len(names) for names in reports()]}")
    found = [names for names in reports() if names]
    assert len(found) <= 8
    return sorted(name for names in found for name in names)


@pytest.mark.parametrize("reply", ["550 5.1.1 ", "450 4.2.0 "], ids=["refused", "expired"])
def test_a_thousand_are_shared_out(shared, dead, reply):
    """The text about all recipients is too long for one report, so there are several."""
    s = dead(rcpt=reply + LONG)
    rcpts = [f"subscriber-{i:04}@{s.domain}" for i in range(1000)]
    shared.submit(rcpts, mail("mailing"), s.back)
    assert named(shared, s.back, "failed") == rcpts


@pytest.fixture
def reload(shared):
    """reload(settings): the scheduler uses them until the test ends."""
    changed = []

    def to(extra):
        reloads = lambda: shared.admin("scheduler").metrics().sum("postrider_config_reloads_total", result="ok")
        before = reloads()
        shared.write_config(extra)
        shared.processes["scheduler"].signal(SIGHUP)
        wait_until(lambda: reloads() > before, 20, "the lifetime")
        changed.append(extra)

    yield to
    if changed:
        to(None)


@pytest.fixture
def patient(reload):
    """New mail does not end within a test. Its second attempt comes after the time of the delay warning, and then no other."""
    reload({"queue": {"lifetime": "1h", "retry": ["4s", "1h"]}})


def test_a_thousand_are_delayed(shared, dead, patient):
    """So are the warnings, and what is said when such a message is returned later."""
    s = dead(rcpt="450 4.2.0 " + LONG)
    rcpts = [f"subscriber-{i:04}@{s.domain}" for i in range(1000)]
    with shared.smtp(timeout=20) as c:
        c.expect(f"MAIL FROM:<{s.back}>", 250)
        for rcpt in rcpts:
            c.expect(f"RCPT TO:<{rcpt}> NOTIFY=DELAY,FAILURE", 250)
        id_ = queue_id(c.data(mail("mailing", extra=BULK)))
    assert named(shared, s.back, "delayed") == rcpts
    cli = Cli(shared)
    wait_until(lambda: cli.run("msg", "bounce", "-y", id_).returncode == 0, 30, "no attempt is under way")
    assert named(shared, s.back, "failed") == rcpts


def test_only_the_failed_are_reported(shared, dead):
    s = dead(rcpt=lambda session, rcpt: "550 5.1.1 no" if rcpt.startswith("bad") else None)
    shared.submit([f"good@{s.domain}", f"bad@{s.domain}"], sender=s.back)
    r = report(shared, s)
    assert len(r.rcpts) == 1 and r.rcpt(f"bad@{s.domain}")
    s.one(f"good@{s.domain}")


@pytest.mark.parametrize("notify", ["NEVER", "SUCCESS", "DELAY", "SUCCESS,DELAY"])
def test_no_failure_report_when_not_wanted(shared, dead, notify):
    s = dead(rcpt="550 5.1.1 no")
    with shared.smtp() as c:
        c.expect(f"MAIL FROM:<{s.back}>", 250)
        c.expect(f"RCPT TO:<{s.rcpt}> NOTIFY={notify}", 250)
        assert c.data(mail()) == 250
    wait_until(lambda: s.sessions and not [m for m in shared.messages() if m["sender"] == s.back], 30, "it ended")
    stays(lambda: not shared.sink.all(s.back), 0.7, "no report")


def test_notify_is_per_recipient(shared, dead):
    s = dead(rcpt="550 5.1.1 no")
    with shared.smtp() as c:
        c.expect(f"MAIL FROM:<{s.back}>", 250)
        c.expect(f"RCPT TO:<quiet@{s.domain}> NOTIFY=NEVER", 250)
        c.expect(f"RCPT TO:<loud@{s.domain}> NOTIFY=FAILURE", 250)
        assert c.data(mail()) == 250
    r = report(shared, s)
    assert len(r.rcpts) == 1 and r.rcpt(f"loud@{s.domain}")


def test_no_bounce_of_a_bounce(shared, dead):
    """A failed message from <> causes no report."""
    s = dead(rcpt="550 5.1.1 no")
    before = len(shared.sink.all(accepted=False))

    def discarded():
        return shared.admin("scheduler").metrics().sum("postrider_queue_dequeued_total", reason="discarded")

    was = discarded()
    id_ = shared.submit(s.rcpt, sender="")
    wait_until(lambda: s.sessions and id_ not in [m["id"] for m in shared.messages()], 30, "it ended")
    assert discarded() == was + 1
    stays(lambda: len(shared.sink.all(accepted=False)) == before, 0.7, "nothing came back")


def test_lifetime_of_the_null_sender(shared, dead):
    """queue.bounce_lifetime applies to all mail without a sender, not only to our own reports."""
    s = dead(rcpt="451 4.3.0 not now")
    ids = [shared.submit(s.rcpt, sender=sender) for sender in ("", s.back)]
    life = [m["expiry_ms"] - m["arrival_ms"] for m in (shared.api.get(f"/api/v1/messages/{i}") for i in ids)]
    assert life == [9000, 8000]
    wait_until(lambda: Cli(shared).run("msg", "delete", *ids).returncode in (0, 3), 20, "not while it is being delivered")


def test_report_that_cannot_be_delivered_is_dropped(shared, dead):
    s = dead(rcpt="550 5.1.1 no")
    shared.submit(s.rcpt, sender=f"nobody@{s.domain}")
    wait_until(lambda: len([x for x in s.sessions if "MAIL FROM:<>" in " ".join(x.commands)]) >= 1, 30, "the report was tried")
    wait_until(lambda: not [m for m in shared.messages() if m["sender"] in ("", f"nobody@{s.domain}")], 30, "all ended")


def test_delay_once_then_failure(shared, domain, reload):
    """No server answers: the sender gets one delay warning, and a failure report at the end of the lifetime."""
    shared.dns.mx(domain, (10, f"m.{domain}", shared.host()))
    for life in (8, 24, 72):
        if life > 8:
            reload({"queue": {"lifetime": f"{life}s"}})
        back = f"back{life}.{domain}@src.example"
        shared.submit(f"user@{domain}", mail("slow"), back)
        first = Report(shared.sink.wait(back, 1, life + 40)[0])
        f = first.rcpt(f"user@{domain}")
        if f["Action"] == "delayed":
            break
        # The machine stood still from the time of the warning to the end: there is nothing left to warn of.
    assert f["Action"] == "delayed" and f["Status"].startswith("4.")
    assert parsedate_to_datetime(f["Will-Retry-Until"])
    got = shared.sink.wait(back, 2, life + 40)
    second = Report(sorted(got, key=lambda t: t.dot)[1])
    f = second.rcpt(f"user@{domain}")
    assert f["Action"] == "failed" and f["Status"] == "4.4.7"
    assert "Will-Retry-Until" not in f and "Diagnostic-Code" not in f and "could not be delivered in time" in second.text
    stays(lambda: len(shared.sink.all(back)) == 2, 1.0, "one warning, one failure")


@pytest.mark.parametrize("notify", ["FAILURE", "NEVER"])
def test_no_delay_report_when_not_wanted(shared, domain, notify):
    shared.dns.mx(domain, (10, f"m.{domain}", shared.host()))
    back = f"back.{domain}@src.example"
    with shared.smtp() as c:
        c.expect(f"MAIL FROM:<{back}>", 250)
        c.expect(f"RCPT TO:<user@{domain}> NOTIFY={notify}", 250)
        assert c.data(mail()) == 250
    wait_until(lambda: not [m for m in shared.messages() if m["sender"] == back], 40, "expired")
    if notify == "FAILURE":
        r = Report(shared.sink.one(back))
        assert r.rcpt(f"user@{domain}")["Action"] == "failed"
    else:
        stays(lambda: not shared.sink.all(back), 0.7, "no report")


@pytest.mark.parametrize("text", ["550 5.7.1 " + "long " * 90, "550-5.7.1 first line\r\n550-5.7.1 Subject: forged\r\n550 5.7.1 last",
                                  "550 5.7.1 tab\there", "550 no enhanced code", "550 5.7.1", "550 4.7.1 class does not agree"],
                         ids=["long", "lines", "tab", "plain", "bare", "class"])
def test_remote_text_is_made_safe(shared, dead, text):
    s = dead(rcpt=text)
    shared.submit(s.rcpt, sender=s.back)
    r = report(shared, s)
    f = r.rcpt(s.rcpt)
    assert f["Status"].startswith("5.") and r.message["Subject"].count("forged") == 0
    assert all(len(line) <= 998 for line in r.raw.split(b"\r\n"))


def test_remote_text_in_eight_bits(shared, dead):
    from harness.sink import Raw
    s = dead(rcpt=Raw("550 5.7.1 größe \x1b[31m\r\n".encode()))
    shared.submit(s.rcpt, sender=s.back)
    got = wait_until(lambda: shared.sink.all(s.back), 30, "a report")
    r = Report(got[0])
    assert b"\x1b" not in r.raw
    assert not any(c >= 0x80 for c in r.raw) or r.message["Content-Transfer-Encoding"] == "8bit"


def test_expired_with_the_last_reply(shared, dead):
    s = dead(rcpt="450 4.2.0 come back later")
    shared.submit(s.rcpt, sender=s.back)
    # After a delay warning, unless this machine stood still until the end of the lifetime.
    last = wait_until(lambda: [r for r in map(Report, shared.sink.all(s.back)) if r.rcpt(s.rcpt)["Action"] == "failed"], 40, "a failure")[0]
    f = last.rcpt(s.rcpt)
    assert f["Status"] == "4.4.7" and f["Diagnostic-Code"] == "smtp; 450 4.2.0 come back later"
    assert "in time" in last.text and "come back later" in last.text


def test_nothing_ends_while_it_is_held(shared, dead):
    """The lifetime ends while the message is held. After its release it is tried once more before it bounces."""
    answer = threading.Event()
    replies = iter([Hold(answer, "451 4.3.0 not now"), None])
    s = dead(rcpt=lambda session, rcpt: next(replies))
    id_ = shared.submit(s.rcpt, sender=s.back)
    wait_until(lambda: s.sessions, 20, "it is being sent")
    cli = Cli(shared)
    cli.ok("msg", "hold", id_)
    expiry = cli.json("msg", "get", id_)["expiry_ms"]
    clock.advance((expiry + 1) / 1000 - time.time())
    answer.set()
    wait_until(lambda: cli.json("msg", "get", id_)["attempts"] == 1, 20, "the attempt ended")
    stays(lambda: not shared.sink.all(s.back) and cli.json("msg", "get", id_)["state"] == "held", 1.0, "it stays, and nobody is told")
    cli.ok("msg", "release", id_)
    s.one(s.rcpt)
    assert not shared.sink.all(s.back)


def strings(value):
    """All strings in a JSON value."""
    if isinstance(value, str):
        return [value]
    return [s for v in (value.values() if isinstance(value, dict) else value if isinstance(value, list) else []) for s in strings(v)]


def test_remote_text_where_people_read_it(shared, dead, reload):
    """Text from a server cannot control a terminal or confuse a parser: in the log, the API, the commands and the report."""
    from harness.sink import Raw
    reload({"queue": {"lifetime": "1h"}})  # the commands need the message, and its only report is the delay warning
    s = dead(rcpt=Raw(b'450-4.7.1 first\r\n450 4.7.1 \x1b]0;owned\x07 "quoted" \\n level=error <b>&amp; \x9b2J \xff\xfe end\r\n'))
    id_ = shared.submit(s.rcpt, sender=s.back)
    line = shared.log("deliverer").wait("delivery", id=id_)[0]
    assert line["status"] == "deferred" and line["level"] == "info" and '"quoted"' in line["reply"] and line["reply"].endswith("end")
    cli = Cli(shared)
    values = [shared.api.get(f"/api/v1/messages/{id_}"), shared.api.get("/api/v1/destinations"), cli.json("msg", "trace", id_)]
    said = [shared.log("deliverer").text(), shared.log("scheduler").text(), *strings(values)]
    said += [cli.ok(*command) for command in (("msg", "get", id_), ("msg", "trace", id_), ("queue", "list"), ("dest", "list"))]
    bad = [text for text in said if any(ord(c) < 32 and c not in "\n\t" or 0x7f <= ord(c) < 0xa0 for c in text)]
    assert not bad, bad
    assert any("owned" in text for text in strings(values))
    raw = report(shared, s).raw
    assert not any(c < 32 and c not in b"\r\n\t" or c >= 0x7f for c in raw)
    cli.delete(id_)


def test_utf8_recipient(shared, dead):
    s = dead(rcpt="550 5.1.1 no")
    with shared.smtp() as c:
        c.expect(f"MAIL FROM:<{s.back}> SMTPUTF8", 250)
        c.expect(f"RCPT TO:<jörg@{s.domain}>".encode(), 250)
        assert c.data(mail()) == 250
    t = shared.sink.one(s.back)
    assert "jörg".encode() in t.content or b"j\\x{F6}rg" in t.content


PLAIN = ("PIPELINING", "8BITMIME", "ENHANCEDSTATUSCODES")


@pytest.mark.parametrize("lmtp", [False, True], ids=["smtp", "lmtp"])
def test_success(shared, domain, mx, lmtp):
    """A sender who asked for it gets one success report for each recipient whose next host sends none."""
    host = mx(shared, lmtp=lmtp, extensions=PLAIN)
    if lmtp:
        shared.write_config({"routes": [{"domain": domain, "via": f"lmtp:[{host.host}]:{shared.smtp_port}"}]})
        Cli(shared).ok("config", "apply")
    else:
        shared.dns.mx(domain, (10, f"m.{domain}", host.host))
    back = f"back.{domain}@src.example"
    rcpts = [f"{u}@{domain}" for u in ("yes", "both", "no", "never")]
    wishes = (" NOTIFY=SUCCESS ORCPT=rfc822;first@orig.example", " NOTIFY=SUCCESS,FAILURE", " NOTIFY=FAILURE", " NOTIFY=NEVER")
    with shared.smtp() as c:
        c.expect(f"MAIL FROM:<{back}> RET=FULL ENVID=QQ1", 250)
        for rcpt, wish in zip(rcpts, wishes):
            c.expect(f"RCPT TO:<{rcpt}>{wish}", 250)
        assert c.data(mail("told", body="secret words\r\n", extra=BULK)) == 250
    r = Report(shared.sink.one(back))
    assert r.fields["Original-Envelope-Id"] == "QQ1" and len(r.rcpts) == 2
    for rcpt in rcpts[:2]:
        f = r.rcpt(rcpt)
        assert f["Action"] == ("delivered" if lmtp else "relayed") and f["Status"].startswith("2.") and f["Diagnostic-Code"].startswith("smtp; 250")
    assert r.rcpt(rcpts[0])["Original-Recipient"].endswith("first@orig.example")
    assert r.returned.get_content_type() == "text/rfc822-headers" and b"secret words" not in r.raw
    stays(lambda: len(shared.sink.all(back)) == 1, 0.7, "one report")


def test_an_address_that_stands_for_several(shared, domain, mx):
    """The sender learns once that the address was expanded, but nothing about its members (RFC 3461 5.2.7.3)."""
    host = mx(shared, extensions=PLAIN)
    shared.dns.mx("members.example", (10, f"m.{domain}", host.host))
    back = f"back.{domain}@src.example"
    with shared.smtp() as c:
        c.expect(f"MAIL FROM:<{back}>", 250)
        c.expect("RCPT TO:<all@lists.example> NOTIFY=SUCCESS", 250)
        c.expect("RCPT TO:<one@lists.example> NOTIFY=SUCCESS", 250)
        assert c.data(mail()) == 250
    host.one("a@members.example"), host.one("b@members.example"), host.one("c@members.example")
    found = {f["Final-Recipient"]: f["Action"] for t in shared.sink.wait(back, 2) for f in Report(t).rcpts}
    assert found == {"rfc822; all@lists.example": "expanded", "rfc822; c@members.example": "relayed"}
    stays(lambda: len(shared.sink.all(back)) == 2, 0.7, "no more")


def test_an_expansion_is_reported_from_compressed_mail(shared, domain, mx):
    """This report is made on arrival, from content that the store may not have yet."""
    host = mx(shared, extensions=PLAIN)
    shared.dns.mx("readers.example", (10, f"m.{domain}", host.host))
    text = "".join(f"line {n * 7919 % 10007} of {n * n} in the news\r\n" for n in range(600))

    def differences():
        return shared.admin("ingress").metrics().sum("postrider_ingress_compression_chunks_total", result="difference")

    before = differences()
    with shared.smtp() as c:
        for n in range(4):
            c.expect(f"MAIL FROM:<back{n}.{domain}@src.example>", 250)
            c.expect("RCPT TO:<news@lists.example> NOTIFY=SUCCESS", 250)
            assert c.data(mail(f"issue {n}", body=text)) == 250
    assert differences() > before
    for n in range(4):
        assert f"Subject: issue {n}".encode() in Report(shared.sink.one(f"back{n}.{domain}@src.example")).raw
    assert len(Cli(shared).lines("msg", "find", "--message-id", "issue.3@src.example")) == 1
    host.wait("a@readers.example", 4), host.wait("b@readers.example", 4)


def test_success_is_left_to_a_host_that_reports(shared, dead):
    s = dead()
    s.extensions.append("DSN")
    with shared.smtp() as c:
        c.expect(f"MAIL FROM:<{s.back}>", 250)
        c.expect(f"RCPT TO:<{s.rcpt}> NOTIFY=SUCCESS", 250)
        assert c.data(mail()) == 250
    s.one(s.rcpt)
    assert "NOTIFY=SUCCESS" in " ".join(" ".join(x.commands) for x in s.sessions)
    stays(lambda: not shared.sink.all(s.back), 0.7, "we say nothing")


def test_any_host_takes_a_report(shared, dead, mx):
    """The sender's host has neither 8BITMIME nor SMTPUTF8, but the original has 8-bit text and the sender's domain is not ASCII."""
    s = dead(rcpt="550 5.1.1 no")
    home = mx(shared, extensions=("PIPELINING",))
    shared.dns.mx("xn--bcher-kva.example", (10, "m.home.example", home.host))
    with shared.smtp() as c:
        c.expect("MAIL FROM:<info@bücher.example> BODY=8BITMIME SMTPUTF8".encode(), 250)
        c.expect(f"RCPT TO:<jörg+x@{s.domain}> NOTIFY=FAILURE".encode(), 250)
        assert c.data("From: info@bücher.example\r\nSubject: Grüße\r\n\r\nSchöne Grüße\r\n".encode()) == 250
    t = home.one("info@xn--bcher-kva.example")
    r = Report(t)
    assert r.raw.isascii() and "jörg" in r.text
    assert r.rcpts[0]["Final-Recipient"] == rf"utf-8; j\x{{F6}}rg\x{{2B}}x@{s.domain}"
    original = r.returned.get_payload()[0]
    assert original["Subject"] == "Grüße" and "Schöne Grüße" in original.get_content()


ODD = {
    "plain": (b"Subject: plain\r\n\r\nhello\r\n", ""),
    "no-header": (b"\r\nhello\r\n", ""),
    "ids": (b"Message-ID: <a b@c> (x) junk\r\nMessage-ID: \r\nSubject: =?utf-8?q?broken\r\n\r\nhello\r\n", ""),
    "field": (b"X-Long: " + b"word " * 12000 + b"\r\nX-Word: " + b"w" * 5000 + b"\r\nSubject: long\r\n\r\nhello\r\n", ""),
    "latin-1": (b"Subject: Gr\xfc\xdfe\r\n\r\nSch\xf6n\r\n", ""),
    "multipart": (b"MIME-Version: 1.0\r\nContent-Type: multipart/mixed; boundary=b\r\n\r\n--b\r\nContent-Type: message/rfc822\r\n\r\n"
                  b"Subject: inner\r\n\r\nGr\xc3\xbc\xc3\x9fe\r\n--b\r\n\r\n" + b"x" * 3000 + b"\r\n", ""),
    "no-boundary": (b"Content-Type: multipart/mixed\r\n\r\n--\r\n\xff\r\n", ""),
    "large": (b"Subject: large\r\n\r\n" + b"line\r\n" * 60000, " RET=FULL"),
    "report": (b"Content-Type: multipart/report; boundary=b\r\n\r\n--b\r\n\r\n--b\r\nContent-Type: message/delivery-status\r\n\r\n"
               b"Reporting-MTA: dns; \xc3\xbc\r\n\r\n--b--\r\n", ""),
}


def test_reports_pass_a_postfix_unchanged(shared, dead, mx):
    """Whatever a report is about, every reader can parse it, and every host accepts it unchanged."""
    s = dead(rcpt="550 5.1.1 no")
    behind = mx(shared, extensions=("PIPELINING",))
    cert, key = tls.make(shared.dir, "smart.test.example")
    postfix = Postfix((behind.host, shared.smtp_port), cert, key, "none", extra="smtpd_sasl_auth_enable = no\nmynetworks = 127.0.0.0/8\n"
                      "smtpd_relay_restrictions = permit_mynetworks, reject\n")
    try:
        for name, (content, ret) in ODD.items():
            back = f'"odd \\"{name}"@src.example'
            with shared.smtp() as c:
                c.expect(f"MAIL FROM:<{back}> BODY=8BITMIME{ret}", 250)
                c.expect(f"RCPT TO:<{name}.{s.rcpt}>", 250)  # an address that has bounced is suppressed
                assert c.data(content) == 250, name
            t = shared.sink.one(back)
            r = Report(t)
            assert r.raw.isascii() and max(map(len, r.raw.split(b"\r\n"))) <= 998, name
            with Smtp((postfix.host, postfix.plain_port)) as c:
                c.message("", back, r.raw)
            trace, sep, rest = behind.one(back).content.partition(b"\r\nDKIM-Signature: ")
            assert trace.startswith(b"Received: ") and (sep + rest)[2:] == r.raw, name
    finally:
        postfix.close()


def test_reports_survive_a_restart(box):
    """The failure and its report are one log entry: if the scheduler is killed in between, the report is still sent, exactly once."""
    box.start(config={"queue": {"retry": ["1s"], "hold_time": "5s"}})
    box.dns.zone("null.example MX 0 .")
    box.sink.down()
    ids = [box.submit(f"u{i}@null.example", sender=f"b{i}@src.example") for i in range(20)]
    wait_until(lambda: not {m["id"] for m in box.messages()} & set(ids), 40, "all bounced")
    box.restart("scheduler", kill=True)
    box.sink.up()
    box.api.post("/api/v1/actions", {"action": "retry", "all": True})
    for i in range(20):
        assert Report(box.sink.one(f"b{i}@src.example", timeout=60)).rcpt(f"u{i}@null.example")["Action"] == "failed"


@pytest.mark.parametrize("lmtp", [False, True], ids=["smtp", "lmtp"])
def test_success_is_reported_after_a_crash(box, lmtp):
    """The deliverer dies after the remote host has taken the mail, and before any scheduler has heard of it."""
    reply = threading.Event()
    host = box.new_sink(host=box.host(), lmtp=lmtp, extensions=PLAIN, rules={"eod": Hold(reply)})
    box.start(config={"queue": {"hold_time": "15m"},
                      "routes": [{"domain": "far.example", "via": f"{'lmtp:' if lmtp else ''}[{host.host}]:{box.smtp_port}"}]})
    with box.smtp() as c:
        c.expect("MAIL FROM:<back@src.example>", 250)
        c.expect("RCPT TO:<u@far.example> NOTIFY=SUCCESS", 250)
        assert c.data(mail()) == 250
    wait_until(lambda: any("DATA" in s.commands for s in host.sessions), 30, "the content is there")
    box.processes["scheduler"].kill()
    reply.set()
    box.log("deliverer").wait("delivery", status="delivered")
    box.processes["deliverer"].kill()
    for role in ("scheduler", "deliverer"):
        box.processes[role].start()
    box.wait_ready()
    assert Report(box.sink.one("back@src.example", timeout=60)).rcpt("u@far.example")["Action"] == ("delivered" if lmtp else "relayed")
    box.queue_empty()
    assert len(host.all()) == 1 and len(box.sink.all("back@src.example")) == 1
