"""Whose a domain is, and what customers may do for themselves, on three nodes."""

import hashlib
import json
import subprocess

import dkim
import pytest
from harness import inject
from harness.admin import Admin
from harness.cli import Cli
from harness.cluster import Cluster
from harness.customers import Customers, publish
from harness.ports import free_port
from harness.wait import wait_until

TOKEN = "the-token-of-an-operator"


def new_key(selector):
    pem = subprocess.run(
        ["openssl", "genpkey", "-algorithm", "ed25519"], capture_output=True, text=True, check=True
    ).stdout
    return {"selector": selector, "private_key": pem}


class Customer(Customers):
    def __init__(self, c, name, **credential):
        self.c, self.name = c, name
        self.secret = c.operator.add_tenant(name, credentials=[credential])["credentials"][0]["secret"]
        super().__init__(Admin(c.nodes["queue-2"].node["admin"], token=self.secret))

    def add(self, domain):
        return self.add_domain(self.name, domain, **new_key(self.name))

    def verify(self, domain):
        return self.do("POST", f"domains/{domain}/verify")["state"]

    def sends(self, domain, status=200):
        message = {"from": f"a@{domain}", "to": f"{self.name}@dest.example", "subject": "hi", "text": "x"}
        wait_until(lambda: inject.Api(self.c.http_port, self.secret).post(message)[0] == status, poll=0.1)

    def refusal(self, *request):
        status, answer = self.call(*request)
        return status, answer["error"]["code"]

    def hears(self, event, domain):
        wait_until(lambda: [e["domain"] for e in self.do("GET", "log", event=event)["events"]] == [domain], poll=0.1)


@pytest.fixture(scope="module")
def c():
    cluster = Cluster("ownership")
    cluster.http_port, cluster.operator = free_port(), Customers(cluster)
    try:
        cluster.start(config={
            "admin": {"tokens": [{"name": "operator", "role": "admin", "token": TOKEN}]},
            "events": {"enabled": True},
            "customers": {"self_service": True, "domains": {"spf_include": "service.example"}},
            "ingress": {"threads": 1, "http": {"address": f"127.0.0.1:{cluster.http_port}"}}})
        yield cluster
    finally:
        cluster.close()


def test_unverified_claims_block_nobody(c):
    name = "brand.example"
    early, brand, late = (Customer(c, t) for t in ("early", "brand", "late"))
    early.add(name)
    made = c.operator.add_domain("brand", name, **new_key("own"))
    assert (made["name"], made["claim"]) == (name, True)
    assert late.add(name).keys() == early.get("domains", name).keys()
    late.delete("domains", name)
    late.add(name)
    assert late.refusal("POST", "domains", {"name": name}) == (409, "exists")
    assert Cli(c).json("domain", "show", name, "--tenant", "brand")["keys"] == made["keys"]

    publish(c.dns, made["records"])
    assert late.verify(name) == "pending"
    assert c.operator.do("POST", f"domains/{name}/verify")["tenant"] == "brand"
    brand.sends(name)
    late.sends(name, 403)
    early.hears("domain_moved", name)
    for method, path in (("GET", ""), ("DELETE", ""), ("POST", "/verify"), ("POST", "/rotate")):
        assert early.refusal(method, f"domains/{name}{path}") == (404, "not_found")

    deletions = ({}, {"tenant": "brand"}, {})
    assert [c.operator.call("DELETE", f"domains/{name}", **whose)[0] for whose in deletions] == [409, 204, 404]
    assert c.operator.get("domains", name)["tenant"] == "late"
    Cli(c).ok("domain", "delete", name, "--tenant", "late", "--yes")


def test_a_new_proof_takes_a_domain_over(c):
    name, key = "sold.example", new_key("old")
    seller, buyer = Customer(c, "seller"), Customer(c, "buyer")
    publish(c.dns, seller.add_domain("seller", name, **key)["records"])
    assert seller.verify(name) == "verified"
    Cli(c).ok("tenant", "suspend", "seller", "--reason", "its mail must wait")
    seller.sends(name)
    assert c.operator.call("POST", "domains", {"tenant": "buyer", "name": name})[0] == 409
    Cli(c).ok("domain", "add", name, "claim=true", "--tenant", "buyer", "--dry-run")
    records = buyer.add_domain("buyer", name)["records"]
    assert buyer.verify(name) == "pending"
    publish(c.dns, records)
    assert buyer.verify(name) == "pending"
    c.dns.remove(f"old._domainkey.{name}", "TXT")
    assert buyer.verify(name) == "verified"
    buyer.sends(name)
    assert dkim.verify(c.sink.one("buyer@dest.example").content, dnsfunc=lambda *_, **__: records[0]["value"].encode())
    Cli(c).ok("tenant", "resume", "seller")
    wait_until(lambda: "no longer a verified domain" in json.dumps(seller.do("GET", "log", event="deferred")))
    assert not c.sink.all("seller@dest.example")
    seller.sends(name, 403)
    assert seller.refusal("POST", "domains", {"name": name, **key}) == (403, "new_key_needed")


