"""Under 0.6.0 a deleted tenant's mail and data stay, and another tenant takes its name. Then comes the upgrade.
All that the first one had says "private".

The tests tell one story, in their order."""

import contextlib
import json
import time

import pytest
from harness import clock
from harness.admin import Admin
from harness.box import Box
from harness.cli import Cli
from harness.customers import Customers
from harness.earlier_release import earlier_release
from harness.hosted import SENDER, Hosted
from harness.ports import free_port
from harness.previous import OLD
from harness.receivers import SECRET, Webhook
from harness.smtp import mail
from harness.wait import wait_until

pytestmark = [
    pytest.mark.advances_clock,
    pytest.mark.skipif(not OLD, reason="POSTRIDER_OLD_BIN names no earlier version"),
]
WAITING, READER, LISTED = (f"{name}.private@dest.example" for name in ("later", "reader", "listed"))
READS = [
    "v1/events?after=0",
    *(f"v2/mail?recipient={to}" for to in (WAITING, READER, LISTED)),
    *(
        f"{version}/{path}"
        for version in ("v1", "v2")
        for path in (
            "messages",
            "history?tenant=shop",
            "log",
            "log/search?tenant=shop",
            "suppressions",
            "stats?group=campaign",
            "stats?group=campaign&since_s=30000000",
        )
    ),
]


@pytest.fixture(scope="module")
def site():
    with contextlib.closing(Box("reused")) as box, contextlib.closing(Webhook()) as hook:
        site = Hosted(box)
        site.hook, site.cli, site.dashboard = hook, Cli(box), f"127.0.0.1:{free_port()}"
        customers = {"self_service": True}
        settings = {"admin": {"dashboard": site.dashboard}, "customers": customers, "queue": {"retry": ["1h"]}}
        with earlier_release(box, {"customers": {"purge_deleted": "never", "narrow_credentials": False}}):
            box.start(config=site.config(settings))
            site.sign_up()
            marks = [("h:X-Campaign", "private"), ("h:X-Class", "bulk")]
            assert site.mailgun(READER, *marks, Idempotency_Key="first")[0] == 200
            box.sink.one(READER)
            box.submit(WAITING, mail(sender=SENDER, extra="X-Tenant: shop\r\nX-Campaign: private\r\n"), sender=SENDER)
            site.waiting = wait_until(lambda: [m["id"] for m in box.messages() if m["state"] == "scheduled"])[0]
            for cause in ("manual", "complaint"):
                suppress(site, "add", LISTED, cause=cause, reason="private")
            wait_until(lambda: leaks(site) == READS, 30, lambda: set(READS) - set(leaks(site)), poll=0.2)
            site.api.delete("tenants", "shop", cascade="true")
            site.sign_up().api.add_webhook("shop", hook.url, secret=SECRET)
        yield site


def own(site):
    return Admin(site.dashboard, token=site.secret)


def leaks(site):
    def has_private_rows(answer):
        return "private" in json.dumps([rows for rows in answer.values() if isinstance(rows, list)])

    return [path for path in READS if has_private_rows(own(site).get(f"/api/{path}"))]


def suppress(site, action, address, **more):
    return Customers(own(site)).do("POST", "suppressions", {"action": action, "addresses": [address], **more})


def entries(site, address):
    return sorted((e["cause"], e["reason"]) for e in site.api.list("suppressions", address=address))


def test_the_new_tenant_reads_nothing(site):
    assert leaks(site) == [] and site.events() == []
    reader = Admin(site.dashboard, token=site.api.add_credential("shop", "reader", may_send=False)["secret"])
    for part in ("", "/content"):
        path = f"/api/v2/messages/{site.waiting}{part}"
        assert (site.box.api.status_of(path), reader.status_of(path)) == (200, 404)
    assert own(site).get(f"/api/v2/messages/{site.waiting}/trace")["events"] == []
    assert own(site).get("/api/v2/balance")["accepted"] == 0
    (usage,) = own(site).get("/api/v2/usage")["usage"]
    assert (usage["accepted"], usage["limits"]["queue_messages"]["used"]) == (0, 0)


def test_later_events_of_the_old_mail_stay_hidden(site):
    site.unsubscribe(site.box.sink.one(READER))
    site.complain(site.box.sink.one(READER))
    wait_until(lambda: len(entries(site, READER)) == 2)
    assert leaks(site) == []
    site.cli.ok("suppress", "rm", READER, "--cause", "complaint")
    assert len(entries(site, READER)) == 1 and leaks(site) == []


def test_it_has_its_own_mail_and_figures(site):
    assert site.mailgun("own@dest.example", Idempotency_Key="first")[0] == 200
    wait_until(lambda: any(e["event"] == "delivered" for e in site.hook.events()))
    clock.advance(60 - time.time() % 60, step=1)
    site.cli.ok("msg", "retry", site.waiting)
    wait_until(lambda: site.box.api.get("/api/v2/stats")["total"]["deferred"] == 2, poll=0.2)
    total = own(site).get("/api/v2/stats")["total"]
    assert [total[k] for k in ("accepted", "delivered", "deferred", "complained", "waiting")] == [1, 1, 0, 0, 0]
    assert {e["recipient"] for e in site.events()} == {"own@dest.example"}
    assert leaks(site) == [] and "private" not in str(site.hook.events())


def test_a_move_to_the_configuration_and_back_changes_nothing(site):
    site.box.write_config({"tenants": [{"name": "shop", "rate": "9/s"}]})
    site.cli.ok("config", "apply")
    site.api.delete("tenants", "shop")
    assert leaks(site) == [] and site.events()
    site.box.write_config()
    site.cli.ok("config", "apply")
    site.api.add_tenant("shop", credentials=())
    assert leaks(site) == [] and site.events()


def test_it_changes_nothing(site):
    for action in ("retry", "delete", "bounce"):
        for selection in ({"all": True}, {"ids": [site.waiting]}, {"filter": {"recipient": WAITING}}):
            assert own(site).post("/api/v2/actions", {"action": action, **selection})["matched"] == 0
    assert [suppress(site, action, LISTED)["changed"] for action in ("remove", "add", "remove")] == [0, 1, 1]
    assert entries(site, LISTED) == [("complaint", "private"), ("manual", "private")]
    assert own(site).get("/api/v2/suppressions")["suppressions"] == []
    for address in (WAITING, READER):
        Customers(own(site)).do("POST", "erasures", {"address": address})
    wait_until(lambda: all(e["erased_ms"] for e in site.api.list("erasures")), 60, poll=0.2)
    assert [e["recipients"] + e["events"] + e["suppressions"] for e in site.api.list("erasures")] == [0, 0]
    assert [m["id"] for m in site.box.messages()] == [site.waiting]


def test_the_old_mail_is_sent_and_its_bounce_is_hidden(site):
    suppress(site, "add", WAITING)
    site.box.sink.rules["rcpt"] = lambda _, to: "550 5.1.1 no such user" if to == WAITING else "450 4.2.1 try again"
    site.cli.ok("msg", "retry", site.waiting)
    wait_until(lambda: [m["sender"] for m in site.box.messages()] == [""] and len(entries(site, WAITING)) == 2)
    wait_until(lambda: site.box.api.get("/api/v2/stats")["total"]["bounced"], poll=0.2)
    wait_until(lambda: site.box.messages()[0]["attempts"])
    assert own(site).get("/api/v2/messages")["messages"] == []
    assert [e["cause"] for e in own(site).get("/api/v2/suppressions")["suppressions"]] == ["manual"]
    assert [u["bounced"] for u in own(site).get("/api/v2/usage")["usage"]] == [0]
