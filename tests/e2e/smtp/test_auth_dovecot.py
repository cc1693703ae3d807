"""Users of Dovecot, asked over its auth-client socket (Postfix: smtpd_sasl_type=dovecot)."""
import os
import socket
import subprocess
import threading

import pytest

from harness import tls
from harness.box import Background, Box
from harness.dovecot import Dovecot
from harness.ports import free_port
from harness.smtp import Smtp, mail
from harness.users import b64, plain
from harness.wait import wait_until

pytestmark = pytest.mark.shares_queue

USERS = {"alice@src.example": "seven dwarfs", "bob": "x"}
ALICE, SECRET = "alice@src.example", USERS["alice@src.example"]


@pytest.fixture(scope="module")
def dovecot(request):
    d = Dovecot(USERS, port=free_port())
    yield d
    d.close()


def config(b, at, **auth):
    cert, key = tls.make(b.dir)
    return {"ingress": {"listeners": [
        {"name": "main", "address": f"127.0.0.1:{b.listen_port}", "kind": "submission", "tls": {"certificate": cert, "key": key}}],
        "auth": {"dovecot": at, "failures_per_network": "unlimited", "failure_delay": "0s", **auth}}}


@pytest.fixture(scope="module")
def served(request, dovecot):
    b = Box("dovecot")
    b.start(config=config(b, "unix:" + dovecot.path))
    yield b
    text = "".join(b.log(role).text() for role in b.processes)
    b.close()
    for secret in (SECRET, b64(SECRET), plain(ALICE, SECRET)):
        assert secret not in text


def session(b):
    c = b.smtp()
    c.starttls()
    c.ehlo()
    return c


def test_mechanisms_are_those_of_both(served):
    with session(served) as c:
        assert c.extensions["AUTH"] == ["PLAIN", "LOGIN", "SCRAM-SHA-256"]


def test_plain_and_login(served, fresh):
    with session(served) as c:
        assert c.cmd("AUTH PLAIN " + plain(ALICE, "wrong")) == 535
        c.expect("AUTH PLAIN " + plain(ALICE, SECRET), 235)
        c.message(ALICE, fresh, mail())
    served.sink.one(fresh)
    with session(served) as c:
        c.expect("AUTH LOGIN", 334)
        c.expect(b64("bob"), 334)
        c.expect(b64("x"), 235)
    with session(served) as c:
        c.expect("AUTH PLAIN", 334)
        assert c.cmd("*") == 501
        assert c.cmd("AUTH PLAIN " + plain("nobody", "x")) == 535
        c.expect("AUTH PLAIN " + plain("bob", "x"), 235)


def test_scram(served, fresh):
    """The server's final message comes with Dovecot's OK, and the client must get it before the 235."""
    r = subprocess.run(
        ["msmtp", "--host=127.0.0.1", f"--port={served.listen_port}", "--auth=scram-sha-256", f"--user={ALICE}",
         f"--passwordeval=echo '{SECRET}'", "--tls=on", "--tls-starttls=on", "--tls-certcheck=off", f"--from={ALICE}",
         "--file=/dev/null", fresh], input=mail(), capture_output=True, timeout=60, check=False)
    assert r.returncode == 0, r.stderr
    served.sink.one(fresh)


def test_many_at_once(served):
    """Several logins at once over one connection to Dovecot: each gets its own answer."""
    def one(i):
        good = i % 3 != 0
        with session(served) as c:
            return c.cmd("AUTH PLAIN " + plain("bob", "x" if good else f"y{i}")).code == (235 if good else 535)

    jobs = [Background(one, i) for i in range(30)]
    assert all(j.result() for j in jobs)


