"""Mail for hosts without an extension that it needs: it arrives, reads the same, and has a valid signature."""
import email
import email.policy
import os
import random

import pytest

from harness.box import Box
from harness.smtp import mail
from harness.dkim_keys import Keys, verified_by_dkimpy
from harness.eight_bit import MESSAGES, UTF8, read


@pytest.fixture(scope="module")
def box():
    b = Box("convert")
    b.keys = Keys(b)
    b.keys.new("r1")
    b.keys.new("u1", domain="xn--bcher-kva.example")
    b.hosts_of = {"old": b.new_sink(host=b.host(), extensions=["PIPELINING", "SIZE 50000000", "LIMITS RCPTMAX=1"]),
                  "old-bdat": b.new_sink(host=b.host(), extensions=["PIPELINING", "CHUNKING"]),
                  "half": b.new_sink(host=b.host(), extensions=["PIPELINING", "8BITMIME"]),
                  "new": b.new_sink(host=b.host(), extensions=["PIPELINING", "8BITMIME", "SMTPUTF8"]),
                  "boxes": b.new_sink(path=os.path.join(b.open_dir, "lmtp"), lmtp=True, extensions=["PIPELINING", "8BITMIME"])}
    b.start(config={**b.keys.config(), "routes": [
        {"domain": f"{name}.example", "via": f"lmtp:unix:{s.path}" if s.lmtp else f"[{s.host}]:{s.port}"} for name, s in b.hosts_of.items()]
        + [{"domain": f"{d}.example", "via": f"[{b.hosts_of['old'].host}]:{b.smtp_port}"} for d in ("xn--mnchen-3ya", "xn--bcher-kva")]})
    yield b
    b.close()


def deliver(box, host, content, params="", sender="s@src.example", rcpt=None):
    to = rcpt or f"r{len(box.hosts_of[host].all())}@{host}.example"
    with box.smtp() as c:
        c.expect(f"MAIL FROM:<{sender}>{params}".encode(), 250)
        c.expect(f"RCPT TO:<{to}>".encode(), 250)
        assert c.data(content) == 250
    name, _, domain = to.partition("@")
    return box.hosts_of[host].one(f"{name}@{domain.encode('idna').decode()}")


@pytest.mark.parametrize("host", ["old", "old-bdat"])
@pytest.mark.parametrize("name", MESSAGES)
def test_reads_the_same(box, host, name):
    content = MESSAGES[name].encode()
    t = deliver(box, host, content, " BODY=8BITMIME SMTPUTF8")
    assert t.content.isascii() and read(t.content) == read(content)
    verified_by_dkimpy(box.keys, t.content, 1)


@pytest.mark.parametrize("host", ["half", "new"])
@pytest.mark.parametrize("name", ["text", "large"])
def test_header_without_smtputf8(box, host, name):
    """Applications write UTF-8 into the header without asking for SMTPUTF8; some receivers garble or refuse that."""
    content = MESSAGES[name].encode()
    t = deliver(box, host, content, " BODY=8BITMIME")
    header, _, body = t.content.partition(b"\r\n\r\n")
    assert header.isascii() and body == content.partition(b"\r\n\r\n")[2] and read(t.content) == read(content)
    assert "SMTPUTF8" not in t.sender_params
    verified_by_dkimpy(box.keys, t.content, 1)


@pytest.mark.parametrize("lines", [1, 60000], ids=["small", "in chunks"])
def test_header_without_smtputf8_that_names_a_domain(box, lines):
    t = deliver(box, "half", mail("grüße", "hello\r\n" * lines, extra="Cc: Jörg <j@bücher.example>\r\n").replace("<grüße@".encode(), b"<1@"), " BODY=8BITMIME")
    assert t.header.isascii() and b"<j@xn--bcher-kva.example>" in t.header
    verified_by_dkimpy(box.keys, t.content, 1)


