"""One answer to why mail waits, until when, and what cures it."""

import datetime
import re
import shlex
import time

import pytest

from harness import clock
from harness.cli import Cli
from harness.cluster import Cluster
from harness.inject import Api, new_token
from harness.ports import free_port
from harness.queue_ids import shard_of
from harness.sink import Hang
from harness.smtp import mail
from harness.wait import wait_until

HOUR = 3600
CONFIG = {"queue": {"retry": ["1h"]}}
NEWS = {"from": "news@src.example", "class": "bulk", "subject": "News", "text": "Hello"}


def ask(box, reason, **question):
    def answer():
        return box.api.get("/api/v2/wait", **question)

    def has_settled(a):  # for a moment after mail has arrived, a warm-up's time may be unknown
        return reason != "warmup" or a["latest_ms"] or a.get("too_large")

    return wait_until(lambda: (a := answer())["reason"] == reason and has_settled(a) and a, 30, answer, poll=0.1)


def seconds_left(answer):
    assert answer["expected_ms"], answer
    return answer["expected_ms"] / 1000 - time.time()


def follow_cure(box, answer):
    Cli(box).ok(*shlex.split(re.search("`postrider (.*)`", answer["cure"])[1]))


def submit(box, to, campaign):
    return box.submit(to, mail(extra=f"X-Campaign: {campaign}\r\nX-Tenant: shop\r\n"))


@pytest.fixture
def receiver(shared, mx, domain):
    sink = mx(shared)
    shared.dns.mx(domain, (10, f"m.{domain}", sink.host))
    return sink


@pytest.mark.parametrize(
    "what", ["campaign {}", "campaign {} --tenant shop", "tenant shop", "dest {}", "dest *"]
)
def test_every_view_names_a_suspension_and_its_cure(shared, receiver, domain, what):
    cli, (noun, *name) = Cli(shared), what.format(domain).split()
    cli.ok(noun, "suspend", *name, "--for", "ever")
    queue_id = submit(shared, f"ann@{domain}", domain)
    answer = ask(shared, "suspended", id=queue_id)
    assert answer["expected_ms"] is None
    assert answer == cli.json("campaign", "why", domain) == cli.json("dest", "why", domain)
    lines = cli.ok("msg", "why", queue_id)
    assert "expected    unknown\n" in lines
    assert lines in cli.ok("msg", "get", queue_id) and lines in cli.ok("dest", "show", domain)
    assert "warning" not in cli.run(noun, "suspend", *name, "--for", "5h").stderr
    assert seconds_left(ask(shared, "suspended", campaign=domain)) == pytest.approx(5 * HOUR, rel=0.05)
    follow_cure(shared, answer)
    receiver.one(f"ann@{domain}")
    ask(shared, "none", campaign=domain)
    assert cli.run("msg", "why", queue_id).returncode == 3


def test_deferred_and_held(shared, receiver, domain):
    cli, receiver.rules["rcpt"] = Cli(shared), "452 4.2.2 mailbox full"
    queue_id = submit(shared, f"ann@{domain}", "full")
    deferred = ask(shared, "deferred", id=queue_id)
    assert "mailbox full" in deferred["why"] and deferred["expected_ms"] is None
    follow_cure(shared, deferred)
    wait_until(lambda: [m["attempts"] for m in shared.messages(state="scheduled", domain=domain)] == [2])
    cli.ok("msg", "hold", queue_id)
    del receiver.rules["rcpt"]
    follow_cure(shared, ask(shared, "held", id=queue_id))
    receiver.one(f"ann@{domain}")


def test_a_misspelt_campaign(shared):
    done = Cli(shared).run_once("campaign", "suspend", "sprnig")
    assert done.returncode == 4 and "--new-name" in done.stderr


def test_bad_questions(shared):
    for query in ("id=x", "domains=a", "domains=a:-1", "domains=" + ":1," * 52, "class=x", "start=x"):
        assert shared.api.status_of(f"/api/v1/wait?{query}") == 400, query
    for query in ("domains=:0", "domains=:4294967295&start=4294967295&pool=x&tenant=%ff", "destination=%ff%0a"):
        assert shared.api.status_of(f"/api/v1/wait?{query}") == 200, query


