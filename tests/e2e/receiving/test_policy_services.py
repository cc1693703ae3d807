"""Policy servers in restriction lists: what they are told, and what becomes of mail. One is the test's own, the others are Debian's."""
import os

import pytest

from harness.cli import Cli
from harness.filters import PolicySpf, Postgrey
from harness.ports import free_port
from harness.smtp import Smtp
from harness.wait import wait_until

from harness.neighbours import needed
from harness.milter_talk import header_of, send, talk
from harness.policy_server import Server

pytestmark = [pytest.mark.deadline(240), pytest.mark.shares_queue]


def start(box, *servers, stages=("rcpt",), config=None, **settings):
    services = [{"name": f"p{i}", "address": getattr(s, "address", s), **settings} for i, s in enumerate(servers)]
    rules = [{"if": "policy_service", "service": s["name"]} for s in services]
    main = {"name": "main", "address": f"127.0.0.1:{box.listen_port}", "complete_headers": "never"}
    box.start(config={"ingress": {"listeners": [main], "policy_services": services, "restrictions": {stage: rules for stage in stages},
                                  **(config or {})}})


def test_attributes(box):
    """At every stage, over one connection, with the same instance for one message."""
    with Server() as p:
        start(box, p, stages=("connect", "helo", "mail", "rcpt", "data", "end_of_data"), config={"threads": 1})
        with Smtp(("127.0.0.1", box.listen_port)) as c:
            c.cmd("MAIL FROM:<s@src.example> SIZE=1000")
            assert [c.cmd(f"RCPT TO:<{n}@dest.example>") for n in "ab"] == [250, 250]
            assert c.cmd("DATA") == 354
            c.send(b"Subject: x\r\n\r\nhello\r\n.\r\n")
            assert c.reply() == 250
        assert [q["protocol_state"] for q in p.asked] == ["CONNECT", "EHLO", "MAIL", "RCPT", "RCPT", "DATA", "END-OF-MESSAGE"]
        first = p.asked[3]
        assert {k: first[k] for k in ("request", "client_address", "helo_name", "sender", "recipient", "recipient_count", "size", "server_port")} == {
            "request": "smtpd_access_policy", "client_address": "127.0.0.1", "helo_name": "client.example", "sender": "s@src.example",
            "recipient": "a@dest.example", "recipient_count": "0", "size": "1000", "server_port": str(box.listen_port)}
        assert p.asked[5]["recipient_count"] == "2"
        assert len({q["instance"] for q in p.asked[3:]}) == 1
        assert p.connections == 1


def test_actions(box):
    with Server() as one, Server() as two:
        start(box, one, two, stages=("rcpt",))
        for action, expected in (("REJECT not you", "554 5.7.1 not you"), ("550 5.1.1 Gone", "550 5.1.1 Gone"), ("DEFER later", "450 4.7.1 later"),
                                 ("450 4.2.0 Soon", "450 4.2.0 Soon"), ("DEFER_IF_PERMIT Greylisted", "450 4.7.1 Greylisted"), ("FROB", "451"),
                                 ("OK", "250"), ("DUNNO", "250")):
            one.answers = action
            assert str(send(box)).startswith(expected), action
        one.answers, two.answers = "DEFER_IF_PERMIT Greylisted", "REJECT worse"
        assert str(send(box)).startswith("554 5.7.1 worse")
        asked = len(two.asked)
        one.answers = "OK"
        assert send(box) == 250 and len(two.asked) == asked  # the first one has decided
        one.answers, two.answers = "PREPEND X-Policy: one, two", "HOLD odd client"
        assert send(box, rcpts=("held@dest.example",)) == 250
        held, = [m for m in box.messages() if m["state"] == "held"]
        assert held["hold"] == "odd client"
        Cli(box).ok("msg", "release", held["id"])
        t = box.sink.one("held@dest.example")
        assert t.content.startswith(b"Received:") and header_of(t)[0] == "X-Policy: one, two"


@pytest.mark.parametrize("wrong", [None, b"\n\n", b"action=\n\n", b"x" * 20000, "nobody"])
def test_no_answer(box, wrong):
    """The default action decides, and other mail goes on."""
    with Server(wrong) as p:
        address = f"inet:127.0.0.1:{free_port()}" if wrong == "nobody" else p
        start(box, address, timeout="500ms", connect_timeout="500ms")
        assert str(send(box)).startswith("451 4.3.5")
        wait_until(lambda: "policy_service_down" in box.log("ingress").text(), 10, "a line in the log")
        box.write_config({"ingress": {"policy_services": [{"name": "p0", "address": getattr(address, "address", address), "timeout": "500ms",
                                                           "default_action": "accept"}]}})
        Cli(box).ok("config", "apply")
        assert send(box) == 250


