"""Forwarded mail: SRS senders as Mail::SRS sees them, and ARC seals as python3-dkim and our own verifier see them."""
import re
import subprocess
import time

import dkim
import pytest

from harness.box import Box
from harness.cli import Cli
from harness.init_settings import NO_RETURN_PATHS, is_return_path
from harness.smtp import mail
from harness.dsn import Report
from harness.mailauth import DOMAIN, Keys, examine, seal

SECRET, OLD_SECRET, STRANGER = "what nobody can guess", "the secret of last year", "127.0.0.9"
PLAIN = "127.0.0.3"  # a host without 8BITMIME


def publish(b, record):
    b.dns.zone(f"{record['name']} TXT " + " ".join(f'"{s}"' for s in record["strings"]))


@pytest.fixture(scope="module")
def forwarder():
    b = Box("forwarding")
    b.write_config()
    b.keys = Keys(b)
    made = [Cli(b).json("dkim", "new", "--domain", "ours.example", "--selector", kind, "--type", kind) for kind in ("ed25519", "rsa")]
    publish(b, made[1])
    b.plain = b.new_sink(host=PLAIN, extensions=("PIPELINING",))
    b.dns.mx("plain.example", (10, "mx.plain.example", PLAIN))
    b.dns.mx("relayed.example", (10, "mx.dest.example"))
    b.lmtp = b.new_sink(path=b.open_dir + "/lmtp", lmtp=True)
    b.sink.rules["rcpt"] = lambda _, to: "550 5.1.1 unknown" if to.startswith("gone") else None
    b.start(config={
        "ingress": {"mailauth": {"policy": "mark"}, "relay_domains": ["relayed.example"]},
        "routes": [{"domain": "ours.example", "via": f"lmtp:unix:{b.open_dir}/lmtp"}],
        "tables": [{"name": "aliases", "type": "pcre", "entries": [r"/^plain\.(.*)@fwd\.example$/ $1@plain.example", r"/^to\.(.*)@fwd\.example$/ $1@dest.example"]}],
        "rewrite": {"virtual_aliases": ["aliases"], "virtual_domains": ["fwd.example"]},
        "dkim": {"also_sign_as": "ours.example", "keys": [{"domain": "ours.example", "selector": k["selector"], "key_file": k["file"]} for k in made]},
        "forwarding": {"seal_as": "ours.example",
                       "srs": {"domain": "fwd.example", "secret": SECRET, "old_secret": OLD_SECRET, "exempt": [".friend.example"]}}})
    yield b
    b.close()


def forward(b, to, sender="joe@src.example", content=None):
    """What arrives at `to`, of a stranger's message to its alias."""
    b.submit("to." + to.replace("dest.example", "fwd.example"), content, sender=sender, source=STRANGER)
    return b.sink.one(to)


# ---- SRS

def perl(call, *arguments, secret=SECRET, days_ago=0):
    """The result of a method of Mail::SRS."""
    script = (f"BEGIN {{ *CORE::GLOBAL::time = sub () {{ {int(time.time())} - {days_ago} * 86400 }} }} use Mail::SRS;"
              f"print Mail::SRS->new(Secret => shift, HashLength => 8)->{call}(@ARGV)")
    r = subprocess.run(["perl", "-e", script, secret, *arguments], capture_output=True, text=True, timeout=60)
    if "Can't locate Mail/SRS.pm" in r.stderr:
        pytest.skip("libmail-srs-perl is not installed")
    assert r.returncode == 0, r.stderr
    return r.stdout


def rcpt(b, address):
    with b.smtp(source=STRANGER) as c:
        c.expect("MAIL FROM:<>", 250)
        return c.cmd(f"RCPT TO:<{address}>")


