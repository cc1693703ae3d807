"""A cluster whose admin API speaks TLS, with two tenants: what one's credential can reach of the other."""

import http.client
import json
import os
import re
import shutil
import socket
import ssl
import subprocess
import time

import pytest
import yaml
from harness import inject, tls
from harness.admin import Admin
from harness.box import ROOT, program
from harness.cli import Cli
from harness.cluster import Cluster
from harness.customers import Customers
from harness.ports import free_port
from harness.wait import holds, wait_until

NAME = "admin.test.example"
TOKEN = "the-token-of-an-operator"
ANYBODY = re.compile(
    r"/((deliverability/)?[\w.]+\.(js|css|svg))?|/(metrics|livez|readyz|startupz|schema\.json|api/v[12]/openapi\.json|api/v[12]/copies/.*)"
)


def trusting(*certificates):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    for path in certificates:
        context.load_verify_locations(path)
    return context


class SecureCluster(Cluster):
    context = None

    def admin(self, role="scheduler", token=TOKEN):
        if role in self.nodes:
            return Admin(self.nodes[role].node["admin"], token=token, context=self.context)
        return super().admin(role)


class Tenant:
    """`word` is in everything of it that nobody else may see."""

    def __init__(self, c, name, word):
        self.c, self.name, self.word = c, name, word
        customers = Customers(c)
        made = customers.add_tenant(name, webhooks=[{"url": f"{c.hooks}/{word}", "paused": True}])
        self.secret, self.hook_secret = made["credentials"][0]["secret"], made["webhooks"][0]["secret"]
        self.reader = customers.add_credential(name, "support", may_send=False)["secret"]
        customers.do("PUT", f"templates/{name}/default", {"text": word})
        customers.do("PUT", f"lists/{name}/news", {"title": word})
        domain = customers.verified_domain(name, f"{name}.example")
        self.public_key = next(r["value"] for r in domain["records"] if r["purpose"] == "dkim")[-100:-60]
        self.waiting, self.delivered = self.send("down.example"), self.send("dest.example")
        customers.do("POST", "suppressions", {"action": "add", "addresses": [f"{word}@gone.example"], "tenant": name})
        wait_until(lambda: customers.do("GET", "log", tenant=name, event="delivered")["events"], 30, "a delivery")
        self.erasure = customers.do("POST", "erasures", {"address": "a@gone.example", "tenant": name, "dry_run": True})[
            "id"
        ]
        now, mine = int(time.time()), {"tenant": name, "provider": "big"}
        backoffs = [{**mine, "from": now - 9, "to": now, "reason": word, "tenant": whose} for whose in (name, "")]
        customers.do(
            "POST",
            "stats/samples",
            {"samples": [{**mine, "time": now, "deferred": 1, "reply": word}], "backoffs": backoffs},
        )

    def message(self, domain):
        return {
            "from": f"shop@{self.name}.example",
            "to": [f"{self.word}@{domain}"],
            "subject": self.word,
            "campaign": self.word,
            "text": "Hi",
        }

    def send(self, domain):
        api = inject.Api(self.c.http_port, self.secret)
        return wait_until(lambda: api.ok(self.message(domain)), 30, "the ingress knows the domain")["messages"][0]["id"]

    def call(self, method, target, body=None, node="queue-1", secret=None):
        admin = self.c.admin(node, secret or (self.reader if re.search("/(content|letter)", target) else self.secret))
        text = None if body is None else json.dumps(body)
        headers = {"Content-Type": "application/json"}
        if "shards=" in target:  # only a request from another node may have it, but anybody can claim to be one
            headers["X-Postrider-For"] = node

        def answer():
            status, said, _ = admin.request(method, target, text, headers)
            assert status not in (421, 503, 504), said  # a leader changes
            return status, said.decode("latin-1")

        return wait_until(answer, 30, f"{method} {target}", poll=0.1)

    def shows_in(self, text):
        return any(mark in text for mark in (self.word, self.public_key, f'"{self.name}', self.waiting, self.delivered))


