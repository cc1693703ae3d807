"""Actions in a real Chromium do what the page has shown, as the receivers and the queue see it."""

import datetime
import re
import time

import pytest

from harness.admin import TOKEN, TOKENS
from harness.browser import chromium
from harness.customers import Customers
from harness.dashboard import Dashboard
from harness.ports import free_port
from harness.smtp import mail
from harness.wait import wait_until

WEB = f"127.0.0.1:{free_port()}"
VIEWER, OPERATOR = "the-token-of-a-viewer-1", "the-token-of-an-operator"
CONFIG = {
    "queue": {"retry": ["1h"]},
    "admin": {
        "dashboard": WEB,
        "tokens": [
            *TOKENS,
            {"name": "vera", "role": "viewer", "token": VIEWER},
            {"name": "otto", "role": "operator", "token": OPERATOR},
        ],
    },
    "statistics": {"enabled": True},
    "suppression": {"enabled": True},
    "tenants": [{"name": name, "connections": 10} for name in ("shop", "club", "bank")],
}
pytestmark = [
    pytest.mark.skipif(chromium() is None, reason="no chromium: deploy/install-deps.sh test-all"),
    pytest.mark.deadline(300),
]


@pytest.fixture(scope="module")
def browser():
    b = Dashboard()
    b.call("Emulation.setTimezoneOverride", timezoneId="Pacific/Kiritimati")
    yield b
    b.close()


@pytest.fixture
def page(browser):
    yield browser
    assert browser.script_errors() == []


class Receiver:
    """A domain with a host of its own."""

    def __init__(self, box, domain, **rules):
        self.box, self.domain = box, domain
        self.sink = box.new_sink(host=box.host(), rules=rules)
        box.dns.mx(domain, (10, f"mx.{domain}", self.sink.host))

    def suspend(self):
        self.box.api.post("/api/v2/suspensions", {"action": "suspend", "destination": self.domain})
        return self

    def queued(self):
        found = [r for m in self.box.messages(domain=self.domain) for r in m["recipients"] if r["status"] == "pending"]
        return sorted(r["address"] for r in found if r["address"].endswith(self.domain))

    def gets(self):
        """Resumes delivery, and returns the local parts of all who have had mail once none is left."""
        self.box.api.post("/api/v2/suspensions", {"action": "resume", "destination": self.domain})
        wait_until(lambda: not self.queued(), 60, self.queued)
        return sorted(to.split("@")[0] for t in self.sink.all() for to in t.rcpts)


def of_tenant(name, more=""):
    return mail(extra=f"X-Tenant: {name}\r\n{more}")


def suppress(box, address, **entry):
    box.api.post("/api/v2/suppressions", {"action": "add", "addresses": [address], **entry})


def entries(box, address):
    found = box.api.get("/api/v2/suppressions", address=address)["suppressions"]
    return {(s["tenant"], s["cause"]) for s in found}


def test_a_held_message_changes_only_when_that_is_confirmed(page, shared):
    there = Receiver(shared, "held.example").suspend()
    wrong, right = (shared.submit(f"{name}@held.example") for name in ("wrong", "right"))
    shared.api.post("/api/v2/actions", {"action": "hold", "ids": [wrong, right]})
    page.visit(WEB, "messages?domain=held.example", TOKEN)
    page.choose(wrong)
    page.shows("#drawer", "on hold")
    assert page.buttons("#drawer-body") == ["Release…", "Delete…", "Show the letter"]
    assert not page.count("#drawer input")
    page.fits("message-held")
    page.press("#drawer [data-dest=delete]")
    page.shows("#confirm", "Delete 1 message to 1 recipient?", "wrong@held.example")
    page.fits("message-delete")
    page.choose("back")
    page.press("#drawer [data-dest=delete]")
    page.press("#confirm [value=confirm]")  # without a reason
    assert [m["state"] for m in shared.messages(domain="held.example")] == ["held", "held"]

    page.enter("#confirm [name=reason]", "spam")
    page.shows("#result", "Deleted 1 message to 1 recipient.")
    page.close_drawer()
    page.has_rows("#found", 1)
    shared.submit("free@held.example")
    page.press("#bulk [data-dest=release]")
    page.shows("#confirm", "Release 1 message to 1 recipient?")
    page.close_drawer()
    page.choose(right)
    page.press("#drawer [data-dest=release]")
    assert page.confirm() == "Released 1 message to 1 recipient."
    assert there.gets() == ["free", "right"]


