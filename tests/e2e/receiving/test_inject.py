"""Messages by HTTP: what a client may send, the answers, and that a message is never lost once its id was returned."""
import base64
import email
import email.policy
import http.client
import json
import os
import shutil
import signal
import socket
import ssl
import subprocess
import threading

import jsonschema
import pytest
import yaml

from harness import tls
from harness.box import ROOT
from harness.cli import Cli
from harness.ports import free_port
from harness.wait import wait_until
from harness.inject import Api, new_token, simple

PORT = free_port()
CONFIG = {"ingress": {"own_recipients": ["users"],
                      "http": {"address": f"127.0.0.1:{PORT}", "tokens": "/nonexistent", "max_connections_per_client": 3,
                               "proxy_networks": ["127.0.0.1"]}, "timeouts": {"commit": "5s"},
                      "rates": [{"limit": "recipients", "by": "login", "match": "few", "rate": "5/hour"},
                                {"limit": "recipients", "by": "login", "match": "two", "rate": "3/hour"},  # one is reserved
                                {"limit": "messages", "by": "tenant", "match": "small", "rate": "4/hour", "reply": "Three are enough"}]},
          "tables": [{"name": "shop", "type": "inline", "entries": ["team@virtual.example a1@dest.example, a2@dest.example",
                                                                        "sales@ours.example a3@dest.example"]},
                     {"name": "users", "type": "pcre", "entries": ["/^(root|ann)@ours/ x"]}],
          "rewrite": {"virtual_aliases": ["shop"], "virtual_domains": ["virtual.example"]}}


@pytest.fixture(scope="module")
def api(request):
    from harness.box import Box
    box = Box("test_inject", CONFIG)
    secret = new_token(box, "shop", "retail")
    only = new_token(box, "only", "default", "@src.example")
    box.overrides["ingress"]["http"]["tokens"] = os.path.join(box.dir, "tokens")
    box.start()
    a = Api(PORT, secret)
    a.box, a.only = box, Api(PORT, only)
    yield a
    box.close()


@pytest.fixture(scope="module")
def spec(api):
    c = http.client.HTTPConnection("127.0.0.1", PORT, timeout=60)
    c.request("GET", "/api/v1/openapi.json")
    r = c.getresponse()
    assert r.status == 200
    return json.loads(r.read())


def validator(spec, name):
    schema = {"$ref": f"#/components/schemas/{name}", "components": spec["components"]}
    jsonschema.Draft202012Validator.check_schema(schema)
    return jsonschema.Draft202012Validator(schema)


def read(t):
    return email.message_from_bytes(t.content, policy=email.policy.default)


def test_parts(api, spec):
    """Everything at once, as a mail program reads it."""
    picture, paper = os.urandom(3000), os.urandom(5000)
    request = {
        "from": {"name": "Jörg \"J\" Groß", "address": "shop@src.example"},
        "to": ["\"Ann, the first\" <parts-a@dest.example>", {"address": "parts-b@dest.example", "name": "Bob"}],
        "cc": "parts-c@dest.example", "bcc": ["parts-d@dest.example"], "reply_to": "help@src.example",
        "envelope_from": "bounces@src.example",
        "subject": "Grüße " + "sehr " * 40 + "lang", "text": "Zeile ä\n.\nFrom here " + "x" * 3000, "html": "<img src=\"cid:p1\">ü",
        "headers": {"X-Campaign": "spring", "List-Unsubscribe": "<https://src.example/u?1>, <mailto:u@src.example>"},
        "tags": ["a", "b"], "class": "transactional",
        "attachments": [
            {"filename": "Rechnung März.pdf", "type": "application/pdf", "content": base64.b64encode(paper).decode()},
            {"content_id": "p1", "type": "image/png", "content": base64.b64encode(picture).decode()}],
    }
    validator(spec, "Message").validate(request)
    answer = api.ok(request)
    validator(spec, "Accepted").validate(answer)
    (one,) = answer["messages"]
    t = api.box.sink.one("parts-d@dest.example")
    m = read(t)
    assert t.sender == "bounces@src.example" and len(t.rcpts) == 4 and b"parts-d" not in t.content
    assert m["From"].addresses[0].display_name == "Jörg \"J\" Groß" and m["Subject"] == request["subject"]
    assert [a.addr_spec for a in m["To"].addresses] == ["parts-a@dest.example", "parts-b@dest.example"]
    assert m["To"].addresses[0].display_name == "Ann, the first" and m["Date"] and m["Message-ID"]
    assert m["List-Unsubscribe"] == request["headers"]["List-Unsubscribe"] and "X-Postrider-Tags" not in m
    assert m.get_body(("plain",)).get_content().splitlines() == request["text"].split("\n")
    assert m.get_body(("html",)).get_content().strip() == request["html"]
    (pdf,) = m.iter_attachments()
    assert pdf.get_filename() == "Rechnung März.pdf" and pdf.get_content() == paper
    assert [p.get_content() for p in m.walk() if p["Content-ID"] == "<p1>"] == [picture]
    assert max(len(line) for line in t.content.split(b"\r\n")) <= 998 and t.content.isascii()
    wait_until(lambda: api.box.log("ingress").events("accepted", id=one["id"], login="shop"), 20, "a line in the log")
    # The queue knows where it came from.
    m = api.box.api.metrics()
    assert m.sum("postrider_queue_enqueued_total", origin="api") > 0