@pytest.fixture(scope="module")
def c():
    cluster = SecureCluster("access")
    cluster.certificate, cluster.key = tls.make(cluster.dir, NAME)
    cluster.context, cluster.http_port = trusting(cluster.certificate), free_port()
    cluster.hooks = f"https://127.0.0.1:{free_port()}"
    cluster.dns.mx("down.example", (10, "mx.down.example", "127.0.0.3"))
    admin = {
        "tokens": [{"name": "operator", "role": "admin", "token": TOKEN, "content": True}],
        "tls": {"certificate": cluster.certificate, "key": cluster.key},
    }
    try:
        cluster.start(
            config={
                "log": {"level": "info"},
                "admin": admin,
                "events": {"enabled": True},
                "statistics": {"enabled": True, "sample_data": True},
                "customers": {"webhooks": {"allowed_networks": ["127.0.0.0/8"]}},
                "suppression": {"enabled": True},
                "queue": {"retry": ["1h"]},
                "ingress": {"threads": 1, "http": {"address": f"127.0.0.1:{cluster.http_port}"}},
            }
        )
        cluster.acme, cluster.other = Tenant(cluster, "acme", "confidential"), Tenant(cluster, "other", "innocuous")
        yield cluster
    finally:
        cluster.close()


def requests_about(t):
    """For each route that a tenant may use, requests that aim at t. With t's own credential each GET shows something of
    t."""
    address, hook = f"{t.word}@gone.example", {"url": f"{t.c.hooks}/taken", "paused": True}
    filters = [{"tenant": t.name}, {"recipient": f"{t.word}@down.example"}]
    return {
        "GET messages": [
            "messages?node=*",
            f"messages?node=*&tenant={t.name}",
            "messages?node=*&tenant=&domain=down.example",
        ],
        "GET messages/{}": [f"messages/{t.waiting}"],
        "GET messages/{}/content": [f"messages/{t.waiting}/content"],
        "GET messages/{}/letter": [f"messages/{t.waiting}/letter"],
        "GET messages/{}/trace": [f"messages/{t.waiting}/trace?node=*", f"messages/{t.delivered}/trace?node=*"],
        "GET history": [f"history?node=*&sender=shop@{t.name}.example", f"history?node=*&tenant={t.name}"],
        "GET events": ["events?node=*&after=0"],
        "GET events/stream": [],  # it has a test of its own
        "GET wait": [],  # likewise
        "GET names": [],  # likewise
        "GET log": ["log", f"log?tenant={t.name}", f"log?tenant=&tenant={t.name}", "log?shards=3"],
        "GET log/search": [f"log/search?id={t.delivered}", "log/search?domain=dest.example&shards=3"],
        "GET mail": [f"mail?recipient={t.word}@dest.example", f"mail?recipient={address}&tenant={t.name}"],
        "GET campaigns": ["campaigns", f"campaigns?tenant={t.name}", f"campaigns?campaign={t.word}"],
        "GET balance": ["balance", f"balance?tenant={t.name}"],
        "GET usage": ["usage", f"usage?tenant={t.name}", "usage?cursor=a&month=last"],
        "GET stats": [
            "stats?group=tenant",
            f"stats?group=tenant&tenant={t.name}",
            "stats?group=source,tenant&top=5&tenant=",
        ],
        "GET stats/refusals": ["stats/refusals", f"stats/refusals?tenant={t.name}"],
        "GET stats/backoffs": ["stats/backoffs", f"stats/backoffs?tenant={t.name}"],
        "GET suppressions": ["suppressions", f"suppressions?address={address}", f"suppressions?tenant={t.name}"],
        "GET erasures": ["erasures", f"erasures?tenant={t.name}"],
        "GET erasures/{}": [f"erasures/{t.erasure}"],
        "GET tenants": ["tenants", f"tenants?tenant={t.name}"],
        "GET tenants/{}": [f"tenants/{t.name}"],
        "GET domains": ["domains", f"domains?tenant={t.name}"],
        "GET domains/{}": [f"domains/{t.name}.example"],
        "GET templates": ["templates", f"templates?tenant={t.name}", f"templates?prefix={t.name}"],
        "GET templates/{}/{}": [f"templates/{t.name}/default"],
        "GET lists": ["lists", f"lists?tenant={t.name}", f"lists?prefix={t.name}"],
        "GET lists/{}/{}": [f"lists/{t.name}/news"],
        "GET webhooks": ["webhooks", f"webhooks?tenant={t.name}", f"webhooks?prefix={t.name}"],
        "GET webhooks/{}/{}": [f"webhooks/{t.name}/default"],
        "GET webhooks/{}/{}/status": [f"webhooks/{t.name}/default/status"],
        "POST actions": [
            ("actions?node=*", {"action": "delete", **x})
            for x in ({"ids": [t.waiting]}, *({"filter": f} for f in filters))
        ],
        "POST campaigns": [("campaigns", {"action": "cancel", "campaign": "any", "tenant": t.name, "new_name": True})],
        "POST suppressions": [
            ("suppressions", {"action": "remove", "addresses": [address]}),
            ("suppressions", {"action": "remove", "addresses": [address], "tenant": t.name}),
            ("suppressions", {"action": "add", "addresses": [{"address": "new@dest.example", "tenant": t.name}]}),
        ],
        "POST lists": [("lists", {"tenant": t.name, "label": "second", "title": "Taken"})],
        "PUT lists/{}/{}": [(f"lists/{t.name}/{label}", {"title": "Taken"}) for label in ("news", "third")],
        "PATCH lists/{}/{}": [(f"lists/{t.name}/news", {"title": "Taken"})],
        "DELETE lists/{}/{}": [(f"lists/{t.name}/news", None)],
        "POST webhooks": [("webhooks", {"tenant": t.name, "label": "second", **hook})],
        "PUT webhooks/{}/{}": [(f"webhooks/{t.name}/{label}", hook) for label in ("default", "third")],
        "PATCH webhooks/{}/{}": [(f"webhooks/{t.name}/default", hook)],
        "DELETE webhooks/{}/{}": [(f"webhooks/{t.name}/default", None)],
    }


