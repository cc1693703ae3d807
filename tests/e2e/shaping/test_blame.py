"""One bad domain, sender, campaign or message at a shared destination holds back no other mail; a real block still
stops all of it."""
import itertools

import pytest

from harness.box import Box
from harness.cli import Cli
from harness.ports import free_port
from harness.smtp import Smtp
from harness.wait import wait_until

OUT1, OUT2, RELAY = "127.0.8.1", "127.0.8.2", "127.0.7.1"
LISTED = "550 5.7.1 Service unavailable, client host [192.0.2.1] blocked using list.example"
RULES = [{"name": "third", "match": "three strikes", "about": "domain", "then": "wait", "for": "1h", "threshold": 3,
          "sample": "450 4.7.0 three strikes"},
         {"name": "brief", "match": "go away briefly", "about": "source", "then": "wait", "for": "1s",
          "sample": "450 4.7.0 go away briefly"}]


@pytest.fixture(scope="module")
def box(request):
    b = Box(request.module.__name__)
    b.outside = free_port()
    b.start(
        config={
            "queue": {"retry": ["5m"], "delay_warning": "0s"},
            "ingress": {
                "own_domains": ["service.example"],
                "relay_domains": [".forwarded.example"],
                "callouts": {"recipients": "off"},
                "listeners": [
                    {"name": "main", "address": f"127.0.0.1:{b.listen_port}"},
                    {"name": "outside", "address": f"127.0.0.1:{b.outside}", "trusted_networks": []},
                ],
            },
            "delivery": {"ipv6": False},
            "events": {"enabled": True},
            "feedback": {
                "keys": [{"secret": "a secret for this test only"}],
                "verp": {"classes": ["bulk"], "domain": "bounces.service.example"},
            },
            "sources": [
                {"name": "out1", "ipv4": OUT1, "ehlo": "out1.test.example"},
                {"name": "out2", "ipv4": OUT2, "ehlo": "out2.test.example"},
            ],
            "pools": [{"name": "default", "sources": ["out1"]}, {"name": "both", "sources": ["out1:1000", "out2"]}],
            "limits": [{"destination": "mx:*", "connections": 2}],
            "routes": [{"domain": ".relayed.example", "via": f"[{RELAY}]:{b.smtp_port}"}],
            "replies": RULES,
        }
    )
    yield b
    b.close()


def message(author="a@shop.example", fields="", body="x\r\n"):
    return f"From: {author}\r\n{fields}Subject: x\r\n\r\n{body}".encode()


class Hoster:
    """One exchanger for the domains c0 to c9 below `domain`. `refusal` gets the session and the argument of the
    command."""

    def __init__(self, box, domain, stage, refusal, host=None):
        self.box, self.domain, self.refused = box, domain, []
        self.sink = box.new_sink(host=host or box.host(), rules={stage: lambda s, arg: self.count(refusal(s, arg))})
        for i in range(10):
            box.dns.mx(f"c{i}.{domain}", (10, f"mx.{domain}", self.sink.host))

    def count(self, reply):
        self.refused += [reply] if reply else []
        return reply or None

    def send(self, name, customer=0, sender="a@shop.example", **kw):
        return self.box.submit(f"{name}@c{customer}.{self.domain}", message(**{"author": sender, **kw}), sender)

    def delivers(self, name, customer=0, **kw):
        self.send(name, customer, **kw)
        return self.sink.one(f"{name}@c{customer}.{self.domain}")

    def deferred(self, *ids):
        """Waits until each has a reply, or a reason why it was not tried; returns how many were tried."""
        def shown():
            ms = [self.box.api.get(f"/api/v1/messages/{i}") for i in ids]
            return (
                ms if all(m["state"] == "scheduled" and (m["attempts"] or "not tried" in str(m)) for m in ms) else None
            )
        return sum(m["attempts"] for m in wait_until(shown, 30, "deferred"))

    def heard(self):
        return sorted(
            (s["about"], s["name"])
            for s in self.box.api.get("/api/v1/silences")["silences"]
            if self.domain in s["destination"]
        )

    def hears(self, *expected):
        wait_until(lambda: self.heard() == sorted(expected), 20, self.heard)


def test_customers_with_block_lists_of_their_own(box, domain):
    blocking = ["@c0.", "@c1.", "@c2.", "@c3."]
    h = Hoster(box, domain, "rcpt", lambda _, arg: any(c in str(arg) for c in blocking) and LISTED)
    for i in range(4):
        h.deferred(h.send("first", i))
        h.delivers(f"other{i}", 9)
    h.hears(*[("domain", f"c{i}.{domain}/out1") for i in range(4)])
    untried = h.send("second")
    assert h.deferred(untried) == 0 and len(h.refused) == 4
    blocking.clear()
    Cli(box).ok("queue", "flush", f"c0.{domain}")
    h.sink.one(f"second@c0.{domain}")

    def events():
        return [e for e in box.api.get("/api/v1/log", position="oldest")["events"] if e["id"] == untried]
    wait_until(lambda: "delivered" in [e["event"] for e in events()], 20, events)
    assert [e["event"] for e in events()] == ["accepted", "delivered"] and events()[-1]["attempt"] == 1


