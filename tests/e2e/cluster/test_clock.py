"""One wall clock is wrong: nothing ends early, and the node is named. Days without power are not a wrong clock."""
import contextlib
import time
from datetime import datetime

import pytest

from harness import barrier, clock as time_of_all
from harness.box import Box
from harness.cli import Cli
from harness.clock import Clock
from harness.cluster import Cluster
from harness.smtp import mail
from harness.wait import stays, wait_until

CONFIG = {"queue": {"shards": 1}, "events": {"enabled": True}, "log": {"level": "info"}}


def prepare(box):
    """Leaves events and a suspension behind; returns what must stay true."""
    cli = Cli(box)
    box.submit("first@dest.example")
    box.sink.one("first@dest.example")
    cli.ok("dest", "suspend", "dest.example", "--for", "4h")

    def nothing_has_ended(admin):
        events = [e["event"] for e in admin.get("/api/v1/log")["events"]]
        return (
            "delivered" in events
            and admin.get("/api/v1/suspensions")["suspensions"]
            and not box.sink.all("waits@dest.example")
        )
    return nothing_has_ended


def wrong_clock(admin):
    return [p["text"] for p in admin.get("/api/v1/status")["problems"] if p["kind"] == "clock_wrong"]


def recorded(box):
    """When things happened, as the commands show it."""
    cli = Cli(box)
    return ([m["arrival_ms"] for m in cli.lines("queue", "list")], cli.lines("suppress", "list"),
            [s["since_ms"] for s in cli.lines("suspensions") if s["destination"] == "closed.example"],
            [e for e in cli.lines("events", "list") if e["event"] == "accepted"])


def record(box):
    cli = Cli(box)
    cli.ok("dest", "suspend", "closed.example", "--for", "100d")
    cli.ok("suppress", "add", "gone@dest.example")
    box.submit("waits@dest.example")
    barrier.flush()
    facts = recorded(box)
    assert all(facts)
    return facts


def switch_off(box, hours):
    box.stop()
    time_of_all.set(time.time() + hours * 3600)
    box.start()


@pytest.mark.advances_clock
@pytest.mark.parametrize("kind", [Box, Cluster])
def test_time_without_power(kind):
    """Nobody can tell it from clocks that are ahead, so mail and events keep the time that they had left."""
    config = {
        **CONFIG,
        "queue": {"shards": 1, "lifetime": "20h", "retry": ["10m"], "delay_warning": "0"},
        "suppression": {"enabled": True},
    }
    with contextlib.closing(kind("outage", config)) as box:
        box.sink.rules["rcpt"] = lambda _, to: "450 4.2.0 later" if to.startswith("waits") else None
        box.start()
        facts = record(box)
        for attempts, hours in enumerate((57, 31 * 24), 1):
            wait_until(
                lambda: [m for m in box.messages() if (m["state"], m["attempts"]) == ("scheduled", attempts)], 120
            )
            switch_off(box, hours)
            stays(lambda: not wrong_clock(box.api), 2)
            assert recorded(box) == facts
            assert round((Cli(box).lines("queue", "list")[0]["expiry_ms"] / 1000 - time.time()) / 3600) == 20
        began = time.time()
        id_ = box.submit("new@dest.example")
        accepted = wait_until(lambda: [e for e in Cli(box).lines("events", "list") if e.get("id") == id_])[0]
        assert accepted["time"].startswith(time.strftime("%Y-%m-%dT%H", time.gmtime(began)))
        if kind is Cluster:  # a leader that takes over has no quarter of an hour of grace, only the stored outages
            box.wait_spread()
            assert box.nodes[box.wait_leaders()[0]].stop() == 0
            m, = wait_until(lambda: [m for m in box.messages() if m["state"] == "scheduled"], 120)
            box.admin(box.wait_leaders()[0]).post("/api/v1/actions", {"action": "retry", "all": True})
            wait_until(
                lambda: [x for x in box.messages() if x["state"] == "scheduled" and x["attempts"] > m["attempts"]], 120
            )


@pytest.mark.advances_clock
@pytest.mark.parametrize(("kind", "hours"), [(Box, 8), (Cluster, 7 * 24)])
def test_a_login_code_does_not_outlive_an_outage(kind, hours):
    queue = {"shards": 1, "delay_warning": "0", "lifetimes": [{"class": "transactional", "lifetime": "10m"}]}
    with contextlib.closing(kind("stale", {**CONFIG, "queue": queue})) as box:
        box.sink.rules["rcpt"] = lambda _, to: "450 4.2.0 later"
        box.start()
        box.submit("code@dest.example", mail(extra="X-Class: transactional\r\n"))
        box.submit("letter@dest.example")
        wait_until(lambda: [m["state"] for m in box.messages()] == ["scheduled"] * 2)
        del box.sink.rules["rcpt"]
        switch_off(box, hours)
        box.queue_empty(120)
        assert sorted(t.rcpts[0] for t in box.sink.all()) == ["letter@dest.example", "sender@src.example"]
        expired = box.api.get("/api/v1/log", event="expired")["events"]
        assert [e["recipient"] for e in expired] == ["code@dest.example"]


