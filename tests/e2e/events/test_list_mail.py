"""An opt-out stops list mail, all of it, and only that. The operator's own applications share one list."""

import contextlib
import json
import os
import random
from pathlib import Path

import pytest
from harness import users
from harness.box import Box
from harness.cli import Cli
from harness.content_filter import Filter
from harness.dsn import Report
from harness.hosted import DOMAIN, SENDER, Hosted
from harness.inject import Api
from harness.ports import free_port
from harness.smtp import Smtp, mail
from harness.wait import wait_until

FULL = {"classes": ["transactional", "normal", "bulk"], "protections": []}
CREDENTIALS = {
    "full": FULL,
    "codes": {**FULL, "class": "transactional"},
    "news": {**FULL, "class": "bulk"},
    "only-codes": {"class": "transactional", "classes": ["transactional"]},
    "narrow": {},
    "unprotected": {"protections": []},
    "protected": {"classes": FULL["classes"]},
}
OWN_LINK = {"List-Unsubscribe": "<https://shop.example/leave>"}
SIGNS = [
    {"List-Id": "<news.shop.example>"},
    {**OWN_LINK, "list-unsubscribe-post": "List-Unsubscribe=One-Click"},
    {"List-Help": "<mailto:help@shop.example>"},
    {"Precedence": "Bulk"},
    {"Precedence": "list"},
    {"X-Newsletter": "a rule adds List-Id"},
]
NO_SIGNS = [{}, {"X-Campaign": "login"}, {"X-Mailgun-Tag": "news"}, {"Precedence": "first-class"}, {"List-Price": "5"}]
NEWS = SIGNS[0]


@pytest.fixture(scope="module")
def site():
    with contextlib.closing(Box("list-mail")) as box, Filter(free_port()) as scanner:
        site = Hosted(box)
        site.cli, site.locked = Cli(box), free_port()
        rules = Path(box.dir, "rules")
        rules.write_text(f"/^X-Scan:/ FILTER smtp:[127.0.0.1]:{scanner.port}\n/^X-Newsletter:/ PREPEND List-Id: <a>\n")
        back = {"kind": "private", "filtered": True, "trusted_networks": ["127.0.0.1"]}
        listeners = [
            {"name": "main", "address": f"127.0.0.1:{box.listen_port}", "auth": "optional", "auth_in_clear": True},
            {"name": "locked", "address": f"127.0.0.1:{site.locked}", "may_set": ["campaign"]},
            {"name": "back", "address": f"127.0.0.1:{scanner.back}", "xforward_networks": ["127.0.0.1"], **back},
        ]
        config = {
            "ingress": {"listeners": listeners, "checks": {"header": [str(rules)]}},
            "routes": [{"domain": "filter:scan", "via": f"[127.0.0.1]:{scanner.port}"}],
            "customers": {"own_tenants": ["shop", "blog", "forum"]},
        }
        box.start(config=site.config(config))
        site.sign_up()
        site.keys = {name: site.api.add_credential("shop", name, **of)["secret"] for name, of in CREDENTIALS.items()}
        for name in ("blog", "forum", "customer"):
            site.keys[name] = site.api.add_tenant(name, credentials=[FULL])["credentials"][0]["secret"]
        yield site


@contextlib.contextmanager
def settings(site, more):
    site.box.write_config(more)
    site.cli.ok("config", "apply")
    try:
        yield
    finally:
        site.box.write_config()
        site.cli.ok("config", "apply")


def content(fields, text="Hi"):
    return mail(sender=SENDER, body=text + "\r\n", extra="".join(f"{k}: {v}\r\n" for k, v in fields.items()))


def send(site, way, key, to, fields, link=False):
    secret = site.keys[key]
    api = Api(site.port, secret)
    text = ("%unsubscribe_url%" if way in ("smtp", "raw", "mailgun") else "{{unsubscribe_url}}") if link else "Hi"
    body = {"from": SENDER, "subject": "Hello", "text": text}
    if way == "smtp":
        with site.box.smtp() as c:
            c.expect("AUTH PLAIN " + users.plain("apikey", secret), 235)
            c.message(SENDER, [to], content(fields, text))
    elif way == "raw":
        api.ok(content(fields, text), kind="message/rfc822", query=f"?from={SENDER}&to={to}")
    elif way == "json":
        api.ok({**body, "to": to, "headers": fields})
    elif way == "stream":
        assert api.stream([{**body, "headers": fields}, {"to": to}])[1]["accepted"] == 1
    elif way == "mailgun":
        assert site.mailgun(to, ("text", text), *((f"h:{k}", v) for k, v in fields.items()), secret=secret)[0] == 200
    else:
        site.secret = secret
        tracking = {"subscription_tracking": {"enable": link, "substitution_tag": "[leave-here]"}}
        parts = [{"type": "text/plain", "value": "[leave-here]"}]
        assert site.sendgrid(to, headers=fields, content=parts, tracking_settings=tracking)[0] == 202


