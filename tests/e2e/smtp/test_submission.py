"""Submission: the requirements of each kind of listener, AUTH with common clients, and the permissions of a login."""
import base64
import os
import re
import smtplib
import ssl
import subprocess

import pytest
import yaml

from harness import barrier, tls
from harness.box import ROOT, Box
from harness.ports import free_port
from harness.postfix import Postfix
from harness.smtp import Closed, Smtp, insecure, mail
from harness.users import add, b64, passwd, plain
from harness.wait import wait_until

ALICE, BOB, SECRET = "alice@src.example", "bob", "correct horse battery staple"


def listeners(b, files):
    return [
        {"name": "main", "address": f"127.0.0.1:{b.listen_port}", "tls": files},
        {"name": "sub", "kind": "submission", "address": f"127.0.0.1:{b.sub}", "tls": files},
        {"name": "subs", "kind": "submissions", "address": f"127.0.0.1:{b.subs}", "tls": files},
        {"name": "clear", "address": f"127.0.0.1:{b.clear}", "tls": files, "auth": "optional", "auth_in_clear": True,
         "trusted_networks": []},
        {"name": "private", "kind": "private", "address": f"127.0.0.1:{b.private}", "trusted_networks": ["127.0.0.7/32"]},
    ]


@pytest.fixture(scope="module")
def subm(request):
    b = Box("submission")
    cert, key = tls.make(b.dir)
    b.sub, b.subs, b.clear, b.private = free_port(), free_port(), free_port(), free_port()
    b.users = os.path.join(b.dir, "users")
    for login in (ALICE, BOB):
        add(b, b.users, login, SECRET)
    b.start(config={"ingress": {
        "listeners": listeners(b, {"certificate": cert, "key": key}),
        "auth": {"users": b.users, "mechanisms": ["PLAIN", "LOGIN", "SCRAM-SHA-256", "SCRAM-SHA-256-PLUS"],
                 "failure_delay": "10ms", "failures_per_network": "unlimited", "sender_login": "reject",
                 "logins": [{"login": BOB, "tenant": "shop", "senders": ["@shop.example", "news@src.example"]}]},
    }})
    yield b
    text = "".join(b.log(role).text() for role in b.processes)
    b.close()
    # Whatever the tests did, no log line tells how somebody proved who he is.
    for secret in (SECRET, b64(SECRET), plain(ALICE, SECRET), plain(BOB, SECRET), "wrong-password", b64("wrong-password")):
        assert secret not in text


def sub(b, **kw):
    """A session with STARTTLS and EHLO done."""
    c = Smtp(("127.0.0.1", b.sub), **kw)
    c.starttls()
    c.ehlo()
    return c


def received(t):
    return re.sub(rb"\r\n[ \t]+", b" ", re.match(rb"Received:.*?\r\n(?:[ \t].*?\r\n)*", t.content, re.S)[0]).decode()


# ---- kinds of listeners


def test_587_asks_for_tls_then_for_auth(subm):
    with Smtp(("127.0.0.1", subm.sub)) as c:
        assert "STARTTLS" in c.extensions and "AUTH" not in c.extensions
        assert c.cmd("MAIL FROM:<s@src.example>").enhanced == "5.7.0"
        r = c.cmd("AUTH PLAIN " + plain(ALICE, SECRET))
        assert r == 538 and r.enhanced == "5.7.11"
        assert c.cmd("VRFY x") == 530
        c.starttls()
        c.ehlo()
        assert c.extensions["AUTH"] == ["PLAIN", "LOGIN", "SCRAM-SHA-256", "SCRAM-SHA-256-PLUS"]
        assert c.cmd("MAIL FROM:<s@src.example>") == 530
        r = c.expect("AUTH PLAIN " + plain(ALICE, SECRET), 235)
        assert r.enhanced == "2.7.0"
        c.message(ALICE, "plain587@dest.example", mail())
    assert re.search(r"\(using TLSv1\.[23] with cipher \S+\) by .* with ESMTPSA", received(subm.sink.one("plain587@dest.example")))


