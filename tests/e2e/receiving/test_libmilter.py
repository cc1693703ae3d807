"""What libmilter's documentation promises to the author of a milter, with libmilter itself. Each test names the pages that it follows."""
import subprocess

import pytest

from harness import libmilter, tls
from harness.box import Box, program
from harness.cli import Cli
from harness.libmilter import ACCEPT, CONTINUE, DISCARD, REJECT, SKIP, TEMPFAIL, Libmilter
from harness.published import Authority
from harness.smtp import Closed, insecure
from harness.users import plain
from harness.wait import wait_until

from harness.milter_talk import MAIL, header_of, talk

pytestmark = pytest.mark.skipif(libmilter.missing(), reason="libmilter is not installed")
WHOLE = "envfrom envrcpt data header header header eoh body eom"


@pytest.fixture(scope="module")
def served():
    """`first` has all callbacks, `last` only the one for the end of a message."""
    b = Box("libmilter")
    cert, key = tls.make(b.dir, "mx.test.example")
    b.authority = Authority(b.dir)
    subprocess.run([program("postrider"), "passwd", "set", "--file", f"{b.dir}/users", "anna"], input=b"secret\n", check=True, timeout=60)
    with Libmilter(f"{b.open_dir}/first") as b.first, Libmilter(f"{b.open_dir}/last", ["eom"]) as b.last:
        b.start(config={"tables": [{"name": "aliases", "entries": ["team@ours.example one@dest.example, two@dest.example"]}],
                        "rewrite": {"virtual_aliases": ["aliases"]}, "ingress": {
            "threads": 1, "auth": {"users": f"{b.dir}/users"}, "certificates": [{"name": "mx", "certificate": cert, "key": key}],
            "listeners": [{"name": "main", "address": f"127.0.0.1:{b.listen_port}", "complete_headers": "never", "auth": "optional",
                           "tls": {"client_ca": b.authority.file}}],
            "milters": [{"name": "first", "address": b.first.address}, {"name": "last", "address": b.last.address}]}})
        yield b
        assert not b.log("ingress").events("milter_default")
        b.close()


@pytest.fixture
def m(served):
    """The first milter, without a plan, once the client of the last test has gone."""
    wait_until(lambda: served.first.names().endswith("close") or not served.first.calls(), 20, "xxfi_close")
    served.first.plan()
    served.last.plan()
    return served.first


def test_order_and_arguments(served, m, fresh):
    """overview, xxfi_connect to xxfi_close"""
    with served.smtp() as c:
        c.ehlo("again.example")
        assert c.cmd("FROB it") == 500
        assert c.cmd("MAIL FROM:<s@src.example> SIZE=70 RET=HDRS") == 250 and c.cmd(f"RCPT TO:<{fresh}> NOTIFY=NEVER") == 250
        assert c.data(MAIL) == 250 and talk(c) == 250
    wait_until(lambda: m.names() == f"connect helo helo unknown {WHOLE} {WHOLE} close", 20, m.names)
    assert [c["args"] for c in m.calls()[:13]] == [
        ["localhost"], ["client.example"], ["again.example"], ["FROB it"], ["<s@src.example>", "SIZE=70", "RET=HDRS"], [f"<{fresh}>", "NOTIFY=NEVER"], [],
        ["Subject", "one"], ["Subject", "two"], ["X-Long", "a\n\tb"], [], [14], []]


