"""What the values of access tables, and the answers of policy servers, do to a message that is accepted (Postfix: access(5))."""
import pytest

from harness.box import Box
from harness.cli import Cli
from harness.ports import free_port

from harness.content_filter import Filter
from harness.milter_talk import MAIL, header_of, talk
from harness.policy_server import Server


@pytest.fixture(scope="module")
def served():
    b, back = Box("actions"), free_port()
    with Server() as b.policy, Filter(back) as b.filter:
        ask = [{"if": "policy_service", "service": "p"}]
        b.dns.zone("xn--bcher-kva.example MX 10 mx.dest.example")
        b.start(config={
            "tables": [{"name": "senders", "entries": ["trap@ DISCARD", "watched@ BCC team@ours.example", "soft@ DEFER_IF_REJECT"]},
                       {"name": "aliases", "entries": ["team@ours.example team@dest.example"]}],
            "rewrite": {"virtual_aliases": ["aliases"]}, "routes": [{"domain": "filter:one", "via": f"[127.0.0.1]:{b.filter.port}"}],
            "ingress": {
                "listeners": [{"name": "main", "address": f"127.0.0.1:{b.listen_port}", "complete_headers": "never"},
                              {"name": "back", "kind": "private", "address": f"127.0.0.1:{back}", "filtered": True, "xforward_networks": ["127.0.0.1"]}],
                "policy_services": [{"name": "p", "address": b.policy.address}],
                "restrictions": {"connect": ask, "helo": ask, "data": ask, "end_of_data": ask,
                                 "rcpt": [{"if": "sender_table", "table": "senders"}, {"if": "unknown_sender_domain"}, *ask]}}})
        yield b
        b.close()


def ordered(b, state, action, rcpt, content=MAIL):
    """Sends two messages in one session: one with the answer, and then one for which the server has nothing more to say."""
    b.policy.answers = {state: action}
    with b.smtp() as c:
        assert talk(c, content, [rcpt]) == 250
        b.policy.answers = "DUNNO"
        assert talk(c, rcpts=["next-" + rcpt]) == 250


STATES = ["CONNECT", "EHLO", "RCPT", "DATA", "END-OF-MESSAGE"]


@pytest.mark.parametrize("state", STATES)
def test_discard(served, fresh, state):
    """What was said about a client counts for its whole session; what was said about a message only for that."""
    ordered(served, state, "DISCARD junk", fresh, MAIL + b"0123456789abcd\r\n" * (40000 if state == "DATA" else 1))
    served.queue_empty()
    assert not served.sink.all(fresh) and len(served.sink.all("next-" + fresh)) == (state not in STATES[:2])
    assert "DISCARD junk" in served.log("ingress").wait("restriction_action")[-1]["detail"]


@pytest.mark.parametrize("state", ["EHLO", "RCPT", "END-OF-MESSAGE"])
def test_redirect(served, fresh, state):
    ordered(served, state, f"REDIRECT other-{fresh}", fresh)
    served.queue_empty()
    assert not served.sink.all(fresh) and len(served.sink.all("other-" + fresh)) == 1 + (state == "EHLO")


def test_filter(served, fresh):
    ordered(served, "RCPT", f"FILTER smtp-amavis:[127.0.0.1]:{served.filter.port}", fresh)
    assert b"X-Filtered" in served.sink.one(fresh).content and b"X-Filtered" not in served.sink.one("next-" + fresh).content
    for wrong in ("FILTER smtp:[127.0.0.1]:1", "FILTER", "REDIRECT", "BCC no address"):
        served.policy.answers = {"RCPT": wrong}
        with served.smtp() as c:
            assert talk(c) == 451, wrong
    served.policy.answers = "DUNNO"


def test_hold_and_prepend_for_a_client(served, fresh):
    served.policy.answers = {"CONNECT": "PREPEND X-Client: odd", "EHLO": "HOLD odd name", "RCPT": "PREPEND X-Rcpt: yes"}
    with served.smtp() as c:
        assert talk(c, rcpts=[fresh]) == 250 and talk(c, rcpts=[fresh]) == 250
    served.policy.answers = "DUNNO"
    held = [m for m in served.messages() if m["state"] == "held"]
    assert [m["hold"] for m in held] == 2 * ["odd name"]
    Cli(served).ok("msg", "release", *(m["id"] for m in held))
    assert [header_of(t)[:3] for t in served.sink.wait(fresh, 2)] == 2 * [["X-Client: odd", "X-Rcpt: yes", "Subject: one"]]


def test_tables(served, fresh):
    with served.smtp() as c:
        assert talk(c, mail="trap@nowhere.example", rcpts=["gone-" + fresh]) == 250  # no later rule of the list is asked
        assert talk(c, mail="watched@src.example", rcpts=[fresh, "too-" + fresh]) == 250
        for sender, code in (("soft@nowhere.example", 450), ("hard@nowhere.example", 550)):
            assert talk(c, mail=sender) == code and c.cmd("RSET") == 250
    assert sorted(served.sink.one(fresh).rcpts) == sorted([fresh, "too-" + fresh, "team@dest.example"])
    served.queue_empty()
    assert not served.sink.all("gone-" + fresh)
    assert "discard (decides)" in Cli(served).ok("explain", "--client", "192.0.2.1", "--from", "trap@src.example", "--to", "a@ours.example")


def test_a_domain_is_unknown_in_either_spelling(served):
    with served.smtp() as c:
        for domain, code in (("bücher.example", 250), ("xn--bcher-kva.example", 250), ("tücher.example", 550)):
            assert c.cmd(f"MAIL FROM:<a@{domain}> SMTPUTF8") == 250
            assert c.cmd("RCPT TO:<a@dest.example>") == code and c.cmd("RSET") == 250


def test_a_list_that_only_warns_drops_nothing(box, fresh):
    box.start(config={"tables": [{"name": "t", "entries": ["src.example DISCARD"]}],
                      "ingress": {"restrictions": {"warn_only": ["rcpt"], "rcpt": [{"if": "sender_table", "table": "t"}]}}})
    box.submit(fresh)
    box.sink.one(fresh)
    box.log("ingress").wait("restriction_warning")
