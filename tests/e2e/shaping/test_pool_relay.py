"""A relay in a pool. The tests share the daemons; each has its own pool, relay and receiver."""

import itertools
import json
import re
from pathlib import Path

import pytest
from harness import tls
from harness.box import Box
from harness.cli import Cli
from harness.clock import advance, today
from harness.cluster import Cluster
from harness.feedback import events, status
from harness.init_settings import is_return_path
from harness.reload import reload
from harness.sink import DEFAULT_EXTENSIONS
from harness.wait import stays, wait_until
from harness.warmup import submit

BUDGET = 3
QUOTA = "454 Throttling failure: Daily message quota exceeded"
BLOCK = "554 5.7.1 Service unavailable; client host [127.0.9.1] blocked using the list of this test"
numbers = itertools.count()


class Pool:
    def __init__(self, box):
        n = next(numbers)
        self.box, self.cli, self.sent = box, Cli(box), 0
        self.domain, self.own, self.hosted, self.provider = f"d{n}.example", f"own{n}", f"hosted{n}", f"provider{n}"
        self.mx, self.relay = box.new_sink(host=box.host()), box.new_sink(host=box.host())
        self.relay_host = f"relay.{self.domain}"
        self.via = f"[{self.relay_host}]:{box.smtp_port}"
        box.dns.mx(self.domain, (10, f"mx.{self.domain}", self.mx.host))
        box.dns.zone(f"{self.relay_host} A {self.relay.host}")

    def configure(self, weight=0, cold=True, cap=0, **settings):
        warmup = {"warmup": {"start": str(today()), "days": [BUDGET, 1000]}} if cold else {}
        sources = [
            {"name": self.own, "ipv4": "127.0.9.1", **warmup},
            {"name": self.hosted, "via": self.via, "daily_cap": cap},
        ]
        pools = [{"name": "default", "sources": [self.own, f"{self.hosted}:{weight}"]}]
        providers = [{"name": self.provider, "domains": [self.domain]}]
        reload(self.box, {"sources": sources, "pools": pools, "providers": providers, **settings})
        advance(2, step=1)  # a shard looks once a second which sources the deliverers have

    def send(self, n, kind="transactional", domain=None):
        content = f"From: s@src.example\r\nX-Class: {kind}\r\nSubject: x\r\n\r\nx\r\n".encode()
        with self.box.smtp() as c:
            for _ in range(n):
                self.sent += 1
                c.message("s@src.example", f"{kind}{self.sent}@{domain or self.domain}", content)

    def login(self):
        password = Path(self.box.dir, "relay.password")
        password.touch(0o600)
        password.write_text("secret\n")
        return {"next_hop": self.via.upper(), "login": "app", "password_file": str(password)}

    def counts(self):
        return len(self.mx.all()), len(self.relay.all())

    def expect(self, direct, relayed):
        wait_until(lambda: self.counts() == (direct, relayed), 20, lambda: f"{direct, relayed}, not {self.counts()}")

    def remains(self, direct, relayed):
        self.expect(direct, relayed)
        stays(lambda: self.counts() == (direct, relayed), 2)

    def reports(self, failure):
        wait_until(lambda: f"The relay {self.via} takes no mail" in self.cli.run("status").stdout, 20, "status")
        assert failure in self.cli.ok("sources").partition("failing: ")[2]


@pytest.fixture(scope="module")
def daemons(request):
    b = Box(request.module.__name__)
    # With more shards, mail may overflow while another shard holds a spare ticket.
    b.start(config={"queue": {"shards": 1, "retry": ["1h"]}, "delivery": {"ipv6": False}})
    yield b
    b.close()


@pytest.fixture
def pool(daemons):
    yield Pool(daemons)
    Cli(daemons).delete("--all")


def test_overflow_up_to_the_cap(pool):
    pool.configure(cap=5)
    pool.send(10)
    pool.remains(BUDGET, 5)
    assert all(is_return_path(t.sender) for t in pool.mx.all())
    assert {t.sender for t in pool.relay.all()} == {"s@src.example"}
    relayed = events(pool.box, "delivered", source=pool.hosted)
    assert len(relayed) == 5 and all(pool.relay_host in e["remote"] and e["local"] == "127.0.0.1" for e in relayed)
    assert f"relay {pool.via}" in pool.cli.ok("sources")
    said = pool.cli.ok("explain", "--to", f"x@{pool.domain}")
    assert f"{pool.hosted} for the overflow (a relay, up to 5 messages a day)" in said and pool.relay.host in said
    assert re.search(rf" {BUDGET} +delivered", pool.cli.ok("dest", "show", pool.domain))
    pool.configure(cap=6)
    pool.remains(BUDGET, 6)


