"""The dashboard's pages for tenants in a real Chromium, by keyboard. POSTRIDER_SHOTS=DIR keeps pictures."""
import json
import os

import pytest

from harness.browser import Browser, chromium
from harness.customers import Customers
from harness.ports import free_port

WEB = f"127.0.0.1:{free_port()}"
URL = "https://hooks.example/<img/src=x>"
LONG, MARKUP = "w" * 64, "<img/src=x>"
CONFIG = {"admin": {"dashboard": WEB, "loopback": "admin"}, "events": {"enabled": True},
          "tenants": [{"name": name, "rate": "5/s"} for name in (MARKUP, *(f"file{i}" for i in range(49)))]}

pytestmark = [pytest.mark.skipif(chromium() is None, reason="no chromium: deploy/install-deps.sh test-all"), pytest.mark.deadline(300)]


class Page(Browser):
    def focus(self, selector):
        self.wait(f"(e => e && (e.focus(), document.activeElement === e))(document.querySelector({json.dumps(selector)}))", selector)

    def press(self, selector):
        self.focus(selector)
        self.key("Enter", "\r")

    def fill(self, name, text):
        self.focus(f"#drawer [name='{name}']")
        self.js("document.activeElement.select()")
        self.type(text)

    def shows(self, selector, text):
        self.wait(f"document.querySelector({json.dumps(selector)})?.innerText.includes({json.dumps(text)})")

    def fits(self, name):
        assert self.js("document.querySelectorAll('main img, #drawer img').length") == 0, "a name has become markup"
        for width, dark in ((320, True), (1280, False)):
            self.size(width, 900, dark)
            assert self.js("Math.max(document.documentElement.scrollWidth, document.querySelector('#drawer').scrollWidth)") <= width, name
            if os.environ.get("POSTRIDER_SHOTS"):
                self.shot(os.path.join(os.environ["POSTRIDER_SHOTS"], f"{name}-{width}.png"))


@pytest.fixture
def page():
    p = Page()
    yield p
    p.close()


def test_a_customer_from_start_to_end(page, shared):
    api = Customers(shared)
    api.add_tenant("other")
    page.go(f"http://{WEB}/#/tenants")
    page.shows("#tenant-view", "file48 read-only")
    page.fits("tenants")
    page.press(f"[data-dest='tenant {MARKUP}']")
    page.shows("#tenant-view", "Read-only: it is defined in")
    page.fits("tenant-of-file")
    page.press("[data-dest=back]")
    page.press("[data-dest='cursor Next page']")
    page.shows("#tenant-view", "other")

    page.press("#tenant-new")
    page.fill("name", "shop")
    page.fill("domains[0]", "shop.example")
    page.fill("webhooks[0]", "ftp://hooks.example")
    page.key("Enter", "\r")
    page.shows("[name='webhooks[0]'][aria-invalid]:focus + .wrong", "https://")
    page.fits("tenant-refused")
    page.fill("webhooks[0]", URL)
    page.key("Enter", "\r")
    page.shows("#drawer", "v=DKIM1")
    page.fits("tenant-made")
    secret = page.text("#drawer .copy code")
    assert [t["name"] for t in api.call("GET", "tenants", headers={"Authorization": "Bearer " + secret})[1]["tenants"]] == ["shop"]

    page.press("#drawer .pager a")
    page.shows("#tenant-webhooks", URL)
    page.shows("#tenant-webhooks .tag", "ok")
    page.wait(f"!document.body.textContent.includes('{secret}')")
    page.press("[data-dest=edit]")
    page.fill("rate", "100/min")
    page.fits("tenant-edit")
    page.key("Enter", "\r")
    page.shows("#tenant-view", "100/min")

    page.press("[data-dest='domain shop.example']")
    page.press("#drawer [value=verify]")
    page.shows("#drawer .said", "Checked")
    assert "missing" in page.text("#drawer .records")
    page.fits("domain")
    page.key("Escape")

    page.press("[data-dest='webhook shop/default']")
    page.press("#drawer summary")
    page.press("#drawer details button")
    page.shows("#drawer .copy", "whsec_")
    page.key("Escape")
    page.press("[data-dest='webhook shop/default']")
    page.focus("#drawer [name=previous_secret]")
    page.key(" ")
    page.fits("webhook")
    page.press("#drawer .main")
    page.wait("!document.querySelector('#drawer').open")
    assert not api.get("webhooks", "shop/default")["has_previous_secret"]

    page.press("[data-dest='add credential']")
    page.fill("label", LONG)
    page.key("Enter", "\r")
    page.shows("#drawer .copy", "pr_")
    page.fits("credential-made")
    page.key("Escape")
    page.shows("#tenant-credentials", LONG)
    page.fits("tenant")

    page.press("[data-dest=back]")
    page.focus("#tenant-q")
    page.type("sho")
    page.key("Enter", "\r")
    page.shows("#tenant-view", "shop.example")
    assert "other" not in page.text("#tenant-view") and "file" not in page.text("#tenant-view")
    page.press("[data-dest='tenant shop']")
    page.press("[data-dest=edit]")
    page.press("#drawer summary")
    page.fill("confirm", "shop")
    page.key("Enter", "\r")
    page.shows("#tenant-view", "file0")
    assert api.call("GET", "domains/shop.example")[0] == 404
    assert all("400" in line or "404" in line for line in page.said), page.said
