"""The control fields of hosted services reach a smarthost, and never a reader."""

import contextlib

import pytest
from harness.box import Box
from harness.cli import Cli
from harness.contents import noise
from harness.inject import Api, new_token, simple
from harness.ports import free_port
from harness.smtp import mail

BATCH = 'X-SMTPAPI: {"to": ["bob@dest.example"]}\r\n'
REFUSED = [BATCH, "X-Mailgun-Drop-Message: yes\r\n", "X-MC-MergeVars: {}\r\n", "X-Ses-List-Management-Options: a\r\n"]
REMOVED = (
    'X-SMTPAPI: {"category": "a",\r\n "unique_args": {"k": "1"}}\r\nX-Mailgun-Tag: b\r\nX-Mailgun-Sid: 7\r\n'
    "X-SES-CONFIGURATION-SET: c\r\nx-ses-message-tags: d=e\r\nX-PM-Metadata-user: 8\r\nX-MSYS-API: {}\r\n"
)


@pytest.fixture(scope="module")
def running():
    with contextlib.closing(Box("control fields")) as b:
        b.relay, b.http_port = b.new_sink(host="127.0.0.3"), free_port()
        b.token = new_token(b, "app")
        b.start(config={"ingress": {"http": {"address": f"127.0.0.1:{b.http_port}", "tokens": f"{b.dir}/tokens"}}})
        yield b


def apply(b, settings):
    b.write_config(settings)
    Cli(b).ok("config", "apply")
    return b


def with_relays(b):
    relay = f"[{b.relay.host}]:{b.relay.port}"
    tables = [{"name": "t", "entries": [f"relayed.example smtp:{relay}"]}]
    routes = [{"domain": "ours.example", "via": relay}]
    return apply(b, {"tables": tables, "routing": {"recipient_tables": ["t"]}, "routes": routes})


@pytest.fixture(params=["no relay", "relays for other mail"])
def b(running, request):
    return apply(running, {}) if request.param == "no relay" else with_relays(running)


@pytest.mark.parametrize("size", [100, 700_000])
def test_they_are_honoured_and_removed(b, fresh, size):
    content = mail(extra=REMOVED + "X-Order: 9\r\n", body=noise(1, size))
    b.submit(fresh, content)
    got = b.sink.one(fresh)
    assert got.content.endswith(content.replace(REMOVED.encode(), b""))
    assert int(got.sender_params["SIZE"]) == len(got.content)
    [event] = b.api.get("/api/v2/log", recipient=fresh, event="accepted")["events"]
    assert (event["tags"], event["metadata"]) == (["a", "b"], {"k": "1"})


def test_those_that_cannot_be_honoured_are_refused(b, fresh):
    for field in REFUSED:
        with pytest.raises(AssertionError, match="(?i)550 5.6.0 " + field.partition(":")[0]):
            b.submit(fresh, mail(extra=field))


def test_by_http(b, fresh):
    api = Api(b.http_port, b.token)
    api.ok(simple(fresh, headers={"X-SES-CONFIGURATION-SET": "c"}))
    assert b"X-SES" not in b.sink.one(fresh).content
    status, answer, _ = api.post(simple(fresh, headers={"X-Mailgun-Drop-Message": "yes"}))
    assert status == 422 and "X-Mailgun-Drop-Message" in str(answer), answer


def test_they_pass_only_if_all_recipients_go_through_a_smarthost(running):
    b = with_relays(running)
    b.submit("ann@relayed.example", mail(extra=BATCH + REMOVED))
    assert (BATCH + REMOVED).encode() in b.relay.one("ann@relayed.example").content
    for recipients in ["ann@relayed.example", "ann@dest.example"], ["ann@ours.example"]:
        with pytest.raises(AssertionError, match="550 5.6.0 X-SMTPAPI"):
            b.submit(recipients, mail(extra=BATCH))
