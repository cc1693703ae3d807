"""Whoever got 250 hears of a failure, and a sender that may be forged gets no DSN."""

import base64
import contextlib

import pytest
from harness import feedback
from harness.box import MX, Box
from harness.cli import Cli
from harness.dns import Rule
from harness.dsn import Report
from harness.hosted import SENDER, Hosted
from harness.ports import free_port
from harness.smtp import Smtp, mail
from harness.wait import wait_until

CHIEF, PARTNER = "chief@dest.example", "127.0.0.10"
TRUSTED, STRANGER = "127.0.0.1", feedback.STRANGER


@pytest.fixture(scope="module")
def site():
    with contextlib.closing(Box("told")) as box:
        s = Hosted(box)
        s.filter_port = free_port()
        for domain, allowed in (("vouched.example", STRANGER), ("forged.example", "192.0.2.1")):
            box.dns.mx(domain, (10, "mx.dest.example", MX))
            box.dns.zone(f'{domain} TXT "v=spf1 ip4:{allowed} -all"')
        box.dns.mx("ours.example", (10, "mx.dest.example", MX))
        listeners = [
            {"name": "main", "address": f"127.0.0.1:{box.listen_port}", "auth": "optional", "auth_in_clear": True},
            {
                "name": "back",
                "address": f"127.0.0.1:{s.filter_port}",
                "kind": "private",
                "filtered": True,
                "trusted_networks": [TRUSTED],
                "xforward_networks": [TRUSTED],
            },
        ]
        rules = {"rcpt": [{"if": "client_table", "table": "partners", "then": "relay"}]}
        settings = {
            "ingress": {"listeners": listeners, "restrictions": rules},
            "tables": [
                {"name": "aliases", "entries": [f"postmaster@ours.example {CHIEF}"]},
                {"name": "partners", "entries": [f"{PARTNER} OK"]},
            ],
            "rewrite": {"virtual_aliases": ["aliases"]},
            "feedback": {"verp": {"classes": ["transactional", "normal", "bulk"], "domain": "bounces.src.example"}},
        }
        box.start(config=s.config(settings))
        yield s.sign_up()


@pytest.fixture
def box(site):
    return site.box


def name_of(fresh):
    return fresh.partition("@")[0]


def notices(box, about):
    """For the postmaster, when the queue is empty."""
    box.queue_empty()
    return [t.content for t in box.sink.all(CHIEF) if about.encode() in t.content]


def bounces(box, about):
    box.queue_empty()
    return [Report(t) for t in box.sink.all() if not t.sender and f"; {about}\r".encode() in t.content]


def by_smtp(site, to, extra="", notify="", login=False):
    sender = SENDER if login else "ann@src.example"
    with site.box.smtp() as c:
        c.ehlo()
        if login:
            c.expect("AUTH PLAIN " + base64.b64encode(f"\0apikey\0{site.secret}".encode()).decode(), 235)
        c.expect(f"MAIL FROM:<{sender}>", 250)
        c.expect(f"RCPT TO:<{to}>{notify}", 250)
        assert c.data(mail("Our offer", sender=sender, extra=extra)) == 250


QUIET = {
    "list mail": lambda site, to: by_smtp(site, to, extra="Precedence: bulk\r\n"),
    "credential": lambda site, to: by_smtp(site, to, login=True),
    "http": lambda site, to: site.mailgun(to),
    "never": lambda site, to: by_smtp(site, to, notify=" NOTIFY=NEVER"),
}


# ---- suppressed recipients


@pytest.mark.parametrize("how", [{}, {"extra": "Precedence: bulk\r\n", "notify": " NOTIFY=FAILURE"}])
def test_a_suppressed_recipient_bounces(site, box, fresh, how):
    Cli(box).ok("suppress", "add", fresh, "--cause", "bounce")
    by_smtp(site, fresh, **how)
    [report] = bounces(box, fresh)
    assert report.rcpt(fresh)["Status"] == "5.1.1" and "suppression list: earlier mail" in report.text
    assert len(feedback.events(box, "deleted", recipient=fresh)) == 1
    assert not feedback.events(box, "bounced", recipient=fresh)


@pytest.mark.advances_clock
def test_that_bounce_does_not_wait_for_other_recipients(box, fresh):
    sender = name_of(fresh) + "@src.example"
    Cli(box).ok("suppress", "add", fresh)
    id_ = box.submit([fresh, "later." + fresh], sender=sender)
    assert [r["Final-Recipient"] for r in Report(box.sink.one(sender, 90)).rcpts] == [f"rfc822; {fresh}"]
    Cli(box).ok("msg", "delete", id_)


@pytest.mark.parametrize("way", QUIET)
def test_others_get_only_the_event_of_a_suppression(site, box, fresh, way):
    Cli(box).ok("suppress", "add", fresh)
    QUIET[way](site, fresh)
    assert not bounces(box, fresh) and feedback.events(box, "deleted", recipient=fresh)


# ---- later bounces


def bounce_later(box, to):
    letter = box.sink.one(to)
    assert letter.sender.startswith("bounce-")
    report = feedback.status(to, "failed", "5.2.2", letter.content + b"Buy pills.\r\n")
    box.submit(letter.sender, report, sender="", source=STRANGER)


