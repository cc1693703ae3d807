"""One wall clock is days wrong: nothing ends early, and the node is named."""
from harness.cli import Cli
from harness.clock import Clock
from harness.cluster import Cluster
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
        return "delivered" in events and admin.get("/api/v1/suspensions")["suspensions"] and not box.sink.all("waits@dest.example")
    return nothing_has_ended


def wrong_clock(admin):
    return [p["text"] for p in admin.get("/api/v1/status")["problems"] if p["kind"] == "clock_wrong"]


def test_single_node_starts_with_a_wrong_clock(box):
    """With no mail in the queue, too."""
    clock = Clock(box.dir)
    box.start(config=CONFIG)
    nothing_has_ended = prepare(box)
    box.queue_empty()
    assert box.processes["scheduler"].stop() == 0
    clock.ahead(8)
    clock.start(box.processes["scheduler"])
    box.wait_ready()
    box.submit("waits@dest.example")
    assert "192 h" in wait_until(lambda: wrong_clock(box.api))[0]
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
