"""The deliverability page in a real Chromium. POSTRIDER_SHOTS=docs/images makes the pictures of the manual."""

import csv
import json
import os
import re
import time
from signal import SIGHUP
from urllib.parse import parse_qsl, urlencode

import pytest

from harness.box import Box
from harness.browser import Browser, chromium
from harness.customers import Customers
from harness.feedback import SECRET, STRANGER, return_path, status
from harness.ports import free_port
from harness.trial import Trial
from harness.wait import wait_until

WEB, TOKEN, HOUR, DAY = f"127.0.0.1:{free_port()}", "v" * 30, 3600, 86400
MARKUP = '<img src=x onerror="alert(1)">&a=#'
CONFIG = {
    "admin": {"dashboard": WEB, "tokens": [{"name": "viewer", "role": "viewer", "token": TOKEN}]},
    "statistics": {"enabled": True, "sample_data": True},
    "feedback": {
        "keys": [{"secret": SECRET}],
        "verp": {"classes": ["bulk"], "domain": "bounces.src.example"},
    },
}
pytestmark = [
    pytest.mark.skipif(chromium() is None, reason="no chromium: deploy/install-deps.sh test-all"),
    pytest.mark.deadline(300),
]


class Page(Browser):
    def after(self, action, *arguments):
        """Does something, and waits until the page has been drawn anew."""
        self.js("window.before = document.querySelector('#figures h1'); 0")
        action(*arguments)
        self.wait("document.querySelector('#figures:not([aria-busy=true]) h1') && !window.before?.isConnected")

    def show(self, **view):
        if self.view() != view:
            self.after(self.js, f"location.hash = '#/deliverability?{urlencode(view)}'")

    def view(self):
        return dict(parse_qsl(self.js("location.hash").partition("?")[2], keep_blank_values=True))

    def rows(self, panel):
        rows = self.js(
            f"[...document.querySelectorAll('{panel} tbody tr')].map(r => [...r.cells].map(c => c.innerText))"
        )
        return [[" ".join(cell.split()) for cell in row] for row in rows]

    def sign_in(self, token, path="#/deliverability"):
        self.go(f"http://{WEB}/icon.svg")
        self.js(f"sessionStorage.setItem('token', {json.dumps(token)})")
        self.after(self.go, f"http://{WEB}/{path}")

    def picture(self, name, width, last, dark=False):
        if os.environ.get("POSTRIDER_SHOTS"):
            bottom = self.js(f"scrollTo(0, 0); document.querySelector('{last}').getBoundingClientRect().bottom")
            self.size(width, int(bottom) + 14, dark)
            self.js("new Promise(done => requestAnimationFrame(() => requestAnimationFrame(done)))")
            self.shot(os.path.join(os.environ["POSTRIDER_SHOTS"], name + ".png"))
            self.size(width, 900)


@pytest.fixture(scope="module")
def browser():
    b = Page()
    yield b
    b.close()


@pytest.fixture
def page(browser):
    browser.size(1280, 900)
    browser.said.clear()
    yield browser
    assert [s for s in browser.said if not re.search("status of 40[0139]|favicon", s)] == []
    assert all(re.match(r"about:|data:|(blob:)?http://127\.0\.0\.1:", url) for url in browser.asked)


@pytest.fixture(scope="module")
def sandbox(browser):
    box = Box("sample")
    ports = [f"--{name}-port={free_port()}" for name in ("smtp", "sink", "dashboard")]
    trial = Trial(box, "--sample-data", *ports)
    trial.url = re.search(r"Sample data +(\S+)#", trial.said())[1]
    yield trial
    browser.go("about:blank")
    trial.stop()
    box.close()


@pytest.fixture
def sample(page, sandbox):
    if not page.js("location.href").startswith(sandbox.url):
        page.after(page.go, sandbox.url + "#/deliverability")
    yield page
    assert page.said == []


