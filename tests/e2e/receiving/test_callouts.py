"""Who exists: the next hop is asked with MAIL and RCPT, and what it says is remembered for all."""
import pytest

from harness import tls
from harness.box import Box
from harness.cli import Cli
from harness.dovecot import Mailboxes
from harness.ports import free_port
from harness.postfix import Postfix
from harness.smtp import mail
from harness.wait import wait_until


def asked(b, rcpt):
    return b.log("deliverer").events("callout", rcpt=rcpt)


def ask(b, rcpt, sender="a@src.example"):
    with b.smtp() as c:
        r = c.cmd(f"MAIL FROM:<{sender}>")
        return c.cmd(f"RCPT TO:<{rcpt}>") if r == 250 else r


@pytest.fixture
def mailboxes():
    d = Mailboxes({"alice@ours.example": "x"}, port=free_port())
    yield d
    d.close()


def test_mailboxes_of_dovecot(box, mailboxes):
    """No setting is needed: who has no mailbox is refused at RCPT, and a new one counts at once."""
    box.start(config={"ingress": {"own_domains": ["ours.example"], "callouts": {"negative_refresh": "1s"}},
                      "routes": [{"domain": "ours.example", "via": "lmtp:unix:" + mailboxes.lmtp}]})
    r = ask(box, "nobody@ours.example")
    assert (r.code, r.enhanced) == (550, "5.1.1"), str(r)
    for rcpt in ("alice@ours.example", "Alice+tag@ours.example", "postmaster@ours.example", "user@dest.example"):
        assert ask(box, rcpt) == 250
    box.submit("alice@ours.example", mail("for alice"))
    wait_until(lambda: any(b"for alice" in m for m in mailboxes.mails("alice@ours.example")), 30, "mail for alice")
    box.log("deliverer").wait("delivery", rcpt="alice@ours.example")
    assert len(asked(box, "alice@ours.example")) == 1  # the answer is remembered
    assert not mailboxes.mails("alice@ours.example")[0].startswith(b"Return-Path: <>")  # and no callout became a mail
    mailboxes.add("late@ours.example")
    wait_until(lambda: ask(box, "late@ours.example") == 250, 20, "the new mailbox")
    box.log("deliverer").wait("callout", rcpt="late@ours.example", status="exists")  # and not because the client had waited in vain
    assert ask(box, "nobody@ours.example") == 550
    mailboxes.stop()
    assert ask(box, "new@ours.example") == 250  # who cannot know lets nobody wait in vain
    assert ask(box, "alice@ours.example") == 250


def test_an_old_refusal_is_asked_about_again(box, mailboxes):
    """Also by the thread that has sent the first callout a moment ago."""
    box.start(config={"ingress": {"threads": 1, "own_domains": ["ours.example"], "callouts": {"negative_refresh": "1s"}},
                      "routes": [{"domain": "ours.example", "via": "lmtp:unix:" + mailboxes.lmtp}]})
    codes = set()
    wait_until(lambda: codes.add(ask(box, "nobody@ours.example").code) or 250 in codes or len(asked(box, "nobody@ours.example")) > 1, 20, poll=0.1)
    assert codes == {550}


def test_answers_outlive_a_process(box, mailboxes):
    box.start(config={"ingress": {"own_domains": ["ours.example"]}, "routes": [{"domain": "ours.example", "via": "lmtp:unix:" + mailboxes.lmtp}]})
    assert ask(box, "alice@ours.example") == 250
    wait_until(lambda: Cli(box).json("notes", "callout/"), 20, "the answer is stored")  # the ingress hears it before that
    box.restart("ingress", kill=True)
    box.restart("scheduler")
    wait_until(lambda: ask(box, "alice@ours.example") == 250, 30, "the scheduler")
    box.stop()  # the log is complete
    assert len(asked(box, "alice@ours.example")) == 1