def test_macros(served, m):
    """smfi_getsymval: they stay in effect, also for a milter without a callback for their stage, and not beyond their client."""
    with served.smtp() as c:
        c.starttls()
        c.ehlo()
        c.expect("AUTH PLAIN " + plain("anna", "secret"), 235)
        assert c.cmd("MAIL FROM:<s@src.example> AUTH=boss@src.example") == 250 and c.cmd("RCPT TO:<a@dest.example>") == 250
        assert c.data(b"Message-ID: <1@src.example>\r\n" + MAIL) == 250
    assert m.calls("connect")[0]["macros"] == {"j": "mx.test.example", "_": "localhost [127.0.0.1]", "{daemon_name}": "mx.test.example",
                                               "{if_name}": "mx.test.example", "{if_addr}": "127.0.0.1"}
    assert {"{tls_version}", "{cipher}", "{cipher_bits}"} <= set(m.calls("helo")[-1]["macros"])
    assert m.calls("envrcpt")[0]["macros"].items() >= {"{rcpt_addr}": "a@dest.example", "{rcpt_host}": "dest.example", "{rcpt_mailer}": "smtp"}.items()
    for milter in (m, served.last):
        macros = milter.calls("eom")[0]["macros"]
        assert macros.items() >= {"j": "mx.test.example", "{tls_version}": "TLSv1.3", "{auth_type}": "PLAIN", "{auth_authen}": "anna", "{auth_ssf}": "0",
                                  "{auth_author}": "boss@src.example", "{mail_addr}": "s@src.example", "{mail_host}": "src.example",
                                  "{mail_mailer}": "smtp", "{msg_id}": "<1@src.example>"}.items() and "i" in macros
    wait_until(lambda: m.names().endswith("close"), 20, "the connections to the milters are free for the next client")
    with served.smtp() as c:
        assert talk(c) == 250
    for milter in (m, served.last):
        assert not {"{tls_version}", "{auth_authen}", "{auth_author}", "{msg_id}"} & set(milter.calls("eom")[1]["macros"])


@pytest.mark.parametrize("known", [True, False])
def test_macros_of_a_certificate(served, m, known):
    """smfi_getsymval. Anybody can make a certificate with any names, so only those of a verified one are passed on."""
    context = insecure()
    context.load_cert_chain(*(served.authority if known else Authority(served.dir, "stranger")).issue("partner.example"))
    with served.smtp() as c:
        c.starttls(context)
        c.ehlo()
        assert talk(c) == 250
    macros = m.calls("eom")[0]["macros"]
    assert (macros.get("{cert_subject}"), macros.get("{cert_issuer}")) == (("partner.example", "authority") if known else (None, None))


@pytest.mark.parametrize("callback", ["envfrom", "envrcpt", "data", "header", "eoh", "body", "eom"])
def test_results_for_a_message(served, m, fresh, callback):
    """api, xxfi_abort, xxfi_envrcpt: no callback follows a decision, and the next message of the client is judged anew."""
    until = WHOLE[:WHOLE.index(callback) + len(callback)]
    with served.smtp() as c:
        for result, code in ((REJECT, 550), (TEMPFAIL, 451), (DISCARD, 250), (ACCEPT, 250), (CONTINUE, 250)):
            m.plan(**{callback: [result]})
            assert talk(c, rcpts=[f"{result}{fresh}"]) == code
            assert m.names().removeprefix("abort ") == (WHOLE if result == CONTINUE else until), result
            assert c.cmd("RSET") == 250
    for result in (ACCEPT, CONTINUE):
        served.sink.one(f"{result}{fresh}")
    served.queue_empty()
    assert not served.sink.all(f"{DISCARD}{fresh}") and len(served.last.calls()) == 2


def test_abort(served, m):
    """xxfi_abort: for a message that ends outside the milter's control."""
    with served.smtp() as c:
        for end in ("RSET", "EHLO again.example", "QUIT"):
            assert c.cmd("MAIL FROM:<s@src.example>") == 250 and c.cmd("RCPT TO:<a@dest.example>") == 250
            c.cmd(end)
    begun = "envfrom envrcpt abort"
    wait_until(lambda: m.names() == f"connect helo {begun} {begun} helo {begun} close", 20, m.names)


@pytest.mark.parametrize("callback", ["connect", "helo"])
def test_results_for_a_connection(served, m, callback):
    """api, xxfi_connect: after a refusal no mail is taken, and after ACCEPT the milter hears no more."""
    for result, kind in ((REJECT, 5), (TEMPFAIL, 4), (ACCEPT, 2)):
        m.plan(**{callback: [result]})
        with served.smtp(helo=None) as c:
            r = c.cmd("EHLO client.example") if c.greeting == 220 else c.greeting
            assert r.code // 100 == kind
            try:
                assert (talk(c) == 250) == (result == ACCEPT)
            except (Closed, ConnectionError):
                assert result != ACCEPT
        wait_until(lambda: m.names() == "connect " + "helo " * (callback == "helo") + "close", 20, m.names)


