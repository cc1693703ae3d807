"""Transports with their own options, logins by sender, ciphers and versions of TLS, and neighbours by host name."""

import base64
import json
import os
import shutil
import ssl
import subprocess
from pathlib import Path

import pytest
import yaml

from harness import tls
from harness.box import Box
from harness.cli import Cli
from harness.dovecot import Dovecot
from harness.init_settings import BULK, NO_RETURN_PATHS_FOR_BULK
from harness.manual import block
from harness.ports import free_port
from harness.postfix import Postfix
from harness.sink import Hang, Slow
from harness.smtp import Smtp, insecure, mail
from harness.wait import wait_until

AES128, AES256, CHACHA = (f"ECDHE-ECDSA-{c}" for c in ("AES128-GCM-SHA256", "AES256-GCM-SHA384", "CHACHA20-POLY1305"))
CONFIG = """
ingress:
  auth: {dovecot: "localhost:%(auth)s"}
  listeners:
    - {name: main, address: "127.0.0.1:%(main)s"}
    - name: tuned
      address: "127.0.0.1:%(tuned)s"
      auth: optional
      tls: {certificate: %(cert)s, key: %(key)s, max_version: TLSv1.2, ciphers: "AES256+AESGCM:CHACHA20", cipher_order: client,
            curves: prime256v1, tickets: false, client_ca_dir: %(dir)s/ca}
queue: {retry: [1h]}
rewrite: {recipient_delimiter: +}
delivery:
  host_lookup: native
  tls_max_version: TLSv1.2
  tls_ciphers: AES128+AESGCM
  tls_mandatory_ciphers: AES256+AESGCM
  tls_ca_dir: %(dir)s/ca
  tls_certificate: %(cert)s
  tls_key: %(key)s
  tls_table: policies
  credentials_table: logins
  credentials_by_sender: true
  credentials_tls: required
  credentials_mechanisms: [LOGIN]
routing: {recipient_tables: [transport], socket_directory: %(dir)s}
tables:
  - name: transport
    entries: ["own@dest.example own:", "hop@dest.example own:[127.0.0.2]:%(mx)s", "slow@dest.example slow:", "hang@dest.example slow:",
              "slow@hop.example slow:[127.0.0.2]:%(mx)s", "strict@dest.example strict:", "six@dest.example six:",
              "store@dest.example store:unix:private/lmtp", "strict@tls.example strict:",
              "new@tls.example new:", "chacha@tls.example chacha:", "box@dest.example lmtp:unix:private/lmtp",
              "wrapped.example wrapped:[localhost]:%(wrapped)s"]
  - {name: policies, entries: ["table.example encrypt protocols=!SSLv3:!TLSv1.2 ciphers=high exclude=MD5"]}
  - {name: senders, entries: ["ann@one.example ann:secret-a", "@one.example bob:secret-b", "bad@one.example ann:mistaken"]}
  - {name: hosts, entries: ["localhost all:secret-c"]}
  - {name: logins, type: first, tables: [senders, hosts]}
  - {name: other, type: static, entries: ["eve:secret-e"]}
routes:
  - {domain: "transport:own", via: mx, ehlo: own.test.example, pool: own, auth: false, checks: {header: ["regexp:%(dir)s/checks"]}}
  - {domain: "transport:slow", via: mx}
  - {domain: "transport:six", via: mx, ip_version: ipv6}
  - {domain: "transport:strict", via: mx, tls: {mode: verified}, fallback: ["[127.0.0.2]:%(mx)s"]}
  - {domain: "transport:new", via: mx, tls: {min_version: TLSv1.3}}
  - {domain: "transport:chacha", via: mx, tls: {ciphers: CHACHA20}}
  - {domain: "transport:wrapped", via: mx, tls: {implicit: true}, credentials_table: other}
  - {domain: "transport:store", via: "lmtp:unix:%(dir)s/other", ehlo: store.test.example}
  - {domain: "transport:narrow", via: "lmtp:[localhost]:%(lmtp)s", senders: [narrow.example],
     recipient_domains: [Relayed.example, .b.example], prepend: {return_path: true, original_to: true, delivered_to: true}}
  - {domain: "transport:sure", via: mx, senders: [sure@dest.example], tls: {mode: required}, status_filter: ["%(dir)s/statuses"]}
  - {domain: relayed.example, via: "[localhost]:%(relay)s"}
  - {domain: clear.example, via: "[localhost]:%(clear)s"}
  - {domain: named.example, via: "lmtp:[localhost]:%(lmtp)s"}
sources: [{name: own, ipv4: 127.0.0.77}]
pools: [{name: own, sources: [own]}]
limits: [{destination: "transport:slow", connections: 1, timeouts: {command: 3s}}]
"""  # noqa: E501


