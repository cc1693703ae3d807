"""The list of campaigns, a campaign's page and the search for its mail in a real Chromium."""

import contextlib
import pathlib
import time

import pytest

from harness import clock
from harness.admin import TOKEN, TOKENS
from harness.browser import chromium
from harness.customers import Customers
from harness.dashboard import PHONE, Dashboard
from harness.feedback import SECRET, STRANGER, status
from harness.ports import free_port
from harness.smtp import mail
from harness.wait import wait_until

pytestmark = [
    pytest.mark.skipif(chromium() is None, reason="no chromium: deploy/install-deps.sh test-all"),
    pytest.mark.deadline(300),
    pytest.mark.machine_time,
]
WEB = f"127.0.0.1:{free_port()}"
CONFIG = {
    "admin": {"dashboard": WEB, "tokens": TOKENS},
    "statistics": {"enabled": True},
    "feedback": {"keys": [{"secret": SECRET}], "verp": {"classes": ["bulk"], "domain": "bounces.src.example"}},
    "customers": {"self_service": True},
    "timing": {"future_release": True},
}


@pytest.fixture(scope="module")
def browser():
    with contextlib.closing(Dashboard()) as b:
        yield b


@pytest.fixture
def page(browser):
    yield browser
    assert browser.script_errors() == []


def letter(campaign, tenant="shop"):
    return mail(extra=f"X-Campaign: {campaign}\r\nX-Tenant: {tenant}\r\n")


def answer_to(box, to, content):
    with box.smtp() as client:
        for line in ("MAIL FROM:<news@src.example>", f"RCPT TO:<{to}>", "DATA"):
            client.cmd(line)
        return client.cmd(content.decode() + ".").code


def suspend(box, **which):
    box.api.post("/api/v2/suspensions", {"action": "suspend", "new_name": True, **which})


def test_a_campaign_waits_for_its_hours(page, shared):
    hours = "-".join(time.strftime("%H:%M", time.gmtime(time.time() + later * 3600)) for later in (2, 3))
    which = {"campaign": "evening", "tenant": "shop", "new_name": True}
    shared.api.post("/api/v2/campaigns", {"action": "hours", "hours": hours, "time_zone": "UTC", **which})
    shared.submit("evening@dest.example", letter("evening"))
    page.visit(WEB, "campaigns", TOKEN)
    page.shows("#campaign-list", "scheduled", f"waits for its sending hours {hours} UTC")
    page.choose("deliverability evening of shop")
    page.shows("#progress", "waits for its sending hours")
    page.fits("campaign-hours")
    shared.api.post("/api/v2/campaigns", {"action": "hours", "hours": "any", **which})
    shared.sink.one("evening@dest.example")


def test_cancel_between_two_batches(page, shared):
    shared.submit("first@dest.example", letter("batches"))
    shared.sink.one("first@dest.example")
    page.visit(WEB, "campaigns", TOKEN)
    page.shows("#campaign-list", "batches", "sending")
    page.choose("deliverability batches of shop")
    page.shows("#progress", "1 of 1 recipient done so far")
    page.fits("campaign-between-batches")

    shared.submit("second@dest.example", letter("batches"), params=" HOLDFOR=3600")
    page.choose("cancel Campaign batches of shop")
    page.shows("#confirm", "delete 1 message to 1 recipient?")
    page.fits("campaign-cancel")
    assert page.confirm("wrong price").startswith("Cancelled")
    page.close_drawer()
    page.shows("#progress", "cancelled", "wrong price")
    page.fits("campaign-cancelled")
    assert answer_to(shared, "third@dest.example", letter("batches")) == 550
    wait_until(lambda: not shared.messages(campaign="batches"))

    page.choose("resume Campaign batches of shop")
    assert page.confirm() == "Resumed."
    shared.submit("fourth@dest.example", letter("batches"))
    shared.sink.one("fourth@dest.example")
    assert not shared.sink.all("second@dest.example") + shared.sink.all("third@dest.example")


def test_a_scheduled_campaign_is_listed(page, shared):
    shared.submit("later@dest.example", letter("<img/src=x>"), params=" HOLDFOR=3600")
    page.visit(WEB, "campaigns", TOKEN)
    page.choose("scheduled")
    page.wait("location.hash.includes('scheduled')")
    page.shows("#campaign-list", "<img/src=x>", "starts", " UTC")
    page.choose("cancel Campaign <img/src=x> of shop")
    page.confirm()
    page.wait("!document.querySelector('#campaign-list').innerText.includes('<img')")
    wait_until(lambda: not shared.messages(campaign="<img/src=x>"))


def test_resume_is_for_one_tenant(page, shared):
    suspend(shared, campaign="sale", reason="both")
    for tenant in ("north", "south"):
        shared.submit(f"{tenant}@dest.example", letter("sale", tenant))
    page.visit(WEB, "campaigns", TOKEN)
    page.shows("#campaign-list", "north", "south")
    page.fits("campaigns")
    page.choose("resume Campaign sale of north")
    page.shows("#confirm", "Send 1 message to 1 recipient?", "stay suspended")
    page.confirm()
    shared.sink.one("north@dest.example")
    page.visit(WEB, "deliverability?campaign=sale", TOKEN)
    page.shows("#progress", "north", "south suspended")
    page.fits("campaign-of-two")
    assert not shared.sink.all("south@dest.example") and len(shared.messages(tenant="south")) == 1


