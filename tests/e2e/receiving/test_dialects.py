"""The APIs of Mailgun and SendGrid on the wire. test_hosted_clients.py has their real clients."""

import base64
import contextlib
import gzip
import json
import signal
import time
from urllib.parse import quote, urlencode

import pytest

from harness.box import Box, merge
from harness.hosted import DOMAIN, SENDER, Hosted, body_of, multipart, parsed
from harness.joined import Joined
from harness.reload import reload
from harness.smtp import mail
from harness.wait import wait_until


@pytest.fixture(scope="module")
def site():
    with contextlib.closing(Box("dialects")) as box:
        site = Hosted(box)
        limits, fields = {"message_size": "2MiB"}, {"into_metadata": ["X-Listmonk-Campaign"]}
        box.start(config=site.config({"ingress": {"limits": limits, "header_fields": fields}}))
        yield site.sign_up()


def arrived(site, to):
    return parsed(site.box.sink.one(to))


def logged(site, to, kind="delivered"):
    return wait_until(
        lambda: site.box.api.get("/api/v1/log", recipient=to, event=kind)["events"], 30, f"{kind} of {to}"
    )[0]


def variables(values):
    return "recipient-variables", json.dumps(values)


# ---- Mailgun


@pytest.mark.parametrize("plain", [False, True], ids=["multipart", "urlencoded"])
def test_a_message(site, fresh, plain):
    fields = [
        ("from", f"Dr. Jörg @ Shop <{SENDER}>"),
        ("cc", f'"Doe, J." <cc.{fresh}>'),
        ("bcc", "bcc." + fresh),
        ("html", ""),
    ]
    fields += [
        ("text", "100% {{x}} {{{y}}} %recipient.z%"),
        ("h:Reply-To", "help@shop.example"),
        ("h:X-Order", "7"),
        ("v:order", "7"),
    ]
    status, answer = site.mailgun(
        f"=?utf-8?q?Z=C3=B6e?= <{fresh}>", *fields, ("o:tag", "a"), ("o:tracking", "yes"), plain=plain
    )
    assert (status, answer["message"]) == (200, "Queued. Thank you.")
    m = arrived(site, fresh)
    assert [m[f].addresses[0].display_name for f in ("From", "To", "Cc")] == ["Dr. Jörg @ Shop", "Zöe", "Doe, J."]
    assert (m["Message-ID"], m["Reply-To"], m["X-Order"], m["Bcc"]) == (answer["id"], "help@shop.example", "7", None)
    assert m.get_content_type() == "text/plain" and body_of(m) == "100% {{x}} {{{y}}} %recipient.z%"
    assert site.is_signed(site.box.sink.one("bcc." + fresh))
    event = logged(site, fresh)
    assert (event["metadata"], event["tags"], f"<{event['message_id']}>") == ({"order": "7"}, ["a"], answer["id"])


def test_a_batch(site, fresh):
    a, b = "a." + fresh, "b." + fresh
    values = {a.upper(): {"name": "<b>Ann</b> {{x}}", "n": 19.99, "v:id": 1}, b: {"v:id": 2}}
    fields = [
        ("subject", "For %recipient_fname%"),
        ("html", "{%recipient.name%} %recipient.n%"),
        ("text", "%unsubscribe_url%"),
    ]
    fields += [("v:id", "%recipient.v:id%"), ("h:X-For", "%recipient%"), ("h:List-Unsubscribe", "<%unsubscribe_url%>")]
    assert site.mailgun([f"Ann Lee <{a}>, {b}", a], variables(values), *fields)[0] == 200
    first, second = arrived(site, a), arrived(site, b)
    assert (first["To"], first["Subject"], first["X-For"], second["To"]) == (f"Ann Lee <{a}>", "For Ann", a, b)
    assert (body_of(first, "html"), body_of(second, "html")) == (
        "{<b>Ann</b> {{x}}} 19.99",
        "{%recipient.name%} %recipient.n%",
    )
    assert first.get_all("List-Unsubscribe") == [f"<{body_of(first)}>"] and body_of(first).startswith(
        "https://u.ours.example/"
    )
    assert [logged(site, to)["metadata"] for to in (a, b)] == [{"id": "1"}, {"id": "2"}]


