"""Metadata and tags in events, the unsubscribe link in the body, and the lifetime of a request."""

import base64
import csv
import email
import email.policy
import json
import pathlib
import quopri
import re
import time
import urllib.parse

import pytest

from harness import clock, receivers
from harness.box import MX, Box
from harness.cli import Cli
from harness.contents import newsletter
from harness.dkim_keys import Keys, verified_by_dkimpy
from harness.feedback import CLICK, SECRET, STRANGER, complaint, events, status, web
from harness.inject import Api, new_token, simple
from harness.ports import free_port
from harness.smtp import mail
from harness.wait import wait_until

URL = "https://u.ours.example/leave"
DATA = {"order": 1001, "total": 19.99, "note": 'Jörg;=1+1,  "hidden"\n', "cart": [{"paid": True}, None]}
OLD_CSV = b"type,reason\r\nd,\r\n"


@pytest.fixture(scope="module")
def b():
    b, http = Box("sender_data"), free_port()
    b.keys, b.app, b.web, b.hook = Keys(b), Api(http, new_token(b, "app")), free_port(), receivers.Webhook()
    b.keys.new("s", type_="ed25519")
    b.dns.mx("ours.example", (10, "mx.dest.example", MX))
    b.sink.rules["rcpt"] = lambda _, to: {"gone": "550 5.1.1 no such user", "later": "450 4.2.1 try again"}.get(
        to.split(".")[0]
    )
    b.old = b.new_sink(host=b.host(), extensions=["PIPELINING"])
    b.folder = pathlib.Path(b.dir, "accounts")
    b.folder.mkdir()
    (b.folder / "books.csv").write_bytes(OLD_CSV)
    config = {
        **b.keys.config(),
        "queue": {"retry": ["1h"], "shards": 1},
        "routes": [{"domain": "old.example", "via": f"[{b.old.host}]:{b.old.port}"}],
        "ingress": {
            "threads": 1,
            "http": {"address": f"127.0.0.1:{http}", "tokens": b.dir + "/tokens"},
        },
        "feedback": {
            "keys": [{"secret": SECRET}],
            "verp": {"classes": ["bulk"], "domain": "bounces.src.example"},
            "unsubscribe": {"url": URL, "address": f"127.0.0.1:{b.web}"},
        },
        "events": {
            "consumers": [
                {
                    "name": "books",
                    "type": "file",
                    "file": {"directory": str(b.folder), "format": "csv", "compress": False},
                },
                {"name": "hook", "type": "webhook", "webhook": {"url": b.hook.url, "secret": receivers.SECRET}},
            ]
        },
    }
    try:
        b.start(config=config)
        yield b
    finally:
        b.hook.close()
        b.close()


def data_in(b, kind, to):
    e = wait_until(lambda: events(b, kind, recipient=to), 60, f"{kind} for {to}")[0]
    return e.get("metadata"), e.get("tags")


def link_of(t):
    return re.search(rb"(?m)^List-Unsubscribe: <(.*)>\r$", t.header)[1].decode()


def texts_of(b, t):
    """The decoded parts of a message whose signature is valid."""
    verified_by_dkimpy(b.keys, t.content, 1)
    message = email.message_from_bytes(t.content, policy=email.policy.default)
    return [p.get_payload(decode=True).decode() for p in message.walk() if not p.is_multipart()]


def test_every_event_has_the_data(b, fresh):
    to, gone, later = fresh, "gone." + fresh, "later." + fresh
    recipients = [{"to": a, "metadata": {"user": a}, "tags": ["own"]} for a in (to, gone, later)]
    request = {
        "metadata": {**DATA, "user": "replaced"},
        "tags": ["hidden"],
        "class": "bulk",
        "lifetime": "6s",
        "notify": "never",
    }
    b.app.ok(simple(None, recipients=recipients, **request))
    expiry = time.monotonic() + 6
    t = b.sink.one(to)
    assert b"hidden" not in t.content
    b.submit(t.sender, status(to, "failed", "5.1.1"), sender="", source=STRANGER)
    b.submit(t.sender, complaint(t.content), sender="", source=STRANGER)
    assert web(b.web, "POST", link_of(t).removeprefix("https://u.ours.example"), CLICK)[0] == 200
    data_in(b, "deferred", later)  # an attempt that ends after the lifetime makes no such event
    clock.advance(expiry - time.monotonic())
    kinds = {"bounced": gone, "deferred": later, "expired": later}
    kinds |= dict.fromkeys(("accepted", "delivered", "bounced_later", "complained", "unsubscribed"), to)

    def rows():
        with open(b.folder / "books.csv", encoding="utf-8", newline="") as f:
            return [r for r in csv.DictReader(f) if r.get("tags")]

    for kind, address in kinds.items():
        want = ({**DATA, "user": address}, ["hidden", "own"])
        assert data_in(b, kind, address) == want, kind
        e = wait_until(
            lambda k=kind, a=address: [e for e in b.hook.events() if (e["event"], e.get("recipient")) == (k, a)], 60
        )[0]
        assert (e["metadata"], e["tags"]) == want
        row = wait_until(lambda k=kind, a=address: [r for r in rows() if (r["event"], r["rcpt"]) == (k, a)], 60)[0]
        assert (json.loads(row["metadata"]), row["tags"].split(",")) == want
    assert [pathlib.Path(p).read_bytes() for p in receivers.closed_files(b.folder, "books")] == [OLD_CSV]


