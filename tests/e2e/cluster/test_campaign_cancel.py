"""After a cancellation has been answered, nothing begins to be sent. POSTRIDER_SEED chooses the moments and kills."""

import contextlib
import json
import random
import threading
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness.box import SEED, Box
from harness.campaigns import Campaign
from harness.cli import Cli
from harness.cluster import Cluster
from harness.queue_ids import shard_of
from harness.sink import Hold, Slow
from harness.wait import wait_until

pytestmark = pytest.mark.deadline(600)
LIMITS = [{"destination": "*", "connections": 4, "learning": False}]
CONFIG = {"queue": {"shards": 3, "retry": ["1s"]}, "limits": LIMITS}
LATER = "452 4.2.2 Mailbox full"


class Receiver:
    """It is slow and defers some mail. From `stall` to `go_on` it answers no final dot."""

    def __init__(self, sink, draw):
        self.draw, self.asked = random.Random(draw.random()), []
        self.stalls, self.released = False, threading.Event()
        sink.rules.update(rcpt=self.on_rcpt, eod=self.on_dot)

    def on_rcpt(self, _session, address):
        self.asked.append(address)

    def on_dot(self, *_):
        reply = LATER if self.draw.random() < 0.1 else None
        if self.stalls:
            return Hold(self.released, self.draw.choice([LATER, None]))
        return Slow(self.draw.uniform(0, 0.02), reply)

    def stall(self):
        self.released, self.stalls = threading.Event(), True

    def go_on(self):
        self.stalls = False
        self.released.set()


def state_of(cli, name):
    r = cli.run("campaign", "list", name, "-o", "json")
    return json.loads(r.stdout)["campaigns"][0] if r.returncode == 0 else None


def insist(cli, *words):
    def answered():
        r = cli.run(*words, "-o", "json", timeout=120)
        assert r.returncode == 0, r.stderr
        return json.loads(r.stdout)

    return wait_until(answered, 150, " ".join(words), poll=0.3)


def restart(box, names):
    for name in names:
        box.processes[name].kill()
    for name in names:
        box.processes[name].start()


def submit_by_smtp(box, name, people, refusals):
    """Goes on until it is refused for good."""
    for address in people:
        with contextlib.suppress(OSError, AssertionError), box.smtp() as client:
            try:
                client.message("news@src.example", address, f"X-Campaign: {name}\r\n\r\nHello\r\n".encode())
            except AssertionError as e:
                if "Campaign is cancelled" in str(e):
                    refusals.append(address)
                    return


def wait_for_flushed_queue(box, cli, name):
    """Whatever was left of the campaign would leave before the queue is empty."""
    wait_until(lambda: cli.run("queue", "flush").returncode == 0, 60, "a flush")
    wait_until(lambda: (state_of(cli, name) or {}).get("messages") == 0, 120, f"{name} has no mail", poll=0.3)
    box.queue_empty(90)


@pytest.mark.parametrize("kind", [Box, Cluster])
def test_nothing_begins_after_a_cancellation_at_any_moment(kind):
    draw = random.Random(SEED)
    with contextlib.closing(kind("cancel", CONFIG)) as box, ThreadPoolExecutor() as threads:
        box.start()
        cli, receiver = Cli(box), Receiver(box.sink, draw)
        daemons = [name for name in box.processes if name != "deliverer"]
        for number, moment in enumerate(draw.sample(["never", "before", "during", "after"], 4)):
            campaign = Campaign(box, f"round{number}")
            name, people, victims = campaign.name, campaign.people(300), draw.sample(daemons, draw.choice([1, 2]))
            campaign.save(people)
            begun, enough = len(receiver.asked), draw.choice([1, draw.randrange(2, 80)])
            others = [f"smtp{number}.{i}@dest.example" for i in range(2000)]
            handing_over = threads.submit(submit_by_smtp, box, name, others, refusals := [])
            run = campaign.start()
            try:
                wait_until(lambda n=begun + enough: len(receiver.asked) >= n, 60, "delivery has begun", poll=0.005)
                if draw.random() < 0.7:
                    receiver.stall()
                restart(box, victims if moment == "before" else [])
                words = ["campaign", "cancel", name, "--tenant", "default", "--yes"]
                cancelling = threads.submit(insist, cli, *words)
                threading.Event().wait(draw.uniform(0, 0.1))
                restart(box, victims if moment == "during" else [])
                answer, answered_at = cancelling.result(), len(receiver.asked)
                restart(box, victims if moment == "after" else [])
                assert run.wait(180) in (0, 4, 5)
            finally:
                receiver.go_on()
                run.kill()
            handing_over.result()
            assert refusals or moment != "never"
            box.wait_ready(["ingress"])
            assert wait_until(lambda n=name: state_of(cli, n), 60, "all shards")["state"] == "cancelled"
            insist(cli, "campaign", "resume", name)
            wait_for_flushed_queue(box, cli, name)
            late = receiver.asked[answered_at:]
            assert len(late) == len(set(late)) <= answer["in_delivery"] + answer["deleting"], (moment, answer, late)
            campaign.send(timeout=180)
            assert campaign.copies() == Counter(people)
            assert state_of(cli, name)["state"] == "done"
        if kind is Cluster:
            box.wait_equal()


@pytest.mark.parametrize("others_stop", [False, True])
def test_a_shard_without_a_leader_sends_none_of_it_when_it_is_back(others_stop):
    config = {"queue": {"shards": 2, "copies": 3, "retry": ["1s"]}}
    with contextlib.closing(Cluster("leaderless", config, size=5)) as c:
        c.start()
        cli = Cli(c)
        cli.ok("wait", "quorum-plus-one")
        c.sink.down()

        def shard_of_three():
            """The first shards have a replica on every node."""
            with c.smtp() as client:
                shard = shard_of(client.message("a@src.example", "b@dest.example", b"X-Campaign: absent\r\n\r\n"))
            return len(c.places()[shard]) == 3 and shard

        shard = wait_until(shard_of_three, 120, c.places, poll=0.3)
        lost = sorted(c.places()[shard])[:2]
        for name in lost:
            c.kill(name)
        wait_until(lambda: 0 in c.leaders() and shard not in c.leaders(), 60, c.leaders)
        words = ["campaign", "cancel", "absent", "--tenant", "default", "--yes", "--timeout", "12s"]
        wait_until(lambda: "have not confirmed" in cli.run(*words).stderr, 90, "the cancellation is stored")
        refused = cli.run("campaign", "resume", "absent")
        assert refused.returncode == 5 and "was not resumed" in refused.stderr, refused.stderr
        restart(c, c.running() if others_stop else [])
        c.sink.up()
        for name in lost:
            c.run(name)
        c.wait_leaders(90)
        insist(cli, "campaign", "resume", "absent")
        wait_for_flushed_queue(c, cli, "absent")
        assert not c.sink.all(accepted=False)
