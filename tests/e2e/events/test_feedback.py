"""What comes back after delivery: bounces of a real Postfix to signed return paths, complaints, and one-click unsubscribes."""
import base64
import json
import re
import signal
import ssl

import dkim
import pytest

from harness import tls
from harness.box import MX, Box
from harness.cli import Cli
from harness.ports import free_port
from harness.postfix import Postfix
from harness.smtp import Smtp, mail
from harness.wait import wait_until
from harness.content_filter import Filter
from harness.inject import Api, new_token
from harness.sendmail import Family
from harness.feedback import CLICK, OLD_SECRET, SECRET, STRANGER, complaint, events, return_path, status, web

FBL, URL, BULK = "fbl@loops.example", "https://u.ours.example/leave", "X-Class: bulk\r\n"


@pytest.fixture(scope="module")
def b():
    b = Box("feedback")
    b.write_config()
    b.key = Cli(b).json("dkim", "new", "--domain", "src.example", "--selector", "s", "--type", "rsa")
    b.web, http_port = free_port(), free_port()
    b.app = Api(http_port, new_token(b, "app"))
    b.dns.mx("ours.example", (10, "mx.dest.example", MX))
    b.put_off = {}

    def on_rcpt(session, to):
        if to.startswith("later") and to not in b.put_off:
            b.put_off[to] = [c for c in session.commands if c.startswith("MAIL")][-1]
            return "450 4.2.1 try again"
        return {"gone": "550 5.1.1 no such user", "stale": "550 4.4.7 too old", "ruled": "451 4.4.7 given up"}.get(re.split("[.@]", to)[0])

    b.sink.rules["rcpt"] = on_rcpt
    b.postfix_port = free_port()
    try:
        b.start(config={
            "ingress": {"timeouts": {"commit": "5s"}, "sender_faults": {"unsubscribe": "refuse"}, "own_recipients": ["users"],
                        "http": {"address": f"127.0.0.1:{http_port}", "tokens": b.dir + "/tokens"}},
            "tables": [{"name": "aliases", "type": "inline", "entries": ["postmaster@ours.example desk@dest.example", f"abuse@ours.example {FBL}"]},
                       {"name": "users", "type": "inline", "entries": ["ann@ours.example x"]}],
            "replies": [{"name": "final", "match": "given up", "about": "recipient", "then": "bounce", "sample": "451 4.4.7 given up"}],
            "rewrite": {"virtual_aliases": ["aliases"]},
            "routes": [{"domain": "far.example", "via": f"[127.0.0.1]:{b.postfix_port}"}],
            "dkim": {"headers": ["Message-ID"], "keys": [{"domain": "src.example", "selector": "s", "key_file": b.key["file"]}]},
            "feedback": {"keys": [{"secret": SECRET}, {"secret": OLD_SECRET}],
                         "verp": {"classes": ["bulk"], "domain": "bounces.example", "via_relay": True},
                         "complaint_addresses": [FBL], "unsubscribe": {"url": URL, "address": f"127.0.0.1:{b.web}"}}})
        yield b
    finally:
        b.close()


def counted(b, result):
    return b.admin("ingress").metrics().sum("postrider_feedback_messages_total", result=result)


def sent(b, to, extra="", **kw):
    b.submit(to, mail(extra=BULK + extra, **kw))
    return b.sink.one(to)


def rcpt(b, address):
    with b.smtp(source=STRANGER) as c:
        c.expect("MAIL FROM:<>", 250)
        return c.cmd(f"RCPT TO:<{address}>")


def come_back(b, to, content, sender=""):
    b.submit(to, content, sender=sender, source=STRANGER)


def forwarded(b, word):
    return [t for t in b.sink.all("desk@dest.example") if word.encode() in t.content]


# ---- the envelope

def test_events_name_message_and_list(b, fresh):
    b.submit(fresh, mail("by smtp", "line\r\n" * 100000, extra="List-Id: News\r\n <News.Src.Example>\r\n"))
    e, = events(b, "accepted", recipient=fresh)
    assert (e["message_id"], e["list"]) == ("by.smtp@src.example", "news.src.example")
    b.app.ok({"from": "s@src.example", "to": "http." + fresh, "text": "x", "list": "Offers"})
    e, = events(b, "accepted", recipient="http." + fresh)
    assert e["list"] == "offers" and f"Message-ID: <{e['message_id']}>".encode() in b.sink.one("http." + fresh).header
    b.app.ok(mail(extra="List-Id: <other>\r\n"), kind="message/rfc822", query=f"?from=s@src.example&to=raw.{fresh}&list=raw")
    assert events(b, "accepted", recipient="raw." + fresh)[0]["list"] == "raw"
    Family(b).ok("sendmail", "-f", "s@src.example", "local." + fresh, text="List-Id: <local>\n\nhello\n")
    header = b.sink.one("local." + fresh).header
    e, = events(b, "accepted", recipient="local." + fresh)
    assert e["list"] == "local" and f"<{e['message_id']}>".encode() in header
    assert b.app.post({"from": "s@src.example", "to": fresh, "text": "x", "list": "two words"})[0] == 422