def routes_of(document, api="/api/v2/"):
    for path, methods in document["paths"].items():
        if api == "/api/v1/" and path in ("/api/v2/mail", "/api/v2/revision", "/api/v2/caller"):
            continue
        for method, operation in methods.items():
            yield method.upper(), path.replace("/api/v2/", api), operation


def belongings(c, t):
    customers = Customers(c)
    return (
        customers.list("webhooks", tenant=t.name),
        customers.list("lists", tenant=t.name),
        customers.do("GET", "suppressions", tenant=t.name)["suppressions"],
        customers.do("GET", "log", tenant=t.name, event="deleted,bounced")["events"],
    )


def test_a_credential_that_sends_reads_no_content(c):
    t = c.acme
    for node in c.nodes:
        for secret, status, subject in ((t.secret, 403, None), (t.reader, 200, t.word)):
            assert t.call("GET", f"/api/v2/messages/{t.waiting}/content", None, node, secret)[0] == status
            found = json.loads(t.call("GET", f"/api/v2/mail?recipient={t.word}@dest.example", None, node, secret)[1])
            assert {m["subject"] for m in found["mail"]} == {subject}


def test_a_tenant_learns_no_other_names(c):
    for tenant, known in ((c.acme, True), (c.other, False)):
        status, said = tenant.call("GET", f"/api/v2/names?campaign={c.acme.word}")
        assert (status, json.loads(said)["known"]) == (200, known)
    for query in (f"campaign={c.acme.word[:-1]}", "tenant=acm"):
        assert not c.acme.shows_in(c.other.call("GET", f"/api/v2/names?{query}")[1])