def test_delete_all_takes_what_it_has_counted(page, shared):
    there, other = (Receiver(shared, name).suspend() for name in ("bulk.example", "bystander.example"))
    for i in range(3):
        shared.submit([f"a{i}@bulk.example", f"b{i}@bulk.example", f"c{i}@bystander.example"])
    page.visit(WEB, "messages?domain=bulk.example", OPERATOR)
    page.has_rows("#found", 3)
    page.fits("search")
    shared.submit("unlisted@bulk.example")
    page.press("#bulk [data-dest=delete]")
    page.shows("#confirm", "Delete 4 messages to 7 recipients?", "domain bulk.example", "3 other recipients")
    page.has_rows("#found", 4)
    page.fits("search-delete")
    shared.submit("late@bulk.example")
    assert page.confirm("wrong list") == "Deleted 4 messages to 7 recipients."
    page.fits("search-deleted")
    page.has_rows("#found", 1)
    assert (there.gets(), other.gets()) == (["late"], ["c0", "c1", "c2"])
    [line] = [a for a in shared.api.get("/api/v2/audit")["audit"] if a["reason"] == "wrong list"]
    assert "otto" in line["who"]

    page.close_drawer()
    page.press("#bulk [data-dest=delete]")
    page.shows("#confirm", "No such mail is queued now.")
    assert not page.count("#confirm button")


def test_the_buttons_belong_to_the_search_above_them(page, shared):
    first, second = (Receiver(shared, name).suspend() for name in ("first.example", "second.example"))
    for domain in (first.domain, second.domain):
        shared.submit(f"ann@{domain}")
    page.visit(WEB, "messages?domain=first.example", TOKEN)
    page.press("#bulk [data-dest=hold]")
    page.fill("#confirm [name=reason]", "to look at")
    page.js("""window.unhindered = fetch;
        window.answering = Promise.withResolvers();
        fetch = (url, o) => (o.body ? answering.promise : Promise.resolve()).then(() => unhindered(url, o)); 0""")
    page.press("#confirm [value=confirm]")
    page.close_drawer()
    page.enter("#q", "second.example")
    page.shows("#found", "ann@second.example")
    page.js("answering.resolve()")
    page.shows("#acting", "Held 1 message")
    page.fits("acting")
    page.press("#bulk [data-dest=delete]")
    page.shows("#confirm", "domain second.example")
    page.confirm()
    page.shows("#found", "No message in the queue matches")
    assert [m["state"] for m in shared.messages(domain="first.example")] == ["held"] and second.gets() == []


def test_the_list_of_a_destination_has_actions(page, shared):
    there = Receiver(shared, "listed.example").suspend()
    for name in ("ann", "bob"):
        shared.submit(f"{name}@listed.example")
    page.visit(WEB, "", TOKEN)
    page.choose("destination listed.example")
    page.close_drawer()
    page.press("#destinations [data-dest$='listed.example']")
    page.press("#drawer a[href*=destination]")
    page.press("#bulk [data-dest=delete]")
    assert page.confirm() == "Deleted 2 messages to 2 recipients."
    assert there.gets() == []


def test_retry_of_a_destination(page, shared):
    there = Receiver(shared, "busy.example", rcpt="450 4.2.1 later")
    shared.submit("ann@busy.example")
    wait_until(lambda: shared.messages(domain="busy.example")[0]["state"] == "scheduled")
    there.sink.rules.clear()
    page.visit(WEB, "", TOKEN)
    page.press("#destinations [data-dest$='busy.example']")
    page.shows("#drawer", "Retry waiting mail")
    page.fits("destination")
    page.choose("flush")
    page.shows("#confirm", "Retry 1 message now?")
    assert not there.sink.all()
    page.confirm()
    there.sink.one("ann@busy.example")


def test_lifting_one_suppression_leaves_the_others(page, shared):
    there, ann = Receiver(shared, "left.example"), "ann@left.example"
    suppress(shared, ann, cause="bounce", for_s=86400 * 400)
    suppress(shared, ann, cause="unsubscribe", tenant="shop")
    suppress(shared, ann, cause="bounce", tenant="bank")
    page.visit(WEB, "", OPERATOR)
    page.press(".tabs [data-page=suppressions]")
    page.enter("#suppression-q", f"Ann <{ann}>")
    page.wait("location.hash.includes('Ann')")
    page.has_rows("#suppression-list", 3)
    year = datetime.datetime.fromtimestamp(time.time() + 86400 * 400, datetime.UTC).year
    page.shows("#suppression-list", "all tenants", "shop", "never", str(year))
    page.fits("suppressions")
    page.choose(f"Lift the bounce entry of {ann} for all tenants")
    page.fits("suppression-lift")
    page.press("#drawer .danger")
    page.shows("#result", "This entry is lifted.")
    page.has_rows("#suppression-list", 2)
    assert entries(shared, ann) == {("shop", "unsubscribe"), ("bank", "bounce")}
    for tenant in ("shop", "club"):
        shared.submit(ann, of_tenant(tenant, f"X-Class: bulk\r\nX-For: {tenant}\r\n"))
    assert there.gets() == ["ann"] and b"X-For: club" in there.sink.one(ann).header