# ---- return paths

def test_postfix_bounces_later(b, request):
    postfix = Postfix((MX, b.smtp_port), "", "", "unused", port=b.postfix_port, extra=f"""
mynetworks = 127.0.0.0/8
smtpd_relay_restrictions = permit_mynetworks reject
smtpd_sasl_auth_enable = no
smtpd_tls_security_level = none
smtp_bind_address = {STRANGER}
transport_maps = inline:{{bounces.example=smtp:[127.0.0.1]:{b.listen_port}}}
""")
    request.addfinalizer(postfix.close)
    id_ = b.submit(["here@far.example", "gone@far.example", "there@far.example"], mail(extra=BULK + "X-Campaign: may\r\n"))
    e, = wait_until(lambda: events(b, "bounced_later", id=id_), 60, postfix.log)
    assert (e["recipient"], e["sender"], e["campaign"], e["enhanced"]) == ("gone@far.example", "sender@src.example", "may", "5.1.1")
    assert "no such user" in e["reply"] and events(b, "delivered", id=id_, recipient="gone@far.example")
    paths = {b.sink.one(to).sender for to in ("here@far.example", "there@far.example")}
    assert len(paths) == 2 and all(re.fullmatch(r"bounce-[a-z2-7]{40}@bounces\.example", p) for p in paths)
    assert not b.sink.all("sender@src.example") and not forwarded(b, "gone@far.example")


def test_mail_that_keeps_its_sender(b, fresh):
    b.submit([fresh, "two." + fresh])
    t = b.sink.one(fresh)
    assert t.sender == "sender@src.example" and len(t.rcpts) == 2 and b"Unsubscribe" not in t.header and b"X-Postrider-Feedback" not in t.header
    b.submit("null." + fresh, mail(extra=BULK + "List-Unsubscribe: <https://x>\r\nList-Unsubscribe-Post: " + CLICK + "\r\n"), sender="")
    assert b.sink.one("null." + fresh).sender == ""


def test_each_attempt_has_the_same_return_path(b, fresh):
    b.submit("later." + fresh, mail(extra=BULK))
    wait_until(lambda: events(b, "deferred", recipient="later." + fresh))
    Cli(b).ok("queue", "flush")
    path = b.sink.one("later." + fresh).sender
    assert path.startswith("bounce-") and f"<{path}>" in b.put_off["later." + fresh]


def test_redirect_to_two(b, fresh):
    """Each gets a return path and a link. A later bounce is found by the address that the sender knows."""
    id_ = b.submit("later." + fresh, mail(extra=BULK))
    wait_until(lambda: events(b, "deferred", id=id_))
    b.submit([f"{i:060}@dest.example" for i in range(60)])  # the search for the message's first event ends in these
    cli = Cli(b)
    cli.ok("msg", "redirect", id_, "--to", f"one.{fresh},two.{fresh}")
    one, two = b.sink.one("one." + fresh), b.sink.one("two." + fresh)
    assert one.sender != two.sender and link(one) != link(two)
    come_back(b, two.sender, status("two." + fresh, "failed", "5.1.1"))
    assert [(e["recipient"], e["orcpt"]) for e in events(b, "bounced_later", id=id_)] == [("two." + fresh, "rfc822;later." + fresh)]
    assert [(m["state"], m["reply"]) for m in cli.json("msg", "find", "--recipient", "later." + fresh)["messages"]] == [("bounced_later", "5.1.1")]
    assert f"<two.{fresh}>: 5.1.1" in cli.ok("msg", "trace", id_)
    assert cli.run("events", "list", "--tenant", "").returncode == 2  # not the events of all tenants


def test_our_own_report_goes_to_the_real_sender(b, fresh):
    b.submit("gone." + fresh, mail(extra=BULK), sender="told@src.example")
    assert b.sink.one("told@src.example").sender == ""