def test_an_erasure_removes_the_answer(box, mailboxes):
    box.start(config={"ingress": {"own_domains": ["ours.example"]}, "routes": [{"domain": "ours.example", "via": "lmtp:unix:" + mailboxes.lmtp}]})
    assert ask(box, "alice@ours.example") == 250
    wait_until(lambda: Cli(box).json("notes", "callout/"), 20, "the answer is stored")
    Cli(box).ok("erase", "alice@ours.example", "--yes")
    assert "alice" not in Cli(box).ok("notes")


def test_off(box, mailboxes):
    box.start(config={"ingress": {"own_domains": ["ours.example"], "callouts": {"recipients": "off"}},
                      "routes": [{"domain": "ours.example", "via": "lmtp:unix:" + mailboxes.lmtp}]})
    assert ask(box, "nobody@ours.example") == 250
    assert not asked(box, "nobody@ours.example")


@pytest.fixture(scope="module")
def neighbour():
    """A Postfix that has one user, and asks us whether senders exist; we ask it the same."""
    b = Box("callouts")
    cert, key = tls.make(b.dir)
    b.postfix = Postfix(("127.0.0.1", b.listen_port), cert, key, "none", name="mx.pf.example", extra=f"""
mydestination = pf.example, mx.pf.example
local_recipient_maps = inline:{{real=x}}
mynetworks = 127.0.0.0/8
smtpd_sasl_auth_enable = no
smtpd_relay_restrictions = reject_unauth_destination
smtpd_recipient_restrictions = reject_unverified_sender
unverified_sender_reject_code = 550
address_verify_poll_delay = 1s
address_verify_map =
""")
    b.start(config={
        "queue": {"retry": ["1s"] * 20, "retry_jitter": "0%"},  # Postfix defers the first mail while it asks
        "ingress": {"own_domains": ["ours.example"], "relay_domains": ["pf.example"], "own_recipients": ["users"], "relay_recipients": ["all"],
                    "callouts": {"wait": "10s"},
                    "restrictions": {"rcpt": [{"if": "sender_table", "table": "friends"}, {"if": "unverified_sender"},
                                              {"if": "recipient_table", "table": "ours"}, {"if": "unverified_recipient", "then": "defer"}]}},
        "tables": [{"name": "users", "entries": ["u x"]}, {"name": "all", "entries": ["@pf.example x"]},
                   {"name": "ours", "entries": ["ours.example OK"]},
                   {"name": "friends", "entries": ["friend@pf.example OK", "u@ours.example OK"]}],
        "routes": [{"domain": d, "via": f"[127.0.0.1]:{b.postfix.plain_port}"} for d in ("pf.example", "mx.pf.example")]})
    yield b
    b.postfix.close()
    b.close()


@pytest.mark.parametrize("sender,rcpt,code,enhanced", [
    ("real@pf.example", "u@ours.example", 250, "2.1.5"),
    ("", "u@ours.example", 250, "2.1.5"),
    ("postmaster@pf.example", "u@ours.example", 250, "2.1.5"),
    ("friend@pf.example", "u@ours.example", 250, "2.1.5"),
    ("forged@pf.example", "u@ours.example", 550, "5.1.7"),
    ("real@pf.example", "forged@pf.example", 450, "4.1.1"),
])
def test_rules(neighbour, sender, rcpt, code, enhanced):
    r = ask(neighbour, rcpt, sender)
    assert (r.code, r.enhanced) == (code, enhanced), str(r)
    if code == 550:
        wait_until(lambda: neighbour.log("ingress").events("rejected", rule="rcpt.2:unverified_sender"), 20, "the log names the rule")


def test_two_who_ask_each_other(neighbour):
    """Postfix asks us whether the sender exists, and then we ask it whether its own sender does."""
    neighbour.submit("real@pf.example", sender="u@ours.example")
    wait_until(lambda: neighbour.log("deliverer").events("delivery", rcpt="real@pf.example", status="delivered"), 60, "Postfix takes it")
    assert asked(neighbour, "double-bounce@mx.pf.example")


def test_explain_asks_nobody(neighbour):
    said = Cli(neighbour).ok("explain", "--client", "192.0.2.1", "--from", "other@pf.example", "--to", "u@ours.example")
    assert "only about mail" in said and not asked(neighbour, "other@pf.example")
