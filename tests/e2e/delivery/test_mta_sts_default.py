"""MTA-STS with default settings, for domains that share a mail exchanger."""

import contextlib
import threading

import pytest
from harness import clock
from harness.cli import Cli
from harness.dns import Rule
from harness.published import POLICY_PATH, Authority, Web
from harness.tls import server_context
from harness.wait import wait_until

HOST = "mx.hoster.example"


class Hoster:
    def __init__(self, box, web):
        self.box, self.web = box, web
        self.sink = box.new_sink(host=box.host())
        box.dns.zone(f"{HOST} A {self.sink.host}")

    def start(self, threads=1, **mta_sts):
        delivery = {"tls_ca_file": self.web.authority.file, "mta_sts": {"port": self.web.port, **mta_sts}}
        limits = [{"destination": "*", "connections": 2, "timeouts": {"idle": "1m"}}]
        self.box.start(config={"delivery": {**delivery, "threads": threads}, "limits": limits})

    def domain(self, name, enforces=False, before=lambda: None):
        """Returns an address there. before: called when the policy is fetched."""
        self.box.dns.mx(name, (10, HOST))
        if enforces:
            self.box.dns.zone(f'_mta-sts.{name} TXT "v=STSv1; id=1"\nmta-sts.{name} A 127.0.0.1')
            text = f"version: STSv1\r\nmode: enforce\r\nmx: {HOST}\r\nmax_age: 86400\r\n"
            self.web.pages[f"mta-sts.{name}", POLICY_PATH] = lambda: (before(), text)[1]
        return f"user@{name}"

    def offer_tls(self):
        self.sink.tls = server_context(*self.web.authority.issue(HOST))

    def deliver(self, address):
        before = len(self.sink.all(address))
        self.box.submit(address)
        return self.sink.wait(address, before + 1)[-1]


@pytest.fixture
def hoster(box):
    with contextlib.closing(Web(Authority(box.dir))) as web:
        yield Hoster(box, web)


def test_domains_without_a_policy_share_connections(hoster):
    hoster.start()
    for i in range(20):
        hoster.deliver(hoster.domain(f"d{i}.example"))
    assert len(hoster.sink.sessions) <= 2


@pytest.mark.parametrize("slow", [0, 0.5], ids=["known", "awaited"])
def test_an_open_connection_in_clear_takes_no_mail_of_a_domain_with_a_policy(hoster, slow):
    hoster.start()
    neighbour, bank = hoster.domain("neighbour.example"), hoster.domain("bank.example", enforces=True)
    hoster.box.dns.rules["_mta-sts.bank.example"] = Rule(delay=slow)
    assert not hoster.deliver(neighbour).session.tls
    hoster.box.submit(bank)
    (record,) = hoster.box.log("deliverer").wait("delivery", rcpt=bank)
    assert record["status"] == "deferred" and "MTA-STS" in record["reply"]
    hoster.deliver(neighbour)
    assert not hoster.sink.all(bank)


def test_a_missing_record_is_cached_for_all_threads(hoster):
    hoster.box.dns.zone('_mta-sts.plain.example TXT "not a policy"', ttl=3600)
    hoster.start(threads=4)
    address = hoster.domain("plain.example")
    hoster.deliver(address)
    asked = len(hoster.box.dns.asked("_mta-sts.plain.example"))
    for _ in range(40):
        hoster.box.submit(address)
    hoster.sink.wait(address, 41)
    assert 0 < asked == len(hoster.box.dns.asked("_mta-sts.plain.example"))


def test_a_slow_policy_server_does_not_hold_up_the_neighbours(hoster):
    released = threading.Event()
    hoster.offer_tls()
    hoster.start(timeout="5m")
    slow = hoster.domain("slow.example", enforces=True, before=released.wait)
    try:
        for _ in range(100):
            hoster.box.submit(slow)
        hoster.deliver(hoster.domain("neighbour.example"))
        assert not hoster.sink.all(slow)
    finally:
        released.set()
    assert all(t.session.tls for t in hoster.sink.wait(slow, 100, timeout=60))


@pytest.mark.deadline(300)
def test_mail_waits_only_once_for_a_server_that_hangs(hoster):
    released, box = threading.Event(), hoster.box
    hoster.start(timeout="1s")
    address = hoster.domain("hangs.example", enforces=True, before=released.wait)
    try:
        hoster.deliver(address)
        box.write_config({"delivery": {"mta_sts": {"timeout": "5m"}}})
        Cli(box).ok("config", "apply")
        clock.advance(310)
        hoster.deliver(address)
        wait_until(lambda: hoster.web.fetches("hangs.example") == 2)
        assert len(box.log("deliverer").events("mta_sts_failed")) == 1
    finally:
        released.set()
