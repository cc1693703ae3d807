"""Only real attempts count, each once, against whoever answered. A problem is as serious as the mail that it stops."""

import collections
import itertools

import pytest
from harness.cli import Cli
from harness.feedback import events
from harness.many import submit_many
from harness.sink import Close
from harness.wait import holds, wait_until

CONFIG = {
    "queue": {"retry": ["1h"]},
    "providers": [{"name": "big", "domains": ["big.example"]}],
}
CROWDED = "451 4.7.0 Too many messages, slow down"
CLOSING = "421 4.3.0 Closing the connection"
BUSY = "451 4.3.0 Local error"
SPAM = "550 5.7.1 Message rejected as spam"
LISTED = "554 5.7.1 Service unavailable; client host [127.0.0.1] blocked using the list of this test"


class Receiver:
    """Counts its own refusals. `refusal` gets the number of the RCPT command, and its argument."""

    def __init__(self, box, refusal, host=None):
        self.said, self.refusal, self.numbers = (
            collections.Counter(),
            refusal,
            itertools.count(),
        )
        self.sink = box.new_sink(host=host or box.host(), rules={"rcpt": self.answer})

    def answer(self, _, argument):
        reply = self.refusal(next(self.numbers), argument)
        if not reply:
            return None
        self.said[reply] += 1
        return Close(reply) if reply.startswith("421") else reply


def serve(box, domain, *receivers):
    box.dns.mx(
        domain,
        *((10 + i, f"mx{i}.{domain}", r.sink.host) for i, r in enumerate(receivers)),
    )


def assert_counts(box, domain, *receivers):
    def agree():
        said = sum((r.said for r in receivers), collections.Counter())
        delivered = sum(len(r.sink.all()) for r in receivers)
        assert collections.Counter(e["reply"] for e in events(box, "deferred")) == said
        total = box.api.get("/api/v2/stats")["total"]
        assert (total["delivered"], total["deferred"]) == (delivered, said.total())
        shown = box.api.get(f"/api/v2/destinations/{domain}")["replies"]
        assert {
            r["text"]: r["count"] for r in shown if r["outcome"] != "delivered"
        } == said
        assert (
            box.admin("deliverer").metrics().sum("postrider_deliveries_total")
            == delivered + said.total()
        )

    holds(agree)


def settle(box):
    wait_until(
        lambda: all(m["state"] == "scheduled" for m in box.messages()),
        60,
        "each is delivered or deferred",
    )


@pytest.mark.parametrize("reply", [CROWDED, CLOSING])
def test_a_second_turn_is_counted(box, reply):
    receiver = Receiver(box, lambda n, _: 20 <= n < 26 and reply)
    serve(box, "big.example", receiver)
    box.start(config=CONFIG)
    submit_many(box, "big.example", 40)
    settle(box)
    assert len(box.messages()) < receiver.said[reply], (
        "no refused message had a second turn"
    )
    assert_counts(box, "big.example", receiver)


def test_each_host_has_its_own_reply(box):
    first, second = Receiver(box, lambda *_: BUSY), Receiver(box, lambda *_: None)
    serve(box, "big.example", first, second)
    box.start(config=CONFIG)
    box.submit(["a@big.example", "b@big.example"])
    box.queue_empty()
    assert_counts(box, "big.example", first, second)
    assert {e["remote"].split()[0] for e in events(box, "deferred")} == {
        "mx0.big.example"
    }


def test_a_pause_is_no_reply(box):
    receiver = Receiver(box, lambda *_: BUSY)
    for domain in ("firm.example", "other.example"):
        box.dns.mx(domain, (10, "mx.hoster.example", receiver.sink.host))
    box.start(config=CONFIG)
    names = (f"u{i}@firm.example" for i in itertools.count())

    def is_not_tried():
        id_ = box.submit(next(names))
        settle(box)
        return "not tried" in str(box.api.get(f"/api/v2/messages/{id_}")) and id_

    untried = wait_until(is_not_tried, 60, "a pause")
    shown = box.api.get("/api/v2/destinations/firm.example")
    assert (shown["state"], shown["last_error"]) == (
        "paused",
        BUSY,
    ) and "not tried" not in str(shown)
    assert (
        {p["next_probe_ms"] for p in shown["pauses"]}
        == {shown["next_due_ms"]}
        == {shown["suspended_until_ms"]}
    )
    trace = [
        e["event"] for e in box.api.get(f"/api/v2/messages/{untried}/trace")["events"]
    ]
    assert trace[:3] == ["received", "queued", "waiting"]
    assert_counts(box, "firm.example", receiver)


@pytest.mark.parametrize("way", ["pool", "route"])
def test_a_relay_answers_for_itself(box, way):
    relay = Receiver(box, lambda n, _: n > 0 and BUSY)
    via = f"[{relay.sink.host}]:{box.smtp_port}"
    pool = {
        "sources": [{"name": "hosted", "via": via}],
        "pools": [{"name": "default", "sources": ["hosted"]}],
    }
    box.start(
        config={
            **CONFIG,
            **(pool if way == "pool" else {"routes": [{"domain": "*", "via": via}]}),
        }
    )
    box.submit("first@big.example")
    box.queue_empty()
    box.submit("second@big.example")
    wait_until(
        lambda: box.api.get("/api/v2/stats")["total"]["deferred"], 30, "it is counted"
    )
    total = box.api.get("/api/v2/stats", provider="big")["total"]
    assert (total["delivered"], total["deferred"]) == (1, 0)


def problems(box, kind):
    return [p for p in box.api.get("/api/v2/status")["problems"] if p["kind"] == kind]


def check(box):
    return Cli(box).run("status", "--check").returncode


def test_small_firms_share_a_problem(box):
    refusing = {"a.example", "b.example"}
    for domain in sorted(refusing):
        serve(
            box,
            domain,
            Receiver(box, lambda *_, domain=domain: domain in refusing and SPAM),
        )
    box.start(config=CONFIG)
    submit_many(box, "dest.example", 100)
    box.queue_empty()
    for domain in sorted(refusing):
        for i in range(5):
            box.log("deliverer").wait("delivery", id=box.submit(f"u{i}@{domain}"))
    wait_until(
        lambda: "1 more" in str(problems(box, "mail_refused")), 30, "both are reported"
    )
    assert check(box) == 1
    submit_many(box, "b.example", 30)
    wait_until(lambda: check(box) == 2, 30, "it stops much mail")
    refusing.remove("b.example")
    wait_until(
        lambda: Cli(box).run("queue", "flush", "b.example") and check(box) == 1,
        60,
        "one firm is left",
    )
    assert "a.example refuses" in problems(box, "mail_refused")[0]["text"]
    assert not box.log("deliverer").events("problem_ended", kind="mail_refused")


def test_a_block_at_a_small_firm(box):
    serve(box, "firm.example", Receiver(box, lambda *_: LISTED))
    box.start(config={**CONFIG, "reputation": {"interval": "300ms"}})
    submit_many(box, "dest.example", 100)
    wait_until(
        lambda: box.api.get("/api/v2/stats")["total"]["delivered"] == 100,
        30,
        "they are counted",
    )
    submit_many(box, "firm.example", 4)
    wait_until(
        lambda: (
            problems(box, "source_blocked")
            and box.api.get("/api/v2/stats")["total"]["held_back"]
        ),
        60,
    )
    assert check(box) == 1
    submit_many(box, "firm.example", 40)
    wait_until(lambda: check(box) == 2, 60, "it stops much mail")
