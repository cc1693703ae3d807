"""A provider with a quota that it does not announce: the trial sink in the manner of one, which counts what it sees."""
import contextlib
import itertools
import json
import os
import threading

import pytest

from harness.box import Background, Process, program
from harness.cli import Cli
from harness.wait import wait_until

CONFIG = {"queue": {"retry": ["1s"], "retry_jitter": "0%", "delay_warning": "0s"},
          "delivery": {"ipv6": False},
          "limits": [{"destination": "mx:*", "connections": 10}],
          "replies": [{"name": "domain-rate", "match": "your DKIM domain", "about": "sender", "then": "wait", "for": "2s",
                       "sample": "421 4.7.28 too much from your DKIM domain"},
                      {"name": "gmail-rate", "match": r"^421 4\.7\.28 ", "about": "source", "then": "wait", "for": "2s", "sample": "421 4.7.28 too much"}]}


class Provider:
    def __init__(self, box, manner):
        self.cli, self.host, self.socket = Cli(box), box.host(), os.path.join(box.dir, "provider.http")
        self.process = Process("provider", [program("postrider"), "sink", "run", "--listen", f"{self.host}:{box.smtp_port}",
                                            "--http", self.socket, "--behave", manner], box.dir)
        self.process.start()
        wait_until(lambda: self.counts()["manner"] == manner, 30, self.process.log.tail)

    def counts(self):
        r = self.cli.run("sink", "behave", "--http", self.socket, "-o", "json")
        assert r.returncode == 0, r.stderr
        return json.loads(r.stdout)

    def messages(self):
        """The oldest first."""
        return self.cli.json("sink", "list", "--http", self.socket, "--limit", "1000")["messages"][::-1]


@contextlib.contextmanager
def at_once(box, mails):
    """All of them wait until the block has run, so that a slow machine exceeds a quota as well. mails: (sender, recipient, content)."""
    cli = Cli(box)
    cli.ok("dest", "suspend", "*")
    with box.smtp() as c:
        for mail in mails:
            c.message(*mail)
    yield
    cli.ok("dest", "resume", "*")


@pytest.fixture
def gmail(box):
    box.start(config=CONFIG)
    p = Provider(box, "gmail")
    yield p
    assert p.process.stop() == 0


def test_quota_of_a_provider(box, gmail):
    """Beyond it comes silence, for all domains that are hosted there, and mail to others flows on. Then the rest arrives."""
    for i in range(5):
        box.dns.mx(f"company{i}.example", (10, "mx.big.example", gmail.host))
    over = threading.Event()

    def send_others():
        with box.smtp() as c:
            for i in itertools.takewhile(lambda _: not over.is_set(), itertools.count()):
                c.message("s@src.example", f"u{i}@dest.example", b"Subject: x\r\n\r\nx\r\n")
                box.sink.one(f"u{i}@dest.example")

    with at_once(box, [("s@src.example", f"u{i}@company{i % 5}.example", b"Subject: x\r\n\r\nx\r\n") for i in range(150)]):
        others = Background(send_others)
    wait_until(lambda: len(gmail.messages()) == 150, 60, "all delivered")
    over.set()
    others.result()
    n, times = gmail.counts(), [m["received_ms"] / 1000 for m in gmail.messages()]
    assert n["early"] <= 1, n
    assert len({m["recipients"][0] for m in gmail.messages()}) == 150 and not box.sink.all("s@src.example")
    _, begin, end = max((b - a, a, b) for a, b in zip(times, times[1:]))
    assert end - begin >= 1.9
    assert any(begin < t.ended < end for t in box.sink.all()), "other mail waited too"


def signed(domain):
    return (f"DKIM-Signature: v=1; a=rsa-sha256; c=relaxed/relaxed; s=k; d={domain}; h=from; bh=eA==; b=eA==\r\n"
            f"From: a@{domain}\r\nSubject: x\r\n\r\nx\r\n").encode()


def test_quota_of_a_customer(box, gmail):
    """The provider refuses more mail that one domain has signed. That domain waits, and the others' mail does not."""
    box.dns.mx("big.example", (10, "mx.big.example", gmail.host))
    with at_once(box, [(f"s@{d}.example", f"{d}{i}@big.example", signed(f"{d}.example")) for i in range(75) for d in ("busy", *["calm"] * (i % 5 == 0))]):
        pass
    wait_until(lambda: len({m["recipients"][0] for m in gmail.messages()}) == 90, 60, "all delivered")
    n, came = gmail.counts(), [m["recipients"][0] for m in gmail.messages()]
    assert n["refusals"] >= 1 and n["early"] <= 1, n
    assert max(i for i, to in enumerate(came) if to.startswith("calm")) < max(i for i, to in enumerate(came) if to.startswith("busy"))
    assert {s["about"] for s in box.log("scheduler").wait("silence")} == {"sender"}
