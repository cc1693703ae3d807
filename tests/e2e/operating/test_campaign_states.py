"""campaign list, cancel and resume on one machine."""

import json
import subprocess
import threading
import time
from collections import Counter

import pytest

from harness import clock
from harness.admin import Admin
from harness.box import Box
from harness.campaigns import Campaign
from harness.cli import Cli
from harness.hosted import Hosted
from harness.inject import Api, new_token
from harness.ports import free_port
from harness.sink import Hold
from harness.wait import wait_until

CAMPAIGNS = "/api/v2/campaigns"


@pytest.fixture(scope="module")
def b():
    b = Box("campaign_states")
    b.write_config()
    b.cli, port = Cli(b), free_port()
    b.apps = {tenant: Api(port, new_token(b, tenant, tenant)) for tenant in ("shop", "blog")}
    config = {
        "queue": {"shards": 2, "retry": ["1s"]},
        "limits": [{"destination": "*", "connections": 1}],
        "ingress": {"http": {"address": f"127.0.0.1:{port}", "tokens": b.dir + "/tokens"}},
    }
    try:
        yield b.start(config=config)
    finally:
        b.close()


def listed(b, name, tenant=None):
    return {c["tenant"]: c for c in b.api.get(CAMPAIGNS, campaign=name, tenant=tenant)["campaigns"]}


def states(b, name):
    return {tenant: c["state"] for tenant, c in listed(b, name).items()}


def post(b, tenant, name, n=1, **more):
    head = {"from": "news@src.example", "subject": "News", "text": "Hi", "campaign": name, **more}
    return b.apps[tenant].stream([head, *({"to": f"{name}.{tenant}{i}@dest.example"} for i in range(n))])[:2]


def arrived(b, name):
    return Counter(to for t in b.sink.all() for to in t.rcpts if to.startswith(name))


def by_header(client, name, to):
    return client.message("news@src.example", to, f"X-Campaign: {name}\r\n\r\nHello\r\n".encode())


def test_a_scheduled_campaign_is_listed_cancelled_and_sent_again(b):
    campaign = Campaign(b, "spring")
    campaign.save(campaign.people(30))
    campaign.send("--at", "1d")
    assert b.cli.ok("campaign", "list").splitlines()[1].split()[:6] == "spring default scheduled 30 0 30".split()
    asked = b.cli.run("campaign", "cancel", "spring")
    assert asked.returncode == 2 and "30 messages to 30 recipients" in asked.stdout and "--yes" in asked.stderr
    assert b.cli.json("campaign", "cancel", "spring", "--dry-run")["messages"] == 30
    assert states(b, "spring") == {"default": "scheduled"}

    assert "30 messages to 30 recipients" in b.cli.ok("campaign", "cancel", "spring", "--yes", "--reason", "typo")
    assert "already" in b.cli.ok("campaign", "cancel", "spring", "--yes")
    assert states(b, "spring") == {"default": "cancelled"} and not b.messages(campaign="spring")
    assert listed(b, "spring")["default"]["suspension"]["reason"] == "typo"
    assert not b.api.get("/api/v2/suspensions")["suspensions"]
    for refused in (campaign.run(), b.cli.run("campaign", "suspend", "spring", "--tenant", "default")):
        assert refused.returncode == 4 and "is cancelled" in refused.stderr

    b.cli.ok("campaign", "resume", "spring")
    assert b.cli.run("campaign", "resume", "spring").returncode == 3 and not arrived(b, "spring")
    assert campaign.send() == {"good": 30, "queued": 30}
    assert campaign.copies() == Counter(campaign.people(30))
    done = listed(b, "spring")["default"]
    assert (done["state"], done["accepted"], done["delivered"], done["recipients"]) == ("done", 60, 30, 0)


def test_new_mail_is_refused_for_that_tenant_alone(b):
    for tenant in b.apps:
        assert post(b, tenant, "sale", 3, release_in=86400)[0] == 200
    unclear = b.cli.run("campaign", "cancel", "sale", "--yes")
    assert unclear.returncode == 4 and "blog, shop" in unclear.stderr
    b.cli.ok("campaign", "cancel", "sale", "--tenant", "shop", "--yes")
    status, answer = post(b, "shop", "sale")
    assert (status, answer["error"]["code"]) == (422, "campaign_cancelled")
    assert post(b, "blog", "sale", release_in=86400)[0] == 200
    assert {t: c["messages"] for t, c in listed(b, "sale").items()} == {"blog": 4, "shop": 0}
    b.cli.ok("campaign", "cancel", "sale", "--tenant", "blog", "--yes")
    assert b.cli.run("campaign", "resume", "sale").returncode == 4


def test_mail_in_delivery_is_not_tried_again_although_it_is_resumed(b, mx):
    reply = threading.Event()
    sink = mx(b, rules={"eod": [Hold(reply, "451 4.3.0 Try again later")]})
    b.dns.mx("slow.example", (10, "mx.slow.example", sink.host))
    with b.smtp() as client:
        for i in range(6):
            by_header(client, "header", f"u{i}@slow.example")
        wait_until(lambda: not sink.rules["eod"], 30, "the first final dot")
        assert b.cli.json("campaign", "cancel", "header", "--yes")["in_delivery"] >= 1
        with pytest.raises(AssertionError, match="550 5.7.1 Campaign is cancelled"):
            by_header(client, "header", "late@slow.example")
    b.cli.ok("campaign", "resume", "header")
    reply.set()
    b.queue_empty()
    assert len(sink.all(accepted=False)) == 1 and not sink.all()


