"""Whose mail it is: tenant, class, campaign and pool from listeners, logins, tokens, HTTP requests and header fields, which do not leave."""
import email
import json
import os

import pytest

from harness.box import Box
from harness.cli import Cli
from harness.ports import free_port
from harness.smtp import Smtp
from harness.users import add, plain
from harness.inject import Api, new_token
from harness.sendmail import Family

SECRET = "a-long-secret"
HELD = "held.example"
FIELDS = b"X-Tenant: acme\r\nX-Class: bulk\r\nx-job: spring\r\nX-Virtual-MTA: news\r\nSubject: x\r\n\r\nx\r\n"


@pytest.fixture(scope="module")
def box():
    b = Box("marks")
    users, tokens, http, inbound = os.path.join(b.dir, "users"), os.path.join(b.dir, "tokens"), free_port(), free_port()
    for login in ("free", "shop", "relay"):
        add(b, users, login, SECRET)
    b.tokens = {"free": new_token(b, "free"), "shop": new_token(b, "shop", "retail", "class=bulk campaign=daily pool=news"),
                "pools": new_token(b, "pools", "retail", "may_set=pool")}
    b.start(config={
        "ingress": {
            "listeners": [{"name": "main", "address": f"127.0.0.1:{b.listen_port}", "auth": "optional", "auth_in_clear": True},
                          {"name": "in", "address": f"127.0.0.1:{inbound}", "trusted_networks": [], "tenant": "inbound", "class": "transactional"}],
            "auth": {"users": users, "logins": [{"login": "shop", "tenant": "retail", "class": "bulk", "pool": "news"},
                                                {"login": "relay", "tenant": "house", "may_set": ["tenant", "pool"]}]},
            "http": {"address": f"127.0.0.1:{http}", "tokens": tokens},
        },
        "sources": [{"name": "s1", "ipv4": "127.0.8.11"}, {"name": "s2", "ipv4": "127.0.8.12"}],
        "pools": [{"name": "default", "sources": ["s1"]}, {"name": "news", "sources": ["s2"]}],
    })
    b.http, b.inbound = http, inbound
    Cli(b).ok("dest", "suspend", HELD)
    yield b
    b.close()


def marks(box, id_):
    m = json.loads(Cli(box).ok("msg", "show", id_, "-o", "json"))
    return m["tenant"], m["class"], m["campaign"], m["pool"]


def send(box, content, login=None, to="a@" + HELD):
    with box.smtp() as c:
        if login:
            assert c.cmd(f"AUTH PLAIN {plain(login, SECRET)}").code == 235
        id_ = c.message("s@src.example", to, content)
        c.cmd("QUIT")
        return id_


def passed_over(box, id_, n):
    return {e["mark"]: e["why"] for e in box.log("ingress").wait("mark_passed_over", n, id=id_)}


def test_the_header_names_them_and_stays_here(box):
    id_ = send(box, FIELDS, to="gone@dest.example")
    t = box.sink.one("gone@dest.example")
    got = email.message_from_bytes(t.content)
    assert not [k for k in got.keys() if k.lower().startswith("x-")] and got["Subject"] == "x"
    assert t.session.peer[0] == "127.0.8.12"
    for role, event in (("ingress", "accepted"), ("deliverer", "delivery")):
        e = box.log(role).wait(event, id=id_)[0]
        assert (e["tenant"], e["class"], e["campaign"]) == ("acme", "bulk", "spring")


def test_the_most_specific_counts(box):
    assert marks(box, send(box, b"Subject: x\r\n\r\nx\r\n")) == ("default", "normal", "", "default")
    assert marks(box, send(box, FIELDS)) == ("acme", "bulk", "spring", "news")
    assert marks(box, send(box, b"Subject: x\r\n\r\nx\r\n", "shop")) == ("retail", "bulk", "", "news")
    assert marks(box, send(box, b"X-Class: transactional\r\nX-Job: j\r\n\r\nx\r\n", "shop")) == ("retail", "transactional", "j", "news")


def test_a_login_keeps_its_tenant(box):
    id_ = send(box, b"X-Tenant: other\r\nX-Pool: default\r\n\r\nx\r\n", "shop")
    assert marks(box, id_) == ("retail", "bulk", "", "news")
    assert passed_over(box, id_, 2) == {"tenant": "the client may not name it (may_set)", "pool": "the client may not name it (may_set)"}
    assert marks(box, send(box, FIELDS, "relay")) == ("acme", "normal", "", "news")
    assert marks(box, send(box, FIELDS, "free")) == ("acme", "bulk", "spring", "default")


def test_what_nobody_knows_loses_no_mail(box):
    id_ = send(box, b"X-Class: urgent\r\nX-Virtual-MTA: vmta1\r\nX-Job: " + b"j" * 10000 + b"\r\n\r\nx\r\n")
    assert marks(box, id_) == ("default", "normal", "", "default")
    assert set(passed_over(box, id_, 3)) == {"class", "pool", "campaign"}


