"""The screen: what becomes of strangers before they may speak SMTP, and that who has passed is known. Clients come through the PROXY
protocol, so they can have any address; the DNS lists are the test's own."""
import contextlib
import os
import socket

import pytest

from harness.box import Box
from harness.cli import Cli
from harness.postfix import Postfix
from harness.reload import reload
from harness.smtp import Closed, Smtp, mail
from harness.wait import wait_until

pytestmark = pytest.mark.deadline(240)

OURS = "user@ours.example"
LISTED, GOOD, DENIED, PERMITTED, TRUSTED = "192.0.2.20", "192.0.2.50", "192.0.2.66", "192.0.2.70", "10.1.1.1"
ZONES = """
20.2.0.192.bl.example A 127.0.0.2
50.2.0.192.wl.example A 127.0.5.1
"""


class Screen(Box):
    def __init__(self, name, **settings):
        super().__init__(name)
        self.dns.zone(ZONES)
        listener = {"proxy_networks": ["127.0.0.1/32"], "trusted_networks": ["10.0.0.0/8"]}
        self.start(["scheduler", "ingress"], config={
            "tables": [{"name": "clients", "type": "cidr", "entries": [DENIED + "/32 reject", PERMITTED + "/32 permit"]}],
            "ingress": {
                "own_domains": ["ours.example"],
                "listeners": [{"name": "main", "address": f"127.0.0.1:{self.listen_port}", "screen": True, **listener}],
                "dnsbl": [{"zone": "bl.example"}, {"zone": "wl.example", "lists": "good"}],
                "screen": {"tables": ["clients"], "greet_wait": "1s", **settings},
            }})

    @contextlib.contextmanager
    def long_wait(self):
        """For clients that must not pass because the test is late."""
        reload(self, {"ingress": {"screen": {"greet_wait": "50s"}}}, ["ingress"])
        try:
            yield
        finally:
            reload(self, None, ["ingress"])

    def client(self, address):
        """A connection before the greeting."""
        c = Smtp(("127.0.0.1", self.listen_port), greet=False)
        c.send(f"PROXY TCP4 {address} 127.0.0.1 4711 25\r\n")
        return c

    def meet(self, address):
        """The lines of the greeting, and the reply to a recipient."""
        with self.client(address) as c:
            greeting = c.reply()
            if greeting != 220:
                return greeting, None
            c.ehlo("mx.src.example")
            assert c.cmd("MAIL FROM:<a@src.example>") == 250
            return greeting, c.cmd(f"RCPT TO:<{OURS}>")


@pytest.fixture(scope="module")
def screen():
    b = Screen("screen")
    yield b
    b.close()


def test_stranger_waits_once(screen):
    greeting, rcpt = screen.meet("198.51.100.1")
    assert len(greeting.lines) == 2 and rcpt == 250
    wait_until(lambda: "screen/198.51.100.1 " in Cli(screen).ok("notes", "screen/"), 20, "it is remembered")
    greeting, rcpt = screen.meet("198.51.100.1")
    assert len(greeting.lines) == 1 and rcpt == 250


@pytest.mark.parametrize("client", [PERMITTED, TRUSTED, GOOD])
def test_no_wait(screen, client):
    greeting, rcpt = screen.meet(client)
    assert rcpt == 250
    assert len(greeting.lines) == 1 or client == GOOD


def test_denied(screen):
    assert screen.meet(DENIED)[0] == 521


def test_listed(screen):
    assert screen.meet(LISTED)[1] == 550
    assert screen.meet(LISTED)[1] == 550  # nobody remembers it as good


def test_early_talker(screen):
    for waits in (False, True):
        with screen.long_wait(), screen.client("198.51.100.2") as c:
            if waits:
                assert c.line().startswith("220-")
            c.send("EHLO bot.example\r\nMAIL FROM:<a@src.example>\r\n")
            c.reply()  # the greeting
            assert c.reply() == 250
            assert c.reply() == 250
            assert c.cmd(f"RCPT TO:<{OURS}>") == 550
    screen.log("ingress").wait("screen_failed")


def test_client_leaves(screen):
    for _ in range(3):
        screen.client("198.51.100.3").close()
    with screen.long_wait():
        c = screen.client("198.51.100.3")
        assert c.line().startswith("220-")
        c.reset()
    assert len(screen.meet("198.51.100.3")[0].lines) == 2


def test_few_at_a_time(screen):
    with screen.long_wait():
        crowd = [screen.client("198.51.100.4") for _ in range(12)]
        replies = [c.line()[:4] for c in crowd]
    assert replies.count("421 ") == 2 and replies.count("220-") == 10
    for c in crowd:
        c.close()
    wait_until(lambda: screen.meet("198.51.100.4")[1] == 250, 20, "there is room again")


def test_explain(screen):
    cli = Cli(screen)
    words = ("explain", "--helo", "mx.src.example", "--from", "a@src.example", "--to", OURS, "--client")
    for client, code, text in ((LISTED, 4, "550"), (DENIED, 4, "521"), (PERMITTED, 0, "permit"), (TRUSTED, 0, ""), ("198.51.100.9", 0, "waits")):
        r = cli.run(*words, client)
        assert r.returncode == code and text in r.stdout, r.stdout
    assert "waits" not in cli.ok(*words, GOOD) and "passes at once" in cli.ok(*words, GOOD)


