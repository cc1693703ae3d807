"""A file without written_for refuses and deletes no more than 0.3.0 did. Each later behaviour has its setting."""

import base64
import contextlib
import json
import subprocess

import pytest
from harness.admin import Admin
from harness.box import Box, mail
from harness.cli import Cli
from harness.customers import Customers, publish
from harness.inject import Api, simple
from harness.ports import free_port

FIELDS = 'X-Mailgun-Template-Name: booking\r\nX-SMTPAPI: {"to": ["bob@dest.example"]}\r\n'
RELAY = "[127.0.0.1]:9"


@pytest.fixture(scope="module")
def running():
    with contextlib.closing(Box("written-for")) as b:
        b.http_port, b.dashboard, b.customers = free_port(), f"127.0.0.1:{free_port()}", Customers(b)
        listener = {"name": "main", "address": f"127.0.0.1:{b.listen_port}", "auth": "optional", "auth_in_clear": True}
        ingress = {"listeners": [listener], "http": {"address": f"127.0.0.1:{b.http_port}"}}
        b.overrides = (
            {
                "written_for": None,
                "admin": {"dashboard": b.dashboard},
                "suppression": {"enabled": True},
                "ingress": ingress,
                "rollback_to": "0.4.0",
            }
        )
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


def v2(b, method, path, body=None):
    return b.api.request(method, f"/api/v2/{path}", body and json.dumps(body), {"Content-Type": "application/json"})[0]


@contextlib.contextmanager
def login(b):
    with b.smtp() as c:
        c.expect("AUTH PLAIN " + base64.b64encode(f"\0shop\0{b.secret}".encode()).decode(), 235)
        yield c


def test_a_higher_value_says_what_it_changes(b):
    def planned():
        return b.customers.do("DELETE", "tenants/shop", cascade="true", dry_run="true")["mail"]["action"]

    cli, said = Cli(b), "deleting a tenant bounces its queued mail"
    assert planned() == "keep" and said in cli.ok("config", "check", "--offline")
    b.write_config({"written_for": "0.4.0"})
    assert said in cli.run("config", "diff").stdout
    changes = json.loads(cli.run("config", "diff", "-o", "json").stdout)
    assert [x["path"] for x in changes if "consequence" not in x] == ["written_for"]
    assert said in cli.ok("config", "apply") and planned() == "bounce"
    assert "purge_deleted: at_once  # default of written_for 0.4.0" in cli.ok("config", "show")
    assert "default: never; at_once from written_for 0.4.0" in cli.ok("config", "explain", "customers.purge_deleted")
    apply(b, {"written_for": "0.4.0", "customers": {"purge_deleted": "never"}})
    assert planned() == "keep" and "purge_deleted: never" in cli.ok("config", "show", "--non-default")


def test_rollback_to_0_4_0_holds_nothing_back(b):
    b.customers.change("tenants", "blog", queue_messages=5)
    assert b.api.get("/api/v1/status")["rollback"] == {"to": "0.4.0", "possible": True}


def test_the_fields_of_hosted_services_stay(b):
    table = {"tables": [{"name": "t", "entries": [f"other.example smtp:{RELAY}"]}]}
    relays = [
        {**table, "routing": {"recipient_tables": ["t"]}},
        {**table, "routing": {"sender_tables": ["t"]}},
        {"delivery": {"fallback_relays": [RELAY]}},
        {"routes": [{"domain": "other.example", "via": "mx", "when_blocked": [RELAY]}]},
    ]
    for i, settings in enumerate([{}, {"written_for": "0.5.0"}, *({"written_for": "0.4.0", **r} for r in relays)]):
        apply(b, settings)
        b.submit(f"fields{i}@dest.example", mail(extra=FIELDS))
        assert FIELDS.encode() in b.sink.one(f"fields{i}@dest.example").content, settings
    apply(b, {"written_for": "0.4.0"})
    with pytest.raises(AssertionError, match="550 5.6.0 X-Mailgun-Template-Name"):
        b.submit(content=mail(extra=FIELDS))


def test_a_second_customer_cannot_delete_the_domain_of_the_first(b):
    api, second = b.customers, {"tenant": "blog", "name": "taken.example", **b.key}
    api.add_domain("shop", "taken.example", **b.key)
    assert api.call("POST", "domains", second)[0] == 409
    assert v2(b, "POST", "domains", second) == 201
    api.delete("domains", "taken.example", tenant="blog")
    apply(b, {"written_for": "0.5.0"})
    assert api.call("POST", "domains", second)[0] == 201
    assert api.call("DELETE", "domains/taken.example")[0] == v2(b, "DELETE", "domains/taken.example") == 409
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
    apply(b, {"written_for": "0.5.0"})
    api.add_domain("shop", name, **b.key)
    apply_file(name)
    publish(b.dns, api.do("GET", f"domains/{name}", tenant="heir")["records"])
    assert api.do("POST", f"domains/{name}/verify", tenant="heir")["state"] == "verified"
    assert api.call("DELETE", f"domains/{name}")[0] == 409
    apply_file()
    assert api.call("GET", f"domains/{name}")[0] == 404


def test_a_recreated_tenant_keeps_its_suppressions(b):
    b.customers.add_tenant("again")
    b.customers.do("POST", "suppressions", {"action": "add", "addresses": ["left@dest.example"], "tenant": "again"})
    b.customers.delete("tenants", "again", cascade="true")
    b.customers.add_tenant("again", credentials=())
    assert v2(b, "PUT", "tenants/again", {"rate": "5/s"}) == 200
    assert len(b.customers.list("suppressions", tenant="again")) == 1


def test_the_admin_api_is_shared_only_on_request(b):
    def is_refused(tries):
        tenant = Customers(Admin(b.dashboard, token=b.secret))
        return any(tenant.call("POST", "webhooks", {"no": "such field"})[0] == 429 for _ in range(tries))

    assert not is_refused(1200)
    apply(b, {"fair_shares": {"admin_api": True}})
    assert is_refused(3000)


def test_suppressions_stop_a_null_sender_only_on_request(b):
    b.customers.do("POST", "suppressions", {"action": "add", "addresses": ["gone@dest.example"], "tenant": "shop"})
    message = simple("gone@dest.example", **{"from": "a@shop.example", "envelope_from": ""})
    Api(b.http_port, b.secret).ok(message)
    assert b.sink.one("gone@dest.example").sender == ""
    for on, code in ((False, 250), (True, 550)):
        apply(b, {"suppression": {"null_sender": on}})
        with login(b) as c:
            c.expect("MAIL FROM:<>", 250)
            c.expect("RCPT TO:<gone@dest.example>", code)


def test_a_credential_counts_for_its_tenant_only_on_request(b):
    def attempt():
        with login(b) as c:
            return c.cmd("MAIL FROM:<a@shop.example>").code // 100

    rates = [{"limit": "messages", "by": "tenant", "match": "shop", "rate": "1/d"}]
    for on, last in ((False, 2), (True, 4)):
        apply(b, {"ingress": {"rates": rates, "rates_by_credential": on}})
        assert [attempt(), attempt()] == [2, last]


def test_status_names_the_line_that_keeps_the_defaults_of_0_4_0(b):
    """With rollback_to, the data has stayed as that release writes it."""
    line = "add `written_for: 0.4.0`"
    assert line not in Cli(b).ok("status")
    del b.overrides["rollback_to"]
    b.write_config()
    for _ in range(2):  # the first start makes the upgrade final
        b.restart("scheduler")
        assert line in Cli(b).ok("status")
    for release in ("0.1.0", "0.4.0"):
        apply(b, {"written_for": release})
        assert line not in Cli(b).ok("status")
