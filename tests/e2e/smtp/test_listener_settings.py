"""What listeners can do differently: the Received field, checks, filters, client certificates, forms of commands."""

import hashlib
import re
import ssl
import subprocess
from pathlib import Path

import pytest
from harness import tls, users
from harness.box import MX, Box
from harness.content_filter import Filter
from harness.dns import Rule
from harness.ports import free_port
from harness.smtp import Smtp, insecure, mail
from harness.wait import wait_until

NAMED, FORGED, SLOW = "127.0.5.1", "127.0.5.2", "127.0.5.3"


def fingerprint(pem):
    der = subprocess.run(
        ["openssl", "base64", "-d"], input=pem.split(b"-----")[2].lstrip(), capture_output=True, check=True
    ).stdout
    return hashlib.sha256(der).digest().hex(":").upper()


def tables_of(b):
    b.clients = {name: tls.make(b.dir, name) for name in ("friend", "banned", "signed")}
    key = subprocess.check_output(["openssl", "pkey", "-pubout", "-in", b.clients["banned"][1]])
    return [
        {"name": "friends", "entries": [fingerprint(Path(b.clients["friend"][0]).read_bytes()) + " x"]},
        {"name": "banned", "entries": [fingerprint(key) + " REJECT"]},
        {"name": "owners", "type": "pcre", "entries": ["/^sales@/ bob,ann"]},
        {"name": "down", "type": "socketmap", "servers": [f"unix:{b.dir}/none"], "query": "owners"},
        {"name": "users", "type": "pcre", "entries": ["/^(?!nobody)[a-z]+@/ x"]},
        {"name": "hosted", "entries": ["hosted.example x"]},
        {"name": "transports", "entries": ["moved@hosted.example error:5.1.6 Moved"]},
        {"name": "repairs", "type": "regexp", "entries": ["/^RCPT TO:<'(.*)'>/ RCPT TO:<$1>"]},
    ]


@pytest.fixture(scope="module")
def server():
    b = Box("listeners")
    b.dns.zone(
        "1.5.0.127.in-addr.arpa PTR out.far.example\n2.5.0.127.in-addr.arpa PTR out.far.example\n"
        f"out.far.example A {NAMED}"
    )
    b.dns.rules["3.5.0.127.in-addr.arpa"] = Rule(silent=True)
    tables, (certificate, key) = tables_of(b), tls.make(b.dir)
    users.add(b, f"{b.dir}/users", "ann", "secret")
    Path(b.dir, "all").write_text("/^Subject: pills/ REJECT\n")
    Path(b.dir, "own").write_text("/^Received: from [^\\n]*(.*\\(Office\\) with.*)/ REPLACE Received: from hidden$1\n")
    Path(b.dir, "mark").write_text("/^Auto-Submitted:/ PREPEND X-Checked: yes\n")
    listeners = {
        "main": {},
        "few": {"max_connections_per_client": 1, "max_connections_per_trusted_client": 2},
        "bounces": {"kind": "private", "check_bounces": True, "checks": {"header": [f"{b.dir}/mark"]}},
        "users": {"kind": "submission", "received": {"login": True}},
        "broken": {"kind": "submission", "sender_owners": ["down"]},
        "hidden": {"received": {"client": False}, "checks": {"header": []}},
        "checked": {"checks": {"header": [f"{b.dir}/own"]}, "received": {"tls": False}},
        "scanned": {"content_filter": "scan"},
        "back": {"kind": "private", "filtered": True, "xforward_networks": ["127.0.0.1"]},
        "asks": {"tls": {"client_certificate": "ask"}},
        "requires": {"tls": {"client_certificate": "require", "mode": "required", "client_ca": b.clients["signed"][0]}},
        "other": {
            "require_brackets": True,
            "helo_required": False,
            "hostname": "other.test.example",
            "message_size": "100KiB",
            "client_name": "never",
            "reject_unlisted_recipient": False,
        },
    }
    b.ports = {name: free_port() for name in listeners}
    ingress = {
        "listeners": [
            {"name": name, "address": f"127.0.0.1:{b.ports[name]}", **more} for name, more in listeners.items()
        ],
        "certificates": [{"name": "main", "certificate": certificate, "key": key}],
        "auth": {"users": f"{b.dir}/users", "sender_login": "reject", "sender_owners": ["owners"]},
        "own_recipients": ["users"],
        "checks": {"header": [f"{b.dir}/all"]},
        "hosted": {"tables": ["hosted"], "route": "ours.example"},
        "mail_name": "Office",
        "command_filter": "repairs",
        "trusted_certificates": ["friends"],
        "restrictions": {
            "rcpt": [
                {"if": "certificate_table", "table": "banned"},
                {"if": "trusted_certificate", "then": "relay"},
                {"if": "verified_certificate", "then": "relay"},
            ]
        },
    }
    with Filter(b.ports["back"]) as b.filter:
        routes = [
            {"domain": "filter:reports", "via": f"[127.0.0.1]:{b.ports['bounces']}"},
            {"domain": "filter:scan", "via": f"[127.0.0.1]:{b.filter.port}"},
            {"domain": "ours.example", "via": f"[{MX}]:{b.smtp_port}"},
        ]
        b.start(
            config={
                "tables": tables,
                "ingress": ingress,
                "routes": routes,
                "routing": {"recipient_tables": ["transports"]},
            }
        )
        yield b
        b.close()


