"""Warm-ups that follow accepted mail: their steps, their reserves, and the warning about mail that will expire."""

import contextlib
import datetime
import json
import time
import urllib.request

import pytest
from harness import clock
from harness.cli import Cli
from harness.cluster import Cluster
from harness.inject import Api, new_token
from harness.ports import free_port
from harness.reload import reload
from harness.wait import stays, wait_until
from harness.warmup import sent, submit

NEW = "127.0.9.1"
NEWS = {"from": "news@src.example", "class": "bulk", "campaign": "spring", "subject": "News", "text": "Hello"}
# A list gets 45 of the first day's 50 messages, and 55 of the next day's 75 before its lifetime ends at noon.
ONE_DAY, ROOM = {"lifetime": "1d"}, 100


def source(name="new", days_ago=0, address=NEW):
    return {"name": name, "ipv4": address, "warmup": {"start": str(clock.today() - datetime.timedelta(days=days_ago))}}


def start(box, **more):
    api = Api(free_port(), new_token(box, "news"))
    http = {"address": f"127.0.0.1:{api.port}", "tokens": f"{box.dir}/tokens"}
    box.start(
        config={
            "ingress": {"http": http, "dialects": ["sendgrid"]},
            "sources": [source()],
            "pools": [{"name": "default", "sources": ["new"]}],
            **more,
        }
    )
    return api


def mailing(api, n, prefix="reader", domain="dest.example", **headers):
    status, answer, _ = api.stream([NEWS, *({"to": f"{prefix}{i}@{domain}"} for i in range(n))], **headers)
    assert (status, answer["accepted"]) == (200, n), answer
    return answer.get("warning")


def budget(box, name="new"):
    return next(s["warmup"][-1] for s in box.api.get("/api/v1/sources") if s["source"] == name)


def wait_budget(box, name="new", **expected):
    wait_until(lambda: budget(box, name).items() >= expected.items(), 60, lambda: budget(box, name))


def expiring(box):
    return "".join(p["text"] for p in box.api.get("/api/v2/status")["problems"] if p["kind"] == "mail_will_expire")


def days_later(box, days):
    box.stop()
    clock.set(time.time() + days * clock.DAY)
    box.start()


def test_login_codes_and_bounces_pass_a_newsletter(box):
    api = start(box)
    box.dns.mx("src.example", (10, "mx.dest.example"))
    box.sink.rules["rcpt"] = lambda _, to: "550 5.1.1 no such user" if to.startswith("gone") else None
    assert mailing(api, 40) is None
    box.sink.wait(n=30)
    submit(box, 14, "dest.example", prefix="code")
    box.sink.wait(n=44)
    box.submit("gone@dest.example")
    assert box.sink.one("sender@src.example").sender == ""
    box.submit("waits@dest.example")
    api.ok({**NEWS, "class": "transactional", "recipients": [f"urgent{i}@dest.example" for i in range(6)]})
    wait_budget(box, budget=50, used=50, accepted=49)
    kinds = [t.rcpts[0][:5] for t in sent(box, NEW)]
    assert [kinds.count(k) for k in ("reade", "waits", "urgen")] == [30, 0, 5]


def test_budgets_follow_accepted_mail(box):
    api, greylisted = start(box, sources=[source(days_ago=40)], queue={"retry": ["1s"]}), set()

    def answer(_, to):
        if to.startswith("grey") and to not in greylisted:
            greylisted.add(to)
            return "450 4.2.0 Greylisted, try again later"
        return "550 5.1.1 no such user" if to.startswith("gone") else None

    box.sink.rules["rcpt"] = answer
    mailing(api, 20)
    mailing(api, 10, "gone")
    wait_budget(box, budget=50, used=30, accepted=20)
    assert "more, if another 5 are accepted" in Cli(box).ok("sources")
    days_later(box, 21)
    mailing(api, 25, "grey")
    wait_budget(box, budget=50, accepted=25)
    days_later(box, 7)
    mailing(api, 60)
    wait_budget(box, budget=75, used=55, accepted=55)


