"""The section `reports`: notices to the postmaster, and an operator's own texts."""
import email
import email.policy
import os
import shutil
import subprocess

import pytest

from harness.box import Box
from harness.cli import Cli
from harness.smtp import mail
from harness.wait import wait_until
from harness.dsn import Report

GERMAN = """# in Latin-1
failure_template = <<ENDE
Charset: iso-8859-1
From: Postamt <MAILER-DAEMON>
Subject: Unzustellbar: zurück

Grüße von ${myhostname}, für 5 $$.
ENDE
"""
BRAND = "failure_template = <<EOF\nFrom: help@brand.example\nPostmaster-Subject: unused\n\nThe brand is sorry.\nEOF\n"


def write(b, name, text, charset="utf-8"):
    with open(os.path.join(b.dir, name), "w", encoding=charset) as f:
        f.write(text)
    return os.path.join(b.dir, name)


@pytest.fixture(scope="module")
def told():
    b = Box("notices")
    b.sink.rules["rcpt"] = lambda _, to: {"no": "550 5.1.1 unknown", "wait": "451 4.3.0 later"}.get(to.split("-")[0])
    b.dns.mx("brand.example", (10, "mx.dest.example"))
    b.start(config={"queue": {"retry": ["500ms"], "delay_warning": "1s", "bounce_lifetime": "1h"}, "reports": {
        "notify": ["bounce", "2bounce", "delay"], "postmaster": "copies@dest.example", "double_bounce_recipient": "double@dest.example",
        "templates": [{"file": write(b, "de.cf", GERMAN, "latin-1"), "language": "de"},
                      {"file": write(b, "brand.cf", BRAND), "senders": ["brand.example"]}]}})
    yield b
    b.close()


def notices(b, to, about):
    return [t for t in b.sink.all(to) if about.encode() in t.content]


def notice(b, to, about):
    """(the message, the fields of its recipient, what it returns)"""
    t, = wait_until(lambda: notices(b, to, about))
    m = email.message_from_bytes(t.content, policy=email.policy.default)
    assert t.sender == "double-bounce@mx.test.example" and t.rcpt_params == [{"NOTIFY": "NEVER"}]
    assert not m.defects and m["To"] == to and m["Auto-Submitted"] == "auto-generated" and m["Subject"].startswith("Postmaster copy: ")
    return m, m.get_payload(1).get_payload(1), m.get_payload(2)


def test_copy_of_a_bounce_has_no_content(told, fresh):
    told.submit("no-" + fresh, mail(body="private words\r\n"), sender=fresh)
    assert b"private words" in Report(told.sink.one(fresh)).raw
    m, fields, returned = notice(told, "copies@dest.example", fresh)
    assert fields["Status"] == "5.1.1" and f"<{fresh}>" in m.get_payload(0).get_content()
    assert returned.get_content_type() == "text/rfc822-headers" and b"private words" not in m.as_bytes()


def test_copy_of_a_delay(told, fresh):
    id_ = told.submit("wait-" + fresh, sender=fresh)
    assert Report(told.sink.one(fresh)).rcpts[0]["Action"] == "delayed"
    assert notice(told, "copies@dest.example", fresh)[1]["Action"] == "delayed"
    wait_until(lambda: Cli(told).run("msg", "delete", id_).returncode == 0)


def test_double_bounce(told, fresh):
    told.submit("no-" + fresh, mail(body="lost words\r\n"), sender="no-sender-" + fresh)
    m, fields, returned = notice(told, "double@dest.example", fresh)
    assert fields["Final-Recipient"] == "rfc822; no-sender-" + fresh and returned.get_content_type() == "message/rfc822"
    assert b"lost words" in m.as_bytes()
    told.queue_empty()
    assert len(notices(told, "copies@dest.example", fresh)) == 1


def test_null_sender_returned_by_an_operator(told, fresh):
    id_ = told.submit("wait-" + fresh, sender="")
    wait_until(lambda: Cli(told).run("msg", "bounce", id_).returncode == 0)
    assert notice(told, "double@dest.example", fresh)[1]["Action"] == "failed"