def test_many(api):
    """One call, a message for each, with values of its own."""
    answer = api.ok({"from": "shop@src.example", "subject": "Order {{no}}", "text": "Dear {{name}}, {{greeting}}",
                     "html": "<b>{{name}}</b>{{{greeting}}}", "substitutions": {"greeting": "hi <3", "name": "customer"},
                     "recipients": [{"to": f"C{i} <many{i}@dest.example>", "substitutions": {"no": str(i), **({"name": "A&B"} if i else {})}}
                                    for i in range(300)]})
    assert answer["accepted"] == 300 and len({m["id"] for m in answer["messages"]}) == 300
    for i, name in ((0, "customer"), (299, "A&B")):
        t = api.box.sink.one(f"many{i}@dest.example", 60)
        m = read(t)
        assert t.rcpts == [f"many{i}@dest.example"] and len(m["To"].addresses) == 1 and m["Subject"] == f"Order {i}"
        assert m.get_body(("plain",)).get_content().strip() == f"Dear {name}, hi <3"
        assert m.get_body(("html",)).get_content().strip() == f"<b>{name.replace('&', '&amp;')}</b>hi <3"


@pytest.mark.parametrize("text,encoding", [("plain", "7bit"), ("grüße", "8bit")])
def test_an_attached_message_is_not_encoded(api, fresh, text, encoding):
    inner = f"Subject: question\nContent-Type: text/plain; charset=utf-8\nContent-Transfer-Encoding: 8bit\n\n.\n{text}".encode()
    api.ok(simple(fresh, attachments=[{"type": "message/rfc822", "filename": "a.eml", "content": base64.b64encode(inner).decode()}]))
    content = api.box.sink.one(fresh).content
    part, = email.message_from_bytes(content, policy=email.policy.default).iter_attachments()
    assert (part["Content-Transfer-Encoding"], part.get_content()["Subject"]) == (encoding, "question")
    assert inner.replace(b"\n", b"\r\n") + b"\r\n\r\n--" in content


def test_reports(api, mx):
    """Wishes for reports as in RFC 3461; a report names an alias as the sender knows it."""
    host = mx(api.box, extensions=("PIPELINING", "8BITMIME"))
    api.box.dns.mx("quiet.example", (10, "m.quiet.example", host.host))
    api.ok(simple("u@quiet.example", envelope_from="json@src.example", notify="success", envid="order 7"))
    api.ok(b"Subject: x\n\nx\n", kind="message/rfc822", query="?from=raw@src.example&to=u@quiet.example&notify=success&ret=hdrs&envid=order+7")
    for back in ("json@src.example", "raw@src.example"):
        about, rcpt = read(api.box.sink.one(back)).get_payload()[1].get_payload()
        assert about["Original-Envelope-Id"] == "order 7" and rcpt["Action"] == "relayed"
    status, answer, _ = api.post(simple("u@quiet.example", notify="sucess"))
    assert status == 422 and "notify" in answer["error"]["message"]


def test_raw(api):
    body = b"From: shop@src.example\nTo: somebody\nBcc: secret\nSubject: raw\n\n.\nbody\n"
    answer = api.ok(body, kind="message/rfc822", query="?from=b%40src.example&to=raw1@dest.example,raw2@dest.example&class=bulk")
    assert answer["messages"][0]["recipients"] == ["raw1@dest.example", "raw2@dest.example"]
    t = api.box.sink.one("raw2@dest.example")
    m = read(t)
    assert t.sender == "b@src.example" and m["Date"] and m["Message-ID"] and m.get_content().splitlines() == [".", "body"]