def test_a_weight_gives_it_a_share(pool):
    pool.configure(weight=3, cold=False)
    pool.send(60, "bulk")
    wait_until(lambda: sum(pool.counts()) == 60, 40, pool.counts)
    assert 0 < len(pool.mx.all()) < len(pool.relay.all())


def test_login_tls_and_limits_are_the_relays_and_statistics_the_providers(pool):
    b = pool.box
    certificate, key = tls.make(b.dir, pool.relay_host)
    pool.relay.tls, pool.relay.extensions = tls.server_context(certificate, key), [*DEFAULT_EXTENSIONS, "AUTH PLAIN"]
    pool.configure(
        delivery={"credentials": [pool.login()], "tls_ca_file": certificate},
        limits=[{"destination": pool.via, "messages_per_connection": 1}],
        providers=[
            {"name": "operator", "domains": [f"mx:{pool.relay_host}"]},
            {"name": pool.provider, "domains": [pool.domain]},
        ],
    )
    checked = pool.cli.run("config", "check")
    assert pool.relay_host not in (checked.stdout + checked.stderr).lower() and checked.returncode == 0
    pool.send(9)
    pool.expect(BUDGET, 6)
    for s in (t.session for t in pool.relay.all()):
        assert s.tls and s.transactions <= 1 and any(c.startswith("AUTH") for c in s.commands)
    wait_until(lambda: b.api.get("/api/v2/stats", provider=pool.provider)["total"]["delivered"] == 9, advance=True)
    assert b.admin("deliverer").metrics().sum("postrider_deliveries_total", provider=pool.provider) == 9


def test_signatures_and_return_path_follow_the_hop_of_each_attempt(pool):
    (key,) = pool.box.from_init["dkim"]["keys"]
    pool.relay.rules["eod"] = "554 Message rejected: Email address is not verified"
    pool.configure(
        weight=1000,
        cold=False,
        dkim={"keys": [key, {**key, "domain": "service.example"}], "also_sign_as": "service.example"},
    )
    pool.send(1, "bulk")
    direct, (rejected,) = pool.mx.one(), pool.relay.all(accepted=False)
    assert (rejected.sender, rejected.header.count(b"DKIM-Signature:")) == ("s@src.example", 1)
    assert is_return_path(direct.sender) and direct.header.count(b"DKIM-Signature:") == 2


def test_bounces_of_the_relay_suppress(pool):
    pool.configure(weight=1000, cold=False, feedback={"verp": {"via_relay": True}})
    pool.send(1, "bulk")
    taken = pool.relay.one()
    pool.box.submit(taken.sender, status(taken.rcpts[0], "failed", "5.1.1", taken.content), sender="")
    pool.relay.rules["rcpt"] = "550 5.1.1 no such user"
    pool.send(1, "bulk")
    wait_until(lambda: pool.cli.ok("suppress", "list").count(f"@{pool.domain}") >= 2)
    assert pool.box.sink.one("s@src.example").session.peer[0] == "127.0.9.1"
    assert pool.counts() == (0, 1)


def test_a_callout_waits_for_an_own_address(pool):
    checks = {"callouts": {"wait": "1s"}, "restrictions": {"rcpt": [{"if": "unverified_recipient"}]}}
    pool.configure(weight=1000, cold=False, ingress=checks)
    pool.cli.ok("sources", "suspend", pool.own, "--reason", "so that only the relay is left")
    with pool.box.smtp() as c:
        c.cmd("MAIL FROM:<s@src.example>")
        assert c.cmd(f"RCPT TO:<nobody@{pool.domain}>") == 450


def test_the_relay_answers_no_callout(pool):
    pool.mx.rules["rcpt"] = "550 5.1.1 no such user"
    checks = {"callouts": {"wait": "20s"}, "restrictions": {"rcpt": [{"if": "unverified_recipient"}]}}
    pool.configure(weight=1000, cold=False, ingress=checks)
    with pool.box.smtp() as c:
        c.cmd("MAIL FROM:<s@src.example>")
        assert c.cmd(f"RCPT TO:<nobody@{pool.domain}>") == 550


def test_greylisted_mail_stays_with_its_address(pool):
    pool.mx.rules["rcpt"] = "450 4.2.0 Greylisted, try again later"
    pool.configure(queue={"retry": ["1s"]})
    pool.send(8)
    pool.remains(0, 8 - BUDGET)
    pool.mx.rules.clear()
    pool.expect(BUDGET, 8 - BUDGET)


def test_blocked_bulk_mail_does_not_spill_over(pool):
    pool.configure()
    pool.send(BUDGET - 1)
    pool.expect(BUDGET - 1, 0)
    pool.mx.rules["mail"] = BLOCK
    pool.send(1)  # now the address is both blocked and out of budget
    pool.expect(BUDGET - 1, 1)
    pool.send(4, "bulk")
    pool.remains(BUDGET - 1, 1)
    pool.cli.ok("backoff", "clear", pool.domain)
    pool.expect(BUDGET - 1, 5)


