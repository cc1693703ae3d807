"""Complaints and bounces that arrive when the event log no longer knows their recipient."""

import contextlib
import re
import signal

import pytest
from harness.box import MX, Box
from harness.cli import Cli
from harness.customer_account import Account, start
from harness.feedback import CLICK, STRANGER, complaint, events, status, web
from harness.hosted import FBL
from harness.smtp import mail
from harness.wait import wait_until

pytestmark = pytest.mark.advances_clock

FIELD = rb"X-Postrider-Recipient:(?: \S+\r\n)+"
VERP = {"classes": ["transactional", "normal", "bulk"], "domain": "bounces.src.example"}


def reload(box, config):
    before = box.api.metrics().sum("postrider_config_reloads_total", result="ok")
    box.write_config(config)
    box.processes["scheduler"].signal(signal.SIGHUP)
    wait_until(lambda: box.api.metrics().sum("postrider_config_reloads_total", result="ok") > before)


@pytest.fixture(scope="module")
def service():
    with contextlib.closing(Box("late")) as box:
        routes = [{"domain": "relayed.example", "via": f"[{MX}]:{box.smtp_port}"}]
        service = start(box, {"feedback": {"verp": VERP}, "routes": routes, "queue": {"shards": 1}})
        people = [f"{name}@dest.example" for name in ("ann", "dead", "list", "forger", "victim")]
        service.shop = Account(service, "shop")
        assert service.shop.send("smtp", [*people, "bob@relayed.example"]) == "ok"
        assert Account(service, "gone").send("json", ["former@dest.example"]) == "ok"
        box.submit("large@dest.example", mail(body="some text\r\n" * 60000))
        box.submit("linked@dest.example", mail(extra="X-Class: bulk\r\n"))
        box.queue_empty()
        reload(box, {"events": {"keep": "1s"}})
        wait_until(lambda: not box.api.get("/api/v1/log")["events"], 120)
        reload(box, {"events": {"keep": "1h"}})
        yield service


def header(box, to):
    return box.sink.one(to).content.partition(b"\r\n\r\n")[0].replace(to.encode(), b"redacted") + b"\r\n\r\n"


def complain(box, original):
    box.submit(FBL, complaint(original), sender="", source=STRANGER)


def bounce(box, to, failed):
    box.submit(box.sink.one(to).sender, status(failed, "failed", "5.1.1", header(box, to)), sender="", source=STRANGER)


def listed(box, address):
    events(box, "complained")  # passes the barrier
    return [(e["cause"], e["tenant"]) for e in box.api.get("/api/v1/suppressions", address=address)["suppressions"]]


@pytest.mark.parametrize(
    ("to", "tenant"), [("ann@dest.example", "shop"), ("bob@relayed.example", "shop"), ("large@dest.example", "default")]
)
def test_a_redacted_complaint_suppresses(service, to, tenant):
    original = header(service.box, to)
    assert b"List-Unsubscribe:" not in original
    complain(service.box, original)
    assert listed(service.box, to) == [("complaint", tenant)]


def test_mail_of_earlier_releases_is_known_by_its_link(service):
    complain(service.box, re.sub(FIELD, b"", header(service.box, "linked@dest.example")))
    assert listed(service.box, "linked@dest.example") == [("complaint", "default")]


def test_a_bounce_suppresses_only_the_address_that_has_failed(service):
    box = service.box
    bounce(box, "dead@dest.example", "dead@dest.example")
    bounce(box, "list@dest.example", "member@dest.example")
    assert [listed(box, f"{who}@dest.example") for who in ("dead", "list", "member")] == [[("bounce", "shop")], [], []]


def test_a_foreign_or_changed_field_proves_nothing(service):
    box = service.box
    own, other = header(box, "forger@dest.example"), header(box, "victim@dest.example")
    field = re.search(FIELD, other)[0]
    complain(box, re.sub(FIELD, field, own))
    complain(box, other.replace(field, field[:30] + field[30:].swapcase()))
    assert web(service.web, "POST", "/" + "".join(field.decode().split()[1:]), CLICK)[0] == 404
    assert listed(box, "victim@dest.example") == listed(box, "forger@dest.example") == []


def test_the_next_holder_of_a_name_gets_no_earlier_complaint(service):
    service.api.delete("tenants", "gone", cascade="true")
    wait_until(lambda: service.api.add_tenant("gone"), 300, "the name is free", poll=1)
    complain(service.box, header(service.box, "former@dest.example"))
    assert listed(service.box, "former@dest.example") == events(service.box, "complained", tenant="gone") == []


def test_only_a_complaint_brings_back_an_erased_address(service):
    box, to = service.box, "erased@dest.example"
    assert service.shop.send("json", [to]) == "ok"
    box.queue_empty()
    Cli(box).ok("erase", to, "--yes")
    wait_until(lambda: to not in str(box.api.get("/api/v1/log", limit=1000)), 120)
    bounce(box, to, to)
    assert to not in str(events(box, "bounced_later"))
    complain(box, header(box, to))
    assert listed(box, to) == [("complaint", "shop")]
