"""Sources of outgoing mail: addresses and EHLO names, pools, limits, and sources that no machine has."""
import os
from collections import Counter

import pytest
import yaml
import yaml

from harness.box import ROOT, SIGHUP, Box
from harness.cli import Cli
from harness.sink import Slow
from harness.wait import wait_until

ADDRESSES = {"out1": "127.0.8.1", "out2": "127.0.8.2", "news1": "127.0.8.3", "gone": "203.0.113.9", "later": "203.0.113.10"}


GATEWAYS = [{"name": "nat", "ipv4": "203.0.113.20", "ehlo": "nat.test.example", "gateway": True, "deliverers": ["mx.test.example"]},
            {"name": "other-nat", "ipv4": "203.0.113.21", "gateway": True, "deliverers": ["elsewhere.test.example"]}]


def sources(**addresses):
    return [{"name": n, "ipv4": a, "ehlo": f"{n}.test.example"} for n, a in addresses.items()] + GATEWAYS


@pytest.fixture(scope="module")
def pooled(request):
    b = Box(request.module.__name__)
    b.start(config={
        "queue": {"shards": 4, "retry": ["1s"], "delay_warning": "0s"},
        "sources": sources(**ADDRESSES),
        "pools": [
            {"name": "gateway", "sources": ["nat", "other-nat:1000"], "senders": ["nat.example"]},
            {"name": "default", "sources": ["out1:3", "out2"]},
            {"name": "newsletters", "sources": ["news1"], "senders": ["news.example"]},
            {"name": "half", "sources": ["gone:1000", "out2"], "senders": ["half.example"]},
            {"name": "nobody", "sources": ["later"], "senders": ["later.example"]},
        ],
        "routes": [{"domain": "partner.example", "via": "mx", "pool": "newsletters"}],
        "limits": [{"destination": "tight.example", "connections": 5, "connections_per_source": 3}],
    })
    b.dns.mx("partner.example", (10, "mx.dest.example"))
    yield b
    b.close()


def source_of(t):
    return t.session.peer[0], t.session.helo


@pytest.mark.advances_clock
def test_mail_waits_for_a_source_that_nobody_has(pooled):
    """Must be the first test in the file, because after its start the scheduler assumes for some time that every source exists."""
    b = pooled
    b.submit("half@dest.example", sender="x@half.example")
    id_ = b.submit("later@dest.example", sender="x@later.example")
    # Another source of the pool takes over; a pool without any waits.
    assert source_of(b.sink.one("half@dest.example", timeout=90)) == (ADDRESSES["out2"], "out2.test.example")
    shown = Cli(b).run("sources")
    assert shown.returncode == 5, shown.stdout + shown.stderr
    rows = {line.split()[0]: line for line in shown.stdout.splitlines()[1:]}
    assert "no deliverer" in rows["gone"] and "no deliverer" in rows["later"] and "no deliverer" not in rows["out1"]
    # Counted once a second.
    wait_until(lambda: [b.api.metrics().sum("postrider_source_up", source=s) for s in ("gone", "later", "out1")] == [0, 0, 1], 20, "metrics")
    api = {s["source"]: s for s in b.api.get("/api/v1/sources")}
    assert api["later"]["waiting"] == 1 and api["out1"]["pools"] == [{"name": "default", "weight": 3}]
    assert not b.sink.all("later@dest.example")
    assert b.api.get(f"/api/v1/messages/{id_}")["attempts"] == 0
    # The address comes to a machine of ours.
    b.write_config({"sources": sources(**dict(ADDRESSES, later="127.0.8.4"))})
    for role in ("scheduler", "deliverer"):
        b.processes[role].signal(SIGHUP)
    assert source_of(b.sink.one("later@dest.example", timeout=60)) == ("127.0.8.4", "later.test.example")


def test_mail_is_spread_by_weight(pooled):
    b = pooled
    with b.smtp() as c:
        for i in range(40):  # the first eight of each of the four shards share one source
            c.message("s@src.example", f"first{i}@dest.example", b"Subject: x\r\n\r\nx\r\n")
        for i in range(60):
            c.message("s@src.example", f"w{i}@dest.example", b"Subject: x\r\n\r\nx\r\n")
    wait_until(lambda: len([t for t in b.sink.all() if t.rcpts[0][0] == "w"]) == 60, 60, "60 messages")
    n = Counter(source_of(t) for t in b.sink.all() if t.rcpts[0][0] == "w")
    out1, out2 = n[ADDRESSES["out1"], "out1.test.example"], n[ADDRESSES["out2"], "out2.test.example"]
    assert out1 + out2 == 60 and out1 > out2 > 0, n


