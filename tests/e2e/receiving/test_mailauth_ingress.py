"""ingress.mailauth: the ingress checks mail of strangers, marks it, and does what the domain in From asks for."""
import re

import dkim
import dnslib
import pytest

from harness.box import Box
from harness.cli import Cli
from harness.dns import Rule
from harness.smtp import Smtp
from harness.wait import wait_until

from harness.mailauth import DOMAIN, Keys, seal

GOOD, BAD, FRIEND, TRUSTED = "192.0.2.1", "192.0.2.2", "192.0.2.3", "10.0.0.1"
FORGED = "Authentication-Results: mx.test.example; dmarc=pass\r\n"
OTHER = "Authentication-Results: other.example; dmarc=pass\r\n"


@pytest.fixture(scope="module")
def guarded(request):
    b = Box("mailauth")
    b.write_config()
    b.keys = Keys(b)
    for name, text in {
            "strict.example": f"v=spf1 ip4:{GOOD} -all", "_dmarc.strict.example": "v=DMARC1; p=reject",
            "_dmarc.odd.example": "v=DMARC1; p=reject", "_dmarc.milder.example": "v=DMARC1; p=quarantine",
            "_dmarc.free.example": "v=DMARC1; p=none", "_dmarc.exempt.example": "v=DMARC1; p=reject",
            "refused.example": "v=spf1 -all"}.items():
        b.dns.add(name, "TXT", dnslib.RR(name + ".", dnslib.QTYPE.TXT, ttl=60, rdata=dnslib.TXT([text])))
    b.dns.rules["_dmarc.silent.example"] = Rule(silent=True)
    b.start(config={"ingress": {
        "listeners": [{"name": "main", "address": f"127.0.0.1:{b.listen_port}", "proxy_networks": ["127.0.0.1/32"]}],
        "trusted_networks": ["10.0.0.0/8"], "own_domains": ["dest.example"],
        "mailauth": {"policy": "reject", "trusted_sealers": [DOMAIN], "exempt_networks": [FRIEND + "/32"], "exempt_domains": ["exempt.example"],
                     "timeout": "8s"},
        "restrictions": {"rcpt": [{"if": "trusted_network"}, {"if": "spf"}],
                         "end_of_data": [{"if": "dmarc", "results": ["permerror"]}, {"if": "dkim", "results": ["fail"], "then": "warn"}]},
    }})
    yield b
    b.close()


def connect(b, client):
    c = Smtp(b.address, greet=False)
    c.send(f"PROXY TCP4 {client} 127.0.0.1 4711 25\r\n")
    assert c.reply() == 220
    c.ehlo("client.example")
    return c


def content(domain, head="", body="hello\r\n"):
    return f"{head}From: Joe <joe@{domain}>\r\nSubject: {domain}\r\n\r\n{body}".encode()


def send(b, client, data, rcpt="user@dest.example", sender="joe@nowhere.example"):
    """The reply to the message."""
    with connect(b, client) as c:
        c.envelope(sender, rcpt)
        return c.data(data)


def arrived(b, rcpt):
    """(fields of Authentication-Results unfolded, whole content)"""
    data = b.sink.one(rcpt).content
    header = data.split(b"\r\n\r\n", 1)[0].replace(b"\r\n\t", b" ").decode("latin-1")
    return re.findall(r"(?im)^Authentication-Results: (.*?)\r?$", header), data


def test_marked(guarded, fresh):
    assert send(guarded, GOOD, content("strict.example", FORGED + OTHER), fresh, "a@strict.example") == 250
    fields, data = arrived(guarded, fresh)
    assert len(fields) == 2 and fields[1] == "other.example; dmarc=pass"
    assert fields[0].startswith("mx.test.example; spf=pass smtp.mailfrom=strict.example; dkim=none; dmarc=pass header.from=strict.example")
    assert re.match(rb"Received: .*\r\n([ \t].*\r\n)+Authentication-Results: mx.test.example;", data) and data.endswith(b"\r\n\r\nhello\r\n")


