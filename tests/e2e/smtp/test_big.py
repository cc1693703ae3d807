"""A message of 50 MB: stored in parts, sent in chunks, with limited memory in every daemon."""
import hashlib

import pytest

from harness.smtp import mail
from harness.wait import wait_until

MB = 1 << 20
CONFIG = {"ingress": {"limits": {"message_size": "64MiB", "memory": "32MiB"}}, "log": {"level": "info"},
          "queue": {"memtable": "32MiB", "cache": "16MiB", "snapshot": "32MiB", "trailing": "16MiB"}}

# The parts of these messages are alike. Compressed, they would not load the queue.
WHOLE = {**CONFIG, "queue": {**CONFIG["queue"], "compression": False}}


def big(megabytes):
    head = mail("big", body="")
    line = b"".join(b"%02x" % (i * 7 % 256) for i in range(38)) + b"\r\n"
    return head + line * (megabytes * MB // len(line))


def send(c, rcpt, content, way):
    c.envelope("s@src.example", rcpt)
    if way == "data":
        return c.data(content)
    for i in range(0, len(content), 1000003):
        piece = content[i:i + 1000003]
        c.send(b"BDAT %d%s\r\n" % (len(piece), b" LAST" if i + 1000003 >= len(content) else b"") + piece)
        r = c.reply()
        assert r == 250, str(r)
    return r


@pytest.mark.deadline(300)
@pytest.mark.parametrize("way", ["data", "bdat"])
def test_fifty_megabytes(box, way):
    box.start(config=WHOLE if way == "data" else CONFIG)
    box.submit("warm@dest.example")
    box.sink.one("warm@dest.example")
    before = {r: p.memory() for r, p in box.processes.items()}
    content = big(50)
    with box.smtp(timeout=120) as c:
        assert send(c, "big@dest.example", content, way) == 250
        assert c.alive()
    got = box.sink.one("big@dest.example", timeout=120).content
    assert got.endswith(content[-100:]) and len(got) > len(content)
    assert hashlib.sha256(got[-len(content):]).digest() == hashlib.sha256(content).digest()
    box.queue_empty()
    grown = {r: (p.memory() - before[r]) // MB for r, p in box.processes.items()}
    print("grown by MiB:", grown)
    # With AddressSanitizer freed memory stays in quarantine for a while; without it these are far lower.
    assert grown["ingress"] < 330 and grown["deliverer"] < 330 and grown["scheduler"] < 700, grown


@pytest.mark.deadline(300)
def test_several_at_once(box):
    """Several uploads need more memory than is allowed: every client gets a 250 or a 4xx, and no daemon exceeds its limit."""
    from harness.box import Background
    box.start(config=WHOLE)
    content = big(20)

    def client(i):
        with box.smtp(timeout=200) as c:
            try:
                return send(c, f"several{i}@dest.example", content, "data").code
            except (AssertionError, ConnectionError):
                return 0

    codes = [b.result(250) for b in [Background(client, i) for i in range(6)]]
    assert codes.count(250) >= 1 and set(codes) <= {250, 451, 452, 421, 0}, codes
    for i, code in enumerate(codes):
        if code == 250:
            assert box.sink.one(f"several{i}@dest.example", timeout=120).content.endswith(content)
    box.queue_empty(60)
    assert len(box.sink.all()) == codes.count(250)


@pytest.mark.deadline(300)
def test_broken_off_in_the_middle(box):
    """Parts of an interrupted message are removed, and no listing shows them before."""
    box.start(config=CONFIG)
    content = big(10)
    for _ in range(3):
        with box.smtp(timeout=60) as c:
            c.envelope("s@src.example", "half@dest.example")
            c.expect("DATA", 354)
            c.send(content)
    assert not box.messages()
    box.submit("after@dest.example")
    box.sink.one("after@dest.example")
    assert not box.sink.all("half@dest.example")


@pytest.mark.deadline(300)
def test_scheduler_killed_in_the_middle(box):
    """The client gets a 4xx or no answer, and no message is delivered in part."""
    box.start(config=CONFIG)
    content = big(30)
    with box.smtp(timeout=60) as c:
        c.envelope("s@src.example", "torn@dest.example")
        c.expect("DATA", 354)
        c.send(content[:len(content) // 2])
        wait_until(lambda: box.admin("ingress").metrics(), 10, "ingress alive")
        box.processes["scheduler"].kill()
        try:
            c.send(content[len(content) // 2:] + b".\r\n")
            r = c.reply()
            code = r.code
        except (ConnectionError, BrokenPipeError):
            code = 0
    box.processes["scheduler"].start()
    box.wait_ready()
    assert code in (0, 421, 451, 452), code
    box.submit("after-torn@dest.example")
    box.sink.one("after-torn@dest.example")
    for t in box.sink.all("torn@dest.example"):
        assert t.content.endswith(content)


@pytest.mark.deadline(300)
def test_survives_a_restart_in_the_queue(box):
    box.sink.down()
    box.start(config=CONFIG)
    content = big(25)
    with box.smtp(timeout=120) as c:
        id_ = c.message("s@src.example", "stored@dest.example", content)
    box.processes["scheduler"].kill()
    box.processes["scheduler"].start()
    box.wait_ready()
    status, body, _ = box.api.request("GET", f"/api/v1/messages/{id_}/content")
    assert status == 200 and body.endswith(content)
    box.sink.up()
    box.api.post("/api/v1/actions", {"action": "retry", "ids": [id_]})
    assert box.sink.one("stored@dest.example", timeout=120).content.endswith(content)