def connect(b, listener, **kw):
    return Smtp(("127.0.0.1", b.ports[listener]), **kw)


def secure(b, listener, certificate=None):
    context = insecure()
    if certificate:
        context.load_cert_chain(*b.clients[certificate])
    c = connect(b, listener, source=NAMED)
    c.starttls(context)
    c.ehlo()
    return c


def header(b, client, user, content=None):
    with client as c:
        c.message("sales@src.example", f"{user}@ours.example", content or mail())
    return b.sink.one(f"{user}@ours.example").header.decode()


@pytest.mark.parametrize(
    ("user", "listener", "source", "name"),
    [
        ("named", "main", NAMED, "out.far.example"),
        ("forged", "main", FORGED, "unknown"),
        ("slow", "main", SLOW, "unknown"),
        ("never", "other", NAMED, "unknown"),
    ],
)
def test_received_has_the_confirmed_name(server, user, listener, source, name):
    got = header(server, connect(server, listener, source=source), user)
    assert got.startswith(f"Received: from client.example ({name} [{source}])\r\n\tby ")


def test_owners_from_a_table_and_the_login_in_received(server):
    c = secure(server, "users")
    c.expect("AUTH PLAIN " + users.plain("ann", "secret"), 235)
    c.expect("MAIL FROM:<boss@src.example>", 553)
    lines = header(server, c, "login").split("\r\n\t")
    assert lines[1].startswith("(using TLSv1.3 with cipher ")
    assert lines[2] == "(Authenticated sender: ann)"
    assert re.fullmatch(r"by mx.test.example \(Office\) with ESMTPSA id \w+", lines[3])
    with secure(server, "broken") as c:
        c.expect("AUTH PLAIN " + users.plain("ann", "secret"), 235)
        c.expect("MAIL FROM:<sales@src.example>", 451)


def test_checks_of_a_listener_replace_the_general_ones(server):
    def reply(listener):
        with connect(server, listener) as c:
            c.envelope("s@src.example", ["pills@ours.example"])
            return c.data(mail("pills")).code

    assert [reply(listener) for listener in ("main", "hidden", "checked", "back")] == [550, 250, 250, 250]
    assert header(server, secure(server, "checked"), "private").startswith(
        "Received: from hidden\r\n\tby mx.test.example"
    )
    Path(server.dir, "own").write_text("/^Subject: pills/ REJECT\n")
    wait_until(lambda: reply("checked") == 550, 20, "the changed file")


def test_received_without_the_client(server):
    got = header(server, secure(server, "hidden"), "hidden")
    assert got.startswith("Received: by mx.test.example (Office) with ESMTPS id ")
    assert NAMED not in got


