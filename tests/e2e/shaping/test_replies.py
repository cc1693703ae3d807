"""What other hosts mean by a refusal: the rules that come with Postrider, and those of the configuration."""
import pytest

from harness.cli import Cli
from harness.smtp import mail
from harness.wait import wait_until

CONFIG = {"queue": {"retry": ["1s"], "retry_jitter": "0%", "delay_warning": "0s"},
          "delivery": {"ipv6": False},
          "limits": [{"destination": "alone.example"}],  # in a site, a block at RCPT may be about one domain
          "replies": [{"name": "closed", "match": "closed for good", "about": "recipient", "then": "bounce", "sample": "450 4.2.1 closed for good"},
                      {"name": "breathe", "match": "let me breathe", "about": "site", "then": "wait", "for": "2s", "sample": "550 5.7.1 let me breathe"},
                      {"name": "trap", "match": "spam trap", "about": "message", "then": "hold", "sample": "550 5.7.1 spam trap"}]}
BLOCK = "550 5.7.1 Unfortunately, messages from [192.0.2.1] weren't sent, part of their network is on our block list (S3150)."


def destination(box, name):
    return box.api.get(f"/api/v1/destinations/{name}")


@pytest.mark.parametrize("stage, domain", [("mail", "in-a-site.example"), ("rcpt", "alone.example")])
def test_a_block_is_no_bounce_and_brings_silence(shared, mx, stage, domain):
    """The mail stays; neither the domain's other host nor the same one hears more, until the operator asks for it."""
    asked, open_ = [], []
    rules = {stage: lambda _, arg: None if open_ else asked.append(arg) or BLOCK}
    hosts = [mx(shared, rules=rules) for _ in range(2)]
    shared.dns.mx(domain, *[(10 * i, f"m{i}.{domain}", s.host) for i, s in enumerate(hosts)])
    back = f"back.{domain}@src.example"
    shared.submit(f"u0@{domain}", sender=back)
    wait_until(lambda: destination(shared, domain)["state"] == "suspended", 20, "suspended")
    for i in range(1, 20):
        shared.submit(f"u{i}@{domain}", sender=back)
    wait_until(lambda: (d := destination(shared, domain))["ready"] + d["scheduled"] == 20, 10, "all wait")
    assert "S3150" in str(destination(shared, domain))
    assert len(asked) == 1 and not shared.sink.all(back)
    assert shared.log("deliverer").wait("delivery", rule="microsoft-blocked")
    open_.append(True)
    Cli(shared).ok("queue", "flush", domain)
    wait_until(lambda: len(hosts[0].all()) == 20, 30, "all delivered")


def test_a_refused_session(shared, mx, domain):
    """The greeting says it: the other hosts of the domain belong to the same provider, and are not asked."""
    greeted = []
    rules = {"connect": lambda *_: greeted.append(1) or "421 4.7.0 [TSS04] Messages from 192.0.2.1 temporarily deferred due to user complaints"}
    hosts = [mx(shared, rules=rules) for _ in range(3)]
    shared.dns.mx(domain, *[(10, f"m{i}.{domain}", s.host) for i, s in enumerate(hosts)])
    shared.submit(f"u@{domain}")
    wait_until(lambda: destination(shared, domain)["state"] == "suspended", 20, "suspended")
    assert len(greeted) == 1


def test_own_rules(shared, mx, domain):
    s = mx(shared, rules={"rcpt": "450 4.2.1 closed for good"})
    shared.dns.mx(domain, (10, f"m1.{domain}", s.host))
    back = f"back.{domain}@src.example"
    shared.submit(f"gone@{domain}", sender=back)
    assert b"closed for good" in shared.sink.one(back).content


def test_hold(shared, mx, domain):
    """The message waits for an operator, who sees the reply."""
    asked = []
    s = mx(shared, rules={"rcpt": lambda *_: asked.append(1) or ("550 5.7.1 this address is a spam trap" if len(asked) == 1 else None)})
    shared.dns.mx(domain, (10, f"m1.{domain}", s.host))
    shared.submit(f"u@{domain}")
    cli = Cli(shared)
    wait_until(lambda: "held" in cli.ok("queue", "list", "--domain", domain), 20, "held")
    found = cli.json("queue", "list", "--domain", domain)
    assert "spam trap" in cli.ok("msg", "show", found["messages"][0]["id"])
    cli.ok("msg", "release", found["messages"][0]["id"])
    wait_until(lambda: len(s.all()) == 1, 20, "delivered")


@pytest.mark.advances_clock
def test_silence_ends_by_itself(shared, mx, domain):
    asked = []
    s = mx(shared, rules={"mail": lambda *_: asked.append(1) or ("550 5.7.1 let me breathe" if len(asked) == 1 else None)})
    shared.dns.mx(domain, (10, f"m1.{domain}", s.host))
    for i in range(10):
        shared.submit(f"u{i}@{domain}")
    wait_until(lambda: len(s.all()) == 10, 30, "all delivered")


def test_command(shared):
    cli = Cli(shared)
    assert cli.json("reply", "explain", BLOCK)["name"] == "microsoft-blocked"
    assert "no rule matches" in cli.run("reply", "explain", "550 5.1.1 no such user").stdout.lower()
    names = cli.ok("reply", "list", "-o", "name").split()
    assert names[:2] == ["closed", "breathe"] and "gmail-rate" in names
    assert "replies:" in cli.ok("reply", "shipped")


def test_a_sender_that_is_not_wanted(shared, mx, domain):
    """Its mail waits without another attempt; the mail of others goes on."""
    asked = []
    rules = {"eod": lambda _, t: asked.append(t) or "421 4.7.28 an unusual rate of unsolicited email from your DKIM domain [bad.example 35]" if b"From: <news@bad.example>" in t.header else None}
    s = mx(shared, rules=rules)
    shared.dns.mx(domain, (10, f"m.{domain}", s.host))
    shared.submit(f"u0@{domain}", mail(sender="news@bad.example"), "news@bad.example")
    wait_until(lambda: shared.log("deliverer").events("delivery", rule="gmail-domain-rate", status="deferred"), 20, "heard")
    ids = [shared.submit(f"u{i}@{domain}", mail(sender="news@bad.example"), "news@bad.example") for i in range(1, 6)]
    shared.submit(f"other@{domain}", sender="someone@good.example")
    s.one(f"other@{domain}")
    wait_until(lambda: all("not tried" in str(shared.api.get(f"/api/v1/messages/{i}")) for i in ids), 20, "all put off")
    assert len(asked) <= 2 and "gmail-domain-rate" in str(shared.api.get(f"/api/v1/messages/{ids[0]}"))
