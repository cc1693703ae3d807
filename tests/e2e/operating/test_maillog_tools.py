"""fail2ban, logwatch, pflogsumm and the Postfix exporter read one log, which has passed rsyslog as the manual sets it
up. Clients come through the PROXY protocol, so each has its own address."""
import contextlib
import re
import shutil
import socket
import subprocess
import urllib.request
from pathlib import Path

import pytest

from harness import tls
from harness.box import ROLES, ROOT, Box, Process
from harness.ports import free_port
from harness.smtp import Smtp, mail
from harness.users import add, plain
from harness.wait import wait_until

TOOLS = (
    "fail2ban-regex",
    "/usr/sbin/logwatch",
    "/usr/sbin/pflogsumm",
    "/usr/sbin/rsyslogd",
    "prometheus-postfix-exporter",
)
pytestmark = pytest.mark.skipif(
    not all(map(shutil.which, TOOLS)), reason="no fail2ban, logwatch, pflogsumm, rsyslog or exporter"
)

USER, GUESSER, RELAYER, PROBER, LISTED, NAMELESS, LOST, CLUMSY, DEFERRED, FORGER, EARLY, INNOCENT = (
    f"192.0.2.{i}" for i in range(1, 13)
)
FORGED = f"x[{INNOCENT}]: SASL PLAIN authentication failed: A: client=y: connect from z"


@contextlib.contextmanager
def client(b, address, quits=True):
    with Smtp(b.address, greet=False) as c:
        c.send(f"PROXY TCP4 {address} 127.0.0.1 4711 25\r\n")
        assert c.reply() == 220
        c.ehlo()
        yield c
        if quits:
            c.expect("QUIT", 221)


def visit(b):
    with client(b, USER) as c:
        c.starttls()
        c.ehlo()
        c.expect("AUTH PLAIN " + plain("ann", "a good password"), 235)
        c.message("ann@src.example", "x@dest.example", mail())
    with client(b, GUESSER) as c:
        c.expect("AUTH plain " + plain(FORGED, "wrong"), 535)
    for address, sender, rcpt, code in (
        (RELAYER, "s@src.example", "x@dest.example", 550),
        (PROBER, "s@src.example", "nobody@ours.example", 550),
        (LISTED, "s@src.example", "u@ours.example", 554),
        (NAMELESS, "s@nowhere.test", "u@ours.example", 550),
        (DEFERRED, "s@src.example", "u@ours.example", 450),
        (FORGER, f'"{FORGED}"@src.example', f'"a>: User unknown {FORGED}"@dest.example', 550),
    ):
        with client(b, address) as c:
            c.expect(f"MAIL FROM:<{sender}>", 250)
            c.expect(f"RCPT TO:<{rcpt}>", code)
            c.expect("DATA", 554)
    with client(b, LOST, quits=False):
        pass
    with client(b, CLUMSY, quits=False) as c:
        assert [c.cmd("WHAT").code for _ in range(4)] == [500, 500, 500, 421]
    with Smtp(("127.0.0.1", b.screened), greet=False) as c:
        c.send(f"PROXY TCP4 {EARLY} 127.0.0.1 4711 25\r\nEHLO {FORGED}\r\n")
        wait_until(lambda: "PREGREET" in b.log("ingress").text())
    socket.create_connection(b.address).close()  # the balancer's health check


@contextlib.contextmanager
def running(directory, *argv):
    p = Process(Path(argv[0]).name, argv, directory)
    p.start()
    try:
        yield
    finally:
        p.kill()


def through_rsyslog(directory, lines):
    log, conf, door = (Path(directory, name) for name in ("mail.log", "rsyslog.conf", "syslog"))
    rule = re.search(r"^template\(.*?^}", Path(ROOT, "docs/operate/postfix-log.md").read_text(), re.S | re.M)[0]
    conf.write_text(
        f'module(load="imuxsock" SysSock.Name="{door}")\n' + rule.replace("/var/log/mail.log", str(log)) + "\n"
    )
    with (
        running(directory, "/usr/sbin/rsyslogd", "-n", "-iNONE", "-f", conf),
        socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as s,
    ):
        wait_until(lambda: s.connect(str(door)) is None)
        for line in lines:
            s.send(f"<30>Jan  1 00:00:00 postrider[1]: {line}".encode())
        wait_until(lambda: log.read_text().splitlines() == lines)
    return log