def test_a_complete_message(site, fresh):
    raw = f"From: Shop <{SENDER}>\nTo: list@shop.example\nBcc: {fresh}\nX-Mailgun-Tag: b\nSubject: raw\n\nhello\n"
    status, answer = site.mailgun(
        fresh, ("message", raw, "m.eml", "message/rfc822"), ("o:tag", "a"), ("v:k", "v"), path="messages.mime"
    )
    m = arrived(site, fresh)
    assert (status, m["Message-ID"], m["Bcc"], m["X-Mailgun-Tag"]) == (200, answer["id"], None, None)
    assert (logged(site, fresh)["tags"], logged(site, fresh)["metadata"]) == (["a", "b"], {"k": "v"})


@pytest.mark.parametrize(
    ("field", "status", "words"),
    [
        (("template", "welcome"), 400, "no template shop/welcome"),
        (("o:require-tls", "True"), 400, "o:require-tls is not supported"),
        (("o:surprise", "1"), 400, "not known"),
        (("o:deliverytime", "Mon, 4 Jan 2027 09:00:00 CET"), 400, "o:deliverytime"),
        (("from", "ceo@bank.example"), 403, "bank.example"),
        (("cc", "not an address"), 400, "not an address"),
        (("subject", "a\r\nBcc: x@dest.example"), 400, "one line"),
        (("text", b"caf\xe9"), 400, "UTF-8"),
        (("recipient-variables", "[1"), 400, "recipient-variables is not a JSON object"),
        (("attachment", b"x" * 2_500_000, "big", "application/pdf"), 413, "larger than"),
        (("o:testmode", "yes"), 200, "Queued"),
    ],
    ids=lambda value: value[0] if isinstance(value, tuple) else "",
)
def test_mailgun_sends_nothing(site, fresh, field, status, words):
    got, answer = site.mailgun(fresh, field)
    assert got == status and words in answer["message"], answer
    assert not site.box.api.get("/api/v1/log", recipient=fresh)["events"]


def test_fields_in_the_query(site, fresh):
    path, kind = f"/v3/{DOMAIN}/messages?", "application/x-www-form-urlencoded"
    form = urlencode({"from": SENDER, "to": fresh, "text": "Hi"})
    for query, status, sent in (
        ("o:testmode=yes", 200, 0),
        ("template=a", 400, 0),
        ("o:surprise=1", 400, 0),
        ("proxy=1&" + form, 200, 1),
    ):
        assert (
            site.request("POST", path + query, form + "&o:testmode=no", Content_Type=kind)[0],
            copies(site, fresh),
        ) == (status, sent)
    assert (site.request("POST", path + form)[0], copies(site, fresh)) == (200, 2)


@pytest.mark.parametrize("charset", ["utf-8", "koi8-r"])
def test_fields_that_are_encoded_already(site, fresh, charset):
    words = "\r\n ".join(
        f"=?{charset}?B?{base64.b64encode(text.encode(charset)).decode()}?=" for text in ("Ваш ", "заказ")
    )
    assert site.mailgun("a." + fresh, ("subject", words), ("h:X-Topic", words))[0] == 200
    assert site.sendgrid("b." + fresh, subject=words, headers={"X-Topic": words})[0] == 202
    assert {str(arrived(site, to + fresh)[name]) for to in ("a.", "b.") for name in ("Subject", "X-Topic")} == {
        "Ваш заказ"
    }


def raw_mail(text, encoding="7bit"):
    return (f"From: {SENDER}\r\nSubject: News\r\nMIME-Version: 1.0\r\nContent-Transfer-Encoding: {encoding}\r\n"
            f"\r\n{text}\r\n")


def has_link(site, to):
    return body_of(arrived(site, to)).split()[-1].startswith("https://u.ours.example/")


