"""Stored lists, the reader's page, and the scope of an opt-out in every translation."""

import base64
import contextlib
import json
import re
from pathlib import Path
from urllib.parse import urlsplit

import pytest
from harness.box import Box
from harness.browser import Browser, chromium
from harness.cli import Cli
from harness.feedback import CLICK, events, web
from harness.hosted import SENDER, Hosted, body_of, parsed
from harness.inject import Api
from harness.receivers import Webhook
from harness.wait import wait_until

FULL = {"classes": ["transactional", "normal", "bulk"], "protections": []}
LOGO = (
    '<svg xmlns="http://www.w3.org/2000/svg" width="120" height="40"><circle cx="20" cy="20" r="18" fill="teal"/></svg>'
)
TITLE = "Tips <b>& tricks</b>"
LANGUAGES = json.loads((Path(__file__).parents[3] / "ingress/shell/readers/languages.json").read_text())


@pytest.fixture(scope="module")
def site():
    with contextlib.closing(Box("lists")) as box:
        site = Hosted(box)
        site.cli = Cli(box)
        box.start(config=site.config())
        site.sign_up(**FULL)
        Path(box.dir, "logo.svg").write_text(LOGO)
        site.cli.ok("list", "add", "shop/all", "title=Example Shop", "colour=#1a6b54", "logo=@logo.svg")
        site.cli.ok("list", "add", "shop/asm-7", f"title={TITLE}", "description=Every other Friday", "public=true")
        site.cli.ok("list", "add", "shop/offers", "title=Offers", "public=yes")
        site.cli.ok("list", "add", "shop/debtors", "title=Reminders")
        yield site


def arrives(site, to, name):
    before = len(site.box.sink.all(to))
    Api(site.port, site.secret).ok({"from": SENDER, "to": to, "text": "{{unsubscribe_url}}", "list": name})
    site.box.queue_empty()
    return len(site.box.sink.all(to)) > before


def gets(site, to):
    return [name for name in ("asm-7", "offers") if arrives(site, to, name)]


def path_of(link):
    return urlsplit(link)._replace(scheme="", netloc="").geturl()


def link_for(site, to, name="asm-7"):
    assert arrives(site, to, name)
    return path_of(body_of(parsed(site.box.sink.all(to)[-1])))


def press(site, link, form):
    status, page = web(site.web, "POST", link, form)
    assert status == 200, page
    return page


def entries(site, to):
    return sorted((e["cause"], e["list"] or "") for e in site.api.list("suppressions", address=to))


def call(site, method, path, body=None, secret=None):
    return site.request(
        method, "/v3/" + path, body and json.dumps(body), Authorization=f"Bearer {secret or site.secret}"
    )[:2]


@pytest.mark.parametrize(
    ("tag", "stays"),
    [("group_unsubscribe", ["offers"]), ("global_unsubscribe", []), ("preferences", ["offers"])],
)
def test_each_of_sendgrids_links_has_its_scope(site, fresh, tag, stays):
    content = [{"type": "text/plain", "value": f"<%asm_{tag}_raw_url%>"}]
    assert site.sendgrid(fresh, asm={"group_id": 7}, content=content)[0] == 202
    link = path_of(body_of(parsed(site.box.sink.one(fresh))))
    assert ("Offers" in web(site.web, "GET", link)[1]) == (tag == "preferences")
    assert entries(site, fresh) == []
    press(site, link, CLICK)
    assert gets(site, fresh) == stays


def test_she_leaves_and_comes_back(site, fresh):
    link = link_for(site, fresh) + "?lists"
    for form, expected in [
        ("leave=offers", ["asm-7"]),
        ("leave=-this", []),
        ("undo=offers", ["offers"]),
        ("leave=-all", []),
        ("undo=-all", ["offers"]),
        ("undo=-this", ["asm-7", "offers"]),
        ("undo=-this", ["asm-7", "offers"]),
    ]:
        press(site, link, form)
        assert gets(site, fresh) == expected, form
    assert len(events(site.box, "unsuppressed", recipient=fresh)) == 3
    for form in ("leave=debtors", "leave=", "undo=all", "other=-all"):
        assert web(site.web, "POST", link, form)[0] == 400


