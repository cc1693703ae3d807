"""Silences that other hosts ask for: the whole cluster keeps them, whoever dies, and operators see and end them."""
import time

import pytest

from harness.cli import Cli
from harness.cluster import Cluster
from harness.smtp import mail
from harness.wait import wait_until

CROSSING_S = 0.5  # what comes so soon after a refusal was on its way

CONFIG = {"queue": {"retry": ["1s"], "retry_jitter": "0%", "delay_warning": "0s"},
          "delivery": {"ipv6": False},
          "replies": [{"name": "enough", "match": "enough from you", "about": "source", "then": "wait", "for": "12s", "sample": "421 4.7.0 enough from you"},
                      {"name": "not-theirs", "match": "nothing from (?<domain>[\\w.]+)", "about": "sender", "then": "wait", "for": "1h",
                       "sample": "550 5.7.1 nothing from bad.example"},
                      {"name": "no-customer", "match": "not this customer", "about": "tenant", "then": "wait", "for": "1h", "sample": "550 5.7.1 not this customer"}]}


class Strict:
    """Refuses a message, and all that come within the silence after a refusal."""

    def __init__(self, reply="421 4.7.0 enough from you", silence_s=11):
        self.reply, self.silence_s, self.refused, self.over = reply, silence_s, [], False

    def __call__(self, session, argument):
        now = time.monotonic()
        if self.over or (self.refused and now - self.refused[-1] >= self.silence_s):
            self.over = True
            return None
        self.refused.append(now)
        return self.reply

    def early(self):
        return [t for t in self.refused if t - self.refused[0] > CROSSING_S]


def heard(c, destination):
    """The silences of one destination, by the node that keeps them."""
    found = {}
    for name in c.running():
        for s in c.admin(name).get("/api/v1/silences", destination=destination)["silences"]:
            found[name] = s
    return found


@pytest.mark.deadline(240)
def test_silence_outlives_who_heard_it():
    """Deliverers start anew and know nothing; the scheduler that keeps the destination's limits dies."""
    c = Cluster("silence", {**CONFIG, "queue": {**CONFIG["queue"], "shards": 3, "hold_time": "10s"}}, deliverers=2)
    try:
        c.start()
        c.wait_spread()
        strict, asked = Strict(), []
        site = c.new_sink(host=c.host(), rules={"mail": strict})
        picky = c.new_sink(host=c.host(), rules={"eod": lambda _, t: asked.append(t) or "550 5.7.1 nothing from bad.example" if b"bad.example" in t.header else None})
        for name, s in (("strict", site), ("picky", picky)):
            c.dns.mx(f"{name}.example", (10, f"mx.{name}.example", s.host))
        c.submit("u@picky.example", mail(sender="news@bad.example"), "news@bad.example")
        wait_until(lambda: heard(c, "picky.example"), 20, "the sender is known")
        for i in range(10):
            c.submit(f"u{i}@strict.example")
        leader = next(iter(wait_until(lambda: heard(c, "strict.example"), 20, "the silence is known")))
        c.kill("deliverer")
        c.kill("deliverer-2")
        c.kill(leader)
        c.run("deliverer")
        c.run("deliverer-2")
        for i in range(10, 20):
            c.submit(f"u{i}@strict.example")
            c.submit(f"other{i}@dest.example")
            c.submit(f"u{i}@picky.example", mail(sender="news@bad.example"), "news@bad.example")
            c.submit(f"u{i}@picky.example")
        wait_until(lambda: len(c.sink.all()) >= 10, 20, "mail for others goes on")
        kept = wait_until(lambda: heard(c, "strict.example"), 20, "the next leader knows it")
        assert leader not in kept and not strict.over
        wait_until(lambda: len({t.rcpts[0] for t in site.all()}) == 20, 60, lambda: f"{len(site.all())} delivered, {strict.refused}")
        wait_until(lambda: len(picky.all()) == 10, 20, "others' mail gets there")
        assert len(strict.early()) <= 1, strict.refused
        assert len(asked) <= 2 and not c.sink.all("news@bad.example")
    finally:
        c.close()


def test_listed_and_forgotten(shared, mx, domain):
    cli = Cli(shared)
    strict = Strict(silence_s=3600)
    s = mx(shared, rules={"mail": strict})
    shared.dns.mx(domain, (10, f"m.{domain}", s.host))
    shared.submit(f"u@{domain}")
    one, = wait_until(lambda: cli.json("reply", "heard", domain), 20, "known")
    assert (one["about"], one["rule"], one["destination"]) == ("source", "enough", f"mx:m.{domain}") and "enough from you" in one["reply"]
    wait_until(lambda: shared.log("scheduler").events("silence", dest=f"mx:m.{domain}", rule="enough"), 20, "it is logged")
    assert shared.api.get(f"/api/v1/destinations/{domain}")["silences"] == [one] == cli.json("reply", "heard", domain.upper() + ".")
    assert cli.run("reply", "forget", domain, "tenant", "acme").returncode == 3
    assert "enough" in cli.ok("reply", "heard")
    strict.over = True
    assert "back-off cleared" in cli.ok("reply", "forget", domain, "--reason", "they say it is over")
    s.one(f"u@{domain}")
    assert cli.json("reply", "heard", domain) == []
    assert cli.run("reply", "forget", domain).returncode == 3


def test_flush_ends_silence(shared, mx, domain):
    """Also for a tenant, whose mail another domain goes on to get."""
    asked, open_ = [], []
    s = mx(shared, rules={"mail": lambda _, arg: None if open_ else asked.append(arg) or "550 5.7.1 not this customer"})
    shared.dns.mx(domain, (10, f"m.{domain}", s.host))
    shared.submit(f"u0@{domain}")
    assert wait_until(lambda: Cli(shared).json("reply", "heard", domain), 20, "known")[0]["about"] == "tenant"
    id_ = shared.submit(f"u1@{domain}")
    shared.submit(f"{domain}@dest.example")
    shared.sink.one(f"{domain}@dest.example")
    wait_until(lambda: "not tried" in str(shared.api.get(f"/api/v1/messages/{id_}")), 20, "put off")
    assert len(asked) == 1 and "this tenant" in str(shared.api.get(f"/api/v1/messages/{id_}"))
    assert shared.api.metrics().sum("postrider_silences", about="tenant") == 1
    open_.append(True)
    Cli(shared).ok("queue", "flush", domain)
    wait_until(lambda: len(s.all()) == 2, 20, "delivered")
    assert not Cli(shared).json("reply", "heard", domain)