def test_465_is_tls_from_the_first_byte(subm):
    with Smtp(("127.0.0.1", subm.subs), tls=insecure()) as c:
        assert "STARTTLS" not in c.extensions
        assert c.cmd("MAIL FROM:<s@src.example>") == 530
        c.expect("AUTH PLAIN " + plain(ALICE, SECRET), 235)
        c.message(ALICE, "plain465@dest.example", mail())
    assert "with ESMTPSA" in received(subm.sink.one("plain465@dest.example"))


def test_25_is_not_submission(subm):
    with subm.smtp() as c:
        c.starttls()
        c.ehlo()
        assert "AUTH" not in c.extensions
        assert c.cmd("AUTH PLAIN " + plain(ALICE, SECRET)) == 502


def test_private_turns_strangers_away(subm):
    c = Smtp(("127.0.0.1", subm.private), helo=None)
    assert c.greeting == 554 and c.at_eof()
    with Smtp(("127.0.0.1", subm.private), source="127.0.0.7") as c:
        c.message("s@src.example", "private@dest.example", mail())
    subm.sink.one("private@dest.example")


def test_relaying_is_for_the_authenticated(subm):
    with Smtp(("127.0.0.1", subm.clear)) as c:
        c.expect("MAIL FROM:<s@src.example>", 250)
        assert c.cmd("RCPT TO:<x@dest.example>") == 550
        assert c.cmd("RCPT TO:<x@ours.example>") == 250
        c.expect("RSET", 250)
        c.expect("AUTH PLAIN " + plain(ALICE, SECRET), 235)
        c.message(ALICE, "clear@dest.example", mail())
    assert "with ESMTPA id" in received(subm.sink.one("clear@dest.example"))


# ---- STARTTLS


def test_nothing_before_starttls_survives_it(subm):
    """An AUTH in clear text has no effect, and neither has text that was written after STARTTLS."""
    with Smtp(("127.0.0.1", subm.clear)) as c:
        c.expect("AUTH PLAIN " + plain(ALICE, SECRET), 235)
        c.starttls()
        c.ehlo()
        c.expect("MAIL FROM:<s@src.example>", 250)
        assert c.cmd("RCPT TO:<x@dest.example>") == 550
    c = Smtp(("127.0.0.1", subm.sub))
    c.send("STARTTLS\r\nAUTH PLAIN " + plain(ALICE, SECRET) + "\r\nMAIL FROM:<evil@src.example>\r\n")
    assert c.reply() == 220
    try:
        c.sock = insecure().wrap_socket(c.sock)
        c.ehlo()
        assert c.cmd("MAIL FROM:<evil@src.example>") == 530
    except (Closed, ssl.SSLError, ConnectionError):
        pass  # hanging up is as good
    finally:
        c.close()


# ---- AUTH (RFC 4954)


def test_sequence(subm):
    with sub(subm) as c:
        assert c.cmd("AUTH") == 501
        assert c.cmd("AUTH CRAM-MD5") == 504
        assert c.cmd("AUTH PLAIN not!base64") == 501
        assert c.cmd("AUTH PLAIN " + plain(ALICE, SECRET)[:-1]) == 501
        assert c.cmd("AUTH LOGIN") == 334
        assert c.cmd("*") == 501
        assert c.cmd("AUTH PLAIN") == 334
        assert c.cmd("RSET") == 501  # a response, not a command
        r = c.expect("AUTH LOGIN", 334)
        assert base64.b64decode(r.lines[0]) == b"Username:"
        r = c.expect(b64(ALICE), 334)
        assert base64.b64decode(r.lines[0]) == b"Password:"
        c.expect(b64(SECRET), 235)
        assert c.cmd("AUTH PLAIN " + plain(ALICE, SECRET)) == 503
        c.expect(f"MAIL FROM:<{ALICE}> AUTH=<>", 250)
        assert c.cmd("AUTH PLAIN " + plain(ALICE, SECRET)) == 503


def test_long_lines(subm):
    with sub(subm) as c:
        assert c.cmd("AUTH PLAIN " + "A" * 12000) == 501
        r = c.cmd("AUTH PLAIN " + "A" * 13000)
        assert r == 500
        c.expect("AUTH LOGIN", 334)
        r = c.cmd("A" * 13000)
        assert r == 500 and r.enhanced == "5.5.6"
        assert c.alive()


