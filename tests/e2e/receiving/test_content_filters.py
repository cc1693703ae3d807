"""Content filters after the queue and before it: who they hear of, what comes back, and what happens when they fail."""
import pytest

from harness.box import Background, Box
from harness.cli import Cli
from harness.filters import Amavis
from harness.ports import free_port
from harness.sink import Drop, Hang, Raw
from harness.smtp import Smtp, queue_id
from harness.wait import wait_until
from harness.content_filter import Filter

MAIL = b"Subject: x\r\nFrom: a@src.example\r\n\r\nhello\r\n"


def start(box, port, back, **ingress):
    main = {"name": "main", "address": f"127.0.0.1:{box.listen_port}", **ingress.pop("main", {})}
    home = {"name": "back", "kind": "private", "address": f"127.0.0.1:{back}", "filtered": True, "xforward_networks": ["127.0.0.1"],
            "trusted_networks": ["127.0.0.1"]}
    box.start(config={"ingress": {"listeners": [main, home], **ingress}, "queue": {"retry": ["1s"]},
                      "routes": [{"domain": "filter:one", "via": f"[127.0.0.1]:{port}"}]})


def send(box, rcpts=("a@dest.example",), content=MAIL, sender="s@src.example"):
    with box.smtp(timeout=120) as c:
        c.envelope(sender, rcpts)
        return c.data(content)


def test_after_the_queue(box):
    back = free_port()
    with Filter(back) as f:
        start(box, f.port, back, content_filter="one")
        assert send(box, ("a@dest.example", "b@dest.example", "c@src.example")) == 250
        t = box.sink.one("a@dest.example")
        assert t.content.count(b"X-Filtered: yes") == 1 and t.content.endswith(b"hello\r\n")
        assert len(f.seen) == 1 and len(f.seen[0][0].rcpts) == 3  # it sees a message once
        forwarded = f.seen[0][1]
        assert forwarded["ADDR"] == "127.0.0.1" and forwarded["HELO"] == "client.example" and forwarded["SOURCE"] == "LOCAL"
        # Whose mail it is stays known.
        assert send(box, ("m@dest.example",), b"X-Tenant: shop\r\nX-Class: bulk\r\n" + MAIL) == 250
        assert b"X-Tenant" not in box.sink.one("m@dest.example").content
        accepted = box.log("ingress").wait("accepted", 2, to="m@dest.example")
        assert all(e["tenant"] == "shop" and e["class"] == "bulk" for e in accepted)
        f.sink.down()
        assert send(box, ("d@dest.example",)) == 250
        wait_until(lambda: box.messages()[0]["state"] != "inflight" if box.messages() else False, 30, "it waits")
        assert not box.sink.all("d@dest.example")
        # Not even an operator sends it past the filter by accident.
        wait_until(lambda: Cli(box).run("msg", "requeue", box.messages()[0]["id"]).returncode == 0, 30, "requeued between two attempts")
        f.sink.up()
        assert b"X-Filtered" in box.sink.one("d@dest.example", timeout=60).content
        f.sink.rules["rcpt"] = "550 5.7.1 not this one"
        assert send(box, ("e@dest.example",)) == 250
        report = box.sink.one("s@src.example", timeout=60)
        assert b"not this one" in report.content


def test_a_rule_chooses_the_filter(box):
    import os
    back = free_port()
    rules = os.path.join(box.dir, "header")
    with Filter(back) as f:
        with open(rules, "w", encoding="ascii") as out:
            out.write(f"/^Subject: check/ FILTER smtp-amavis:[127.0.0.1]:{f.port}\n/^Subject: other/ FILTER smtp:[127.0.0.1]:1\n")
        start(box, f.port, back, checks={"header": [rules]})
        assert "no route leads to this filter" in box.log("ingress").wait("checks_failed")[0]["error"]
        assert send(box) == 250
        assert b"X-Filtered" not in box.sink.one("a@dest.example").content
        assert send(box, ("b@dest.example",), b"Subject: check me\r\n\r\nx\r\n") == 250
        assert b"X-Filtered" in box.sink.one("b@dest.example").content
        assert send(box, ("c@dest.example",), b"Subject: other\r\n\r\nx\r\n") == 451


def test_before_the_queue(box):
    back = free_port()
    with Filter(back) as f:
        start(box, f.port, back, main={"proxy_filter": "one"})
        reply = send(box)
        assert reply == 250
        assert b"X-Filtered" in box.sink.one("a@dest.example").content
        assert box.log("ingress").wait("accepted", id=queue_id(reply))  # the id that the message has now
        big = MAIL + b"0123456789012345678901234567890123456789\r\n" * 50000
        assert send(box, ("big@dest.example",), big) == 250
        assert box.sink.one("big@dest.example").content.endswith(big)
        many = [f"u{i}@dest.example" for i in range(150)]
        assert send(box, many) == 250
        wait_until(lambda: {r for t in box.sink.all() for r in t.rcpts} >= set(many), 60, "all have it")
        f.sink.rules["eod"] = "550 5.7.1 this is spam"
        assert send(box).text == "5.7.1 this is spam"
        # Refused for some: the queue tries the filter again for these, and reports.
        f.sink.rules.update(eod=f.give_back, rcpt=lambda s, r: "550 5.1.1 not her" if r.startswith("no") else None)
        assert send(box, ("yes@dest.example", "no@dest.example")) == 250
        assert b"X-Filtered" in box.sink.one("yes@dest.example").content
        assert b"not her" in box.sink.one("s@src.example", timeout=60).content
        assert not box.sink.all("no@dest.example")


