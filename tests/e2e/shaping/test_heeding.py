"""Each action of the rules for replies, for each kind of mail that a refusal can be about: that mail is held back, and no other."""
import pytest

from harness.cli import Cli
from harness.cluster import Cluster
from harness.wait import wait_until

OUT1, OUT2 = "127.0.8.1", "127.0.8.2"


def rule(about, then, **more):
    words = more.pop("words", f"{then} {about}")
    if about in ("site", "source"):
        more["domains"] = 1  # each site here has one domain, and a refusal at RCPT would hold back only that
    return {"name": words.replace(" ", "-"), "match": words + r"\." + r"( (?<domain>\S+))?" * (about == "sender"), "about": about, "then": then,
            "for": "1h", "sample": f"450 4.7.0 {words}.", **more}


CONFIG = {"queue": {"retry": ["1s"], "retry_jitter": "0%", "delay_warning": "0s"},
          "delivery": {"ipv6": False},
          "dkim": {"also_sign_as": None},  # a reply that names no signer means the first
          "sources": [{"name": "out1", "ipv4": OUT1, "ehlo": "out1.test.example"}, {"name": "out2", "ipv4": OUT2, "ehlo": "out2.test.example"}],
          "pools": [{"name": "default", "sources": ["out1"]}, {"name": "other", "sources": ["out2"]}, {"name": "both", "sources": ["out1:1000", "out2"]}],
          "limits": [{"destination": "already-slow.example", "rate": "1/min"}],
          "replies": [*[rule(about, "slow", rate="1/h") for about in ("site", "source", "sender", "dkim", "tenant")],
                      *[rule(about, "slow", rate="4/s", words=f"gently {about}") for about in ("site", "sender", "tenant")],
                      rule("site", "slow", rate="1/s", words="briefly", **{"for": "2s"}),
                      rule("recipient", "wait"), rule("dkim", "wait"), rule("sender", "wait"),
                      rule("recipient", "alert"), rule("source", "alert"), rule("source", "other_source")]}


def content(domain="shop.example", signer=None, fields=""):
    signature = f"DKIM-Signature: v=1; a=rsa-sha256; c=relaxed/relaxed; s=k; d={signer}; h=from; bh=eA==; b=eA==\r\n" if signer else ""
    return f"{signature}From: a@{domain}\r\n{fields}Subject: x\r\n\r\nx\r\n".encode()


# What the refusal is about, its name in the list, and mail of that kind and of another.
KINDS = {"source": ("out1", {}, {"content": content(fields="X-Pool: other\r\n")}),
         "sender": ("shop.example", {"sender": "a@SHOP.example", "content": content("news.example")},
                    {"sender": "a@calm.example", "content": content("news.example")}),
         "dkim": ("esp.example", {"content": content(signer="esp.example")}, {"sender": "a@esp.example", "content": content("esp.example")}),
         "tenant": ("acme", {"content": content(fields="X-Tenant: acme\r\n")}, {}),
         "site": ("", {}, None)}


class Host:
    """Refuses the first recipient that it is asked for."""

    def __init__(self, box, mx, domain, reply):
        self.box, self.cli, self.domain, self.asked = box, Cli(box), domain, []
        self.sink = mx(box, rules={"rcpt": lambda _, arg: self.asked.append(arg) or (reply if len(self.asked) == 1 else None)})
        box.dns.mx(domain, (10, f"m.{domain}", self.sink.host))

    def send(self, name, **kw):
        return self.box.submit(f"{name}@{self.domain}", **kw)

    def heard(self):
        one, = wait_until(lambda: self.box.api.get("/api/v1/silences", destination=self.domain)["silences"], 20, "heard")
        return one

    def got(self):
        return [r.split("@")[0] for t in self.sink.all() for r in t.rcpts]

    def why(self):
        return self.box.api.get(f"/api/v1/destinations/{self.domain}")["why"]


@pytest.mark.parametrize("about", KINDS)
@pytest.mark.advances_clock
def test_a_rate_holds_back_what_it_is_about(shared, mx, domain, about):
    name, such, other = KINDS[about]
    h = Host(shared, mx, domain, f"550 5.7.0 slow {about}.")
    h.send("first", **such)
    heard = h.heard()
    assert (heard["about"], heard["name"], heard["then"], heard["rate"]) == (about, name, "slow", "1/h")
    for i in range(8):
        h.send(f"such{i}", **such)
    for i in range(8):
        if other is None:
            shared.submit(f"{i}.{domain}@dest.example")
            shared.sink.one(f"{i}.{domain}@dest.example")
        else:
            h.send(f"other{i}", **other)
            h.sink.one(f"other{i}@{domain}")
    assert len([r for r in h.got() if r.startswith("such")]) <= 1, h.got()
    if about == "tenant":
        wait_until(lambda: "only as fast as the host" in h.why(), 20, "its quota keeps it")
    assert " to 1/h until " in h.why() and "1/h" in h.cli.ok("reply", "heard", domain) and "at most 1/h" in h.cli.ok("dest", "show", domain)
    h.cli.ok("reply", "forget", domain, about, *[name.upper()] * (name != ""))
    wait_until(lambda: len([r for r in h.got() if r.startswith("such")]) == 8, 30, h.got)


@pytest.mark.parametrize("about", ["site", "sender", "tenant"])
def test_mail_goes_on_at_the_rate(shared, mx, domain, about):
    h = Host(shared, mx, domain, f"450 4.7.0 gently {about}.")
    h.send("first", **KINDS[about][1])
    h.heard()
    h.sink.one(f"first@{domain}")
    for i in range(8):
        h.send(f"such{i}", **KINDS[about][1])
    wait_until(lambda: len(h.got()) == 9, 30, h.got)
    assert h.heard()["rate"] == "4/s"