def test_raw_long_lines(api):
    """Long lines are treated as in mail by SMTP and sendmail."""
    html = "<p>" + "word " * 1000 + "</p>"
    api.ok(f"Content-Type: text/html\n\n{html}\n".encode(), kind="message/rfc822", query="?from=shop@src.example&to=long@dest.example")
    t = api.box.sink.one("long@dest.example")
    assert max(len(line) for line in t.content.split(b"\r\n")) <= 998 and read(t).get_content().strip() == html


def test_raw_recipients(api):
    """Recipients in the forms that libraries and people write: either all of them are accepted, or none."""
    body = b"Subject: x\n\nx\n"
    query = "?from=shop@src.example&to=q1@dest.example&to=q2@dest.example&cc=q3@dest.example&bcc=q4@dest.example"
    answer = api.ok(body, kind="message/rfc822", query=query)
    assert answer["messages"][0]["recipients"] == [f"q{i}@dest.example" for i in (1, 2, 3, 4)]
    status, answer, _ = api.post(body, kind="message/rfc822", query="?from=shop@src.example&to=q5@dest.example&bbc=q6@dest.example")
    assert status == 422 and "bbc" in answer["error"]["message"]
    status, answer, _ = api.post(simple("q5@dest.example"), query="?bcc=q6@dest.example")
    assert status == 422 and "bcc" in answer["error"]["message"]


def test_own_recipients(api):
    """As in SMTP, a recipient in a domain of ours is in a table of users, or has an alias."""
    for rcpt in ("ann@ours.example", "postmaster@ours.example", "sales@ours.example"):
        api.ok(simple(rcpt))
    status, answer, _ = api.post(simple(["ann@ours.example", "nobody@ours.example", "known2@dest.example"]))
    assert (status, answer["error"]["code"]) == (422, "unknown_recipient")
    assert answer["error"]["message"].endswith("no such user: nobody@ours.example")
    answer = api.ok({"from": "shop@src.example", "text": "x", "recipients": ["known2@dest.example", "nobody@ours.example", "ann@ours.example"]})
    assert ["id" in m for m in answer["messages"]] == [True, False, True]


def test_aliases(api, spec):
    """Envelope addresses are rewritten as in SMTP; an unknown recipient does not affect the others."""
    api.ok(simple("Team <team@virtual.example>"))
    for rcpt in ("a1@dest.example", "a2@dest.example"):
        assert "team@virtual.example" in read(api.box.sink.one(rcpt))["To"]
    status, answer, _ = api.post(simple("nobody@virtual.example"))
    validator(spec, "Error").validate(answer)
    assert (status, answer["error"]["code"]) == (422, "unknown_recipient")
    answer = api.ok({"from": "shop@src.example", "text": "x", "recipients": ["nobody@virtual.example", "known@dest.example"]})
    validator(spec, "Accepted").validate(answer)
    assert answer["accepted"] == 1 and answer["messages"][0]["error"] == "unknown_recipient" and answer["messages"][1]["id"]
    api.box.sink.one("known@dest.example")


def test_large(api):
    """A message that arrives in several pieces is delivered unchanged, with or without a key."""
    data = os.urandom(6 << 20)
    api.ok(simple("large@dest.example", attachments=[{"filename": "d", "content": base64.b64encode(data).decode()}]))
    (part,) = read(api.box.sink.one("large@dest.example", 60)).iter_attachments()
    assert part.get_content() == data


def test_idempotency(api):
    """A repeated request with the same key gets the same ids, and each message is sent once."""
    request = {"from": "shop@src.example", "text": "x", "recipients": [f"idem{i}@dest.example" for i in range(20)]}
    first = api.ok(request, Idempotency_Key="order 17")
    assert api.ok(request, Idempotency_Key="order 17") == first
    other = api.only.ok(request, Idempotency_Key="order 17")  # another application's key is another key
    assert {m["id"] for m in other["messages"]}.isdisjoint(m["id"] for m in first["messages"])
    for i in range(20):
        api.box.sink.wait(f"idem{i}@dest.example", 2)
    api.box.queue_empty()
    assert all(len(api.box.sink.all(f"idem{i}@dest.example")) == 2 for i in range(20))