def test_one_tenant_is_resumed_from_a_suspension_of_all(b):
    b.cli.ok("campaign", "suspend", "weekly", "--new-name", "--reason", "check")
    for tenant in b.apps:
        assert post(b, tenant, "weekly")[0] == 200
    assert states(b, "weekly") == {"blog": "suspended", "shop": "suspended"}
    b.cli.ok("campaign", "resume", "weekly", "--tenant", "shop")
    b.sink.wait("weekly.shop0@dest.example")
    left = listed(b, "weekly")["blog"]
    assert (left["state"], left["recipients"], left["suspension"]["reason"]) == ("suspended", 1, "check")
    b.cli.ok("campaign", "resume", "weekly")
    b.sink.wait("weekly.blog0@dest.example")


def test_campaign_send_says_that_its_campaign_is_suspended(b):
    campaign = Campaign(b, "paused")
    campaign.save(campaign.people(2))
    b.cli.ok("campaign", "suspend", "paused", "--new-name")
    r = campaign.run()
    assert r.returncode == 0 and "is suspended" in r.stderr and "campaign resume" in r.stdout, r
    b.cli.ok("campaign", "resume", "paused")
    assert campaign.copies() == Counter(campaign.people(2))


def test_pages_have_each_campaign_once(b):
    with b.smtp() as client:
        for i in range(7):
            by_header(client, f"page{i}", "pages@dest.example")
    names, cursor = [], None
    while cursor != "":
        page = b.api.get(CAMPAIGNS, tenant="default", limit=2, cursor=cursor)
        names += [c["campaign"] for c in page["campaigns"]]
        cursor = page["next"] or ""
    assert names == sorted(set(names)) and {f"page{i}" for i in range(7)} <= set(names)
    assert b.cli.run("campaign", "list", "none").returncode == 3
    assert b.api.status_of(CAMPAIGNS + "?cursor=x") == 400


@pytest.mark.parametrize("wrong", [{"action": "stop"}, {"campaign": ""}, {"campaign": "a\x1eb"}, {"tenant": ""}])
def test_a_bad_change_is_refused(b, wrong):
    body = {"action": "cancel", "campaign": "any", "new_name": True, **wrong}
    assert b.api.request("POST", CAMPAIGNS, json.dumps(body))[0] == 400


@pytest.mark.advances_clock
def test_it_is_not_done_between_two_batches(box):
    box.start()
    with box.smtp() as client:
        by_header(client, "batches", "first@dest.example")
    box.queue_empty()
    assert states(box, "batches") == {"default": "sending"}
    box.stop()
    clock.set(time.time() + 6 * 60)
    box.start()
    assert states(box, "batches") == {"default": "done"}


def test_a_running_campaign_send_stops(box):
    box.start(config={"ingress": {"rates": [{"limit": "messages", "by": "sender", "rate": "2/s"}]}})
    campaign = Campaign(box, "running")
    campaign.save(campaign.people(500))
    with campaign.start(stderr=subprocess.PIPE, text=True) as run:
        try:
            wait_until(box.sink.all, 60, "the first copy")
            campaign.cli.ok("campaign", "cancel", "running", "--yes")
            said = run.communicate(timeout=90)[1]
        finally:
            run.kill()
    assert run.returncode == 4 and "before the cancellation" in said and "Run the command again" not in said, said


def test_a_tenant_resumes_only_what_it_has_cancelled(box):
    site, address = Hosted(box), f"127.0.0.1:{free_port()}"
    box.start(config=site.config({"admin": {"dashboard": address}}))
    tenant, cli = Admin(address, token=site.sign_up().secret), Cli(box)

    def change(action):
        body = json.dumps({"action": action, "campaign": "own"})
        return tenant.request("POST", CAMPAIGNS, body, {"Content-Type": "application/json"})[0]

    assert change("hours") == 403

    def submit():
        return site.mailgun("own@dest.example", ("h:X-Campaign", "own")), site.sendgrid(
            "own@dest.example", batch_id="own"
        )

    assert [answer[0] for answer in submit()] == [200, 202]
    assert change("cancel") == 200
    assert all(answer[0] == 400 and "is cancelled" in str(answer[1]) for answer in submit()), submit()
    assert change("resume") == 200
    cli.ok("campaign", "suspend", "own", "--tenant", "shop", "--reason", "a private note")
    assert [change(action) for action in ("resume", "cancel", "resume")] == [403, 200, 403]
    assert [set(c["suspension"]) for c in tenant.get(CAMPAIGNS)["campaigns"]] == [{"since_ms", "until_ms"}]
    cli.ok("campaign", "resume", "own")
    assert [answer[0] for answer in submit()] == [200, 202]


def test_a_provider_behind_a_relay_cannot_be_suspended(box):
    providers = [
        {"name": "behind", "domains": ["a.example"]},
        {"name": "partly", "domains": ["b.example", "c.example"]},
    ]
    routes = [{"domain": domain, "via": "[127.0.0.9]:25"} for domain in ("a.example", "b.example")]
    box.start(config={"providers": providers, "routes": routes})
    cli = Cli(box)
    refused, partly = (cli.run("provider", "suspend", name) for name in ("behind", "partly"))
    assert refused.returncode == 4 and "127.0.0.9" in refused.stderr
    assert partly.returncode == 0 and "b.example" in partly.stderr and "c.example" not in partly.stderr
