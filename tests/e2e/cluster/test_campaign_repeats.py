"""A mailing is repeated after kills, after days, and after the cluster has grown. POSTRIDER_SEED chooses the kills."""

import contextlib
import itertools
import json
import os
import random
import shutil
import signal
import subprocess
import time
from collections import Counter

import pytest

from harness import clock, idle
from harness.box import SEED, Box
from harness.campaigns import Campaign
from harness.cluster import Cluster
from harness.earlier_release import earlier_release
from harness.inject import Api, new_token
from harness.ports import free_port
from harness.previous import OLD
from harness.queue_ids import shard_of
from harness.wait import wait_until

pytestmark = pytest.mark.deadline(400)
HEAD = {"from": "news@src.example", "text": "Hello"}


def with_api(box):
    port = free_port()
    api = Api(port, new_token(box, "shop"))
    http = {"address": f"127.0.0.1:{port}", "tokens": os.path.join(box.dir, "tokens")}
    box.start(config={"ingress": {"http": http}})
    return api


def ids_of(api, people, key):
    def answered():
        status, answer, _ = api.stream([HEAD, *people], Idempotency_Key=key)
        return status == 200 and [m["id"] for m in answer["messages"]]

    return wait_until(answered, 60, f"the stream {key} is stored", poll=0.5)


def whole_queue(cli):
    r = cli.run("queue", "list", "--limit", "0", "-o", "jsonl")
    return r.returncode == 0 and [json.loads(line) for line in r.stdout.splitlines()]


def pass_hours(box, hours):
    box.queue_empty()
    box.stop()
    clock.set(time.time() + hours * 3600)
    box.start()


@pytest.mark.parametrize("kind", [Box, Cluster])
def test_each_reader_is_queued_once_whatever_is_killed(kind):
    draw = random.Random(SEED)
    with contextlib.closing(kind("kills", {"log": {"level": "info"}})) as box:
        box.start()
        campaign = Campaign(box, "kills")
        daemons = [name for name in box.processes if name != "deliverer"]
        rounds = [["command"], ["command", *daemons], *([name] for name in daemons)]
        for number, victims in enumerate(draw.sample(rounds, len(rounds)), 1):
            people = campaign.people(600 * number)
            campaign.save(draw.sample(people, len(people)))
            campaign.letter.write_text(f"<p>Version {number}</p>")
            log = box.log("ingress").path
            enough = os.path.getsize(log) + draw.randrange(100000)  # it logs each batch that it has stored
            late = draw.uniform(0.002, 0.05)
            runs = [campaign.start("--at", "1d") for _ in range(draw.choice([1, 2]))]
            try:
                wait_until(lambda: os.path.getsize(log) >= enough or runs[0].poll() is not None, 90, poll=late)
                for name in victims:
                    for process in runs if name == "command" else [box.processes[name]]:
                        process.kill()
                for name in set(victims) - {"command"}:
                    box.processes[name].start()
                assert {run.wait(180) for run in runs} <= {0, 5, -signal.SIGKILL}
            finally:
                for run in runs:
                    run.kill()
            box.wait_ready(["ingress"])
        campaign.send("--at", "1d", timeout=180)
        if kind is Cluster:
            box.wait_equal()
        queued = wait_until(lambda: whole_queue(campaign.cli), 90, "a listing of all shards", poll=2)
        assert Counter(to["address"] for m in queued for to in m["recipients"]) == Counter(people)


def test_a_key_lasts_a_day_and_a_campaign_longer(box):
    api, campaign = with_api(box), Campaign(box, "weekly")
    people = campaign.people(4)
    campaign.save(people)
    campaign.send()
    first = ids_of(api, people[:2], "k")
    pass_hours(box, 25)
    assert ids_of(api, people, "k")[:2] == first
    assert api.stream([{**HEAD, "text": "Other"}, *people], Idempotency_Key="k")[0] == 422
    pass_hours(box, 6 * 24)
    assert not set(ids_of(api, people, "k")) & set(first)
    assert campaign.send() == {"already": 4}


def test_a_run_that_finds_everybody_served_says_when(box):
    campaign = Campaign(box.start(), "served")
    campaign.save(campaign.people(3))
    day = str(clock.today())
    assert "new name" not in campaign.run().stderr
    pass_hours(box, 20 * 24)
    again = campaign.run()
    assert again.returncode == 0 and f"at {day} " in again.stderr and "needs a new name" in again.stderr


