"""The sending hours of a campaign. The daemons are stopped to pass hours, and run through each change that matters."""

import contextlib
import datetime
import json
import shutil
import time
from zoneinfo import ZoneInfo

import pytest

from harness import clock
from harness.backups import in_directory, wait_restorable
from harness.campaigns import Campaign
from harness.cli import Cli
from harness.cluster import Cluster
from harness.smtp import mail
from harness.wait import stays, wait_until

pytestmark = pytest.mark.deadline(400)
BERLIN = ZoneInfo("Europe/Berlin")
BY_DAY = ["--hours", "08:00-20:00", "--time-zone", "Europe/Berlin"]
TODAY = datetime.datetime.fromtimestamp(clock.START, BERLIN).date()


def at(day, reading, zone=BERLIN, first=TODAY):
    date = first + datetime.timedelta(days=day)
    return datetime.datetime.combine(date, datetime.time.fromisoformat(reading), zone).timestamp()


def start_at(box, moment, **config):
    clock.set(moment)
    box.start(config=config)


def restart_at(box, moment):
    box.stop()
    clock.set(moment)
    box.start()


def spring(box, readers=3):
    campaign = Campaign(box, "spring")
    campaign.save(campaign.people(readers))
    return campaign


def send(campaign, *options, **how):
    return campaign.cli.json(*campaign.words(*options), **how)


def nothing_leaves_until(box, moment):
    sent = len(box.sink.all(accepted=False))
    stays(lambda: len(box.sink.all(accepted=False)) == sent or time.time() >= moment, moment - time.time(), "no mail")


def log_entries(box):
    return box.api.metrics().sum("postrider_raft_applied_index")


def arrive(box, n):
    wait_until(lambda: len(box.sink.all()) == n, 90, f"{n} messages", advance=True)


def test_only_the_campaign_waits_and_every_view_says_why(box):
    start_at(box, at(1, "07:57"), queue={"shards": 1})
    campaign, opening_ms = spring(box, 200), at(1, "08:00") * 1000
    cli = campaign.cli
    assert "hours       08:00-20:00 Europe/Berlin\n" in campaign.run(*BY_DAY, "--dry-run").stdout
    assert cli.run("campaign", "list", "spring").returncode == 3
    forecast = send(campaign, *BY_DAY)["forecast"]
    assert forecast["reason"] == "hours" and 0 <= forecast["latest_ms"] - opening_ms < 60000

    others = {"plain": "", "autumn": "X-Campaign: autumn\r\n", "shop": "X-Campaign: spring\r\nX-Tenant: shop\r\n"}
    for name, fields in others.items():
        box.submit(f"{name}@dest.example", mail(extra=fields))
        box.sink.one(f"{name}@dest.example")
    late = box.submit("late@dest.example", mail(extra="X-Campaign: spring\r\n"))
    for question in (["campaign", "why", "spring"], ["msg", "why", late], ["dest", "why", "dest.example"]):
        answer = wait_until(lambda: (a := cli.json(*question))["reason"] == "hours" and a)
        assert 0 <= answer["latest_ms"] - opening_ms < 60000
    [row] = cli.json("campaign", "list", "spring", "--tenant", "default")["campaigns"]
    assert (row["state"], row["start_ms"], row["hours"]["open"]) == ("scheduled", opening_ms, False)
    assert "waits for its hours, 08:00-20:00 Europe/Berlin" in cli.ok("campaign", "list")

    cli.ok("queue", "flush")
    before = log_entries(box)
    nothing_leaves_until(box, at(1, "07:59:55"))
    assert log_entries(box) - before < 100 and not box.api.get("/api/v2/status")["problems"]
    nothing_leaves_until(box, at(1, "08:00"))
    arrive(box, 204)
    assert not box.api.get("/api/v2/status")["problems"]


def test_a_retry_waits_for_the_morning_after_the_clocks_have_changed(box):
    eve = next(
        TODAY + datetime.timedelta(days=day) for day in range(400) if at(day + 1, "12:00") - at(day, "12:00") != 86400
    )
    box.sink.rules["rcpt"] = "451 4.7.1 Try again"
    start_at(box, at(0, "19:58:30", first=eve), queue={"retry": ["2m"]})
    campaign = spring(box)
    send(campaign, *BY_DAY)
    wait_until(lambda: [m["attempts"] for m in box.messages()] == [1] * 3)
    del box.sink.rules["rcpt"]
    nothing_leaves_until(box, at(0, "20:02:30", first=eve))
    restart_at(box, at(1, "07:59:20", first=eve))
    nothing_leaves_until(box, at(1, "08:00", first=eve))
    arrive(box, 3)
    assert time.time() < at(1, "08:02", first=eve)


def test_a_warm_up_goes_on_in_the_hours_and_ends_as_forecast(box):
    warmup = {"start": str(TODAY + datetime.timedelta(days=1)), "days": [30] * 5}
    sources = [{"name": "new", "ipv4": "127.0.9.1", "warmup": warmup}]
    start_at(box, at(1, "12:00"), sources=sources, pools=[{"name": "default", "sources": ["new"]}])
    campaign = spring(box, 25)  # of 30 a day, 18 are for bulk mail before the last hour of the UTC day
    assert send(campaign, "--dry-run")["forecast"]["latest_ms"] < at(2, "03:00") * 1000
    assert send(campaign, *BY_DAY)["forecast"]["latest_ms"] == pytest.approx(at(2, "08:00") * 1000, abs=60000)
    arrive(box, 18)
    restart_at(box, at(1, "23:59:40", datetime.UTC))
    nothing_leaves_until(box, at(2, "00:00:30", datetime.UTC))
    restart_at(box, at(2, "08:00"))
    arrive(box, 25)