def test_a_move_keeps_keys_and_waiting_mail(c):
    name = "moving.example"
    first, second, third = (Customer(c, t) for t in ("first", "second", "third"))
    domain = {"name": name, **new_key("kept")}

    def apply(tenant, set_="git"):
        with open(f"{c.dir}/set.json", "w", encoding="utf-8") as f:
            json.dump({"set": set_, "tenants": [{"name": tenant, "domains": [domain]}]}, f)
        return Cli(c).run("apply", "-f", f.name)

    assert apply("first").returncode == 0
    third.add(name)
    keys = c.operator.verified_domain("first", name)["keys"]
    Cli(c).ok("tenant", "suspend", "first", "--reason", "its mail must wait")
    first.sends(name)
    assert apply("second", "other").returncode == 4
    assert c.operator.call("PATCH", f"domains/{name}", {"tenant": "second"})[0] == 409
    assert c.operator.call("PATCH", f"domains/{name}", {"tenant": "nobody", "move": True})[0] == 404
    assert second.refusal("PUT", f"domains/{name}", {"move": True}) == (400, "unknown_member")
    assert "tenant: first -> second" in apply("second").stdout
    Cli(c).ok("domain", "move", name, "third")
    third.hears("domain_verified", name)
    first.hears("domain_moved", name)
    wait_until(lambda: [(d["state"], d["keys"]) for d in third.list("domains")] == [("verified", keys)])
    third.sends(name)
    assert b"s=kept" in c.sink.one("third@dest.example").content
    Cli(c).ok("tenant", "resume", "first")
    wait_until(lambda: [e for e in first.do("GET", "log", event="deferred")["events"] if "no longer" in json.dumps(e)])
    assert not c.sink.all("first@dest.example")
    Cli(c).ok("domain", "move", name, "first")
    Cli(c).ok("queue", "flush", "dest.example")
    assert b"s=kept" in c.sink.one("first@dest.example").content


def test_a_customer_gains_no_rights(c):
    me = Customer(c, "narrow", classes=["bulk"], protections=["bounces"])
    c.operator.add_credential("narrow", "wide")
    theirs = c.operator.add_tenant("neighbour")["credentials"][0]["id"]
    app = me.do("POST", "credentials", {"label": "app", "may_manage": False})
    assert (app["classes"], app["protections"], app["may_manage"]) == (["bulk"], ["bounces"], False)
    for more in ({"class": "transactional"}, {"classes": None}, {"protections": []}):
        assert me.refusal("POST", "credentials", {"label": "more", **more}) == (403, "wider_rights")
    assert me.refusal("POST", "credentials", {"label": "reader", "may_send": False}) == (403, "wider_rights")
    assert me.refusal("PATCH", "credentials/narrow/app", {"may_manage": True}) == (403, "operators_only")
    given = f"pr_{hashlib.sha256(b'narrow/app').hexdigest()[:16]}_{'0' * 40}"
    assert me.refusal("PATCH", "credentials/narrow/app", {"secret": given}) == (403, "operators_only")
    for method, body in (("PATCH", {"new_secret": True}), ("PUT", {"new_secret": True}), ("DELETE", None)):
        assert me.refusal(method, "credentials/narrow/wide", body) == (403, "wider_rights")
        for other in (theirs, "neighbour/default"):
            assert me.refusal(method, f"credentials/{other}", body) == (404, "not_found")
        me.do(method, "credentials/narrow/app", body)
    assert me.refusal("GET", f"credentials/{theirs}") == (404, "not_found")
    assert {k["label"] for k in me.list("credentials")} == {"default", "wide"}
    assert me.refusal("POST", "domains", {"name": "News.Service.example"}) == (403, "reserved")
    assert me.refusal("POST", "domains", {"name": "a.example/neighbour"}) == (400, "bad_field")
    assert me.refusal("POST", "domains", {"name": "a.example", "tenant": "neighbour"}) == (404, "not_found")
    assert me.change("credentials", "narrow/default", new_secret=True)["classes"] == ["bulk"]
    assert me.call("GET", "tenants")[0] == 401


def test_a_claim_outlives_the_leader(c):
    name = "later.example"
    Customer(c, "squatter").add(name)
    records = Customer(c, "patient").add(name)["records"]
    c.kill(c.wait_leaders()[0])
    publish(c.dns, records)
    assert c.operator.do("POST", f"domains/{name}/verify", tenant="patient")["state"] == "verified"


@pytest.mark.advances_clock
def test_leftover_cname_records_prove_nothing(box):
    box.start(config={"customers": {"domains": {"delegation_zone": "keys.example"}},
                      "dkim": {"rotation": {"program": ["/bin/true"]}}})
    api, name, key = Customers(box), "left.example", new_key("own")

    def target():
        return next(r["value"] for r in api.add_domain("shop", name, **key)["records"] if r["type"] == "CNAME")

    for tenant in ("shop", "next"):
        api.add_tenant(tenant)
    published = target()
    api.delete("domains", name)
    assert target() == published
    api.change("domains", name, tenant="next", move=True)
    assert target() != published
    api.delete("domains", name, tenant="next")
    api.delete("tenants", "shop", cascade="true")
    wait_until(lambda: not api.list("tenants", state="deleted"))
    api.add_tenant("shop")
    assert target() != published