def test_a_block_by_all_customers_stops_the_source(box, domain):
    h = Hoster(box, domain, "rcpt", lambda *_: LISTED)
    for i in range(3):
        h.deferred(h.send("u", i))
    h.hears(("domain", f"c0.{domain}/out1"), ("domain", f"c1.{domain}/out1"), ("source", "out1"))


def test_a_login_code_for_a_blocking_customer_takes_another_source(box, domain):
    h = Hoster(box, domain, "rcpt", lambda session, _: session.peer[0] == OUT1 and LISTED)
    assert h.delivers("code", fields="X-Pool: both\r\nX-Class: transactional\r\n").session.peer[0] == OUT2


def test_a_failing_domain_pauses_alone(box, domain):
    h = Hoster(box, domain, "rcpt", lambda _, arg: "@c0." in str(arg) and "451 4.4.4 no subscription")
    h.deferred(*[h.send(f"u{i}") for i in range(14)])
    wait_until(lambda: "keeps failing" in str(box.api.get(f"/api/v1/messages/{settled(h, 'more')}")), 30, "it pauses")
    h.delivers("other", 1)
    names = (f"later{i}" for i in itertools.count())
    listed = f"\npause       mail with the same recipient domain keeps failing at this destination (c0.{domain})"
    wait_until(lambda: settled(h, next(names)) and listed in Cli(box).ok("dest", "show", f"c0.{domain}"), 30)
    assert not h.heard()


def settled(h, name):
    id_ = h.send(name)
    h.deferred(id_)
    return id_


def test_a_failing_sender_leaves_the_smarthost_to_others(box):
    h = Hoster(box, "relayed.example", "mail", lambda _, arg: "bad@" in str(arg) and "421 4.3.2 not now", host=RELAY)
    h.deferred(*[h.send(f"u{i}", i % 10, sender="bad@shop.example") for i in range(14)])
    h.delivers("other")


def test_a_message_cannot_renew_its_back_off(box, domain):
    h = Hoster(box, domain, "mail", lambda _, arg: "bad@" in str(arg) and "450 4.7.0 go away briefly")
    id_ = h.send("u", sender="bad@shop.example")
    h.deferred(id_)
    h.delivers("other")
    Cli(box).ok("msg", "retry", id_)
    wait_until(lambda: box.api.get(f"/api/v1/messages/{id_}")["attempts"] == 2, 20, "tried again")
    h.delivers("another")
    assert len(box.log("scheduler").wait("silence", rule="brief")) == 1


def test_forged_forwarded_mail_does_not_stop_its_authors_own(box, domain):
    refusal = "550 5.7.26 Unauthenticated email from shop.example is not accepted due to domain's DMARC policy."
    h = Hoster(box, f"{domain}.forwarded.example", "rcpt", lambda _, arg: arg.startswith("forged") and refusal)

    def forward(name, author):
        with Smtp(("127.0.0.1", box.outside)) as c:
            return c.message(author, f"{name}@c0.{h.domain}", message(author))
    h.deferred(*[forward(f"forged-{i}", "a@shop.example") for i in range(3)])
    h.hears(("forwarded", "shop.example"))
    assert h.deferred(forward("forged2", "a@shop.example")) == 0
    forward("friend", "a@friend.example")
    h.sink.one(f"friend@c0.{h.domain}")
    h.delivers("own")


@pytest.mark.parametrize(
    "reply, heard, such, other",
    [
        (
            "your SPF domain [bounces.service.example 35]",
            ("sender", "bounces.service.example"),
            {"author": "a@service.example", "fields": "X-Class: bulk\r\n"},
            {"author": "a@service.example"},
        ),
        (
            "one of your URL domains",
            ("campaign", "default/spring"),
            {"fields": "X-Campaign: spring\r\n"},
            {"fields": "X-Campaign: fall\r\n"},
        ),
        ("your DKIM domain [unrelated.example 35]", ("sender", "shop.example"), {}, {"sender": "a@calm.example"}),
    ],
    ids=["return path", "campaign", "unrelated name"],
)
def test_a_listed_back_off_stops_the_mail_that_it_names(box, domain, reply, heard, such, other):
    h = Hoster(
        box, domain, "rcpt", lambda _, arg: "such" in str(arg) and f"421 4.7.28 an unusual rate of mail with {reply}"
    )
    h.deferred(h.send("such", **such))
    h.hears(heard)
    assert h.deferred(h.send("such2", 1, **such)) == 0 and len(h.refused) == 1
    h.delivers("other", **other)


def test_a_large_message_waits_for_its_author_too(box, domain):
    h = Hoster(
        box, domain, "rcpt", lambda _, arg: "first" in str(arg) and "550 5.7.26 Unauthenticated email from bank.example"
    )
    h.deferred(*[h.send(f"first{i}", author="a@bank.example") for i in range(3)])
    h.hears(("sender", "bank.example"))
    assert h.deferred(h.send("large", author="a@bank.example", body=("x" * 70 + "\r\n") * 5000)) == 0
    h.delivers("own")


def test_a_threshold(box, domain):
    h = Hoster(box, domain, "rcpt", lambda _, arg: "@c0." in str(arg) and "450 4.7.0 three strikes")
    assert [h.deferred(h.send(f"u{i}")) for i in range(4)] == [1, 1, 1, 0]
    h.hears(("domain", f"c0.{domain}"))
    h.delivers("other", 1)