def test_addresses_that_are_taken_and_refused(b):
    for address in (return_path(), return_path().upper(), return_path(OLD_SECRET), return_path(days_ago=29), return_path(domain="src.example"),
                    return_path(domain="ours.example"), "FBL@Loops.Example"):
        assert rcpt(b, address) == 250, address
    assert rcpt(b, return_path(days_ago=32)).text == "5.1.1 This return path has expired"
    for address in (return_path("guessed"), return_path().replace("@bounces", "@ours")):
        assert rcpt(b, address).text == "5.1.1 This return path is not valid"
    for address in (return_path().replace("@bounces", "@dest"), "ann@bounces.example", "other@loops.example"):
        assert rcpt(b, address).enhanced == "5.7.1", address
    assert (counted(b, "forged"), counted(b, "expired")) == (2, 1)


def test_what_is_no_bounce(b, fresh):
    path = sent(b, fresh).sender
    come_back(b, path, status(fresh, "delayed", "4.4.1"))
    come_back(b, path, status(fresh, "delivered", "2.0.0"))
    come_back(b, path, mail("Out of office", f"Back on Monday, {fresh}\r\n", extra="Auto-Submitted: auto-replied\r\n"))
    assert len(events(b, "replied", recipient=fresh)) == 1  # committed before the 250
    come_back(b, [path, "ann@ours.example"], mail("A question", f"Who are you? {fresh}\r\n"), sender="joe@dest.example")
    b.sink.one("ann@ours.example")
    t, = wait_until(lambda: forwarded(b, fresh))
    assert t.sender == "joe@dest.example" and b"Who are you?" in t.body and not events(b, "bounced_later", recipient=fresh)
    assert [counted(b, r) for r in ("delay", "success", "reply")] == [1, 1, 1] and not b.sink.all(path)


def test_large_mail(b, fresh):
    path, lines = sent(b, fresh).sender, (b"x" * 70 + b"\r\n") * 30000
    come_back(b, path, status("other@elsewhere.example", "failed", "5.2.2", b"Subject: x\r\n\r\n" + lines))
    assert [e["enhanced"] for e in events(b, "bounced_later", recipient=fresh)] == ["5.2.2"]
    come_back(b, path, mail(fresh, lines.decode()), sender="joe@dest.example")
    assert wait_until(lambda: forwarded(b, fresh))[0].body == lines


def test_report_for_a_forgotten_message(b, fresh):
    come_back(b, return_path(), status(fresh, "failed", "5.1.6"))
    e, = events(b, "bounced_later", enhanced="5.1.6")
    assert not {"recipient", "sender", "class"} & set(e) and e["reported_recipient"] == fresh


def test_a_dead_member_is_no_dead_list(b, fresh):
    return_path = sent(b, fresh).sender
    for address in ("member@elsewhere.example", fresh):
        come_back(b, return_path, status(address, "failed", "5.1.1"))
    assert [(e["failure"], e.get("reply"), e.get("orcpt")) for e in events(b, "bounced_later", recipient=fresh)] == [
        ("other", "(reported for member@elsewhere.example)", None), ("bad_mailbox", None, None)]


def test_only_its_own_link_names_a_forgotten_recipient(box):
    """Everybody has a valid return path, and may have got another's link in a forward."""
    box.start(config={"events": {"keep": "1s"}, "suppression": {"enabled": True},
                      "feedback": {"keys": [{"secret": SECRET}], "verp": {"classes": ["bulk"], "domain": "bounces.src.example"},
                                   "unsubscribe": {"url": URL, "address": f"127.0.0.1:{free_port()}"}}})
    box.submit(["ann@dest.example", "bob@dest.example"], mail(extra=BULK))
    ann, bob = box.sink.one("ann@dest.example"), box.sink.one("bob@dest.example")
    box.queue_empty()
    wait_until(lambda: not box.api.get("/api/v1/log")["events"], 60)
    box.write_config({"events": {"keep": "1h"}})
    box.processes["scheduler"].signal(signal.SIGHUP)
    wait_until(lambda: box.api.metrics().sum("postrider_config_reloads_total", result="ok"))
    come_back(box, ann.sender, status("bob@dest.example", "failed", "5.1.1", bob.content))
    come_back(box, ann.sender, status("ann@dest.example", "failed", "5.1.1", ann.content))
    assert [(e.get("recipient"), e.get("reported_recipient"), e.get("class")) for e in events(box, "bounced_later")] == [
        (None, "bob@dest.example", None), ("ann@dest.example", None, "bulk")]
    assert [e["address"] for e in wait_until(lambda: box.api.get("/api/v1/suppressions")["suppressions"])] == ["ann@dest.example"]


