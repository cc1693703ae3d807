"""What is signed is what is sent, and only its owner's key signs it. One box has tenants, a milter and a content
filter."""
import os

import pytest

from harness import users
from harness.box import Box
from harness.milter import CONTINUE, Drop, Milter, body, change_header, delete_rcpt
from harness.ports import free_port
from harness.smtp import Smtp, mail
from harness.wait import wait_until

from harness.content_filter import Filter
from harness.dkim_keys import Keys, signatures, verified_by_dkimpy
from harness.inject import Api, new_token

PASSWORD = "a password of the test"


def start(box, milter, scanner, **auth):
    box.keys = Keys(box)
    box.keys.new("e1", "shop.example", "ed25519")
    box.keys.new("e1", "bank.example", "ed25519")
    box.keys.entries.append({**box.keys.entries[-1], "domain": ".bank.example"})
    box.keys.new("e1", "test.example", "ed25519")
    box.token, box.http_port = new_token(box, "app", "shop", "@shop.example"), free_port()
    box.open_token, box.shop_port = new_token(box, "open", "shop"), free_port()
    for login in ("shop", "unlisted"):
        users.add(box, os.path.join(box.dir, "users"), login, PASSWORD)
    rules = os.path.join(box.dir, "header_checks")
    with open(rules, "w", encoding="ascii") as f:
        f.write(f"/^Subject: scan/ FILTER smtp:[127.0.0.1]:{scanner.port}\n")
    logins = [{"login": name, "tenant": name, "senders": [f"@{name}.example"]} for name in ("shop", "bank")]
    box.other = box.new_sink(host=box.host(), extensions=["PIPELINING"])
    other = f"[{box.other.host}]:{box.other.port}"
    aliases = ["info@src.example ann@src.example, bob@branch.example", "pm@ours.example chief@src.example"]
    box.start(
        config={
            **box.keys.config(),
            "routes": [
                {"domain": "filter:scan", "via": f"[127.0.0.1]:{scanner.port}"},
                {"domain": "old.example", "via": other},
            ],
            "tables": [
                {"name": "aliases", "entries": aliases},
                {"name": "ways", "entries": [f"branch.example smtp:{other}"]},
            ],
            "rewrite": {"virtual_aliases": ["aliases"]},
            "routing": {"recipient_tables": ["ways"]},
            "reports": {"notify": ["2bounce"], "postmaster": "pm@ours.example"},
            "ingress": {
                "listeners": [
                    {
                        "name": "main",
                        "address": f"127.0.0.1:{box.listen_port}",
                        "auth": "optional",
                        "auth_in_clear": True,
                    },
                    {"name": "shop", "address": f"127.0.0.1:{box.shop_port}", "tenant": "shop", "may_set": ["class"]},
                    {
                        "name": "back",
                        "kind": "private",
                        "address": f"127.0.0.1:{scanner.back}",
                        "filtered": True,
                        "xforward_networks": ["127.0.0.1"],
                        "trusted_networks": ["127.0.0.1"],
                    },
                ],
                "auth": {"users": os.path.join(box.dir, "users"), "logins": logins, **auth},
                "http": {"address": f"127.0.0.1:{box.http_port}", "tokens": os.path.join(box.dir, "tokens")},
                "checks": {"header": [rules]},
                "milters": [{"name": "m", "address": milter.address}],
            },
        }
    )


@pytest.fixture(scope="module")
def served():
    box = Box("signing")
    try:
        with Milter() as box.milter, Filter(free_port()) as box.scanner:
            start(box, box.milter, box.scanner, sender_login="reject")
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