def test_a_key_is_for_one_request(api, spec):
    """A key that is used for a second, different request is refused, and nothing of that is sent."""
    api.ok(simple("key1@dest.example"), Idempotency_Key="order-1")
    status, answer, _ = api.post({"from": "shop@src.example", "text": "x", "recipients": ["key2@dest.example", "key3@dest.example"]},
                                 Idempotency_Key="order-1")
    validator(spec, "Error").validate(answer)
    assert (status, answer["error"]["code"]) == (422, "key_used")
    first = api.ok(simple("key7@dest.example"), Idempotency_Key="order-4")
    assert api.ok(simple("key7@dest.example", cc=None, reply_to=None), Idempotency_Key="order-4") == first  # null: as if it were missing
    # A message as it is has a new Message-ID each time: its envelope counts.
    raw = {"kind": "message/rfc822", "Idempotency_Key": "order-2"}
    first = api.ok(b"Message-ID: <1@src.example>\n\nx\n", query="?from=shop@src.example&to=key4@dest.example", **raw)
    assert api.ok(b"Message-ID: <2@src.example>\n\nx\n", query="?from=shop@src.example&to=key4@dest.example", **raw) == first
    assert api.post(b"Subject: x\n\nx\n", query="?from=shop@src.example&to=key5@dest.example", **raw)[0] == 422
    # Nothing was sent under this one yet.
    assert api.post(simple("nobody@virtual.example"), Idempotency_Key="order-3")[0] == 422
    api.ok(simple("key6@dest.example"), Idempotency_Key="order-3")
    api.box.sink.one("key6@dest.example")
    api.box.queue_empty()
    assert not [t for t in api.box.sink.transactions if {"key2@dest.example", "key3@dest.example", "key5@dest.example"} & set(t.rcpts)]


def test_a_key_is_for_one_request_at_every_ingress(api):
    """An ingress that did not see the first request refuses another one with its key too, whatever its number of recipients."""
    def many(*rcpts):
        return {"from": "shop@src.example", "text": "x", "recipients": list(rcpts)}
    one, lost = many("far1@dest.example"), many("nobody@virtual.example", "far2@dest.example")
    first = api.ok(one, Idempotency_Key="far-1")
    partly = api.ok(lost, Idempotency_Key="far-2")
    api.box.restart("ingress")
    assert api.ok(one, Idempotency_Key="far-1") == first
    assert api.ok(lost, Idempotency_Key="far-2") == partly
    api.box.restart("ingress")
    status, answer, _ = api.post(many("far3@dest.example", "far4@dest.example"), Idempotency_Key="far-1")
    assert (status, answer["error"]["code"]) == (422, "key_used")
    # The first recipient of that request got nothing, so the key is noticed with the second one.
    answer = api.ok(many("far5@dest.example", "far6@dest.example"), Idempotency_Key="far-2")
    assert [m.get("error") for m in answer["messages"]] == [None, "key_used"]
    api.ok(many("far7@dest.example", "far8@dest.example"), Idempotency_Key="far-3")
    for rcpt in ("far1", "far2", "far5", "far7", "far8"):
        api.box.sink.one(rcpt + "@dest.example")
    api.box.queue_empty()
    assert not [t for t in api.box.sink.transactions if {f"far{i}@dest.example" for i in (3, 4, 6)} & set(t.rcpts)]