def suppressions(site, key, body=None, **query):
    status, answer = site.api.call(
        "POST" if body else "GET", "suppressions", body, key and {"Authorization": "Bearer " + site.keys[key]}, **query
    )
    assert status == 200, answer
    return answer


def leave(site, *people, key=None, cause="unsubscribe", **scope):
    suppressions(site, key, {"action": "add", "addresses": people, "cause": cause, **scope})


def copies(site, to):
    site.box.queue_empty()
    return len(site.box.sink.all(to))


def gets_news(site, to, key):
    before = copies(site, to)
    send(site, "json", key, to, {"Precedence": "bulk"})
    return copies(site, to) > before


def test_every_way_in_follows_one_rule(site, fresh):
    seed = int(os.environ.get("POSTRIDER_SEED", "1"))
    rng, cases = random.Random(seed), {}
    for way in ("smtp", "raw", "json", "stream", "mailgun", "sendgrid"):
        for fields in [*SIGNS, *NO_SIGNS, *NO_SIGNS, "link", "link"]:
            key, link = rng.choice(["full", "codes", *CREDENTIALS]), fields == "link"
            named = rng.choice([None] * 6 + FULL["classes"]) if key in ("full", "codes", "news") else None
            is_list = link or fields in SIGNS or way == "stream" or key == "news"
            arrives = named == "transactional" if named else not is_list and key in ("full", "codes", "only-codes")
            header = {**({} if link else fields), **({"X-Class": named} if named else {})}
            cases[f"{len(cases)}.{fresh}"] = (way, key, header, link, arrives)
    leave(site, *list(cases)[::2], tenant="shop")
    leave(site, *list(cases)[1::2], tenant="shop", cause="complaint")
    for to, (way, key, header, link, _) in cases.items():
        send(site, way, key, to, header, link)
    site.box.queue_empty()
    assert [case for to, case in cases.items() if len(site.box.sink.all(to)) != case[-1]] == [], f"seed {seed}"


WAYS = ["smtp", "raw", "json", "mailgun", "sendgrid"]


def send_many(site, way, people, fields, sender=SENDER):
    site.secret = site.keys["codes"]
    api, text = Api(site.port, site.secret), content(fields).replace(SENDER.encode(), sender.encode())
    if way == "smtp":
        with site.box.smtp() as c:
            c.expect("AUTH PLAIN " + users.plain("apikey", site.secret), 235)
            c.message(sender, people, text)
    elif way == "raw":
        api.ok(text, kind="message/rfc822", query=f"?from={sender}" + "".join(f"&to={to}" for to in people))
    elif way == "json":
        api.ok({"from": sender, "text": "Hi", "headers": fields, "recipients": people})
    elif way == "mailgun":
        more = [("from", sender), ("recipient-variables", "{}"), *((f"h:{k}", v) for k, v in fields.items())]
        assert site.mailgun(people, *more)[0] == 200
    else:
        each = [{"to": [{"email": to}]} for to in people]
        assert site.sendgrid(each, headers=fields, **{"from": {"email": sender}})[0] == 202


@pytest.mark.parametrize("way", WAYS)
def test_a_request_for_many_is_list_mail(site, fresh, way):
    leave(site, fresh, tenant="shop", cause="complaint")
    for n, fields, total in [(10, {}, 0), (9, {}, 1), (10, {"X-Class": "transactional"}, 2)]:
        send_many(site, way, [fresh, *(f"{i}.{fresh}" for i in range(1, n))], fields)
        assert copies(site, fresh) == total


def test_a_person_may_write_to_many(site, fresh):
    leave(site, fresh)
    site.box.submit([fresh, *(f"{i}.{fresh}" for i in range(12))])
    assert copies(site, fresh) == 1


@pytest.mark.parametrize("way", WAYS)
def test_the_senders_own_link_counts_only_in_a_rush(site, fresh, way):
    wiki, other = f"wiki-{way}@{DOMAIN}", f"other-{way}@{DOMAIN}"
    leave(site, fresh, tenant="shop")
    send_many(site, way, [fresh], OWN_LINK, wiki)
    assert copies(site, fresh) == 1
    for i in range(4):
        send_many(site, way, [f"{i}.{k}.{fresh}" for k in range(5)], OWN_LINK, wiki)
    for fields, sender, total in [(OWN_LINK, wiki, 1), ({}, wiki, 2), (OWN_LINK, other, 3)]:
        send_many(site, way, [fresh], fields, sender)
        assert copies(site, fresh) == total, (fields, sender)