def test_dovecot_goes_and_comes_back(served, dovecot):
    with session(served) as waiting:
        waiting.expect("AUTH LOGIN", 334)
        dovecot.stop()
        wait_until(lambda: served.log("ingress").events("auth_server_down"), 20, "noticed")
        assert waiting.cmd(b64("bob")) == 454  # the process that handled this login has ended
    done = Background(lambda: session(served).cmd("AUTH PLAIN " + plain("bob", "x")))
    dovecot.start()
    # What came meanwhile waits for the connection, or is told to come again.
    assert done.result().code in (235, 454)

    def works():
        with session(served) as c:
            return c.cmd("AUTH PLAIN " + plain("bob", "x")) == 235

    wait_until(works, 30, "AUTH again")


def test_over_tcp(box, dovecot):
    box.start(config=config(box, f"127.0.0.1:{dovecot.port}"))
    with session(box) as c:
        c.expect("AUTH PLAIN " + plain(ALICE, SECRET), 235)


class Fake:
    """Speaks Dovecot's protocol as the test wants: answers(line) returns the bytes to send, or None for no answer."""

    GREETING = b"VERSION\t1\t2\nMECH\tPLAIN\tplaintext\nSPID\t1\nCUID\t1\nCOOKIE\t00\nDONE\n"

    def __init__(self, path, answers, greeting=GREETING):
        self.path, self.answers, self.greeting = path, answers, greeting
        self.lines, self.connections = [], 0
        self.listener = socket.socket(socket.AF_UNIX)
        self.listener.bind(path)
        os.chmod(path, 0o666)
        self.listener.listen(16)
        threading.Thread(target=self.run, daemon=True).start()

    def run(self):
        while True:
            try:
                s, _ = self.listener.accept()
            except OSError:
                return
            self.connections += 1
            threading.Thread(target=self.serve, args=(s,), daemon=True).start()

    def serve(self, s):
        try:
            s.sendall(self.greeting)
            for line in s.makefile("rb"):
                self.lines.append(line)
                out = self.answers(line.rstrip(b"\n").split(b"\t")) if line.startswith((b"AUTH", b"CONT")) else None
                if out:
                    s.sendall(out)
        except OSError:
            pass

    def close(self):
        self.listener.close()


def ok(words):
    return b"OK\t" + words[1] + b"\tuser=bob\n"


@pytest.mark.parametrize("name,answers,greeting,code", [
    ("silent", lambda w: None, Fake.GREETING, 454),
    ("temporary", lambda w: b"FAIL\t" + w[1] + b"\tuser=bob\tcode=temp_fail\n", Fake.GREETING, 454),
    ("nameless", lambda w: b"OK\t" + w[1] + b"\n", Fake.GREETING, 454),
    ("garbage", lambda w: b"OK\tx\n", Fake.GREETING, 454),
    ("endless", lambda w: b"O" * 20000, Fake.GREETING, 454),
    ("other-version", ok, b"VERSION\t9\t0\nMECH\tPLAIN\nDONE\n", 454),
    ("mute", ok, b"", 454),
    ("control-bytes", lambda w: b"OK\t" + w[1] + b"\tuser=b\x01nob\n", Fake.GREETING, 454),
    ("wrong-id", lambda w: b"OK\t%d\tuser=evil\nFAIL\t%s\n" % (int(w[1]) + 1, w[1]), Fake.GREETING, 535),
    ("proper", ok, Fake.GREETING, 235),
])
def test_servers_that_misbehave(box, name, answers, greeting, code):
    path = os.path.join(box.open_dir, "fake")
    fake = Fake(path, answers, greeting)
    box.start(config=config(box, "unix:" + path, timeout="2s"))
    with session(box) as c:
        assert c.cmd("AUTH PLAIN " + plain("bob", "x")).code == code, name
        assert c.cmd("MAIL FROM:<s@src.example>").code == (250 if code == 235 else 530)
    if code == 235:
        request = next(line for line in fake.lines if line.startswith(b"AUTH"))
        for part in (b"\tPLAIN\t", b"service=smtp", b"secured", b"rip=127.0.0.1", b"lip=127.0.0.1"):
            assert part in request, request
    fake.close()