def test_a_rate_is_forecast_over_the_night(box):
    start_at(box, at(1, "19:00"), limits=[{"destination": "dest.example", "rate": "1/s"}])
    question = {"domains": "dest.example:10800", "hours": "08:00-20:00", "time_zone": "Europe/Berlin"}
    answer = box.api.get("/api/v2/wait", **question)
    assert answer["expected_ms"] == pytest.approx(at(2, "10:00") * 1000, abs=600000)


@pytest.mark.parametrize(
    "config",
    [{"queue": {"lifetime": "30s"}}, {"limits": [{"destination": "dest.example", "lifetime": "30s"}]}],
    ids=["queue", "destination"],
)
def test_a_lifetime_runs_only_in_the_hours(box, config):
    start_at(box, at(1, "07:56:45"), **config)
    campaign = spring(box, 2)
    send(campaign, *BY_DAY)
    full = campaign.people(2)[0]
    box.sink.rules["rcpt"] = lambda _, to: "452 4.2.2 Mailbox full" if full in to else None
    nothing_leaves_until(box, at(1, "08:00"))
    arrive(box, 1)
    wait_until(lambda: [m["attempts"] for m in box.messages()] == [1])
    wait_until(lambda: not box.messages(campaign="spring"), 180, "it expires", advance=True)


def test_the_operator_changes_and_removes_them(box):
    start_at(box, at(1, "12:00"))
    campaign = spring(box)
    cli = campaign.cli
    hours = send(campaign, "--hours", "22:00-06:00", env={"TZ": "Europe/Berlin"})["hours"]
    assert hours == {"daily": "22:00-06:00", "time_zone": "Europe/Berlin", "open": False}
    campaign.save(campaign.people(4))
    assert send(campaign)["hours"] == hours
    assert "13:00-14:00 Europe/Berlin" in cli.ok("campaign", "hours", "spring", "13:00-14:00")
    cli.ok("campaign", "hours", "spring", "any", "--dry-run")
    nothing_leaves_until(box, time.time() + 3)
    cli.ok("campaign", "suspend", "spring")
    cli.ok("campaign", "resume", "spring")
    nothing_leaves_until(box, time.time() + 3)
    cli.ok("campaign", "hours", "spring", "22:00-13:00")
    arrive(box, 4)

    campaign.save(campaign.people(5))
    send(campaign, "--hours", "13:00-14:00")
    nothing_leaves_until(box, time.time() + 3)
    assert "any time" in cli.ok("campaign", "hours", "spring", "any", "--reason", "urgent")
    arrive(box, 5)
    assert "urgent" in cli.ok("audit")


@pytest.mark.parametrize(
    ("options", "said"),
    [
        (["--hours", "9-17"], "like 08:00-20:00"),
        (["--hours", "9:00-5:00"], "24-hour clock"),
        (["--hours", "08:00-20:00", "--time-zone", "Berlin"], "like Europe/Berlin"),
        (["--time-zone", "UTC"], "goes with --hours"),
        (["--hours", "08:00-20:00", "--url", "http://127.0.0.1:1"], "postrider campaign hours"),
    ],
)
def test_hours_that_are_not_understood_send_nothing(shared, options, said):
    done = spring(shared).run(*options)
    assert done.returncode != 0 and said in done.stderr and not shared.messages()


def test_the_hours_of_a_campaign_that_is_long_over_are_dropped(box):
    start_at(box, at(1, "12:00"))
    for name in ("over", "waiting"):
        Cli(box).ok("campaign", "hours", name, "22:00-06:00", "--time-zone", "Europe/Berlin", "--new-name")
    box.submit("ann@dest.example", mail(extra="X-Campaign: waiting\r\n"))
    restart_at(box, at(100, "12:00"))
    send(spring(box), *BY_DAY)
    campaigns = Cli(box).json("campaign", "list")["campaigns"]
    assert {row["campaign"] for row in campaigns if "hours" in row} == {"waiting", "spring"}


def test_new_leaders_keep_to_them():
    clock.set(at(1, "07:56"))
    with contextlib.closing(Cluster("hours", {"queue": {"shards": 3}})) as cluster:
        cluster.start()
        send(spring(cluster, 600), *BY_DAY)
        for shard in range(2):
            leader = cluster.leaders()[shard]
            cluster.kill(leader)
            cluster.wait_leaders()
            cluster.run(leader)
            cluster.wait_ready([leader])
        cluster.wait_equal()
        assert not cluster.sink.all()
        nothing_leaves_until(cluster, at(1, "08:00"))
        arrive(cluster, 600)


def test_a_restore_has_hours_that_were_set_after_the_backup(box):
    start_at(box, at(1, "21:00"), backup=in_directory(box.dir))
    campaign = spring(box)
    send(campaign, "--at", "10m")
    campaign.cli.ok("backup", "now")
    campaign.cli.ok("campaign", "hours", "spring", *BY_DAY[1:])
    wait_restorable(box)
    box.stop()
    shutil.rmtree(box.config["data_dir"])
    campaign.cli.ok("restore", "--new-cluster")
    start_at(box, at(1, "22:00"))
    campaign.cli.ok("dest", "resume", "*")
    nothing_leaves_until(box, time.time() + 10)
    assert json.loads(campaign.cli.ok("campaign", "why", "spring", "-o", "json"))["reason"] == "hours"
    restart_at(box, at(2, "08:00"))
    arrive(box, 3)
