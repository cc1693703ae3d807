"""Opens and clicks: docs/events/tracking.md."""

import contextlib
import email.message
import email.policy
import http.client
import json
import random
import re
from urllib.parse import urlsplit

import pytest
from harness import clock, drawn_html, tls
from harness.admin import TOKEN, TOKENS
from harness.box import SEED, Box
from harness.browser import chromium
from harness.campaigns import Campaign
from harness.cli import Cli
from harness.dashboard import Dashboard
from harness.feedback import SECRET, events
from harness.hosted import SENDER, Hosted, parsed
from harness.inject import Api
from harness.ports import free_port
from harness.receivers import Webhook
from harness.reload import reload
from harness.wait import wait_until

pytestmark = pytest.mark.deadline(300)
FIREFOX = "Mozilla/5.0 (X11; Linux x86_64; rv:128.0) Gecko/20100101 Firefox/128.0"
LINK, PICTURE = r"https://[\w.:]+/leave/c\.[\w.-]+", r'<img src="(https://[\w.:]+/leave/o\.[\w-]+)"[^>]*>'
SALE, BLOG = "https://shop.example/sale", "https://shop.example/blog"
LETTER = f'<body><a href="{SALE}?a=1&amp;b=2">Sale</a> <a href="{BLOG}">Blog</a></body>'
FULL = {"classes": ["transactional", "normal", "bulk"], "protections": []}
needs_browser = pytest.mark.skipif(not chromium(), reason="needs Chromium")


def hosted(box, more=None):
    site = Hosted(box)
    site.cli = Cli(box)
    box.start(config=site.config(more))
    return site.sign_up(**FULL)


@pytest.fixture(scope="module")
def site():
    with contextlib.closing(Box("tracking")) as box:
        yield hosted(box, {"admin": {"dashboard": f"127.0.0.1:{free_port()}", "tokens": TOKENS}})


def html_of(transaction):
    return parsed(transaction).get_body(("html",)).get_content()


def sent(site, to, html=LETTER, **more):
    Api(site.port, site.secret).ok({"from": SENDER, "to": to, "html": html, "options": ["track"], **more})
    site.box.queue_empty()
    return html_of(site.box.sink.all(to)[-1])


def tracked(html):
    return ["opens"] * bool(re.search(PICTURE, html)) + ["clicks"] * bool(re.search(LINK, html))


def visit(site, link, agent=FIREFOX, method="GET"):
    """The status, and the target or the page."""
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", site.web, timeout=60)) as c:
        c.request(method, urlsplit(link).path, headers={"User-Agent": agent})
        r = c.getresponse()
        return r.status, r.headers.get("Location") or r.read().decode("latin-1")


def seen(site, kind, to, count):
    return wait_until(lambda: len(found := events(site.box, kind, recipient=to)) >= count and found, advance=True)


def problem(box):
    return " ".join(p["text"] for p in box.api.get("/api/v2/status")["problems"] if p["kind"] == "tracking_unavailable")


@pytest.mark.parametrize(
    ("options", "expected"),
    [
        ([], []),
        (["track"], ["opens", "clicks"]),
        (["track-opens"], ["opens"]),
        (["track", "no-track-opens"], ["clicks"]),
    ],
)
def test_it_is_off_until_asked_for(site, fresh, options, expected):
    assert tracked(sent(site, fresh, options=options)) == expected


@pytest.mark.parametrize(
    ("field", "expected"),
    [
        ("X-Postrider-Options: track-clicks", ["clicks"]),
        ("X-Mailgun-Track: yes\r\nX-Mailgun-Track-Clicks: no", ["opens"]),
        ('X-SMTPAPI: {"filters": {"clicktrack": {"settings": {"enable": 1}}}}', ["clicks"]),
    ],
)
def test_by_smtp_each_recipient_has_its_own_links(site, fresh, field, expected):
    site.box.submit([f"a{fresh}", f"b{fresh}"], f"{field}\r\nContent-Type: text/html\r\n\r\n{LETTER}\r\n".encode())
    first, second = (html_of(site.box.sink.one(f"{name}{fresh}")) for name in "ab")
    assert (tracked(first), first != second) == (expected, True)