@pytest.mark.parametrize(
    "message",
    [
        raw_mail("%unsubscribe_url%"),
        raw_mail("=25tag_unsub=\r\nscribe_url%", "quoted-printable"),
        raw_mail(base64.encodebytes(b"word " * 60000 + b"%mailing_list_unsubscribe_url%").decode(), "base64"),
    ],
    ids=["plain", "quoted", "large"],
)
def test_the_link_in_a_complete_message(site, fresh, message):
    assert site.mailgun([fresh, "b." + fresh], ("message", message), path="messages.mime")[0] == 200
    assert has_link(site, fresh) and has_link(site, "b." + fresh)


def test_the_link_in_a_variable(site, fresh):
    assert (
        site.mailgun(fresh, ("text", "%recipient.end%"), variables({fresh: {"end": "Leave: %unsubscribe_url%"}}))[0]
        == 200
    )
    assert has_link(site, fresh)


def test_a_placeholder_is_replaced_or_refused(box):
    site, message = Hosted(box), raw_mail("%unsubscribe_url%")

    def post(**fields):
        body = json.dumps({"from": SENDER, "to": "x@dest.example", **fields})
        return site.request(
            "POST", "/api/v1/messages", body, Authorization="Bearer " + site.secret, Content_Type="application/json"
        )[0]

    def statuses():
        mime = site.mailgun("x@dest.example", ("message", message), path="messages.mime")[0]
        return mime, post(text="{{unsubscribe_url}}"), post(text="{{a}}", substitutions={"a": "{{unsubscribe_url}}"})

    box.start(config=site.config())
    site.sign_up()
    box.submit("ann@dest.example", message.encode())
    assert has_link(site, "ann@dest.example")
    with pytest.raises(AssertionError, match="550 5.6.0 Message has different"):
        box.submit("x@dest.example", raw_mail("%unsubscribe_url% %tag_unsubscribe_url%").encode())
    assert post(text="{{ and {{unsubscribe_url}}", allow_missing=True) == 422
    reload(box, {"feedback": {"unsubscribe": {"url": None}}})
    assert statuses() == (400, 422, 422)


def test_all_errors_have_the_shape_of_the_dialect(site):
    form, kind = multipart([("to", "a@dest.example")])
    for status, method, path, body, headers in [
        (401, "POST", "messages", form, {"secret": "wrong", "Content_Type": kind}),
        (400, "POST", "messages", form[:-12], {"Content_Type": kind}),
        (400, "POST", "messages", form, {"Content_Type": 'multipart/form-data; boundary="'}),
        (400, "POST", "messages", b"--b1\r\n\r\nx\r\n--b1--\r\n", {"Content_Type": kind}),
        (400, "POST", "messages", "a=1&" * 20001, {"Content_Type": "application/x-www-form-urlencoded"}),
        (400, "POST", "messages", "{}", {"Content_Type": "application/json"}),
        (413, "POST", "messages", None, {"Content_Length": "99999999999"}),
        (405, "GET", "messages", None, {}),
        (404, "GET", "templates", None, {}),
        (401, "GET", "events", None, {"secret": "wrong"}),
        (400, "GET", "events", None, {}),
        (400, "GET", "events/nonsense", None, {}),
    ]:
        got, answer, _ = site.request(method, f"/v3/{DOMAIN}/{path}", body, **headers)
        assert (got, list(answer)) == (status, ["message"]) and "ndjson" not in answer["message"], (
            path,
            headers,
            answer,
        )
    bomb = gzip.compress(bytes(50 << 20))
    for status, body, headers in [
        (401, "{}", {"secret": "wrong"}),
        (400, "[", {}),
        (413, bomb, {"Content_Encoding": "gzip"}),
        (400, bomb[:-4] + b"\x10\0\0\0", {"Content_Encoding": "gzip"}),
    ]:
        got, answer, _ = site.request("POST", "/v3/mail/send", body, **headers)
        assert got == status and answer["errors"][0]["message"], answer


