"""Output that the manual prints, beside what the programs say in that situation; and the main.cf that it prints, at work in Postfix. Each test has
a network of its own, with the addresses and ports of the pages."""
import contextlib
import os
import re
import subprocess
import threading

import pytest
import yaml

from harness import netns, tls
from harness.box import merge
from harness.cli import Cli
from harness.clock import today
from harness.manual import block
from harness.postfix import Postfix
from harness.published import World
from harness.sink import Hold
from harness.smtp import Smtp, mail
from harness.wait import wait_until
from harness.trial import Trial
from harness.warmup import sent, submit

STRANGER = "192.0.2.99"


@pytest.fixture
def network():
    if reason := netns.why_not():
        pytest.skip(reason)
    with contextlib.closing(netns.Network([])):
        for address in ("192.0.2.1", "192.0.2.11", "192.0.2.13", STRANGER, "10.0.0.7"):
            netns.ip("addr", "add", address, "dev", "lo")
        yield


@pytest.fixture
def box(network, box):
    return box


def masked(text, *patterns):
    return re.sub("|".join(patterns), "*", text).splitlines()


def test_what_you_see(box):
    trial = Trial(box)
    try:
        said = trial.said().replace(box.dir, "/tmp")
    finally:
        trial.stop()
    varies = r" *\d+ ms", r"(?<=postrider-dev-)\w{6}", r"\b[0-9A-Z]{16}\b", r"(?<=Message-ID <)[\w.]+", r"\d+(?= bytes)"
    printed = masked(block("../README.md", "ready after"), *varies)
    assert masked(said, *varies)[:len(printed)] == printed


def test_first_day_of_a_warm_up(box):
    left_out = "".join(f"out3        {provider:<12}    1      50     0  more, if another 25 are accepted\n"
                       for provider in ("outlook", "microsoft365", "yahoo", "apple", "orange"))
    printed = block("sources.md", "NEW SOURCE").replace("...\n", left_out)
    refusal = printed.split("because of: ")[1].strip()
    settings = block("sources.md", "warmup: {start").replace("2027-01-04", f"'{today()}'")
    box.dns.mx("bigmail.example", (10, "mx.dest.example"))
    box.start(config=merge(yaml.safe_load(settings), {"queue": {"retry": ["1h"]}}))

    def send_from_out3(n, domain):
        """The pool decides which source a message gets."""
        while missing := n - len(sent(box, "192.0.2.13", domain)):
            before = len(box.sink.all())
            submit(box, missing, domain)
            box.sink.wait(n=before + missing)

    send_from_out3(27, "bigmail.example")
    send_from_out3(44, "dest.example")
    refused = threading.Event()
    box.sink.rules["mail"] = lambda session, _: (refused.set() or refusal) if session.peer[0] == "192.0.2.13" else None
    while not refused.is_set():
        box.log("deliverer").wait("delivery", id=box.submit())

    def said():
        return "NEW SOURCE" + Cli(box).ok("sources").split("NEW SOURCE")[1]
    wait_until(lambda: said() == printed, 30, said, poll=0.2)


def test_a_tenant_at_its_limit(box):
    go = threading.Event()
    box.sink.rules["eod"] = lambda *_: Hold(go)
    box.dns.mx("bigmail.example", (10, "mx.dest.example"))
    box.write_config()
    with open(box.config_path, "r+", encoding="utf-8") as f:
        rest = f.read()
        f.seek(0)
        f.write(block("tenants.md", "quota: 50000/d") + rest)
    for folder in ("data_dir", "runtime_dir"):
        os.mkdir(box.config[folder], 0o700)
    for role in box.processes.values():
        role.start()
    box.wait_ready()

    def said():
        return Cli(box).run("dest", "show", "bigmail.example").stdout.replace(box.dir, "/etc/postrider")
    try:
        for _ in range(6):
            box.submit("ann@bigmail.example", b"X-Tenant: shop\r\n" + mail())
        varies = r"(?<=over )[1-4](?= of 20)"  # the gate lends about one connection for two messages that it has heard of
        printed, = masked(block("tenants.md", "may send 4 messages"), varies)
        wait_until(lambda: printed in masked(said(), varies) and "4 in flight" in said(), 60, said, poll=0.2)
        assert box.sink.open <= 4
    finally:
        go.set()