@pytest.mark.parametrize("change,status,words", [
    ({"subject": "a\r\nBcc: x@dest.example"}, 422, "subject"),
    ({"tags": ["a,b"]}, 422, "without commas"), ({"tags": ["a", ""]}, 422, "1 to 255 octets"), ({"tags": [" "]}, 422, "1 to 255 octets"),
    ({"from": "a@b.example\r\nX: y"}, 422, "from"),
    ({"to": "\"x\r\ny\" <a@dest.example>"}, 422, "to"),
    ({"headers": {"X-A": "1\nX-B: 2"}}, 422, "X-A"),
    ({"headers": {"X-A": "a " * 5001}}, 422, "X-A is too long: 10002 octets"),
    ({"headers": {"X-A": ["a"]}}, 422, "X-A is not a string"),
    ({"subject": "a " * 5001}, 422, "subject is too long: 10002 octets"),
    ({"headers": {"X-A: b\r\nX": "1"}}, 422, "headers"),
    ({"headers": {"reply-to": "x@dest.example"}}, 422, '"reply_to"'),
    ({"headers": {"Bcc": "x@dest.example"}}, 422, "Bcc"),
    ({"headers": {"Content-Type": "text/html"}}, 422, "Content-Type"),
    ({"attachments": [{"content": "AAAA", "type": "text/plain\r\nX: y"}]}, 422, "type"),
    ({"attachments": [{"content": "AA!A"}]}, 422, "base64"),
    ({"attachments": [{"content": "AAAA", "content_id": "a>\r\nb"}]}, 422, "content_id"),
    ({"to": "nobody"}, 422, "to"),
    ({"to": []}, 422, "recipient"),
    ({"text": None}, 422, "text"),
    ({"subjetc": "x"}, 422, "subjetc"),
    ({"text": "{{who}}", "substitutions": {}}, 422, "who"),
    ({"to": [f"u{i}@dest.example" for i in range(1001)]}, 422, "1000"),
    ({"to": "a@dest.example" + " " * 1_000_000}, 422, "too long"),
    ({"recipients": ["x@dest.example"]}, 422, "recipients"),
])
def test_refusals(api, spec, change, status, words):
    """The answer names the fault, and nothing is sent."""
    before = len(api.box.sink.transactions)
    got, answer, _ = api.post(simple("refused@dest.example") | change)
    validator(spec, "Error").validate(answer)
    assert got == status and words in answer["error"]["message"], answer
    assert len(api.box.sink.transactions) == before


def test_other_refusals(api, spec):
    check = validator(spec, "Error")
    for body, headers, status in (
            (b"{", {}, 400), (b"[]", {}, 400), (b'{"a":1,"a":2}', {}, 400), (b"x", {"kind": "text/plain"}, 415),
            (b"x\n\ny", {"kind": "message/rfc822"}, 422), (b"{}", {"Authorization": "Bearer prt_wrong"}, 401),
            (b"{}", {"Authorization": "Basic eDp5"}, 401), (b"{}", {"Idempotency_Key": "k" * 256}, 400)):
        got, answer, _ = api.post(body, **headers)
        check.validate(answer)
        assert got == status, (body, answer)
    assert Api(PORT, "").post(b"{}")[0] == 401
    c = http.client.HTTPConnection("127.0.0.1", PORT, timeout=60)
    c.request("POST", "/api/v1/messages", headers={"Content-Length": str(40 << 20)})
    assert c.getresponse().status == 413  # before the body travels
    assert api.only.ok(simple("allowed@dest.example"))
    for wrong in ({"from": "x@other.example"}, {"envelope_from": "x@other.example"}):
        assert api.only.post(simple("forbidden@dest.example") | wrong)[0] == 403
    raw = {"kind": "message/rfc822", "query": "?from=a@src.example&to=forbidden@dest.example"}
    status, answer, _ = api.only.post(b"From: x@other.example\n\nx\n", **raw)
    assert status == 403 and "x@other.example>, which the From field" in answer["error"]["message"]
    assert api.only.ok(b"Subject: x\n\nx\n", kind="message/rfc822", query="?from=a@src.example&to=allowed@dest.example")
    assert not api.box.sink.all("forbidden@dest.example")


def test_limits(api, spec):
    """ingress.rates apply to tokens as to logins, and to a request as a whole, so that it can be repeated."""
    few, small = Api(PORT, new_token(api.box, "few")), Api(PORT, new_token(api.box, "any", "small"))
    wait_until(lambda: few.post(b"{")[0] == small.post(b"{")[0] == 400, 30, "the new tokens")
    assert few.ok(simple([f"few{i}@dest.example" for i in range(4)]))["accepted"] == 1
    status, answer, headers = few.post(simple(["few8@dest.example", "few9@dest.example"]))
    validator(spec, "Error").validate(answer)
    assert (status, answer["error"]["code"]) == (429, "rate_limited") and int(headers["Retry-After"]) > 0
    assert few.post(simple("few8@dest.example"))[0] == 429  # the rest is reserved
    assert few.ok(simple("few5@dest.example", **{"class": "transactional"}))
    many = {"from": "shop@src.example", "text": "x", "recipients": [f"small{i}@dest.example" for i in range(3)]}
    assert small.ok(many)["accepted"] == 3
    assert "Three are enough" in small.post(many)[1]["error"]["message"]
    api.box.sink.one("few5@dest.example")
    assert not api.box.sink.all("few8@dest.example")