def test_a_host_that_says_expired_has_refused(b, fresh):
    for name in ("stale", "ruled"):
        b.submit(f"{name}.{fresh}")
        wait_until(lambda: events(b, "bounced", recipient=f"{name}.{fresh}") or events(b, "expired"))
    assert not events(b, "expired")


def test_report_for_a_shard_that_does_not_exist(b, fresh):
    come_back(b, return_path(shard=9), status(fresh, "failed", "5.1.1"))
    wait_until(lambda: forwarded(b, fresh))


# ---- complaints

@pytest.mark.parametrize("by", ["field", "path", "alias"])
def test_complaint(b, fresh, by):
    t = sent(b, fresh)
    original = t.content.replace(fresh.encode(), b"redacted")
    if by == "path":
        original = f"Return-Path: <{t.sender}>\r\n".encode() + re.sub(rb"X-Postrider-Feedback:.*\n", b"", original)
    come_back(b, "abuse@ours.example" if by == "alias" else FBL, complaint(original), sender="loop@dest.example")
    assert [e["reason"] for e in events(b, "complained", recipient=fresh)] == ["abuse"]


def test_complaint_without_our_signature(b, fresh):
    original = re.sub(rb"(X-Postrider-Feedback: .{30}).{10}", rb"\1aaaaaaaaaa", sent(b, fresh).content)
    before = counted(b, "unmatched")
    come_back(b, FBL, complaint(original), sender="loop@dest.example")
    wait_until(lambda: forwarded(b, fresh))
    assert counted(b, "unmatched") == before + 1 and not events(b, "complained", recipient=fresh)


# ---- unsubscribe

def link(t):
    return re.search(rb"(?m)^List-Unsubscribe: <https://[^/]+(/.*)>\r$", t.header)[1].decode()


@pytest.mark.parametrize("lines", [1, 60000])
def test_links_are_signed(b, fresh, lines):
    def verifies(content):
        return dkim.verify(content, dnsfunc=lambda name, timeout=5: "".join(b.key["strings"]).encode())

    rcpts = [fresh, "two." + fresh]
    b.submit(rcpts, mail(body="some text\r\n" * lines, extra=BULK))
    first, second = (b.sink.one(to) for to in rcpts)
    assert link(first) != link(second) and verifies(first.content) and verifies(second.content)
    assert not verifies(first.content.replace(link(first).encode(), link(second).encode()))
    assert not verifies(first.content.replace(b"=One-Click", b"=Two-Click"))
    assert fresh.encode() not in base64.urlsafe_b64decode(link(first).split("/")[-1] + "==")


def test_a_link_of_its_own_stays_alone(b, fresh):
    t = sent(b, fresh, f"List-Unsubscribe: <https://shop.example/1>\r\nList-Unsubscribe-Post: {CLICK}\r\n")
    assert t.header.count(b"\nList-Unsubscribe") == 2 and link(t) == "/1"


def test_unsubscribe(b, fresh):
    path = link(sent(b, fresh, "List-Id: <news.src.example>\r\nX-Campaign: june\r\n"))
    code, page = web(b.web, "GET", path)
    assert code == 200 and '<form method="post"' in page and fresh not in page
    assert web(b.web, "POST", path, "other=1")[0] == 400
    for wrong in (path[:-2], path[:20] + path[20:].swapcase(), "/leave/" + "A" * 5000):
        assert web(b.web, "POST", wrong, CLICK)[0] == web(b.web, "GET", wrong)[0] == 404
    assert not events(b, "unsubscribed", recipient=fresh)
    assert web(b.web, "POST", path, CLICK)[0] == 200
    e, = events(b, "unsubscribed", recipient=fresh)
    assert (e["tenant"], e["list"], e["campaign"], e["id"]) == ("default", "news.src.example", "june", events(b, "accepted", recipient=fresh)[0]["id"])
    assert e["sender"] == "sender@src.example"
    form = '--x\r\nContent-Disposition: form-data; name="List-Unsubscribe"\r\n\r\nOne-Click\r\n--x--\r\n'
    assert web(b.web, "POST", path.removeprefix("/leave"), form, "multipart/form-data; boundary=x")[0] == 200
    assert len(events(b, "unsubscribed", recipient=fresh)) == 2
    assert web(b.web, "POST", path, "List%2DUnsubscribe=One%2dClick")[0] == 200
    assert web(b.web, "POST", path, "List%252DUnsubscribe=One%2")[0] == 400