def test_an_older_copy_of_the_queue_does_not_guess(box):
    campaign, data = Campaign(box.start(), "copied"), box.config["data_dir"]
    campaign.save(campaign.people(10))
    campaign.send()
    box.queue_empty()
    box.stop()
    subprocess.run(["cp", "-a", data, f"{data}.copy"], check=True)
    box.start()
    campaign.save(campaign.people(20))
    campaign.send()
    box.stop()
    shutil.rmtree(data)
    os.rename(f"{data}.copy", data)
    box.start()
    campaign.cli.ok("dest", "resume", "*")
    assert campaign.send(code=4) == {"already": 10, "good": 10}


def pass_days(box, days):
    """While the daemons run, because an outage does not count."""
    with contextlib.closing(idle.Threads()) as threads:
        for seconds in [86400 - 240, 1, 1, 60, 58, 60, 60] * days:
            threads.follow(idle.programs())
            threads.settle()
            clock.skip(seconds, threads)
    clock.advance(5)
    box.wait_ready(["ingress"])


def test_all_shards_remember_for_90_days_after_the_last_run_or_mail(box):
    box.start(config={"queue": {"shards": 3}})
    over, repeated, held = campaigns = [Campaign(box, name) for name in ("over", "repeated", "held")]
    for campaign in campaigns:
        campaign.save(campaign.people(900 if campaign is over else 20))  # so many are removed as a range
        campaign.send()
    box.queue_empty(120)
    held.save(held.people(21))
    held.send("--at", "1d")
    held.cli.ok("msg", "hold", box.messages()[0]["id"])
    pass_days(box, 89)
    repeated.save(repeated.people(1))  # only one shard hears of this run
    assert repeated.send() == {"already": 1}
    pass_days(box, 3)
    repeated.save(repeated.people(20))
    assert over.send() == {"good": 900, "queued": 900}
    assert (repeated.send(), held.send()) == ({"already": 20}, {"already": 21})


@pytest.mark.skipif(not OLD, reason="POSTRIDER_OLD_BIN names no earlier version")
def test_readers_of_the_previous_release_stay_remembered(box):
    campaign, forgotten = Campaign(box, "upgraded"), Campaign(box, "forgotten")
    people = campaign.people(12)
    with earlier_release(box, {}):
        box.start()
        forgotten.save(forgotten.people(3))
        forgotten.send("--at", "29d")
        box.stop()
        clock.set(time.time() + 17 * 86400)
        box.start()
        campaign.save(people[:10])
        campaign.send()
        wait_until(lambda: len(box.sink.all()) == 10)
    assert forgotten.send(code=4) == {"good": 3}
    pass_days(box, 20)
    campaign.save(people)
    assert campaign.send() == {"already": 10, "good": 2, "queued": 2}


@pytest.mark.advances_clock
def test_an_expired_copy_is_sent_again_although_its_archive_copy_has_left(box):
    campaign = Campaign(box, "late")
    late, gone = campaign.people(2)
    replies = {late: "450 4.2.1 Try again", gone: "550 5.2.2 Mailbox full"}
    box.sink.rules["rcpt"] = lambda _, to: replies.get(to)
    box.start(config={"queue": {"lifetime": "3s", "retry": ["1s"]}, "rewrite": {"always_bcc": "archive@src.example"}})
    campaign.save([late, gone])
    campaign.send()
    assert not campaign.copies()
    replies.clear()
    campaign.send()
    assert campaign.copies() == {late: 1}


def test_readers_are_remembered_after_their_keys_have_moved():
    with contextlib.closing(Cluster("growth", {"queue": {"shards": 3}, "cluster": {"retire_after": "1s"}})) as c:
        api, campaign = with_api(c), Campaign(c, "grown")
        people = campaign.people(24)
        campaign.save(people)
        campaign.send()
        first = ids_of(api, people, "first")
        assert 0 in map(shard_of, first)
        name = c.new_node()  # with more members than copies, shard 0 takes no more mail
        c.write_config()
        c.run(name)
        for role in ("ingress", "deliverer"):
            c.processes[role].signal(signal.SIGHUP)
        wait_until(lambda: c.edit("add", name, vote=True), 30, f"{name} added")
        keys = map(str, itertools.count())
        wait_until(lambda: 0 not in map(shard_of, ids_of(api, people, next(keys))), 90, "keys leave shard 0", poll=1)
        clock.advance(10)  # retire_after shortens the move
        assert ids_of(api, people, "first") == first
        assert campaign.send() == {"already": 24}
        c.queue_empty()
        c.stop()
        clock.set(time.time() + 20 * 86400)
        c.start()
        assert campaign.send() == {"already": 24}