def test_a_misspelt_tenant_needs_a_confirmation(page, shared):
    def suspended():
        return {s.get("tenant") for s in shared.api.get("/api/v2/suspensions")["suspensions"]}

    page.visit(WEB, "suppressions", TOKEN)
    page.press("#suppression-new")
    page.fill("#drawer [name=address]", "bob@typo.example")
    page.enter("#drawer [name=tenant]", "Shop")
    page.shows("#drawer .said", 'did you mean "shop"')
    assert not entries(shared, "bob@typo.example")
    page.enter("#drawer [name=tenant]", "shop")
    page.wait_closed()
    assert entries(shared, "bob@typo.example") == {("shop", "manual")}

    page.press(".tabs [data-page=overview]")
    page.press("#suspend")
    page.fill("#drawer [name=name]", "typo.example")
    page.enter("#drawer [name=reason]", "spam")
    page.shows("#drawer .said", "Nothing was changed", "no tenant")
    page.fits("suspend-unknown")
    page.press("#drawer [name=new_name]")
    page.enter("#drawer [name=name]", "newcomer")  # the tick was for the other name
    page.shows("#drawer .said", "newcomer")
    assert not suspended() & {"typo.example", "newcomer"}
    page.press("#drawer [name=new_name]")
    page.press("#drawer .danger")
    page.wait_closed()
    assert "newcomer" in suspended()

    page.visit(WEB, "messages?tenant=Shop", TOKEN)
    page.shows("#found", 'did you mean "shop"')


def test_a_tenant_is_suspended_on_its_page(page, shared):
    there = Receiver(shared, "tenant.example")
    page.visit(WEB, "tenants?name=club", OPERATOR)
    page.choose("suspend Tenant club")
    page.enter("#drawer [name=reason]", "unpaid")
    page.shows("#tenant-view", "Suspended by the operator", "unpaid")
    page.fits("tenant-suspended")
    shared.submit("ann@tenant.example", of_tenant("club"))
    shared.submit("bob@tenant.example", of_tenant("shop"))
    there.sink.one("bob@tenant.example")
    assert not there.sink.all("ann@tenant.example")
    page.choose("resume operator")
    page.press("#drawer .main")
    page.shows("#tenant-view", "Suspend…")
    there.sink.one("ann@tenant.example")


def test_resuming_twice_is_not_done_twice(page, shared):
    there = Receiver(shared, "twice.example").suspend()
    page.visit(WEB, "", TOKEN)
    page.choose("destination twice.example")
    there.gets()
    page.press("#drawer .main")
    page.shows("#drawer .said", "Nothing was changed")


def test_searches_read_what_people_type(page, shared):
    Receiver(shared, "typed.example").suspend()
    shared.dns.mx("gmail.com", (10, "gmail-smtp-in.l.google.com", shared.host()))
    id_, at_gmail = shared.submit("ann@typed.example"), shared.submit("ann@gmail.com")
    for typed in ("ann@typed.example ", "Ann Lee <ann@typed.example>", "@typed.example", "TYPED.example"):
        page.visit(WEB, "messages?domain=none.example", TOKEN)
        page.enter("#q", typed)
        page.shows("#found", id_)
    page.enter("#q", "gmail")
    page.shows("#found", at_gmail)

    page.visit(WEB, "messages?outcome=queued", TOKEN)
    page.shows("#found", "needs a recipient or a recipient domain")
    page.enter("#filter [name=domain]", " typed.example")
    page.shows("#mail", id_)
    page.fits("search-outcome")
    page.enter("#filter [name=first]", "2027-13-45")
    page.shows("#found", "2027-13-45 is not a date")


def test_each_recipient_has_its_own_reply(page, shared):
    replies = {"ann": "450 4.2.1 Ann is away", "bob": "452 4.2.2 Bob is full", "eve": "550 5.1.1 Eve has left"}
    there = Receiver(shared, "mixed.example", rcpt=lambda _, to: replies.get(to.split("@")[0]))
    id_ = shared.submit([f"{name}@mixed.example" for name in ("ann", "bob", "eve", "joe")])
    wait_until(lambda: there.queued() == ["ann@mixed.example", "bob@mixed.example"])

    def heading(name):
        page.visit(WEB, f"messages?recipient={name}@mixed.example", TOKEN)
        page.choose(id_)
        page.shows("#drawer .fact", f"{name}@")
        return page.js("[...document.querySelectorAll('#drawer .fact')].map(p => p.innerText).join()")

    assert re.findall("Ann|Bob|Eve", heading("ann")) == ["Ann"]
    page.shows("#drawer .recipients", *replies.values())
    page.fits("message-mixed")
    assert re.findall("Ann|Bob|Eve", heading("eve")) == ["Eve"]
    there.sink.rules.clear()
    shared.api.post("/api/v2/flush", {"destination": "mixed.example"})
    assert there.gets() == ["ann", "bob", "joe"]
    assert heading("joe").startswith("Delivered to joe@") and "Eve" not in heading("joe")