def test_one_client_after_the_other(served, m):
    """libmilter ignores a new client on the same connection unless it has just let a message continue; that client would wait in vain."""
    for result in (None, ACCEPT, REJECT, CONTINUE, None):
        m.plan(eom=[result or CONTINUE])
        served.last.plan(eom=[result or CONTINUE])
        with served.smtp(timeout=20) as c:
            assert result is None or talk(c) == (550 if result == REJECT else 250)
        wait_until(lambda: m.names().endswith("close"), 20, m.names)


def test_replies(served, m):
    """smfi_setreply, smfi_setmlreply"""
    with served.smtp() as c:
        for step, result, reply in ((("setreply", "553", "5.1.8", "100%% wrong"), REJECT, "553 5.1.8 100% wrong"),
                                    (("setreply", "452", None, "Later"), TEMPFAIL, "452 4.7.1 Later"),
                                    (("setreply", "554", "5.7.0", None), REJECT, "554 5.7.0"),
                                    (("setreply", "554", None, None), REJECT, "554 5.7.1"),
                                    (("setmlreply", "550", "5.7.0", "One", "two", None), REJECT, "550 5.7.0 One | 5.7.0 two"),
                                    (("setreply", "421", "4.3.2", "Bye"), TEMPFAIL, "421 4.3.2 Bye")):
            m.plan(eom=[step, result])
            assert str(talk(c)).strip() == reply
        with pytest.raises(Closed):
            c.cmd("NOOP")


def test_changes(served, m, fresh):
    """smfi_addheader to smfi_replacebody, smfi_progress. A recipient that a milter adds may be an alias."""
    m.plan(eom=[("progress",), ("addheader", "X-Empty", ""), ("addheader", "X-Lines", "a\n\tb"), ("insheader", 0, "X-Top", "1"), ("insheader", 99, "X-End", "2"),
                ("chgheader", "subject", 2, "changed"), ("chgheader", "X-Long", 1, None), ("chgheader", "Subject", 5, "third"),
                ("chgfrom", "<new@src.example>", "RET=HDRS ENVID=mine"), ("delrcpt", f"<gone{fresh}>"), ("addrcpt", fresh), ("addrcpt", "<team@ours.example>"),
                ("addrcpt_par", f"<quiet{fresh}>", "NOTIFY=NEVER"), ("replacebody", "new\r\n.\r\n", 8), ("replacebody", "bare\n.\nend", 10), CONTINUE])
    with served.smtp() as c:
        assert talk(c, rcpts=[f"gone{fresh}"]) == 250
    t = served.sink.one(fresh)
    assert t.sender == "new@src.example" and sorted(t.rcpts) == sorted([fresh, f"quiet{fresh}", "one@dest.example", "two@dest.example"])
    assert t.content.startswith(b"X-Top: 1\r\nReceived: ")
    assert header_of(t)[1:] == ["Subject: one", "subject: changed", "X-Empty: ", "X-Lines: a b", "X-End: 2", "Subject: third"]
    assert t.content.endswith(b"\r\n\r\nnew\r\n.\r\nbare\r\n.\r\nend\r\n")


def test_body_in_pieces_and_skip(served, m, fresh):
    """xxfi_body, SMFIS_SKIP: the milter may still change the message."""
    large = MAIL + b"0123456789abcd\r\n" * 10000
    with served.smtp() as c:
        assert talk(c, large) == 250
        assert sum(call["args"][0] for call in m.calls("body")) == 160014 and len(m.calls("body")) > 2
        m.plan(body=[SKIP], eom=[("addheader", "X-Seen", "enough"), CONTINUE])
        assert talk(c, large, [fresh]) == 250
        assert len(m.calls("body")) == 1
    assert "X-Seen: enough" in header_of(served.sink.one(fresh))


def test_quarantine(served, m):
    """smfi_quarantine"""
    m.plan(eom=[("quarantine", "odd"), ACCEPT])
    with served.smtp() as c:
        assert talk(c) == 250
    held, = [x for x in served.messages() if x["state"] == "held"]
    assert held["hold"] == "first: odd"
    Cli(served).ok("msg", "release", held["id"])