MAILING = {"from": "Shop <shop@src.example>", "subject": "Für {{name}}", "text": "Dear {{name}}", "html": "<p>{{name}}</p>",
           "headers": {"List-Unsubscribe": "<https://src.example/u/{{id}}>"}, "attachments": [{"content": "AAEC"}]}


def reader(word, i):
    return {"to": f"{word}-{i}@dest.example", "substitutions": {"name": f"Jörg <{i}>", "id": i}}


def send_chunk(c, lines):
    data = "".join(json.dumps(line) + "\r\n" for line in lines).encode()
    c.send(b"%x\r\n%s\r\n" % (len(data), data))


def begin_stream(token, key, lines):
    c = http.client.HTTPConnection("127.0.0.1", PORT, timeout=60)
    c.putrequest("POST", "/api/v1/messages")
    for name, value in (("Authorization", "Bearer " + token), ("Content-Type", "application/x-ndjson"), ("Idempotency-Key", key),
                        ("Transfer-Encoding", "chunked")):
        c.putheader(name, value)
    c.endheaders()
    send_chunk(c, lines)
    return c


def stream_under_way(api, name):
    """The stream of a new token, whose first batch has been sent."""
    own = Api(PORT, new_token(api.box, name))
    wait_until(lambda: own.post(b"{")[0] == 400, 30, "the new token")
    c = begin_stream(own.token, "k", [MAILING, reader(name, 0), *["nobody"] * 255])
    api.box.sink.one(f"{name}-0@dest.example")
    return own, c


def end_stream(c, lines):
    send_chunk(c, lines)
    send_chunk(c, [])
    r = c.getresponse()
    answer = json.load(r)
    c.close()
    return r.status, answer


@pytest.mark.parametrize("name, status", [("gone", 401), ("narrowed", 403)])
def test_a_stream_ends_with_its_token(api, name, status):
    own, c = stream_under_way(api, name)
    with open(api.box.dir + "/tokens", encoding="ascii") as f, open(api.box.dir + "/fewer", "w", encoding="ascii") as fewer:
        *others, last = f
        fewer.writelines(others if name == "gone" else [*others, last.strip() + " @other.example\n"])
    shutil.copymode(f.name, fewer.name)
    os.replace(fewer.name, f.name)
    wait_until(lambda: own.stream([MAILING])[0] == status, 30, "the token is changed")
    status, answer = end_stream(c, [reader(name, 1)])
    assert (status, answer["accepted"]) == (401, 1)


def test_a_stream_meets_a_new_rate(api):
    own, c = stream_under_way(api, "cut")
    api.box.write_config({"ingress": {"rates": [*CONFIG["ingress"]["rates"], {"limit": "recipients", "by": "login", "match": "cut", "rate": "1/hour"}]}})
    api.box.processes["ingress"].signal(signal.SIGHUP)
    wait_until(lambda: own.post(MAILING | {"substitutions": {"name": ""}, "recipients": ["no@ours.example"] * 2})[0] == 429, 30, "the new rate")
    status, answer = end_stream(c, [reader("cut", i) for i in (1, 2, 3)])
    assert status == 429 and "do not repeat the lines that have an id" in answer["error"]["message"]


def test_a_stream_that_breaks_is_repeated(api, spec):
    """More than one batch. The ingress is killed in the middle; the repeat has another order, bad lines and a line twice."""
    readers = [reader("stream", i) for i in range(270)]
    c = begin_stream(api.token, "spring", [MAILING, *readers[:260]])
    api.box.sink.one("stream-0@dest.example", timeout=60)
    api.box.restart("ingress", kill=True)
    c.close()

    lines = [MAILING, {"to": "nobody"}, b"{", b"", "bare@dest.example", reader("x", 0) | {"to": "no@ours.example"}, readers[-1], *reversed(readers)]
    answer = wait_until(lambda: (r := api.stream(lines, Idempotency_Key="spring"))[0] != 503 and r[1], 60, "the queue")
    validator(spec, "Accepted").validate(answer)
    assert (answer["accepted"], answer["refused"]) == (271, 4)
    assert [(m["line"], m.get("error"), m.get("field")) for m in answer["messages"][:5]] == [
        (2, "invalid", "to"), (3, "invalid", None), (5, "invalid", "substitutions.name"), (6, "unknown_recipient", None), (7, None, None)]
    assert len({m["id"] for m in answer["messages"][4:]}) == 270
    api.box.queue_empty(90)
    assert sorted(r for t in api.box.sink.all() for r in t.rcpts if r.startswith("stream-")) == sorted(r["to"] for r in readers)
    m, other = (read(api.box.sink.one(f"stream-{i}@dest.example")) for i in (269, 268))
    assert (m["Subject"], m["List-Unsubscribe"]) == ("Für Jörg <269>", "<https://src.example/u/269>")
    assert m.get_body(["html"]).get_content().strip() == "<p>Jörg &lt;269&gt;</p>" and next(m.iter_attachments()).get_content() == b"\0\1\2"
    assert m.get_boundary() == other.get_boundary()
    assert api.stream([MAILING | {"subject": "Other"}, readers[0]], Idempotency_Key="spring")[1]["error"]["code"] == "key_used"


