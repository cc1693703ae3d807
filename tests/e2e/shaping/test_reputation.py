"""Delivery health and the reputation guard. Recipients that begin with `dead` bounce."""
import os
import subprocess
import time

import pytest

from harness import clock
from harness.box import Box, merge
from harness.cli import Cli
from harness.cluster import Cluster
from harness.feedback import complaint
from harness.receivers import SECRET, Webhook
from harness.smtp import mail
from harness.wait import wait_until

SOAK = os.environ.get("POSTRIDER_SOAK")
CONFIG = {
    "statistics": {"enabled": True, "sample_data": True},
    "reputation": {
        "interval": "300ms",
        "guard": {"enabled": True, "min_recipients": 20, "slow": {"rate": "1/h"}, "exempt_tenants": ["boss"]},
    },
    "feedback": {
        "keys": [{"secret": "what nobody can guess"}],
        "verp": {"classes": ["bulk"], "domain": "bounces.src.example"},
        "complaint_addresses": ["fbl@loops.example"],
    },
    "providers": [{"name": "big", "domains": ["dest.example"]}],
}


def start(b, more=None):
    b.sink.rules["rcpt"] = lambda session, argument: "550 5.1.1 User unknown" if "dead" in argument else None
    return b.start(config=merge(CONFIG, more))


@pytest.fixture(scope="module")
def b():
    b = Box("reputation")
    b.hook = Webhook()
    hook = {
        "name": "hook",
        "type": "webhook",
        "kinds": ["guard_suspended"],
        "webhook": {"url": b.hook.url, "secret": SECRET},
    }
    yield start(b, {"events": {"consumers": [hook]}, "customers": {"own_tenants": ["mine"]}})
    b.close()
    b.hook.close()


def send(b, names, tenant, campaign=None, class_=None):
    marks = "".join(
        f"{k}: {v}\r\n" for k, v in (("X-Tenant", tenant), ("X-Campaign", campaign), ("X-Class", class_)) if v
    )
    b.submit([f"{name}@dest.example" for name in names], mail(extra=marks))


def mailing(b, dead, *marks):
    send(b, [f"{'dead' if i < dead else marks[0]}{i}" for i in range(20)], *marks)


def passes(b, *marks):
    name = f"probe{time.monotonic_ns()}"
    send(b, [name], *marks)
    b.sink.wait(f"{name}@dest.example")


def samples(b, *rows):
    b.api.post(
        "/api/v1/stats/samples", {"samples": [{"time": int(time.time()), "class": "bulk", **row} for row in rows]}
    )


def rounds(b, n=2, node="scheduler"):
    return b.log(node).wait("reputation_checked", len(b.log(node).events("reputation_checked")) + n, timeout=120)


def told(b, tenant):
    return [
        e["event"]
        for e in b.api.get("/api/v1/log", tenant=tenant, limit=1000)["events"]
        if e["event"].startswith("guard_")
    ]


def suspensions(b, tenant):
    return [s for s in b.api.get("/api/v1/suspensions")["suspensions"] if s["tenant"] == tenant]


def tripped(b, tenant, *events):
    wait_until(lambda: told(b, tenant) == list(events), 60, lambda: f"{events}, not {told(b, tenant)}", poll=0.2)
    [s] = suspensions(b, tenant)
    return s


def waiting(b, name, *marks):
    """Sends until eight messages wait: each shard hears of a suspension by itself. Returns the number sent."""
    sent = 0

    def piles_up():
        nonlocal sent
        before = len(b.sink.all(f"{name}@dest.example"))
        for _ in range(8):
            send(b, [name], *marks)
        sent += 8
        passes(b, "bystander")
        passes(b, "bystander")
        return len(b.sink.all(f"{name}@dest.example")) == before

    wait_until(piles_up, 30, poll=0.5)
    return sent


def problems(b, kind):
    return {p["subject"]: p["text"] for p in b.api.get("/api/v1/status")["problems"] if p["kind"] == kind}