@pytest.mark.parametrize("last", ["Grüße", "x" * 1500], ids=["8 bit, not declared", "long line"])
def test_only_the_last_line_needs_it(box, last):
    """Between 64 and 256 KiB the envelope describes the content, and yet it comes with the job."""
    content = ("From: s@src.example\r\nMIME-Version: 1.0\r\n" + UTF8 + "a line of plain text\r\n" * 5000 + last + "\r\n").encode()
    t = deliver(box, "old", content)
    assert t.content.isascii() and max(map(len, t.content.split(b"\r\n"))) <= 998 and read(t.content)[3] == read(content)[3]


def test_two_transactions(box):
    """A second transaction sends the same content."""
    with box.smtp() as c:
        c.expect("MAIL FROM:<s@src.example> BODY=8BITMIME", 250)
        for rcpt in ("two1@old.example", "two2@old.example"):
            c.expect(f"RCPT TO:<{rcpt}>", 250)
        assert c.data(MESSAGES["large"].encode()) == 250
    one, two = (box.hosts_of["old"].one(f"two{i}@old.example") for i in (1, 2))
    assert len(one.rcpts) == len(two.rcpts) == 1 and one.content == two.content
    assert read(one.content) == read(MESSAGES["large"].encode())
    verified_by_dkimpy(box.keys, one.content, 1)


@pytest.mark.parametrize("host", ["old", "half", "boxes"])
@pytest.mark.parametrize("lines", [1, 5000], ids=["small", "in chunks"])
def test_only_claimed(box, host, lines):
    """Some clients declare SMTPUTF8 for every message, also if it needs none."""
    content = mail(body="a line of plain text = .\r\n" * lines)
    assert deliver(box, host, content, " BODY=8BITMIME SMTPUTF8").content.endswith(content)


@pytest.mark.parametrize("lines", [1, 20000], ids=["small", "in chunks"])
def test_binary_only_claimed(box, lines):
    content = mail(body="a line of plain text\r\n" * lines)
    with box.smtp() as c:
        c.expect("MAIL FROM:<s@src.example> BODY=BINARYMIME", 250)
        c.expect(f"RCPT TO:<binary{lines}@old.example>", 250)
        c.send(b"BDAT %d LAST\r\n" % len(content) + content)
        assert c.reply() == 250
    assert box.hosts_of["old"].one(f"binary{lines}@old.example").content.endswith(content)


def random_part(r, depth=0):
    """A text, an attachment, a multipart or a message, with its header."""
    texts = ["hello", "Grüße", "日本語の文章", "From here", ".", "=", "--b", "a" * 1200, "ß" * 700, "x  ", "=?utf-8?B?w6Q=?=", "🙂"]
    kind = r.random() if depth < 3 else 0
    if kind < 0.6:
        text = "\r\n".join(" ".join(r.choices(texts, k=r.randrange(9))) for _ in range(r.randrange(1, 9)))
        charset = r.choice(["utf-8", "utf-8", "iso-8859-1"])
        name = r.choice(["", 'Content-Disposition: attachment; filename="Übersicht.txt"\r\n'])
        return f"Content-Type: text/plain; charset={charset}\r\n{name}\r\n".encode() + text.encode(charset, "replace")
    if kind < 0.75:
        return b"Content-Type: message/rfc822\r\n\r\n" + random_message(r, depth + 1)
    boundary = r.choice(["b", "=_x", "a b", "'()+_,-./:=?"]) + str(depth)
    parts = b"".join(b"--%s\r\n%s\r\n" % (boundary.encode(), random_part(r, depth + 1)) for _ in range(r.randrange(1, 4)))
    end = r.choice(["", f"--{boundary}--", f"--{boundary}--\r\n", f"--{boundary}--\r\nbehind it"]).encode()
    return f'Content-Type: multipart/mixed; boundary="{boundary}"\r\n\r\n'.encode() + parts + end


def random_message(r, depth=0):
    subject = " ".join(r.choices(["Grüße", "hello", "Re:", "(x)", "日本語", "a,b", '"q"', "ä" * 60, "=?utf-8?Q?=C3=A4?="], k=r.randrange(1, 14)))
    return f"From: Ann <a@x.example>\r\nTo: Bob <b@x.example>\r\nSubject: {subject}\r\n".encode() + random_part(r, depth)