def test_a_stream_has_the_limits_of_its_token(api, spec):
    two = Api(PORT, new_token(api.box, "two"))
    wait_until(lambda: two.post(b"{")[0] == 400, 30, "the new token")
    status, answer, _ = two.stream([MAILING, "nobody", *(reader("two", i) for i in range(4))])
    validator(spec, "Error").validate(answer)
    assert (status, answer["accepted"], answer["next_line"]) == (429, 2, 5)
    assert api.box.sink.one("two-0@dest.example") and api.box.sink.one("two-1@dest.example")
    assert api.only.stream([MAILING | {"from": "x@other.example"}, reader("forbidden", 0)])[0] == 403
    assert Api(PORT, "prt_wrong").stream([MAILING, *[reader("forbidden", 0)] * 5000])[0] == 401
    assert api.stream([MAILING])[0] == api.stream([MAILING, "nobody"])[0] == 422


def test_a_list_skips_bad_recipients_on_request(api, spec):
    request = MAILING | {"recipients": ["nobody", reader("skip", 1), "skip-2@dest.example"]}
    assert api.post(request)[0] == 422
    request |= {"skip_invalid": True, "substitute_headers": True}
    validator(spec, "Message").validate(request)
    answer = api.ok(request, Idempotency_Key="skip")
    validator(spec, "Accepted").validate(answer)
    assert [m.get("field") for m in answer["messages"]] == ["to", None, "substitutions.name"]
    assert read(api.box.sink.one("skip-1@dest.example"))["List-Unsubscribe"] == "<https://src.example/u/1>"
    assert "application/x-ndjson" in api.post(MAILING | {"recipients": ["a@dest.example"] * 1001})[1]["error"]["message"]


def test_tokens_are_noticed(api):
    late = Api(PORT, new_token(api.box, "late"))
    wait_until(lambda: late.post(simple("late@dest.example"))[0] == 200, 30, "the new token")
    assert "late" in Cli(api.box).ok("token", "list")
    with open(f"{api.box.dir}/tokens", "a", encoding="ascii") as f:
        f.write(f"# a comment\n late,default,{'0' * 64}\n")  # this line would count once the first is gone
    assert [Cli(api.box).run("token", "delete", name).returncode for name in ("", "lat", "late", "late")] == [3, 3, 0, 3]
    wait_until(lambda: late.post({})[0] == 401, 30, "the revocation")
    api.ok(simple("kept@dest.example"))


def test_curl(api):
    """As people try it first."""
    r = subprocess.run(["curl", "-sS", "--fail-with-body", "-H", f"Authorization: Bearer {api.token}", "-H", "Content-Type: application/json",
                        "-d", json.dumps(simple("curl@dest.example")), f"http://127.0.0.1:{PORT}/api/v1/messages"],
                       capture_output=True, text=True, timeout=60)
    assert r.returncode == 0 and json.loads(r.stdout)["accepted"] == 1, r.stdout + r.stderr
    api.box.sink.one("curl@dest.example")