def test_what_is_left_alone(site, fresh):
    own = "https://shop.example/bye/7"
    links = [
        own,
        "{{unsubscribe_url}}",
        SALE + "?u={{unsubscribe_url}}",
        "mailto:a@b.example",
        SALE + '" clicktracking="off',
    ]
    letter = "".join(f'<a href="{link}">x</a>' for link in links)
    html = sent(site, fresh, letter, headers={"List-Unsubscribe": f"<{own}>"}, text=SALE)
    assert (tracked(html), html.count("https://u.ours.example/leave/")) == (["opens"], 3)
    signed = f"--b\r\nContent-Type: text/html\r\n\r\n{LETTER}\r\n--b--\r\n".encode()
    site.box.submit(
        f"s{fresh}", b"X-Postrider-Options: track\r\nContent-Type: multipart/signed; boundary=b\r\n\r\n" + signed
    )
    assert site.box.sink.one(f"s{fresh}").content.endswith(signed)


@pytest.mark.parametrize(("lines", "expected"), [(9000, ["opens", "clicks"]), (40000, [])])
def test_a_large_letter_is_whole(site, fresh, lines, expected):
    text = "".join(f"<p>{n:060}</p>\r\n" for n in range(lines))
    html = sent(site, fresh, text + LETTER)
    assert (tracked(html), html.startswith(text), site.is_signed(site.box.sink.one(fresh))) == (expected, True, True)


def without_targets(html):
    return re.sub(r"""(?is)(href\s*=\s*)(?:(["']).*?\2|[^\s>]+)""", r"\1\2", html.rstrip()).split("<")


@needs_browser
def test_a_browser_finds_the_same_targets(site, fresh):
    rng, followed = random.Random(SEED), 0
    hrefs = "[...new DOMParser().parseFromString(%s, 'text/html').querySelectorAll('a')].map(a => a.href)"
    with contextlib.closing(Dashboard()) as browser:
        for n in range(30):
            letter, m = drawn_html.letter(rng), email.message.EmailMessage(email.policy.SMTP)
            m["From"], m["X-Postrider-Options"] = SENDER, "track"
            m.set_content(
                letter.encode(), "text", "html", rng.choice(["quoted-printable", "base64"]), params={"charset": "utf-8"}
            )
            query = f"?from={SENDER}&to={n}{fresh}"
            Api(site.port, site.secret).ok(m.as_bytes(), kind="message/rfc822", query=query)
            got = site.box.sink.one(f"{n}{fresh}")
            original = email.message_from_bytes(m.as_bytes(), policy=email.policy.default).get_content()
            html, pictures = re.subn(PICTURE, "", html_of(got))
            assert (site.is_signed(got), pictures) == (True, 1)
            assert without_targets(html) == without_targets(original)
            assert ('href="https://shop.example/vml"' in html, html.count("no.example")) == (
                False,
                original.count("no.example"),
            )
            before, after = (browser.js(hrefs % json.dumps(text)) for text in (original, html))
            targets = [visit(site, link)[1] if re.fullmatch(LINK, link) else link for link in after]
            assert browser.js(f"{json.dumps(targets)}.map(t => URL.canParse(t) ? new URL(t).href : t)") == before
            followed += sum(link != target for link, target in zip(after, targets, strict=True))
        assert followed > 300
        here = f"http://127.0.0.1:{site.web}/grüße?a=1&b=2#part"
        link = re.search(LINK, sent(site, fresh, f'<a href="{here}">x</a>'))[0]
        browser.go(f"http://127.0.0.1:{site.web}{urlsplit(link).path}")
        browser.wait(f"location.href === new URL({json.dumps(here)}).href")


