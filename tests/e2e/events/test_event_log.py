"""The event log as its users read it: by HTTP and with the command; the balance; how long events are kept."""
import collections
import datetime
import json
import time

import pytest

from harness.box import SIGHUP, Box
from harness.cli import Cli
from harness.cluster import Cluster
from harness.wait import wait_until

CONFIG = {"events": {"enabled": True}, "queue": {"shards": 3, "retry": ["1h"], "delay_warning": "0s"}}
FINAL = {"delivered", "bounced", "expired", "deleted"}


def by_name(session, address):
    return {"gone": "550 5.1.1 no such user \x1b[2J", "late": "452 4.2.2 mailbox full"}.get(address.strip("<>")[:4])


@pytest.fixture(scope="module")
def box():
    b = Box("test_event_log", CONFIG)
    b.sink.rules["rcpt"] = by_name
    b.start()
    yield b
    b.close()


def read(api, position="oldest", **query):
    """All events from there on, and the position behind them."""
    events = []
    while True:
        page = api.get("/api/v1/log", position=position, **query)
        events += page["events"]
        position = page["position"]
        if not page["more"]:
            return events, position


def life(box, queue_id):
    lives = collections.defaultdict(list)
    for e in read(box.api)[0]:
        if e.get("id") == queue_id:
            lives[e["recipient"]].append(e["event"])
    return dict(lives)


def assert_whole(events):
    numbers, ends = collections.defaultdict(list), collections.Counter()
    for e in events:
        numbers[e["shard"]].append(e["number"])
        ends[e["id"], e["place"]] += (e["event"] == "accepted") - (e["event"] in FINAL)
    assert all(n == list(range(1, len(n) + 1)) for n in numbers.values())
    assert set(ends.values()) == {0}


def test_each_recipient_has_a_fate(box):
    cli = Cli(box)
    began = time.time()
    queue_id = box.submit(["good@dest.example", "gone@dest.example", "late@dest.example"])
    wait_until(lambda: life(box, queue_id)["late@dest.example"][-1] == "deferred")
    assert box.api.get("/api/v1/balance")["waiting"] >= 1
    for act in ("hold", "release"):
        cli.ok("msg", act, queue_id)
    wait_until(lambda: life(box, queue_id)["late@dest.example"][-2:] == ["released", "deferred"])
    cli.ok("msg", "redirect", queue_id, "--to", "other@dest.example", "--yes")
    box.queue_empty()
    assert life(box, queue_id) == {"good@dest.example": ["accepted", "delivered"], "gone@dest.example": ["accepted", "bounced"],
                                   "late@dest.example": ["accepted", "deferred", "held", "released", "deferred", "deleted"],
                                   "other@dest.example": ["accepted", "delivered"]}
    events = read(box.api)[0]
    assert_whole(events)
    [bounce] = [e for e in events if e["event"] == "bounced" and e["id"] == queue_id]
    assert {k: bounce[k] for k in ("sender", "tenant", "code", "enhanced", "failure", "attempt")} == {
        "sender": "sender@src.example", "tenant": "default", "code": 550, "enhanced": "5.1.1", "failure": "bad_mailbox", "attempt": 1}
    [good] = [e for e in events if e["event"] == "delivered" and e["recipient"] == "good@dest.example"]
    assert good["reply"] == "250 2.0.0 ok: caught" and good["local"].startswith("127.") and box.sink.host in good["remote"]
    assert began - 1 <= datetime.datetime.fromisoformat(bounce["time"]).timestamp() <= time.time() + 1
    assert "\x1b" not in cli.ok("events", "list", "--event", "bounced") and bounce in cli.lines("events", "list", "--event", "Bounced,expired")
    balance = cli.json("audit", "balance")
    assert balance["difference"] == 0 and balance["waiting"] == 0 and balance["accepted"] == sum(e["event"] == "accepted" for e in events)
    assert cli.json("audit")["balance"]["accepted"] == balance["accepted"] and "ACCEPTED" in cli.ok("audit")


def test_an_unknown_sender_is_no_dead_recipient(box):
    box.sink.rules["mail"] = lambda session, sender: "550 5.1.1 User unknown" if "ghost" in sender else None
    queue_id = box.submit("alive@dest.example", sender="ghost@src.example")
    box.queue_empty()
    [bounce] = [e for e in read(box.api, event="bounced")[0] if e["id"] == queue_id]
    assert bounce["failure"] == "sender"