def test_a_stream(b, fresh):
    head = simple(None, metadata={"mailing": "x" * 11000})
    lines = [
        {"to": fresh, "metadata": {"n": 1}},
        {"to": fresh, "metadata": {"n": "x" * 2000}},
        {"to": fresh, "tags": "one"},
    ]
    code, answer, _ = b.app.stream([head, *lines])
    assert (code, [m.get("field") for m in answer["messages"]]) == (200, [None, "metadata", "tags"])
    assert data_in(b, "delivered", fresh) == ({"mailing": "x" * 11000, "n": 1}, None)


def test_header_fields(b, fresh):
    large = {**DATA, "more": ["some words"] * 200}
    folded = json.dumps(large, indent=0).replace("\n", "\r\n ")
    fields = f"X-Postrider-Metadata: {folded}\r\nX-Postrider-Tags: hidden, two\r\nX-Postrider-Unsubscribe: %leave%\r\n"
    content = mail(body="%leave%\r\n", extra=fields)
    b.submit("smtp." + fresh, content)
    b.app.ok(content, kind="message/rfc822", query=f"?from=s@src.example&to=raw.{fresh}")
    for to in ("smtp." + fresh, "raw." + fresh):
        t = b.sink.one(to)
        assert b"X-Postrider" not in t.header.replace(b"X-Postrider-Recipient", b"")
        assert texts_of(b, t) == [link_of(t) + "\r\n"]
        assert data_in(b, "delivered", to) == (large, ["hidden", "two"])
    query = urllib.parse.urlencode({"from": "", "to": fresh, "metadata": '{"by":"query"}', "tags": "a,b"})
    b.app.ok(content, kind="message/rfc822", query="?" + query)
    assert data_in(b, "delivered", fresh) == ({"by": "query"}, ["a", "b"])

    b.submit("ann@ours.example", content, source=STRANGER)
    assert b.sink.one("ann@ours.example").content.endswith(content) and data_in(b, "delivered", "ann@ours.example") == (
        None,
        None,
    )
    with b.smtp() as c:
        c.envelope("s@src.example", [fresh])
        assert c.data(mail(extra="X-Postrider-Metadata: {order=1\r\n")).text.startswith(
            "5.6.0 Metadata must be a JSON object"
        )
    b.submit("own-" + fresh, mail(extra="X-Postrider-Metadata: order=17\r\n"))
    assert b"X-Postrider-Metadata: order=17\r\n" in b.sink.one("own-" + fresh).content


def test_queued_mail_shows_its_data(b, fresh):
    def lifetime_ms(lifetime):
        id_ = b.app.ok(simple("later." + fresh, metadata={"order": 7}, tags=["a"], lifetime=lifetime))["messages"][0][
            "id"
        ]
        assert '{"order": 7}' in Cli(b).ok("msg", "show", id_)
        m = b.api.get(f"/api/v1/messages/{id_}")
        assert (m["metadata"], m["tags"]) == ({"order": 7}, ["a"])
        return m["expiry_ms"] - m["arrival_ms"]

    assert round(lifetime_ms(7200) / 3600e3) == 2 and round(lifetime_ms("30d") / 3600e3) == 5 * 24


@pytest.mark.parametrize("lines", [1, 12000], ids=["small", "in chunks"])
def test_link_in_each_encoding(b, fresh, lines):
    """One recipient's host lacks 8BITMIME, so the text is converted as well."""
    text = "Grüße " * 12 + "<a href='%leave%'>%leave%</a>\r\n"
    parts = [
        ("text/plain", "8bit", text.encode()),
        ("text/html", "quoted-printable", quopri.encodestring(text.encode())),
        ("text/html", "base64", base64.encodebytes(text.encode()).replace(b"\n", b"\r\n")),
        ("application/pdf", "7bit", b"%leave% stays in a file\r\n" * lines),
    ]
    body = "".join(
        f"--b\r\nContent-Type: {t}; charset=utf-8\r\nContent-Transfer-Encoding: {e}\r\n\r\n{p.decode()}\r\n"
        for t, e, p in parts
    )
    fields = "X-Postrider-Unsubscribe: %leave%\r\nMIME-Version: 1.0\r\nContent-Type: multipart/mixed; boundary=b\r\n"
    old = fresh.replace("@dest", "@old")
    b.submit([fresh, "two." + fresh, old], mail(body=body + "--b--\r\n", extra=fields), params=" BODY=8BITMIME")
    sent = [b.sink.one(fresh), b.sink.one("two." + fresh), b.old.one(old)]
    assert len({link_of(t) for t in sent}) == 3
    for t in sent:
        assert texts_of(b, t) == [text.replace("%leave%", link_of(t))] * 3 + [parts[3][2].decode()]


def test_a_mailing_with_links_is_stored_as_differences(b):
    def differences():
        return b.admin("ingress").metrics().sum("postrider_ingress_compression_chunks_total", result="difference")

    text = newsletter("links", 0, 9000).replace("\r\n", "\n")
    head = simple(
        None, text=text + "{{name}}: {{unsubscribe_url}}", html='<a href="{{ unsubscribe_url }}">{{name}}</a>'
    )
    before, sent = differences(), []

    def send_more():
        names = [f"reader{len(sent) + i}" for i in range(5)]
        assert (
            b.app.stream([head, *({"to": n + "@dest.example", "substitutions": {"name": n}} for n in names)])[0] == 200
        )
        sent.extend(names)
        return differences() > before

    wait_until(send_more, 60)
    for name in sent[-5:]:
        t = b.sink.one(name + "@dest.example")
        plain, html = texts_of(b, t)
        assert (
            plain.rstrip().endswith(f"{name}: {link_of(t)}") and html.rstrip() == f'<a href="{link_of(t)}">{name}</a>'
        )