@pytest.fixture(scope="module")
def b(request):
    b = Box(request.module.__name__, NO_RETURN_PATHS_FOR_BULK)
    os.chmod(b.dir, 0o755)
    cert, key = b.identity = tls.make(b.dir, "mx.tls.example")
    for folder in "ca", "private":
        os.mkdir(f"{b.dir}/{folder}")
    shutil.copy(cert, f"{b.dir}/ca")
    subprocess.run(["openssl", "rehash", f"{b.dir}/ca"], check=True)
    Path(b.dir, "checks").write_text("/^X-Inside\\>/ IGNORE\n")
    Path(b.dir, "statuses").write_text(block("routes.md", "TLS is required"))
    context = tls.server_context(cert, key)
    context.load_verify_locations(cert)
    context.verify_mode = ssl.CERT_REQUIRED
    b.dns.zone(f"mx.tls.example A {b.new_sink(host=b.host(), tls=context).host}")
    for domain in "tls.example", "table.example":
        b.dns.zone(f"{domain} MX 10 mx.tls.example")
    b.mailboxes = b.new_sink(path=f"{b.dir}/private/lmtp", lmtp=True)
    b.named = b.new_sink(host="127.0.0.1", port=free_port(), lmtp=True)
    auth, b.tuned = free_port(), free_port()
    users = Dovecot({"ann": "secret-a", "bob": "secret-b", "all": "secret-c", "eve": "secret-e"}, port=auth)
    request.addfinalizer(users.close)
    relay = Postfix(("127.0.0.2", b.smtp_port), cert, key, users.path, extra="smtpd_sasl_authenticated_header = yes")
    request.addfinalizer(relay.close)
    request.addfinalizer(b.close)
    b.relay = relay
    b.start(
        config=yaml.safe_load(
            CONFIG
            % {
                "dir": b.dir,
                "cert": cert,
                "key": key,
                "main": b.listen_port,
                "tuned": b.tuned,
                "auth": auth,
                "mx": b.smtp_port,
                "relay": relay.port,
                "wrapped": relay.tls_port,
                "clear": relay.plain_port,
                "lmtp": b.named.port,
            }
        )
    )
    return b


def attempt(b, rcpt, **kw):
    return b.log("deliverer").wait("delivery", id=b.submit(rcpt, **kw), timeout=60)[0]


def test_name_address_and_checks(b):
    b.submit(
        [f"{u}@dest.example" for u in ("own", "hop", "plain")],
        content=mail(extra="X-Inside: 1\r\n"),
        sender="ann@one.example",
    )
    for user, own in ("own", True), ("hop", True), ("plain", False):
        t = b.sink.one(f"{user}@dest.example")
        assert [
            t.session.helo == "own.test.example",
            t.session.peer[0] == "127.0.0.77",
            b"X-Inside" not in t.content,
        ] == [own] * 3, user


@pytest.mark.parametrize("lines", [1, 30000])
def test_a_transport_for_some_domains_prepends_fields_for_each_recipient(b, lines):
    *taken, other = [
        f"{user}{lines}@{domain}.example" for user, domain in zip("wxyz", ("relayed", "relayed", "a.b", "dest"))
    ]
    body = ("x" * 70 + "\r\n") * lines
    b.submit([*taken, other], mail(body=body, extra=BULK), sender="ann@narrow.example")
    for rcpt in taken:
        t = b.named.one(rcpt)
        assert t.content.decode().startswith(
            f"Return-Path: <ann@narrow.example>\r\nX-Original-To: {rcpt}\r\nDelivered-To: {rcpt}\r\nDKIM-Signature:")
        assert t.body == body.encode()
    assert b"Delivered-To" not in b.sink.one(other).content
    for sender, rcpt, takes in ("narrow", taken[0], True), ("narrow", other, False), ("one", taken[0], False):
        assert (
            "transport:narrow" in str(Cli(b).json("explain", "--from", f"ann@{sender}.example", "--to", rcpt))
        ) == takes


