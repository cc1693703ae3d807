"""The dashboard's pages for tenants in a real Chromium, by keyboard. POSTRIDER_SHOTS=DIR keeps pictures."""
import json
import os

import pytest

from harness import customer_account
from harness.admin import TOKEN, TOKENS
from harness.box import MX
from harness.browser import Browser, chromium
from harness.cli import Cli
from harness.customers import Customers, publish
from harness.inject import Api
from harness.ports import free_port
from harness.wait import wait_until

WEB = f"127.0.0.1:{free_port()}"
URL = "https://hooks.example/<img/src=x>"
LONG, MARKUP = "w" * 64, "<img/src=x>"
CONFIG = {"admin": {"dashboard": WEB, "tokens": TOKENS}, "events": {"enabled": True},
          "tenants": [{"name": name, "rate": "5/s"} for name in (MARKUP, *(f"file{i}" for i in range(49)))]}

pytestmark = [
    pytest.mark.skipif(chromium() is None, reason="no chromium: deploy/install-deps.sh test-all"),
    pytest.mark.deadline(300),
]


class Page(Browser):
    def focus(self, selector):
        self.wait(
            f"(e => e && (e.focus(), document.activeElement === e))(document.querySelector({json.dumps(selector)}))",
            selector,
        )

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
            widths = "document.documentElement.scrollWidth, document.querySelector('#drawer').scrollWidth"
            self.wait(f"innerWidth === {width} && Math.max({widths}) <= {width}", name)
            if os.environ.get("POSTRIDER_SHOTS"):
                self.shot(os.path.join(os.environ["POSTRIDER_SHOTS"], f"{name}-{width}.png"))


@pytest.fixture
def page():
    p = Page(TOKEN)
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
    assert [
        t["name"] for t in api.call("GET", "tenants", headers={"Authorization": "Bearer " + secret})[1]["tenants"]
    ] == ["shop"]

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
    page.press("#tenant-view [data-dest='tenant shop']")
    page.press("[data-dest=edit]")
    page.press("#drawer summary")
    page.fill("confirm", "shop")
    page.key("Enter", "\r")
    page.shows("#tenant-view", "file0")
    assert api.call("GET", "domains/shop.example")[0] == 404
    assert all("400" in line or "404" in line for line in page.said), page.said


def test_self_service(page, box):
    web, port, token = f"127.0.0.1:{free_port()}", free_port(), "the-token-of-an-operator"
    box.start(
        config={
            "admin": {"dashboard": web, "tokens": [{"name": "operator", "role": "admin", "token": token}]},
            **{part: {"enabled": True} for part in ("events", "statistics", "suppression")},
            "customers": {"self_service": True},
            "ingress": {"http": {"address": f"127.0.0.1:{port}"}},
            "replies": [
                {"name": about, "about": about, "match": text, "sample": f"450 {text}", "then": "wait", "for": "1h"}
                for about, text in (("tenant", "take a break"), ("site", "closed"))
            ],
        }
    )
    refusals = {
        "late@dest.example": "450 4.7.0 take a break",
        "a@gmail.com": "450 4.7.0 closed",
        "a@small.example": "450 4.7.0 closed",
    }
    box.sink.rules["rcpt"] = lambda _, to: refusals.get(to)
    box.dns.mx("gmail.com", (10, "gmail-smtp-in.l.google.com", MX))
    box.dns.mx("small.example", (10, "mx.small.example", MX))
    api = Customers(box)
    shop, other = api.add_tenant("shop", monthly_quota=10, queue_size="1MiB"), api.add_tenant("other")

    def sign_in(secret):
        page.fill("token", secret)
        page.key("Enter", "\r")

    page.go(f"http://{web}/")
    sign_in(shop["credentials"][0]["secret"])
    page.shows("#tenant-usage", "0 of 10")
    assert page.text(".tabs").split() == ["Account", "Deliverability", "Campaigns", "Messages", "Suppressions"]
    page.fits("customer-empty")

    page.press("[data-dest='add domain']")
    page.fill("name", MARKUP)
    page.key("Enter", "\r")
    page.shows("#drawer .wrong", "domain name")
    page.fits("customer-error")
    page.fill("name", "shop.example")
    page.key("Enter", "\r")
    page.shows("#drawer", "v=DKIM1")
    publish(box.dns, api.get("domains", "shop.example")["records"])
    page.press("#drawer [value=verify]")
    page.shows("#drawer .tag", "verified")
    page.fits("customer-domain")
    page.key("Escape")

    page.press("#tenant-credentials .link")
    page.press("#drawer summary")
    page.press("#drawer details button")
    page.shows("#drawer .copy", "pr_")
    sender = Api(port, page.text("#drawer .copy code"))
    page.key("Escape")
    message = {"from": "a@shop.example", "subject": "hi", "text": "x"}
    wait_until(lambda: sender.ok({**message, "to": "ann@dest.example"}))
    box.sink.one("ann@dest.example")
    sender.ok({**message, "to": list(refusals)})

    def backing_off():
        return sorted(b["destination"] for b in api.do("GET", "stats/backoffs", current="true")["backoffs"])

    wait_until(lambda: backing_off() == ["google", "mx:mx.dest.example", "small.example"], 20, backing_off)
    as_other = {"Authorization": "Bearer " + other["credentials"][0]["secret"]}
    (seen,) = api.call("GET", "stats/backoffs", headers=as_other, current="true")[1]["backoffs"]
    assert (seen["destination"], seen["reason"]) == (seen["provider"], "")
    page.press(".tabs [data-page=messages]")
    page.shows("#found", "ann@dest.example")
    page.fits("customer-messages")
    page.press("#found .id")
    page.shows("#drawer", "Retry…")
    assert "Hold" not in page.text("#drawer")
    page.key("Escape")

    page.press(".tabs [data-page=suppressions]")
    page.shows("#suppression-list", "No address is suppressed")
    page.press("#suppression-new")
    page.fill("address", "nobody")
    page.key("Enter", "\r")
    page.shows("#drawer .wrong", "address")
    page.fill("address", "bob@dest.example")
    page.fill("reason", MARKUP)
    page.key("Enter", "\r")
    page.shows("#suppression-list", MARKUP)
    page.fits("customer-suppressions")
    page.press("[data-dest^='Lift the manual entry of bob@dest.example']")
    page.press("#drawer .danger")
    page.shows("#result", "lifted")
    page.key("Escape")
    page.shows("#suppression-list", "No address is suppressed")

    Cli(box).ok("tenant", "suspend", "shop", "--reason", MARKUP)
    page.press(".tabs [data-page=account]")
    page.shows("#account-view", "Suspended by the operator")
    page.shows("#tenant-backoffs", "take a break")
    page.fits("customer-suspended")

    page.press("#sign-out")
    sign_in(token)
    page.focus("section[data-page=overview] [data-dest='tenant shop']")
    page.press(".tabs [data-page=tenants]")
    page.shows("#tenant-view", "shop suspended")
    page.press("#tenant-view [data-dest='tenant shop']")
    page.shows("#tenant-view", MARKUP)
    assert shop["id"] in page.text("#tenant-view")
    page.fits("tenant-suspended")
    page.press("#tenant-credentials .link")
    page.focus("#drawer [name='classes.transactional']")
    page.key(" ")
    page.fits("credential")
    assert "transactional" not in api.get("credentials", "shop/default")["classes"]
    page.press("#drawer .main")
    wait_until(lambda: "transactional" in api.get("credentials", "shop/default")["classes"])
    page.press("[data-dest='domain shop.example']")
    page.press("#drawer summary")
    page.fill("tenant", "other")
    page.key("Enter", "\r")
    page.shows("#drawer .facts", "other")
    assert all("status of 40" in line for line in page.said), page.said