def test_who_hurts_us_at_gmail_in_three_clicks(page, sandbox):
    deferrals = ("events", "list", "--event", "deferred", "--tenant", "dealblast")
    wait_until(lambda: "sample-unsolicited" in sandbox.run(*deferrals).stdout, 60, poll=0.5)
    began = sandbox.json("stats", "refusals", "--campaign", "win-back", "--since", "7d")["refusals"][0]["first"]
    page.go(sandbox.url)
    page.after(page.click, ".tabs [data-page=deliverability]")
    assert page.text(".sample").startswith("Sample data.")
    worst, *others = page.rows("#heat")
    assert page.text("#heat thead th:nth-child(2)") == "Gmail"
    assert (
        worst[0] == "dealblast"
        and re.match(r"▲[\d,]+ held back", worst[1])
        and not any("▲" in row[1] for row in others)
    )
    page.picture("deliverability", 1280, "#heat")

    page.after(page.click, "#heat td.high .share")
    assert page.text("#figures h1") == "dealblast at Gmail"
    assert re.match(rf"Deferral rate ●[\d.]+% since {time.gmtime(began).tm_mday} \w+, 09:00", page.text("#findings"))
    assert "unusual rate of unsolicited mail" in page.rows("#refusals")[0][0]
    assert page.rows("#by-campaign")[0][0] == "win-back"
    assert "▲" in page.text("#waiting.high") and page.text("[data-dest='Complaint rate']") == "no data"
    assert "Complaint rate" not in page.text("#curves")
    page.picture("deliverability-tenant", 1280, "#refusals", dark=True)

    page.after(page.click, "#refusals .reply")
    found = page.rows("#behind")
    assert found and all("sample-unsolicited-win-back@gmail.com" in row[1] for row in found)
    page.click("#behind button.id")
    page.wait("document.querySelector('#drawer[open]')?.innerText.includes('4.7.28')")
    page.after(page.js, "history.back()")
    assert page.view() == {"tenant": "dealblast", "provider": "google"} and page.said == []


def test_the_url_holds_the_view(sample):
    sample.show()
    for choice in ("by=source", "rate=complained", "range=30d"):
        sample.after(sample.click, f"[data-dest='{choice}']")
    # their order depends on the time of day
    url, sources = sample.js("location.href"), [row[0] for row in sample.rows("#heat")]
    assert {"ip-1", "ip-2", "ip-3"} <= set(sources)
    sample.go("about:blank")
    sample.after(sample.go, url)
    assert (
        sample.text("#heat h2") == "Complaint rate by provider" and [row[0] for row in sample.rows("#heat")] == sources
    )
    assert "Attempts per day" in sample.text("#curves")
    sample.show(by="source", rate="complained", range="7d")  # the complaints fill half of this period at any hour
    assert sample.rows("#heat")[0][:2] == ["ip-3", "not reported"]


def test_keyboard(sample):
    sample.show(by="source")
    sample.js("document.querySelector('#heat .share').focus()")
    sample.key("ArrowDown")
    sample.key("ArrowDown")
    sample.key("ArrowRight")
    sample.after(sample.key, "Enter", "\r")
    assert sample.text(":focus") == "ip-2 at Outlook"
    assert re.search(r"from \d+ \w+, 06:00 UTC to \d+ \w+, 20:00 UTC", sample.text("#findings"))
    sample.js("document.querySelector('#curves .csv').focus()")
    sample.key("Tab")
    sample.key("ArrowLeft")
    assert re.search(r":00 UTC: delivered [\d,]+, deferred", sample.text("#curves [role=status]"))
    sample.after(sample.key, "Enter", "\r")
    start, end = map(int, sample.view()["during"].split("-"))
    assert end - start == HOUR and sample.text("#behind h2") == "Messages: delivered, deferred, bounced"


def test_figures_lead_to_their_messages(sample):
    sample.show(tenant="helpdesk", provider="")
    sample.after(sample.click, "#totals [data-dest='Bounce rate']")
    ((_, mail, event, _),) = sample.rows("#behind")
    assert "sample-unknown-tickets@example.net" in mail and event == "bounced"
    sample.show(tenant="helpdesk")
    sample.after(sample.click, "#curves canvas")
    assert 3 * DAY < time.time() - int(sample.view()["during"].split("-")[0]) < 5 * DAY
    assert sample.rows("#behind") == [] and "The log begins on" in sample.text("#behind")


