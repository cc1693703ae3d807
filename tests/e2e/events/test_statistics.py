"""Statistics as their users ask for them: by HTTP and with the command."""

import csv
import io
import json
import time

import jsonschema
import pytest
from harness.box import MX, SIGHUP, Box
from harness.cli import Cli
from harness.customers import Customers
from harness.feedback import SECRET, STRANGER, return_path, status
from harness.smtp import mail
from harness.wait import holds, wait_until

STATS = "/api/v1/stats"
DAY = 86400
CONFIG = {
    "statistics": {"enabled": True, "sample_data": True},
    "queue": {"retry": ["1h"], "delay_warning": "0s"},
    "feedback": {
        "keys": [{"secret": SECRET}],
        "verp": {"classes": ["bulk"], "domain": "bounces.src.example"},
    },
    "providers": [{"name": "big", "domains": ["dest.example"]}],
}


def by_name(session, address):
    return {"gone": f"550 5.1.1 {address}: no such user", "late": "452 4.2.2 mailbox full"}.get(address.strip("<>")[:4])


@pytest.fixture(scope="module")
def box():
    b = Box("statistics", CONFIG)
    b.sink.rules["rcpt"] = by_name
    b.start()
    yield b
    b.close()


def test_figures_refusals_and_the_command(box):
    box.submit([f"{name}@dest.example" for name in ("a", "b", "c", "gone1", "gone2", "late")])

    def counted():
        total = box.api.get(STATS, provider="big")["total"]
        assert [total[k] for k in ("accepted", "delivered", "bounced", "deferred", "bounces")] == [
            6,
            3,
            2,
            1,
            {"bad_mailbox": 2},
        ]
        assert 0 <= total["p50_ms"] <= total["p99_ms"] < 600_000

    holds(counted, 30)
    cli = Cli(box)
    said = cli.json("stats", "refusals", "--provider", "big")["refusals"]
    assert [(r["text"], r["failure"], r["bounced"], r["deferred"]) for r in said] == [
        ("550 5.1.1 <address>: no such user", "bad_mailbox", 2, 0),
        ("452 4.2.2 mailbox full", "full", 0, 1),
    ]
    assert "no such user" in cli.ok("stats", "refusals")
    [line] = cli.ok("stats", "--provider", "big", "--by", "domain", "--no-headers").splitlines()
    assert line.split()[:5] == ["src.example", "6", "3", "1", "2"] and "·█" in line
    assert len(cli.ok("stats", "--by", "none", "--since", "3h", "--step", "hour", "--no-headers").splitlines()) == 4


def test_a_submitted_recipient_counts_once_at_its_provider(box):
    box.dns.mx("hosted.example", (10, "aspmx.l.google.com", MX))
    box.submit(["a@hosted.example", "gone@hosted.example"], mail(extra="X-Tenant: firm\r\n"), "firm@src.example")
    box.sink.wait("firm@src.example")

    def counted():
        rows = box.api.get(STATS, tenant="firm", group="provider")["rows"]
        assert {r["key"]["provider"]: [r["total"][k] for k in ("accepted", "delivered", "bounced")] for r in rows} == {
            "google": [2, 1, 1]
        }

    holds(counted, 30)


