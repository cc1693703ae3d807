"""Tenants' webhooks. All servers are the test's own, on loopback; tests/unit/scheduler/test_webhook_guard.c has the
other addresses."""
import base64
import os
import threading

import pytest

from harness import tls
from harness.box import Box
from harness.cluster import Cluster
from harness.customers import Customers
from harness.receivers import KEY, SECRET, Webhook, once
from harness.reload import reload
from harness.smtp import mail
from harness.wait import wait_until

CONFIG = {"events": {"enabled": True}, "suppression": {"enabled": True},
          "tenants": [{"name": name, "connections": 5} for name in ("shop", "blog", "dead")],
          "customers": {"webhooks": {"allowed_networks": ["127.0.0.1/32"], "retry_max": "200ms", "timeout": "10m"}}}


@pytest.fixture
def servers():
    made = []

    def make(*args, **kw):
        made.append(Webhook(*args, **kw))
        return made[-1]
    yield make
    for hook in made:
        hook.close()


@pytest.fixture(scope="module")
def site():
    """The environment names a proxy, which must get nothing."""
    box, proxy = Box(__name__, CONFIG), Webhook()
    box.certificate = tls.make(box.dir, "hooks.example")
    with pytest.MonkeyPatch.context() as patch:
        for name in ("http_proxy", "https_proxy", "all_proxy", "POSTRIDER_HTTP_PROXY"):
            patch.setenv(name, proxy.url.removesuffix("/events"))
        box.start(config={"customers": {"webhooks": {"ca_file": box.certificate[0]}}})
    box.dns.zone("hooks.example A 127.0.0.1\nother.example A 127.0.0.1")
    yield box
    box.close()
    proxy.close()
    assert not proxy.posts


def send(box, tenant, n=1):
    return {box.submit(content=mail(extra=f"X-Tenant: {tenant}\r\n")) for _ in range(n)}


def delivered(hook):
    return {e["id"] for e in hook.events() if e["event"] == "delivered"}


def status(api, name, state, error=""):
    def reached():
        s = api.do("GET", f"webhooks/{name}/status")
        assert s["state"] == state and error in (s["error"] or ""), s
        return s
    return wait_until(reached, 60, poll=0.1)


def happen(api, tenant):
    """An event without mail."""
    api.do(
        "POST",
        "suppressions",
        {"action": "add", "addresses": [f"{os.urandom(4).hex()}@dest.example"], "tenant": tenant},
    )


def test_each_gets_its_own_events_while_another_hangs(site, servers):
    api, mended = Customers(site), threading.Event()
    shop, blog, dead = (
        servers(),
        servers(tls=tls.server_context(*site.certificate)),
        servers(lambda post: mended.wait() and 200),
    )
    send(site, "shop")
    site.queue_empty()
    api.add_webhook("shop", shop.url, secret=SECRET)
    api.add_webhook("dead", dead.url, secret=SECRET)
    made = api.add_webhook(
        "blog", blog.url.replace("localhost", "hooks.example"), kinds=["delivered"], previous_secret=SECRET
    )
    try:
        ids = {"dead": send(site, "dead", 3)}
        wait_until(lambda: dead.posts, 60)
        ids |= {tenant: send(site, tenant, 3) for tenant in ("shop", "blog", "nobody")}
        wait_until(lambda: delivered(shop) == ids["shop"] and delivered(blog) == ids["blog"], 60)
        assert len(dead.posts) == 1
    finally:
        mended.set()
    wait_until(lambda: delivered(dead) == ids["dead"], 60)
    expected = sorted((kind, i) for kind in ("accepted", "delivered") for i in ids["shop"])
    assert sorted((e["event"], e["id"]) for e in shop.events()) == expected
    assert len(blog.events()) == 3 and all(
        p.signed_by(base64.b64decode(made["secret"].removeprefix("whsec_"))) for p in blog.posts
    )
    wait_until(lambda: status(api, "shop/default", "ok")["success_ms"], 60)
    wait_until(lambda: site.api.metrics().sum("postrider_webhook_sent_events_total") >= 15, 60)
    assert SECRET not in site.log("scheduler").tail(100000)