def test_warm_up_against_plan(sample, sandbox):
    sample.show(source="ip-new", range="30d")
    assert re.fullmatch(r"Gmail 1[23] of 20 [\d,]+ of [\d,]+ [\d,]+ more to grow", " ".join(sample.rows("#warm-up")[0]))
    delivered, _, plan = sample.js(
        "Chart.getChart(document.querySelector('#warm-up canvas')).data.datasets.map(d => d.data.map(p => p.y))"
    )
    (source,) = (s for s in sandbox.json("sources") if s["source"] == "ip-new")
    budgets = source["warmup"][0]["plan"]
    assert plan[:11] == [None] * 11 and plan[12:] == budgets[12 : len(plan)] and len(plan) > 13
    assert all(0.6 * budgets[day] < delivered[day] <= 1.1 * budgets[day] for day in range(10))
    sample.picture("deliverability-warm-up", 1280, "#warm-up")


def test_phone(sample):
    sample.size(390, 844)
    for view in ({}, {"source": "ip-new"}, {"events": "deferred"}, {"campaign": "big-sale", "range": "24h"}):
        sample.show(**view)
        sample.wait("document.documentElement.scrollWidth <= 390", f"{view} fits")
    assert "Expected end" in sample.text("#progress")


def test_back_offs_are_painted_in_light_and_dark(sample):
    sample.show(provider="outlook")
    for dark, colour in ((False, "0xffc05c7a"), (True, "0xffe68fa8")):  # --backoff, as the bytes of a pixel
        sample.size(1280, 900, dark)
        pixels = "document.querySelector('#curves canvas').getContext('2d').getImageData(0, 0, 600, 30).data.buffer"
        sample.wait(f"new Uint32Array({pixels}).includes({colour})")
    sample.said[:] = [s for s in sample.said if "willReadFrequently" not in s]


# ---- with figures of the test's own


def add(box, *samples, backoffs=()):
    defaults = {"time": int(time.time()) - 2 * HOUR, "provider": "google"}
    box.api.post("/api/v1/stats/samples", {"samples": [{**defaults, **s} for s in samples], "backoffs": list(backoffs)})


def test_a_small_harmful_tenant_is_first_among_many(page, shared):
    many = 10000 if os.environ.get("POSTRIDER_SOAK") else 500
    for first in range(0, many, 500):
        add(
            shared,
            *({"source": "crowd", "tenant": f"t{first + i}", "delivered": 999, "deferred": 1} for i in range(500)),
        )
    add(shared, *({"source": "crowd", "tenant": f"large{i}", "delivered": 99000, "deferred": 1000} for i in range(30)))
    add(shared, {"source": "crowd", "tenant": "small", "delivered": 300, "deferred": 200})
    page.sign_in(TOKEN, "#/deliverability?source=crowd")
    rows = page.rows("#heat")
    assert rows[0] == ["small", "▲40% 200 of 500"] and rows[-1][0] == "all others" and len(rows) == 13
    assert not page.js("document.querySelectorAll('#heat tbody tr:last-child a').length")
    assert sum(int(row[1].replace(",", "")) for row in page.rows("#by-tenant")) == many * 999 + 30 * 99000 + 300


def test_markup_stays_text(page, shared, tmp_path):
    names, now = {"tenant": MARKUP, "campaign": "=" + MARKUP, "provider": MARKUP}, int(time.time())
    backoff = {**names, "from": now - HOUR, "to": now, "reason": MARKUP}
    add(shared, {**names, "deferred": 9000, "reply": "450 <i>slow</i> down"}, backoffs=[backoff])
    page.sign_in(TOKEN)
    assert page.rows("#heat")[0][0] == MARKUP and not page.js("document.querySelectorAll('main img, main i').length")
    page.after(page.click, "#heat td.high .share")
    assert page.text("#figures h1") == f"{MARKUP} at {MARKUP}" and page.rows("#backoffs")[0][0].endswith(MARKUP)
    assert "<i>slow</i>" in page.text("#refusals") and not page.js(
        "document.querySelectorAll('main img, main i').length"
    )

    page.call("Page.setDownloadBehavior", behavior="allow", downloadPath=str(tmp_path))
    page.click("#by-campaign .csv")
    file = tmp_path / "postrider-by-campaign.csv"
    (row,) = csv.DictReader(wait_until(lambda: file.exists() and file.read_text(), 30).splitlines())
    assert (row["campaign"], row["deferred"]) == ("'=" + MARKUP, "9000")