@pytest.mark.advances_clock
@pytest.mark.parametrize("kind", [Box, Cluster])
def test_a_lasting_forward_step(kind):
    """A virtual machine is resumed after a week, which its monotonic clock has not counted."""
    config = {**CONFIG, "queue": {"shards": 1, "delay_warning": "0"}, "timing": {"future_release": True}}
    with contextlib.closing(kind("resumed", config)) as box:
        box.start()
        Cli(box).ok("dest", "suspend", "closed.example", "--for", "100d")
        waits = box.submit("waits@closed.example")
        box.submit("before@dest.example", params=" HOLDFOR=86400")
        time_of_all.set(time.time() + 7 * time_of_all.DAY)
        after = box.submit("after@dest.example", params=" HOLDFOR=7200")  # the nodes have not agreed on the step yet
        wait_until(lambda: (texts := wrong_clock(box.api)) and all("adopts it" in text for text in texts))
        stays(lambda: not box.sink.all(), 3)
        time_of_all.advance(3600, step=3600)
        wait_until(lambda: box.sink.all("before@dest.example") and not wrong_clock(box.api), 120)
        stays(lambda: not box.sink.all("after@dest.example"), 3)
        (delivered,) = wait_until(lambda: box.api.get("/api/v1/log", event="delivered")["events"])
        assert abs(datetime.fromisoformat(delivered["time"]).timestamp() - time.time()) < 600
        assert {m["id"] for m in box.messages()} == {waits, after}
        time_of_all.advance(3600, step=3600)
        wait_until(lambda: box.sink.all("after@dest.example"), 120)
        wait_until(lambda: [m["id"] for m in box.messages()] == [waits])


@pytest.mark.advances_clock
def test_mail_is_scheduled_before_the_queue_sees_a_step(box):
    clock = Clock(box.dir)
    box.start(["scheduler", "deliverer"], config={**CONFIG, "timing": {"future_release": True}})
    clock.ahead(7)
    clock.start(box.processes["ingress"])
    box.wait_ready()
    box.submit("later@dest.example", params=" HOLDFOR=7200")
    time_of_all.set(time.time() + 7 * time_of_all.DAY)
    clock.ahead(0)
    wait_until(lambda: wrong_clock(box.api))
    time_of_all.advance(3600, step=3600)
    wait_until(lambda: not wrong_clock(box.api), 120)
    stays(lambda: not box.sink.all(), 30)
    time_of_all.advance(3600, step=3600)
    wait_until(lambda: box.sink.all("later@dest.example"), 120)


@pytest.mark.advances_clock
def test_a_stall_sets_no_clock_back():
    """A follower wakes up with an entry that it got just before."""
    with contextlib.closing(Cluster("stall", CONFIG)) as c:
        c.start()
        for i in range(3):
            c.wait_leaders()
            c.submit(f"{i}@dest.example")
            c.sink.one(f"{i}@dest.example")
            time_of_all.advance(600, step=600)
            time_of_all.advance(5)
        for name in c.running():
            assert "clock_wrong" not in c.processes[name].log.tail(1000)


def test_a_wrong_clock_changes_no_recorded_time(box):
    clock = Clock(box.dir)
    box.start([], config={**CONFIG, "suppression": {"enabled": True}})
    clock.start(box.processes["scheduler"])
    box.start(["ingress"])
    facts = record(box)
    clock.ahead(8)
    wait_until(lambda: wrong_clock(box.api))
    assert recorded(box) == facts


def test_single_node_starts_with_a_wrong_clock(box):
    """With no mail in the queue, too."""
    clock = Clock(box.dir)
    box.start(config=CONFIG)
    nothing_has_ended = prepare(box)
    box.queue_empty()
    assert box.processes["scheduler"].stop() == 0
    clock.ahead(365.01)  # not on the hour, which one millisecond would turn into 8759 h
    clock.start(box.processes["scheduler"])
    box.wait_ready()
    box.submit("waits@dest.example")
    assert "8760 h" in wait_until(lambda: wrong_clock(box.api))[0]
    stays(lambda: nothing_has_ended(box.api), 2)


def test_the_leaders_clock_jumps():
    c = Cluster("clock", CONFIG)
    try:
        clock, odd = Clock(c.dir), "queue-1"
        c.write_config()
        clock.start(c.nodes[odd])
        c.start([name for name in c.processes if name != odd])
        c.wait_spread()
        assert c.leaders() == {0: odd}
        nothing_has_ended = prepare(c)
        c.submit("waits@dest.example")
        wait_until(lambda: nothing_has_ended(c.admin(odd)))
        clock.ahead(8)
        stays(lambda: nothing_has_ended(c.admin(odd)), 3)
        wait_until(lambda: any("ahead of the other nodes" in text for text in wrong_clock(c.admin(odd))))
        c.log(odd).wait("problem", kind="clock_wrong")
        assert [name for name in c.nodes if c.log(name).events("problem", kind="clock_wrong")] == [odd]
        clock.ahead(0)
        wait_until(lambda: not wrong_clock(c.admin(odd)))
        assert nothing_has_ended(c.admin(odd))
        c.stop()
    finally:
        c.close()