def test_server_that_closes(box):
    """One answer for each connection, as programs started by inetd or spawn give."""
    with Server(once=True) as p:
        start(box, p)
        with Smtp(("127.0.0.1", box.listen_port)) as c:
            for _ in range(5):
                assert talk(c) == 250
        assert len(p.asked) == 5


def test_postgrey(box):
    needed(Postgrey)
    with Postgrey("--delay=1") as p:
        start(box, p)
        assert str(send(box)).startswith("450 4.")
        wait_until(lambda: send(box) == 250, 30, "the second try counts")
        assert header_of(box.sink.one("a@dest.example"))[0].startswith("X-Greylist: delayed")


def test_policyd_spf(box):
    """As the manual says: started for each connection. It looks at the address of the client, so that has to be a public one."""
    needed(PolicySpf)
    with PolicySpf(zones="src.example TXT \"v=spf1 ip4:192.0.2.0/24 -all\"") as p:
        start(box, p, config={"listeners": [{"name": "main", "address": f"127.0.0.1:{box.listen_port}", "complete_headers": "never",
                                             "proxy_networks": ["127.0.0.0/8"]}], "own_domains": ["dest.example"]})
        def mail(client):
            with Smtp(("127.0.0.1", box.listen_port), helo=None, greet=False) as c:
                c.send(f"PROXY TCP4 {client} 127.0.0.1 4000 25\r\n".encode())
                assert c.reply() == 220
                assert c.cmd("EHLO client.src.example") == 250
                return talk(c)
        assert str(mail("198.51.100.7")).startswith("550 5.7.23")
        assert mail("192.0.2.7") == 250
        assert "pass" in header_of(box.sink.one("a@dest.example"))[0].lower()


def test_instance_recipient_and_protocol(box):
    with Server() as one, Server() as two:
        start(box, one, two.address.replace("127.0.0.1", "localhost"), stages=("helo", "rcpt", "end_of_data"))
        with Smtp(("127.0.0.1", box.listen_port), helo=None) as c:
            c.expect("HELO client.example", 250)
            assert talk(c, rcpts=("a@dest.example", "b@dest.example")) == 250 and talk(c, rcpts=("c@dest.example",)) == 250
        assert one.asked == two.asked and {q["protocol_name"] for q in one.asked} == {"SMTP"}
        helo, *rest = one.asked
        assert helo["protocol_state"] == "HELO" and [q["recipient"][:1] for q in rest] == ["a", "b", "", "c", "c"]
        instances = [q["instance"] for q in rest]
        assert [instances.index(i) for i in instances] == [0, 0, 0, 3, 3]


def start_program(box, command, **settings):
    start(box, "", config={"threads": 1, "policy_services": [{"name": "p0", "command": command, **settings}]})


def test_program_sees_a_whole_message(box):
    """It answers with its process id, and does not end with its input. A third client has to borrow a connection."""
    start_program(box, ["/bin/sh", "-c", r'while read l; do [ "$l" ] || printf "action=550 $$\n\n"; done; sleep 600'], connections=2)
    with box.smtp() as a, box.smtp() as b, box.smtp() as third:
        for c in a, b, third:
            c.expect("MAIL FROM:<s@src.example>", 250)
        pids = [int(c.expect("RCPT TO:<a@dest.example>", 550).text.split()[-1]) for c in (a, b, a, b, third)]
    assert pids[0] == pids[2] == pids[4] != pids[1] == pids[3]
    box.write_config({"ingress": {"policy_services": [{"name": "p0", "command": ["/bin/false"]}]}})
    Cli(box).ok("config", "apply")
    assert str(send(box)).startswith("451 4.3.5")
    wait_until(lambda: not any(os.path.exists(f"/proc/{pid}") for pid in pids), 20, "the old programs are gone")


def test_missing_program(box):
    start_program(box, [f"{box.open_dir}/absent"])
    assert "absent cannot be run" in Cli(box).ok("config", "check")
    assert str(send(box)).startswith("451 4.3.5")
    assert "no such file" in box.log("ingress").wait("policy_service_down")[0]["error"]


def test_policyd_spf_as_a_program(box):
    """It skips the DNS for a client on loopback, and says so once for each instance."""
    needed(PolicySpf)
    start_program(box, ["/usr/bin/policyd-spf"])
    assert send(box, rcpts=("spf@dest.example", "spf2@dest.example")) == 250
    assert len([f for f in header_of(box.sink.one("spf@dest.example")) if "SPF check N/A" in f]) == 1


def test_server_that_closes_within_a_message(box):
    with Server(once=True) as p:
        start(box, p)
        assert send(box, rcpts=[f"{n}@dest.example" for n in range(10)]) == 250 and len(p.asked) == 10