@pytest.mark.advances_clock
def test_a_rate_is_doubled_before_it_ends(shared, mx, domain):
    h = Host(shared, mx, domain, "450 4.7.0 briefly.")
    h.send("first")
    h.heard()
    site = f"mx:m.{domain}"
    wait_until(lambda: len(shared.log("scheduler").events("silence", dest=site)) == 5 and not h.cli.json("reply", "heard", domain), 40, "over")
    assert [e["rate"] for e in shared.log("scheduler").events("silence", dest=site)] == ["1/s", "2/s", "4/s", "8/s", "16/s"]


def test_a_rule_never_raises_a_limit(shared, mx):
    h = Host(shared, mx, "already-slow.example", "450 4.7.0 gently site.")
    h.cli.ok("dest", "set", h.domain, "--connections", "5")
    h.send("first")
    wait_until(lambda: h.asked, 90, "tried")
    h.heard()
    for i in range(8):
        h.send(f"u{i}")
        shared.submit(f"{i}.{h.domain}@dest.example")
        shared.sink.one(f"{i}.{h.domain}@dest.example")
    assert len(h.got()) <= 1


def test_a_recipient_waits(shared, mx, domain):
    h = Host(shared, mx, domain, "550 5.2.1 wait recipient.")
    h.send("busy")
    assert (h.heard()["about"], h.heard()["name"]) == ("recipient", f"busy@{domain}")
    id_ = shared.submit(f"busy@{domain.upper()}")
    h.send("calm")
    h.sink.one(f"calm@{domain}")
    wait_until(lambda: "no mail for this recipient" in str(shared.api.get(f"/api/v1/messages/{id_}")), 20, "put off")
    assert len(h.asked) == 2
    h.cli.ok("reply", "forget", domain, "recipient", f"busy@{domain}")
    wait_until(lambda: h.got().count("busy") == 2, 20, h.got)


@pytest.mark.parametrize("reply", ["wait dkim.", "wait sender. ESP.example"])
def test_a_domain_that_signs_for_others(shared, mx, domain, reply):
    h = Host(shared, mx, domain, f"421 4.7.28 {reply}")
    h.send("first", content=content(signer="esp.example"))
    assert (h.heard()["about"], h.heard()["name"]) == ("dkim", "esp.example")
    id_ = h.send("signed", sender="a@second.example", content=content("second.example", "esp.example"))
    h.send("own", content=content(signer="shop.example"))
    h.sink.one(f"own@{domain}")
    wait_until(lambda: "this domain's signature" in str(shared.api.get(f"/api/v1/messages/{id_}")), 20, "put off")
    assert h.got() == ["own"] and "pauses mail signed by esp.example" in h.why()


def test_an_alert_leaves_a_recipient_to_the_code(shared, mx, domain):
    h = Host(shared, mx, domain, "550 5.1.1 alert recipient.")
    h.send("trap", sender=f"back.{domain}@src.example")
    assert b"alert recipient" in shared.sink.one(f"back.{domain}@src.example").content
    assert (h.heard()["about"], h.heard()["name"]) == ("alert", "alert-recipient")
    wait_until(lambda: shared.api.metrics().sum("postrider_silences", about="alert") >= 1, 20, "counted")
    assert "has raised an alert" in h.cli.ok("dest", "list")
    h.send("next")
    h.sink.one(f"next@{domain}")
    h.cli.ok("reply", "forget", domain, "alert", "alert-recipient")
    assert not h.cli.json("reply", "heard", domain)


def test_an_alert_about_us_returns_nothing(shared, mx, domain):
    h = Host(shared, mx, domain, "550 5.7.1 alert source.")
    h.send("u")
    h.sink.one(f"u@{domain}")
    assert h.heard()["then"] == "alert"


def test_a_rule_moves_bulk_to_another_source(shared, mx, domain):
    s = mx(shared, rules={"mail": lambda session, _: "550 5.7.1 other_source source." if session.peer[0] == OUT1 else None})
    shared.dns.mx(domain, (10, f"m.{domain}", s.host))
    for i in range(6):
        shared.submit(f"u{i}@{domain}", content=content(fields="X-Pool: both\r\nX-Class: bulk\r\n"))
    wait_until(lambda: len(s.all()) == 6, 30, "delivered")
    assert [x["then"] for x in Cli(shared).json("reply", "heard", domain)] == ["other_source"]


@pytest.mark.deadline(240)
def test_rates_outlive_their_leader():
    c = Cluster("rates", {**CONFIG, "queue": {**CONFIG["queue"], "shards": 3, "hold_time": "10s"}}, deliverers=2)
    try:
        c.start()
        c.wait_spread()
        hosts = {about: Host(c, lambda b, **kw: b.new_sink(host=b.host(), **kw), f"{about}.example", f"450 4.7.0 slow {about}.")
                 for about in ("source", "tenant", "sender")}

        def keeper(h):
            return [n for n in c.running() if c.admin(n).get("/api/v1/silences", destination=h.domain)["silences"]]
        for about, h in hosts.items():
            h.send("first", **KINDS[about][1])
            wait_until(lambda: keeper(h), 20, "heard")
        c.kill(keeper(hosts["source"])[0])
        for h in hosts.values():
            wait_until(lambda: keeper(h), 30, "the next leader knows it")
        for i in range(10):
            for about, h in hosts.items():
                h.send(f"such{i}", **KINDS[about][1])
                h.send(f"other{i}", **KINDS[about][2])
                h.sink.one(f"other{i}@{h.domain}")
        for h in hosts.values():  # a new gate or keeper may begin with one message
            assert len([r for r in h.got() if r.startswith("such")]) <= 2, (h.domain, h.got())
    finally:
        c.close()