def test_a_dialect_must_be_switched_on(box):
    site = Hosted(box)
    config = site.config({"ingress": {"dialects": ["sendgrid"]}})
    box.start(config=config)
    status, answer = site.sign_up().mailgun("ann@dest.example")
    assert status == 404 and "ingress.dialects" in answer["message"]
    reload(box, site.config())
    assert site.mailgun("ann@dest.example")[0] == 200


# ---- repeats


def copies(site, to):
    return len(site.box.api.get("/api/v1/log", recipient=to, event="accepted")["events"])


def test_equal_single_messages_are_all_sent(site, fresh):
    for _ in range(2):
        assert (site.mailgun(fresh)[0], site.mailgun(fresh, variables({}))[0], site.sendgrid(fresh)[0]) == (
            200,
            200,
            202,
        )
        assert site.mailgun(fresh, Idempotency_Key=fresh)[0] == 200
    assert copies(site, fresh) == 7


def test_ghosts_repeats_are_known_by_mailing_and_recipient(site, fresh):
    to, ghost = [f"{i}.{fresh}" for i in range(3)], [("v:email-id", fresh), ("o:tag", "bulk-email"), variables({})]
    assert site.mailgun(to[:2], *ghost)[0] == 200
    site.box.restart("ingress")
    assert site.mailgun(to[::-1], *ghost, ("text", "rendered anew"))[0] == 200
    assert [copies(site, one) for one in to] == [1, 1, 1]


# ---- SendGrid


def test_personalizations(site, fresh):
    a, b, soon = "a." + fresh, "b." + fresh, int(time.time()) + 3600
    people = [
        {
            "to": [{"email": a, "name": '"Doe, \\"J\\""'}, {"email": "a2." + fresh}],
            "cc": [{"email": "cc." + fresh}],
            "from": {"email": SENDER, "name": "Zoë"},
            "subject": "Only -name-",
            "headers": {"X-Kind": "own"},
            "substitutions": {"-name-": "<Ann>", "-name-x": "longer"},
            "custom_args": {"k": "a"},
        },
        {"to": [{"email": b}], "dynamic_template_data": {}},
        {"to": [{"email": "c." + fresh}], "send_at": soon},
    ]
    files = [
        {
            "content": base64.b64encode(b"\x89PNG").decode(),
            "filename": "é.png",
            "disposition": "inline",
            "content_id": "logo",
        }
    ]
    request = {
        "personalizations": people,
        "from": {"email": SENDER, "name": "Shop"},
        "subject": "All",
        "content": [{"type": "text/html", "value": "-name- -name-x {{name}}"}],
        "headers": {"X-Kind": "all"},
        "attachments": files,
        "categories": ["c" * 255],
        "custom_args": {"k": "all", "long": "x" * 9900},
        "mail_settings": {"footer": {"enable": False}},
        "tracking_settings": {"click_tracking": {"enable": True}},
    }
    status, answer, fields = site.request(
        "POST", "/v3/mail/send", gzip.compress(json.dumps(request).encode()), Content_Encoding="gzip"
    )
    assert (status, answer) == (202, None)
    first, second = arrived(site, "cc." + fresh), arrived(site, b)
    assert [one.display_name for one in first["To"].addresses] == ['Doe, "J"', ""] and second["Cc"] is None
    assert [
        (m["From"].addresses[0].display_name, m["Subject"], m.get_all("X-Kind"), body_of(m, "html"))
        for m in (first, second)
    ] == [("Zoë", "Only <Ann>", ["own"], "<Ann> longer {{name}}"), ("Shop", "All", ["all"], "-name- -name-x {{name}}")]
    assert [(p["Content-ID"], p.get_filename()) for p in first.walk() if p.get_filename()] == [("<logo>", "é.png")]
    assert logged(site, a)["metadata"] == {"k": "a", "long": "x" * 9900, "sg_message_id": fields["X-Message-Id"]}
    assert copies(site, "c." + fresh) == 1 and not site.box.sink.all("c." + fresh)