def test_a_blocked_plan_and_the_search_for_an_address(page, box):
    web, token, ann = f"127.0.0.1:{free_port()}", "the-token-of-an-operator", "ann@dest.example"
    admin = {"dashboard": web, "tokens": [{"name": "operator", "role": "admin", "token": token}]}
    shop = customer_account.Account(customer_account.start(box, {"admin": admin}), "shop", monthly_quota=10)
    assert shop.send("batch", [ann, *(f"r{i}@dest.example" for i in range(8))], MARKUP) == "ok"
    assert shop.send("json", [ann], "Spring sale") == "later"
    shop.shows(ann, "refused", "delivered")
    shop.call("POST", "suppressions", {"action": "add", "addresses": [ann]})

    page.go(f"http://{web}/")
    page.fill("token", shop.support)
    page.key("Enter", "\r")
    page.shows("#tenant-usage", "Only transactional mail is accepted")
    page.shows("#tenant-sending", f":{box.listen_port}")
    page.shows("#tenant-sending", f":{shop.service.port}/api/v1/messages")
    page.fits("plan-account")
    page.go(f"http://{web}/#/messages?recipient={ann}")
    for text in ("Spring sale", "monthly quota", MARKUP, "from the tenant"):
        page.shows("#mail", text)
    page.fits("plan-search")
    page.press("#mail .id")
    page.shows("#drawer .fact", f"Delivered to {ann}")
    page.fits("plan-message")
    page.key("Escape")
    page.press("[data-dest='lift manual']")
    page.press("#drawer .danger")
    page.wait("!document.querySelector('#mail .trouble')")
    page.go(f"http://{web}/#/messages?recipient={ann}&outcome=refused&first=2020-01-01")
    page.wait("document.querySelectorAll('#mail tbody tr').length === 1")
    page.go(f"http://{web}/#/messages?recipient={ann}&last=2020-01-01")
    page.shows("#mail", "No mail matches")

    assert shop.send("json", [ann], urgent=True) == "ok"
    page.js("sessionStorage.clear()")
    page.go(f"http://{web}/?again#/tenants")
    page.fill("token", token)
    page.key("Enter", "\r")
    page.shows("#tenant-view", "shop blocked")
    page.shows("#tenant-view", "10 of 10 this month")
    page.fits("plan-tenants")
