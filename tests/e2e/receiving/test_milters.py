"""Milters: what they hear, and what becomes of mail when they change, refuse or fail. The milter is the test's own."""
import os
import threading

import pytest

from harness.cli import Cli
from harness.milter import (ACCEPT, CONTINUE, DISCARD, MUTE_ALL, PROGRESS, REJECT, SHUTDOWN, SKIP, TEMPFAIL, Milter, add_header,
                            add_rcpt, body, change_header, delete_rcpt, drop, hang, insert_header, quarantine, reply, sender)
from harness.ports import free_port
from harness.smtp import Closed, Smtp
from harness.wait import wait_until

from harness.inject import Api, new_token
from harness.sendmail import Family
from harness.milter_talk import MAIL, header_of, send, start, talk

pytestmark = pytest.mark.shares_queue


# ---- what a milter hears

def test_hears_everything(box):
    with Milter() as m:
        start(box, m)
        with Smtp(("127.0.0.1", box.listen_port)) as c:
            assert talk(c) == 250
            assert m.commands() == "OCHMRTLLLNBE"
            assert m.said("C")[0].startswith(b"localhost\x004")
            assert m.said("H") == [b"client.example\0"]
            assert m.said("M") == [b"<s@src.example>\0"]
            assert m.headers() == [("Subject", "one"), ("Subject", "two"), ("X-Long", "a\n\tb")]
            assert m.said("B") == [b"hello\r\nworld\r\n"]
            assert m.macros["C"]["j"] == "mx.test.example" and m.macros["C"]["{daemon_name}"] == "mx.test.example"
            assert m.macros["C"]["{client_addr}"] == "127.0.0.1"
            assert m.macros["M"]["{mail_addr}"] == "s@src.example"
            assert m.macros["R"]["{rcpt_addr}"] == "a@dest.example" and m.macros["R"]["{rcpt_host}"] == "dest.example"
            assert len(m.macros["E"]["i"]) == 32
            # the same connection for the next message, and for the next client
            assert c.cmd("MAIL FROM:<t@src.example> SIZE=100 BODY=8BITMIME") == 250
            assert m.said("M")[-1] == b"<t@src.example>\0SIZE=100\0BODY=8BITMIME\0"
            assert c.cmd("RCPT TO:<b@dest.example> NOTIFY=SUCCESS,DELAY") == 250
            assert m.said("R")[-1] == b"<b@dest.example>\0NOTIFY=SUCCESS,DELAY\0"
            assert c.cmd("RSET") == 250
            assert talk(c) == 250
            assert m.commands() == "OCHMRTLLLNBEMRAMRTLLLNBE"
        wait_until(lambda: sum("a@dest.example" in t.rcpts for t in box.sink.all()) == 2, 30, "both have arrived")
        assert m.connections == 1


def test_only_what_it_wants(box):
    """A milter that answers at the end alone is told all at once, with one connection for many clients; another one names
    the macros it wants, and hears no body."""
    with Milter(steps=MUTE_ALL) as quiet, Milter(steps=0x10 | 0x100000, macros={2: "{mail_addr} s", 5: "{nrcpts}"}) as picky:
        start(box, quiet, picky, config={"threads": 1})
        clients = [Smtp(("127.0.0.1", box.listen_port)) for _ in range(5)]
        assert talk(clients[0]) == 250
        for c in clients[1:]:
            assert talk(c) == 250
            c.close()
        clients[0].close()
        assert quiet.commands().startswith("OCHMRTLLLNBE") and quiet.most == 1
        assert "B" not in picky.commands()
        assert ("Subject", " one") in picky.headers()
        assert picky.macros["M"] == {"{mail_addr}": "s@src.example", "s": "client.example"}
        assert picky.macros["E"] == {"{nrcpts}": "1"}


def test_old_protocol(box):
    with Milter(version=2, actions=0x3F, reuse=False) as m:
        start(box, m, protocol=2)
        assert send(box) == 250 and send(box) == 250
        assert m.said("O")[0] == bytes.fromhex("00000002 0000003f 0000007f")
        wait_until(lambda: m.dialogues() == 2 * ["OCHMRLLLNBEQ"], 20, lambda: f"one connection for each client: {m.dialogues()}")