def test_a_failure_is_shown_and_no_redirect_is_followed(site, servers):
    api, elsewhere = Customers(site), servers()
    hook = servers(lambda post: (307, {"Location": elsewhere.url}))
    own = api.add_tenant("moved", webhooks=[{"url": hook.url, "secret": SECRET}])
    happen(api, "moved")
    assert status(api, "moved/default", "failing", "HTTP status 307")["success_ms"] is None
    assert site.api.metrics().sum("postrider_webhooks_failing") == 1 and not elsewhere.posts
    headers = {"Authorization": "Bearer " + own["credentials"][0]["secret"]}
    api.add_tenant("neighbour", webhooks=[{"url": elsewhere.url}])
    for name, code in (("moved/default", 200), ("neighbour/default", 404), ("moved/no", 404)):
        assert api.call("GET", f"webhooks/{name}/status", headers=headers)[0] == code
    api.change("webhooks", "moved/default", url=elsewhere.url)
    wait_until(elsewhere.events, 60)
    status(api, "moved/default", "ok")
    assert [(e["event"], e["tenant"]) for e in elsewhere.events()] == [("suppressed", "moved")]


def test_a_certificate_must_have_the_name(site, servers):
    api, hook = Customers(site), servers(tls=tls.server_context(*site.certificate))
    api.add_tenant("misnamed", webhooks=[{"url": hook.url.replace("localhost", "other.example")}])
    happen(api, "misnamed")
    status(api, "misnamed/default", "failing", "certificate")
    api.delete("webhooks", "misnamed/default")
    assert not hook.posts


def test_loopback_is_reached_only_while_it_is_allowed(site, servers):
    api, hook = Customers(site), servers()
    urls = {"address": hook.url, "name": hook.url.replace("127.0.0.1", "hooks.example")}
    api.add_tenant("inside", webhooks=[{"label": label, "url": url, "secret": SECRET} for label, url in urls.items()])
    happen(api, "inside")
    wait_until(lambda: len(hook.events()) == 2, 60)  # their connections stay open
    reload(site, {"customers": {"webhooks": {"allowed_networks": []}}})
    happen(api, "inside")
    status(api, "inside/address", "failing", "not public")
    status(api, "inside/name", "failing", "no address that webhooks may reach")
    code, answer = api.call("POST", "webhooks", {"tenant": "inside", "url": hook.url})
    assert (code, answer["error"]["field"], len(hook.posts)) == (400, "url", 2)
    reload(site, {})
    wait_until(lambda: len(hook.events()) == 4, 60)
    api.delete("tenants", "inside", cascade="true")


def test_the_operator_hears_which_webhook_has_lost_events(site, servers):
    api = Customers(site)
    api.add_tenant("asleep", webhooks=[{"url": servers().url, "paused": True}])
    happen(api, "asleep")
    reload(site, {"events": {"keep": "1s"}})
    wait_until(lambda: status(api, "asleep/default", "paused")["dropped"] == 1, 60, poll=0.2)
    site.log("scheduler").wait("webhook_events_dropped", webhooks="asleep/default")
    assert site.api.metrics().sum("postrider_webhook_dropped_events_total") == 1


@pytest.mark.deadline(300)
def test_waiting_events_outlive_leaders_and_restarts(servers):
    cluster, up = Cluster("webhooks", {**CONFIG, "queue": {"shards": 3}}), threading.Event()
    shop, dead = servers(), servers(lambda post: 200 if up.is_set() else 503)
    try:
        api = Customers(cluster.start())
        cluster.wait_leaders()
        api.add_webhook("shop", shop.url, secret=SECRET)
        api.add_webhook("dead", dead.url, secret=SECRET)
        ids = {tenant: send(cluster, tenant, 6) for tenant in ("shop", "dead")}
        for node in cluster.nodes:
            status(Customers(cluster.admin(node)), "dead/default", "failing", "503")
        first = cluster.leaders()[0]
        cluster.kill(first)
        cluster.wait_leaders()
        ids["shop"] |= send(cluster, "shop", 3)
        wait_until(lambda: delivered(shop) == ids["shop"], 90)
        for node in cluster.running():
            cluster.kill(node)
        up.set()
        for node in cluster.nodes:
            cluster.run(node)
        wait_until(lambda: delivered(dead) == ids["dead"], 90)
        for tenant, hook in (("shop", shop), ("dead", dead)):
            assert {e["id"] for e in once(hook.events()).values() if e["event"] == "accepted"} >= ids[tenant]
            assert all(p.signed_by(KEY) and {e["tenant"] for e in p.events} == {tenant} for p in hook.posts)
    finally:
        cluster.close()