def test_a_tenant_learns_only_why_its_own_mail_waits(c):
    for node in c.nodes:
        status, said = c.acme.call("GET", f"/api/v2/wait?id={c.acme.waiting}", None, node)
        assert status == 200 and json.loads(said)["reason"] != "unknown" and "down.example" not in said, said
        assert json.loads(c.other.call("GET", "/api/v2/wait", None, node)[1])["messages"] == 1
        assert c.other.call("GET", f"/api/v2/wait?id={c.acme.waiting}", None, node)[0] == 404
        for query in ("shards=3", "destination=down.example", "domains=down.example:1"):
            assert c.other.call("GET", f"/api/v1/wait?{query}", None, node)[0] == 403


@pytest.mark.deadline(400)  # thousands of requests, each of which --pauses may stall
@pytest.mark.parametrize("api", ["/api/v1/", "/api/v2/"])
def test_every_route_with_the_credential_of_another_tenant(c, api):
    """A route is for anybody, or refused, or has requests above. Of the three nodes at least one leads no shard, and
    passes on."""
    acme, other = c.acme, c.other
    known, before = requests_about(acme), belongings(c, acme)
    for method, path, operation in routes_of(c.api.get("/api/v2/openapi.json"), api):
        name = f"{method} {re.sub(r'{[^}]*}', '{}', path.removeprefix(api))}"
        assert (name in known) == operation.get("x-tenant", False), f"{name} is not classified"
        if ANYBODY.fullmatch(path):
            assert not acme.shows_in(other.call(method, path)[1]), name
        elif name not in known:
            for query in ("", "?node=queue-2", "?node=*"):
                status, said = other.call(
                    method, re.sub(r"{[^}]*}", "other", path) + query, None if method == "GET" else {}
                )
                assert (status, json.loads(said)["error"]["code"]) == (403, "operators_only"), name
        for request in known.get(name, []):
            target, body = (request, None) if method == "GET" else request
            if api == "/api/v2/":
                target = re.sub(r"node=\*&?|&?shards=3", "", target)
            for node in c.nodes:
                status, said = other.call(method, api + target, body, node)
                assert status in (200, 400, 403, 404) and not acme.shows_in(said), (name, target, status, said)
                if method == "GET":
                    wait_until(
                        lambda t=target, n=node: acme.shows_in(acme.call("GET", api + t, None, n)[1]), 10, target
                    )
    assert belongings(c, acme) == before
    assert other.call("GET", f"{api}messages/{acme.delivered}") == other.call("GET", f"{api}messages/{acme.waiting}")


def test_not_even_an_operator_gets_a_secret(c):
    t = c.acme
    targets = [
        target
        for name, requests in requests_about(t).items()
        if re.match("GET (?!messages/)", name)
        for target in requests
    ]
    for target in (
        *targets,
        "credentials",
        "credentials/acme/default",
        "audit?node=*",
        "config",
        "master-keys?count",
        "status",
    ):
        status, said = t.call("GET", f"/api/v{2 if target.startswith('mail') else 1}/{target}", secret=TOKEN)
        assert not any(text in said for text in (t.secret[-40:], t.hook_secret[-40:], "PRIVATE KEY", TOKEN)), target
        assert status == 200, (target, said)


def test_every_route_of_the_injection_api(c):
    with open(f"{ROOT}/ingress/shell/http/openapi.json", encoding="utf-8") as f:
        routes = {(method, path) for method, path, _ in routes_of(json.load(f))}
    assert routes == {("POST", "/api/v1/messages"), ("GET", "/api/v1/openapi.json")}, "a route is not classified"
    api = inject.Api(c.http_port, c.other.secret)

    @holds
    def refused():
        status, answer, _ = api.post(c.acme.message("dest.example"))
        assert (status, answer["error"]["code"]) == (403, "sender_refused")
        status, answer, _ = api.post({**c.other.message("dest.example"), "tenant": "acme"})
        assert status == 422 and "tenant" in answer["error"]["message"]