@pytest.mark.parametrize("local", ["Joe.Doe+a=b", '"joe doe"'], ids=["plain", "quoted"])
def test_a_bounce_finds_its_way_back(forwarder, fresh, local):
    sender = f"{local}@src.example"
    address = forward(forwarder, fresh, sender).sender
    assert re.fullmatch(r'"?SRS0=[\w+/]{8}=\w\w=src\.example=.*@fwd\.example', address)
    forwarder.submit(address, sender="", source=STRANGER)
    assert forwarder.sink.one(sender).sender == ""
    assert rcpt(forwarder, address.lower()) == 250
    if local[0] != '"':
        assert perl("reverse", address) == sender


def test_second_forwarder(forwarder, fresh):
    first = perl("forward", "joe@far.example", "x@src.example", secret="theirs")
    address = forward(forwarder, fresh, first).sender
    assert address.replace("_", "/") == perl("forward", first, "x@fwd.example") and address.startswith("SRS1=")
    forwarder.submit(address, sender="", source=STRANGER)
    forwarder.sink.one(first)
    second = perl("forward", first, "x@second.example", secret="others")
    assert forward(forwarder, "third." + fresh, second).sender == address
    assert rcpt(forwarder, address.replace("=src.example=", "=dest.example=")) == 550


def test_forged_and_old_addresses(forwarder):
    make = lambda **kw: perl("forward", "joe@src.example", "x@fwd.example", **kw)
    good = make()
    for address in (good, make(secret=OLD_SECRET), make(days_ago=20)):
        assert rcpt(forwarder, address) == 250
    for address in (make(secret="guessed"), good.replace("=joe@", "=ann@"), good[:9] + good[13:], "SRS0=" + good[13:], "SRS1=x@fwd.example"):
        assert rcpt(forwarder, address).text == "5.1.1 This SRS address is not valid", address
    assert rcpt(forwarder, make(days_ago=23)).text == "5.1.1 This SRS address has expired"


def test_senders_that_stay(forwarder, fresh):
    for n, sender in enumerate(("", "ann@ours.example", "ann@Mail.Friend.Example")):
        assert forward(forwarder, f"{n}{fresh}", sender).sender == sender
    forwarder.submit(fresh, sender="app@src.example")
    assert is_return_path(forwarder.sink.one(fresh).sender) and b"ARC-" not in forwarder.sink.one(fresh).header
    forwarder.submit(["ann@ours.example", "ann@relayed.example"], sender="joe@src.example", source=STRANGER)
    assert forwarder.sink.one("ann@relayed.example").sender == forwarder.lmtp.one("ann@ours.example").sender == "joe@src.example"
    assert b"ARC-" not in forwarder.lmtp.one("ann@ours.example").header


def test_senders_of_clients_who_may_relay(box):
    box.start(config={**NO_RETURN_PATHS, "forwarding": {"srs": {"domain": "ours.example", "secret": SECRET, "submitted": True}}})
    box.submit("a@dest.example", sender="joe@src.example")
    box.submit("b@dest.example", sender="ann@ours.example")
    assert box.sink.one("b@dest.example").sender == "ann@ours.example"
    box.submit(box.sink.one("a@dest.example").sender, sender="", source=STRANGER)  # without any table
    box.sink.one("joe@src.example")


def test_our_own_report_goes_to_the_sender_itself(forwarder):
    forwarder.dns.mx("spf.example", (10, "mx.dest.example"))
    forwarder.dns.zone(f'spf.example TXT "v=spf1 ip4:{STRANGER} -all"')
    forwarder.submit("to.gone@fwd.example", sender="told@spf.example", source=STRANGER)
    assert Report(forwarder.sink.one("told@spf.example")).rcpts[0]["Original-Recipient"] == "rfc822;to.gone@fwd.example"


# ---- ARC

def verdicts(b, content):
    """(python3-dkim, Postrider)"""
    def look_up(name, timeout=5):
        return b"".join(b.dns.records[name.decode().rstrip("."), "TXT"][0].rdata.data)
    return (dkim.arc_verify(content, dnsfunc=look_up)[0] or b"fail").decode(), examine(b, content)[1]["arc"]["result"]