def test_random_messages(box):
    """Other programs read random messages the same as before their conversion."""
    def texts(content):
        parts = list(email.message_from_bytes(content, policy=email.policy.default).walk())
        return [(p.get_content_type(), (p.get_filename() or "").encode("utf-8", "surrogateescape"), p["Subject"] and str(p["Subject"]).split(),
                 None if p.is_multipart() else p.get_payload(decode=True).replace(b"\r\n", b"\n").rstrip(b"\n")) for p in parts]

    messages = [random_message(random.Random(seed)) + b"\r\n" for seed in range(40)]
    with box.smtp() as c:
        for i, m in enumerate(messages):
            c.envelope("s@src.example", f"random{i}@old.example")
            assert c.data(m) == 250
    for i, m in enumerate(messages):
        got = box.hosts_of["old"].one(f"random{i}@old.example").content
        assert got.isascii() and max(map(len, got.split(b"\r\n"))) <= 998
        assert texts(got) == texts(m), f"message {i}"


def test_mailbox_servers_keep_the_header(box):
    content = MESSAGES["text"].encode()
    assert deliver(box, "boxes", content, " BODY=8BITMIME SMTPUTF8").content.endswith(content)


def test_header_alone(box):
    """The host has 8BITMIME but not SMTPUTF8, so only the header is converted."""
    content = MESSAGES["text"].encode()
    t = deliver(box, "half", content, " BODY=8BITMIME SMTPUTF8")
    assert t.header.isascii() and t.body == content.split(b"\r\n\r\n", 1)[1] and read(t.content) == read(content)


@pytest.mark.parametrize("lines", [1, 5000], ids=["small", "in chunks"])
def test_domains(box, lines):
    """RFC 5890: every domain has a form in ASCII."""
    content = mail(body="hello\r\n" * lines, sender="info@bücher.example", to="ann@münchen.example", extra="Reply-To: Bücher <x@bücher.example>\r\n")
    t = deliver(box, "old", content, " SMTPUTF8", "info@bücher.example", f"ann{lines}@münchen.example")
    assert t.sender == "info@xn--bcher-kva.example"
    assert b"From: <info@xn--bcher-kva.example>\r\nTo: <ann@xn--mnchen-3ya.example>\r\n" in t.content
    assert b" <x@xn--bcher-kva.example>\r\n" in t.content
    verified_by_dkimpy(box.keys, t.content, 1)


@pytest.mark.parametrize("lines", [1, 5000], ids=["small", "in chunks"])
def test_no_other_form(box, lines):
    """RFC 6531 3.2: a local part that is not ASCII has no other form. The sender gets a report."""
    with box.smtp() as c:
        c.expect(f"MAIL FROM:<back{lines}@src.example> SMTPUTF8", 250)
        c.expect("RCPT TO:<r@old.example>", 250)
        assert c.data(mail(to="jörg@x.example", body="hello\r\n" * lines * 3)) == 250
    assert b"5.6.7" in box.sink.one(f"back{lines}@src.example").content


@pytest.mark.parametrize("ret", ["FULL", "HDRS"])
def test_reports_are_converted_too(box, ret):
    """RFC 6533 4.5: a report contains the original, and the sender's host may lack the extensions too."""
    with box.smtp() as c:
        c.expect(f"MAIL FROM:<{ret}@bücher.example> BODY=8BITMIME SMTPUTF8 RET={ret}".encode(), 250)
        c.expect("RCPT TO:<jörg@old.example>".encode(), 250)
        assert c.data(MESSAGES["text"].encode()) == 250
    report = box.hosts_of["old"].one(f"{ret}@xn--bcher-kva.example").content
    assert report.isascii() and b"5.6.7" in report
    assert b"\r\nSubject: Re: =?utf-8?B?R3LDvMOfZQ==?= an alle\r\n" in report
