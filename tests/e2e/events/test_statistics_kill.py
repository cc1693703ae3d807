"""Schedulers are killed while mail meets every fate. Each figure equals what the sink has seen, and the sum of the
events."""

import datetime
import os
import random
import re
from collections import Counter

import pytest
from harness.cli import Cli
from harness.cluster import Cluster
from harness.feedback import CLICK, SECRET, STRANGER, complaint, status, web
from harness.inject import Api, new_token
from harness.ports import free_port
from harness.wait import holds, wait_until

KILLS = 200 if os.environ.get("POSTRIDER_SOAK") else 6
SEED = int(os.environ.get("POSTRIDER_SEED", "1"))
PROVIDERS = {"dest.example": "big", "second.example": "second"}
FATES = {"good": "delivered", "late": "delivered", "gone": "bounced", "full": "expired", "shut": "suppressed"}
FEEDBACK = ("unsubscribed", "complained", "bounced_later")
GROUPS = [
    "tenant,provider,campaign",
    "tenant,provider,source",
    "tenant,provider,class",
    "provider,source,class",
    "tenant",
]


class Books(Counter):
    """By tenant, provider, campaign and figure. A recipient is FATE.TENANT.CAMPAIGN.NUMBER@DOMAIN."""

    def note(self, address, figure):
        _, tenant, campaign, _, domain = re.split("[.@]", address, maxsplit=4)
        self[tenant, PROVIDERS[domain], campaign, figure] += 1


class Site(Cluster):
    def __init__(self):
        super().__init__("statistics_kill")
        self.write_config()
        self.web, self.http_port = free_port(), free_port()
        self.apps = {tenant: Api(self.http_port, new_token(self, tenant, tenant)) for tenant in ("shop", "news")}
        self.books, self.refused = Books(), []
        self.dns.mx("second.example", (10, "mx.second.example", self.sink.host))
        self.sink.rules["rcpt"] = self.answer

    def settings(self):
        return {
            "statistics": {"enabled": True},
            "queue": {"retry": ["1s"], "delay_warning": "0s"},
            # Without a rule, a deferral may be taken for a limit on connections, and be repeated within its attempt.
            "replies": [
                {
                    "name": "busy",
                    "match": "mailbox busy",
                    "about": "recipient",
                    "then": "retry",
                    "sample": "450 mailbox busy",
                }
            ],
            "providers": [{"name": name, "domains": [domain]} for domain, name in PROVIDERS.items()],
            "sources": [{"name": f"ip{i}", "ipv4": f"127.0.7.{i}"} for i in (1, 2)],
            "pools": [{"name": "default", "sources": ["ip1", "ip2"]}],
            "suppression": {"enabled": True},
            "ingress": {"http": {"address": f"127.0.0.1:{self.http_port}", "tokens": self.dir + "/tokens"}},
            "feedback": {
                "keys": [{"secret": SECRET}],
                "verp": {"classes": ["bulk"], "domain": "bounces.src.example"},
                "complaint_addresses": ["fbl@loops.example"],
                "unsubscribe": {"url": "https://u.ours.example", "address": f"127.0.0.1:{self.web}"},
            },
        }

    def answer(self, session, address):
        address = address.strip("<>")
        if address.startswith("good") or (address.startswith("late") and address in self.refused):
            return None
        self.refused.append(address)
        return "550 5.1.1 no such user" if address.startswith("gone") else "450 4.2.1 mailbox busy"

    def send(self, tenant, campaign, fates, number, **more):
        recipients = [f"{fate}.{tenant}.{campaign}.{number}@{domain}" for fate in fates for domain in PROVIDERS]
        body = {"from": "s@src.example", "text": "x", "class": "bulk", "campaign": campaign, "notify": "never", **more}

        def accepted():
            said = self.apps[tenant].post({**body, "recipients": recipients}, Idempotency_Key=recipients[0])[1]
            assert said.get("accepted") == len(recipients), said

        holds(accepted)
        for address in recipients:
            self.books.note(address, "accepted")
            if address[:4] in ("full", "shut"):
                self.books.note(address, FATES[address[:4]])
        return recipients

    def give_feedback(self, sent):
        wait_until(lambda: self.api.get("/api/v1/log/search", recipient=sent.rcpts[0], event="delivered")["events"], 60)
        link = re.search(rb"List-Unsubscribe:\s*<https://u\.ours\.example(/[^>]+)>", sent.header)[1].decode()
        wait_until(lambda: web(self.web, "POST", link, CLICK)[0] == 200, 60, "the unsubscribe")
        holds(
            lambda: self.submit(
                "fbl@loops.example", complaint(sent.content), sender="loop@dest.example", source=STRANGER
            )
        )
        holds(lambda: self.submit(sent.sender, status(sent.rcpts[0], "failed", "5.1.1"), sender="", source=STRANGER))
        for figure in FEEDBACK:
            self.books.note(sent.rcpts[0], figure)

    def has_expired(self, address):
        return self.api.get("/api/v1/log/search", recipient=address, event="expired")["events"]

    def events(self):
        page = {"more": True, "position": "oldest"}
        while page["more"]:
            page = self.api.get("/api/v1/log", position=page["position"], limit=1000)
            yield from page["events"]