@pytest.mark.parametrize("size", [10, 250_000, 262_100, 3_000_000])
def test_signature_of_any_size(guarded, fresh, size):
    """What the ingress adds changes nothing that is signed, wherever a large body is cut."""
    message = content(DOMAIN, FORGED, "x" * 70 + "\r\n" + "line of text \r\n" * (size // 15))
    message = dkim.sign(message, b"s", DOMAIN.encode(), guarded.keys.pem, include_headers=[b"from", b"subject"]) + message
    assert send(guarded, BAD, message, fresh) == 250
    fields, data = arrived(guarded, fresh)
    assert len(fields) == 1 and "dkim=pass header.d=odd.example" in fields[0] and "dmarc=pass" in fields[0]
    assert dkim.DKIM(data).verify(dnsfunc=guarded.keys.txt) and data.split(b"\r\n\r\n", 1)[1] == message.split(b"\r\n\r\n", 1)[1]


def test_refused(guarded):
    r = send(guarded, BAD, content("strict.example", FORGED))
    assert r == 550 and r.enhanced == "5.7.26" and "strict.example" in r.text
    wait_until(lambda: guarded.log("ingress").events("dmarc_failed", domain="strict.example", action="refused"), 10, "logged")


@pytest.mark.parametrize("authors", ["joe@strict.example.", "joe@strict.example, nobody", "nobody\r\nFrom: joe@strict.example",
                                     "joe@exempt.example, joe@strict.example"])
def test_no_form_of_from_hides_a_domain(guarded, authors):
    r = send(guarded, BAD, f"From: {authors}\r\n\r\nhello\r\n".encode())
    assert r == 550 and "DMARC: " in r.text, r  # by the policy, not by the rule about permerror


def test_held(guarded, fresh):
    """quarantine: the message waits with its reason until somebody releases it."""
    assert send(guarded, BAD, content("milder.example"), fresh) == 250
    held = wait_until(lambda: [m for m in guarded.messages() if m["state"] == "held"], 20, "it is held")
    assert len(held) == 1
    cli = Cli(guarded)
    assert "milder.example has not authenticated" in cli.ok("msg", "get", held[0]["id"])
    cli.ok("msg", "release", held[0]["id"])
    assert "dmarc=fail (p=quarantine) header.from=milder.example" in arrived(guarded, fresh)[0][0]


@pytest.mark.parametrize("client,domain,says", [
    (BAD, "free.example", "dmarc=fail (p=none)"), (BAD, "unpublished.example", "dmarc=none"), (FRIEND, "strict.example", "dmarc=fail (p=reject)"),
    (BAD, "exempt.example", "dmarc=fail (p=reject)"), (BAD, "silent.example", "dmarc=temperror")])
def test_only_marked(guarded, fresh, client, domain, says):
    assert send(guarded, client, content(domain), fresh) == 250
    assert says in arrived(guarded, fresh)[0][0]


def test_sealed(guarded, fresh):
    """A trusted forwarder has seen that DMARC passed."""
    message = content("strict.example")
    assert send(guarded, BAD, seal(guarded.keys, message), fresh) == 250
    assert "arc=pass (i=1)" in arrived(guarded, fresh)[0][0]
    assert send(guarded, BAD, seal(guarded.keys, message).replace(b"dmarc=pass", b"dmarc=fail")) == 550


def test_trusted_client(guarded, fresh):
    assert send(guarded, TRUSTED, content("strict.example", FORGED), fresh) == 250
    assert arrived(guarded, fresh)[0] == ["mx.test.example; dmarc=pass"]


def test_restriction_lists(guarded):
    with connect(guarded, BAD) as c:
        c.expect("MAIL FROM:<a@refused.example>", 250)
        r = c.cmd("RCPT TO:<user@dest.example>")
        assert r == 550 and r.enhanced == "5.7.23"
    r = send(guarded, BAD, b"Subject: nobody\r\n\r\nhello\r\n")
    assert r == 550 and r.enhanced == "5.7.26"
    assert "refused by rcpt.2:spf: 550 5.7.23" in Cli(guarded).run(
        "explain", "--client", BAD, "--helo", "x.example", "--from", "a@refused.example", "--to", "user@dest.example").stdout


def test_chunks(guarded, fresh):
    data = content(DOMAIN)
    data = dkim.sign(data, b"s", DOMAIN.encode(), guarded.keys.pem) + data
    with connect(guarded, BAD) as c:
        c.envelope("a@nowhere.example", fresh)
        for at in range(0, len(data), 100):
            c.send(f"BDAT {len(data[at:at + 100])}\r\n".encode() + data[at:at + 100])
            assert c.reply() == 250
        c.expect("BDAT 0 LAST", 250)
    assert "dkim=pass" in arrived(guarded, fresh)[0][0]


def test_client_goes_away(guarded, fresh):
    """In the middle of the check: the next one is not harmed."""
    for _ in range(20):
        c = connect(guarded, BAD)
        c.envelope("a@nowhere.example", "user@dest.example")
        c.expect("DATA", 354)
        c.send(content("silent.example", body="x" * 400_000 + "\r\n") + b".\r\n")
        c.reset()
    assert send(guarded, BAD, content("free.example"), fresh) == 250