@pytest.mark.parametrize("way", ["text", "template", "smtp"])
def test_sendgrids_tags_make_list_mail_unless_it_asks_to_bypass(site, fresh, way):
    site.api.do("PUT", "templates/shop/d-1", {"subject": "Hello", "html": '<a href="{{{unsubscribe}}}">Leave</a>'})

    def accepted(bypass, key="full"):
        site.secret, on = site.keys[key], {"enable": bypass}
        if way == "smtp":
            api = json.dumps({"filters": {"bypass_list_management": {"settings": on}}})
            send(site, way, key, fresh, {"X-SMTPAPI": api, **NEWS})
            return True
        tag = {"content": [{"type": "text/plain", "value": "<%asm_global_unsubscribe_raw_url%>"}]}
        more = tag if way == "text" else {"template_id": "d-1", "content": None}
        return site.sendgrid(fresh, mail_settings={"bypass_list_management": on}, **more)[0] == 202

    leave(site, fresh, tenant="shop")
    assert accepted(False) and copies(site, fresh) == 0
    assert accepted(True) and copies(site, fresh) == 1
    assert way == "smtp" or not accepted(True, "narrow")


def test_signs_of_one_recipient_and_of_a_large_message(site, fresh):
    leave(site, fresh, "reset." + fresh)
    api, body = Api(site.port, site.keys["codes"]), {"from": SENDER, "subject": "Hello", "text": "Hi"}
    api.ok({**body, "recipients": [{"to": fresh, "headers": NEWS}, {"to": "reset." + fresh}]})
    api.ok({**body, "to": fresh, "list": "news"})
    site.box.submit(fresh, content(SIGNS[-1], "0123456789abcd\r\n" * 20000))
    assert (copies(site, fresh), copies(site, "reset." + fresh)) == (0, 1)


def test_other_causes_and_settings_still_stop_a_reset(site, fresh):
    for cause in ("bounce", "manual", "unsubscribe"):
        leave(site, f"{cause}.{fresh}", cause=cause)
    site.box.submit(["bounce." + fresh, "manual." + fresh])
    assert copies(site, "bounce." + fresh) == copies(site, "manual." + fresh) == 0
    links = {"feedback": {"unsubscribe": {"classes": ["normal"]}}}
    for more in ({"suppression": {"unsubscribe": {"stops": "all"}}}, links):
        with settings(site, more):
            site.box.submit("unsubscribe." + fresh)
            assert copies(site, "unsubscribe." + fresh) == 0, more


def test_rcpt_does_not_refuse_what_may_be_a_reset(site, fresh):
    leave(site, fresh, tenant="blog")
    with settings(site, {"suppression": {"at_injection": "refuse"}}), Smtp(("127.0.0.1", site.locked)) as c:
        for fields in ({}, NEWS, {"X-Class": "bulk"}):
            c.message(SENDER, [fresh], content(fields))
        send(site, "json", "full", fresh, {})
        news = {"from": SENDER, "to": fresh, "subject": "Hello", "text": "Hi", "headers": NEWS}
        assert Api(site.port, site.keys["codes"]).post(news)[0] == 422
        assert copies(site, fresh) == 2


def test_a_content_filter_changes_nothing(site, fresh):
    site.cli.ok("dest", "suspend", "dest.example")
    for key in ("full", "unprotected"):
        send(site, "smtp", key, f"{key}.{fresh}", {"X-Scan": "yes"})
        site.box.log("ingress").wait("accepted", 2, to=f"{key}.{fresh}")
        leave(site, f"{key}.{fresh}")
    site.cli.ok("dest", "resume", "dest.example")
    assert (copies(site, "full." + fresh), copies(site, "unprotected." + fresh)) == (1, 0)


def test_the_operator_hears_of_many_who_have_opted_out(site, fresh):
    def tenants():
        site.box.queue_empty()
        return [e["subject"] for e in site.box.log("scheduler").events("problem", kind="opt_outs_bypassed")]

    people = [f"{i}.{fresh}" for i in range(20)]
    leave(site, *people)
    site.box.submit(people, content({"X-Tenant": "careless", "X-Class": "transactional"}))
    for some in (people[1:10], people[10:], [*people[1:], fresh]):
        site.box.submit(some, content({"X-Tenant": "careless"}))
    assert "careless" not in tenants()
    site.box.submit(people[0], content({"X-Tenant": "careless"}))
    assert "careless" in tenants()


