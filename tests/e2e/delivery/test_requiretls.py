"""REQUIRETLS and TLS-Required: No (RFC 8689): where such mail may go, and what its sender hears."""
import pytest

from harness import tls
from harness.box import Box
from harness.sink import DEFAULT_EXTENSIONS
from harness.smtp import mail
from harness.wait import wait_until

OFFERS = (*DEFAULT_EXTENSIONS, "REQUIRETLS")


@pytest.fixture(scope="module")
def strict():
    b = Box("requiretls")
    own = tls.make(b.dir)
    certificate = tls.make(b.dir, "*.safe.example")
    context = tls.server_context(*certificate)

    def domain(name, host, **kw):
        s = b.new_sink(host=b.host(), **kw)
        b.dns.mx(name, (10, host, s.host))
        return s

    b.good = domain("good.safe.example", "mx.good.safe.example", tls=tls.server_context(*tls.make(b.dir, "mx.good.safe.example")), extensions=OFFERS)
    b.unaware = domain("unaware.safe.example", "mx.unaware.safe.example", tls=tls.server_context(*tls.make(b.dir, "mx.unaware.safe.example")))
    b.other = domain("other.safe.example", "mx.elsewhere.safe.example", tls=tls.server_context(*tls.make(b.dir, "mx.elsewhere.safe.example")), extensions=OFFERS)
    b.false = domain("false.safe.example", "mx.false.safe.example", tls=context, extensions=OFFERS)
    b.plain = domain("plain.example", "mx.plain.example")
    authorities = f"{b.dir}/authorities.pem"
    with open(authorities, "w") as out:
        for name in ("mx.good.safe.example", "mx.unaware.safe.example", "mx.elsewhere.safe.example"):
            out.write(open(f"{b.dir}/{name}.crt").read())
    b.start(config={
        "ingress": {"listeners": [{"name": "main", "address": f"127.0.0.1:{b.listen_port}", "tls": {"certificate": own[0], "key": own[1]}}]},
        "queue": {"retry": ["1s"] * 20, "retry_jitter": "0%", "delay_warning": "0s"},
        "delivery": {"tls": "required", "tls_ca_file": authorities}})
    yield b
    b.close()


def submit(b, rcpt, params=" REQUIRETLS", content=None):
    with b.smtp() as c:
        c.starttls()
        c.ehlo()
        assert "REQUIRETLS" in c.extensions
        c.message("boss@good.safe.example", rcpt, content or mail(body="secret\r\n"), params)


def test_only_where_it_is_offered(strict):
    submit(strict, "user@good.safe.example")
    t = strict.good.one("user@good.safe.example")
    assert t.session.tls and "REQUIRETLS" in t.sender_params


@pytest.mark.parametrize("name,why", [("unaware", "does not offer"), ("other", ""), ("false", ""), ("plain", "STARTTLS")])
def test_returned_at_once(strict, name, why):
    """Not offered; a certificate that names a host of the DNS' choice; one of nobody we trust; no TLS at all."""
    site = getattr(strict, name)
    to = f"user@{name}.example" if name == "plain" else f"user@{name}.safe.example"
    before = len(strict.good.all())
    submit(strict, to)
    report = wait_until(lambda: [t for t in strict.good.all()[before:] if t.sender == "" and to.encode() in t.content], 30, "the report")[0]
    assert b"Status: 5.7.30" in report.content and why.encode() in report.content
    assert "REQUIRETLS" in report.sender_params and b"secret" not in report.content
    assert not [t for t in site.all() if to in t.rcpts]


def test_other_mail_goes_there(strict):
    submit(strict, "user@unaware.safe.example")
    submit(strict, "second@unaware.safe.example", params="")
    strict.unaware.one("second@unaware.safe.example")


def test_tls_required_no(strict):
    """delivery.tls asks for TLS; this sender prefers a report that arrives."""
    submit(strict, "waits@plain.example", params="")
    submit(strict, "goes@plain.example", params="", content=mail(extra="TLS-Required: No\r\n"))
    assert not strict.plain.one("goes@plain.example").session.tls
    assert not [t for t in strict.plain.all() if "waits@plain.example" in t.rcpts]


def test_tls_required_no_does_not_expose_a_password(box):
    smarthost = box.new_sink(host=box.host(), extensions=["AUTH PLAIN"], strict=False)
    hop = f"[{smarthost.host}]:{smarthost.port}"
    box.start(config={"routes": [{"domain": "*", "via": hop}], "tables": [{"name": "logins", "entries": [f"{hop} office:secret"]}],
                      "delivery": {"tls": "required", "credentials_table": "logins", "credentials_tls": "optional"}})
    box.submit(content=mail(extra="TLS-Required: No\r\n"))
    wait_until(lambda: box.messages(state="scheduled"))
    assert smarthost.sessions and not [c for s in smarthost.sessions for c in s.commands if "AUTH" in str(c)]
