"""Rules about the content of mail (Postfix: header_checks, body_checks), and copies for others."""
import os

from harness.milter import Milter
from harness.ports import free_port
from harness.postfix import Postfix
from harness.smtp import Smtp
from harness.wait import wait_until

from harness.inject import Api, new_token
from harness.milter_talk import header_of, start as start_milters

MAIL = (b"Subject: hello\r\n\tworld\r\nFrom: a@src.example\r\nX-Old: 1\r\nX-Old: 2\r\nContent-Type: multipart/mixed; boundary=b\r\n\r\n--b\r\n"
        b"Content-Disposition: attachment; filename=run.exe\r\n\r\nfirst line\r\nsecond line\r\n--b--\r\n")


def rules(box, name, text):
    path = os.path.join(box.dir, name)
    with open(path + ".new", "w", encoding="utf-8") as f:
        f.write(text)
    os.replace(path + ".new", path)  # or the ingress may read it while it is empty
    return path


def start(box, header=None, body=None, **config):
    checks = {key: [rules(box, key, text)] for key, text in (("header", header), ("body", body)) if text is not None}
    box.start(config={"ingress": {"checks": checks, "listeners": [{"name": "main", "address": f"127.0.0.1:{box.listen_port}",
                                                                   "complete_headers": "never"}]}, **config})


def send(box, content=MAIL, rcpts=("a@dest.example",), sender="s@src.example", end=250):
    with box.smtp(timeout=60) as c:
        c.envelope(sender, rcpts)
        assert c.cmd("DATA") == 354
        c.send(content + b".\r\n")
        reply = c.reply()
        assert reply == end, reply
        return reply


def arrived(box, n=1):
    wait_until(lambda: len(box.sink.all()) >= n, 30, "mail has arrived")
    return box.sink.all()


def test_lines_change(box):
    start(box, "/^Received:/ IGNORE\n/^Subject: (.*)\\n\\s(.*)/ REPLACE Subject: $2 $1\n/^X-Old: 1/ STRIP gone\n/^From: (.*)/ PREPEND X-From: $1\n"
               "/^Content-Disposition:/ WARN an attachment\n",
          "/^first/ INFO seen\n/^second (.*)/ REPLACE another $1\n")
    send(box)
    t = arrived(box)[0]
    assert header_of(t) == ["Subject: world hello", "X-From: a@src.example", "From: a@src.example", "X-Old: 2",
                            "Content-Type: multipart/mixed; boundary=b"]
    assert b"Received:" not in t.content and b"first line\r\nanother line\r\n" in t.content
    events = [(e["action"], e["where"]) for e in box.log("ingress").wait("content_check", 6)]
    assert events == [("replace", "header"), ("prepend", "header"), ("strip", "header"), ("warn", "mime_header"), ("info", "body"),
                      ("replace", "body")]
    assert box.admin("ingress").metrics().sum("postrider_content_checks_total", action="replace") == 2


def test_mail_is_judged(box):
    start(box, "/^Subject: bad/ REJECT no bad mail\n/^Subject: later/ REJECT 4.7.1 not now\n/^Subject: void/ DISCARD\n/^Subject: wait/ HOLD look at it\n"
               "/filename=.*\\.exe/ REJECT 5.7.9 no programs\n", "/^evil/ REJECT\n")
    assert send(box, b"Subject: bad\r\n\r\nx\r\n", end=550).text == "5.7.1 no bad mail"
    assert send(box, b"Subject: later\r\n\r\nx\r\n", end=451).text == "4.7.1 not now"
    assert send(box, end=550).text == "5.7.9 no programs"
    assert send(box, b"Subject: fine\r\n\r\nx\r\nevil\r\n", end=550).text == "5.7.1 Message content rejected"
    assert send(box, b"Subject: fine\r\n\r\n" + b"fine\r\n" * 400000 + b"\r\n", end=250)  # the rest of a large part is not compared
    send(box, b"Subject: void\r\n\r\nx\r\n")
    send(box, b"Subject: wait\r\n\r\nx\r\n")
    wait_until(lambda: len(box.messages()) == 1, 30, "one is held")
    held = box.messages()
    assert "look at it" in str(box.api.get(f"/api/v1/messages/{held[0]['id']}"))
    assert len(arrived(box)) == 1


def test_large_mail_is_refused_at_its_end(box):
    start(box, "/^Subject: bad/ REJECT\n", "/^evil/ REJECT too late\n")
    big = b"0123456789" * 7 + b"\r\n"
    send(box, b"Subject: bad\r\n\r\n" + big * 60000, end=550)
    part = b"--b\r\n\r\n" + big * 20000
    head = b"Subject: x\r\nContent-Type: multipart/mixed; boundary=b\r\n\r\n"
    send(box, head + part + part + b"--b\r\n\r\nevil\r\n--b--\r\n", end=550)
    content = head + part + part + b"--b--\r\n"
    send(box, content)
    assert arrived(box)[0].content.endswith(content)
    box.queue_empty()