@pytest.mark.parametrize("domain, expected", [("shop.example", ["shop.example"]), ("bank.example", [])])
def test_a_tenants_listener_and_its_token_without_senders(site, domain, expected):
    with Smtp(("127.0.0.1", site.shop_port)) as c:
        c.envelope("a@" + domain, f"listener.{domain}@dest.example")
        assert c.data(mail(sender="a@" + domain)) == 250
    Api(site.http_port, site.open_token).ok(
        {"from": "a@" + domain, "to": [f"token.{domain}@dest.example"], "subject": "hi", "text": "x"}
    )
    for door in ("listener", "token"):
        assert signers(site, site.sink.one(f"{door}.{domain}@dest.example").content) == expected


def test_without_a_limit_on_senders(box):
    """The login may use any address, but a domain that is given to another tenant stays that tenant's."""
    with Milter() as milter, Filter(free_port()) as scanner:
        start(box, milter, scanner, sender_login="warn")
        for domain, expected in (("bank.example", []), ("mail.bank.example", []), ("test.example", ["test.example"])):
            assert (
                signers(box, as_shop(box, f"{domain}@dest.example", mail(sender="a@" + domain), "a@" + domain))
                == expected
            )


def test_by_default_a_login_keeps_to_the_senders_that_it_lists(box):
    with Milter() as milter, Filter(free_port()) as scanner:
        start(box, milter, scanner)
        assert signers(box, as_shop(box, "own@dest.example", mail(sender="news@shop.example"))) == ["shop.example"]
        assert signers(box, as_shop(box, "from@dest.example", mail(sender="a@test.example"))) == []
        for login, code in (("shop", 553), ("unlisted", 250)):
            with Smtp(box.address) as c:
                c.expect("AUTH PLAIN " + users.plain(login, PASSWORD), 235)
                c.expect("MAIL FROM:<a@test.example>", code)


@pytest.mark.parametrize("lines", [1, 3000, 15000])
def test_a_report_is_signed_for_the_domain_above_the_host(site, lines):
    sender = f"back{lines}@src.example"
    site.submit(f"{lines}@nowhere.example", mail(body="0123456789abcd\r\n" * lines), sender=sender, params=" RET=FULL")
    content = site.sink.one(sender).content
    assert b"MAILER-DAEMON@mx.test.example" in content and signers(site, content) == ["test.example"]


def test_reports_pass_aliases_and_routing_tables(site):
    site.submit("user@nowhere.example", sender="info@src.example")
    for report in (site.sink.one("ann@src.example"), site.other.one("bob@branch.example")):
        assert report.sender == "" and signers(site, report.content) == ["test.example"]
    assert not site.sink.all("info@src.example")
    site.submit("other@nowhere.example", sender="gone@nowhere.example")
    assert site.sink.one("chief@src.example").sender == "double-bounce@mx.test.example"


def test_a_report_that_is_led_through_a_listener_passes_no_filter(box):
    port, keys = free_port(), Keys(box)
    keys.new("e1", "test.example", "ed25519")
    with Milter() as milter, Filter(free_port(), eod="554 5.7.0 spam") as scanner:
        box.start(
            config={
                **keys.config(by="sender"),
                "routes": [
                    {"domain": "filter:scan", "via": f"[127.0.0.1]:{scanner.port}"},
                    {"domain": "filter:reports", "via": f"[127.0.0.1]:{port}"},
                ],
                "ingress": {
                    "content_filter": "scan",
                    "milters": [{"name": "m", "address": milter.address}],
                    "listeners": [
                        {"name": "main", "address": f"127.0.0.1:{box.listen_port}"},
                        {
                            "name": "reports",
                            "kind": "private",
                            "address": f"127.0.0.1:{port}",
                            "trusted_networks": ["127.0.0.1"],
                        },
                        {"name": "back", "kind": "private", "address": f"127.0.0.1:{scanner.back}", "filtered": True},
                    ],
                },
            }
        )
        for sender in ("ann@src.example", "bob@src.example"):
            box.submit(sender=sender)
            report = box.sink.one(sender).content
            assert b"554 5.7.0 spam" in report
            verified_by_dkimpy(keys, report, 1)
        assert milter.commands().count("E") == 2