# ---- changes

def test_a_milter_names_class_and_campaign(box):
    fields = [add_header("X-Class", "bulk"), add_header("X-Job", "april"), add_header("X-Tenant", "other"), add_header("X-Pool", "none")]
    with Milter(answers={"E": [*fields, quarantine("to be looked at"), CONTINUE]}) as m:
        start(box, m)
        assert send(box) == 250
        held, = box.messages()
        assert [box.api.get("/api/v1/messages/" + held["id"])[key] for key in ("class", "campaign", "tenant", "pool")] == [
            "bulk", "april", "default", "default"]
        Cli(box).ok("msg", "release", held["id"])
        assert not any(name in box.sink.one().header for name in (b"X-Class", b"X-Job", b"X-Tenant", b"X-Pool"))


def test_all_changes(box):
    new = b"another body\r\n" * 10000
    changes = [add_header("X-Last", "end\n of it"), insert_header(0, "X-First", "top"), insert_header(2, "X-Second", "below Received"),
               change_header(2, "Subject", "changed"), change_header(1, "X-Long", ""), change_header(1, "X-Gone", ""),
               change_header(7, "X-New", "made"), sender("<other@src.example>", "RET=HDRS"), add_rcpt("<b@dest.example>"),
               add_rcpt("<c@dest.example>", "NOTIFY=NEVER"), add_rcpt("not an address"), delete_rcpt("<a@dest.example>"), PROGRESS,
               *body(new), CONTINUE]
    with Milter(answers={"E": changes}, trickle=True) as one, Milter(answers={"E": [add_header("X-Two", "yes"), ACCEPT]}) as two:
        start(box, one, two)
        assert send(box, rcpts=("a@dest.example", "d@dest.example")) == 250
        t = box.sink.one("b@dest.example")
        assert sorted(t.rcpts) == ["b@dest.example", "c@dest.example", "d@dest.example"]
        assert t.sender == "other@src.example"
        assert t.content.startswith(b"X-First: top\r\nReceived: ")
        assert header_of(t) == ["X-First: top", "X-Second: below Received", "Subject: one", "Subject: changed", "X-Last: end of it",
                                "X-New: made", "X-Two: yes"]
        assert t.content.split(b"\r\n\r\n", 1)[1] == new
        # the second one sees what the first one left
        assert b"".join(two.said("B")) == new
        assert ("X-New", "made") in two.headers() and not [h for h in two.headers() if h[0] in ("X-Long", "Received")]
        wait_until(lambda: "milter_address_ignored" in box.log("ingress").text(), 10, "a line about the address")


