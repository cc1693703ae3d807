"""SCRAM-SHA-256-PLUS: the exchange is bound to the TLS connection it runs in (RFC 5802 6, RFC 9266)."""
import base64
import hashlib
import hmac
import os

import pytest
from OpenSSL import SSL

from harness import tls
from harness.box import Box
from harness.smtp import Smtp
from harness.users import add, b64

SECRET = b"bound to this"


class Session(Smtp):
    """After STARTTLS the socket belongs to pyOpenSSL, which can compute the channel binding."""

    def starttls(self, context=None):
        self.expect("STARTTLS", 220)
        raw = self.sock
        raw.settimeout(None)
        self.sock = SSL.Connection(SSL.Context(SSL.TLS_CLIENT_METHOD), raw)
        self.sock.set_connect_state()
        self.sock.do_handshake()

    def binding(self):
        return self.sock.export_keying_material(b"EXPORTER-Channel-Binding", 32, b"")


@pytest.fixture(scope="module")
def server(request):
    b = Box("plus")
    cert, key = tls.make(b.dir)
    users = os.path.join(b.dir, "users")
    add(b, users, "alice", SECRET.decode())
    b.start(config={"ingress": {
        "listeners": [{"name": "main", "kind": "submission", "address": f"127.0.0.1:{b.listen_port}",
                       "tls": {"certificate": cert, "key": key}}],
        "auth": {"users": users, "failure_delay": "0s", "mechanisms": ["SCRAM-SHA-256", "SCRAM-SHA-256-PLUS"],
                 "failures_per_network": "unlimited"}}})
    yield b
    b.close()


def scram(c, mechanism, gs2, binding):
    """The client's side; returns the last reply."""
    bare = b"n=alice,r=" + base64.b64encode(os.urandom(18))
    r = c.cmd(f"AUTH {mechanism} " + b64(gs2 + bare))
    if r != 334:
        return r
    first = base64.b64decode(r.lines[0])
    nonce, salt, iterations = (part[2:] for part in first.split(b",")[:3])
    salted = hashlib.pbkdf2_hmac("sha256", SECRET, base64.b64decode(salt), int(iterations))
    client = hmac.digest(salted, b"Client Key", "sha256")
    final = b"c=" + base64.b64encode(gs2 + binding) + b",r=" + nonce
    message = b",".join((bare, first, final))
    signature = hmac.digest(hashlib.sha256(client).digest(), message, "sha256")
    proof = bytes(a ^ b for a, b in zip(client, signature))
    r = c.cmd(b64(final + b",p=" + base64.b64encode(proof)))
    if r != 334:
        return r
    ours = hmac.digest(hmac.digest(salted, b"Server Key", "sha256"), message, "sha256")
    assert base64.b64decode(r.lines[0]) == b"v=" + base64.b64encode(ours)  # the server knows the password's keys
    return c.cmd("")


P = b"p=tls-exporter,,"


def session(b):
    c = Session(b.address)
    c.starttls()
    c.ehlo()
    return c


def test_bound(server):
    with session(server) as c:
        assert c.extensions["AUTH"] == ["SCRAM-SHA-256", "SCRAM-SHA-256-PLUS"]
        assert scram(c, "SCRAM-SHA-256-PLUS", P, c.binding()) == 235


def test_of_another_connection(server):
    """An attacker in the middle has two TLS connections with different channel bindings, so the login fails."""
    with session(server) as other, session(server) as c:
        assert scram(c, "SCRAM-SHA-256-PLUS", P, other.binding()) == 535


def test_not_bound(server):
    with session(server) as c:
        assert scram(c, "SCRAM-SHA-256", b"n,,", b"") == 235
    with session(server) as c:
        # A client that can bind and was told that we cannot: somebody has changed what EHLO said.
        assert scram(c, "SCRAM-SHA-256", b"y,,", b"") == 535