def test_a_filter_gets_the_name_and_outside_mail_returns_unchanged(server):
    fields = "From: shop@far.example\r\nTo: customers\r\nX-Campaign: spring\r\n"
    got = header(server, connect(server, "scanned", source=NAMED), "scanned", (fields + "\r\ntext\r\n").encode())
    assert [told["NAME"] for _, told in server.filter.seen] == ["out.far.example"]
    assert got.endswith(fields)
    assert "Message-ID" not in got


@pytest.mark.parametrize(
    ("listener", "certificate", "code"),
    [
        ("asks", "friend", 250),
        ("asks", "banned", 554),
        ("asks", "signed", 550),
        ("asks", None, 550),
        ("main", "friend", 550),
        ("requires", "signed", 250),
    ],
)
def test_relaying_by_certificate(server, listener, certificate, code):
    with secure(server, listener, certificate) as c:
        c.expect("MAIL FROM:<s@src.example>", 250)
        c.expect("RCPT TO:<u@dest.example>", code)


@pytest.mark.parametrize("certificate", [None, "friend"])
def test_a_required_certificate(server, certificate):
    with pytest.raises((ssl.SSLError, ConnectionError)):
        secure(server, "requires", certificate)


def test_names_without_a_domain_and_our_own_address(server):
    with connect(server, "main") as c:
        c.message("root", ["admin", "literal@[127.0.0.1]", "'quoted@ours.example'"], mail())
    got = server.sink.one("admin@ours.example")
    assert got.sender == "root@ours.example"
    assert sorted(got.rcpts) == ["admin@ours.example", "literal@ours.example", "quoted@ours.example"]
    with connect(server, "main", source=NAMED) as c:
        c.expect("MAIL FROM:<root>", 553)
        c.expect("MAIL FROM:<>", 250)
        c.expect("RCPT TO:<admin>", 553)
        c.expect("RCPT TO:<nobody@ours.example>", 550)


def test_a_listener_with_other_settings(server):
    with connect(server, "other", helo=None) as c:
        assert c.greeting.text.startswith("other.test.example ")
        c.expect("MAIL FROM:s@src.example", 501)
        c.expect("MAIL FROM: <s@src.example>", 250)
        c.expect("RCPT TO: <nobody@ours.example>", 250)
        assert c.data(mail()) == 250
        c.ehlo()
        c.expect("MAIL FROM:<s@src.example> SIZE=200000", 552)
    assert server.sink.one("nobody@ours.example").header.startswith(b"Received: from unknown (")


def test_trusted_clients_have_their_own_connection_limit(server):
    clients = [connect(server, "few", source=source, helo=None) for source in [NAMED] * 2 + ["127.0.0.1"] * 3]
    assert [c.greeting.code for c in clients] == [220, 421, 220, 220, 421]
    for c in clients:
        c.close()


def test_bounces_pass_the_checks_of_their_listener(server):
    with connect(server, "main") as c:
        c.message("returned@src.example", "u@none.example", mail())
    assert b"X-Checked: yes" in server.sink.one("returned@src.example").header


def test_an_error_transport_refuses_a_hosted_recipient(server):
    with connect(server, "main", source=NAMED) as c:
        c.envelope("s@src.example", ["here@hosted.example"])
        assert c.expect("RCPT TO:<moved@hosted.example>", 550).enhanced == "5.1.6"


def test_soft_bounce():
    b = Box("soft-bounce")
    try:
        refusals = ["550 5.1.1 Not yet"]
        b.sink.rules["rcpt"] = lambda *_: refusals.pop() if refusals else None
        b.start(config={"soft_bounce": True, "queue": {"retry": ["1s"]}})
        with b.smtp(source=NAMED) as c:
            c.expect("MAIL FROM:<>", 250)
            assert c.expect("RCPT TO:<u@dest.example>", 450).enhanced == "4.7.1"
        b.submit("late@dest.example")
        b.sink.one("late@dest.example")
        assert not refusals
        assert not b.sink.all("sender@src.example")
    finally:
        b.close()
