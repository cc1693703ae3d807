"""A campaign's page and the search for its mail in a real Chromium. POSTRIDER_SHOTS names a folder for pictures."""

import csv
import json
import os
import pathlib

import pytest

from harness import clock
from harness.admin import TOKEN, TOKENS
from harness.browser import Browser, chromium
from harness.ports import free_port
from harness.smtp import mail
from harness.wait import wait_until

pytestmark = [
    pytest.mark.skipif(chromium() is None, reason="no chromium: deploy/install-deps.sh test-all"),
    pytest.mark.deadline(300),
    pytest.mark.machine_time,
]
DESKTOP, PHONE = (1280, 900), (390, 844)


class Page(Browser):
    def shows(self, selector, text):
        self.wait(f"document.querySelector('{selector}')?.innerText.includes({json.dumps(text)})")

    def act(self, button):
        self.click(f'#progress [data-dest="{button}"]')
        self.js("Promise.all(document.getAnimations().map(a => a.finished)).then(() => 0)")
        self.click("#drawer [name=reason]")
        self.type("wrong price")
        self.picture(button.strip("…").lower())
        self.click("#drawer form button")

    def picture(self, name):
        assert self.js("document.documentElement.scrollWidth <= innerWidth")
        if folder := os.environ.get("POSTRIDER_SHOTS"):
            self.shot(f"{folder}/campaign-{name}-{self.js('innerWidth')}.png")


@pytest.fixture
def page():
    browser = Page(TOKEN)
    yield browser
    browser.close()
    assert [line for line in browser.said if "favicon" not in line] == []


def start_campaign(box):
    """Two readers bounce, and most of the others wait for the warm-up. Returns the dashboard's URL."""
    address = f"127.0.0.1:{free_port()}"
    box.start(
        config={
            "admin": {"dashboard": address, "tokens": TOKENS},
            "events": {"enabled": True},
            "statistics": {"enabled": True},
            "sources": [{"name": "out1", "ipv4": "127.0.9.1", "warmup": {"start": str(clock.today())}}],
            "pools": [{"name": "default", "sources": ["out1"]}],
        }
    )
    box.dns.mx("src.example", (10, "mx.dest.example"))
    box.sink.rules["rcpt"] = lambda _, to: "550 5.1.1 no such user" if to.startswith("gone") else None
    with box.smtp() as client:
        for name in ("gone1", "gone2", *(f"reader{i}" for i in range(160))):
            client.message("news@src.example", f"{name}@dest.example", mail(extra="X-Campaign: spring\r\n"))
    wait_until(lambda: box.api.get("/api/v2/stats", campaign="spring")["total"]["accepted"] == 162, 90, poll=0.5)
    return f"http://{address}/"


def test_a_campaign_from_its_page(box, page):
    url = start_campaign(box)
    page.size(*DESKTOP)
    page.go(f"{url}#/deliverability?campaign=spring&range=30d")
    for size in (DESKTOP, PHONE):
        page.size(*size)
        page.shows("#progress", "warm-up limit")
        page.shows("#progress", " UTC, in ")
        page.picture("page")
        page.act("Suspend…")
        page.shows("#progress", "wrong price")
        page.js("document.querySelector('#progress').scrollIntoView({block: 'end'}); scrollBy(0, 12)")
        page.picture("suspended")
        page.act("Resume…")
    page.shows("#progress", "Suspend…")

    page.js("location.hash = '#/messages?campaign=spring'")
    page.shows("#found", "reader")
    assert page.js("scrollY + document.querySelector('#found td').getBoundingClientRect().bottom") < PHONE[1] * 0.75
    page.picture("search")
    page.click("#more-filters")
    page.shows("#filter", "Last day")
    page.click("#found .id")
    page.shows("#drawer", "warm-up limit")
    page.picture("message")

    page.js("location.hash = '#/deliverability?campaign=spring'; window.confirm = () => true; 0")
    page.shows("#figures [aria-current]", "Week")
    page.call("Page.setDownloadBehavior", behavior="allow", downloadPath=box.dir)
    page.click("#progress .actions > :last-child")
    [export] = wait_until(lambda: list(pathlib.Path(box.dir).glob("*.csv")))
    bounces = csv.DictReader(export.read_text("utf-8-sig").splitlines())
    assert sorted(row["recipient"] for row in bounces) == ["gone1@dest.example", "gone2@dest.example"]

    page.act("Cancel…")
    page.shows("#drawer", "messages deleted")
    wait_until(lambda: not box.messages(campaign="spring"))