def test_login_codes_behind_a_mailing_are_spread_after_a_restart(box):
    addresses = {f"out{i}": f"127.0.8.{i}" for i in range(1, 5)}
    box.start(roles=("scheduler", "ingress"), config={"queue": {"shards": 1}, "sources": sources(**addresses),
                                                      "pools": [{"name": "default", "sources": list(addresses)}]})
    with box.smtp() as c:
        for i in range(40):
            c.message("s@src.example", f"reader{i}@dest.example", b"X-Class: bulk\r\n\r\nx\r\n")
    box.restart("scheduler")
    with box.smtp() as c:
        for _ in range(8):
            c.message("s@src.example", "code@dest.example", b"X-Class: transactional\r\n\r\nx\r\n")
    box.processes["deliverer"].start()
    wait_until(lambda: len(box.sink.all("code@dest.example")) == 8)
    assert len({t.session.peer[0] for t in box.sink.all("code@dest.example")}) > 1


def test_a_small_domain_gets_one_source_and_the_weights_hold(box):
    box.start(config={"queue": {"shards": 2}, "sources": sources(**ADDRESSES),
                      "pools": [{"name": "default", "sources": ["out1:3", "out2"]}],
                      "routes": [{"domain": "*", "via": f"[{box.sink.host}]:{box.sink.port}"}]})
    with box.smtp() as c:
        for domain in [f"d{i // 3}.example" for i in range(240)] + ["large.example"] * 140:
            c.message("s@src.example", f"u@{domain}", b"Subject: x\r\n\r\nx\r\n")
    wait_until(lambda: len(box.sink.all()) == 380, 60, "all messages")
    small = {(t.rcpts[0], t.session.peer[0]) for t in box.sink.all() if t.rcpts[0] != "u@large.example"}
    assert len(small) <= 81  # the ten minutes may end meanwhile
    for used in (Counter(source for _, source in small), Counter(t.session.peer[0] for t in box.sink.all("u@large.example"))):
        assert used[ADDRESSES["out1"]] > used[ADDRESSES["out2"]] > 0, used


def test_pool_by_sender_and_by_route(pooled):
    b = pooled
    b.submit(["both@dest.example", "both@partner.example"])
    b.submit("letter@dest.example", sender="x@news.example")
    news = (ADDRESSES["news1"], "news1.test.example")
    assert source_of(b.sink.one("letter@dest.example")) == news
    assert source_of(b.sink.one("both@partner.example")) == news
    assert source_of(b.sink.one("both@dest.example")) != news


def test_reports_leave_from_where_the_message_would_have(pooled):
    b = pooled
    b.dns.zone("null.example MX 0 .")
    b.dns.mx("news.example", (10, "mx.dest.example"))
    b.submit("u@null.example", sender="back@news.example")
    assert source_of(b.sink.one("back@news.example")) == (ADDRESSES["news1"], "news1.test.example")


def test_a_source_needs_no_proxy(pooled):
    """What `config show` prints is a good configuration, and the same as the one that runs."""
    cli, shown = Cli(pooled), os.path.join(pooled.dir, "shown.yaml")
    with open(shown, "w", encoding="utf-8") as f:
        settings = yaml.safe_load(cli.ok("config", "show"))
        settings["feedback"]["keys"][0].update(pooled.config["feedback"]["keys"][0])  # it hides secrets
        yaml.safe_dump(settings, f, sort_keys=False)
    cli.ok("config", "check", shown)
    assert cli.ok("config", "diff", shown) == cli.ok("config", "diff") == cli.ok("config", "apply", "--dry-run") == ""


def test_behind_a_gateway(pooled):
    """The machine does not have the source's address, but may send because the source lists it as a deliverer."""
    pooled.submit("nat@dest.example", sender="x@nat.example")
    address, helo = source_of(pooled.sink.one("nat@dest.example", timeout=90))
    assert helo == "nat.test.example" and address not in ADDRESSES.values()


def test_hosts_of_the_other_family(pooled):
    """All sources have only IPv4: mail for a host with only IPv6 waits with a reason, instead of bouncing."""
    b = pooled
    b.dns.mx("six.example", (10, "mx.six.example", "2001:db8::25"))
    id_ = b.submit("a@six.example")
    said = wait_until(lambda: [r["diagnostic"] for m in b.messages() if m["id"] == id_ for r in m["recipients"] if r["diagnostic"]], 30,
                      "a word on why it waits")
    assert "IPv6 addresses only" in said[0]