@pytest.mark.parametrize("cause", ["complaint", "unsubscribe", "manual"])
def test_she_undoes_only_what_she_has_done(site, fresh, cause):
    link = link_for(site, fresh)
    press(site, link, "leave=-all")
    site.cli.ok("suppress", "add", fresh, "--tenant", "shop", "--cause", cause)
    page = press(site, link, "undo=-all")
    assert entries(site, fresh) == [(cause, "")] and gets(site, fresh) == []
    assert cause == "manual" or LANGUAGES["en"]["undone"] not in page


def test_the_page_shows_only_public_lists_and_no_address(site, fresh):
    page = web(site.web, "GET", link_for(site, fresh) + "?lists")[1]
    assert "Offers" in page and "Reminders" not in page and fresh not in page and TITLE not in page
    assert "Reminders" in web(site.web, "GET", link_for(site, fresh, "debtors"))[1]


def test_without_stored_lists_the_page_names_the_domain(site, fresh):
    site.box.submit(fresh, b"From: s@src.example\r\nList-Id: <x>\r\n\r\nHi\r\n")
    link = path_of(str(parsed(site.box.sink.one(fresh))["List-Unsubscribe"]).strip("<> "))
    page = web(site.web, "GET", link)[1]
    assert "<h1>src.example</h1>" in page and "Example Shop" not in page


def test_all_languages_have_all_words():
    assert len(LANGUAGES) >= 6 and all(words.keys() == LANGUAGES["en"].keys() for words in LANGUAGES.values())


@pytest.mark.skipif(not chromium(), reason="needs Chromium")
def test_the_page_on_a_phone_by_keyboard(site, fresh):
    origin = f"http://127.0.0.1:{site.web}"
    with contextlib.closing(Browser()) as page, contextlib.closing(Webhook()) as shop:
        page.size(320, 640)
        page.call("Network.setExtraHTTPHeaders", headers={"Accept-Language": "tlh, de-CH;q=0.9, en;q=0.8"})
        link = origin + link_for(site, fresh)
        page.go(link)
        assert page.text("h1") == "Example Shop" and page.text("h2") == TITLE and page.text("button") == "Abmelden"
        assert page.js("document.images[0].naturalWidth == 120 && document.documentElement.scrollWidth <= 320")
        for notice, expected in (("done", ["offers"]), ("undone", ["asm-7", "offers"])):
            page.key("Tab")
            page.key("Enter", "\r")
            wait_until(lambda notice=notice: page.text("[role=status]") == LANGUAGES["de"][notice], 30, page.text)
            assert gets(site, fresh) == expected
        page.click("a")
        page.wait("document.querySelectorAll('button').length == 3")
        assert page.js("document.scripts.length") == 0 and all(u.startswith((origin, "data:")) for u in page.asked)
        assert [line for line in page.said if "favicon" not in line] == []

        site.cli.ok("list", "set", "shop/all", f"done_url={shop.url}?a=1&b=2")
        page.go(link)
        page.click("button")
        page.wait(f"location.href == '{shop.url}?a=1&b=2'")
        site.cli.ok("list", "set", "shop/all", "done_url=")


@pytest.mark.parametrize(
    ("words", "said"),
    [
        (["shop/new", "public=true"], "needs a name"),
        (["shop/New", "title=x"], "lower case"),
        (["shop/new", "title=x", "colour=#123456"], "belong to the list all"),
        (["shop/new", "title=a\tb"], "one line"),
        (["default/all", "colour=red;x"], "like #"),
        (["default/all", "logo=https://shop.example/logo.png"], "loads nothing"),
        (["default/all", "logo=@none.png"], "cannot read"),
        (["default/all", "done_url=javascript:alert(1)"], "like https"),
        (["shop/offers", "title=x"], "already exists"),
    ],
)
def test_wrong_fields_are_named(site, words, said):
    r = site.cli.run("list", "add", *words)
    assert r.returncode != 0 and said in r.stderr


def test_a_deleted_list_lets_nobody_back_in(site, fresh):
    site.cli.ok("list", "add", "shop/brief", "title=Brief")
    press(site, link_for(site, fresh, "Brief"), CLICK)
    site.cli.ok("list", "delete", "shop/brief")
    assert not arrives(site, fresh, "brief") and "brief" not in site.cli.ok("list", "list")
    assert base64.b64decode(site.cli.json("list", "show", "shop/all")["logo"].partition(",")[2]).decode() == LOGO