def test_only_campaigns_of_an_own_application_are_stopped(b):
    send(b, [f"dead-reader{i}" for i in range(20)], "mine", None, "bulk")
    wait_until(lambda: b.api.get("/api/v2/stats", tenant="mine")["total"]["bounced"] == 20, 60, poll=0.2)
    rounds(b)
    assert suspensions(b, "mine") == []
    mailing(b, 20, "mine", "old-list", "bulk")
    assert tripped(b, "mine", "guard_suspended")["scope"] == "campaign"
    passes(b, "mine", None, "bulk")
    Cli(b).ok("campaign", "resume", "old-list", "--tenant", "mine")


def test_a_blocked_source_without_statistics(box):
    box.sink.rules["mail"] = (
        "554 5.7.1 Service unavailable; client host [127.0.8.1] blocked using the list of this test"
    )
    box.start(
        config={
            "statistics": {"enabled": False},
            "sources": [{"name": "out1", "ipv4": "127.0.8.1"}],
            "pools": [{"name": "default", "sources": ["out1"]}],
        }
    )
    box.submit()
    assert "the list of this test" in wait_until(lambda: problems(box, "source_blocked"))["out1"]
    cli = Cli(box)
    for command in ("status", "doctor"):
        assert "The source out1 is blocked at mx:mx.dest.example" in cli.run(command).stdout
    assert box.api.metrics().sum("postrider_problems", kind="source_blocked") == 1 and box.ready("scheduler")
    del box.sink.rules["mail"]
    cli.ok("backoff", "clear", "dest.example")
    wait_until(lambda: not problems(box, "source_blocked"))


# the gate keeps the first from being tried, and a deliverer the second
@pytest.mark.parametrize("about", ["site", "sender"])
def test_mail_that_is_not_tried_is_a_figure_and_a_problem(box, about):
    box.sink.rules["mail"] = "421 4.7.28 An unusual rate"
    rule = {"name": "unusual", "match": "unusual rate", "about": about, "then": "wait", "for": "1h", "threshold": 1}
    start(box, {"replies": [rule]})
    send(box, ["first"], "shop")
    wait_until(lambda: box.api.get("/api/v1/silences")["silences"])
    for _ in range(6):
        mailing(box, 0, "bank", "codes")

    def figures():
        total = box.api.get("/api/v1/stats", tenant="bank", campaign="codes", provider="big")["total"]
        return [total[k] for k in ("waiting", "held_back", "deferred")]

    wait_until(lambda: figures() == [120, 120, 0], 60, figures, poll=0.2)
    assert "back off" in wait_until(lambda: problems(box, "provider_deferring"))["big"]
    assert box.api.get("/api/v1/stats", to=int(time.time()) - 120)["total"]["waiting"] == 0
    del box.sink.rules["mail"]
    Cli(box).ok("backoff", "clear", "dest.example")
    wait_until(lambda: Cli(box).ok("queue", "flush") and figures() == [0, 0, 0], 60, figures, poll=0.5)
    wait_until(lambda: not problems(box, "provider_deferring"))


def test_mail_for_an_unreachable_provider_is_held_back(box):
    box.dns.mx("gmail.com", (10, "mx.gone.example", "127.0.8.9"))
    start(box)
    for _ in range(6):
        box.submit([f"r{i}@gmail.com" for i in range(20)])
    wait_until(lambda: "120 recipients" in problems(box, "provider_deferring").get("google", ""), 60, poll=0.2)


