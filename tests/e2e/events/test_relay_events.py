"""What a hosted relay learns about our mail becomes our events, once each."""

import contextlib
import datetime
from pathlib import Path

import pytest
from harness import tls
from harness.box import Box
from harness.cli import Cli
from harness.clock import today
from harness.feedback import SECRET, events
from harness.ports import free_port
from harness.relay_events import Mailgun, SendGrid
from harness.sink import DEFAULT_EXTENSIONS
from harness.smtp import mail
from harness.wait import wait_until

CALENDAR = [1, 2, 3]


@pytest.fixture(scope="module", params=[SendGrid, Mailgun])
def site(request):
    with contextlib.closing(Box("relay-events")) as box:
        site = request.param(box.dir)
        site.box, site.cli, site.web, site.relay = box, Cli(box), free_port(), box.new_sink(host=box.host())
        certificate, key = tls.make(box.dir, "relay.example")
        site.relay.tls, site.relay.extensions = (
            tls.server_context(certificate, key),
            [*DEFAULT_EXTENSIONS, "AUTH PLAIN"],
        )
        box.dns.zone(f"relay.example A {site.relay.host}")
        links = {"url": "https://u.ours.example/leave", "address": f"127.0.0.1:{site.web}"}
        box.start(
            config={
                "events": {"enabled": True},
                "suppression": {"enabled": True},
                "feedback": {"keys": [{"secret": SECRET}], "unsubscribe": links},
                "delivery": {"tls_ca_file": certificate, "ipv6": False},
                "sources": [{"name": "own", "ipv4": "127.0.9.1", "warmup": {"start": str(today()), "days": CALENDAR}}],
                "pools": [{"name": "default", "sources": ["own"]}],
            }
        )
        Path(box.dir, "password").touch(0o600)
        Path(box.dir, "password").write_text("secret\n")
        before = Path(box.config_path).read_text()
        site.url = site.cli.json("relay", "add", site.name)["url"]
        assert Path(box.config_path).read_text() == before
        site.options = ["--key-file", site.key_file.name, "--password-file", "password", "--relay-login", "app"]
        assert site.url in site.cli.ok(
            "relay", "add", site.name, *site.options, "--relay", f"relay.example:{box.smtp_port}"
        )
        site.cli.ok("config", "apply")
        box.submit("first@dest.example", mail(extra="X-Class: transactional\r\n"))
        box.queue_empty()
        yield site


def relayed(site, to):
    """The content with which the relay has got it."""
    site.box.submit(to, mail(extra="X-Class: bulk\r\nX-Tenant: shop\r\nX-Campaign: spring\r\n"))
    return site.relay.one(to).content


def listed(site, fresh):
    entries = site.box.api.get("/api/v2/suppressions", contains=fresh)["suppressions"]
    return {e["address"].partition(".")[0]: (e["cause"], e["tenant"], e["list"] or None) for e in entries}


def test_each_event_counts_once_and_keeps_its_scope(site, fresh):
    kinds = ["dead", "blocked", "complaint", "all", "one", "known", "delivered"]
    contents = {what: relayed(site, f"{what}.{fresh}") for what in kinds}
    posted = [site.event(contents[what], f"{what}.{fresh}", what) for what in kinds]
    foreign = [site.event(b"", "other." + fresh, "dead"), site.event(contents["dead"], "stranger." + fresh, "dead")]
    for some in (posted + posted[:2] + foreign, posted[::-1]):
        assert site.send(site.web, site.url, some) == {200}
    expected = {
        "dead": ("bounce", "shop", None),
        "complaint": ("complaint", "shop", None),
        "all": ("unsubscribe", "shop", None),
        "one": ("unsubscribe", "shop", "asm-7" if site.name == "sendgrid" else "tag:tips"),
        "known": ("complaint", "shop", None),
    }
    wait_until(lambda: listed(site, fresh) == expected, 30, lambda: listed(site, fresh))
    for what, kind in zip(kinds, ["bounced_later"] * 2 + ["complained"] + ["unsubscribed"] * 2, strict=False):
        [event] = events(site.box, kind, recipient=f"{what}.{fresh}")
        [delivered] = events(site.box, "delivered", recipient=f"{what}.{fresh}")
        assert (event["id"], event["campaign"]) == (delivered["id"], "spring")
    site.box.submit("dead." + fresh, mail(extra="X-Class: bulk\r\nX-Tenant: shop\r\n"))
    site.box.queue_empty()
    assert len(site.relay.all("dead." + fresh)) == 1 and not site.box.sink.all("dead." + fresh)


def test_a_repeat_after_a_restart_is_known(site, fresh):
    event = site.event(relayed(site, fresh), fresh, "complaint")
    for _ in range(2):
        assert wait_until(lambda: site.send(site.web, site.url, [event]) == {200}, 30)
        site.box.restart("ingress")
    assert len(events(site.box, "complained", recipient=fresh)) == 1


def test_a_wrong_signature_changes_nothing_and_is_reported(site, fresh):
    content = relayed(site, fresh)
    assert site.send(site.web, site.url, [site.event(content, fresh, "all")], forged=True) == {403}
    assert site.box.log("ingress").wait("problem", kind="relay_events_refused")
    assert listed(site, fresh) == {}


def test_status_names_the_day(site):
    day = today() + datetime.timedelta(days=len(CALENDAR))
    assert site.cli.json("relay", "list") == [{"source": site.name, "service": site.name, "url": site.url}]
    assert f"relay {site.name}: the warm-up no longer needs it from {day}" in site.cli.run("status").stdout


def test_wrong_arguments_change_nothing(site):
    before = Path(site.box.config_path).read_text()
    for words, said in [
        (["postmark"], "sendgrid or mailgun"),
        ([site.name, *site.options], "already"),
        ([site.name, "two words"], "NAME has"),
        ([site.name, "second", "--key-file", "none"], "there is no file none"),
        (["sendgrid", "second", "--key-file", "password"], "does not have the key"),
        (["mailgun", "second", *site.options[:4]], "--relay-login"),
    ]:
        r = site.cli.run("relay", "add", *words)
        assert r.returncode in (2, 4) and said in r.stderr, words
    assert Path(site.box.config_path).read_text() == before