def most_at_once(sessions):
    events = sorted([(s.opened, 1) for s in sessions] + [(s.closed or float("inf"), -1) for s in sessions])
    most = now = 0
    for _, step in events:
        now += step
        most = max(most, now)
    return most


def test_limits_hold_for_each_source_and_for_all(pooled, mx):
    b = pooled
    s = mx(b, rules={"eod": Slow(0.1)})
    b.dns.mx("tight.example", (10, "mx.tight.example", s.host))
    with b.smtp() as c:
        for i in range(60):
            c.message("s@src.example", f"u{i}@tight.example", b"Subject: x\r\n\r\nx\r\n")
    s.wait(n=60, timeout=90)
    assert s.max_open <= 5, f"{s.max_open} connections at once"
    for name in ("out1", "out2"):
        own = [x for x in s.sessions if x.peer[0] == ADDRESSES[name]]
        assert 1 <= most_at_once(own) <= 3, name


def test_one_source_is_turned_away(pooled, mx):
    """The other sources continue. The destination's status names the refused source and shows the reply."""
    b = pooled
    def judge(session, _):
        return "421 4.7.0 not from you" if session.peer[0] == ADDRESSES["news1"] else None
    s = mx(b, rules={"connect": judge, "rcpt": lambda _, argument: "550 5.1.1 unknown" if "nobody" in argument else None})
    b.dns.mx("picky.example", (10, "mx.picky.example", s.host))
    for i in range(4):
        b.submit(f"n{i}@picky.example", sender="x@news.example")

    def shown():
        b.submit("ok@picky.example")
        return (d := b.api.get("/api/v1/destinations/Picky.Example")) and "the source news1" in d["why"] and d

    d = wait_until(shown, 60, "it is left alone")
    assert d["state"] == "normal" and "421 4.7.0 not from you" in d["why"], d
    for sender, told in (("x@news.example", True), ("s@src.example", False)):
        assert ("the source news1" in Cli(b).run("explain", "--to", "u@picky.example", "--from", sender).stdout) is told, sender
    s.wait("ok@picky.example", timeout=60)
    b.submit("nobody@picky.example")
    wait_until(lambda: b.api.get("/api/v1/destinations/picky.example")["last_error"].startswith("550"), 30, "refused")
    assert "550" not in b.api.get("/api/v1/destinations/picky.example")["why"]


def test_example(box):
    """deploy/examples/sources.yaml with addresses that this machine has."""
    with open(os.path.join(ROOT, "deploy", "examples", "sources.yaml"), encoding="utf-8") as f:
        example = yaml.safe_load(f)
    for i, source in enumerate(example["sources"]):
        source["ipv4"] = f"127.0.9.{i + 1}"
    box.start(config={key: example[key] for key in ("sources", "pools", "routes", "limits", "providers")})
    box.dns.mx("partner.example", (10, "mx.dest.example"))
    box.dns.mx("gmail.com", (10, "mx.dest.example"))
    box.submit("a@dest.example", sender="x@news.example.com")
    box.submit("b@dest.example")
    assert source_of(box.sink.one("a@dest.example")) == ("127.0.9.3", "news1.example.com")
    assert source_of(box.sink.one("b@dest.example"))[1] in ("out1.example.com", "out2.example.com")
    wait_until(lambda: Cli(box).run("sources").returncode == 0, 30, "all sources are there")
    box.submit("c@partner.example")
    assert source_of(box.sink.one("c@partner.example"))[1] == "news1.example.com"
    Cli(box).ok("provider", "suspend", "google", "--for", "1h")
    box.submit("d@gmail.com")
    box.submit("e@dest.example")
    box.sink.one("e@dest.example")
    assert not box.sink.all("d@gmail.com")
    Cli(box).ok("provider", "resume", "google")
    box.sink.one("d@gmail.com")


def test_warnings_leave_from_there_too(box):
    box.dns.mx("news.example", (10, "mx.dest.example"))
    box.start(config={"queue": {"retry": ["1s"], "delay_warning": "1s"}, "sources": sources(out1=ADDRESSES["out1"], news1=ADDRESSES["news1"]),
                      "pools": [{"name": "default", "sources": ["out1"]}, {"name": "news", "sources": ["news1"], "senders": ["news.example"]}],
                      "routes": [{"domain": "down.example", "via": f"[{box.host()}]:{box.smtp_port}"}]})
    box.submit("u@down.example", sender="back@news.example")
    warning = box.sink.one("back@news.example", timeout=90)
    assert b"Action: delayed" in warning.content and source_of(warning)[0] == ADDRESSES["news1"]