def test_a_tenant_changes_what_is_its_own(c):
    t, customers = c.other, Customers(c)
    for action in ("hold", "release", "requeue"):
        assert t.call("POST", "/api/v1/actions", {"action": action, "all": True})[0] == 403

    @holds
    def selected():
        answers = json.loads(
            t.call("POST", "/api/v1/actions?node=*", {"action": "delete", "all": True, "dry_run": True})[1]
        )["answers"]
        assert [i for a in answers for i in a["body"].get("sample", [])] == [t.waiting]

    @holds
    def deleted():
        t.call("POST", "/api/v1/actions?node=*", {"action": "delete", "all": True})
        assert t.call("GET", f"/api/v1/messages/{t.waiting}")[0] == 404

    assert c.acme.call("GET", f"/api/v1/messages/{c.acme.waiting}")[0] == 200

    customers.do("POST", "suppressions", {"action": "add", "addresses": ["all@gone.example"]})
    t.call("POST", "/api/v1/suppressions", {"action": "add", "addresses": ["mine@gone.example"]})
    t.call("POST", "/api/v1/suppressions", {"action": "remove", "addresses": ["all@gone.example"]})
    assert customers.do("GET", "suppressions", address="all@gone.example")["suppressions"]
    found, cursor = [], ""
    while cursor is not None:
        assert b"gone" not in bytes.fromhex(cursor)
        page = json.loads(t.call("GET", f"/api/v1/suppressions?limit=1&cursor={cursor}")[1])
        found, cursor = found + [(e["address"], e["tenant"]) for e in page["suppressions"]], page["next"]
    assert sorted(found) == [("innocuous@gone.example", "other"), ("mine@gone.example", "other")]
    assert t.call("GET", "/api/v1/suppressions?cursor=" + "01" * 40)[0] == 400
    wait_until(
        lambda: any(
            e["who"].startswith("tenant other (credential")
            for p in c.nodes.values()
            for e in p.log.events("audit", act="suppress")
        )
    )
    assert not any(secret[-40:] in p.log.text() for p in c.processes.values() for secret in (t.secret, t.hook_secret))


def open_stream(c, node, secret):
    connection = c.admin(node).connection()
    version = 1 if node == "queue-1" else 2
    connection.request(
        "GET", f"/api/v{version}/events/stream", headers={"Authorization": f"Bearer {secret}", "Last-Event-ID": "0"}
    )
    return connection, connection.getresponse()


def admitted_stream(c, node, secret):
    def admitted():
        connection, answer = open_stream(c, node, secret)
        return (connection, answer) if answer.status == 200 else connection.close()

    return wait_until(admitted, 30, "a stream", poll=0.1)


def test_streams_and_revocation(c):
    t, customers = c.other, Customers(c)
    sender = customers.add_credential("other", "sender", may_manage=False)["secret"]
    secret = customers.add_credential("other", "reader")["secret"]
    for node in c.nodes:
        wait_until(lambda n=node: t.call("GET", "/api/v1/balance", None, n, secret)[0] == 200, 10, "the new credential")
    assert t.call("GET", "/api/v1/balance", secret=sender)[0] == 403
    assert t.call("GET", "/api/v1/balance", secret=secret[:-1] + ("1" if secret[-1] == "0" else "0"))[0] == 401

    streams = [admitted_stream(c, node, secret) for node in [*c.nodes, *["queue-1"] * 3]]

    @holds
    def refused():  # a node that was out of touch for a moment has ended its streams
        streams.append(open_stream(c, "queue-1", secret))
        assert streams[-1][1].status == 503 and b"too_many_streams" in streams[-1][1].read()

    assert sum(answer.status == 200 for _, answer in streams) < 20
    streams.append(admitted_stream(c, "queue-1", TOKEN))
    text = "".join(answer.readline().decode() for _, answer in streams[:3])
    customers.change("credentials", "other/reader", new_secret=True)
    text += "".join(answer.read().decode() for _, answer in streams[:3])  # to their end
    assert t.shows_in(text) and not c.acme.shows_in(text)
    wait_until(
        lambda: all(t.call("GET", "/api/v1/balance", None, node, secret)[0] == 401 for node in c.nodes),
        10,
        "the revocation",
    )
    for connection, _ in streams:
        connection.close()