def test_deferrals_and_complaints_begin_and_end(b):
    before = int(time.time()) - 2 * 86400
    samples(b, {"time": before, "provider": "calm", "delivered": 9800, "deferred": 200},
            {"provider": "calm", "delivered": 600, "deferred": 400},
            {"time": before, "provider": "moody", "delivered": 7000, "deferred": 3000},
            {"provider": "moody", "delivered": 600, "deferred": 400},
            {"provider": "annoyed", "tenant": "boss", "delivered": 10000, "complained": 9})
    wait_until(lambda: problems(b, "complaint_rate").keys() == {"provider annoyed", "tenant boss"})
    rounds(b)
    assert problems(b, "provider_deferring") == {
        "calm": "The provider calm has deferred 40% of 1000 attempts in the last 15 minutes, against 2% in the "
                "week before."
    }
    m = b.api.metrics()
    assert m.sum("postrider_provider_deferral_ratio", provider="calm") == pytest.approx(0.4)
    assert m.sum("postrider_tenant_complaint_ratio", tenant="boss") == pytest.approx(0.0009) and b.ready("scheduler")
    samples(b, {"provider": "calm", "delivered": 9000}, {"provider": "annoyed", "tenant": "boss", "delivered": 10000})
    wait_until(lambda: not b.api.get("/api/v1/status")["problems"])


def test_a_tenant_is_suspended_and_resumed(b):
    mailing(b, 10, "boss")
    mailing(b, 10, "codes", None, "transactional")
    mailing(b, 5, "shop")
    s = tripped(b, "shop", "guard_suspended")
    assert (
        s["reason"].startswith("bounce rate 25% (5 of 20 recipients), threshold 10%") and s["except"] == "transactional"
    )
    wait_until(lambda: ("shop", s["reason"]) in [(e["tenant"], e["reason"]) for e in b.hook.events()])
    sent = waiting(b, "offer", "shop")
    passes(b, "shop", None, "transactional")
    assert s["reason"] in Cli(b).ok("suspensions")
    Cli(b).ok("tenant", "resume", "shop")
    b.sink.wait("offer@dest.example", sent)
    rounds(b)
    assert told(b, "shop") == ["guard_suspended", "guard_lifted"]
    assert not suspensions(b, "shop") + suspensions(b, "boss") + suspensions(b, "codes")
    if SOAK:
        minute = time.time() // 60
        clock.advance((minute + 1) * 60 - time.time())
        send(b, [f"{'dead' if i < 6 else 'shop'}-new{i}" for i in range(20)], "shop")  # the first five are suppressed
        assert "6 of 20" in tripped(b, "shop", "guard_suspended", "guard_lifted", "guard_suspended")["reason"]


def test_a_campaign_is_slowed_and_then_suspended(b):
    mailing(b, 1, "news", "spring <b>")
    s = tripped(b, "news", "guard_slowed")
    assert (s["campaign"], s["rate"]) == ("spring <b>", "1/h")
    sent = waiting(b, "letter", "news", "spring <b>")
    passes(b, "news", "summer")
    passes(b, "bystander", "spring <b>")
    wait_until(lambda: "spring <b> of news is slowed by reputation guard" in str(b.api.get("/api/v1/destinations")))
    samples(b, {"tenant": "news", "campaign": "spring <b>", "provider": "big", "bounced_later": 100})
    assert "rate" not in tripped(b, "news", "guard_slowed", "guard_suspended")
    Cli(b).ok("campaign", "resume", "spring <b>", "--tenant", "news")
    b.sink.wait("letter@dest.example", sent)
    rounds(b)
    assert not suspensions(b, "news")


def test_a_dead_return_address_does_not_stop_the_whole_tenant(b):
    for i in range(20):
        b.submit(f"dead{i}@dest.example", mail(extra="X-Tenant: mute\r\nX-Campaign: old\r\n"), "dead@src.example")
    wait_until(lambda: b.api.get("/api/v1/stats", tenant="mute")["total"]["bounced"] == 20, poll=0.2)
    rounds(b)
    assert tripped(b, "mute", "guard_suspended")["campaign"] == "old"


