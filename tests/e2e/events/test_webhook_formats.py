"""Formats and authentication of webhooks, and events that a receiver refuses. receiving/test_hosted_clients.py has real
receivers."""

import base64
import contextlib
import hmac
import itertools
import json
import pathlib

import pytest

from harness.box import Box
from harness.cli import Cli
from harness.hosted import Hosted
from harness.receivers import SECRET, Webhook
from harness.wait import wait_until


@pytest.fixture(scope="module")
def site():
    with contextlib.closing(Box("formats")) as box, contextlib.closing(Webhook()) as consumer:
        site = Hosted(box)
        hook = {"url": consumer.url, "secret": SECRET, "format": "sendgrid", "basic_auth": "ann:pw"}
        settings = {
            "events": {"consumers": [{"name": "all", "type": "webhook", "webhook": hook}]},
            "ingress": {"header_fields": {"into_metadata": ["X-Listmonk-Campaign"]}},
        }
        site.consumer = consumer
        box.start(config=site.config(settings))
        yield site.sign_up()


@pytest.fixture
def receiver(site, request):
    def make(rule=lambda post: 200, **fields):
        hook = Webhook(rule)
        request.addfinalizer(hook.close)
        hook.name = site.api.add_webhook("shop", hook.url, secret=SECRET, **fields)["name"]
        request.addfinalizer(lambda: site.api.delete("webhooks", hook.name))
        return hook

    return make


def bodies(hook):
    return [json.loads(p.body) for p in list(hook.posts) if p.status == 200]


def send_to_all_kinds(site, fresh):
    to = [f"{kind}.{fresh}" for kind in ("later", "blocked", "good", "gone")]
    assert site.mailgun(to, ("recipient-variables", "{}"), ("h:X-Listmonk-Campaign", "c-1"), ("v:order", "7"))[0] == 200
    for one, kind in zip(to, ("deferred", "bounced", "delivered", "bounced")):
        wait_until(
            lambda one=one, kind=kind: site.box.api.get("/api/v1/log", recipient=one, event=kind)["events"], 30, one
        )


def kind_of(address):
    return address.split(".")[0]


def test_mailgun(site, receiver, fresh):
    hook = receiver(format="mailgun", token="t0ken")
    send_to_all_kinds(site, fresh)
    wait_until(lambda: len(bodies(hook)) >= 7, 30, "seven events")
    for signature in (b["signature"] for b in bodies(hook)):
        text = (signature["timestamp"] + signature["token"]).encode()
        assert (
            len(signature["token"]) == 50
            and signature["signature"] == hmac.new(SECRET.encode(), text, "sha256").hexdigest()
        )
    told = {(kind_of(e["recipient"]), e["event"], e.get("severity")) for e in (b["event-data"] for b in bodies(hook))}
    failed = {("blocked", "failed", "temporary"), ("gone", "failed", "permanent")}
    assert {t for t in told if t[1] != "accepted"} == {("good", "delivered", None), *failed}
    assert {p.headers["Authorization"] for p in hook.posts} == {"Bearer t0ken"}


def test_sendgrid(site, receiver, fresh):
    hook = receiver(format="sendgrid", batch_events=2)
    send_to_all_kinds(site, fresh)
    for one in (hook, site.consumer):

        def told(one=one):
            events = [
                e for body in bodies(one) for e in body if e["email"].endswith(fresh) and e["event"] != "processed"
            ]
            found = {kind_of(e["email"]): e for e in events}
            return len(found) == 4 and found

        found = wait_until(told, 30, "four events")
        assert [found[kind]["event"] for kind in ("later", "good")] == ["deferred", "delivered"] and found["good"][
            "order"
        ] == "7"
        assert [
            [found[kind][key] for key in ("event", "type", "status", "bounce_classification")]
            for kind in ("blocked", "gone")
        ] == [["bounce", "blocked", "4.7.1", "content"], ["bounce", "bounce", "5.1.1", "Invalid Address"]]
    assert max(map(len, bodies(hook))) <= 2
    assert site.consumer.posts[0].headers["Authorization"] == "Basic " + base64.b64encode(b"ann:pw").decode()
    assert site.api.get("webhooks", hook.name)["public_key"] == site.api.get("webhooks", "all")["public_key"]


def test_listmonk(site, receiver, fresh):
    hook, login = receiver(), pathlib.Path(site.box.dir, "login")
    login.write_text("api_user:s3cret\n")
    assert Cli(site.box).run("webhook", "set", hook.name, "basic_auth=api_user:s3cret").returncode == 2
    shown = Cli(site.box).json("webhook", "set", hook.name, "format=listmonk", f"basic_auth=@{login}")
    assert shown["has_authorization"] and "s3cret" not in json.dumps(shown)
    dead = (f"gone.{i}-{fresh}" for i in itertools.count())  # each bounces only once
    wait_until(
        lambda: site.mailgun(next(dead)) and any("email" in b for b in bodies(hook)), 30, "the change holds", poll=0.5
    )
    send_to_all_kinds(site, fresh)
    (told,) = wait_until(
        lambda: [b for b in bodies(hook) if b.get("email", "").endswith("." + fresh)], 30, "the bounce"
    )
    assert (told["email"], told["type"], told["campaign_uuid"]) == ("gone." + fresh, "hard", "c-1")
    assert hook.posts[-1].headers["Authorization"] == "Basic " + base64.b64encode(b"api_user:s3cret").decode()
    assert not site.api.change("webhooks", hook.name, basic_auth=None)["has_authorization"]


@pytest.mark.parametrize(
    "wrong", [{"format": "ses"}, {"basic_auth": "nocolon"}, {"token": "a\r\nb"}, {"token": "t", "basic_auth": "a:b"}]
)
def test_wrong_fields(site, wrong):
    status, answer = site.api.call("POST", "webhooks", {"tenant": "shop", "url": "http://127.0.0.1:9/", **wrong})
    assert status == 400 and answer["error"]["field"] in wrong


def test_a_refused_event_is_set_aside_and_can_be_sent_again(site, receiver, fresh):
    to, bad = [f"r{i}.{fresh}" for i in range(60)], {f"r5.{fresh}"}
    hook = receiver(lambda post: 400 if any(e["recipient"] in bad for e in post.events) else 200, kinds=["delivered"])
    assert site.mailgun(to, ("recipient-variables", "{}"))[0] == 200

    def taken():
        return sorted(e["recipient"] for e in hook.events())

    def listed():
        status = site.api.do("GET", f"webhooks/{hook.name}/status")
        assert status["set_aside"] == len(status["set_aside_events"])
        return {one["event"]["recipient"] for one in status["set_aside_events"]}

    wait_until(lambda: taken() == sorted(set(to) - bad) and listed() == bad, 60, taken)
    assert f"delivered  r5.{fresh}" in Cli(site.box).ok("webhook", "status", hook.name)
    bad.clear()
    Cli(site.box).ok("webhook", "resend", hook.name)
    wait_until(lambda: taken() == sorted(to) and not listed(), 60, taken)


def test_a_retry_has_the_same_id(site, receiver, fresh):
    seen = set()

    def once_more(post):
        new = post.headers["webhook-id"] not in seen
        seen.add(post.headers["webhook-id"])
        return 500 if new else 200

    hook = receiver(once_more, kinds=["delivered"])
    assert site.mailgun([f"r{i}.{fresh}" for i in range(40)], ("recipient-variables", "{}"))[0] == 200
    wait_until(lambda: len(hook.events()) == 40, 60, "all events")
    assert len(hook.posts) == 2 * len(seen)