def test_forget_in_another_spelling(screen):
    with Smtp(screen.address, greet=False) as c:
        c.send("PROXY TCP6 2001:db8::a ::1 4711 25\r\n")
        assert c.reply() == 220
    wait_until(lambda: Cli(screen).run("notes", "forget", "screen/2001:DB8:0::A").returncode == 0, 20, "it is forgotten")


def test_many_strangers():
    """With POSTRIDER_STRANGERS=10000 and pytest -s it says what each of them costs."""
    n = int(os.environ.get("POSTRIDER_STRANGERS", "500"))
    b = Box("strangers")
    b.start(["scheduler", "ingress"], config={"ingress": {
        "listeners": [{"name": "main", "address": f"127.0.0.1:{b.listen_port}", "screen": True, "max_connections": 2 * n}],
        "screen": {"greet_wait": "50s", "early_talkers": "drop"}}})
    pid, crowd = b.processes["ingress"].pid, []

    def cost():
        with open(f"/proc/{pid}/stat", encoding="ascii") as f:
            words = f.read().rsplit(")", 1)[1].split()
        return (int(words[11]) + int(words[12])) / os.sysconf("SC_CLK_TCK") * 1e6, int(words[21]) * os.sysconf("SC_PAGE_SIZE") / 1024

    def tell(what, before):
        now = cost()
        print(f"{n} strangers {what}: {(now[0] - before[0]) / n:.0f} us of CPU and {(now[1] - before[1]) / n:.1f} KiB each")
        return now

    try:
        before = cost()
        for i in range(n):  # ten from each address
            crowd.append(socket.create_connection(("127.0.0.1", b.listen_port), 20, (f"127.1.{i // 2500}.{i // 10 % 250 + 1}", 0)))
        assert all(s.recv(100).startswith(b"220-") for s in crowd)
        before = tell("wait", before)
        for s in crowd:
            s.sendall(b"EHLO bot.example\r\n")
        assert all(s.recv(100).startswith(b"521 ") for s in crowd)
        tell("are dropped", before)
    finally:
        for s in crowd:
            s.close()
        b.close()


def test_dialogue():
    b = Screen("dialogue", commands="drop", bare_newlines="enforce", pipelining="enforce", greet_wait="0")
    try:
        assert b.meet("198.51.100.1")[1] == 450
        wait_until(lambda: "screen/198.51.100.1 " in Cli(b).ok("notes", "screen/"), 20, "it is remembered")
        assert b.meet("198.51.100.1")[1] == 250
        with b.client("198.51.100.2") as c:
            assert c.reply() == 220
            c.send("GET / HTTP/1.1\r\nHost: x\r\n\r\n")
            assert c.reply() == 521
            with pytest.raises((Closed, ConnectionError)):
                c.reply()
        for text, replies in (("EHLO x.example\nNOOP\r\n", 1), ("EHLO x.example\r\nNOOP\r\n", 2)):
            with b.client("198.51.100.3") as c:
                assert c.reply() == 220
                c.send(text)
                for _ in range(replies):
                    c.reply()
                c.ehlo("x.example")
                assert c.cmd("MAIL FROM:<a@src.example>") == 250
                assert c.cmd(f"RCPT TO:<{OURS}>") == 550
        assert b.meet("198.51.100.3")[1] == 450
    finally:
        b.close()


def test_postfix_comes_again():
    """A real mail server passes all tests and the greylist by itself."""
    b = Box("comes")
    b.start(["scheduler", "ingress"], config={"ingress": {
        "own_domains": ["ours.example"], "greylist": {"delay": "3s"}, "restrictions": {"rcpt": [{"if": "greylist"}]},
        "listeners": [{"name": "main", "address": f"127.0.0.1:{b.listen_port}", "screen": True, "trusted_networks": []}],
        "screen": {"greet_wait": "1s", "commands": "drop", "bare_newlines": "drop", "pipelining": "drop"}}})
    # If a retry is due before the last attempt has released the queue file, Postfix waits for minutes.
    pf = Postfix(("127.0.0.1", b.listen_port), "", "", "private/auth", extra=(
        "mynetworks = 127.0.0.0/8\nsmtpd_relay_restrictions = permit_mynetworks reject\nsmtpd_sasl_auth_enable = no\n"
        "smtpd_tls_security_level = none\nqueue_run_delay = 1s\nminimal_backoff_time = 4s\nmaximal_backoff_time = 4s\n"))
    try:
        with Smtp((pf.host, pf.port)) as c:
            assert c.cmd("MAIL FROM:<a@src.example>") == 250
            assert c.cmd(f"RCPT TO:<{OURS}>") == 250
            assert c.data(mail("through the screen")) == 250
        wait_until(lambda: "ingress accepted id=" in b.log("ingress").text(), 60, lambda: f"Postfix gets through:\n{pf.log()[-2000:]}")
        text = b.log("ingress").text()
        assert "status=4.3.2" in text and "Greylisted" in text and "screen_failed" not in text
    finally:
        pf.close()
        b.close()
