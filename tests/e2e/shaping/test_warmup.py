"""New sources: the budget of a day holds, the rest leaves from known sources or waits, and a complaint stops the growth."""
import pytest

from harness.box import Box
from harness.cli import Cli
from harness.clock import today
from harness.cluster import Cluster
from harness.wait import wait_until
from harness.warmup import sent, submit

NEW, OLD, ALONE = "127.0.9.1", "127.0.9.2", "127.0.9.3"
BUDGET, REFUSAL = 12, "421 4.7.0 enough from you"
RESERVE = 2  # for transactional mail, beside BUDGET. The smaller budgets keep one message


@pytest.fixture(scope="module")
def warming(request):
    b = Box(request.module.__name__)
    start = str(today())
    b.start(config={
        "queue": {"shards": 4, "retry": ["1s"], "delay_warning": "0s"},
        "replies": [{"name": "enough", "match": "enough from you", "about": "source", "then": "wait", "for": "1h", "sample": REFUSAL}],
        "providers": [{"name": "bigmail", "domains": ["bigmail.example"]}, {"name": "grey", "domains": ["grey.example"]}],
        "sources": [{"name": "new", "ipv4": NEW, "warmup": {"start": start, "days": [BUDGET + RESERVE, 1000]}},
                    {"name": "alone", "ipv4": ALONE, "warmup": {"start": start, "days": [6, 1000], "own": ["bigmail=4 9"]}},
                    {"name": "old", "ipv4": OLD}],
        "pools": [{"name": "default", "sources": ["new", "old"]}, {"name": "alone", "sources": ["alone"], "senders": ["alone.example"]}],
    })
    for name in ("bigmail.example", "other.example"):
        b.dns.mx(name, (10, "mx.dest.example"))
    yield b
    b.close()


def budget(b, source, name="other"):
    return {w["for"]: w for s in b.api.get("/api/v1/sources") if s["source"] == source for w in s["warmup"]}[name]


def test_most_mail_leaves_from_known_sources(warming):
    b = warming
    submit(b, 80, "other.example")
    wait_until(lambda: len(sent(b, NEW) + sent(b, OLD)) == 80, 60, "80 messages")
    assert len(sent(b, NEW)) == BUDGET
    wait_until(lambda: budget(b, "new").items() >= {"for": "other", "day": 1, "budget": BUDGET + RESERVE, "used": BUDGET, "paused": None}.items(), 20, "what is used")
    # Each provider has its own budget.
    submit(b, 80, "bigmail.example")
    wait_until(lambda: len(sent(b, NEW, "bigmail.example") + sent(b, OLD, "bigmail.example")) == 80, 60, "80 messages")
    assert len(sent(b, NEW, "bigmail.example")) == BUDGET


def test_deferred_mail_comes_again_from_the_new_source(warming):
    b, tried = warming, set()

    def greylist(session, to):
        known = (session.peer[0], to) in tried
        tried.add((session.peer[0], to))
        return "250 ok" if known else "450 4.2.0 Greylisted, try again later"

    grey = b.new_sink(host=b.host(), rules={"rcpt": greylist})
    b.dns.mx("grey.example", (10, "mx.grey.example", grey.host))
    submit(b, 80, "grey.example")
    wait_until(lambda: len(grey.all()) == 80, 90, lambda: len(grey.all()))
    assert sum(client == NEW for client, _ in tried) == BUDGET
    assert sum(t.session.peer[0] == NEW for t in grey.all()) == BUDGET


def test_mail_without_another_source_waits(warming):
    b = warming
    submit(b, 8, "other.example", "s@alone.example", "w")
    wait_until(lambda: len(sent(b, ALONE)) == 5, 60, "five messages")
    cli = Cli(b)
    said = wait_until(lambda: [d["why"] for d in cli.json("dest", "list") if d["destination"] == "mx:mx.dest.example" and "source alone has reached" in d["why"]], 30, "why it waits")
    assert "The source alone has reached today's warm-up limit (sources[].warmup.start" in said[0]
    assert "source alone has reached" in cli.run("explain", "--to", "w7@other.example", "--from", "s@alone.example").stdout
    assert "alone" in cli.run("sources").stdout.split("NEW SOURCE")[1]
    # Whoever keeps the budget may die.
    b.restart("scheduler", kill=True)
    submit(b, 8, "other.example", "s@alone.example", "x")
    submit(b, 8, "bigmail.example", "s@alone.example", "y")
    wait_until(lambda: len(sent(b, ALONE, "bigmail.example")) == 3, 60, "another budget")
    wait_until(lambda: len(b.messages()) == 16, 30, "the rest waits")
    assert len(sent(b, ALONE, "other.example")) == 5


def test_a_complaint_stops_the_growth(warming):
    b = warming
    strict = b.new_sink(host=b.host(), rules={"mail": REFUSAL})
    b.dns.mx("strict.example", (10, "mx.strict.example", strict.host))
    b.write_config({"providers": [{"name": "bigmail", "domains": ["bigmail.example"]}, {"name": "strict", "domains": ["strict.example"]}]})
    b.processes["scheduler"].signal(1)
    wait_until(lambda: b.log("scheduler").events("config_reloaded"), 30, "the provider is known")
    submit(b, 60, "strict.example")  # after the first eight of each shard, some draw the new source
    wait_until(lambda: b.log("scheduler").events("warmup_paused"), 60, "the complaint")
    said = wait_until(lambda: budget(b, "new", "strict")["paused"], 60, "the reason")
    assert REFUSAL in said and budget(b, "new")["paused"] is None
    assert "the same, because of: " + REFUSAL in Cli(b).run("sources").stdout
    wait_until(lambda: b.api.metrics().sum("postrider_warmup_paused") == 1, 20, "the metric")
    b.log("scheduler").wait("warmup_paused", source="new")


@pytest.mark.deadline(240)
def test_budget_holds_when_a_scheduler_dies():
    most, reserve = 60, 5
    c = Cluster("warmup", {
        "queue": {"shards": 3, "retry": ["1s"], "delay_warning": "0s", "hold_time": "10s"},
        "sources": [{"name": "new", "ipv4": NEW, "warmup": {"start": str(today()), "days": [most + reserve] * 2}}, {"name": "old", "ipv4": OLD}],
        "pools": [{"name": "default", "sources": ["new", "old"]}]})
    try:
        c.start()
        c.wait_spread()
        submit(c, 60, "dest.example", prefix="a")
        c.kill("queue-1")
        submit(c, 200, "dest.example", prefix="b")
        wait_until(lambda: len({t.rcpts[0] for t in c.sink.all()}) == 260, 120, "all messages")
        # What the lost leaders had in hand counts as used.
        assert most - 10 <= len(sent(c, NEW)) <= most
    finally:
        c.close()