def test_a_later_bounce_is_passed_on_once(site, box, fresh):
    by_smtp(site, fresh)
    bounce_later(box, fresh)
    bounce_later(box, fresh)
    [report] = bounces(box, fresh)
    assert report.message["To"] == "ann@src.example" and report.rcpt(fresh)["Status"] == "5.2.2"
    assert b"Subject: Our offer" in report.raw and b"pills" not in report.raw


@pytest.mark.parametrize("way", QUIET)
def test_others_get_only_the_event_of_a_later_bounce(site, box, fresh, way):
    QUIET[way](site, fresh)
    bounce_later(box, fresh)
    assert not bounces(box, fresh) and feedback.events(box, "bounced_later", recipient=fresh)


# ---- bounces that fail


@pytest.mark.parametrize(("extra", "n"), [("", 1), ("Precedence: bulk\r\n", 0)])
def test_the_postmaster_hears_of_a_persons_lost_bounce(box, fresh, extra, n):
    sender = f"gone.{name_of(fresh)}@src.example"
    box.submit("gone." + fresh, mail(body="private words\r\n", extra=extra), sender=sender)
    assert [b"private words" in notice for notice in notices(box, sender)] == [False] * n


# ---- untrusted clients


@pytest.mark.parametrize(("domain", "client"), [("vouched.example", STRANGER), ("forged.example", PARTNER)])
def test_a_sender_that_spf_or_a_rule_vouches_for_gets_its_bounce(box, fresh, domain, client):
    sender, to = (f"{name_of(fresh)}@{domain}", "gone." + (fresh if client == PARTNER else "x@ours.example"))
    box.submit(to, sender=sender, source=client)
    assert Report(box.sink.one(sender)).rcpt(to) and not notices(box, sender)


@pytest.mark.parametrize("domain", ["forged.example", "src.example", "ours.example", "silent.example"])
def test_the_postmaster_gets_the_bounce_of_any_other(box, fresh, domain):
    box.dns.rules["silent.example"] = Rule(silent=True)
    sender = f"{name_of(fresh)}@{domain}"
    box.submit("gone.x@ours.example", mail(body="private words\r\n"), sender=sender, source=STRANGER)
    [notice] = notices(box, sender)
    assert b"may be forged" in notice and b"gone.x@ours.example" in notice and b"private words" not in notice
    assert not box.sink.all(sender)


@pytest.mark.parametrize(("domain", "n"), [("vouched.example", 1), ("forged.example", 0)])
def test_a_forged_sender_gets_no_report_of_success(box, fresh, domain, n):
    sender, extensions = f"{name_of(fresh)}@{domain}", box.sink.extensions
    plain = box.new_sink(host=box.host(), extensions=[x for x in extensions if x != "DSN"])
    box.dns.mx(plain_domain := f"{name_of(fresh)}.example", (10, f"mx.{plain_domain}", plain.host))
    box.write_config({"ingress": {"relay_domains": [plain_domain]}})
    Cli(box).ok("config", "apply")
    with box.smtp(source=STRANGER) as c:
        c.ehlo()
        c.expect(f"MAIL FROM:<{sender}>", 250)
        c.expect(f"RCPT TO:<x@{plain_domain}> NOTIFY=SUCCESS", 250)
        assert c.data(mail()) == 250
    assert plain.one() and not notices(box, sender) and len(box.sink.all(sender)) == n


@pytest.mark.parametrize(
    ("domain", "client", "bounced"),
    [
        ("vouched.example", STRANGER, True),
        ("forged.example", STRANGER, False),
        ("forged.example", TRUSTED, True),
        ("ours.example", STRANGER, True),
    ],
)
def test_behind_a_content_filter_the_first_client_counts(site, box, fresh, domain, client, bounced):
    sender = f"{name_of(fresh)}@{domain}"
    with Smtp(("127.0.0.1", site.filter_port)) as c:
        c.ehlo()
        c.expect(f"XFORWARD ADDR={client} SOURCE=REMOTE", 250)
        c.expect(f"MAIL FROM:<{sender}>", 250)
        c.expect("RCPT TO:<gone.x@ours.example>", 250)
        assert c.data(mail()) == 250
    assert (len(notices(box, sender)), len(box.sink.all(sender))) == (not bounced, bounced)


# ---- a deleted tenant


def test_each_person_of_a_deleted_tenant_gets_a_bounce(site, box, fresh):
    site.api.add_tenant("office", [{"name": "office.example"}])
    site.api.verified_domain("office", "office.example")
    box.dns.mx("office.example", (10, "mx.dest.example", MX))
    listeners = [{**box.config["ingress"]["listeners"][0], "tenant": "office"}, box.config["ingress"]["listeners"][1]]
    box.write_config({"ingress": {"listeners": listeners}})
    Cli(box).ok("config", "apply")
    people = [f"person{i}@office.example" for i in range(9)]
    for person in people:
        box.submit("later." + fresh, mail(sender=person), sender=person)
    site.api.delete("tenants", "office", cascade="true")
    wait_until(lambda: all(box.sink.all(person) for person in people), 60, "a bounce for each")
