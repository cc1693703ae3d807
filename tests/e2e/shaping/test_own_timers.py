"""Our own timers never expire, release or double mail."""

import contextlib

import pytest
from harness import clock
from harness.campaigns import Campaign
from harness.cli import Cli
from harness.cluster import Cluster
from harness.init_settings import is_return_path
from harness.inject import Api, new_token, simple
from harness.ports import free_port
from harness.smtp import mail
from harness.wait import wait_until

pytestmark = [pytest.mark.advances_clock, pytest.mark.deadline(300)]
HOUR = 3600


def start(box, **config):
    api = Api(free_port(), new_token(box, "shop"))
    http = {"address": f"127.0.0.1:{api.port}", "tokens": f"{box.dir}/tokens"}
    box.start(config={"ingress": {"http": http}, **config})
    return api


def pass_hours(box, hours, step=24):
    """After each step the scheduler has time for its checks, which it begins every ten seconds."""
    for _ in range(0, hours, step):
        clock.advance(step * HOUR, step=step * HOUR)
        clock.advance(22, step=2)
        box.wait_leaders() if isinstance(box, Cluster) else box.wait_ready()


def waiting(box):
    return sorted(r["address"].partition("@")[0] for m in box.messages() for r in m["recipients"])


def expired(box):
    return sorted(e["recipient"].partition("@")[0] for e in box.api.get("/api/v2/log", event="expired")["events"])


def warning(box):
    return "".join(p["text"] for p in box.api.get("/api/v2/status")["problems"] if p["kind"] == "still_suspended")


def greylist(box):
    seen = set()

    def answer(_, to):
        first = to not in seen
        seen.add(to)
        return "450 4.2.0 Greylisted" if first else None

    box.sink.rules["rcpt"] = answer


def capped_relay(box, cap):
    relay = {"name": "relay", "via": f"[{box.sink.host}]:{box.sink.port}", "daily_cap": cap}
    return {"sources": [relay], "pools": [{"name": "default", "sources": ["relay"]}]}


def test_a_suspension_lasts_and_uses_no_default_lifetime(box):
    """The mail has time left for a retry afterwards. Explicit lifetimes and a receiver's deferrals still end."""
    queue = {"delay_warning": "0", "lifetimes": [{"class": "transactional", "lifetime": "6d"}]}
    api, cli = start(box, queue=queue), Cli(box)
    box.sink.rules["rcpt"] = lambda _, to: "450 4.2.2 Mailbox full"
    assert "until `postrider campaign resume 'spring'`" in cli.ok("campaign", "suspend", "spring")
    cli.ok("dest", "suspend", "closed.example")
    box.dns.mx("closed.example", (10, "mx.dest.example"))
    quiet = {"notify": "never"}
    api.ok(simple("reader@dest.example", campaign="spring", **quiet))
    api.ok(simple("partner@closed.example", **quiet))
    api.ok(simple("own@closed.example", lifetime="5d", **quiet))
    api.ok(simple("class@closed.example", **quiet, **{"class": "transactional"}))
    api.ok(simple("full@dest.example", **quiet))
    held = box.submit("held@closed.example", mail())
    cli.ok("msg", "hold", held)
    pass_hours(box, 23, step=23)
    assert not warning(box)
    pass_hours(box, 7 * 24)
    wait_until(lambda: expired(box) == ["class", "full", "own"], 200, lambda: expired(box))
    assert waiting(box) == ["held", "partner", "reader"] and not box.sink.all()
    assert "(and 1 more) has been suspended for over a day" in wait_until(lambda: warning(box))
    greylist(box)
    cli.ok("campaign", "resume", "spring")
    cli.ok("dest", "resume", "closed.example")
    cli.ok("msg", "release", held)
    wait_until(lambda: [m["state"] for m in box.messages()] == ["scheduled"] * 3 and not warning(box), 120)
    pass_hours(box, 2, step=2)
    box.sink.wait(n=3)
    assert expired(box) == ["class", "full", "own"]