def test_a_domain_whose_record_does_not_match(box):
    printed = block("tls.md", "next_hop")
    w = World(box)
    with contextlib.closing(w.dns), contextlib.closing(w.web):
        host = box.new_sink(host="192.0.2.1", port=25, tls=tls.server_context(*w.authority.issue("mx1.example.org")))
        w.dns.mx("example.org", (10, "mx1.example.org", host.host))
        w.dns.set("_25._tcp.mx1.example.org", "TLSA", re.search(r"3 1 1 \w+", printed)[0])
        w.dns.txt("_smtp._tls.example.org", "v=TLSRPTv1; rua=mailto:tls@example.org")
        w.dns.publish()
        settings = block("tls.md", "tls: dane").replace("127.0.0.1", f"'{w.dns.address}'")
        box.write_config(merge(yaml.safe_load(settings), {"delivery": {"smtp_port": 25}}))
        r = Cli(box).run("tls", "example.org")
    assert (r.stdout, r.returncode) == (printed, 5) and not host.all()


def fates(address, mailboxes, provider):
    """Where mail ends, by client and recipient."""
    found = {}
    for client in ("127.0.0.1", "10.0.0.7", STRANGER):
        for rcpt in ("anna@example.com", "info@example.com", "nobody-here@example.com", "b@elsewhere.example"):
            mark = f"Subject: {address} {client} {rcpt}\r\n".encode()
            with Smtp(address, source=client) as c:
                c.expect("MAIL FROM:<a@src.example>", 250)
                taken = c.cmd(f"RCPT TO:<{rcpt}>") == 250
                c.cmd("RSET")
                if taken:
                    c.message("a@src.example", rcpt, mark + b"\r\nx\r\n")
            found[client, rcpt] = taken and wait_until(lambda: [(s.name, t.rcpts) for s in (mailboxes, provider) for t in s.all() if mark in t.content])
    return found


def test_a_typical_main_cf(box):
    """from-postfix.md: both servers take the same mail, and send it to the same places."""
    os.chmod(box.dir, 0o755)
    mailboxes = box.new_sink(path=f"{box.dir}/lmtp", lmtp=True, name="dovecot.example", strict=False)
    os.chmod(mailboxes.path, 0o666)
    provider = box.new_sink(host="192.0.2.1", port=587, name="provider.example", strict=False)
    for name, text in (("virtual", "info@example.com anna@example.com\n"), ("users", "anna@example.com ok\n")):
        with open(f"{box.dir}/{name}", "w", encoding="utf-8") as f:
            f.write(text)
        subprocess.run(["postmap", f"hash:{box.dir}/{name}"], check=True, capture_output=True)
    main_cf, ours = (block("from-postfix.md", words).replace("/etc/postfix", box.dir).replace("/run/dovecot", box.dir)
                     .replace("smtp.provider.example", provider.host) for words in ("myhostname = ", "# mydestination"))
    defaults = subprocess.run(["postconf", "-d", "smtpd_relay_restrictions", "smtpd_sasl_auth_enable", "smtpd_tls_security_level"],
                              check=True, capture_output=True, text=True).stdout
    with contextlib.closing(Postfix(("", 0), "", "", "none", extra=defaults + main_cf)) as postfix:
        theirs = fates((postfix.host, postfix.port), mailboxes, provider)
    box.start(config=yaml.safe_load(ours))
    assert fates(("127.0.0.1", 25), mailboxes, provider) == theirs
    assert theirs[STRANGER, "anna@example.com"] == theirs[STRANGER, "info@example.com"] == [(mailboxes.name, ["anna@example.com"])]
    assert theirs["10.0.0.7", "b@elsewhere.example"] == [(provider.name, ["b@elsewhere.example"])] and not theirs[STRANGER, "b@elsewhere.example"]