def test_complaints_from_a_feedback_loop(b):
    for i in range(20):
        send(b, [f"angry{i}"], "pushy", None, "bulk")
    for i in (0, 0, 0, 1, 0, 1, 2):  # a repeat does not count
        t = b.sink.one(f"angry{i}@dest.example")
        b.submit(
            "fbl@loops.example", complaint(f"Return-Path: <{t.sender}>\r\n".encode() + t.content), source="127.0.0.9"
        )
    assert tripped(b, "pushy", "guard_suspended")["reason"].startswith("complaint rate 15% (3 of 20")
    passes(b, "pushy", None, "transactional")
    wait_until(lambda: b.api.get("/api/v1/stats", tenant="pushy")["total"]["delivered"] == 21, poll=0.2)
    assert b.api.get("/api/v1/stats", tenant="pushy")["total"]["complained"] == 3


def test_an_operators_suspension_stays_and_blocks_do_not_count(b):
    Cli(b).ok("tenant", "suspend", "unpaid", "--reason", "the bill")
    samples(b, {"tenant": "unpaid", "bounced": 100}, {"tenant": "victim", "bounced": 100, "failure": "blocked"})
    rounds(b)
    assert [s.get("origin", s["reason"]) for s in suspensions(b, "unpaid") + suspensions(b, "victim")] == [
        "guard",
        "the bill",
    ]
    Cli(b).ok("tenant", "resume", "unpaid", "--origin", "guard")
    assert [s["reason"] for s in suspensions(b, "unpaid")] == ["the bill"]


def test_many_tenants(b):
    for first in range(0, 10000 if SOAK else 200, 200):
        samples(b, *({"tenant": f't"{i}', "campaign": "c", "provider": f"p{i % 20}", "source": f"ip{i % 49}",
                      "delivered": 50000 + i, "bounced": 100}
                     for i in range(first, first + 200)))
    samples(b, {"tenant": "small", "bounced": 20})
    tripped(b, "small", "guard_suspended")
    print(rounds(b)[-1])
    m = b.api.metrics()
    assert len(m.samples) <= 1500 and len([s for s in m.samples if s[0] == "postrider_tenant_bounce_ratio"]) == 10
    assert subprocess.run(["promtool", "check", "metrics"], input=m.text, text=True, check=False).returncode == 0
    for name in ("postrider_source_recent_attempts", "postrider_tenant_recent_attempts"):
        assert m.sum(name, result="bounced") == b.api.get("/api/v1/stats", since_s=3600)["total"]["bounced"]
    status, text, _ = b.api.request("GET", "/metrics", headers={"Authorization": "Bearer of-no-viewer"})
    assert status == 200 and b"postrider_source_recent_attempts{" in text and b'tenant="' not in text


def test_a_new_leader_goes_on():
    c = Cluster("reputation")
    try:
        start(c)
        for tenant, dead, event in (("slow", 1, "guard_slowed"), ("forgiven", 9, "guard_suspended")):
            mailing(c, dead, tenant)
            tripped(c, tenant, event)
        Cli(c).ok("tenant", "resume", "forgiven")
        c.kill(c.wait_leaders()[0])
        rounds(c, node=c.wait_leaders()[0])
        wait_until(lambda: sum(v for n in c.running() for name, _, v in c.admin(n).metrics().samples
                               if name == "postrider_guard_suspensions") == 1)
        sent = waiting(c, "code", "slow", None, "normal")
        assert (told(c, "slow"), told(c, "forgiven")) == (["guard_slowed"], ["guard_suspended", "guard_lifted"])
        Cli(c).ok("tenant", "resume", "slow")
        c.sink.wait("code@dest.example", sent)
    finally:
        c.close()


@pytest.mark.parametrize(
    "guard, error",
    [
        *(
            ({"slow": {"bounces": text}}, "is not a percentage")
            for text in ("5", "0.125%", "100.01%", "1.%", "-1%", "0,3%", "%")
        ),
        ({"enabled": True}, "needs the statistics"),
        ({"enabled": True, "slow": {"rate": "unlimited"}}, "slows nothing"),
    ],
)
def test_wrong_settings(box, guard, error):
    box.write_config({"reputation": {"guard": guard}, "statistics": {"enabled": False}})
    r = Cli(box).run("config", "check")
    assert r.returncode != 0 and error in r.stdout + r.stderr