def start(box, **config):
    box.http = Api(free_port(), new_token(box, "news", "shop"))
    http = {"address": f"127.0.0.1:{box.http.port}", "tokens": f"{box.dir}/tokens"}
    box.start(config={"ingress": {"http": http}, **config})


def mailing(box, campaign, n, domain="dest.example", **more):
    readers = [f"{campaign}{i}@{domain.format(i)}" for i in range(n)]
    return [m["id"] for m in box.http.ok({**NEWS, "campaign": campaign, "recipients": readers, **more})["messages"]]


def warming(in_days=0):
    warmup = {"start": str(clock.today() + datetime.timedelta(days=in_days))}
    sources = [{"name": "new", "ipv4": "127.0.9.1", "warmup": warmup}]
    return {"sources": sources, "pools": [{"name": "default", "sources": ["new"]}]}


def day_of(answer):
    assert answer["expected_ms"], answer
    return answer["expected_ms"] // 1000 // clock.DAY - time.time() // clock.DAY


@pytest.mark.parametrize(
    "reason, config",
    [
        ("limit", {"limits": [{"destination": "dest.example", "rate": "6/s"}]}),
        ("limit", {"limits": [{"destination": "dest.example", "total_rate": "6/s"}]}),
        ("tenant_limit", {"tenants": [{"name": "shop", "rate": "6/s"}]}),
    ],
)
def test_two_campaigns_share_a_rate(box, reason, config):
    start(box, queue={"shards": 1}, **config)
    assert seconds_left(ask(box, reason, domains="dest.example:60000", tenant="shop")) == pytest.approx(10000, rel=0.1)
    Cli(box).ok("tenant", "suspend", "shop", "--for", "1h")
    mailing(box, "large", 150)
    mailing(box, "small", 40)
    [suspension] = box.api.get("/api/v2/suspensions")["suspensions"]
    answer = ask(box, "suspended", campaign="small")
    follow_cure(box, answer)

    def places():
        return [i for i, t in enumerate(box.sink.all(), 1) if "small" in t.rcpts[0]]

    wait_until(lambda: len(places()) == 40, 90, poll=0.5)
    assert (answer["expected_ms"] - suspension["until_ms"]) / 1000 == pytest.approx(places()[-1] / 6, rel=0.25)


def test_a_quota(box):
    start(box, tenants=[{"name": "shop", "quota": "20/d"}])
    mailing(box, "first", 15)
    box.queue_empty()
    assert day_of(ask(box, "tenant_limit", domains="dest.example:50", tenant="shop")) == 3
    mailing(box, "second", 50)
    box.sink.wait(n=18)
    assert day_of(ask(box, "tenant_limit", campaign="second")) == 3

def test_scheduled_mail_is_not_deferred(box):
    start(box)
    queue_id = mailing(box, "spring", 3, release_in=2 * HOUR)[0]
    for question in ({"id": queue_id}, {"campaign": "spring"}, {"destination": "dest.example"}):
        assert seconds_left(ask(box, "scheduled", **question)) == pytest.approx(2 * HOUR, rel=0.05)
    assert "has scheduled" in Cli(box).ok("dest", "list")

def test_a_later_warm_up_with_many_small_destinations(box):
    queue = {"shards": 1, "lifetimes": [{"tenant": "brief", "lifetime": "6d"}]}
    start(box, **warming(in_days=1), limits=[{"destination": "*", "connections": 1}], queue=queue)
    mailing(box, "spring", 340, "d{}.example")
    answer = ask(box, "warmup", campaign="spring")
    assert (answer["messages"], day_of(answer)) == (340, 4)  # 50, 75, 110 and 170 a day
    assert day_of(ask(box, "warmup", domains=":5000")) > 6
    brief = ask(box, "warmup", domains=":5000", tenant="brief")
    assert "will expire first" in brief["why"] and brief["too_large"]
    said = Cli(box).run("send", "test", "--to", "ann@dest.example", "--timeout", "3s").stdout
    assert "warm-up" in said and "\ncure " in said
    assert "until its warm-up starts" in Cli(box).run("doctor").stdout


