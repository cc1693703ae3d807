"""rewrite.generic changes addresses in mail that leaves by SMTP, in envelope and header, before it is signed."""
import email
import email.policy
import os

import pytest

from harness.box import Box
from harness.init_settings import NO_RETURN_PATHS
from harness.smtp import mail
from harness.wait import wait_until
from harness.dkim_keys import Keys, verified_by_dkimpy


@pytest.fixture(scope="module")
def box():
    b = Box("generic")
    b.keys = Keys(b)
    b.keys.new("r1")
    b.lmtp = b.new_sink(path=os.path.join(b.open_dir, "lmtp"), lmtp=True)
    b.start(config={
        **b.keys.config(),
        **NO_RETURN_PATHS,
        "tables": [{"name": "public", "entries": ["@host1.internal.example @src.example", "secret@src.example info@src.example",
                                                  "bad@host1.internal.example x@@y",
                                                  "@old.example @a-much-longer-name.example"]}],
        "rewrite": {"generic": ["public"]},
        "routes": [{"domain": "ours.example", "via": f"lmtp:unix:{b.open_dir}/lmtp"}],
        "limits": [{"destination": "dest.example", "recipients_per_message": 1}],
    })
    yield b
    b.close()


def send(box, subject, rcpts, body="hello\r\n", sender="joe@host1.internal.example", sink=None):
    box.submit(rcpts, mail(subject, body, sender, "secret@src.example", extra="Cc: \"joe@host1.internal.example\" <JOE@host1.internal.example>\r\n"),
               sender)
    found = lambda: [t for t in (sink or box.sink).all() if subject.encode() in t.header]
    wait_until(lambda: sum(len(t.rcpts) for t in found()) == len(rcpts), 30, lambda: f"{subject}: {found()}")
    return found()


@pytest.mark.parametrize("size", [1, 5000], ids=["small", "in chunks"])
def test_envelope_and_header(box, size):
    """Two transactions of one attempt: the second has the same header."""
    got = send(box, f"generic-{size}", ["secret@dest.example", "b@dest.example"], ("x" * 76 + "\r\n") * size)
    assert len(got) == 2
    for t in got:
        assert t.sender == "joe@src.example"
        assert b"From: <joe@src.example>\r\nTo: <info@src.example>\r\n" in t.header
        assert b'Cc: "joe@host1.internal.example" <JOE@src.example>\r\n' in t.header
        assert t.body == (b"x" * 76 + b"\r\n") * size
        verified_by_dkimpy(box.keys, t.content, 1)


@pytest.mark.parametrize("size", [1, 5000], ids=["small", "in chunks"])
def test_longer_names(box, size):
    """A line that was short enough is folded between two addresses."""
    names = [f"reader{i}" for i in range(45)]
    box.submit(f"fold{size}@dest.example", mail(to=">, <".join(f"{n}@old.example" for n in names), body="hello\r\n" * size))
    t = box.sink.one(f"fold{size}@dest.example")
    assert max(map(len, t.header.split(b"\r\n"))) <= 998
    to = email.message_from_bytes(t.header + b"\r\n", policy=email.policy.default)["To"]
    assert [a.addr_spec for a in to.addresses] == [f"{n}@a-much-longer-name.example" for n in names]


def test_mailbox_servers_get_it_as_it_is(box):
    t, = send(box, "generic-lmtp", ["x@ours.example"], sink=box.lmtp)
    assert t.sender == "joe@host1.internal.example" and b"To: <secret@src.example>" in t.header


def test_what_is_broken_waits(box):
    id_ = box.submit("x@dest.example", mail("generic-bad"), "bad@host1.internal.example")
    wait_until(lambda: [m for m in box.messages() if m["id"] == id_ and m["state"] == "scheduled"], 30, "it waits")
    assert "is not an address" in str(box.api.get(f"/api/v1/messages/{id_}"))