def test_who_gets_it(box):
    start(box, "/^X-Copy: (.*)/ BCC $1\n/^X-To: (.*)/ REDIRECT $1\n",
          tables=[{"name": "bcc", "entries": ["ours.example archive@dest.example", "s@src.example watch@dest.example"]},
                  {"name": "aliases", "entries": ["team: one@dest.example, two@dest.example"]}],
          rewrite={"sender_bcc": ["bcc"], "recipient_bcc": ["bcc"], "aliases": ["aliases"]})
    send(box, b"X-Copy: team@ours.example\r\n\r\nx\r\n", sender="other@src.example")
    wait_until(lambda: {r for t in box.sink.all() for r in t.rcpts} == {"a@dest.example", "one@dest.example", "two@dest.example"}, 30, "copies")
    send(box, b"X-To: new@dest.example\r\n\r\nx\r\n", rcpts=("a@dest.example", "b@dest.example"))
    wait_until(lambda: any("new@dest.example" in t.rcpts for t in box.sink.all()), 30, "sent to another")
    box.queue_empty()
    last = {r for t in box.sink.all() if b"X-To" in t.content for r in t.rcpts}
    assert last == {"new@dest.example", "watch@dest.example"}


def test_always_bcc(box):
    start(box, rewrite={"always_bcc": "archive@dest.example"})
    send(box, sender="")
    wait_until(lambda: {r for t in box.sink.all() for r in t.rcpts} == {"a@dest.example", "archive@dest.example"}, 30, "a copy")


def test_milters_come_after(box):
    with Milter() as m:
        path = rules(box, "header", "/^Subject: one/ REPLACE Subject: three\n/^X-Spare/ PASS\n/^Received:/ IGNORE\n")
        start_milters(box, m, config={"checks": {"header": [path]}})
        send(box, b"Received: by another\r\nSubject: one\r\n\r\nx\r\n")
        assert m.headers() == [("Subject", "three")]
        before = m.commands()
        send(box, b"X-Spare: me\r\n\r\nx\r\n")
        assert m.commands()[len(before):].count("B") == 0
    assert len(arrived(box, 2)) == 2


def test_rules_see_who_was_verified(box):
    start(box, "/^Authentication-Results:.*spf=none/ PREPEND X-Doubt: yes\n/^Received:/ IGNORE\n")
    box.overrides["ingress"].update(trusted_networks=[], own_domains=["dest.example"], mailauth={"policy": "mark"})
    box.write_config()
    box.restart("ingress")
    send(box)
    assert header_of(arrived(box)[0])[0] == "X-Doubt: yes"


def test_files_change(box):
    start(box, "/^Subject: bad/ REJECT\n")
    send(box, b"Subject: bad\r\n\r\nx\r\n", end=550)
    rules(box, "header", "/^Subject: good/ REJECT\n/(/ REJECT\n")
    wait_until(lambda: box.log("ingress").events("files_reloaded"), 30, "read again")
    assert "header:2" in box.log("ingress").wait("checks_failed")[0]["error"]
    send(box, b"Subject: bad\r\n\r\nx\r\n")
    send(box, b"Subject: good\r\n\r\nx\r\n", end=550)
    os.unlink(os.path.join(box.dir, "header"))
    wait_until(lambda: len(box.log("ingress").events("files_reloaded")) == 2, 30, "gone")
    send(box, b"Subject: good\r\n\r\nx\r\n", end=550)  # the last rules stay


def test_mail_over_http(box):
    port = free_port()
    secret = new_token(box, "shop")
    start(box, "/^Subject: bad/ REJECT no bad mail\n/^Subject: both/ BCC b@dest.example\n")
    box.overrides["ingress"]["http"] = {"address": f"127.0.0.1:{port}", "tokens": os.path.join(box.dir, "tokens")}
    box.write_config()
    box.restart("ingress")
    api = Api(port, secret)
    message = {"from": "s@src.example", "to": ["a@dest.example"], "text": "x"}
    status, answer, _ = api.post({**message, "subject": "bad"})
    assert status == 422 and "no bad mail" in str(answer)
    api.ok({**message, "subject": "both"})
    wait_until(lambda: {r for t in box.sink.all() for r in t.rcpts} == {"a@dest.example", "b@dest.example"}, 30, "a copy")