def test_any_page_size_gives_each_event_once(box):
    position = read(box.api)[1]
    for i in range(12):
        box.submit([f"a{i}@dest.example", f"b{i}@dest.example"])
    box.queue_empty()
    whole, end = read(box.api, position)
    assert len(whole) == 48 and [e["time"] for e in whole] == sorted(e["time"] for e in whole)
    assert read(box.api, position, limit=1) == read(box.api, position, limit=7) == (whole, end)
    assert read(box.api, position, tenant="nobody") == read(box.api, "now") == ([], end)
    cli = Cli(box)
    first = cli.run("events", "list", "--position", position, "--limit", "5", "-o", "jsonl")
    rest = cli.json("events", "list", "--position", first.stderr.split()[-1], "--limit", "0")
    assert [json.loads(line) for line in first.stdout.splitlines()] + rest["events"] == whole and rest["position"] == end
    assert cli.lines("events", "list", "--since", "1h", "--limit", "0") == read(box.api)[0]


@pytest.mark.parametrize("words, said", [
    (["--position", "1.1"], "each of the 3 shards"), (["--position", "1.1.1."], "each of the 3 shards"), (["--event", "lost"], "accepted, deferred"),
    (["--since", "soon"], "like 30m"), (["--since", "1h", "--position", "now"], "not both")])
def test_wrong_words(box, words, said):
    r = Cli(box).run("events", "list", *words)
    assert r.returncode == 2 and said in r.stderr


@pytest.mark.advances_clock
def test_turned_on_later_and_kept_for_a_time():
    no_log = {name: {"enabled": False} for name in ("events", "statistics", "suppression")}
    box = Box("test_event_log_later", {**no_log, "queue": {"shards": 1, "retry": ["1h"], "delay_warning": "0s"}})
    box.sink.rules["rcpt"] = by_name

    def configure(**events):
        box.write_config({"events": {"enabled": True, **events}})
        box.processes["scheduler"].signal(SIGHUP)

    try:
        box.start()
        cli = Cli(box)
        r = cli.run("audit", "balance")
        assert r.returncode == 3 and "events.enabled" in r.stderr and "balance" not in cli.json("audit")
        old = box.submit("late@dest.example")
        wait_until(lambda: box.messages()[0]["attempts"] == 1)
        configure()
        wait_until(lambda: box.api.get("/api/v1/balance")["on"])
        cli.ok("msg", "delete", old, "--yes")
        box.submit("new@dest.example")
        box.queue_empty()
        box.restart("scheduler", kill=True)
        wait_until(lambda: [e["event"] for e in read(box.api)[0]] == ["deleted", "accepted", "delivered"])
        configure(keep="1s")
        wait_until(lambda: read(box.api)[0] == [])
        assert box.api.get("/api/v1/log", position="2") == {"events": [], "position": "4", "more": False, "missed": 2, "aged": False}
        configure(keep="1d", size="1MiB")
        for i in range(5):
            box.submit([f"{'x' * 60}{j}@dest.example" for j in range(1000)])
            box.queue_empty(120)
        wait_until(lambda: box.api.get("/api/v1/balance")["shards"][0]["first"] > 4)
        balance = wait_until(lambda: (lambda b: b["shards"][0]["bytes"] <= 1 << 20 and b)(box.api.get("/api/v1/balance")))
        assert (balance["accepted"], balance["delivered"], balance["difference"]) == (5001, 5001, 0) and balance["shards"][0]["bytes"] > 800_000
    finally:
        box.close()


@pytest.mark.deadline(240)
def test_a_new_cluster_logs_its_first_message_and_any_node_answers():
    box = Cluster("test_event_log_cluster", CONFIG)
    try:
        box.start()
        box.wait_leaders()
        for i in range(9):
            box.submit(f"r{i}@dest.example")
        cli = Cli(box)
        wait_until(lambda: cli.json("audit", "balance")["delivered"] == 9, 60)
        events = cli.lines("events", "list")
        assert len(events) == 18
        assert_whole(events)
        box.kill(next(iter(box.nodes)))
        wait_until(lambda: cli.lines("events", "list") == events, 60)
        box.wait_leaders()
        box.wait_equal()
    finally:
        box.close()