@pytest.mark.parametrize(
    ("more", "status", "words"),
    [
        ({"template_id": "d-1"}, 400, "no template shop/d-1"),
        ({"asm": {"group_id": "x"}}, 400, "group_id"),
        ({"mail_settings": {"bypass_list_management": {"enable": True}}}, 400, "may not use this class"),
        ({"tracking_settings": {"subscription_tracking": {"enable": True}}}, 400, "substitution_tag"),
        ({"content": [{"type": "text/calendar", "value": "x"}]}, 400, "attachments"),
        ({"send_at": "soon"}, 400, "send_at"),
        ({"ip_pool_name": "nowhere"}, 400, "pool"),
        ({"mail_settings": {"sandbox_mode": {"enable": True}}}, 200, None),
    ],
    ids=lambda value: next(iter(value)) if isinstance(value, dict) else "",
)
def test_sendgrid_sends_nothing(site, fresh, more, status, words):
    got, answer, _ = site.sendgrid(fresh, **more)
    assert got == status and (words is None or words in answer["errors"][0]["message"]), answer
    assert copies(site, fresh) == 0


# ---- events and suppressions


def causes(site, address):
    return sorted(e["cause"] for e in site.api.do("GET", "suppressions", address=address)["suppressions"])


def test_events_and_suppressions(site, fresh):
    gone, begin = "gone." + fresh, time.time() - 0.002
    to = [gone, "blocked." + fresh, *(f"{i}.{fresh}" for i in range(10))]
    first = site.mailgun(to, variables({}), ("o:tag", "x"), ("o:tag", fresh))[1]["id"]
    assert site.mailgun("other." + fresh, ("o:tag", "x"))[0] == 200
    wait_until(lambda: causes(site, gone), 30, "the dead address is suppressed")
    wait_until(lambda: len(site.events(event="delivered OR failed", tags=fresh)) == len(to), 30, "the batch has ended")
    assert site.mailgun(gone, ("o:tag", "x"), ("o:tag", fresh))[0] == 200

    def complete():
        found = site.events(event="delivered OR opened OR failed", tags=f"x AND {fresh}", begin=begin, limit=3)
        return len(found) == 13 and found

    found = wait_until(complete, 30, "all events")
    assert [e["timestamp"] for e in found] == sorted(e["timestamp"] for e in found)
    assert {f"<{e['message']['headers']['message-id']}>" for e in found[:-1]} == {first}
    failed = sorted(
        (e["recipient"], e["severity"], e["delivery-status"]["code"]) for e in found if e["event"] == "failed"
    )
    assert failed == [(to[1], "temporary", 554), (gone, "permanent", 550), (gone, "permanent", 605)]
    assert found[-1] in site.events(begin=found[-1]["timestamp"], end=found[-1]["timestamp"])
    assert not site.events(tags=fresh, begin=found[-1]["timestamp"] + 0.000999, event="failed", severity="permanent")

    complaint = {"action": "add", "addresses": [gone], "cause": "complaint"}
    assert site.api.call("POST", "suppressions", complaint, {"Authorization": "Bearer " + site.secret})[0] == 200
    trusted = site.api.add_credential("shop", "trusted", protections=[])["secret"]
    for kind, secret, status, left in (
        ("unsubscribes", site.secret, 404, ["bounce", "complaint"]),
        ("complaints", site.secret, 200, ["bounce"]),
        ("bounces", site.secret, 403, ["bounce"]),
        ("bounces", trusted, 200, []),
    ):
        assert site.request("DELETE", f"/v3/{DOMAIN}/{kind}/{quote(gone)}", secret=secret)[0] == status
        assert causes(site, gone) == left