@pytest.mark.parametrize("login,password", [(ALICE, "wrong-password"), ("nobody", SECRET), ("nobody", "wrong-password")])
def test_wrong(subm, login, password):
    """A wrong password gets the same reply whether the user exists or not."""
    with sub(subm) as c:
        r = c.cmd("AUTH PLAIN " + plain(login, password))
        assert str(r) == "535 5.7.8 Authentication credentials invalid"
        c.expect("AUTH PLAIN " + plain(ALICE, SECRET), 235)


def test_a_telephone_writes_capitals(subm):
    with sub(subm) as c:
        c.expect("AUTH PLAIN " + plain(ALICE.title(), SECRET), 235)
    subm.log("ingress").wait("auth", result="ok", login=ALICE)


def test_acting_for_another_is_refused(subm):
    with sub(subm) as c:
        assert c.cmd("AUTH PLAIN " + plain(ALICE, SECRET, authzid=BOB)) == 535
        c.expect("AUTH PLAIN " + plain(ALICE, SECRET, authzid=ALICE), 235)


def test_control_bytes_in_names(subm):
    with sub(subm) as c:
        for name in ("a\rb", "a\nb", "\x7f", "\xff"):
            r = c.cmd("AUTH PLAIN " + b64(b"\0" + name.encode("latin1") + b"\0x"))
            assert r == 501, r


def test_third_failure_ends_the_session(subm):
    c = sub(subm)
    for i in range(3):
        assert c.cmd("AUTH PLAIN " + plain(ALICE, f"wrong-password{i}")) == 535
    assert c.reply() == 421
    c.close()


# ---- clients


def test_smtplib(subm):
    for method in ("auth_plain", "auth_login"):
        with smtplib.SMTP("127.0.0.1", subm.sub, timeout=20) as s:
            s.starttls(context=insecure())
            s.ehlo()
            s.user, s.password = ALICE, SECRET
            mechanism = method.split("_")[1].upper()
            s.auth(mechanism, getattr(s, method), initial_response_ok=False)
            s.sendmail(ALICE, [f"smtplib-{mechanism.lower()}@dest.example"], mail())
        subm.sink.one(f"smtplib-{mechanism.lower()}@dest.example")
    with smtplib.SMTP_SSL("127.0.0.1", subm.subs, timeout=20, context=insecure()) as s:
        with pytest.raises(smtplib.SMTPAuthenticationError) as e:
            s.login(ALICE, "wrong-password")
        assert e.value.smtp_code == 535
        s.login(ALICE, SECRET)
        s.sendmail(ALICE, ["smtplib-login@dest.example"], mail())


@pytest.mark.parametrize("options", [
    ["--auth", "PLAIN", "-tls"], ["--auth", "LOGIN", "-tls"], ["--auth", "PLAIN", "--tls-on-connect"]])
def test_swaks(subm, options, fresh):
    port = subm.subs if "--tls-on-connect" in options else subm.sub
    r = subprocess.run(["swaks", "--server", f"127.0.0.1:{port}", "--from", ALICE, "--to", fresh, "--auth-user", ALICE,
                        "--auth-password", SECRET, *options], capture_output=True, text=True, timeout=60, check=False)
    assert r.returncode == 0, r.stdout + r.stderr
    assert "with ESMTPSA" in received(subm.sink.one(fresh))


@pytest.mark.parametrize("mechanism", ["plain", "login", "scram-sha-256"])
def test_msmtp(subm, mechanism, fresh):
    def send(password):
        return subprocess.run(
            ["msmtp", "--host=127.0.0.1", f"--port={subm.sub}", f"--auth={mechanism}", f"--user={ALICE}",
             f"--passwordeval=echo '{password}'", "--tls=on", "--tls-starttls=on", "--tls-certcheck=off", f"--from={ALICE}",
             "--file=/dev/null", fresh], input=mail(), capture_output=True, timeout=60, check=False)

    r = send("wrong-password")
    assert r.returncode != 0 and b"535" in r.stderr, r.stderr
    r = send(SECRET)
    assert r.returncode == 0, r.stderr
    assert re.search("with (E|UTF8)SMTPSA", received(subm.sink.one(fresh)))  # newer versions always ask for SMTPUTF8
    subm.log("ingress").wait("auth", mechanism=mechanism.upper(), result="ok", login=ALICE)


