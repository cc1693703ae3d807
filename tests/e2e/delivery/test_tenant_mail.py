"""A service's second signature and Feedback-ID. The tests share one box."""
import re

import pytest

from harness.box import Box
from harness.dkim_keys import Keys, signatures, verified_by_dkimpy
from harness.inject import Api, new_token, simple
from harness.ports import free_port
from harness.smtp import mail

SERVICE = "mail.service.example"
LARGE = "0123456789abcd\r\n" * 20000


@pytest.fixture(scope="module")
def site():
    box = Box("tenant-mail")
    try:
        box.keys, box.http_port = Keys(box), free_port()
        box.keys.new("e1", SERVICE, "ed25519")
        box.keys.new("e1", "src.example", "ed25519")
        box.token = new_token(box, "app", "file", "@service.example @src.example")
        box.start(config={**box.keys.config(also_sign_as=SERVICE, feedback_id="examplemail"),
                          "ingress": {"http": {"address": f"127.0.0.1:{box.http_port}", "tokens": f"{box.dir}/tokens"}}})
        yield box
    finally:
        box.close()


def signers(box, rcpt):
    content = box.sink.one(rcpt).content
    found = signatures(content)
    verified_by_dkimpy(box.keys, content, len(found))
    return [s["d"] for s in found]


@pytest.mark.parametrize("body", ["hello\r\n", LARGE], ids=["small", "large"])
def test_second_signature_and_feedback_id(site, body):
    rcpt = f"second{len(body)}@dest.example"
    site.submit(rcpt, mail(body=body, extra="X-Tenant: file\r\nX-Campaign: may: sale\r\nFeedback-ID: a:b:c:\r\n other\r\n"))
    assert signers(site, rcpt) == ["src.example", SERVICE]
    content = site.sink.one(rcpt).content
    assert re.findall(rb"(?im)^Feedback-ID: (.*)\r$", content) == [b"may__sale:file:normal:examplemail"]
    assert b" other\r\n" not in content and content.endswith(body.encode())
    assert all("feedback-id" in s["h"].lower() for s in signatures(content))


def test_who_gets_the_second_signature(site):
    for i, (author, expected) in enumerate([("a@keyless.example", [SERVICE]), ("a@" + SERVICE, [SERVICE])]):
        site.submit(f"who{i}@dest.example", mail(sender=author))
        assert signers(site, f"who{i}@dest.example") == expected
    for i, (author, expected) in enumerate([("a@src.example", ["src.example", SERVICE]), ("a@service.example", [])]):
        Api(site.http_port, site.token).ok(simple(f"token{i}@dest.example", **{"from": author}))
        assert signers(site, f"token{i}@dest.example") == expected
    site.submit("user@nowhere.example", sender="back@src.example")
    assert b"Feedback-ID" not in site.sink.one("back@src.example").content.split(b"\r\n\r\n")[0]