def test_a_suspension_keeps_mail_for_30_days(box):
    start(box, queue={"delay_warning": "0"})
    Cli(box).ok("dest", "suspend", "closed.example")
    box.submit("partner@closed.example")
    pass_hours(box, 29 * 24, step=29 * 6)
    assert waiting(box) == ["partner"]
    pass_hours(box, 25, step=25)
    assert b"partner@closed.example" in box.sink.one("sender@src.example").content


def test_the_moved_expiry_outlives_the_leader():
    with contextlib.closing(Cluster("paused", {"queue": {"shards": 1, "delay_warning": "0"}})) as c:
        c.start()
        Cli(c).ok("dest", "suspend", "closed.example")
        c.submit("partner@closed.example")
        (before,) = c.messages()
        pass_hours(c, 25, step=25)
        wait_until(lambda: c.messages()[0]["expiry_ms"] >= before["expiry_ms"] + 24 * HOUR * 1000, 120)
        c.wait_equal()
        assert c.nodes[c.wait_leaders()[0]].stop() == 0
        wait_until(lambda: c.messages()[0]["expiry_ms"] >= before["expiry_ms"] + 24 * HOUR * 1000, 120)


def test_a_list_leaves_within_30_days_or_is_refused(box):
    """A list gets six of each day's ten messages, and more in the day's last hour."""
    start(box, **capped_relay(box, 10))
    campaign = Campaign(box, "spring")
    campaign.save(campaign.people(400))
    for options in (["--dry-run"], [], ["--at", "2h"]):
        refused = campaign.run(*options)
        assert refused.returncode == 4 and "nothing was sent" in refused.stderr, refused
    campaign.save(campaign.people(5000))
    assert campaign.run().returncode == 4, "a list that takes over a year"
    assert not box.messages()
    campaign.save(campaign.people(60))
    assert campaign.send() == {"good": 60, "queued": 60}
    for day in range(1, 11):
        box.sink.wait(n=6 * day, timeout=120)
        pass_hours(box, 24 if day < 10 else 0)
    assert sorted(t.rcpts[0] for t in box.sink.all()) == sorted(campaign.people(60))


def test_readers_are_remembered_while_their_copies_wait(box):
    start(box)
    spring, summer = Campaign(box, "spring"), Campaign(box, "summer")
    for campaign in (spring, summer):
        campaign.save(campaign.people(3))
    spring.cli.ok("dest", "suspend", "dest.example")
    assert spring.send()["queued"] == 3
    pass_hours(box, 7 * 24, step=7 * 24)
    assert spring.send() == {"already": 3}
    pass_hours(box, 48, step=48)
    assert spring.send() == {"already": 3}
    assert summer.send()["queued"] == 3 and len(box.messages()) == 6


def test_a_key_lasts_26_hours(box):
    api = start(box)

    def post(subject="Invoice"):
        status, answer, _ = api.post(simple("ann@dest.example", subject=subject), Idempotency_Key="invoice-1001")
        assert status != 503
        return status, answer

    first = post()
    box.sink.one("ann@dest.example")
    box.restart("ingress")
    pass_hours(box, 25, step=25)
    assert wait_until(post) == first and first[0] == 200
    assert post("Reminder")[0] == 422
    box.queue_empty()
    assert len(box.sink.all()) == 1
    pass_hours(box, 2, step=2)
    assert wait_until(lambda: post("Reminder"))[0] == 200


def test_late_mail_has_a_valid_return_path(box):
    srs = {"domain": "srs.example", "secret": "what nobody can guess", "submitted": True, "max_age": "4d"}
    feedback = {"max_age": "4d", "verp": {"classes": ["normal"]}}
    box.start(config={"ingress": {"own_domains": ["srs.example"]}, "feedback": feedback, "forwarding": {"srs": srs}})
    cli = Cli(box)
    cli.ok("dest", "suspend", "dest.example")
    box.submit("reader@dest.example")
    box.submit("alias@dest.example", mail(extra="X-Class: transactional\r\n"), sender="ann@far.example")
    pass_hours(box, 6 * 24, step=72)
    cli.ok("dest", "resume", "dest.example")
    own, forwarded = (box.sink.one(f"{name}@dest.example").sender for name in ("reader", "alias"))
    assert is_return_path(own) and forwarded.startswith("SRS0")
    for path in (own, forwarded):
        with box.smtp() as c:
            c.envelope("", path)