def test_killed(api):
    """Ingress and scheduler are killed while many clients send: every message whose id was returned is delivered, and keys prevent
    duplicates."""
    answered, stop = {}, threading.Event()

    def send(worker):
        for n in range(100000):
            if stop.is_set():
                return
            who = f"kill-{worker}-{n}@dest.example"
            while not stop.is_set():
                try:
                    status, answer, _ = api.post(simple(who), Idempotency_Key=who)
                except (OSError, http.client.HTTPException):
                    continue  # asked again with the same key
                if status == 200:
                    answered[who] = answer["messages"][0]["id"]
                    break
                assert status in (409, 503), answer

    threads = [threading.Thread(target=send, args=(i,)) for i in range(4)]
    for t in threads:
        t.start()
    try:
        for role in ("ingress", "scheduler"):
            n = len(answered)
            wait_until(lambda: len(answered) > n + 50, 60, "messages before the kill")
            api.box.restart(role, kill=True)
        n = len(answered)
        wait_until(lambda: len(answered) > n + 50, 60, "messages after the kills")
    finally:
        stop.set()
        for t in threads:
            t.join(90)
    api.box.queue_empty(90)
    got = [r for t in api.box.sink.all() for r in t.rcpts if r.startswith("kill-")]
    assert not set(answered) - set(got)
    assert len(got) == len(set(got))


def test_queue_away(api, spec):
    """If the queue is unavailable, the answer is a 503 with the time to try again."""
    try:
        api.box.processes["scheduler"].kill()

        def refused():
            status, answer, headers = api.post(simple("away@dest.example"))
            return status == 503 and (answer, headers)
        answer, headers = wait_until(refused, 60, "503")
        validator(spec, "Error").validate(answer)
        assert int(headers["Retry-After"]) > 0
    finally:
        api.box.restart("scheduler", kill=True)
    wait_until(lambda: api.post(simple("back@dest.example"))[0] == 200, 60, "taken again")


def test_example(box):
    """deploy/examples/application.yaml with this test's ports: by HTTP over TLS, by SMTP, by sendmail."""
    with open(os.path.join(ROOT, "deploy", "examples", "application.yaml"), encoding="utf-8") as f:
        example = yaml.safe_load(f)
    port = free_port()
    cert, key = tls.make(box.dir, "relay.example.com")
    secret = new_token(box, "shop")
    example["ingress"]["listeners"][0]["address"] = f"127.0.0.1:{box.listen_port}"
    example["ingress"]["http"].update(address=f"127.0.0.1:{port}", tokens=os.path.join(box.dir, "tokens"), certificate=cert, key=key)
    example["sendmail"]["spool"] = os.path.join(box.dir, "spool")
    example["ingress"]["trusted_networks"][0] = "127.0.0.0/29"  # all that we can call from is in 127.0.0.0/8
    box.start(config={"ingress": example["ingress"], "sendmail": example["sendmail"], "hostname": example["hostname"]})
    context = ssl.create_default_context()
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    assert Api(port, secret, context).ok(simple("http@dest.example"))["accepted"] == 1
    assert b"with HTTPS" in box.sink.one("http@dest.example").content
    box.submit("smtp@dest.example", b"Subject: no date\nTo: root\nbare\n\nx\r\n")
    m = read(box.sink.one("smtp@dest.example"))
    assert m["Date"] and m["Message-ID"].endswith("@relay.example.com>") and m["From"] == "sender@src.example"
    assert m["To"] == "root@ours.example"
    with box.smtp(source="127.0.0.9", helo=None) as c:
        assert c.greeting == 554
    r = subprocess.run([os.path.join(os.path.dirname(box.processes["ingress"].argv[0]), "postrider"), "sendmail", "-C", box.config_path,
                        "local@dest.example"], input=b"hello\n", timeout=60)
    assert r.returncode == 0
    box.sink.one("local@dest.example")


def test_a_stranger_cannot_hold_all_connections(api):
    """The connections of one address are limited, but those of a proxy do not count as one client. Closed connections free their
    places."""
    connect = lambda source: socket.create_connection(("127.0.0.1", PORT), timeout=30, source_address=(source, 0))

    def answered(c):
        try:
            c.sendall(b"GET /api/v1/openapi.json HTTP/1.1\r\nHost: x\r\n\r\n")
            return c.recv(100).startswith(b"HTTP/1.1 200")
        except ConnectionError:
            return False

    held = [connect("127.0.0.9") for _ in range(3)]
    assert all(answered(c) for c in held)
    with connect("127.0.0.9") as c:
        assert not answered(c)
    wait_until(lambda: api.box.log("ingress").events("inject_refused", client="127.0.0.9", reason="connections"), 10, "the log line")
    others = [connect("127.0.0.1") for _ in range(6)]
    assert all(answered(c) for c in others)
    for c in held + others:
        c.close()

    def room():
        with connect("127.0.0.9") as c:
            return answered(c)
    wait_until(room, 10, "the places are free again")