@pytest.mark.parametrize("stage, rule", [("connect", Drop()), ("connect", Hang()), ("connect", Raw(b"\x00\xff nonsense\r\n" * 100)),
                                         ("ehlo", Raw(b"250-" + b"x" * 100000)), ("mail", Hang()), ("data", Drop(reset=True)), ("eod", Hang()),
                                         ("eod", Raw(b"250 2.0.0 " + b"y" * 70000 + b"\r\n")), ("rcpt", "421 4.3.2 closing")])
def test_a_filter_that_fails(filter_box, stage, rule):
    box, f = filter_box
    f.sink.rules = {"eod": f.give_back, stage: rule}
    client = Background(send, box, content=MAIL * 1000)
    wait_until(lambda: not client.thread.is_alive(), 60, "the ingress gives up", advance=True)
    reply = client.result()
    assert reply == 451 or (reply == 250 and stage == "eod" and isinstance(rule, Raw)), reply
    f.sink.rules = {"eod": f.give_back}
    assert send(box, (f"after{len(f.seen)}@dest.example",)) == 250


@pytest.fixture(scope="module")
def filter_box():
    box, back = Box("test_a_filter_that_fails"), free_port()
    with Filter(back) as f:
        try:
            start(box, f.port, back, main={"proxy_filter": "one"}, proxy_filter={"timeout": "4s"})
            yield box, f
        finally:
            box.close()


@pytest.mark.parametrize("action, code", [("accept", 250), ("reject", 550), ("queue", 250)])
def test_default_action(box, action, code):
    back = free_port()
    with Filter(back) as f:
        start(box, f.port, back, main={"proxy_filter": "one"}, proxy_filter={"default_action": action})
        f.sink.down()
        assert send(box) == code
        if action == "accept":
            assert b"X-Filtered" not in box.sink.one("a@dest.example").content
        f.sink.up()
        if action == "queue":
            assert b"X-Filtered" in box.sink.one("a@dest.example", timeout=60).content


def test_xforward_and_xclient(box):
    port = free_port()
    listeners = [{"name": "main", "address": f"127.0.0.1:{box.listen_port}", "xclient_networks": ["127.0.0.1"]},
                 {"name": "plain", "address": f"127.0.0.1:{port}"}]
    box.start(config={"ingress": {"listeners": listeners, "rates": [{"limit": "messages", "by": "client", "match": "192.0.2.7", "rate": "1/hour"}]}})
    with Smtp(("127.0.0.1", port)) as c:
        assert "XCLIENT" not in c.cmd("EHLO x").text and c.cmd("XCLIENT ADDR=192.0.2.7") == 502 and c.cmd("XFORWARD ADDR=192.0.2.7") == 502
    with box.smtp() as c:
        assert c.cmd("XFORWARD ADDR=192.0.2.7") == 502
        assert c.cmd("XCLIENT ADDR=nonsense") == 501 and c.cmd("XCLIENT FOO=bar") == 501
        assert c.cmd("MAIL FROM:<s@src.example>") == 250 and c.cmd("XCLIENT ADDR=192.0.2.7") == 503
        assert c.cmd("XCLIENT ADDR=192.0.2.7") == 503 and c.cmd("RSET") == 250
        assert c.cmd("XCLIENT NAME=there.example ADDR=192.0.2.7 HELO=x") == 220
        assert c.cmd("MAIL FROM:<s@src.example>") == 503 and c.cmd("EHLO there.example") == 250
        assert c.cmd("MAIL FROM:<s@src.example>") == 250
        assert c.cmd("RCPT TO:<a@dest.example>") == 550  # trusted no longer
        assert c.cmd("RCPT TO:<a@ours.example>") == 250
        # These would be the words of the client behind the proxy.
        assert c.cmd("RSET") == 250 and c.cmd("XCLIENT ADDR=127.0.0.1") == 502 and c.cmd("XCLIENT LOGIN=user") == 502
    with box.smtp() as c:
        assert c.cmd("XCLIENT HELO=x") == 220 and c.cmd("XCLIENT ADDR=IPV6:2001:db8::7 LOGIN=user") == 220
        assert c.cmd("EHLO there.example") == 250 and c.cmd("MAIL FROM:<s@src.example>") == 250
        assert c.cmd("RCPT TO:<a@dest.example>") == 250


@pytest.mark.skipif(bool(Amavis.missing()), reason="amavisd-new is not installed")
@pytest.mark.parametrize("before", [True, False])
def test_amavis(box, before):
    """With the lines of filters.md."""
    back = free_port()
    with Amavis(("127.0.0.1", back), "" if before else "$final_virus_destiny = $final_spam_destiny = D_BOUNCE;") as a:
        start(box, a.port, back, **({"main": {"proxy_filter": "one"}} if before else {"content_filter": "one"}))
        assert send(box) == 250, a.log()
        t = box.sink.one("a@dest.example", timeout=60)
        assert b"X-Virus-Scanned" in t.content or b"X-Spam" in t.content, a.log()
        for bad in (a.VIRUS, a.SPAM):
            reply = send(box, ("b@dest.example",), MAIL + bad + b"\r\n")
            assert reply == (554 if before else 250), a.log()
        assert send(box, ("c@dest.example",)) == 250
        assert box.sink.one("c@dest.example", timeout=60) and not box.sink.all("b@dest.example")