def test_suppressed_is_not_bounced(page, shared):
    there = Receiver(shared, "quiet.example")
    suppress(shared, "ann@quiet.example", cause="unsubscribe", tenant="shop")
    id_ = shared.submit("ann@quiet.example", of_tenant("shop", "X-Class: bulk\r\n"))
    assert there.gets() == []
    page.visit(WEB, "messages?domain=quiet.example", TOKEN)
    page.shows("#found .tag", "suppressed")
    page.choose(id_)
    page.shows("#drawer .fact", "Suppressed")
    assert "bounced" not in page.text("#drawer").lower()
    page.fits("message-suppressed")


def test_times_are_in_utc_and_say_so(page, shared):
    Receiver(shared, "time.example").suspend()
    id_ = shared.submit("ann@time.example")
    arrival = datetime.datetime.fromtimestamp(
        shared.messages(domain="time.example")[0]["arrival_ms"] // 1000, datetime.UTC
    )
    page.visit(WEB, f"messages?recipient=ann@time.example&first={arrival:%F}&last={arrival:%F}", TOKEN)
    page.choose(id_)
    page.shows("#drawer", f"{arrival:%T} UTC")
    assert not re.findall(r"\d\d:\d\d:\d\d(?! UTC)", page.text("main") + page.text("#drawer"))
    for place, part in (("cluster", "#audit td"), ("deliverability", "#figures .read")):
        page.visit(WEB, place, TOKEN)
        page.shows(part, " UTC")


def test_signing_in(page, shared):
    page.visit(WEB, "", None)
    for token, why in (("wrong", "not valid"), ("wröng→", "not a token")):
        page.enter("#drawer [name=token]", token)
        page.shows("#drawer .wrong", why)
        assert page.js("sessionStorage.length") == 0
    page.fits("sign-in")

    # The refusal of a request without the token arrives after the right one has been entered.
    page.js("""window.unhindered = fetch;
        window.answering = Promise.withResolvers();
        fetch = (url, o) => unhindered(url, o).then(a => (a.status === 401 ? answering.promise.then(() => a) : a));
        import('./app.js').then(app => { window.late = app.tick(); })""")
    page.enter("#drawer [name=token]", f" {TOKEN} ")
    page.shows("#strip", "In the queue")
    page.js("answering.resolve(); late")
    assert not page.js("document.querySelector('#drawer').open")

    page.visit(WEB, "", "a token that has been removed")
    page.shows("#drawer", "You have been signed out")


def test_a_viewer_is_offered_no_changes(page, shared):
    Receiver(shared, "viewed.example").suspend()
    id_ = shared.submit("ann@viewed.example", of_tenant("bank", "X-Campaign: viewed\r\n"))
    suppress(shared, "ann@viewed.example", tenant="club")
    hooks = [{"url": "https://hooks.example/", "paused": True}]
    Customers(shared).add_tenant("stored", domains=["stored.example"], webhooks=hooks)
    reading = {"5 min", "60 min", "Search", "Go to…", "Copy", "Show the letter"}
    for place, text, *drawers in (
        ("", "viewed.example", "#destinations [data-dest$='viewed.example']", "#stops .link"),
        ("messages?recipient=ann@viewed.example", "Suppressed", f"[data-dest='{id_}']"),
        ("campaigns", "viewed"),
        ("deliverability?campaign=viewed", "Progress"),
        ("suppressions", "ann@viewed.example"),
        ("tenants", "stored"),
        ("tenants?name=stored", "Webhooks", *(f"#tenant-{k} .link" for k in ("domains", "credentials", "webhooks"))),
        ("cluster", "Schedulers"),
    ):
        page.visit(WEB, place, VIEWER)
        page.shows("main", text)
        assert set(page.buttons("main")) <= reading, place
        for opener in drawers:
            page.press(opener)
            page.wait("document.querySelector('#drawer').open")
            assert not page.count("#drawer form") and set(page.buttons("#drawer-body")) <= reading, opener
            page.close_drawer()
    assert not [line for line in page.said if "403" in line]

    page.visit(WEB, "tenants?name=stored", OPERATOR)
    page.shows("#tenant-domains", "Add…")
    assert page.buttons("#tenant-credentials") == []