def test_a_customer_cancels_its_own_campaign(page, shared):
    secret = Customers(shared).add_tenant("customer")["credentials"][0]["secret"]
    Customers(shared).verified_domain("customer", "customer.example")
    for tenant in ("customer", "rival"):
        sender = f"news@{tenant}.example"
        content = mail(sender=sender, extra=f"X-Campaign: same\r\nX-Tenant: {tenant}\r\n")
        shared.submit("ann@dest.example", content, sender, " HOLDFOR=3600")
    page.visit(WEB, "campaigns", secret)
    page.has_rows("#campaign-list", 1)
    assert page.buttons("#campaign-list") == ["Cancel…"]
    page.choose("cancel Campaign same of customer")
    page.confirm()
    page.shows("#campaign-list td:nth-child(2)", "cancelled")
    page.fits("campaigns-of-customer")
    wait_until(lambda: [m["tenant"] for m in shared.messages(campaign="same")] == ["rival"])


def test_a_repeated_report_is_exported_once(page, shared):
    shared.submit("moved@dest.example", mail(extra="X-Campaign: reported\r\nX-Class: bulk\r\n"))
    return_path = shared.sink.one("moved@dest.example").sender
    for _ in range(2):
        shared.submit(return_path, status("moved@dest.example", "failed", "5.1.6"), sender="", source=STRANGER)
    wait_until(lambda: len(shared.api.get("/api/v2/log/search", event="bounced_later")["events"]) == 2, 60)
    page.visit(WEB, "deliverability?campaign=reported", TOKEN)
    _, rows = page.download("#progress .csv", shared.dir)
    assert [row["recipient"] for row in rows] == ["moved@dest.example"]


def start_campaign(box, readers, **config):
    """Two more readers bounce. Returns the dashboard's address."""
    address = f"127.0.0.1:{free_port()}"
    box.start(config={**CONFIG, "admin": {"dashboard": address, "tokens": TOKENS}, **config})
    box.dns.mx("src.example", (10, "mx.dest.example"))
    box.sink.rules["rcpt"] = lambda _, to: "550 5.1.1 no such user" if to.startswith("gone") else None
    with box.smtp() as client:
        for name in ("gone1", "gone2", *(f"reader{i}" for i in range(readers))):
            client.message("news@src.example", f"{name}@dest.example", mail(extra="X-Campaign: spring\r\n"))

    def counted():
        total = box.api.get("/api/v2/stats", campaign="spring")["total"]
        return (total["accepted"], total["bounced"]) == (readers + 2, 2)

    wait_until(counted, 90, poll=0.5)
    return address


def test_a_campaign_from_its_page(box, page):
    """Most readers wait for the warm-up."""
    source = {"name": "out1", "ipv4": "127.0.9.1", "warmup": {"start": str(clock.today())}}
    web = start_campaign(box, 160, sources=[source], pools=[{"name": "default", "sources": ["out1"]}])
    page.visit(web, "deliverability?campaign=spring&range=30d", TOKEN)
    page.shows("#progress", "warm-up limit", " UTC, in ")
    page.fits("campaign-page")
    page.choose("suspend Campaign spring of default")
    page.enter("#drawer [name=reason]", "wrong price")
    page.shows("#progress", "wrong price")
    page.size(*PHONE)
    page.js("document.querySelector('#progress').scrollIntoView({block: 'end'}); scrollBy(0, 12)")
    page.fits("campaign-suspended")
    page.choose("resume Campaign spring of default")
    page.confirm()
    page.shows("#progress", "Suspend…")

    page.size(*PHONE)
    page.js("location.hash = '#/messages?campaign=spring'")
    page.shows("#found", "reader")
    assert page.js("scrollY + document.querySelector('#found td').getBoundingClientRect().bottom") < PHONE[1] * 0.75
    page.press("#more-filters")
    page.shows("#filter", "Last day")
    page.press("#found .id")
    page.shows("#drawer", "warm-up limit")
    page.fits("campaign-message")

    page.visit(web, "deliverability?campaign=spring", TOKEN)
    _, bounces = page.download("#progress .csv", box.dir)
    assert sorted(row["recipient"] for row in bounces) == ["gone1@dest.example", "gone2@dest.example"]
    page.choose("cancel Campaign spring of default")
    page.confirm()
    wait_until(lambda: not box.messages(campaign="spring"))


def test_an_export_from_an_aged_log_says_so(box, page):
    web = start_campaign(box, 0, events={"keep": "1s"})
    wait_until(lambda: not box.api.get("/api/v2/log/search", event="bounced")["events"], 120, poll=0.5)
    page.visit(web, "deliverability?campaign=spring", TOKEN)
    page.shows("#progress", "2 failed")
    page.call("Page.setDownloadBehavior", behavior="allow", downloadPath=box.dir)
    page.press("#progress .csv")
    page.shows("#drawer", "The export is incomplete", "The event log lacks events", "there is no file")
    page.fits("export-incomplete")
    assert not list(pathlib.Path(box.dir).glob("*.csv"))
