"""What is signed is what is sent, and only its owner's key signs it. One box has tenants, a milter and a content filter."""
import os

import pytest

from harness import users
from harness.box import Box
from harness.milter import CONTINUE, Milter, change_header
from harness.ports import free_port
from harness.smtp import Smtp, mail

from test_content_filters import Filter
from test_dkim import Keys, signatures, verified_by_dkimpy
from test_inject import Api, new_token

PASSWORD = "a password of the test"


def start(box, sender_login, milter, scanner):
    box.keys = Keys(box)
    box.keys.new("e1", "shop.example", "ed25519")
    box.keys.new("e1", "bank.example", "ed25519")
    box.keys.entries.append({**box.keys.entries[-1], "domain": ".bank.example"})
    box.keys.new("e1", "test.example", "ed25519")
    box.token, box.http_port = new_token(box, "app", "shop", "@shop.example"), free_port()
    users.add(box, os.path.join(box.dir, "users"), "shop", PASSWORD)
    rules = os.path.join(box.dir, "header_checks")
    with open(rules, "w", encoding="ascii") as f:
        f.write(f"/^Subject: scan/ FILTER smtp:[127.0.0.1]:{scanner.port}\n")
    logins = [{"login": name, "tenant": name, "senders": [f"@{name}.example"]} for name in ("shop", "bank")]
    box.start(config={**box.keys.config(), "routes": [{"domain": "filter:scan", "via": f"[127.0.0.1]:{scanner.port}"}], "ingress": {
        "listeners": [{"name": "main", "address": f"127.0.0.1:{box.listen_port}", "auth": "optional", "auth_in_clear": True},
                      {"name": "back", "kind": "private", "address": f"127.0.0.1:{scanner.back}", "filtered": True,
                       "xforward_networks": ["127.0.0.1"], "trusted_networks": ["127.0.0.1"]}],
        "auth": {"users": os.path.join(box.dir, "users"), "sender_login": sender_login, "logins": logins},
        "http": {"address": f"127.0.0.1:{box.http_port}", "tokens": os.path.join(box.dir, "tokens")},
        "checks": {"header": [rules]},
        "milters": [{"name": "m", "address": milter.address}]}})


@pytest.fixture(scope="module")
def served():
    box = Box("signing")
    try:
        with Milter() as box.milter, Filter(free_port()) as box.scanner:
            start(box, "reject", box.milter, box.scanner)
            yield box
    finally:
        box.close()


@pytest.fixture
def site(served):
    served.milter.answers = {}
    return served


def as_shop(box, rcpt, content, sender="news@shop.example"):
    with Smtp(box.address) as c:
        c.expect("AUTH PLAIN " + users.plain("shop", PASSWORD), 235)
        c.envelope(sender, rcpt)
        assert c.data(content) == 250
    return box.sink.one(rcpt).content


def signers(box, content):
    found = signatures(content)
    verified_by_dkimpy(box.keys, content, len(found))
    return [s["d"] for s in found]


AUTHORS = [
    ("news@shop.example", ["shop.example"]),
    ("Doe, John <news@shop.example>", ["shop.example"]),
    ("Shop; News <news@shop.example>", ["shop.example"]),
    ("We <3 you :-( <news@shop.example>", ["shop.example"]),
    ("news@shop.example, boss@bank.example", ["shop.example"]),
    ("boss@bank.example", []),
    ("boss@BANK.example.", []),
    ("boss@mail.bank.example", []),
    ("boss@bank.example, news@shop.example", []),
    ("Board: boss@bank.example;", []),
    ("\"news@shop.example\" <boss@bank.example>", []),
    ("Doe, John <boss@bank.example>", []),
    ("news@shop.example\r\nFrom: boss@bank.example", []),
    ("operator@test.example", []),
]


def test_a_login_gets_only_its_own_signature(site):
    for i, (author, expected) in enumerate(AUTHORS):
        content = as_shop(site, f"author{i}@dest.example", f"From: {author}\r\nSubject: hi\r\n\r\nhello\r\n".encode())
        assert signers(site, content) == expected, author
        assert f"From: {author}\r\n".encode() in content
    assert signers(site, as_shop(site, "null@dest.example", mail(sender="boss@bank.example"), sender="")) == []
    assert "may not send as" in site.log("deliverer").wait("dkim_failed")[0]["reason"]
    site.submit("trusted@dest.example", mail(sender="boss@bank.example"))
    assert signers(site, site.sink.one("trusted@dest.example").content) == ["bank.example"]


def test_a_milter_changes_the_author(site):
    site.milter.answers = {"E": [change_header(1, "From", "boss@bank.example"), CONTINUE]}
    assert signers(site, as_shop(site, "changed@dest.example", mail(sender="news@shop.example"))) == []
    note = {"from": "news@shop.example", "subject": "hi", "text": "hello"}
    Api(site.http_port, site.token).ok({**note, "to": ["changed-http@dest.example"]})
    assert signers(site, site.sink.one("changed-http@dest.example").content) == []
    site.milter.answers = {}
    Api(site.http_port, site.token).ok({**note, "to": ["http@dest.example"]})
    assert signers(site, site.sink.one("http@dest.example").content) == ["shop.example"]


@pytest.mark.parametrize("domain, expected", [("shop.example", ["shop.example"]), ("bank.example", [])])
def test_through_a_content_filter(site, domain, expected):
    forged = "X-Postrider-Signers: = bank.example\r\n"
    content = as_shop(site, f"scanned.{domain}@dest.example", mail("scan", sender="a@" + domain, extra=forged))
    assert b"X-Filtered" in content and b"X-Postrider-Signers" not in content
    assert signers(site, content) == expected


def test_without_a_limit_on_senders(box):
    """The login may use any address, but a domain that is given to another tenant stays that tenant's."""
    with Milter() as milter, Filter(free_port()) as scanner:
        start(box, "warn", milter, scanner)
        for domain, expected in (("bank.example", []), ("mail.bank.example", []), ("test.example", ["test.example"])):
            assert signers(box, as_shop(box, f"{domain}@dest.example", mail(sender="a@" + domain), "a@" + domain)) == expected


@pytest.mark.parametrize("lines", [1, 3000, 15000])
def test_a_report_is_signed_for_the_domain_above_the_host(site, lines):
    sender = f"back{lines}@src.example"
    site.submit("user@nowhere.example", mail(body="0123456789abcd\r\n" * lines), sender=sender, params=" RET=FULL")
    content = site.sink.one(sender).content
    assert b"MAILER-DAEMON@mx.test.example" in content and signers(site, content) == ["test.example"]