def test_a_tenant_sees_and_changes_only_its_own(site, fresh):
    other = site.api.add_tenant("blog")["credentials"][0]["secret"]
    sender = site.api.add_credential("shop", "sender", may_manage=False)["secret"]
    site.api.do("POST", "suppressions", {"action": "add", "addresses": [fresh], "tenant": "shop", "cause": "bounce"})
    assert site.mailgun(fresh)[0] == 200 and site.events(recipient=fresh)
    assert not site.events(secret=other)
    assert site.request("DELETE", f"/v3/{DOMAIN}/bounces/{fresh}", secret=other)[0] == 404
    assert site.request("DELETE", f"/v3/{DOMAIN}/bounces/{fresh}", secret=sender)[0] == 403
    assert site.request("GET", f"/v3/{DOMAIN}/events?ascending=yes", secret=sender)[0] == 403
    assert causes(site, fresh) == ["bounce"]


# ---- SMTP


def test_control_fields_are_honoured_and_removed(site, fresh):
    extra = (
        'X-SMTPAPI: {"category": ["a", "b"],\r\n'
        ' "unique_args": {"k": "1"}, "filters": {"footer": {"settings": {"enable": 0}}}}\r\n'
        'X-Mailgun-Tag: c\r\nx-mailgun-tag: d\r\nX-Mailgun-Variables: {"m": 2}\r\nX-Mailgun-Track: no\r\n'
        'X-Listmonk-Campaign: 77\r\nX-Class: normal\r\n'
    )
    site.box.submit(fresh, mail(extra=extra))
    assert [name for name in arrived(site, fresh) if name.lower().startswith("x-")] == ["X-Listmonk-Campaign"]
    event = logged(site, fresh)
    assert (event["tags"], event["metadata"]) == (list("abcd"), {"k": "1", "m": 2, "X-Listmonk-Campaign": "77"})


@pytest.mark.parametrize(
    "field",
    [
        'X-SMTPAPI: {"to": ["bob@dest.example"]}',
        "X-SMTPAPI: {",
        "X-Mailgun-Recipient-Variables: {}",
        "X-Mailgun-Drop-Message: yes",
    ],
)
def test_control_fields_that_cannot_be_honoured(site, fresh, field):
    with pytest.raises(AssertionError, match="550 5.6.0 " + field.split(":")[0]):
        site.box.submit(fresh, mail(extra=field + "\r\n"))


def test_the_login_may_be_apikey(box):
    site, listener = (
        Hosted(box),
        {"name": "main", "address": f"127.0.0.1:{box.listen_port}", "auth": "required", "auth_in_clear": True},
    )
    box.start(config=site.config({"ingress": {"listeners": [listener]}}))
    site.sign_up()
    with box.smtp() as c:
        assert c.cmd("AUTH PLAIN " + base64.b64encode(f"\0apikey\0{site.secret}".encode()).decode()).code == 235


def test_a_smarthost_gets_its_fields(box):
    box.start(config={"routes": [{"domain": "*", "via": f"[{box.sink.host}]:{box.sink.port}"}]})
    box.submit(content=mail(extra='X-SMTPAPI: {"to": ["bob@dest.example"]}\r\n'))
    assert b"X-SMTPAPI" in box.sink.one().header


# ---- a cluster


@pytest.mark.deadline(300)
def test_an_ingress_alone_waits_for_a_leader_and_asks_the_schedulers():
    with contextlib.closing(Joined(config={"ingress": {"trusted_networks": []}})) as c:
        site = Hosted(c)
        settings = site.config()
        ingress = settings.pop("ingress")
        c.overrides = merge(c.overrides, settings)
        c.grow(3).join(c.new_machine(roles=("ingress",), config={"ingress": ingress}))
        c.wait_ready()
        site.sign_up()
        to, frozen = [f"r{i}@dest.example" for i in range(300)], c.scheduler().process("scheduler")
        wait_until(lambda: site.mailgun("first@dest.example")[0] == 200, 30, "the ingress knows the domain", poll=0.2)
        frozen.signal(signal.SIGSTOP)
        assert site.mailgun(to, variables({}), ("o:tag", "batch"))[0] == 200
        frozen.signal(signal.SIGCONT)
        wait_until(lambda: len(site.events(event="delivered", tags="batch")) == len(to), 120, "all are delivered")
        assert sorted(rcpt for t in c.sink.all() for rcpt in t.rcpts) == sorted([*to, "first@dest.example"])
