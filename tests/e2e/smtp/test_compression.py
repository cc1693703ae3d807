"""A mailing is stored as differences. Nothing but the queue's size shows it."""

import os

import pytest
from harness.box import Box
from harness.cli import Cli
from harness.contents import Mailing, common, dictionaries, newsletter
from harness.dkim_keys import Keys, verified_by_dkimpy
from harness.eight_bit import HEAD, UTF8, read
from harness.inject import Api, new_token
from harness.ports import free_port
from harness.wait import wait_until

SIZE = 40000  # small enough to be returned whole
WARM = 3  # the first message is stored whole, the second becomes the dictionary
OTHERS = {"tenant": {"field": b"X-Tenant: other\r\n"}, "stranger": {"domain": "ours.example", "source": "127.0.0.9"}}


@pytest.fixture(scope="module")
def box():
    b, port = Box("compression"), free_port()
    b.keys, b.app = Keys(b), Api(port, new_token(b, "shop"))
    b.keys.new("r1")
    b.old = b.new_sink(host=b.host(), extensions=["PIPELINING"])
    b.sink.rules["rcpt"] = lambda _, to: "550 5.1.1 no such user" if to.endswith("@gone.example") else None
    hosts = {"old.example": b.old, "gone.example": b.sink, "ours.example": b.sink}
    ingress = {
        "threads": 1,
        "http": {"address": f"127.0.0.1:{port}", "tokens": os.path.join(b.dir, "tokens")},
        "rates": [{"limit": "bytes", "by": "sender", "match": "limited@src.example", "rate": "100KiB/day"}],
    }
    routes = [{"domain": domain, "via": f"[{s.host}]:{s.port}"} for domain, s in hosts.items()]
    try:
        b.start(
            config={
                **b.keys.config(),
                "ingress": ingress,
                "routes": routes,
                "queue": {"shards": 1},
                "events": {"enabled": True},
            }
        )
        wait_until(
            lambda: Mailing("ready").send(b, WARM) and dictionaries(b) > 0, 20, "the queue takes compressed mail"
        )
        yield b
    finally:
        b.close()


def assert_stored_small(box):
    real = sum(m["size"] for m in box.messages())
    wait_until(lambda: box.api.metrics().sum("postrider_queue_bytes") == real, 30, "the metrics count the real size")
    assert 0 < box.api.metrics().sum("postrider_queue_stored_bytes") < real / 4


def chunks(box, result):
    return box.admin("ingress").metrics().sum("postrider_ingress_compression_chunks_total", result=result)


def under_way(box, name, **kw):
    """A mailing whose further messages are compressed."""
    mailing, before = Mailing(name, SIZE, **kw), chunks(box, "difference")
    mailing.send(box, WARM)
    assert chunks(box, "difference") > before
    return mailing


def suspend(box, verb="suspend"):
    if verb == "suspend":
        box.queue_empty()
    box.api.post("/api/v1/suspensions", {"action": verb, "destination": "dest.example"})


@pytest.mark.parametrize("attached", [False, True], ids=["inline", "in parts"])
def test_by_smtp(box, attached):
    """Every size that anybody sees is the real one. The deliverer that sends the mail has never seen the dictionary."""
    suspend(box)
    mailing = under_way(box, f"smtp-{attached}-".lower(), attached=attached)
    to = mailing.send(box, 5)[-1]
    assert_stored_small(box)
    id_ = mailing.ids[to]
    content = box.api.request("GET", f"/api/v1/messages/{id_}/content")[1]
    assert content.endswith(mailing.contents[to])
    assert Cli(box).ok("msg", "cat", id_).splitlines() == content.decode().splitlines()
    sizes = {m["id"]: m["size"] for m in box.messages()}
    assert sizes[id_] == len(content)
    box.restart("deliverer")
    suspend(box, "resume")
    mailing.assert_arrives(box.sink)
    t = box.sink.one(to)
    assert t.content.endswith(content) and len(content) <= int(t.sender_params["SIZE"])
    verified_by_dkimpy(box.keys, t.content, 1)
    box.queue_empty()
    events = box.api.get("/api/v1/log", position="oldest", limit=1000)["events"]
    assert [(e["event"], e["size"]) for e in events if e["id"] == id_] == [
        ("accepted", len(content)),
        ("delivered", len(content)),
    ]


def test_by_http(box):
    text = common("http", SIZE).replace("\r\n", "\n")
    recipients = [{"to": f"http{n}@dest.example", "substitutions": {"name": f"reader {n}"}} for n in range(12)]
    suspend(box)
    box.app.ok(
        {"from": "shop@src.example", "subject": "News", "text": "Dear {{name}},\n" + text, "recipients": recipients}
    )
    assert_stored_small(box)
    suspend(box, "resume")
    for n in range(12):
        [(_, _, got)] = read(box.sink.one(f"http{n}@dest.example").content)[3]
        assert got.split() == f"Dear reader {n}, {text}".split()


def test_a_rate_counts_the_real_size(box):
    mailing = under_way(box, "rate")
    mailing.send(box, 2, sender="limited@src.example")
    with box.smtp() as c:
        c.envelope("limited@src.example", "over@dest.example")
        assert c.data(mailing.content(99)) == 450


def test_a_bounce_returns_the_original(box):
    mailing = under_way(box, "bounced")
    [to] = mailing.send(box, 1, "gone.example", "back@src.example", " RET=FULL")
    assert mailing.contents[to] in box.sink.one("back@src.example").content


def test_redirect(box):
    suspend(box)
    mailing = under_way(box, "moved")
    [to] = mailing.send(box, 1)
    Cli(box).ok("msg", "redirect", mailing.ids[to], "--to", "moved@old.example")
    assert box.old.one("moved@old.example").content.endswith(mailing.contents[to])
    suspend(box, "resume")


def test_conversion_to_seven_bits(box):
    contents = {
        f"eight{n}@old.example": f"{HEAD}{UTF8}Grüße\r\n{newsletter('eight', n, SIZE)}".encode() for n in range(WARM)
    }
    before = chunks(box, "difference")
    for to, content in contents.items():
        box.submit(to, content, params=" BODY=8BITMIME")
    assert chunks(box, "difference") > before
    for to, content in contents.items():
        got = box.old.one(to).content
        assert got.isascii() and read(got) == read(content)
        verified_by_dkimpy(box.keys, got, 1)


@pytest.mark.parametrize("who", OTHERS)
def test_others_do_not_share_a_dictionary(box, who):
    """The same text begins anew."""
    mailing = under_way(box, who)
    before = [chunks(box, result) for result in ("unique", "dictionary", "difference")]
    mailing.send(box, WARM, **OTHERS[who])
    assert [chunks(box, result) - 1 for result in ("unique", "dictionary", "difference")] == before
    mailing.assert_arrives(box.sink)