def test_a_status_filter_bounces_only_the_mail_of_its_transport(b, fresh):
    for n in range(8):
        b.submit(f"sure{n}@dest.example", sender="sure@dest.example")
    for t in b.sink.wait("sure@dest.example", n=8, timeout=90):
        assert b"Status: 5.7.4" in t.content and b"cannot receive encrypted mail" in b" ".join(t.content.split())
    b.submit(fresh)
    b.sink.one(fresh)


@pytest.mark.parametrize("user, words", [("strict", "TLS is required"), ("six", "IPv")])
def test_failure_stays_with_the_transport(b, user, words, fresh):
    for _ in range(6):
        line = attempt(b, f"{user}@dest.example")
        assert line["status"] == "deferred" and words in str(line)
    assert attempt(b, fresh)["status"] == "delivered"


def test_limits(b, fresh):
    name = "dest.example transport:slow"
    b.sink.rules["rcpt"] = lambda _, to: {"slow@dest.example": Slow(0.1), "hang@dest.example": Hang()}.get(to)
    Cli(b).ok("dest", "suspend", name)
    for _ in range(5):
        b.submit("slow@dest.example")
    assert attempt(b, fresh)["status"] == "delivered" and not b.sink.all("slow@dest.example")
    assert name in Cli(b).ok("dest", "show", name)
    Cli(b).ok("dest", "resume", name)
    got = b.sink.wait("slow@dest.example", 5)
    assert all(got[i].dot <= got[i + 1].started for i in range(4))
    assert attempt(b, "hang@dest.example")["status"] == "deferred"
    assert attempt(b, "slow@hop.example")["dest"] == f"[127.0.0.2]:{b.smtp_port} transport:slow"


@pytest.mark.parametrize("rcpt, wanted", [
    ("any@tls.example", {"tls": "TLSv1.2", "cipher": AES128}),
    ("strict@tls.example", {"cert": "verified", "cipher": AES256}),
    ("chacha@tls.example", {"cipher": CHACHA}),
    ("new@tls.example", {"tls": "TLSv1.3"}),
    ("any@table.example", {"tls": "TLSv1.3"})])
def test_client_tls(b, rcpt, wanted):
    """The server demands our certificate."""
    line = attempt(b, rcpt)
    assert line["status"] == "delivered" and {k: line[k] for k in wanted} == wanted


def test_listener_tls_and_dovecot_by_name(b, fresh):
    context = insecure()
    context.load_cert_chain(*b.identity)
    context.set_ciphers(f"{AES128}:{CHACHA}:{AES256}")
    with Smtp(("127.0.0.1", b.tuned)) as c:
        c.starttls(context)
        c.ehlo()
        assert c.sock.cipher()[:2] == (CHACHA, "TLSv1.2") and not c.sock.session.has_ticket
        c.expect(b"AUTH PLAIN " + base64.b64encode(b"\0ann\0secret-a"), 235)
        c.message("ann@src.example", fresh, mail())
    header = b.sink.one(fresh).header
    assert b"verified" in header and b"not verified" not in header
    command = ["openssl", "s_client", "-brief", "-starttls", "smtp", "-connect", f"127.0.0.1:{b.tuned}"]
    assert b"prime256v1" in subprocess.run(command, input=b"", capture_output=True, check=False).stderr


def test_logins_by_sender(b):
    logins = {"ann+x@one.example": "ann", "carl@one.example": "bob", "ann@two.example": "all", "": "all"}
    for i, sender in enumerate([*logins] * 2):
        b.submit(f"{i}@relayed.example", sender=sender)
    for i, login in enumerate([*logins.values()] * 2):
        assert f"Authenticated sender: {login})".encode() in b.sink.one(f"{i}@relayed.example", timeout=60).header
    wait_until(lambda: "sasl_method=LOGIN, sasl_username=bob" in b.relay.log())
    b.submit("a@wrapped.example")
    assert b"Authenticated sender: eve)" in b.sink.one("a@wrapped.example").header
    assert attempt(b, "a@clear.example")["status"] == "deferred"
    assert attempt(b, "bad@relayed.example", sender="bad@one.example")["status"] == "deferred"
    assert attempt(b, "good@relayed.example", sender="ann@one.example")["status"] == "delivered"
    assert Cli(b).ok("config", "diff") == ""
    assert "secret-" not in Cli(b).ok("config", "show") + b.log("deliverer").text()