def test_notices_do_not_circle(box):
    """Nobody takes anything: the message, its report, and the two notices end in four refusals. A suppression would end a circle too."""
    box.sink.rules["rcpt"] = "550 5.1.1 unknown"
    box.start(config={"reports": {"notify": ["bounce", "2bounce"], "postmaster": "pm@dest.example"}, "suppression": {"enabled": False}})
    box.submit("a@dest.example", sender="b@src.example")
    box.submit("double-bounce@dest.example", sender="")  # as if another host returned a notice
    asked = lambda: sorted(c.split("<")[1].split("@")[0] for s in box.sink.sessions for c in s.commands if c.startswith("RCPT"))
    wait_until(lambda: len(asked()) >= 5)
    box.queue_empty()
    assert asked() == ["a", "b", "double-bounce", "pm", "pm"]


@pytest.mark.parametrize("domain, header, begins", [
    ("src.example", "", "This is the mail system"),
    ("src.example", "Content-Language: de-AT\r\n", "Grüße von mx.test.example, für 5 $."),
    ("src.example", "Accept-Language: de;q=0.5, fr, en;q=0.8\r\n", "This is the mail system"),
    ("brand.example", "Accept-Language: fr\r\n", "The brand is sorry."),
    ("brand.example", "Accept-Language: fr,\r\n DE\r\n", "Grüße")], ids=range(5))
def test_texts(told, fresh, domain, header, begins):
    sender = fresh.replace("dest.example", domain)
    told.submit("no-" + fresh, mail(extra=header), sender=sender)
    r = Report(told.sink.one(sender))
    assert r.text.startswith(begins) and f"<no-{fresh}>" in r.text and r.raw.isascii()
    if begins.startswith("Grüße"):
        assert (r.message["Subject"], r.message["Content-Language"]) == ("Unzustellbar: zurück", "de")
        assert r.message["From"] == "Postamt <MAILER-DAEMON@mx.test.example>"


@pytest.mark.skipif(not shutil.which("postconf"), reason="Postfix is not installed")
def test_file_of_postfix_and_a_reload(box):
    theirs = subprocess.run(["postconf", "-t"], capture_output=True, text=True, check=True).stdout
    box.sink.rules["rcpt"] = lambda _, to: "451 4.3.0 later" if to == "wait@dest.example" else "550 5.1.1 no" if to.startswith("no") else None
    box.start(config={"queue": {"retry": ["500ms"], "delay_warning": "1s", "lifetime": "3d"},
                      "reports": {"templates": [{"file": write(box, "bounce.cf", theirs)}]}})
    assert "bounce.cf" not in Cli(box).run("config", "check").stderr
    box.submit("wait@dest.example", sender="a@src.example")
    r = Report(box.sink.one("a@src.example"))
    assert "retried until it is 3 day(s) old" in r.text and r.message["Subject"] == "Delayed Mail (still being retried)"
    assert r.message["From"].addresses[0].addr_spec == "MAILER-DAEMON@mx.test.example"
    write(box, "bounce.cf", BRAND)
    Cli(box).ok("config", "apply")
    box.submit("no@dest.example", sender="b@src.example")
    assert Report(box.sink.one("b@src.example")).text.startswith("The brand")
    write(box, "bounce.cf", "failure_template = <<EOF\nSubject: =?iso-8859-2?Q?Nedoru=E8eno?=\n\nSorry.\nEOF\n")
    Cli(box).ok("config", "apply")
    box.submit("nobody@dest.example", sender="c@src.example")
    assert Report(box.sink.one("c@src.example")).message["Subject"] == "Nedoručeno"


@pytest.mark.parametrize("text, words", [
    ("failure_template = <<EOF\nno end\n", "x.cf:1: this template has no end"),
    ("\ndelay_template = <<EOF\nAsk $help_desk\nEOF\n", "x.cf:2: $help_desk has no value"),
    ("failure_template = <<EOF\n\xe4\nEOF\n", "not in its Charset"),
    ("failure_template = <<EOF\n" + "word\n" * 900 + "EOF\n", "at most 4000 octets")], ids=range(4))
def test_mistakes_are_reported(box, text, words):
    box.write_config({"reports": {"bounce_recipient": "a@b.example", "templates": [{"file": write(box, "x.cf", text, "latin-1")}]}})
    r = Cli(box).run("config", "check")
    assert r.returncode == 1 and words in r.stdout + r.stderr and "nothing is sent to a@b.example" in r.stdout + r.stderr
