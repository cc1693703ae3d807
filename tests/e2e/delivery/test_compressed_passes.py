"""Compressed mail that the deliverer changes on its way out. A large message is then read several times."""

import email
import os
import random

from harness.dkim_keys import Keys, verified_by_dkimpy
from harness.wait import wait_until

HEAD = b"From: a@src.example\r\nX-Internal: 1\r\nMIME-Version: 1.0\r\nContent-Type: text/plain; charset=latin1\r\n"


def test_rules_conversion_and_signature(box):
    keys, rules, rng = Keys(box), os.path.join(box.dir, "rules"), random.Random(1)
    keys.new("e1", type_="ed25519")
    with open(rules, "w") as f:
        f.write("/^X-Internal:/ IGNORE\n")
    box.sink.extensions.remove("8BITMIME")
    box.start(
        config={**keys.config(), "ingress": {"threads": 1}, "delivery": {"threads": 1, "checks": {"header": [rules]}}}
    )

    def count(result):
        return box.admin("deliverer").metrics().sum("postrider_delivery_decompressions_total", result=result)

    def is_decompressed(text, times):
        rcpt, before = f"{rng.getrandbits(64)}@dest.example", count("ok")
        body = f"Dear {rcpt}\r\n".encode() + text
        box.submit(rcpt, content=HEAD + b"Content-Transfer-Encoding: 8bit\r\n\r\n" + body, params=" BODY=8BITMIME")
        got = box.sink.one(rcpt, timeout=60).content
        assert got.isascii() and b"X-Internal" not in got
        assert email.message_from_bytes(got).get_payload(decode=True).splitlines() == body.splitlines()
        verified_by_dkimpy(keys, got, 1)
        return count("ok") - before >= times

    # The large one has at least three parts, and each is read to plan the conversion, to hash, and to send.
    for lines, times in ((300, 1), (9000, 9)):
        text = b"".join(b"\xe4" + rng.randbytes(32).hex().encode() + b"\r\n" for _ in range(lines))
        wait_until(lambda text=text, times=times: is_decompressed(text, times), 120, "the deliverer decompresses it")
    assert count("failed") == 0