def pool_of(in_days=0, **calendars):
    start = str(clock.today() + datetime.timedelta(days=in_days))
    sources = [{"name": name, "ipv4": f"127.0.9.{i}", "warmup": {"start": start, "days": days}}
               for i, (name, days) in enumerate(calendars.items(), 1)]
    return {"sources": sources, "pools": [{"name": "default", "sources": list(calendars)}]}


@pytest.mark.parametrize("draw", range(4))
def test_a_message_waits_for_the_source_that_it_has_drawn(box, draw):
    """The narrow source's mail moves to the wide one, and the first 111 messages leave on the first day."""
    box.processes["scheduler"].seed += f".{draw}"
    start(box, **pool_of(in_days=1, wide=[130] * 3, narrow=[2] * 3), queue={"shards": 1})
    ids = mailing(box, "spring", 200)
    answers = {f"spring{i}@dest.example": ask(box, "warmup", id=ids[i]) for i in (*range(0, 200, 5), *range(96, 130))}
    for total in (111, 200):
        box.stop()
        clock.set(time.time() + clock.DAY)
        box.start()
        box.sink.wait(n=total)
    for t in box.sink.all():
        if answer := answers.get(t.rcpts[0]):
            day, latest = t.dot // clock.DAY, answer["latest_ms"] // 1000 // clock.DAY
            assert day == latest if answer["expected_ms"] else day <= latest, (t.rcpts, answer)