def test_openssl_s_client(subm, fresh):
    """By hand, as an administrator does to find a fault."""
    p = subprocess.Popen(["openssl", "s_client", "-starttls", "smtp", "-connect", f"127.0.0.1:{subm.sub}", "-crlf", "-quiet",
                          "-ign_eof"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True, bufsize=1)

    def say(line, code):
        p.stdin.write(line + "\n")
        p.stdin.flush()
        while (answer := p.stdout.readline())[3:4] == "-":
            pass
        assert answer.startswith(str(code)), answer

    try:
        say("EHLO x.example", 250)
        say("AUTH PLAIN " + plain(ALICE, SECRET), 235)
        say(f"MAIL FROM:<{ALICE}>", 250)
        say(f"rcpt to:<{fresh}>", 250)
        say("DATA", 354)
        say("Subject: by hand\n\nhello\n.", 250)
        say("QUIT", 221)
    finally:
        p.kill()
        p.wait()
    subm.sink.one(fresh)


NODE = """
const nodemailer = require(process.argv[2] + '/node_modules/nodemailer');
const [,, , host, port, secure, user, pass, method, to] = process.argv;
const t = nodemailer.createTransport({host, port: +port, secure: secure === 'yes', requireTLS: true, authMethod: method,
  auth: {user, pass}, tls: {rejectUnauthorized: false}});
t.sendMail({from: user, to, subject: 'from node', text: 'hello'})
  .then(i => { console.log(i.response); process.exit(0); }, e => { console.error(e.responseCode + ' ' + e.message); process.exit(1); });
"""


@pytest.mark.deadline(180)
@pytest.mark.parametrize("method", ["PLAIN", "LOGIN"])
def test_nodemailer(subm, nodemailer, method, fresh):
    for port, secure in ((subm.sub, "no"), (subm.subs, "yes")):
        r = subprocess.run(["node", "-e", NODE.replace("process.argv[2]", "process.argv[1]").replace("[,, , host", "[, , host"),
                            nodemailer, "127.0.0.1", str(port), secure, ALICE, SECRET, method, fresh], capture_output=True,
                           text=True, timeout=60, check=False)
        assert r.returncode == 0 and "queued as" in r.stdout, r.stderr
    subm.sink.wait(fresh, 2)


# ---- what a login may do


SATELLITE = """
mynetworks = 127.0.0.0/8
smtpd_relay_restrictions = permit_mynetworks reject
smtpd_sasl_auth_enable = no
smtpd_tls_security_level = none
smtp_sasl_auth_enable = yes
smtp_sasl_security_options = noanonymous
smtp_sasl_password_maps = inline:{{ [127.0.0.1]:{port}={login}:{password} }}
smtp_tls_security_level = encrypt
smtp_tls_wrappermode = {wrapped}
smtp_generic_maps = inline:{{ root@host.example={login} }}
"""


@pytest.mark.parametrize("kind", ["submission", "submissions"])
def test_postfix_as_satellite(subm, kind, fresh):
    """The machines of a company that has Postfix on each, and sends through us (relayhost)."""
    add(subm, subm.users, "satellite@src.example", "no-blanks")
    port = subm.sub if kind == "submission" else subm.subs
    satellite = Postfix(("127.0.0.1", port), "", "", "none", extra=SATELLITE.format(
        port=port, login="satellite@src.example", password="no-blanks", wrapped="yes" if kind == "submissions" else "no"))
    try:
        with Smtp(("127.0.0.1", satellite.plain_port)) as c:
            c.message("root@host.example", [fresh, "second-" + fresh], mail(body="x\r\n.\r\n" * 2000))
        t = wait_until(lambda: subm.sink.all(fresh), 30, lambda: satellite.log()[-3000:])[0]
    finally:
        satellite.close()
    assert t.sender == "satellite@src.example" and " with ESMTPSA" in received(t)
    assert t.content.endswith(b"x\r\n.\r\n")


def test_sender_login_match(subm):
    with sub(subm) as c:
        c.expect("AUTH PLAIN " + plain(BOB, SECRET), 235)
        for good in ("x@shop.example", "X@SHOP.Example", "news@src.example", ""):
            c.expect(f"MAIL FROM:<{good}>", 250)
            c.expect("RSET", 250)
        for bad in (ALICE, "x@sub.shop.example", "bob@src.example", '"x@shop.example"@src.example'):
            r = c.cmd(f"MAIL FROM:<{bad}>")
            assert r == 553 and r.enhanced == "5.7.1", bad
    with sub(subm) as c:
        c.expect("AUTH PLAIN " + plain(ALICE, SECRET), 235)
        assert c.cmd("MAIL FROM:<x@shop.example>") == 553
        c.expect(f"MAIL FROM:<{ALICE.upper()}>", 250)


def test_tenant_by_login(subm, fresh):
    subm.api.post("/api/v1/suspensions", {"action": "suspend", "destination": "waits.example"})
    with sub(subm) as c:
        c.expect("AUTH PLAIN " + plain(BOB, SECRET), 235)
        id_ = c.message("x@shop.example", "ann@waits.example", mail(), params=" AUTH=x+40shop.example")
    m = subm.api.get(f"/api/v1/messages/{id_}")
    assert m.get("tenant") == "shop", m
    record = wait_until(lambda: subm.log("ingress").events("accepted", id=id_), 20, "its line in the log")[0]
    assert record["login"] == BOB and record["submitter"] == "x@shop.example" and record["tls"].startswith("TLSv1.")


def test_metrics(subm):
    m = subm.admin("ingress").metrics()
    assert m.sum("postrider_smtp_auth_attempts_total", mechanism="plain", result="ok") > 0
    assert m.sum("postrider_smtp_messages_accepted_total", auth="sasl") > 0
    ends = {labels["name"]: v for n, labels, v in m.samples if n == "postrider_tls_certificate_not_after_timestamp_seconds"}
    assert ends["sub"] > 1.7e9


# ---- the file of users


def test_users_change_while_it_runs(subm):
    def works(login, password):
        with sub(subm) as c:
            return c.cmd("AUTH PLAIN " + plain(login, password)) == 235

    assert not works("carol", SECRET)
    add(subm, subm.users, "carol", SECRET)
    wait_until(lambda: works("carol", SECRET), 20, "a new user")
    add(subm, subm.users, "carol", "another one")
    wait_until(lambda: works("carol", "another one"), 20, "a new password")
    barrier.flush()  # the other thread has it too
    assert not works("carol", SECRET)
    # A broken file changes nothing, and says so.
    with open(subm.users, "rb") as f:
        good = f.read()
    with open(subm.users, "ab") as f:
        f.write(b"dave:plaintext\n")
    wait_until(lambda: subm.log("ingress").events("users_failed"), 20, "a line in the log")
    broken = len(good.splitlines()) + 1
    assert f"line {broken}:" in subm.log("ingress").events("users_failed")[-1]["error"]
    assert works(ALICE, SECRET)
    os.truncate(subm.users, len(good))
    assert passwd(subm, "delete", "--file", subm.users, "carol").returncode == 0
    wait_until(lambda: not works("carol", "another one"), 20, "a user who is gone")
    assert works(ALICE, SECRET)


def test_without_scram_keys_scram_is_not_offered(subm):
    add(subm, subm.users, "erin", SECRET, "--no-scram")

    def offered():
        with sub(subm) as c:
            return c.extensions["AUTH"]

    wait_until(lambda: offered() == ["PLAIN", "LOGIN"], 20, "PLAIN and LOGIN alone")
    assert passwd(subm, "delete", "--file", subm.users, "erin").returncode == 0
    wait_until(lambda: "SCRAM-SHA-256" in offered(), 20, "SCRAM again")


# ---- guessing


def test_failures_of_a_network(box):
    cert, key = tls.make(box.dir)
    users = os.path.join(box.dir, "users")
    add(box, users, "alice", SECRET)
    box.start(config={"ingress": {
        "listeners": [{"name": "main", "address": f"127.0.0.1:{box.listen_port}", "auth": "optional", "auth_in_clear": True}],
        "auth": {"users": users, "failure_delay": "0s", "failures_per_network": "3/h", "failures_per_connection": 50}}})

    def attempt(c, password):
        return c.cmd("AUTH PLAIN " + plain("alice", password)).code

    with box.smtp() as c:
        # A device that goes on with its old password counts once.
        assert [attempt(c, "old") for _ in range(6)] == [535] * 6
        assert [attempt(c, "a"), attempt(c, "b")] == [535, 535]
        r = c.cmd("AUTH PLAIN " + plain("alice", SECRET))
        assert r == 454 and r.enhanced == "4.7.0"
    with box.smtp(source="127.0.0.200") as c:  # of the same /24
        assert attempt(c, SECRET) == 454
    with box.smtp(source="127.0.9.1") as c:
        assert attempt(c, SECRET) == 235
    assert box.admin("ingress").metrics().sum("postrider_smtp_auth_attempts_total", mechanism="plain", result="limited") == 2


def test_stops_while_passwords_are_checked(box):
    users = os.path.join(box.dir, "users")
    add(box, users, "alice", SECRET)
    box.start(config={"ingress": {
        "listeners": [{"name": "main", "address": f"127.0.0.1:{box.listen_port}", "auth": "optional", "auth_in_clear": True}],
        "auth": {"users": users}}})
    sessions = [box.smtp() for _ in range(20)]
    for s in sessions:
        s.send("AUTH PLAIN " + plain("alice", SECRET) + "\r\n")
    for s in sessions[10:]:
        s.reset()
    assert box.processes["ingress"].stop() == 0
    for s in sessions[:10]:
        s.close()


# ---- the example


def test_example(box, fresh):
    """deploy/examples/submission.yaml with this test's files and ports."""
    with open(os.path.join(ROOT, "deploy", "examples", "submission.yaml"), encoding="utf-8") as f:
        example = yaml.safe_load(f)
    ports = {}
    for certificate in example["ingress"]["certificates"]:
        cert, key = tls.make(box.dir, certificate["name"] + ".example")
        certificate.update(certificate=cert, key=key)
    for listener in example["ingress"]["listeners"]:
        ports[listener["name"]] = free_port()
        listener["address"] = f"127.0.0.1:{ports[listener['name']]}"
    example["ingress"]["auth"]["users"] = os.path.join(box.dir, "users")
    add(box, example["ingress"]["auth"]["users"], "alice@example.com", SECRET)
    balanced, machines = example["ingress"]["listeners"][2:]
    balanced["proxy_networks"], machines["trusted_networks"] = ["127.0.0.2"], ["127.0.0.3"]
    add(box, example["ingress"]["auth"]["users"], "shop", SECRET)
    box.listen_port = ports["submission"]
    box.start(config={"ingress": example["ingress"]})
    context = insecure()
    for port, implicit in ((ports["submission"], False), (ports["submissions"], True)):
        with Smtp(("127.0.0.1", port), tls=context if implicit else None) as c:
            if not implicit:
                c.starttls()
                c.ehlo()
            c.expect("AUTH PLAIN " + plain("alice@example.com", SECRET), 235)
            assert c.cmd("MAIL FROM:<x@elsewhere.example>") == 553
            c.message("sales@example.com", fresh, mail())
    box.sink.wait(fresh, 2)
    with Smtp(("127.0.0.1", ports["balanced"])) as c:  # nobody's balancer: an ordinary client
        context.maximum_version = ssl.TLSVersion.TLSv1_2
        c.expect("STARTTLS", 220)
        with pytest.raises((ssl.SSLError, OSError)):
            context.wrap_socket(c.sock)
    assert Smtp(("127.0.0.1", ports["machines"]), helo=None).greeting == 554
    with Smtp(("127.0.0.1", ports["machines"]), source="127.0.0.3") as c:
        c.message("cron@src.example", "machines-" + fresh, mail())
    with Smtp(("127.0.0.1", ports["balanced"]), source="127.0.0.2", greet=False) as c:
        c.send("PROXY TCP4 198.51.100.7 127.0.0.1 40000 587\r\n")
        assert c.reply() == 220
        c.ehlo()
        context = insecure()
        context.minimum_version = ssl.TLSVersion.TLSv1_3
        c.starttls(context)
        c.ehlo()
        c.expect("AUTH PLAIN " + plain("shop", SECRET), 235)
        assert c.cmd("MAIL FROM:<alice@example.com>") == 553
        c.message("orders@shop.example.com", "balanced-" + fresh, mail())
    box.sink.one("machines-" + fresh)
    assert b"[198.51.100.7]" in box.sink.one("balanced-" + fresh).content
