"""A return path never takes away the only thing by which a message can pass DMARC."""

import contextlib

import pytest
from harness.box import Box
from harness.dkim_keys import Keys
from harness.smtp import mail

SIGNED = "DKIM-Signature: v=1; a=rsa-sha256; s=k; d={}; h=from; bh=eA==; b=eA==\r\n"
LARGE = "some text\r\n" * 60000


@pytest.fixture(scope="module")
def b():
    with contextlib.closing(Box("alignment")) as box:
        keys = Keys(box)
        for domain in ("firm.co.example", "keyed.example"):
            keys.new("s", domain, "ed25519")
        feedback = {"verp": {"domain": "bounces.firm.co.example"}}
        box.start(config={**keys.config(also_sign_as="firm.co.example"), "feedback": feedback})
        yield box


@pytest.mark.parametrize(
    ("sender", "author", "more", "kept"),
    [
        ("brand.example", "brand.example", {}, True),
        ("mail.brand.example", "news.Brand.example", {}, True),
        ("brand.example", "brand.example", {"body": LARGE}, True),
        ("brand.example", "brand.example", {"extra": SIGNED.format("other.example")}, True),
        ("other.co.example", "other.co.example", {}, True),
        ("brand.example", "brand.example", {"extra": SIGNED.format("brand.example")}, False),
        ("app.example", "brand.example", {}, False),
        ("keyed.example", "keyed.example", {}, False),
        ("keyed.example", "keyed.example", {"body": LARGE}, False),
        ("firm.co.example", "firm.co.example", {}, False),
        ("news.firm.co.example", "news.firm.co.example", {}, False),
    ],
)
def test_which_mail_keeps_its_sender(b, fresh, sender, author, more, kept):
    b.submit(fresh, mail(sender=f"shop@{author}", **more), sender=f"shop@{sender}")
    got = b.sink.one(fresh)
    assert got.sender.partition("@")[2] == (sender if kept else "bounces.firm.co.example")
    assert (b"\nX-Postrider-Recipient:" in got.header) != kept
