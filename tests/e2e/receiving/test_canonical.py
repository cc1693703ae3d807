"""The ingress rewrites addresses in the header of submitted mail before it is queued and signed."""
import os
import sqlite3

import pytest

from harness.box import Background, Box
from harness.cli import Cli
from harness.ports import free_port
from harness.smtp import mail
from harness.wait import wait_until
from harness.dkim_keys import Keys, verified_by_dkimpy
from harness.inject import Api, new_token

PORT = free_port()
LONG = ("x" * 76 + "\r\n") * 5000  # in chunks
CC = "Cc: \"joe@host1.src.example\" <Old@Dest.example>, joe@host2.src.example\r\n"


@pytest.fixture(scope="module")
def box():
    b = Box("canonical")
    b.keys = Keys(b)
    b.keys.new("r1")
    b.db = os.path.join(b.open_dir, "moved")
    with sqlite3.connect(b.db) as db:
        db.execute("CREATE TABLE moved(old TEXT PRIMARY KEY, new TEXT)")
        db.execute("INSERT INTO moved VALUES('old@dest.example', 'new@dest.example')")
    b.token = new_token(b, "shop")
    b.start(config={
        **b.keys.config(),
        "ingress": {"http": {"address": f"127.0.0.1:{PORT}", "tokens": os.path.join(b.dir, "tokens")},
                    "relay_domains": ["dest.example"]},
        "tables": [{"name": "hosts", "type": "pcre", "entries": [r"/^(.*)@[a-z0-9]+\.src\.example$/ $1@src.example"]},
                   {"name": "moved", "type": "sqlite", "file": b.db, "cache": {"ttl": 0, "negative_ttl": 0},
                    "query": "SELECT new FROM moved WHERE old = :key"}],
        "rewrite": {"masquerade_domains": ["lab.mask.example", "mask.example"], "masquerade_exceptions": ["root"], "sender_canonical": ["hosts"], "recipient_canonical": ["moved"],
                    "canonical_classes": ["envelope_sender", "header_sender", "header_recipient"]},
    })
    yield b
    b.close()


def got(box, subject):
    wait_until(lambda: [t for t in box.sink.all() if subject.encode() in t.header], 30, f"{subject} arrives")
    return [t for t in box.sink.all() if subject.encode() in t.header][0]


def send(box, subject, body="hello\r\n", **kw):
    box.submit("old@dest.example", mail(subject, body, "joe@host1.src.example", "old@dest.example", extra=CC), "joe@host1.src.example", **kw)
    return got(box, subject)


@pytest.mark.parametrize("body", ["hello\r\n", LONG], ids=["small", "in chunks"])
def test_envelope_and_header(box, body):
    t = send(box, f"canonical-{len(body)}", body)
    assert (t.sender, t.rcpts) == ("joe@src.example", ["old@dest.example"])  # recipients of the envelope are no class here
    assert b"From: <joe@src.example>\r\nTo: <new@dest.example>\r\n" in t.header
    assert b'Cc: "joe@host1.src.example" <new@dest.example>, joe@host2.src.example\r\n' in t.header  # hosts is for senders
    assert t.body == body.encode()
    verified_by_dkimpy(box.keys, t.content, 1)


def test_longer_names(box):
    """A line that was short enough is folded between two addresses."""
    new = "a-much-longer-name-than-before@dest.example"
    with sqlite3.connect(box.db) as db:
        db.execute("INSERT INTO moved VALUES('o@dest.example', ?)", (new,))
    box.submit("fold@dest.example", mail("canonical-fold", to=">, <".join(["o@dest.example"] * 40)))
    header = got(box, "canonical-fold").header
    assert max(map(len, header.split(b"\r\n"))) <= 998 and header.count(f"<{new}>".encode()) == 40


def test_expand_shows_it(box):
    """The command shows for a header address what the ingress makes of it; aliases do not apply there."""
    expand = lambda *args: Cli(box).ok("table", "expand", "--header", "-o", "name", *args).strip()
    assert expand("old@dest.example") == "new@dest.example"
    assert expand("--from", "joe@host1.src.example") == "joe@src.example"
    assert [s["stage"] for s in Cli(box).json("table", "expand", "--header", "old@dest.example")["steps"]] == ["recipient_canonical"]


def test_masquerade(box):
    """Names of hosts disappear from the envelope sender and from all addresses in the header, but not from recipients."""
    header = mail("masked", sender="ann@pc.mask.example", to="old@dest.example", extra="Cc: root@pc.mask.example, bob@x.lab.mask.example\r\n")
    box.submit("old@dest.example", header, "ann@pc.mask.example")
    t = got(box, "masked")
    assert t.sender == "ann@mask.example" and b"From: <ann@mask.example>\r\n" in t.header
    assert b"Cc: root@pc.mask.example, bob@lab.mask.example\r\n" in t.header
    steps = Cli(box).json("table", "expand", "--from", "ann@pc.mask.example")["steps"]
    assert [s["stage"] for s in steps] == ["masquerade_domains"]


def test_by_http(box):
    Api(PORT, box.token).ok({"from": "joe@host1.src.example", "to": ["old@dest.example"], "subject": "canonical-http", "text": "hello"})
    t = got(box, "canonical-http")
    assert b"\r\nFrom: joe@src.example\r\nTo: new@dest.example\r\n" in t.header


def test_others_stay(box):
    """The header of a client that may not relay is not changed."""
    t = send(box, "canonical-stranger", source="127.0.0.9")
    assert t.sender == "joe@src.example"
    assert b"From: <joe@host1.src.example>\r\nTo: <old@dest.example>\r\n" in t.header


def reply_to(box, content):
    with box.smtp() as c:
        for command, code in (("MAIL FROM:<a@src.example>", 250), ("RCPT TO:<x@dest.example>", 250), ("DATA", 354)):
            assert c.cmd(command) == code
        c.send(content + b".\r\n")
        return c.reply()


@pytest.mark.parametrize("body", ["hello\r\n", LONG], ids=["small", "in chunks"])
def test_a_table_that_is_down_puts_off(box, body):
    """If a table fails, the mail is refused for now, even if the queue already has a part of it: no wrong address may be sent."""
    db = sqlite3.connect(box.db, isolation_level=None)
    db.execute("BEGIN EXCLUSIVE")
    try:
        client = Background(reply_to, box, mail("canonical-down", body))
        wait_until(lambda: not client.thread.is_alive(), 60, "the lookup times out", advance=True)
        r = client.result()
        assert r == 451 and r.enhanced == "4.3.0", r
    finally:
        db.execute("ROLLBACK")
        db.close()
    assert reply_to(box, mail("canonical-up", body)) == 250
    wait_until(lambda: box.log("ingress").events("rewrite_failed", where="header"), 10, "it is in the log")


def test_a_header_that_does_not_fit(box):
    r = reply_to(box, mail("canonical-large", LONG, extra="".join(f"X-Field-{n}: {'v' * 900}\r\n" for n in range(300))))
    assert r == 552 and r.enhanced == "5.3.4", r