def sendgrid_warning(api):
    body = {
        "personalizations": [{"to": [{"email": "hosted@dest.example"}]}],
        "from": {"email": NEWS["from"]},
        "subject": "News",
        "headers": {"Precedence": "bulk"},
        "content": [{"type": "text/plain", "value": "Hello"}],
    }
    headers = {"Authorization": f"Bearer {api.token}", "Content-Type": "application/json"}
    request = urllib.request.Request(f"http://127.0.0.1:{api.port}/v3/mail/send", json.dumps(body).encode(), headers)
    with urllib.request.urlopen(request, timeout=60) as r:
        assert (r.status, r.read()) == (202, b"")
        return r.headers["Postrider-Warning"]


def smtp_reply(box, header):
    with box.smtp() as c:
        c.envelope(NEWS["from"], "smtp@dest.example")
        return str(c.data(header + b"\r\n\r\nHello\r\n"))


@pytest.mark.advances_clock
def test_too_large_a_mailing(box):
    api = start(box, queue=ONE_DAY)
    mailing(api, 30, "early")
    wait_budget(box, accepted=30)
    clock.advance(4)
    for _ in range(2):
        assert mailing(api, ROOM - 30, Idempotency_Key="fits") is None
    stays(lambda: not expiring(box), 12)
    assert mailing(api, 40, "late")["code"] == "may_expire"
    wait_until(lambda: "About 40 bulk messages" in Cli(box).ok("status"))
    box.restart("scheduler", kill=True)
    wait_until(lambda: "About 40 bulk messages" in expiring(box), 60)
    assert "mail may expire" in smtp_reply(box, b"X-Class: bulk")
    assert "mail may expire" in sendgrid_warning(api)
    assert "expire" not in smtp_reply(box, b"Subject: Your code")
    scheduled = {**NEWS, "release_in": 3 * clock.DAY, "recipients": [f"s{i}@dest.example" for i in range(ROOM)]}
    assert ["warning" in api.ok(scheduled) for _ in range(2)] == [False, True]
    Cli(box).ok("msg", "delete", "--campaign", "spring", "--yes")
    wait_until(lambda: not expiring(box), 60)


@pytest.mark.advances_clock
def test_relays_count_in_the_forecast(box):
    """The cap adds 45 and 30 messages, which two providers share."""
    sink = box.new_sink(host=box.host())
    relay = {"name": "relay", "via": f"[{sink.host}]:{sink.port}", "daily_cap": 50}
    box.dns.mx("big.example", (10, "mx.dest.example"))
    api = start(
        box,
        queue=ONE_DAY,
        sources=[source(), relay],
        pools=[{"name": "default", "sources": ["new", "relay:0"]}],
        providers=[{"name": "big", "domains": ["big.example"]}],
    )
    mailing(api, 60, "early")
    wait_budget(box, "relay", cap=True, budget=50, used=30, accepted=30)
    clock.advance(4)
    assert mailing(api, ROOM + 10) is None
    clock.advance(4)
    assert mailing(api, ROOM + 40, domain="big.example")
    wait_until(lambda: "About 35 bulk messages" in expiring(box), 60, lambda: expiring(box))
    reload(box, {"sources": [source(), {**relay, "daily_cap": 1000}]})
    wait_until(lambda: not expiring(box) and not box.messages(), 120)


@pytest.mark.deadline(240)
def test_forecast_on_three_nodes():
    """No shard has too much by itself."""
    with contextlib.closing(Cluster("forecast", {"queue": {"shards": 3, **ONE_DAY}})) as c:
        api = start(c)
        c.wait_spread()
        assert mailing(api, ROOM + 50)
        wait_until(lambda: "About 50 bulk messages" in expiring(c), 60, lambda: expiring(c))
