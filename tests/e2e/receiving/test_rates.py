"""ingress.rates: two ingress processes with one queue keep one common limit; how clients are counted; behaviour under stress."""
import os

import pytest
import yaml

from harness import box as boxes
from harness.box import Box
from harness.cli import Cli
from harness.smtp import Smtp, mail
from harness.wait import wait_until
from harness.rates import Pair

FREE = "free@src.example"


@pytest.fixture(scope="module")
def pair():
    b = Pair()
    b.start(boxes.ROLES + ("second",))
    yield b
    b.close()


def begin(c, sender=FREE):
    """Starts a message, and drops it if that is possible."""
    r = c.cmd(f"MAIL FROM:<{sender}>")
    if r == 250:
        c.expect("RSET", 250)
    return r


def test_two_ingresses_one_limit(pair):
    with pair.client("127.3.0.1") as a, pair.client("127.3.0.1", second=True) as b:
        assert [begin(c) for c in (a, b) * 5] == [250] * 10
        for c in (a, b, a, b):
            r = begin(c)
            assert r == 450 and r.enhanced == "4.7.1", str(r)
    with pair.client("127.3.0.2", second=True) as other:
        assert begin(other) == 250


def test_the_count_outlives_the_node_that_kept_it(pair):
    with pair.client("127.3.1.1") as a, pair.client("127.3.1.1", second=True) as b:
        assert [begin(c) for c in (a, b) * 5] == [250] * 10
        assert begin(a) == 450
    pair.restart("scheduler", kill=True)
    for role in ("ingress", "second"):
        wait_until(lambda: pair.ready(role), 30, role)
    # The lanes tell the new one what the old one said last.
    rates = wait_until(lambda: [r for r in pair.api.get("/api/v1/rates")["rates"] if r["who"] == "127.3.1.1"], 30, "told")
    assert rates[0]["used"] == 10 and rates[0]["burst"] == 10
    with pair.client("127.3.1.1") as a, pair.client("127.3.1.1", second=True) as b:
        assert begin(a) == 450 and begin(b) == 450


def test_list_and_reset(pair):
    with pair.client("127.4.0.1") as a, pair.client("127.4.0.2", second=True) as b:
        assert [begin(c) for c in (a, b) * 2] == [250] * 4
        r = begin(b)
        assert r == 450 and "Too much of a good thing" in r.text
        cli = Cli(pair)
        line = next(x for x in cli.ok("rates", "messages", "client").splitlines() if "127.4.0.0/16" in x).split()
        assert line[:6] == ["messages", "client", "127.4.0.0/16", "4", "4", "4/1h"] and int(line[6]) >= 1
        cli.ok("rates", "reset", "messages", "client", "127.4.0.0/16")
        wait_until(lambda: begin(a) == 250, 20, "sends again")
        assert cli.run("rates", "reset", "messages", "client", "192.0.2.1").returncode == 3


def test_the_whole_list_as_csv(pair):
    senders = {f"many{i}@src.example" for i in range(1100)}
    for i, sender in enumerate(senders):
        if i % 50 == 0:
            c = pair.client("127.9.0.1")
        assert begin(c, sender) == 250
    with pair.client("127.9.0.1") as c:
        assert begin(c, "many7@src.example") == 250

    def listed():
        rows = [line.split(",") for line in Cli(pair).ok("rates", "messages", "sender", "-o", "csv").splitlines()]
        names = [row[2] for row in rows if row[2].startswith("many")]
        return set(names) == senders and names[0] == "many7@src.example"

    wait_until(listed)
    assert "many7@" in Cli(pair).ok("rates", "messages", "sender", "--top", "5")


def test_recipients(pair):
    with pair.client("127.5.0.1") as c:
        c.expect(f"MAIL FROM:<{FREE}>", 250)
        got = [c.cmd(f"RCPT TO:<u{i}@dest.example>") for i in range(5)]
        assert [r.code for r in got] == [250, 250, 250, 450, 450] and got[3].enhanced == "4.7.1"
        assert c.data(mail()) == 250  # to those that were taken
    with pair.client("127.5.0.2") as c:
        c.expect(f"MAIL FROM:<{FREE}>", 250)
        # Those that are refused anyway do not count.
        got = [c.cmd(f"RCPT TO:<{rcpt}>").code for rcpt in [f"u{i}@aliases.example" for i in range(5)] + [f"u{i}@dest.example" for i in range(4)]]
        assert got == [550] * 5 + [250] * 3 + [450]
    for i, (rcpt, code) in enumerate((("a@closed.example", 554), ("a@later.example", 450), ("a@loop.example", 451))):
        with pair.client(f"127.5.1.{i + 1}") as c:
            c.expect(f"MAIL FROM:<{FREE}>", 250)
            assert [c.cmd(f"RCPT TO:<{r}>").code for r in [rcpt] * 3 + ["ok@dest.example"]] == [code] * 3 + [250]