def test_overflow_does_not_wait_behind_a_blocked_address(pool):
    pool.mx.rules["mail"] = lambda session, _: BLOCK if session.peer[0] == "127.0.9.2" else None
    pool.configure()
    pool.configure(
        sources=[*pool.box.config["sources"], {"name": "blocked", "ipv4": "127.0.9.2"}],
        pools=[{"name": "default", "sources": [f"{pool.own}:1000", "blocked", f"{pool.hosted}:0"]}],
    )
    pool.send(BUDGET + 1)
    pool.expect(BUDGET, 1)
    pool.send(4, "bulk")
    pool.expect(BUDGET, 5)


@pytest.mark.parametrize("noun", ["dest", "provider"])
def test_a_suspension_holds_the_relays_share_too(pool, noun):
    name = pool.domain if noun == "dest" else pool.provider
    pool.configure(weight=1000, cold=False)
    pool.send(2)
    pool.expect(0, 2)
    pool.cli.ok(noun, "suspend", name)
    pool.send(2)
    pool.remains(0, 2)
    pool.cli.ok(noun, "resume", name)
    pool.expect(0, 4)
    pool.cli.ok("dest", "suspend", pool.via)
    pool.send(2)
    pool.expect(2, 4)


@pytest.mark.parametrize("what", ["dest", "provider", "all"])
def test_the_relay_keeps_its_share_when_a_suspension_expires(pool, what):
    noun, name = {"dest": ("dest", pool.domain), "provider": ("provider", pool.provider), "all": ("dest", "*")}[what]
    pool.configure(weight=1000, cold=False)
    pool.send(2)
    pool.expect(0, 2)
    for sent in (4, 6, 8):
        pool.cli.ok(noun, "suspend", name, "--for", "2s")
        pool.send(2)
        pool.expect(0, sent)
    assert not pool.box.log("deliverer").events("delivery", source=pool.hosted, status="deferred")


@pytest.mark.parametrize(
    ("stage", "reply"), [("mail", QUOTA), ("eod", QUOTA), ("rcpt", "550 5.4.5 Daily user sending limit exceeded")]
)
def test_the_quota_at_the_relay_is_used_up(pool, stage, reply):
    pool.relay.rules[stage] = reply
    pool.configure(weight=1000, cold=False)
    pool.send(10, "bulk")
    pool.expect(10, 0)
    pool.reports(reply)
    pool.relay.rules.clear()
    pool.send(2, "bulk")
    pool.expect(12, 0)


def test_a_refused_login_is_not_repeated_soon(pool):
    pool.relay.extensions.append("AUTH PLAIN")
    pool.relay.rules["auth"] = "535 5.7.8 bad credentials"
    pool.configure(weight=1000, cold=False, delivery={"credentials": [{**pool.login(), "in_clear": True}]})
    pool.send(3, "bulk")
    pool.expect(3, 0)
    pool.reports("bad credentials")
    assert int(pool.box.log("scheduler").wait("silence", dest=pool.via)[0]["for_ms"]) > 60000


@pytest.mark.parametrize("how", ["reload", "restart"])
def test_a_corrected_password_ends_the_pause(pool, how):
    pool.relay.extensions.append("AUTH PLAIN")
    pool.relay.rules["auth"] = "535 5.7.8 bad credentials"
    login = {**pool.login(), "in_clear": True}
    pool.configure(weight=1000, cold=False, delivery={"credentials": [login]})
    pool.send(3, "bulk")
    pool.expect(3, 0)
    pool.reports("bad credentials")
    del pool.relay.rules["auth"]

    def is_paused():
        return pool.via in pool.cli.run("backoff", "list").stdout

    pool.configure(weight=999, cold=False, delivery={"credentials": [login]})
    stays(is_paused, 3)
    if how == "restart":
        pool.box.processes["deliverer"].stop()
    Path(login["password_file"]).write_text("corrected\n")
    if how == "restart":
        pool.box.processes["deliverer"].start()
    else:
        pool.configure(weight=999, cold=False, delivery={"credentials": [login]})
    wait_until(lambda: not is_paused(), 20)
    wait_until(lambda: pool.send(1, "bulk") or pool.relay.all(), 20, poll=0.5)


def test_a_corrected_password_sends_what_waits_for_a_smarthost(pool):
    pool.relay.extensions.append("AUTH PLAIN")
    pool.relay.rules["auth"] = "535 5.7.8 bad credentials"
    login = {**pool.login(), "in_clear": True}
    settings = {"routes": [{"domain": "*", "via": pool.via}], "delivery": {"credentials": [login]}}
    reload(pool.box, settings)
    pool.send(30)
    wait_until(lambda: "login was refused" in pool.cli.ok("dest", "list"), 20)
    advance(120)
    del pool.relay.rules["auth"]
    Path(login["password_file"]).write_text("corrected\n")
    reload(pool.box, settings)
    pool.expect(0, 30)


