"""The objective for transactional mail, against what the receivers have seen."""

import contextlib
import time

import pytest

from harness import clock
from harness.admin import TOKEN, TOKENS
from harness.browser import Browser, chromium
from harness.cli import Cli
from harness.cluster import Cluster
from harness.ports import free_port
from harness.receivers import Webhook
from harness.smtp import mail
from harness.wait import holds, stays, wait_until

pytestmark = pytest.mark.advances_clock

WITHIN = 10
BACK_OFF = {
    "name": "enough",
    "match": "enough",
    "about": "source",
    "then": "wait",
    "for": "40s",
    "sample": "421 4.7.0 enough",
}


@pytest.fixture
def chat():
    with contextlib.closing(Webhook()) as hook:
        yield hook


def send(box, to, class_="transactional", params=""):
    return box.submit(to, mail(extra=f"X-Class: {class_}\r\n"), params=params)


def counted(metrics, class_="transactional"):
    """On time and late."""
    name, labels = "postrider_objective_messages_total", {"class": class_}
    return tuple(metrics.sum(name, result=result, **labels) for result in ("on_time", "late"))


def gauge(box, name, class_="transactional"):
    return box.api.metrics().sum(f"postrider_queue_{name}", **{"class": class_})


def status(box):
    return box.api.get("/api/v2/status")


def late_problems(box):
    return [p for p in status(box)["problems"] if p["kind"] == "mail_late"]


@pytest.mark.deadline(240)
def test_the_share_in_a_back_off_is_that_of_the_receiver(box, chat):
    web = f"127.0.0.1:{free_port()}"
    admin = {"dashboard": web, "tokens": TOKENS, "notify_url": chat.url, "notify_after": "1s"}
    box.start(config={"replies": [BACK_OFF], "admin": admin})
    sent = {}

    def codes(n):
        for _ in range(n):
            to = f"code{len(sent)}@dest.example"
            send(box, to)
            sent[to] = time.time()

    def truth():
        return sum(t.dot - sent[t.rcpts[0]] <= WITHIN for t in box.sink.all())

    codes(58)
    box.sink.wait(n=58)
    box.sink.rules["mail"] = "421 4.7.0 enough"
    codes(42)
    wait_until(lambda: sum(counted(box.api.metrics())) == 100)
    assert len(box.sink.all()) == 58, "late mail is counted while it waits"
    assert abs(counted(box.api.metrics())[0] - truth()) <= 2
    assert gauge(box, "late_messages") == 42 and gauge(box, "oldest_due_seconds") >= WITHIN
    assert box.api.metrics().sum("postrider_queue_destinations", state="suspended") == 0
    assert box.api.metrics().sum("postrider_queue_destinations", state="backoff") == 1

    on_time, late = map(int, counted(box.api.metrics()))
    wait_until(lambda: [p for p in late_problems(box) if f"{late} of 100 transactional messages" in p["text"]])
    assert status(box)["objective"]["hour"] == {"on_time": on_time, "late": late}
    assert status(box)["queue"]["due_ms"] >= WITHIN * 1000
    assert f"transactional: {on_time}% of 100 on time in the last hour, 42 late" in Cli(box).ok("status")
    assert Cli(box).run("status", "--check").returncode != 0
    wait_until(lambda: [post for post in chat.posts if b"transactional messages were late" in post.body])
    if chromium() is not None:
        with contextlib.closing(Browser(TOKEN)) as page:
            page.go(f"http://{web}/#/")
            page.wait(f"document.querySelector('#strip .red:last-child')?.innerText.includes('{on_time} %')")

    del box.sink.rules["mail"]
    wait_until(lambda: len(box.sink.all()) == 100, 200)
    wait_until(lambda: gauge(box, "late_messages") == 0 and gauge(box, "oldest_due_seconds") == 0)
    assert counted(box.api.metrics()) == (on_time, late) and abs(on_time - truth()) <= 2


def test_what_is_not_late_pages_nobody(box):
    box.dns.zone("null.example MX 0 .")
    limits = [{"destination": "rated.example", "rate": "1/h"}]
    box.dns.mx("rated.example", (10, "mx.dest.example", box.sink.host))
    box.start(config={"timing": {"future_release": True}, "limits": limits})
    cli = Cli(box)
    for i in range(8):
        send(box, f"reminder{i}@dest.example", params=" HOLDFOR=30")
        send(box, f"reader{i}@rated.example", "bulk")
    send(box, "typo@null.example")
    cli.ok("msg", "delete", send(box, "deleted@dest.example", params=" HOLDFOR=30"))
    held = send(box, "held@dest.example", params=" HOLDFOR=30")
    cli.ok("msg", "hold", held)
    box.restart("scheduler")
    wait_until(lambda: counted(box.api.metrics())[0] == 8, 60)
    stays(lambda: not late_problems(box), 15)
    assert gauge(box, "late_messages", "bulk") >= 7 and gauge(box, "oldest_due_seconds") == 0
    histogram = box.admin("deliverer").metrics()
    assert histogram.sum("postrider_delivery_class_latency_seconds_bucket", le="10", **{"class": "transactional"}) == 8
    cli.ok("msg", "release", held)
    box.sink.wait("held@dest.example")
    stays(lambda: counted(box.api.metrics()) == (8, 0), 3)


def test_a_message_is_late_until_its_last_recipient_has_it(box):
    box.dns.mx("down.example", (10, "mx.down.example", box.host()))
    box.start(config={"queue": {"objective": {"within": "20s", "share": "99.5%"}}})
    id_ = send(box, ["one@dest.example", "two@down.example"])
    box.sink.wait("one@dest.example")
    wait_until(lambda: counted(box.api.metrics()) == (0, 1), 40)
    assert gauge(box, "oldest_due_seconds") >= 19
    assert box.api.metrics().sum("postrider_objective_ratio") == 0.995
    Cli(box).ok("msg", "delete", id_)
    wait_until(lambda: gauge(box, "late_messages") == 0)
    assert counted(box.api.metrics()) == (0, 1)


@pytest.mark.deadline(240)
def test_a_new_leader_counts_nothing_twice_and_misses_nothing():
    config = {"queue": {"shards": 3}, "timing": {"future_release": True}}
    with contextlib.closing(Cluster("objective", config)) as c:
        c.start()
        cli, lost = Cli(c), []

        def figures(on_time, late, waiting):
            found = [counted(c.admin(name).metrics()) for name in c.running()] + lost
            assert tuple(map(sum, zip(*found))) == (on_time, late)
            objective = status(c)["objective"]
            assert (objective["hour"], objective["waiting"]) == ({"on_time": on_time, "late": late}, waiting)

        for i in range(6):
            send(c, f"prompt{i}@dest.example")
        c.sink.wait(n=6)
        cli.ok("dest", "suspend", "dest.example")
        for i in range(12):
            send(c, f"early{i}@dest.example")
            send(c, f"scheduled{i}@dest.example", params=" HOLDFOR=90")
        holds(lambda: figures(6, 12, 12))
        victim = c.leaders()[0]
        lost.append(counted(c.admin(victim).metrics()))
        c.kill(victim)
        c.wait_leaders()
        holds(lambda: figures(6, 12, 12))
        wait_until(lambda: [p["node"] for p in late_problems(c)] == [c.leaders()[0]])
        clock.advance(90)
        holds(lambda: figures(6, 24, 24))
        cli.run("dest", "resume", "dest.example")
        c.sink.wait(n=30, timeout=90)
        holds(lambda: figures(6, 24, 0))