def test_progress_and_back_offs_of_a_campaign(page, shared):
    page.sign_in(TOKEN)
    now, mine = int(time.time()), {"tenant": "news", "source": "mine", "domain": "news.example"}
    scopes = [
        ("source", "mine"),
        ("source", "theirs"),
        ("domain", "news.example"),
        ("domain", "their.example"),
        ("tenant", "they"),
    ]
    add(shared, {**mine, "campaign": "moves", "time": now - 1200, "accepted": 4000, "delivered": 900, "bounced": 100},
        {**mine, "campaign": "stuck", "accepted": 10, "delivered": 5},
        backoffs=[{"provider": "google", d: name, "from": now - HOUR, "to": now, "reason": name} for d, name in scopes])
    page.show(tenant="news", campaign="moves")
    assert "25% of 4,000 recipients done." in page.text("#progress")
    assert {row[0].split()[-1] for row in page.rows("#backoffs")} == {"mine", "news.example"}
    page.show(campaign="stuck")
    assert "cannot be estimated" in page.text("#progress")


def test_dropped_mail_is_found(page, shared):
    shared.api.post("/api/v1/suspensions", {"action": "suspend", "destination": "later.example"})
    queue_id = shared.submit("gone@later.example")
    shared.api.post("/api/v1/actions", {"action": "delete", "ids": [queue_id]})
    wait_until(lambda: shared.api.get("/api/v1/stats")["total"]["deleted"], 60, poll=0.2)
    page.sign_in(TOKEN, "#/deliverability?tenant=default")
    assert page.text("#totals .note a") == "1 dropped"
    page.after(page.click, "#totals .note a")
    assert [row[0] for row in page.rows("#behind")] == [queue_id]


def test_a_bounce_of_a_forgotten_message_is_listed(page, shared):
    path = return_path(domain="bounces.src.example")
    shared.submit(path, status("old@dest.example", "failed", "5.1.6"), sender="", source=STRANGER)
    wait_until(lambda: shared.api.get("/api/v1/stats")["total"]["bounced_later"], 60, poll=0.2)
    page.sign_in(TOKEN, "#/deliverability?events=bounced_later")
    ((_, mail, _, _),) = page.rows("#behind")
    assert mail.startswith("Unknown recipient")


def test_a_tenant_sees_its_own_figures(page, shared):
    secret = Customers(shared).add_tenant("shop")["credentials"][0]["secret"]
    add(shared, {"tenant": "shop", "campaign": "spring", "delivered": 77}, {"tenant": "rival", "delivered": 5})
    page.sign_in(secret, "")
    assert page.text("[data-dest=Delivered]") == "77" and page.rows("#by-campaign")[0][0] == "spring"
    assert "rival" not in page.text() and "Cluster" not in page.text() and not page.text("#trouble")
    page.after(page.click, "[data-dest=Delivered]")
    assert "no such message" in page.text("#behind")
    page.show(tenant="rival")
    assert not page.text("#totals") and "tenant" in page.text("#figures .empty")


def test_nothing_to_show(page, shared):
    page.sign_in(TOKEN, "#/deliverability?range=constructor&rate=x&by=y&from=-1")
    page.click("[data-dest=go]")
    page.js("document.querySelector('#drawer [name=name]').focus()")
    page.type("nobody")
    page.after(page.key, "Enter", "\r")
    assert page.view()["tenant"] == "nobody" and 'No tenant "nobody" is known' in page.text("#figures")
    page.click("[data-dest=go]")
    page.js("for (const day of document.querySelectorAll('#drawer [type=date]')) day.value = '2001-01-01'")
    page.after(page.js, "document.querySelector('#drawer form:last-child').requestSubmit()")
    assert (page.view()["from"], page.view()["to"]) == ("978307200", "978393600") and "is known" in page.text(
        "#figures"
    )
    page.show(campaign="a", source="b")
    assert "campaign" in page.text("#figures .empty") and not page.text("#trouble")
    shared.write_config({"statistics": {"enabled": False}})
    shared.processes["scheduler"].signal(SIGHUP)
    wait_until(lambda: shared.api.request("GET", "/api/v1/stats")[0] == 409, 30)
    page.show()
    assert "Statistics are off" in page.text("#figures")