def test_strangers_name_nothing(box):
    """Their mail passes unchanged, because their signatures may cover the fields."""
    box.dns.mx("ours.example", (10, "mx.dest.example", "127.0.0.2"))
    with Smtp(("127.0.0.1", box.inbound)) as c:
        id_ = c.message("s@src.example", "u@ours.example", FIELDS)
    assert FIELDS in box.sink.one("u@ours.example").content
    e = box.log("ingress").wait("accepted", id=id_)[0]
    assert (e["tenant"], e["class"], e.get("campaign")) == ("inbound", "transactional", None)


def test_names_are_text_everywhere(box):
    """Control characters and UTF-8, as they are and in encoded words, and a thousand fields."""
    id_ = send(box, b"X-Tenant: caf\xc3\xa9\x1b[31m\r\nX-Job: =?utf-8?q?a=0D=0Ab_=1F=C3=A4?=\r\n" + b"X-Tenant: t\r\n" * 1000 + b"\r\nx\r\n")
    assert marks(box, id_) == ("café?[31m", "normal", "a??b ?ä", "default")
    shown = Cli(box).ok("msg", "show", id_)
    assert "café?[31m" in shown and "a??b ?ä" in shown
    assert b"X-Tenant" not in Cli(box).ok("msg", "cat", id_).encode()


def test_a_header_of_a_megabyte(box):
    """Longer than what the queue takes at once: the fields are taken out all the same."""
    filler = b"".join(b"X-Filler-%05d: " % i + b"f" * 980 + b"\r\n" for i in range(1050))
    content = b"X-Tenant: first\r\n" + filler + b"X-Job: last\r\n X-Tenant: no field\r\n\r\nx\r\n"
    id_ = send(box, content, to="long@dest.example")
    got = box.sink.one("long@dest.example", timeout=60).content
    assert b"X-Tenant" not in got and b"X-Job" not in got and got.endswith(filler + b"\r\nx\r\n")
    e = box.log("ingress").wait("accepted", id=id_)[0]
    assert (e["tenant"], e["campaign"]) == ("first", "last X-Tenant: no field")


def test_http(box):
    def post(token, query="", kind="application/json", **more):
        body = {"from": "s@src.example", "to": "a@" + HELD, "text": "x", **more}
        return Api(box.http, box.tokens[token]).post(body if kind == "application/json" else more["raw"], kind, query)[:2]

    def stored(answer):
        assert answer[0] == 200, answer
        return marks(box, answer[1]["messages"][0]["id"])

    def refused(answer):
        assert answer[0] == 422, answer
        return answer[1]["error"]["message"]

    assert stored(post("free", tenant="acme", campaign="c")) == ("acme", "normal", "c", "default")
    assert stored(post("free", headers={"X-Tenant": "acme", "X-Job": "ä", "X-Mine": "m"})) == ("acme", "normal", "ä", "default")
    assert stored(post("shop")) == ("retail", "bulk", "daily", "news")
    assert stored(post("shop", campaign="c", **{"class": "transactional"})) == ("retail", "transactional", "c", "news")
    assert stored(post("pools", pool="news")) == ("retail", "normal", "", "news")
    assert "may not name it" in refused(post("shop", pool="default")) and "may not name it" in refused(post("shop", tenant="x"))
    assert "no such pool" in refused(post("pools", pool="nes"))
    assert "100 octets" in refused(post("free", campaign="c" * 101))
    raw = {"kind": "message/rfc822", "raw": b"From: s@src.example\r\nX-Class: transactional\r\nX-Campaign: h\r\n\r\nx\r\n"}
    query = f"?from=s@src.example&to=a@{HELD}"
    assert stored(post("free", query, **raw)) == ("default", "transactional", "h", "default")
    assert stored(post("free", query + "&campaign=q&class=bulk", **raw)) == ("default", "bulk", "q", "default")
    id_ = post("free", query, **raw)[1]["messages"][0]["id"]
    assert "X-Campaign" not in Cli(box).ok("msg", "cat", id_)


def test_sendmail(box):
    Family(box).ok("sendmail", "-f", "s@src.example", "a@" + HELD, text="X-Campaign: cron\nX-Pool: news\nSubject: by a program\n\nx\n")
    m = [m for m in box.messages(domain=HELD) if m["campaign"] == "cron"]
    assert len(m) == 1 and m[0]["pool"] == "news"


def test_explain(box):
    cli = Cli(box)
    shown = cli.ok("explain", "--to", "a@dest.example", "--login", "shop")
    rows = {line.split()[0]: line for line in shown.splitlines()}
    assert "retail" in rows["tenant"] and "ingress.auth.logins[].tenant" in rows["tenant"] and "bulk" in rows["class"]
    assert "news" in rows["pool"] and "s2" in rows["source"]
    shown = cli.ok("explain", "--to", "u@ours.example", "--client", "192.0.2.1", "--listener", "in")
    assert "tenant inbound, class transactional" in shown