HEAD = b"From: news@shop.example\r\nSubject: hi\r\n"
MBOX = b"From news@shop.example Sat Nov 21 10:00:00 2026\r\n"


def test_lines_that_are_no_fields(site):
    for i, (sent, expected) in enumerate(
        [
            (HEAD + b"The backup has failed: look.\r\n", HEAD + b"\r\nThe backup has failed: look.\r\n"),
            (
                HEAD + b"broken\r\nTo: a@dest.example\r\n\r\nx\r\n",
                HEAD + b"\r\nbroken\r\nTo: a@dest.example\r\n\r\nx\r\n",
            ),
            (HEAD + b"text\r\n" * 60000, HEAD + b"\r\n" + b"text\r\n" * 60000),
            (MBOX + HEAD + b"text\r\n", b"X-Mailbox-Line: " + MBOX + HEAD + b"\r\ntext\r\n"),
        ]
    ):
        content = as_shop(site, f"junk{i}@dest.example", sent)
        assert content.endswith(expected) and signers(site, content) == ["shop.example"]
    Api(site.http_port, site.token).ok(HEAD + b"broken\r\n\r\nx\r\n", kind="message/rfc822",
                                       query="?from=news@shop.example&to=junk-http@dest.example")
    content = site.sink.one("junk-http@dest.example").content
    assert content.endswith(b"\r\n\r\nbroken\r\n\r\nx\r\n") and signers(site, content) == ["shop.example"]


@pytest.mark.parametrize("lines", [1, 40000])
def test_a_milters_body_with_line_feeds(site, lines):
    site.milter.answers = {"E": [*body(b"one\r"), *body(b"\ntwo\r"), *body(b"line \n" * lines + b"end"), CONTINUE]}
    content = as_shop(site, f"footer{lines}@dest.example", HEAD + b"\r\nx\r\n")
    assert (
        b"\r\n\r\none\r\ntwo\r\n" in content
        and content.endswith(b"end\r\n")
        and signers(site, content) == ["shop.example"]
    )


def test_a_milter_removes_only_the_recipient_that_it_names(site):
    site.milter.answers = {"E": [delete_rcpt("<away@dest.example>"), delete_rcpt("<pm@ours.example>"), CONTINUE]}
    with site.smtp() as c:
        c.expect("MAIL FROM:<s@src.example>", 250)
        for rcpt in ("away@dest.example", "deputy@dest.example", "pm@ours.example"):
            c.expect(f"RCPT TO:<{rcpt}> ORCPT=rfc822;away@dest.example", 250)
        assert c.data(mail("orcpt")) == 250
    site.sink.one("deputy@dest.example")
    site.queue_empty()
    assert [t.rcpts for t in site.sink.all() if b"Subject: orcpt" in t.content] == [["deputy@dest.example"]]


def test_a_field_that_is_too_long_for_libmilter(site):
    def as_libmilter(_, data):
        if len(data) > 65535:
            raise Drop()
        return CONTINUE

    site.milter.answers = {"L": as_libmilter}
    with site.smtp() as c:
        for names, code in ((3500, 552), (2500, 250)):
            c.envelope("s@src.example", "long@dest.example")
            assert c.data(HEAD + b"To: " + b",\r\n ".join([b"someone@dest.example"] * names) + b"\r\n\r\nx\r\n") == code


@pytest.mark.parametrize("lines", [1, 30000])
def test_an_address_in_the_header_is_never_garbled(site, lines):
    sender = f"umlaut{lines}@src.example"
    site.submit(
        f"u{lines}@old.example",
        mail(extra="Reply-To: jörg@src.example\r\n", body="0123456789\r\n" * lines),
        sender=sender,
    )
    wait_until(lambda: site.sink.all(sender) or site.other.all(f"u{lines}@old.example"), 30, "returned or delivered")
    assert not site.other.all(f"u{lines}@old.example") and b"Status: 5.6.7" in site.sink.one(sender).content