def test_machines_are_told_apart_and_events_are_bounded(site, fresh):
    html = sent(site, fresh, tags=["autumn"], metadata={"order": 7})
    picture, link = re.search(PICTURE, html)[1], re.search(LINK, html)[0]
    assert visit(site, link) == (302, f"{SALE}?a=1&b=2")
    for how in ({"method": "HEAD"}, {"agent": "python-requests/2"}, {}, {}):
        clock.advance(11)
        visit(site, link, **how)
    clicks = seen(site, "clicked", fresh, 5)
    assert [(e.get("machine"), e["first"]) for e in clicks] == [("scanner", False)] * 3 + [(None, True), (None, False)]
    assert clicks[3].items() >= {"url": f"{SALE}?a=1&b=2", "tags": ["autumn"], "metadata": {"order": 7}}.items()
    assert "127.0.0.1" not in json.dumps(clicks)
    for _ in range(14):
        assert [visit(site, picture, agent)[1][:3] for agent in ("Mozilla/5.0", FIREFOX, FIREFOX)] == ["GIF"] * 3
        clock.advance(3)
    visit(site, link)
    seen(site, "clicked", fresh, 6)
    assert sorted(e.get("machine", "") for e in seen(site, "opened", fresh, 1)) == [""] * 10 + ["prefetch"] * 2
    assert " delivered " in site.cli.ok("msg", "find", "--recipient", fresh)
    assert f"{SALE}?a=1&b=2 (scanner)" in site.cli.ok("msg", "trace", clicks[0]["id"])


def test_each_format_of_webhooks(site, fresh):
    html = sent(site, fresh)
    with contextlib.closing(Webhook()) as sendgrid, contextlib.closing(Webhook()) as mailgun:
        for name, hook in (("sendgrid", sendgrid), ("mailgun", mailgun)):
            site.api.add_webhook("shop", hook.url, label=name, format=name)
        clock.advance(11)
        visit(site, re.search(PICTURE, html)[1], "Mozilla/5.0")
        visit(site, re.findall(LINK, html)[1])
        theirs = wait_until(
            lambda: len(x := [e for p in sendgrid.posts for e in json.loads(p.body)]) == 2 and x, advance=True
        )
        assert [(e["event"], e.get("sg_machine_open"), e.get("url")) for e in theirs] == [
            ("open", True, None),
            ("click", None, BLOG),
        ]
        wait_until(lambda: len(mailgun.posts) == 2, advance=True)
        theirs = [json.loads(p.body)["event-data"] for p in mailgun.posts]
        assert {(e["event"], e["client-info"]["bot"], e.get("url")) for e in theirs} == {
            ("opened", "apple", None),
            ("clicked", "", BLOG),
        }
        assert [e["url"] for e in site.events(event="clicked") if e["recipient"] == fresh] == [BLOG]
        for name in ("sendgrid", "mailgun"):
            site.api.delete("webhooks", f"shop/{name}")


def test_an_erased_reader_does_not_come_back(site, fresh):
    link = re.search(LINK, sent(site, fresh, '<a href="https://shop.example/spam/blocked?id=quixotic">x</a>'))[0]
    other = re.search(LINK, sent(site, f"other-{fresh}"))[0]
    visit(site, link)
    queue_id = seen(site, "clicked", fresh, 1)[0]["id"]
    site.cli.ok("erase", fresh, "--yes")
    wait_until(lambda: not events(site.box, "clicked", recipient=fresh), 100, advance=True)
    clock.advance(11)
    assert [visit(site, one)[0] for one in (link, other)] == [302, 302]
    seen(site, "clicked", f"other-{fresh}", 1)
    clock.advance(3)
    [left] = events(site.box, "clicked", id=queue_id)
    assert "quixotic" not in json.dumps(left)


