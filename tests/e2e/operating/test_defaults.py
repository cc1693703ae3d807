"""Every file gets the same behaviour, also one that asks for another with retired settings."""

import base64
import contextlib
import json
import subprocess

import pytest
from harness.admin import Admin
from harness.box import Box
from harness.cli import Cli
from harness.customers import Customers, publish
from harness.ports import free_port

RETIRED = {
    "written_for": "0.1.0",
    "customers": {"purge_deleted": "never", "domain_claims": False, "refuse_ambiguous_delete": False},
    "fair_shares": {"admin_api": False},
    "suppression": {"null_sender": False},
}


@pytest.fixture(scope="module")
def running():
    with contextlib.closing(Box("defaults")) as b:
        b.http_port, b.dashboard, b.customers = free_port(), f"127.0.0.1:{free_port()}", Customers(b)
        listener = {"name": "main", "address": f"127.0.0.1:{b.listen_port}", "auth": "optional", "auth_in_clear": True}
        ingress = {"listeners": [listener], "http": {"address": f"127.0.0.1:{b.http_port}"}}
        ingress |= {"hosted_fields": "dialects", "rates_by_credential": False}
        b.overrides = {**RETIRED, "admin": {"dashboard": b.dashboard}, "ingress": ingress}
        b.start()
        pem = subprocess.run(
            ["openssl", "genpkey", "-algorithm", "ed25519"], capture_output=True, text=True, check=True
        ).stdout
        b.key = {"selector": "s", "private_key": pem}
        b.secret = b.customers.add_tenant("shop", [{"name": "shop.example", **b.key}])["credentials"][0]["secret"]
        b.customers.verified_domain("shop", "shop.example")
        b.customers.add_tenant("blog")
        yield b


@pytest.fixture
def b(running):
    yield running
    apply(running, {})


def apply(b, settings):
    b.write_config(settings)
    return Cli(b).ok("config", "apply")


@contextlib.contextmanager
def login(b):
    with b.smtp() as c:
        c.expect("AUTH PLAIN " + base64.b64encode(f"\0shop\0{b.secret}".encode()).decode(), 235)
        yield c


def test_the_commands_name_retired_settings(b):
    cli, said = Cli(b), "customers.purge_deleted is retired, and has no effect"
    assert said in cli.ok("config", "check", "--offline")
    assert cli.run("config", "check", "--offline", "--strict").returncode == 1
    assert said in cli.ok("config", "explain", "customers.purge_deleted")
    assert said in cli.run("config", "set", "customers.purge_deleted", "at_once").stderr
    assert "purge_deleted" not in cli.ok("config", "show")


def test_deleting_a_tenant_bounces_its_mail(b):
    assert b.customers.do("DELETE", "tenants/shop", cascade="true", dry_run="true")["mail"]["action"] == "bounce"


def test_a_second_customer_cannot_delete_the_domain_of_the_first(b):
    api, second = b.customers, {"tenant": "blog", "name": "taken.example", **b.key}
    api.add_domain("shop", "taken.example", **b.key)
    assert api.call("POST", "domains", second)[0] == 201
    assert api.call("DELETE", "domains/taken.example")[0] == 409
    api.delete("domains", "taken.example", tenant="blog")
    assert api.get("domains", "taken.example")["tenant"] == "shop"
    assert api.call("DELETE", "domains/taken.example")[0] == 204


def test_a_domain_that_was_taken_over_is_deleted_by_its_tenant(b, tmp_path):
    def apply_file(*domains):
        file = tmp_path / "tenants.yaml"
        file.write_text(
            json.dumps({"set": "heirs", "tenants": [{"name": "heir", "domains": [{"name": d} for d in domains]}]})
        )
        Cli(b).ok("apply", "-f", str(file), "--yes")

    api, name = b.customers, "moved.example"
    api.add_domain("shop", name, **b.key)
    apply_file(name)
    publish(b.dns, api.do("GET", f"domains/{name}", tenant="heir")["records"])
    assert api.do("POST", f"domains/{name}/verify", tenant="heir")["state"] == "verified"
    assert api.call("DELETE", f"domains/{name}")[0] == 409
    apply_file()
    assert api.call("GET", f"domains/{name}")[0] == 404


def test_one_tenant_cannot_use_up_the_admin_api(b):
    tenant = Customers(Admin(b.dashboard, token=b.secret))
    assert any(tenant.call("POST", "webhooks", {"no": "such field"})[0] == 429 for _ in range(3000))


def test_suppressions_stop_a_null_sender(b):
    b.customers.do("POST", "suppressions", {"action": "add", "addresses": ["gone@dest.example"], "tenant": "shop"})
    apply(b, {"suppression": {"at_injection": "refuse"}})
    with login(b) as c:
        c.expect("MAIL FROM:<>", 250)
        c.expect("RCPT TO:<gone@dest.example>", 550)


def test_a_credential_counts_for_its_tenant(b):
    def attempt():
        with login(b) as c:
            c.expect("MAIL FROM:<a@shop.example>", 250)
            return c.cmd("RCPT TO:<ann@dest.example>").code // 100

    apply(b, {"ingress": {"rates": [{"limit": "messages", "by": "tenant", "match": "shop", "rate": "1/d"}]}})
    assert [attempt(), attempt()] == [2, 4]