def test_nothing_is_promised_while_the_queue_is_silent(b, fresh):
    t = sent(b, fresh)
    with b.smtp(source=STRANGER) as c:
        c.envelope("", [t.sender])
        c.expect("DATA", 354)
        b.processes["scheduler"].signal(signal.SIGSTOP)
        try:
            c.send(status(fresh, "failed", "5.1.1") + b".\r\n")
            assert web(b.web, "POST", link(t), CLICK)[0] == 503 and c.reply() == 451
        finally:
            b.processes["scheduler"].signal(signal.SIGCONT)
    b.wait_ready()
    assert web(b.web, "POST", link(t), CLICK)[0] == 200


# ---- other settings

def test_own_domain_tenants_tls_and_a_new_key(box):
    port, (certificate, key) = free_port(), tls.make(box.dir)
    box.dns.mx("ours.example", (10, "mx.dest.example", MX))
    feedback = {"keys": [{"secret": OLD_SECRET}], "verp": {"classes": ["normal", "bulk"], "tenants": ["shop"]}, "forward": "all", "forward_to": "desk@dest.example",
                "unsubscribe": {"url": "https://u.example/", "address": f"127.0.0.1:{port}", "certificate": certificate, "key": key}}
    box.start(config={"feedback": feedback, "ingress": {"listeners": [{"name": "main", "address": f"127.0.0.1:{box.listen_port}", "tenant": "shop", "class": "bulk"},
                                                                      {"name": "other", "address": f"127.0.0.1:{(other := free_port())}"}]}})
    t = sent(box, "ann@dest.example")
    assert re.fullmatch(r"bounce-\w{40}@src\.example", t.sender) and b"X-Postrider-Feedback" not in t.header
    box.submit("passing@ours.example", source=STRANGER)
    passing = box.sink.one("passing@ours.example")
    assert passing.sender == "sender@src.example" and b"Unsubscribe" not in passing.header
    with Smtp(("127.0.0.1", other)) as c:
        c.message("sender@src.example", "bob@dest.example", mail())
    assert box.sink.one("bob@dest.example").sender == "sender@src.example"

    context = ssl.create_default_context(cafile=certificate)
    context.check_hostname = False
    come_back(box, t.sender, status("ann@dest.example", "failed", "5.1.1"))
    assert events(box, "bounced_later", recipient="ann@dest.example", tenant="shop") and b"Action: failed" in box.sink.one("desk@dest.example").body
    assert web(port, "POST", link(t), CLICK, context=context)[0] == 200
    box.write_config({"feedback": {"keys": [{"secret": SECRET}]}})
    box.processes["ingress"].signal(signal.SIGHUP)
    wait_until(lambda: web(port, "GET", link(t), context=context)[0] == 404 and rcpt(box, t.sender).enhanced == "5.7.1")


def test_nothing_is_promised_while_only_the_ingress_has_the_settings(box):
    port = free_port()
    feedback = {"keys": [{"secret": SECRET}], "verp": {"classes": ["normal"]},
                "unsubscribe": {"url": "https://u.example/", "address": f"127.0.0.1:{port}", "classes": ["normal"]}}

    def scheduler_has(config, on):
        box.write_config(config)
        box.processes["scheduler"].signal(signal.SIGHUP)
        wait_until(lambda: box.api.get("/api/v1/balance")["on"] == on)

    def offer():
        with box.smtp(source=STRANGER) as c:
            c.expect("MAIL FROM:<>", 250)  # a report that is put off does not stop other mail
            c.expect(f"RCPT TO:<{t.sender}>", 250)
            c.expect("DATA", 354)
            c.send(status("ann@dest.example", "failed", "5.1.1") + b".\r\n")
            return c.reply().code

    def answers():
        return offer(), web(port, "POST", link(t), CLICK)[0]

    settings = {"feedback": feedback, "ingress": {"timeouts": {"commit": "3s"}}}
    plain = box.overrides
    box.start(config=settings)
    box.overrides = plain
    box.submit("ann@dest.example")
    t = box.sink.one("ann@dest.example")
    scheduler_has({name: {"enabled": False} for name in ("events", "statistics", "suppression")}, False)
    assert answers() == (451, 503)
    scheduler_has(settings, True)
    assert answers() == (250, 200)
    assert len(events(box, "bounced_later")) == len(events(box, "unsubscribed")) == 1