def run_with(c, admin_tls, *words):
    config = {**c.config, "admin": {"tokens": c.config["admin"]["tokens"], "tls": admin_tls}}
    with open(f"{c.dir}/elsewhere.yaml", "w", encoding="utf-8") as f:
        yaml.safe_dump(json.loads(json.dumps(config)), f)
    return Cli(c).run("-c", f.name, *words, config=False)


def test_the_command_verifies_the_certificate(c):
    wait_until(lambda: len(Cli(c).json("status")["nodes"]) == 3, 30, "the status of all nodes", poll=0.5)
    assert run_with(c, {"ca_file": c.certificate, "server_name": NAME}, "secrets", "status").returncode == 0
    stranger = tls.make(c.dir, "stranger.example")[0]
    for wrong, why in (
        ({"ca_file": c.certificate}, "IP address mismatch"),
        ({"ca_file": c.certificate, "server_name": "else.example"}, "hostname mismatch"),
        ({"certificate": stranger, "server_name": NAME}, "self-signed"),
    ):
        r = run_with(c, wrong, "secrets", "status")
        assert r.returncode != 0 and "no TLS with" in r.stderr and why in r.stderr, r.stderr
    with pytest.raises((OSError, http.client.HTTPException)):
        Admin(c.api.address).status_of("/livez")
    assert {
        t["labels"]["__scheme__"]
        for t in c.api.get("/api/v1/sd")
        if t["labels"]["__meta_postrider_role"] == "scheduler"
    } == {"https"}


def served(c, node):
    host, port = c.nodes[node].node["admin"].split(":")
    with socket.create_connection((host, int(port)), 20) as s, c.context.wrap_socket(s) as secure:
        return secure.getpeercert()["serialNumber"]


def test_a_certificate_is_renewed_without_a_reload(c):
    os.mkdir(f"{c.dir}/next")
    certificate, key = tls.make(f"{c.dir}/next", NAME)
    old, kept = served(c, "queue-1"), c.api.connection()
    kept.connect()
    os.replace(key, c.key)
    c.log("queue-1").wait("certificate_failed", listener="admin")
    assert served(c, "queue-1") == old
    c.context = trusting(c.certificate, certificate)
    shutil.copy(certificate, c.certificate)
    wait_until(lambda: all(served(c, node) != old for node in c.nodes), 30, "the new certificate")
    kept.request("GET", "/livez")
    assert kept.getresponse().status == 200
    kept.close()
    wait_until(lambda: c.api.get("/api/v1/status", node="*")["missing_nodes"] == [], 30, "the nodes accept each other")


def test_warnings_where_tokens_travel_in_clear(box):
    """The address exists only in a network namespace of this test."""
    box.write_config(
        {"admin": {"scheduler": "192.0.2.1:7104", "tokens": [{"name": "a", "role": "admin", "token": TOKEN}]}}
    )
    script = """ip link set lo up && ip address add 192.0.2.1/32 dev lo && "$0" config check "$1" 2>&1 || exit
        "$0-scheduler" -c "$1" --allow-root & trap "kill $!; wait" EXIT
        for i in $(seq 600); do "$0" -c "$1" secrets status 2>said && break; sleep 0.1; done; cat said"""
    for name in ("data_dir", "runtime_dir"):
        os.mkdir(box.config[name], 0o700)
    r = subprocess.run(
        ["unshare", "-rn", "bash", "-c", script, program("postrider"), box.config_path],
        cwd=box.dir,
        capture_output=True,
        text=True,
        timeout=200,
        check=False,
    )
    if "unshare:" in r.stderr:
        pytest.skip("no network namespaces")
    assert "tokens of the admin API cross the network in clear" in r.stdout, r
    assert "warning: the token goes to 192.0.2.1 in clear" in r.stdout and "admin_without_tls" in r.stderr, r