def test_a_small_destination_may_wait_for_the_source_that_it_has_drawn(box):
    """Its eight messages share a source, and get six of its twelve turns. The other budgets may be spent by then."""
    start(box, **pool_of(in_days=1, **{name: [20] * 30 for name in "abcd"}), queue={"shards": 1})
    box.dns.mx("small.example", (10, "mx.small.example", box.sink.host))
    mailing(box, "spring", 200)
    first, *_, last = mailing(box, "spring", 8, "small.example")
    last_hour = (time.time() // clock.DAY + 1) * clock.DAY + 23 * HOUR
    for question in ({"destination": "small.example"}, {"id": last}):
        answer = ask(box, "warmup", **question)
        assert answer["expected_ms"] is None and last_hour <= answer["latest_ms"] / 1000 <= last_hour + HOUR, question
    assert (day_of(ask(box, "warmup", id=first)), day_of(ask(box, "warmup", campaign="spring"))) == (1, 4)


def test_the_last_message_of_a_short_flow_does_not_wait_for_a_long_one(box):
    """Shards take turns, so it is the 82nd of the 90 that leave first."""
    start(box, **pool_of(in_days=1, only=[150] * 9), queue={"shards": 4})
    body = {**NEWS, "campaign": "spring", "recipients": [f"u{i}@dest.example" for i in range(700)]}
    ids = [m["id"] for m in box.http.ok(body, Idempotency_Key="spreads them")["messages"]]
    kept = [sorted(i for i in ids if shard_of(i) == shard)[:n] for shard, n in enumerate((40, 120, 1, 1))]
    Cli(box).ok("msg", "delete", *set(ids).difference(*kept))
    wait_until(lambda: ask(box, "warmup", campaign="spring")["messages"] == 162)
    short, long = (ask(box, "warmup", id=flow[-1]) for flow in kept[:2])
    assert short["expected_ms"] is None and short["latest_ms"] and day_of(long) == 2, (short, long)


def test_a_flush_leaves_a_message_only_its_latest_time(box):
    start(box, **pool_of(in_days=1, only=[50] * 9), queue={"shards": 1})
    last = mailing(box, "spring", 70)[-1]
    before = ask(box, "warmup", id=last)
    Cli(box).ok("queue", "flush")
    after = ask(box, "warmup", id=last)
    assert before["expected_ms"] and after["expected_ms"] is None and after["latest_ms"] >= before["latest_ms"] - 1000


def test_many_deferrals_leave_a_message_only_its_latest_time(box):
    start(box, **pool_of(only=[300] * 9), queue={"shards": 1, "retry": ["1h"]})
    box.sink.rules["rcpt"] = lambda _, to: "450 4.2.2 mailbox full" if to.startswith("full") else None
    mailing(box, "full", 60)
    wait_until(lambda: box.api.get("/api/v1/status")["queue"]["scheduled"] == 60)
    last = mailing(box, "spring", 700)[-1]
    wait_until(lambda: ask(box, "warmup", campaign="spring")["messages"] <= 490)
    answer = ask(box, "warmup", id=last)
    assert answer["latest_ms"] and answer["expected_ms"] is None


def test_mail_in_flight_is_not_charged_to_a_budget_twice(box, mx):
    """All 99 messages fit into the 100 that the budget lets out by midnight."""
    start(box, **warming(), queue={"shards": 1})
    silent = [mx(box) for _ in range(10)]
    for i, sink in enumerate(silent):
        sink.rules["rcpt"] = Hang()
        box.dns.mx(f"d{i}.example", (10, f"mx.d{i}.example", sink.host))
    mailing(box, "first", len(silent), "d{}.example")
    wait_until(lambda: box.api.get("/api/v1/status")["queue"]["inflight"] == len(silent))
    mailing(box, "second", 89)
    wait_until(lambda: ask(box, "warmup", campaign="second")["messages"] == 69)
    answer = ask(box, "warmup", campaign="second")
    assert answer["latest_ms"] and (answer["expected_ms"] is None or seconds_left(answer) < 15 * HOUR)


def test_mail_that_fits_its_own_budget_does_not_wait_for_a_relay(box):
    config = warming()
    config["sources"].append({"name": "old", "via": "[127.0.9.2]:25", "daily_cap": 10})
    config["pools"][0]["sources"].append("old:0")
    box.dns.mx("gmail.com", (10, "gmail-smtp-in.l.google.com", box.sink.host))
    start(box, **config)
    assert seconds_left(ask(box, "delivering", domains="dest.example:25,gmail.com:25")) < 60


def test_faults_of_our_own_have_no_time(box):
    start(box, dkim={"keys": [{"domain": "src.example", "selector": "s", "key_file": f"{box.dir}/missing.pem"}]})
    mailing(box, "unsigned", 1)
    answer = ask(box, "local_failure", campaign="unsigned")
    assert (answer["side"], answer["expected_ms"]) == ("local", None) and "DKIM" in answer["why"]
    box.processes["deliverer"].stop()
    assert ask(box, "no_deliverer", id=mailing(box, "alone", 1)[0])["expected_ms"] is None

def test_the_cure_ends_a_block(box):
    start(box)
    box.sink.rules["mail"] = "554 5.7.1 Client host [127.0.0.1] blocked using zen.spamhaus.org"
    mailing(box, "spring", 10)
    ask(box, "backoff", campaign="spring")
    box.restart("scheduler")
    answer = ask(box, "backoff", campaign="spring")
    assert "spamhaus" in answer["why"] and answer["expected_ms"] is None
    del box.sink.rules["mail"]
    follow_cure(box, answer)
    box.sink.wait(n=10)

def test_every_node_counts_the_whole_cluster():
    c = Cluster("wait")
    try:
        start(c, **warming(), queue={"shards": 3})
        c.wait_spread(advance=True)
        last = mailing(c, "spring", 340)[-1]
        wait_until(lambda: ask(c, "warmup", campaign="spring")["messages"] == 310, 60)
        for node in c.nodes:
            for question in ({"campaign": "spring"}, {"destination": "dest.example"}, {"id": last}):
                assert day_of(c.admin(node).get("/api/v2/wait", **question)) == 3, question
        c.kill("queue-2")
        c.kill("queue-3")
        answer = c.admin("queue-1").get("/api/v2/wait", campaign="spring")
        assert answer["expected_ms"] is None and "do not answer" in answer["why"]
    finally:
        c.close()