@needs_browser
def test_a_campaigns_figures_and_active_readers(site):
    campaign = Campaign(site.box, "sale", SENDER)
    campaign.save(people := campaign.people(4))
    campaign.letter.write_text(LETTER.replace("b=2", "b={{email}}"))
    how = ("--url", f"http://127.0.0.1:{site.port}")
    campaign.send("--track", *how, env={"POSTRIDER_SEND_TOKEN": site.secret})
    letters = [html_of(site.box.sink.one(to)) for to in people] + [
        sent(site, "tag@dest.example", campaign="sale", tags=["a", "b"])
    ]
    site.box.queue_empty()
    for _ in range(2):
        clock.advance(11)
        for n, agent, links in ((0, FIREFOX, 2), (1, FIREFOX, 0), (2, "Mozilla/5.0", 2), (4, FIREFOX, 1)):
            for link in [re.search(PICTURE, letters[n])[1], *re.findall(LINK, letters[n])[:links]]:
                visit(site, link, agent)

    def figures(by):
        rows = site.cli.json("stats", "--campaign", "sale", "--by", by)["rows"]
        return {
            r["key"][by]: [r["total"][x] for x in ("delivered", "opened", "clicked", "clicked_with_machines")]
            for r in rows
        }

    wait_until(lambda: figures("provider") == {"": [5, 3, 2, 3]}, 60, lambda: figures("provider"), advance=True)
    assert figures("link") == {SALE: [0, 0, 2, 3], BLOG: [0, 0, 1, 2]}
    assert figures("tag") == {"a": [1, 1, 1, 1], "b": [1, 1, 1, 1]}
    assert re.search(rf"{SALE} +3 ", site.cli.ok("stats", "--campaign", "sale", "--by", "link", "--machines"))
    active = {people[0], people[1], "tag@dest.example"}
    assert {r["email"] for r in site.cli.json("campaign", "readers", "sale", "--clicked")} == active - {people[1]}
    again = Campaign(site.box, "again", SENDER)
    again.list.write_text(site.cli.ok("campaign", "readers", "sale"))
    again.send(*how, env={"POSTRIDER_SEND_TOKEN": site.secret})
    site.box.queue_empty()
    assert {to for to in [*people, *active] if len(site.box.sink.all(to)) == 2} == active
    with contextlib.closing(Dashboard()) as page:
        page.visit(site.box.config["admin"]["dashboard"], "deliverability?campaign=sale", TOKEN)
        page.shows("#readers", "3 (60.0%) opened, 2 (40.0%) clicked", BLOG, "Tag")
        page.fits("readers")
        assert {
            row["email"] for row in page.download('[data-dest="csv sale-readers"]', site.box.dir + "/saved")[1]
        } == active
        assert page.script_errors() == []


def test_a_link_outlives_the_queue_and_its_key(box):
    site = hosted(box)
    link = re.findall(LINK, sent(site, "ann@dest.example"))[1]
    clock.advance(11)
    box.processes["scheduler"].stop()
    assert visit(site, link) == (302, BLOG)
    box.processes["scheduler"].start()
    box.wait_ready()
    assert seen(site, "clicked", "ann@dest.example", 1)[0]["first"]
    forged = link.rsplit(".", 1)[0] + ".aHR0cHM6Ly9ldmlsLmV4YW1wbGUv"
    assert [visit(site, one)[0] for one in (forged, link[:-1], link.rsplit(".", 1)[0])] == [404] * 3
    new = {"secret": "the secret of the next year"}
    reload(box, {"feedback": {"keys": [new, {"secret": SECRET}]}})
    assert visit(site, link) == (302, BLOG)
    reload(box, {"feedback": {"keys": [new]}})
    assert f'<a href="{BLOG}"' in visit(site, link)[1]


def test_without_a_url_the_operator_is_told(box):
    box.start()
    box.submit(
        "ann@dest.example", f"X-Postrider-Options: track\r\nContent-Type: text/html\r\n\r\n{LETTER}\r\n".encode()
    )
    assert box.sink.one("ann@dest.example").content.endswith(f"{LETTER}\r\n".encode())
    wait_until(lambda: "feedback.unsubscribe.url" in problem(box), advance=True)


@pytest.mark.machine_time
def test_a_tenants_setting_and_its_own_host(box, monkeypatch):
    certificate, key = tls.make(box.open_dir, "links.shop.example")
    monkeypatch.setenv("SSL_CERT_FILE", certificate)
    box.dns.zone("links.shop.example. A 127.0.0.1\nwrong.shop.example. A 127.0.0.1")
    site = hosted(box, {"feedback": {"unsubscribe": {"certificate": certificate, "key": key}}})

    def host():
        found = re.search(LINK, sent(site, "ann@dest.example", options=[]))
        return found and urlsplit(found[0]).hostname

    assert "link_host" in site.cli.run("tenant", "set", "shop", "link_host=a.example/x").stderr
    site.cli.ok("tenant", "set", "shop", "track=true", f"link_host=wrong.shop.example:{site.web}")
    wait_until(lambda: host() and "link_host does not work" in problem(box), poll=0.3)
    assert host() == "u.ours.example"
    site.cli.ok("tenant", "set", "shop", f"link_host=links.shop.example:{site.web}")
    wait_until(lambda: host() == "links.shop.example", 30, lambda: problem(box), poll=0.3)
    for more in ({"class": "transactional", "options": []}, {"options": ["no-track"]}):
        assert tracked(sent(site, "ann@dest.example", **more)) == []