def test_the_limit_of_one_recipient_does_not_stop_the_relay(pool):
    pool.relay.rules["rcpt"] = [f"450 4.2.1 <bulk1@{pool.domain}>: daily limit exceeded"]
    pool.configure(weight=1000, cold=False)
    pool.send(1, "bulk")
    pool.expect(1, 0)
    pool.send(1, "bulk")
    pool.expect(1, 1)


def test_the_relay_is_down_and_comes_back(pool):
    pool.relay.down()
    pool.configure(weight=1000, cap=4, queue={"retry": ["5s"]})
    pool.send(10)
    pool.remains(BUDGET, 0)
    pool.reports("refused")
    pool.relay.up()
    wait_until(pool.relay.all, 100, advance=True, poll=1)
    pool.remains(BUDGET, 4)


def test_the_relay_is_removed_while_mail_waits_for_it(pool):
    pool.relay.rules["mail"] = QUOTA
    pool.configure(queue={"retry": ["1s"]})
    pool.send(8)
    pool.reports(QUOTA)
    pool.configure(
        sources=[{"name": pool.own, "ipv4": "127.0.9.1"}], pools=[{"name": "default", "sources": [pool.own]}]
    )
    pool.expect(8, 0)
    assert {t.session.peer[0] for t in pool.mx.all()} == {"127.0.9.1"}


def test_routes_keep_their_next_hops(pool):
    b = pool.box
    smarthost, mailboxes = b.new_sink(host=b.host()), b.new_sink(host=b.host(), lmtp=True)
    routes = [
        {"domain": "smart.example", "via": f"[{smarthost.host}]:{b.smtp_port}"},
        {"domain": "boxes.example", "via": f"lmtp:[{mailboxes.host}]:{b.smtp_port}", "pool": "default"},
        {"domain": "routed.example", "via": pool.via},
    ]
    pool.configure(weight=1000, cold=False, cap=2, routes=routes)
    for domain in (*(r["domain"] for r in routes), pool.domain):
        pool.send(3, domain=domain)
    smarthost.wait(n=3)
    mailboxes.wait(n=3)
    pool.expect(1, 3 + 2)
    assert "which this route does not use" in pool.cli.ok("explain", "--to", "x@smart.example")
    checked = pool.cli.run("config", "check")
    assert "this cap counts only" in checked.stdout + checked.stderr
    pool.configure(routes=[{"domain": "*", "via": pool.via}])
    checked = pool.cli.run("config", "check")
    assert f"does not use the source {pool.hosted}" in checked.stdout + checked.stderr


def test_doctor(pool):
    def verdicts(words):
        done = pool.cli.run("doctor", "--domain", "src.example", "--to", f"x@{pool.domain}", "-o", "json")
        return [f["verdict"] for f in json.loads(done.stdout) if words in str(f)]

    pool.configure()
    assert verdicts(f"(source {pool.hosted}) to {pool.relay_host}") == ["good"]
    assert verdicts("suppresses nobody") == ["warning"]
    pool.box.dns.zone('src.example TXT "v=spf1 include:bounces.src.example ~all"')
    assert verdicts(f"for {pool.via}") == ["warning"]
    pool.box.dns.remove("src.example", "TXT")
    pool.box.dns.zone('src.example TXT "v=spf1 include:bounces.src.example include:hosted.example ~all"')
    assert verdicts(f"for {pool.via}") == ["good"]
    pool.relay.down()
    assert verdicts("sources[].via") == ["bad"]


@pytest.mark.deadline(240)
def test_the_cap_holds_for_a_cluster_that_loses_a_scheduler():
    cap = 40
    c = Cluster("pool-relay", {"queue": {"shards": 3, "retry": ["1s"], "hold_time": "10s"}})
    try:
        relay = c.new_sink(host=c.host())
        hosted = {"name": "hosted", "via": f"[{relay.host}]:{c.smtp_port}", "daily_cap": cap}
        c.overrides["sources"] = [hosted, {"name": "own", "ipv4": "127.0.9.1"}]
        c.overrides["pools"] = [{"name": "default", "sources": ["hosted", "own:0"]}]
        c.start()
        c.wait_spread()
        submit(c, cap // 2, "dest.example", prefix="a")
        relay.wait(n=cap // 2)
        c.kill("queue-1")
        submit(c, cap, "dest.example", prefix="b")
        wait_until(lambda: len({t.rcpts[0] for t in relay.all() + c.sink.all()}) == cap + cap // 2, 120, "all mail")
        assert len(relay.all()) <= cap
    finally:
        c.close()