@pytest.mark.parametrize("size", [100_000, 300_000, 3_000_000])
def test_large_messages(box, size):
    """More than the queue takes in one piece: the header changes all the same."""
    content = b"Subject: large\r\n\r\n" + b"0123456789abcdef" * 4 + b"\r\n"
    content += (b"x" * 70 + b"\r\n") * (size // 72)
    with Milter(answers={"E": [insert_header(1, "X-Seen", "y" * 900), CONTINUE]}) as m:
        start(box, m)
        assert send(box, content=content) == 250
        t = box.sink.one("a@dest.example", timeout=60)
        assert b"".join(m.said("B")) == content.split(b"\r\n\r\n", 1)[1]
        assert header_of(t) == ["X-Seen: " + "y" * 900, "Subject: large"]
        assert t.content.endswith(content[-size // 2:])


def test_ten_thousand_headers(box):
    with Milter(answers={"E": [insert_header(0, f"X-{i}", "v") for i in range(10000)] + [CONTINUE]}) as m:
        start(box, m)
        assert send(box) == 250
        t = box.sink.one("a@dest.example", timeout=60)
        assert header_of(t)[:2] == ["X-9999: v", "X-9998: v"] and len(header_of(t)) == 10003


# ---- verdicts

REFUSALS = {
    "C": (REJECT, "554 5.7.1"), "H": (TEMPFAIL, "451 4.7.1"), "M": (reply("550 5.7.9 Not you"), "550 5.7.9 Not you"),
    "R": (reply("450-4.7.2 Wait\r\n450 4.7.2 a bit, 10%%"), "450 4.7.2 Wait | 4.7.2 a bit, 10%"), "T": (REJECT, "550 5.7.1"),
    "L": (REJECT, "550 5.7.1"), "N": (TEMPFAIL, "451 4.7.1"), "B": (reply("552 too much"), "552 5.7.1 too much"),
    "E": (reply("554 5.7.1 Spam"), "554 5.7.1 Spam"),
}


@pytest.mark.parametrize("stage", REFUSALS)
def test_refuses(box, stage):
    answer, expected = REFUSALS[stage]
    with Milter(answers={stage: answer}) as m:
        start(box, m)
        with Smtp(("127.0.0.1", box.listen_port), helo=None) as c:
            r = c.greeting
            r = c.cmd("EHLO client.example") if r == 220 else r
            assert str(talk(c) if r == 250 else r).startswith(expected)
        m.answers = {}
        if stage not in "CH":
            assert send(box) == 250
        wait_until(lambda: "rule=milter:m0" in box.log("ingress").text(), 10, "the rule in the log")
    assert len(box.sink.all("a@dest.example")) <= 1


def test_one_recipient_refused(box):
    """The others still get the message, and a milter that is told later never hears of him."""
    def judge(milter, data):
        return reply("550 5.1.1 Not him") if b"bad" in data else CONTINUE
    with Milter(answers={"R": judge}) as m, Milter(steps=MUTE_ALL) as late:
        start(box, m, late)
        with Smtp(("127.0.0.1", box.listen_port)) as c:
            c.cmd("MAIL FROM:<s@src.example>")
            assert [c.cmd(f"RCPT TO:<{n}@dest.example>").code for n in ("a", "bad", "b")] == [250, 550, 250]
            assert c.cmd("DATA") == 354
            c.send(MAIL + b".\r\n")
            assert c.reply() == 250
        assert sorted(box.sink.one("a@dest.example").rcpts) == ["a@dest.example", "b@dest.example"]
        assert late.said("R") == [b"<a@dest.example>\0", b"<b@dest.example>\0"]


def test_discard_skip_shutdown(box):
    with Milter(answers={"B": SKIP}) as m:
        start(box, m)
        assert send(box, content=MAIL + b"x\r\n" * 100000) == 250
        assert len(m.said("B")) == 1 and m.commands().count("E") == 1
        box.sink.one("a@dest.example")
        m.answers = {"R": SKIP}
        assert send(box, content=b"X-Blanks:   three\r\nX-Tab:\tone\r\n\r\nx\r\n", rcpts=("skip@dest.example",)) == 250
        assert m.said("L")[-2:] == [b"X-Blanks\0  three\0", b"X-Tab\0\tone\0"]
        box.sink.one("skip@dest.example")
        m.answers = {"R": DISCARD}
        assert send(box, rcpts=("gone@dest.example",)) == 250
        m.answers = {"E": DISCARD}
        assert send(box, rcpts=("gone@dest.example",)) == 250
        m.answers = {"M": SHUTDOWN}
        with Smtp(("127.0.0.1", box.listen_port)) as c:
            assert c.cmd("MAIL FROM:<s@src.example>") == 421
            with pytest.raises(Closed):
                c.cmd("NOOP")
        m.answers = {"E": [delete_rcpt("<gone@dest.example>"), CONTINUE]}
        assert send(box, rcpts=("gone@dest.example",)) == 250
        wait_until(lambda: box.messages() == [], 20, "the result of the first message is committed")
        assert box.sink.all("gone@dest.example") == []


def test_quarantine(box):
    with Milter(answers={"E": [quarantine("looks odd"), CONTINUE]}) as m:
        start(box, m)
        assert send(box) == 250
        held, = box.messages()
        assert held["state"] == "held" and held["hold"] == "m0: looks odd"
        assert "m0: looks odd" in Cli(box).ok("msg", "get", held["id"])
        box.restart("scheduler")
        assert box.messages()[0]["state"] == "held" and box.sink.all("a@dest.example") == []
        Cli(box).ok("msg", "release", held["id"])
        box.sink.one("a@dest.example")


def test_unknown_command(box):
    """It is refused in any case; a milter may choose the words."""
    with Milter(answers={"U": reply("502 5.5.1 Never heard of it")}) as m, Milter(steps=0x100) as deaf:
        start(box, m, deaf)
        with Smtp(("127.0.0.1", box.listen_port)) as c:
            assert c.cmd("MAIL FROM:<s@src.example>") == 250
            assert str(c.cmd("FROB it")).startswith("502 5.5.1 Never heard")
            m.answers = {}
            assert c.cmd("FROB") == 500
            assert c.cmd("RCPT TO:<a@dest.example>") == 250
            assert c.cmd("QUIT") == 221
        assert m.said("U") == [b"FROB it\0", b"FROB\0"] and m.commands().startswith("OCHMUUR") and "U" not in deaf.commands()


# ---- milters that fail

WRONG = {
    "silent": {"O": hang}, "silent at the end": {"E": hang}, "dies in the message": {"B": drop}, "out of order": {"M": lambda m, _: [m.options()]},
    "no such answer": {"C": b"?"}, "changes too early": {"M": [add_header("X", "y"), CONTINUE]}, "no options": {"O": [CONTINUE]},
    "huge body": {"E": [*body(b"x" * 2_000_000), CONTINUE]}, "endless packet": {"M": b"y" + b"5" * 1_200_000},
}


@pytest.mark.parametrize("what", WRONG)
def test_default_action(box, what):
    """Mail is deferred, and a milter behind the broken one is not asked in vain; with accept, the mail arrives."""
    limits = {"limits": {"message_size": "1MiB"}}
    with Milter(answers=WRONG[what]) as m:
        quick = {"connect_timeout": "500ms", "command_timeout": "500ms", "content_timeout": "500ms"}
        start(box, m, config=limits, **quick)
        assert send(box).code == 451
        wait_until(lambda: "milter_down" in box.log("ingress").text(), 10, "a line in the log")
        assert b"[+]filters ok, without m0: " in box.admin("ingress").request("GET", "/readyz?verbose")[1]
        box.write_config({"ingress": {"milters": [{"name": "m0", "address": m.address, "default_action": "accept", **quick}]}})
        Cli(box).ok("config", "apply")
        assert send(box) == 250
        assert header_of(box.sink.one("a@dest.example")) == ["Subject: one", "Subject: two", "X-Long: a b"]


def test_dead_milter(box):
    """Nothing listens. Other mail is not held up, and it is used again as soon as it is there."""
    port = free_port()
    start(box, f"inet:localhost:{port}", default_action="reject", config={"threads": 1})
    assert str(send(box)).startswith("550 5.7.1 Our mail filter does not answer")
    with Milter(port=port) as m:
        wait_until(lambda: send(box) == 250, 20, "the milter is used")
        assert m.connections >= 1
        wait_until(lambda: "milter_up" in box.log("ingress").text(), 20, "the log says so")


def test_default_quarantine(box):
    start(box, "unix:/nonexistent/socket", default_action="quarantine")
    assert send(box) == 250
    assert box.messages()[0]["hold"].startswith("m0: ")


def test_slow_milter_blocks_nobody(box):
    """One thread, one connection to the milter: while it thinks, mail that it is not asked about flows."""
    other = free_port()
    done = threading.Event()
    with Milter(answers={"E": lambda *_: done.wait(100) and CONTINUE}) as m:
        start(box, m, connections=1, connect_timeout="2m", listeners=["main"],
              config={"threads": 1, "listeners": [{"name": "main", "address": f"127.0.0.1:{box.listen_port}"},
                                                  {"name": "other", "address": f"127.0.0.1:{other}"}]})
        results = []
        threads = [threading.Thread(target=lambda: results.append(send(box).code)) for _ in range(2)]
        for t in threads:
            t.start()
        wait_until(lambda: "E" in m.commands(), 20, "the milter thinks")
        with Smtp(("127.0.0.1", other)) as c:
            assert talk(c, rcpts=("free@dest.example",)) == 250
        assert results == []
        done.set()
        for t in threads:
            t.join()
        assert results == [250, 250]


def test_idle_clients_lend_their_connections(box):
    """Clients that wait hold no connection that another one needs."""
    with Milter() as m:
        start(box, m, connections=2, config={"threads": 1})
        idle = [Smtp(("127.0.0.1", box.listen_port)) for _ in range(6)]
        for c in idle:
            assert talk(c) == 250
        for c in reversed(idle):
            assert c.cmd("MAIL FROM:<s@src.example>") == 250
        for c in idle:
            assert c.cmd("RCPT TO:<a@dest.example>") == 250
            assert c.cmd("DATA") == 354
            c.send(MAIL + b".\r\n")
            assert c.reply() == 250
            c.close()
        wait_until(lambda: m.open <= 2, 20, "the others are closed")
        box.sink.wait("a@dest.example", 12)


# ---- other ways in

def test_sendmail_and_http(box):
    port = free_port()
    with Milter(answers={"E": [add_header("X-Seen", "yes"), CONTINUE]}) as m:
        start(box, m, config={"http": {"address": f"127.0.0.1:{port}", "tokens": os.path.join(box.dir, "tokens")}})
        api = Api(port, new_token(box, "shop"))
        Cli(box).ok("config", "apply")
        note = {"from": "shop@src.example", "to": ["web@dest.example"], "subject": "hi", "text": "hello"}
        status = api.post(note)[0]
        assert status in (200, 201, 202)
        assert "X-Seen: yes" in header_of(box.sink.one("web@dest.example"))
        assert m.macros["M"]["{auth_authen}"] == "shop"
        m.answers = {"E": reply("550 5.7.1 Not this")}
        status, answer, _ = api.post(note)
        assert status == 422 and "Not this" in str(answer)
        m.answers = {"E": TEMPFAIL}
        assert api.post(note)[0] == 503
        send = ("sendmail", "-f", "s@src.example")
        m.answers = {"E": [add_header("X-Seen", "too"), CONTINUE]}
        Family(box).ok(*send, "local@dest.example", text="Subject: by a program\n\nx\n")
        assert "X-Seen: too" in header_of(box.sink.one("local@dest.example"))
        assert m.macros["C"]["{daemon_name}"] == "sendmail" and m.said("C")[-1].startswith(b"localhost\0004")
        m.answers = {"E": reply("550 5.7.1 Not this")}
        r = Family(box).run(*send, "local@dest.example", text="Subject: by a program\n\nx\n")
        assert r.returncode != 0 and "Not this" in r.err


def test_settings_by_listener(box):
    """{daemon_name}, a milter behind a content filter, and a host name in the address."""
    own, back = free_port(), free_port()
    with Milter() as m, Milter() as signer:
        start(box, config={
            "milter_daemon_name": "ours",
            "milters": [{"name": "m", "address": m.address.replace("127.0.0.1", "localhost")},
                        {"name": "signer", "address": signer.address, "listeners": ["back"], "after_filter": True}],
            "listeners": [{"name": "main", "address": f"127.0.0.1:{box.listen_port}", "xclient_networks": ["127.0.0.1"]},
                          {"name": "own", "address": f"127.0.0.1:{own}", "milter_daemon_name": "ORIGINATING"},
                          {"name": "back", "address": f"127.0.0.1:{back}", "kind": "private", "filtered": True}]})
        for port, asked, name in (box.listen_port, m, "ours"), (own, m, "ORIGINATING"), (back, signer, "ours"):
            with Smtp(("127.0.0.1", port)) as c:
                assert talk(c) == 250 and asked.macros["C"]["{daemon_name}"] == name
        assert (len(m.said("E")), len(signer.said("E"))) == (2, 1)
        with Smtp(("127.0.0.1", box.listen_port)) as c:
            c.expect("XCLIENT NAME=behind.example ADDR=127.0.0.9", 220)
            c.ehlo()
            assert m.said("C")[-1].startswith(b"behind.example\0")


def test_names_without_a_domain(box):
    with Milter(answers={"E": [add_rcpt("<archive>"), sender("<robot>"), CONTINUE]}) as m:
        start(box, m, config={"own_domains": ["dest.example"], "callouts": {"recipients": "off"}})
        assert send(box) == 250
        assert box.sink.one("archive@dest.example").sender == "robot@dest.example"