def test_a_late_report_counts_once_on_the_day_of_its_mail(box):
    now = int(time.time())
    for ago in (5, 5, 3):
        path = return_path(
            days_ago=ago, domain="bounces.src.example", message=(now - ago * DAY) * 1000 << 22
        )  # an id begins with its time
        box.submit(path, status("old@dest.example", "failed", "5.1.6"), sender="", source=STRANGER)

    def counted():
        answer = box.api.get(STATS, since_s=7 * DAY, step="day")
        days = zip(answer["times"], answer["rows"][0]["series"]["bounced_later"], strict=True)
        assert {now // DAY - t // DAY: n for t, n in days if n} == {5: 1, 3: 1}

    holds(counted, 30)


def test_a_year_by_day_and_names_stay_text(box):
    now, names = int(time.time()), ["=cmd|' /C calc'!A0", 'a,"b"\r\n\x1b[2J', "small"]
    samples = [
        {"time": now - days * DAY, "tenant": "old", "campaign": name, "delivered": 10 - i, "delay_ms": 4000}
        for days in (2, 40, 390)
        for i, name in enumerate(names)
    ]
    box.api.post(STATS + "/samples", {"samples": samples})
    query = {"tenant": "old", "group": "campaign", "since_s": 396 * DAY, "limit": 2}
    answer = box.api.get(STATS, step="auto", **query)
    assert (answer["step"], answer["groups"], answer["sample_data"], answer["total"]["delivered"]) == (
        "day",
        3,
        True,
        81,
    )
    assert [(r["key"]["campaign"], r["other"]) for r in answer["rows"]] == [
        (names[0], False),
        (names[1], False),
        ("(other)", True),
    ]
    days = {t: n for t, n in zip(answer["times"], answer["rows"][0]["series"]["delivered"], strict=True) if n}
    assert days == {(now // DAY - ago) * DAY: 10 for ago in (2, 40, 390)}
    words = ("stats", "--tenant", "old", "--by", "campaign", "--since", "396d")
    rows = list(csv.DictReader(io.StringIO(Cli(box).ok(*words, "-o", "csv"))))
    assert [(r["campaign"], r["delivered"]) for r in rows] == [
        ("'" + names[0], "30"),
        ('a,"b"   [2J', "27"),
        ("small", "24"),
    ]
    table = Cli(box).ok(*words, "-o", "wide")
    assert "\x1b" not in table and table.splitlines()[-1].split()[:3] == ["(all)", "0", "81"]
    assert Cli(box).json(*words, "--until", "30d")["total"]["delivered"] == 54


@pytest.mark.parametrize("east_s", [3600, -8 * 3600, 19800])
def test_local_days_count_nothing_twice(box, east_s):
    today, tenant = int(time.time()) // DAY * DAY, f"zone{east_s}"
    box.api.post(
        STATS + "/samples",
        {"samples": [{"time": today - 3600 * h, "tenant": tenant, "delivered": 1} for h in range(50 * 24)]},
    )

    def days(ago, n, step):
        start = today - ago * DAY - east_s
        return box.api.get(STATS, tenant=tenant, step=step, **{"from": start, "to": start + n * DAY})

    week = days(10, 7, "day")
    assert (
        week["rows"][0]["series"]["delivered"] == [24] * 7
        and week["times"][0] == today - 10 * DAY - east_s // 3600 * 3600
    )
    assert [
        days(ago, 1, step)["total"]["delivered"] for ago, step in ((5, "hour"), (5, "all"), (40, "day"), (40, "all"))
    ] == [24] * 4
    assert (
        sum(days(ago, 10, "day")["total"]["delivered"] for ago in (45, 35, 25))
        == days(45, 30, "all")["total"]["delivered"]
    )


@pytest.mark.parametrize(
    "words, said",
    [
        (["--by", "colour"], "group by tenant"),
        (["--by", "campaign,source"], "not stored"),
        (["--since", "3d", "--step", "minute"], "kept for a day"),
        (["--since", "1h", "--until", "2h"], "must end after"),
        (["--since", "soon"], "like 30m"),
        (["--sort-by", "luck"], "sort by attempts"),
    ],
)
def test_wrong_words(box, words, said):
    r = Cli(box).run("stats", *words)
    assert r.returncode == 2 and said in r.stderr


def test_back_offs_are_remembered(box):
    box.sink.rules["mail"] = "421 4.7.28 Our system has detected an unusual rate of mail from your IP address 192.0.2.7"
    box.write_config(
        {"replies": [{"name": "unusual", "match": "unusual rate", "about": "site", "then": "wait", "for": "1h"}]}
    )
    for role in ("scheduler", "deliverer"):
        box.restart(role)
    began = int(time.time())
    box.submit("d@dest.example")
    [span] = wait_until(lambda: box.api.get(STATS + "/backoffs", provider="big")["backoffs"], 60, "the back-off")
    assert began - 1 <= span["from"] < span["to"] and span["reason"].endswith("IP address <ip>")
    assert not box.api.get(STATS + "/backoffs", provider="another")["backoffs"]


def test_a_tenant_sees_the_back_offs_of_its_mail(box):
    now, secret = int(time.time()), Customers(box).add_tenant("shop")["credentials"][0]["secret"]
    Customers(box).add_domain("shop", "shop.example")
    seen = {"ip1": "", "shop.example": "why", "bounces.shop.example": "why", "bounces.src.example": ""}
    backoffs = [
        {
            "provider": "strict",
            "domain" if "." in name else "source": name,
            "from": now - 60,
            "to": now,
            "reason": "why",
        }
        for name in (*seen, "ip2", "rival.example")
    ]
    sample = {"time": now, "tenant": "shop", "source": "ip1", "domain": "shop.example", "deferred": 1}
    box.api.post(STATS + "/samples", {"samples": [sample], "backoffs": backoffs})
    answer = box.api.request("GET", STATS + "/backoffs?provider=strict", headers={"Authorization": f"Bearer {secret}"})[
        1
    ]
    assert {b["source"] or b["domain"]: b["reason"] for b in json.loads(answer)["backoffs"]} == seen


@pytest.mark.parametrize(
    "path, query", [("", {"group": "tenant", "step": "auto"}), ("/refusals", {}), ("/backoffs", {})]
)
def test_answers_are_as_documented(box, path, query):
    doc = box.api.get("/api/v2/openapi.json")
    schema = doc["paths"]["/api/v2/stats" + path]["get"]["responses"]["200"]["content"]["application/json"]["schema"]
    for part in doc["components"]["schemas"].values():
        part.update(additionalProperties=False, required=list(part.get("properties", ())))
    jsonschema.validate(box.api.get(STATS + path, **query), {**schema, "components": doc["components"]})


def test_turned_on_later_they_count_the_log_and_outlast_it():
    box = Box("statistics_later", {"statistics": {"enabled": False}})
    try:
        box.start()
        box.submit(["a@dest.example", "b@dest.example"])
        box.queue_empty()
        r = Cli(box).run("stats")
        assert r.returncode == 4 and "statistics.enabled" in r.stderr
        box.write_config({"statistics": {"enabled": True}, "events": {"keep": "1s"}})
        box.processes["scheduler"].signal(SIGHUP)
        wait_until(lambda: not box.api.get("/api/v1/log")["events"], 30, "the log is empty")
        assert box.api.request("POST", STATS + "/samples", "{}", {"Content-Type": "application/json"})[0] == 409
        box.restart("scheduler", kill=True)
        answer = box.api.get(STATS)
        assert (answer["total"]["accepted"], answer["total"]["delivered"], answer["missed_events"]) == (2, 2, 0)
    finally:
        box.close()


def test_a_long_list_of_refusals_has_all_texts(request):
    box = Box("statistics_refusals")
    request.addfinalizer(box.close)
    box.start()
    words = [f"why{a}{b}" for a in "ghijk" for b in "ghijk"]
    unused = iter(words)
    box.sink.rules["rcpt"] = lambda *_: f"550 5.1.1 no such user, {next(unused)}"
    box.submit([f"reader{i}@dest.example" for i in range(len(words))], sender="")

    def listed():
        rows = Cli(box).ok("stats", "refusals", "-o", "csv")
        assert [word for word in words if word not in rows] == [], rows

    holds(listed, 30)