def by_minute(api, group):
    answer = api.get("/api/v1/stats", group=group, step="minute", since_s=7200)
    assert not answer["bounded"] and not answer["missed_events"]
    return {
        (*row["key"].values(), figure, time): n
        for row in answer["rows"]
        for figure, series in row["series"].items()
        for time, n in zip(answer["times"], series, strict=True)
        if n and not figure.endswith("_ms")
    }


def sums_of(events, group):
    """Feedback counts in the minute of the delivery that it is about."""
    delivered = {e["recipient"]: e["time"] for e in events if e["event"] == "delivered"}

    def key(e):
        time = delivered[e["recipient"]] if e["event"] in FEEDBACK else e["time"]
        minute = int(datetime.datetime.fromisoformat(time).timestamp()) // 60 * 60
        return (*(e.get(name, "") for name in group.split(",")), e["event"].replace("deleted", "suppressed"), minute)

    return dict(Counter(key(e) for e in events if e["event"] != "suppressed"))


def run(c, rng):
    # Suppressing an address cancels its running attempt, whose refusal only the sink would count.
    holds(lambda: Cli(c).ok("campaign", "suspend", "paused", "--for", "1d"))
    for number in range(KILLS):
        tenant, campaign = rng.choice(list(c.apps)), f"c{rng.randrange(3)}"
        if number % 5 == 0:  # mail that has waited through an outage may be retried for a quarter of an hour
            full = c.send(tenant, campaign, ["full"], number, lifetime=2)
            wait_until(lambda full=full: all(map(c.has_expired, full)), 60, "the expiry", 0.2)
        good = c.send(tenant, campaign, ["good", "late", "gone"], number)[number % 2]
        if number < KILLS // 2:
            listed = {"action": "add", "tenant": tenant, "addresses": c.send(tenant, "paused", ["shut"], number)}
            wait_until(lambda listed=listed: c.api.post("/api/v1/suppressions", listed), 60)
        elif number == KILLS // 2:
            holds(lambda: Cli(c).ok("campaign", "resume", "paused"))
        c.give_feedback(c.sink.one(good, timeout=120))
        victim = rng.choice([*c.wait_leaders(60).values(), rng.choice(list(c.nodes))])
        c.kill(victim)
        c.run(victim)
        c.wait_ready([victim])
        c.wait_leaders(60)
    wait_until(lambda: not c.messages(), 150, "the queue is empty")
    c.wait_equal()


@pytest.mark.deadline(240 + 20 * KILLS)
def test_every_figure_is_exact_after_kills():
    print("seed", SEED)
    c = Site()
    try:
        c.start(config=c.settings())
        c.wait_spread()
        run(c, random.Random(SEED))
        for sent in c.sink.all():
            c.books.note(sent.rcpts[0], "delivered")
        for e in c.events():
            if e["event"] == "expired" and "local" in e:  # the refusal of its last attempt defers nothing
                c.refused.remove(e["recipient"])
        assert Counter(c.refused) == Counter(
            e["recipient"] for e in c.events() if e["event"] in ("deferred", "bounced")
        )
        for address in c.refused:
            c.books.note(address, "bounced" if address.startswith("gone") else "deferred")

        @holds
        def exact():
            events, totals = list(c.events()), Counter()
            for node in c.nodes:
                for group in GROUPS:
                    assert by_minute(c.admin(node), group) == sums_of(events, group)
            for key, n in by_minute(c.api, GROUPS[0]).items():
                totals[key[:-1]] += n
            assert dict(totals) == dict(c.books)

        print(KILLS, "kills:", c.api.get("/api/v1/stats")["total"])
    finally:
        c.close()