def test_events_on_the_way_to_a_filter_say_so(box):
    back = free_port()
    with Filter(back) as f:
        links = {"keys": [{"secret": SECRET}], "unsubscribe": {"url": URL, "address": f"127.0.0.1:{free_port()}"}}
        box.start(config={"feedback": links, "routes": [{"domain": "filter:one", "via": f"[127.0.0.1]:{f.port}"}], "ingress": {
            "content_filter": "one", "listeners": [{"name": "main", "address": f"127.0.0.1:{box.listen_port}"},
                                                   {"name": "back", "kind": "private", "address": f"127.0.0.1:{back}", "filtered": True,
                                                    "xforward_networks": ["127.0.0.1"], "trusted_networks": ["127.0.0.1"]}]}})
        data = {"a": "two  blanks =?utf-8?q?x?= \u00fc", "b": ["x" * 900] * 3}
        fields = "X-Postrider-Metadata: " + json.dumps(data).replace("=", "\\u003d").replace(", ", ",\r\n ") + "\r\nX-Postrider-Unsubscribe: LEAVE\r\n"
        first = box.submit("ann@dest.example", mail(body="LEAVE\r\n", extra=fields))
        wait_until(lambda: len(events(box, "delivered")) == 2)
    for kind in ("accepted", "delivered"):
        assert {(e["id"] == first, e.get("filter")) for e in events(box, kind)} == {(True, "one"), (False, None)}
        assert [e["metadata"] for e in events(box, kind)] == [data, data]
    found, = Cli(box).json("msg", "find", "--recipient", "ann@dest.example")["messages"]
    assert [e["id"] for e in box.api.get("/api/v1/log", counted="true")["events"]] == [found["id"]] * 2 != [first] * 2
    t = box.sink.one("ann@dest.example")
    assert b"X-Postrider" not in t.header and t.body.startswith(URL.encode())


def test_more_recipients_than_the_queue_has_groups(box):
    box.start(roles=("scheduler", "ingress"), config={"ingress": {"limits": {"recipients": 5000}},
                                                      "feedback": {"keys": [{"secret": SECRET}], "verp": {"classes": ["normal"]}}})
    assert "more than 4096 recipients" in (lambda r: r.stdout + r.stderr)(Cli(box).run("config", "check"))
    for n, warnings in ((4096, 0), (4097, 1)):
        with box.smtp(timeout=60) as c:
            c.expect("MAIL FROM:<s@src.example>", 250)
            for first in range(0, n, 500):
                some = range(first, min(first + 500, n))
                c.send("".join(f"RCPT TO:<r{i}@dest.example>\r\n" for i in some).encode())
                assert all(c.reply() == 250 for _ in some)
            assert c.data(mail()) == 250
        box.log("ingress").wait("accepted", rcpts=str(n))
        assert len(box.log("ingress").events("feedback_left_out")) == warnings


@pytest.mark.parametrize("feedback, errors, words", [
    ({"verp": {"classes": ["bulk"]}}, True, ["feedback.verp.classes needs feedback.keys"]),
    ({"keys": [{"secret": "too short"}], "verp": {"domain": ".example.com", "prefix": "a b"}, "complaint_addresses": ["nobody", "postmaster@ours.example"],
      "unsubscribe": {"url": "https://u.example/?a", "address": "localhost:8026", "certificate": "/nonexistent"}}, True,
     ["can be guessed", "in one domain", "a prefix begins", '"nobody" is not a mail address', "is a complaint address", "must be an https URL",
      "needs an IP address", "one of certificate and key is missing"]),
    ({"keys": [{"secret": SECRET}], "verp": {"tenants": ["shop"]}, "unsubscribe": {"url": "http://u.example"}}, False,
     ["no mail gets a return path", "without TLS", "answers the links", "without a DKIM signature"]),
    ({"keys": [{"secret": SECRET}], "complaint_addresses": [FBL]}, False, ["complaints are only forwarded"]),
], ids=["no keys", "errors", "no effect", "complaints alone"])
def test_config_check(box, feedback, errors, words):
    box.write_config({"feedback": feedback})
    r = Cli(box).run("config", "check")
    text = r.stdout + r.stderr
    assert (r.returncode == 1) == errors and "too short" not in text and not [w for w in words if w not in text], text