def test_connections(pair):
    for i in range(3):
        with pair.client("127.6.0.1", second=i == 1) as c:
            assert c.greeting == (220 if i < 2 else 421), str(c.greeting)
            assert i < 2 or c.greeting.enhanced in ("4.7.0", "") and c.at_eof()


def test_bytes(pair):
    body = mail(body="x" * 70 + "\r\n", )
    big = body + (b"y" * 70 + b"\r\n") * 550  # some 40 KB
    with pair.client("127.7.0.1") as c:
        c.message(FREE, "a@dest.example", big)
        c.envelope(FREE, "b@dest.example")  # nobody knows its size yet
        r = c.data(big)
        assert r == 450 and r.enhanced == "4.7.1", str(r)
        r = c.cmd(f"MAIL FROM:<{FREE}> SIZE={len(big)}")
        assert r == 450, str(r)
        c.message(FREE, "c@dest.example", body)


def test_a_message_larger_than_the_burst(pair):
    """It passes when nothing else was counted, also if its size was not announced."""
    with pair.client("127.7.1.1") as c:
        c.message(FREE, "a@dest.example", mail(body=("x" * 70 + "\r\n") * 40))
        assert begin(c) == 450


def test_senders(pair):
    with pair.client("127.8.0.1") as a, pair.client("127.8.0.2", second=True) as b:
        assert [begin(c, s) for c, s in ((a, "one@src.example"), (b, "One@src.example"), (a, "one@SRC.example"))] == [250] * 3
        assert begin(b, "one@src.example") == 450
        assert begin(b, "two@src.example") == 250
        assert [begin(a) for _ in range(8)] == [250] * 8  # unlimited
        assert begin(a, "") == 250
        assert begin(a, "x@watched.example") == 250 and begin(b, "y@watched.example") == 250
    wait_until(lambda: pair.log("second").events("rate_warning", client="127.8.0.2"), 10, "a warning in the log")
    metrics = pair.admin("second").metrics()
    assert metrics.sum("postrider_smtp_rate_limited_total", limit="messages", by="sender_domain", result="warned") == 1
    assert metrics.sum("postrider_smtp_rate_limited_total", limit="messages", by="sender", result="refused") == 1
    assert pair.api.metrics().sum("postrider_rate_names") >= 1


def test_stress():
    """When the listener is nearly full, idle clients are disconnected, except trusted ones."""
    b = Box("stress", sink=False)
    listener = {"name": "main", "address": f"127.0.0.1:{b.listen_port}", "max_connections": 8}
    b.overrides = {"ingress": {"threads": 1, "listeners": [listener], "stress": {"share": "50%", "command_timeout": "1s"}}}
    try:
        b.start(("scheduler", "ingress"))
        with b.smtp() as trusted:
            idle = [Smtp(b.address, source=f"127.9.0.{i}", helo=None) for i in range(1, 4)]
            for c in idle:  # without stress they would have five minutes
                r = c.reply()
                assert r == 421 and r.enhanced == "4.4.2", str(r)
                c.close()
            wait_until(lambda: b.log("ingress").events("stress_over"), 30, "stress is over")
            b.log("ingress").wait("stress", listener="main")
            assert trusted.alive()
    finally:
        b.close()


def test_the_example(box):
    """deploy/examples/rates.yaml at a port of this test's."""
    with open(os.path.join(boxes.ROOT, "deploy", "examples", "rates.yaml"), encoding="utf-8") as f:
        ingress = yaml.safe_load(f)["ingress"]
    ingress["listeners"][0]["address"] = f"127.0.0.1:{box.listen_port}"
    box.start(("scheduler", "ingress"), {"ingress": ingress})
    greetings = []
    for _ in range(62):  # 60 at once, and one more each second
        with Smtp(box.address, source="127.9.1.1", helo=None) as c:
            greetings.append(c.greeting.code)
    assert greetings[:40] == [220] * 40, greetings  # what another thread holds in advance is missing for a moment
    wait_until(lambda: refused(box), 30, "one too many")
    with box.smtp() as trusted:
        assert trusted.alive()


def refused(box):
    with Smtp(box.address, source="127.9.1.1", helo=None) as c:
        return c.greeting == 421