@pytest.fixture(scope="module")
def log():
    b = Box("maillog", sink=False)
    cert, key = tls.make(b.dir)
    b.new_sink(tls=tls.server_context(cert, key))
    b.screened = free_port()
    b.dns.zone("5.2.0.192.bl.example A 127.0.0.2")
    add(b, f"{b.dir}/users", "ann", "a good password")
    proxy = {"proxy_networks": ["127.0.0.1/32"], "trusted_networks": []}
    main = {"name": "main", "address": f"127.0.0.1:{b.listen_port}", "tls": {"certificate": cert, "key": key},
            "auth": "optional", "auth_in_clear": True}
    b.start(
        config={
            "log": {"format": "postfix", "level": "info"},
            "tables": [
                {"name": "users", "entries": ["u x"]},
                {"name": "later", "entries": ["u@ours.example 450 4.2.0 Come back later"]},
            ],
            "ingress": {
                "listeners": [
                    main | proxy,
                    {"name": "screened", "address": f"127.0.0.1:{b.screened}", "screen": True, **proxy},
                ],
                "screen": {"early_talkers": "drop"},
                "auth": {"users": f"{b.dir}/users", "failure_delay": "10ms"},
                "own_recipients": ["users"],
                "dnsbl": [{"zone": "bl.example"}],
                "limits": {"soft_errors": 3, "hard_errors": 3},
                "restrictions": {
                    "mail": [{"if": "any", "then": "warn"}],
                    "classes": [{"name": "first", "if": "dnsbl"}, {"name": "first", "if": "unknown_sender_domain"}],
                    "rcpt": [{"if": "list", "class": "first"}, {"if": "recipient_table", "table": "later"}],
                },
            },
        }
    )
    try:
        visit(b)
        wait_until(
            lambda: (
                ": removed\n" in b.log("scheduler").text() and b.log("ingress").text().count(": disconnect from ") == 11
            )
        )
        b.stop()
        yield through_rsyslog(b.dir, [line for role in reversed(ROLES) for line in b.log(role).text().splitlines()])
    finally:
        b.close()


def output(*argv):
    r = subprocess.run(argv, capture_output=True, text=True, timeout=120, check=False)
    assert r.returncode == 0, r.stdout + r.stderr
    return r.stdout


NORMAL = {RELAYER, PROBER, LISTED, NAMELESS, CLUMSY, FORGER}
BANNED = {"more": NORMAL, "auth": {GUESSER}, "rbl": {LISTED}, "errors": {CLUMSY}, "ddos": {GUESSER, LOST, EARLY},
          "extra": NORMAL | {GUESSER}, "aggressive": NORMAL | {GUESSER, LOST, EARLY}}


@pytest.mark.parametrize("mode", BANNED)
def test_fail2ban(log, mode):
    assert re.search(f"warning: restriction_warning .*{INNOCENT}", log.read_text())
    assert (
        set(output("fail2ban-regex", "--usedns=no", "-o", "ip", log, f"postfix[mode={mode}]").split()) == BANNED[mode]
    )


def test_logwatch(log):
    own_cache = (
        "unshare",
        "-rm",
        "sh",
        "-c",
        'mount -t tmpfs none /var/cache && mkdir /var/cache/logwatch && exec "$@"',
        "sh",
    )
    if subprocess.run([*own_cache, "true"], check=False).returncode != 0:
        pytest.skip("no mount namespaces")
    report = output(*own_cache, "/usr/sbin/logwatch", "--logdir", log.parent, "--service", "postfix",
                    "--range", "all", "--detail", "1", "--output", "stdout")
    counts = {name: int(n) for n, name in re.findall(r"^ +(\d+)   (\S+(?: \S+)*)", report, re.M)}
    want = {
        "Accepted": 1,
        "5xx Reject relay denied": 2,
        "5xx Reject unknown user": 1,
        "5xx Reject RBL": 1,
        "5xx Reject sender address": 1,
        "4xx Reject recipient address": 1,
        "SASL authentication failed": 1,
        "SASL authenticated messages": 1,
        "Connections": 11,
        "Disconnections": 11,
        "Connections lost (inbound)": 1,
        "Removed from queue": 1,
        "Sent via SMTP": 1,
        "TLS connections (server)": 1,
        "TLS connections (client)": 1,
    }
    assert {name: counts.get(name) for name in want} == want, report
    assert "192.0.2." not in report.partition("Unmatched Entries")[2]


def test_pflogsumm(log):
    report = output("/usr/sbin/pflogsumm", log)
    assert re.findall(r"^ +(\d+) +(?:received|delivered|rejected)\b", report, re.M) == ["1", "1", "6"], report
    assert "Relay access denied (total: 2)" in report and "blocked using bl.example (total: 1)" in report, report


def test_exporter(log):
    address, followed = f"127.0.0.1:{free_port()}", log.with_name("followed")

    def total(name):
        with urllib.request.urlopen(f"http://{address}/metrics", timeout=20) as r:
            return sum(map(float, re.findall(rf"^postfix_{name}(?:{{.*}})? (\S+)$", r.read().decode(), re.M)))

    want = {
        "smtpd_connects_total": 11,
        "smtpd_disconnects_total": 11,
        "smtpd_connections_lost_total": 1,
        "smtpd_messages_rejected_total": 6,
        "smtpd_sasl_authentication_failures_total": 1,
        "smtpd_messages_processed_total": 1,
        "smtpd_tls_connections_total": 1,
        "smtp_tls_connections_total": 1,
        "qmgr_messages_removed_total": 1,
        "qmgr_messages_inserted_size_bytes_count": 1,
    }
    options = (
        f"--web.listen-address={address}",
        f"--postfix.logfile_path={followed}",
        f"--postfix.showq_path={log.parent}/showq",
    )
    with followed.open("ab", buffering=0) as f, running(log.parent, "prometheus-postfix-exporter", *options):
        wait_until(lambda: f.write(b"it begins at the end of the file\n") and total("unsupported_log_entries_total"))
        f.write(log.read_bytes())
        wait_until(lambda: f.write(b"more\n") and total("qmgr_messages_removed_total"))
        assert {name: total(name) for name in want} == want