def test_another_tenant_sees_nothing(site, fresh):
    other = site.api.add_tenant("other")["credentials"][0]["secret"]
    assert call(site, "POST", "asm/groups/7/suppressions", {"recipient_emails": [fresh]})[0] == 201
    for path in ("asm/groups", "asm/suppressions", "asm/groups/7/suppressions"):
        assert call(site, "GET", path, secret=other) == (200, [])
    assert call(site, "DELETE", "asm/groups/7", secret=other)[0] == 404
    call(site, "DELETE", f"asm/groups/7/suppressions/{fresh}", secret=other)
    assert gets(site, fresh) == ["offers"]
    assert call(site, "GET", "asm/groups", secret="pr_wrong")[0] == 401
    status, answer = call(site, "POST", "asm/suppressions/global", {"recipient_emails": "x"})
    assert status == 400 and "recipient_emails" in answer["errors"][0]["message"]


def test_a_round_trip_keeps_every_scope(site, fresh):
    """Out by a webhook, SendGrid's calls or our export; in again for another tenant."""
    scopes = {"one." + fresh: "asm-7", "named." + fresh: "offers", "all." + fresh: ""}
    with contextlib.closing(Webhook()) as sendgrid, contextlib.closing(Webhook()) as mailgun:
        for name, hook in (("sendgrid", sendgrid), ("mailgun", mailgun)):
            site.api.add_webhook("shop", hook.url, label=name, format=name, kinds=["unsubscribed", "unsuppressed"])
        for to, name in scopes.items():
            link = link_for(site, to, name or "asm-7")
            press(site, link + ("" if name else "?all"), CLICK)

        def posted():
            return [e for p in sendgrid.posts for e in json.loads(p.body)]

        wait_until(lambda: len(posted()) == len(mailgun.posts) == 3, 30, posted)
        by_sendgrid, by_mailgun = posted(), [json.loads(p.body)["event-data"] for p in mailgun.posts]
        assert {e["recipient"]: e.get("mailing-list", {}).get("address", "") for e in by_mailgun} == scopes
        assert {e["email"]: (e["event"], e.get("asm_group_id")) for e in by_sendgrid} == dict(
            zip(scopes, [("group_unsubscribe", 7), ("group_unsubscribe", None), ("unsubscribe", None)], strict=True)
        )
        press(site, link_for(site, "back." + fresh), CLICK)
        press(site, path_of(body_of(parsed(site.box.sink.one("back." + fresh)))), "undo=-this")
        wait_until(
            lambda: [e["asm_group_id"] for e in posted() if e["event"] == "group_resubscribe"] == [7], 30, posted
        )
        for name in ("sendgrid", "mailgun"):
            site.api.delete("webhooks", f"shop/{name}")

    ours = site.cli.ok("suppress", "list", fresh, "-o", "csv")
    groups, everything = call(site, "GET", "asm/suppressions")[1], call(site, "GET", "suppression/unsubscribes")[1]
    without_named = {to: name for to, name in scopes.items() if name != "offers"}
    exports = {
        "events": ([json.dumps(by_sendgrid)], scopes),
        "calls": ([json.dumps(groups), json.dumps(everything)], without_named),
        "ours": ([re.sub(r"\bshop\b", "ours", ours)], scopes),
    }
    for tenant, (texts, expected) in exports.items():
        for text in texts:
            Path(site.box.dir, "unsubscribes").write_text(text)
            site.cli.ok("suppress", "import", "unsubscribes", "--tenant", tenant)
        found = site.api.list("suppressions", tenant=tenant, contains=fresh)
        assert {e["address"]: (e["cause"], e["list"] or "") for e in found} == {
            to: ("unsubscribe", name) for to, name in expected.items()
        }, tenant


def test_a_campaign_without_a_list_is_warned(site, fresh):
    site.cli.ok("suppress", "add", fresh, "--tenant", "shop", "--cause", "unsubscribe", "--list", "offers")
    Path(site.box.dir, "readers.csv").write_text(f"email\n{fresh}\n")
    Path(site.box.dir, "letter.txt").write_text("Hello {{unsubscribe_url}}\n")
    words = ["campaign", "send", "spring", "readers.csv", "letter.txt", "--tenant", "shop", "--dry-run"]
    words += ["--from", SENDER, "--subject", "Hello"]
    assert "names no list" in site.cli.run(*words).stderr
    assert "names no list" not in site.cli.run(*words, "--list", "offers").stderr