def test_mailbox_servers(b):
    b.submit(["box@dest.example", "a@named.example", "store@dest.example"])
    assert b.mailboxes.one("store@dest.example").session.helo == "store.test.example"
    b.mailboxes.one("box@dest.example")
    b.named.one("a@named.example")


def test_explain(b):
    assert "verified, by tls.mode of the route" in Cli(b).ok("explain", "--to", "strict@tls.example")
    assert "required, because there is a login" in Cli(b).ok("explain", "--to", "a@relayed.example")


def test_mistakes(b, tmp_path):
    for text, words in (
        ("delivery: {tls_ciphers: aNULL, tls_curves: round}", ["no usable cipher", "curve is unknown"]),
        ("routes: [{domain: a.example, via: mx, credentials_table: x, tls: {mode: dane, key: /k}}]",
         ['no table "x"', "DNSSEC", "a key without"]),
        ("ingress: {policy_services: [{name: p}]}", ["an address or a command"])):
        (tmp_path / "c.yaml").write_text(text)
        r = Cli(b).run("config", "check", "-c", f"{tmp_path}/c.yaml", config=False)
        assert r.returncode == 1 and all(w in r.stdout for w in words), r.stdout


def test_status_filters_are_checked_and_read_again(box):
    file = Path(box.dir, "statuses")
    file.write_text("\ufeff/(/ 5.0.0 broken\r\n/other/ 2.0.0 sent\r\n/^4.(2).2/ $1.0.0 sent\r\n")
    box.sink.rules["rcpt"] = lambda _, to: "450 4.2.2 full" if to.startswith("full") else None
    box.start(config={"delivery": {"status_filter": [str(file)]}, "queue": {"retry": ["1s"]}})
    box.submit("full@dest.example")
    wait_until(lambda: box.messages(state="scheduled"))
    said = json.loads(Cli(box).run("config", "check", "--offline", "-o", "json").stdout)["messages"]
    assert [m["line"] for m in said if m["file"] == str(file)] == [1, 2]
    file.write_text("/^4(.2.2 .*)/ 5$1\n")
    bounce = box.sink.one("sender@src.example", timeout=90).content
    assert b"Status: 5.2.2" in bounce and b"450 4.2.2 full" in bounce


def test_a_slow_status_filter_is_skipped_and_logged(box):
    file = Path(box.dir, "statuses")
    file.write_text("/(x+x+)+$/ 5.0.0 never\n/^4(.2.2 .*)/ 5$1\n")
    box.sink.rules["rcpt"] = lambda _, to: "450 4.2.2 " + "x" * 60 if to.startswith("full") else None
    box.start(config={"delivery": {"status_filter": [str(file)]}})
    box.submit("full@dest.example")
    assert b"Status: 5.2.2" in box.sink.one("sender@src.example").content
    box.log("deliverer").wait("status_filter_slow", file=file, line=1)


def test_recipient_domains_apply_to_requeued_mail_and_bounces(box):
    relay = box.new_sink(
        host=box.host(), rules={"rcpt": lambda _, to: "550 5.1.1 unknown" if to.startswith("gone") else None}
    )
    box.start(
        config={
            "routes": [
                {
                    "domain": "transport:some",
                    "via": f"[{relay.host}]:{relay.port}",
                    "senders": ["src.example", "<>"],
                    "recipient_domains": ["a.example", "src.example"],
                }
            ]
        }
    )
    Cli(box).json("dest", "suspend", f"[{relay.host}]:{relay.port}")
    Cli(box).json("msg", "requeue", box.submit("gone@a.example"))
    Cli(box).json("dest", "resume", f"[{relay.host}]:{relay.port}")
    assert b"550 5.1.1 unknown" in relay.one("sender@src.example").content