@pytest.mark.advances_clock
def test_list_mail_causes_a_delay_notice_only_on_request(site, fresh):
    def actions(name):
        return sorted(Report(t).rcpts[0]["Action"] for t in site.box.sink.all(f"{name}.{fresh}"))

    cases = {"own": ({}, ""), "asks": (NEWS, " NOTIFY=DELAY,FAILURE"), "list": (NEWS, "")}
    cases["bulk"] = ({"X-Class": "bulk"}, "")
    with settings(site, {"queue": {"retry": ["10s"], "delay_warning": "5s", "lifetime": "40s"}}):
        for name, (fields, notify) in cases.items():
            with site.box.smtp() as c:
                c.expect(f"MAIL FROM:<{name}.{fresh}>", 250)
                c.expect(f"RCPT TO:<later.{fresh}>{notify}", 250)
                assert c.data(content(fields)) == 250
        wait_until(lambda: all("failed" in actions(name) for name in cases), 600)
    assert [name for name in cases if "delayed" in actions(name)] == ["own", "asks"]


def test_applications_share_their_list_and_their_domain(site, fresh):
    def sees(key, **query):
        return [e["tenant"] for e in suppressions(site, key, contains=fresh, **query)["suppressions"]]

    def lifts(key, **scope):
        return suppressions(site, key, {"action": "remove", "addresses": [fresh], "cause": "unsubscribe", **scope})[
            "changed"
        ]

    leave(site, fresh, key="customer")
    assert gets_news(site, fresh, "blog") and site.is_signed(site.box.sink.one(fresh))
    assert "not a verified domain" in str(site.mailgun(fresh, secret=site.keys["customer"]))
    site.unsubscribe(site.box.sink.one(fresh))
    site.box.submit(fresh, content(NEWS))
    assert not gets_news(site, fresh, "codes") and copies(site, fresh) == 1
    site.box.submit(fresh, content({**NEWS, "X-Tenant": "stranger"}))
    assert copies(site, fresh) == 2
    assert sees("full") == sees("full", address=fresh) == sees(None, tenant="default") == ["blog"]
    assert (sees("customer"), sees("narrow")) == (["customer"], [])
    assert (lifts("narrow"), lifts("full"), sees(None)) == (0, 1, ["customer"])
    assert gets_news(site, fresh, "blog")

    Path(site.box.dir, "left").write_text(fresh)
    site.cli.ok("suppress", "import", "left", "--tenant", "default", "--cause", "manual")
    site.cli.ok("suppress", "import", "left", "--tenant", "shop", "--cause", "unsubscribe", "--replace", "manual")
    assert (lifts("customer"), lifts("blog"), sees(None)) == (1, 0, ["shop"])
    assert not gets_news(site, fresh, "blog")
    assert lifts(None, tenant="forum") == 1 and gets_news(site, fresh, "blog")


def test_queued_mail_shows_what_an_export_leaves_out(site, fresh):
    site.cli.ok("tenant", "suspend", "blog")
    for fields in ({}, NEWS):
        send(site, "json", "blog", fresh, fields)
    leave(site, fresh, tenant="shop")
    queued = [site.api.get("messages", m["id"]) for m in site.box.messages()]
    found = {m["class"]: m["recipients"][0].get("suppressed") for m in queued}
    site.cli.ok("tenant", "resume", "blog")
    assert found == {"normal": None, "bulk": "unsubscribe"} and copies(site, fresh) == 1


def in_clear(site, address):
    return [e["tenant"] for e in suppressions(site, None, contains=address)["suppressions"]]


@pytest.mark.advances_clock
def test_an_erasure_covers_the_shared_list(site, fresh):
    for tenant in ("default", "shop", "customer"):
        leave(site, fresh, tenant=tenant)
    site.cli.ok("erase", fresh, "--tenant", "blog", "--yes")
    wait_until(lambda: in_clear(site, fresh) == ["customer"], 120)
    assert not gets_news(site, fresh, "blog")


@pytest.mark.advances_clock
def test_a_deleted_application_leaves_its_entries(site, fresh):
    early, late = "early." + fresh, "late." + fresh
    assert gets_news(site, early, "forum") and gets_news(site, late, "forum")
    site.unsubscribe(site.box.sink.one(early))
    site.cli.ok("domain", "move", DOMAIN, "forum")
    delete = ("tenant", "delete", "forum", "--cascade", "--yes")
    assert f"domain move {DOMAIN} shop" in site.cli.run(*delete).stderr
    site.cli.ok("domain", "move", DOMAIN, "shop")
    assert "own_tenants" in site.cli.run(*delete).stderr
    with settings(site, {"customers": {"own_tenants": ["shop", "blog"]}}):
        wait_until(lambda: not site.api.list("tenants", state="deleted"), 300)
        site.unsubscribe(site.box.sink.one(late))
        for to in (early, late):
            assert in_clear(site, to) == ["default"] and not gets_news(site, to, "blog")
        site.cli.ok("suppress", "rm", early, "--tenant", "blog", "--cause", "unsubscribe")
        assert gets_news(site, early, "blog")
