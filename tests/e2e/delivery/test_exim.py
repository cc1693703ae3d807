"""Exim as the other side: its TLS is GnuTLS, and it can be set to know neither 8BITMIME nor SMTPUTF8."""
import os

import pytest

from harness.box import Box
from harness.exim import EXIM, Exim
from harness.published import World
from harness.smtp import mail
from harness.eight_bit import MESSAGES, read
from harness.dkim_keys import Keys, verified_by_dkimpy
from harness.dsn import Report

pytestmark = pytest.mark.skipif(not os.path.exists(EXIM), reason="needs tests/exim.sh")

OLD = "accept_8bitmime = false\nsmtputf8_advertise_hosts =\n"


@pytest.fixture(scope="module")
def w():
    w = World(Box("exim"))
    b = w.box
    certificate, key = w.authority.issue("mx.sts.example")
    w.exim = e = Exim((b.sink.host, b.smtp_port), certificate, key, OLD + "dsn_advertise_hosts = *\n")
    for name in ("dane", "false", "sts", "other-name", "plain"):
        w.dns.mx(f"{name}.example", (10, f"mx.{name}.example", e.host))
    w.dns.tlsa("mx.dane.example", e.port, certificate)
    w.dns.tlsa("mx.false.example", e.port, w.stranger.file)
    w.policy("sts.example")
    w.policy("other-name.example")
    w.dns.publish()
    w.keys = Keys(b)
    w.keys.new("r1")
    b.start(config={**w.settings(smtp_port=e.port), **w.keys.config(),
                    "routes": [{"domain": "src.example", "via": f"[{b.sink.host}]:{b.smtp_port}"}]})
    yield w
    e.close()
    w.close()


@pytest.mark.parametrize("name", ["dane", "sts"])
def test_verified(w, name):
    r = w.send(f"user@{name}.example")
    assert (r["status"], r["cert"]) == ("delivered", "verified")
    assert b"TLS1.3" in w.box.sink.one(f"user@{name}.example").header


@pytest.mark.parametrize("name,why", [("false", "no matching DANE"), ("other-name", "hostname mismatch")])
def test_mail_waits(w, name, why):
    r = w.send(f"user@{name}.example")
    assert r["status"] == "deferred" and why in r["reply"]
    assert f"user@{name}.example" not in w.exim.log()


@pytest.mark.parametrize("name", ["text", "nested", "large"])
def test_converted_and_still_signed(w, name):
    content = MESSAGES[name].encode()
    assert w.send(f"{name}@plain.example", content=content, params=" BODY=8BITMIME SMTPUTF8")["status"] == "delivered"
    got = w.box.sink.one(f"{name}@plain.example").content
    assert got.isascii() and read(got) == read(content)
    verified_by_dkimpy(w.keys, got, 1)


def test_refusal_is_reported(w):
    w.box.submit("nobody@plain.example", sender="refused@src.example")
    r = Report(w.box.sink.one("refused@src.example")).rcpt("nobody@plain.example")
    assert (r["Action"], r["Status"]) == ("failed", "5.1.1") and "nobody lives here" in r["Diagnostic-Code"]


def test_wish_for_a_report_is_passed_on(w):
    """RFC 3461 5.2.1: a host with DSN takes over the duty, so we send no report of our own."""
    with w.box.smtp() as c:
        c.expect("MAIL FROM:<wishes@src.example> ENVID=order+2B7 RET=HDRS", 250)
        c.expect("RCPT TO:<told@plain.example> NOTIFY=SUCCESS ORCPT=rfc822;first@plain.example", 250)
        assert c.data(mail()) == 250
    t = w.box.sink.one("told@plain.example")
    assert (t.sender_params["ENVID"], t.sender_params["RET"]) == ("order+2B7", "HDRS")
    assert t.rcpt_params == [{"NOTIFY": "SUCCESS", "ORCPT": "rfc822;first@plain.example"}]
    assert not w.box.sink.all("wishes@src.example")