def signed(b, body=b"hello\r\n"):
    message = f"From: joe@{DOMAIN}\r\nTo: x@fwd.example\r\nSubject: odd\r\nContent-Type: text/plain; charset=utf-8\r\nMIME-Version: 1.0\r\n\r\n".encode() + body
    return dkim.sign(message, b"s", DOMAIN.encode(), b.keys.pem, include_headers=[b"from", b"subject"]) + message


def tags(t, name):
    return re.sub(r"\s+", " ", re.search(rf"(?ms)^{name}:(.*?)\r\n(?![ \t])", t.header.decode())[1])


@pytest.mark.parametrize("lines", [1, 6000, 60000])
def test_sealed(forwarder, fresh, lines):
    t = forward(forwarder, fresh, content=signed(forwarder, b"line of text \r\n" * lines))
    assert verdicts(forwarder, t.content) == ("pass", "pass")
    assert tags(t, "ARC-Seal").startswith(" i=1; a=rsa-sha256; cv=none; d=ours.example; s=rsa;") and "DKIM-Signature" in tags(t, "ARC-Message-Signature")
    assert re.match(f" i=1; mx.test.example; spf=none .* dkim=pass header.d={DOMAIN}", tags(t, "ARC-Authentication-Results"))
    assert verdicts(forwarder, t.content + b"more\r\n") == ("fail", "fail")


@pytest.mark.parametrize("lines", [1, 60000])
def test_sealed_after_a_conversion(forwarder, lines):
    forwarder.submit(f"plain.{lines}@fwd.example", signed(forwarder, "Grüße an alle\r\n".encode() * lines), params=" BODY=8BITMIME", source=STRANGER)
    t = forwarder.plain.one(f"{lines}@plain.example")
    assert t.content.isascii() and verdicts(forwarder, t.content) == ("pass", "pass")


def test_chains(forwarder, fresh):
    once = seal(forwarder.keys, signed(forwarder))
    t = forward(forwarder, fresh, content=once)
    assert "i=2; a=rsa-sha256; cv=pass" in tags(t, "ARC-Seal") and verdicts(forwarder, t.content) == ("pass", "pass")
    again = forward(forwarder, "again." + fresh, content=t.content)
    assert "i=3; a=rsa-sha256; cv=pass" in tags(again, "ARC-Seal") and verdicts(forwarder, again.content) == ("pass", "pass")
    broken = forward(forwarder, "broken." + fresh, content=once + b"changed\r\n")
    assert "i=2; a=rsa-sha256; cv=fail" in tags(broken, "ARC-Seal")
    assert forward(forwarder, "ended." + fresh, content=broken.content).header.count(b"ARC-Seal:") == 2
    assert forwarder.admin("deliverer").metrics().sum("postrider_arc_messages_total", result="closed") == 1


def test_claims_of_the_sender_are_not_sealed(forwarder, fresh):
    t = forward(forwarder, fresh, content=mail(extra="Authentication-Results: mx.test.example; dmarc=pass; arc=pass\r\n"))
    assert "pass" not in tags(t, "ARC-Authentication-Results")


def test_mistakes_are_reported(box):
    box.write_config({"forwarding": {"seal_as": "ours.example", "srs": {"domain": "other.example", "secret": "too short"}}})
    r = Cli(box).run("config", "check")
    for words in ("no RSA key", "senders are not verified", "bounces to other.example would be refused", "can be guessed"):
        assert words in r.stdout + r.stderr
    assert r.returncode == 1 and "too short" not in r.stdout + r.stderr
    for srs, missing in (({}, True), ({"secret": "file:/nonexistent"}, False)):  # a file that cannot be read has its own message
        box.write_config({"forwarding": {"srs": {"domain": "ours.example", **srs}}})
        r = Cli(box).run("config", "check")
        assert r.returncode == 1 and ("SRS needs a secret" in r.stdout + r.stderr) == missing