def test_on_the_way_out(box):
    """Small and large mail."""
    header = rules(box, "out", "/^(X-Internal|Received):/ IGNORE\n/^Subject: (.*)/ REPLACE Subject: [list] $1\n/^From:/ REJECT\n")
    body = rules(box, "out-body", "/^secret/ IGNORE\n/^last/ REPLACE final\n")
    start(box, delivery={"checks": {"header": [header], "body": [body]}})
    assert "arrives" in box.log("deliverer").wait("checks_failed")[0]["error"]
    small = b"X-Internal: 1\r\nSubject: s\r\nFrom: a@src.example\r\n\r\nsecret\r\nlast\r\n"
    send(box, small)
    assert arrived(box)[0].content == b"Subject: [list] s\r\nFrom: a@src.example\r\n\r\nfinal\r\n"
    part = b"--b\r\n\r\nsecret\r\n" + (b"0123456789" * 7 + b"\r\n") * 20000
    head = b"Subject: l\r\nContent-Type: multipart/mixed; boundary=b\r\n\r\n"
    send(box, b"X-Internal: 2\r\n" + head + part + part + b"--b--\r\nlast\r\n")
    expected = (head + part + part + b"--b--\r\nlast\r\n").replace(b"secret\r\n", b"").replace(b"last", b"final").replace(b": l", b": [list] l")
    assert arrived(box, 2)[1].content == expected
    assert {e["action"] for e in box.log("deliverer").wait("content_check")} == {"replace"}


POSTFIX_RULES = (r"""
# comments and indented lines go on
/^Subject: (re|aw):(.*)$/
    REPLACE Subject: Re:$2
/^X-Mailer:/                IGNORE
!/^[A-Z-]+:/                WARN what is this
if /^X-/
/^X-One: ([0-9]+)/          REPLACE X-Number: ${1}0
/^X-Two:/                   PREPEND X-Before: two
/^X-Three:/i                IGNORE
endif
/^Content-Type:.*name="?(.*\.(exe|scr))/  REPLACE X-Removed: $1
""", r"""
/^-- $/      REPLACE --
/(secret) ([a-z]+)/   REPLACE [$2]
/^drop me/   IGNORE
/^mark/      PREPEND >>>
""")

SAMPLES = [
    b"Subject: AW: one\r\nX-Mailer: m\r\nX-One: 12\r\nX-Two: x\r\nX-three: y\r\nx-THREE: z\r\n\r\na secret word\r\ndrop me\r\n-- \r\nmark\r\n",
    b"Subject: re:\r\n folded\r\n text\r\nX-Mailer: a\r\n b\r\n\r\nlast\r\ndrop me\r\n",
    b"Subject: parts\r\nContent-Type: multipart/mixed; boundary=\"x y\"\r\n\r\ndrop me\r\n--x y\r\nContent-Type: a/b;\r\n name=\"run.exe\"\r\n\r\n"
    b"mark\r\n--x y\r\nContent-Type: message/rfc822\r\n\r\nX-Mailer: inner\r\nSubject: aw: in\r\n\r\ndrop me\r\n--x y--\r\nmark\r\n",
    b"Subject: long\r\n\r\n" + b"0" * 900 + b" secret thing\r\n",
]


def test_the_same_as_postfix(box):
    """The same files change the same mail in the same way."""
    paths = [rules(box, name, text) for name, text in zip(("header", "body"), POSTFIX_RULES)]
    other = box.new_sink(host="127.0.0.4")
    pf = Postfix(("127.0.0.4", box.smtp_port), "", "", "private/auth",
                 extra=f"header_checks = regexp:{paths[0]}\nbody_checks = regexp:{paths[1]}\nmynetworks = 127.0.0.0/8\n"
                       "smtpd_relay_restrictions = permit_mynetworks reject\nsmtpd_sasl_auth_enable = no\nsmtpd_tls_security_level = none\n"
                       "always_add_missing_headers = no\nlocal_header_rewrite_clients =\n")
    try:
        start(box, *POSTFIX_RULES)
        for i, sample in enumerate(SAMPLES):
            send(box, sample)
            with Smtp((pf.host, pf.port)) as c:
                c.message("s@src.example", "a@dest.example", sample)
            ours = arrived(box, i + 1)[i].content
            wait_until(lambda: len(other.all()) > i, 60, lambda: pf.log())
            theirs = other.all()[i].content
            without = [c.split(b"\r\n", 1)[1] for c in (ours, theirs)]
            assert strip_received(ours) == strip_received(theirs), without
    finally:
        pf.close()


def strip_received(content):
    lines = content.split(b"\r\n")
    at = 1
    while lines[at][:1] in (b" ", b"\t"):
        at += 1
    return b"\r\n".join(lines[at:])
