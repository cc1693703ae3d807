"""Names and search terms as people type them, and which suppressions a removal lifts."""

import contextlib
import json
import os

import pytest

from harness.box import Box
from harness.cli import Cli
from harness.customers import Customers
from harness.smtp import mail
from harness.wait import wait_until

CONFIG = {
    "queue": {"retry": ["1h"]},
    "events": {"enabled": True},
    "suppression": {"enabled": True},
    "statistics": {"enabled": True},
    "tenants": [{"name": "configured", "connections": 5}],
}
NOTHING, REFUSED = 3, 4


@pytest.fixture(scope="module")
def b():
    with contextlib.closing(Box("names", CONFIG)) as box:
        box.start()
        box.cli = Cli(box)
        box.secret = Customers(box).add_tenant("shop")["credentials"][0]["secret"]
        busy = box.new_sink(host=box.host(), rules={"rcpt": "450 4.2.1 mailbox busy"})
        for domain in ("shop.example", "gmail.com"):
            box.dns.mx(domain, (10, f"mx.{domain}", busy.host))
        box.ann, box.bob = box.submit("ann@shop.example"), box.submit("bob@gmail.com", sender="s@other.example")
        box.submit("cem@dest.example", mail(extra="X-Tenant: blog\r\nX-Campaign: spring\r\n"))
        wait_until(lambda: [m["state"] for m in box.messages()] == ["scheduled"] * 2, 30, "the first attempts")
        yield box


def post(b, path, **body):
    status, answer, _ = b.api.request_once(
        "POST", f"/api/v2/{path}", json.dumps(body), {"Content-Type": "application/json"}
    )
    return status, json.loads(answer)


def entries(b, address):
    rows = b.api.get("/api/v2/suppressions", address=address)["suppressions"]
    return {(e["tenant"], e["list"], e["cause"]) for e in rows}


# ---- tenants and campaigns


@pytest.mark.parametrize(
    "names", [{"tenant": t} for t in ("default", "configured", "shop", "blog")] + [{"campaign": "spring"}]
)
def test_known(b, names):
    assert b.api.get("/api/v2/names", **names) == {"known": True}


@pytest.mark.parametrize(
    ("path", "body", "similar"),
    [
        ("suspensions", {"action": "suspend", "tenant": "Shop"}, "shop"),
        ("suspensions", {"action": "suspend", "campaign": "sprnig", "tenant": "blog"}, "spring"),
        ("campaigns", {"action": "cancel", "campaign": "Spring", "tenant": "blog"}, "spring"),
        ("suppressions", {"action": "add", "addresses": ["x@dest.example"], "tenant": "shpo"}, "shop"),
        ("suppressions", {"action": "add", "addresses": [{"address": "x@dest.example", "tenant": "blgo"}]}, "blog"),
        ("erasures", {"address": "x@dest.example", "tenant": "configure"}, "configured"),
    ],
)
def test_a_change_needs_a_confirmation(b, path, body, similar):
    status, answer = post(b, path, **body)
    assert (status, answer["error"]["code"]) == (409, "unknown_name") and f'mean "{similar}"' in answer["error"][
        "message"
    ]
    assert not entries(b, "x@dest.example") and not b.api.get("/api/v2/suspensions")["suspensions"]
    assert post(b, path, **body, new_name=True, dry_run=True)[0] // 100 == 2


def test_the_command_names_the_option(b):
    with open(os.path.join(b.dir, "readers"), "w", encoding="ascii") as f:
        f.write("dora@dest.example\n")
    for line in (
        "suppress import readers --cause unsubscribe --tenant Shop",
        "campaign send may readers readers --from news@src.example --subject News --yes --tenant Shop",
        "tenant suspend Shop",
        "erase dora@dest.example --yes --tenant Shop",
    ):
        r = b.cli.run_once(*line.split())
        assert r.returncode == REFUSED and 'mean "shop"' in r.stderr and "--new-name" in r.stderr, (line, r.stderr)
    assert b.cli.run_once("suppress", "add", "dora@dest.example", "--tenant", "forum", "--new-name").returncode == 0
    assert b.cli.run_once("suppress", "add", "emil@dest.example", "--tenant", "forum").returncode == 0


@pytest.mark.parametrize("line", ["queue list", "suppress list", "stats", "events list", "msg hold --yes"])
def test_a_search_for_an_unknown_name_is_an_error(b, line):
    r = b.cli.run(*line.split(), "--tenant", "shpo")
    assert r.returncode == NOTHING and 'mean "shop"' in r.stderr
    assert "is known" not in b.cli.run(*line.split(), "--tenant", "shop").stderr


def test_a_tenant_learns_no_names_of_others(b):
    def ask(query):
        return b.api.request("GET", f"/api/v2/names?{query}", headers={"Authorization": f"Bearer {b.secret}"})

    assert ask("tenant=blog")[0] == ask("tenant=nobody")[0] == 403
    assert json.loads(ask("campaign=spring")[1])["known"] is False and b"mean" not in ask("campaign=sprnig")[1]


# ---- search terms


@pytest.mark.parametrize(
    ("name", "term"),
    [
        ("recipient", "ann@shop.example "),
        ("recipient", "\u00a0Ann Lee <ann@shop.example>"),
        ("recipient", "mailto:ann@shop.example"),
        ("recipient", "@shop.example"),
        ("recipient", "shop.example"),
        ("domain", " @Shop.example"),
    ],
)
def test_terms(b, name, term):
    for path, rows in (("messages", "messages"), ("history", "messages"), ("log/search", "events"), ("mail", "mail")):
        assert {row["id"] for row in b.api.get(f"/api/v2/{path}", **{name: term})[rows]} == {b.ann}, path
    assert b.cli.json("msg", "hold", f"--{name}", term, "--dry-run")["sample"] == [b.ann]
    assert b.ann in b.cli.ok("msg", "find", f"--{name}", term, "--outcome", "queued")


@pytest.mark.parametrize("name", ["recipient", "domain", "sender", "destination"])
@pytest.mark.parametrize("term", [" ", "@", "< >"])
def test_a_term_never_becomes_all(b, name, term):
    assert post(b, "actions", action="delete", filter={name: term}, dry_run=True)[1]["matched"] == 0


def test_the_domain_of_a_sender(b):
    assert [m["id"] for m in b.messages(sender="@other.example")] == [b.bob]
    assert {e["id"] for e in b.api.get("/api/v2/log/search", sender="@other.example")["events"]} == {b.bob}


@pytest.mark.parametrize("term", ["gmail", "Google ", "google"])
def test_providers(b, term):
    assert {e["id"] for e in b.api.get("/api/v2/log/search", provider=term)["events"]} == {b.bob}
    assert b.cli.ok("queue", "list", "--destination", term, "-o", "name").split() == [b.bob]
    wait_until(lambda: b.api.get("/api/v2/stats", provider=term)["total"]["deferred"], 30, "the statistics")


def test_an_unknown_provider(b):
    r = b.cli.run("events", "list", "--provider", "gmial")
    assert r.returncode == 2 and "google" in r.stderr


# ---- suppressions

ENTRIES = {
    (None, None, "bounce"),
    (None, None, "unsubscribe"),
    ("shop", None, "unsubscribe"),
    ("shop", "news", "unsubscribe"),
    ("shop", None, "manual"),
    ("blog", None, "complaint"),
}


def suppress(b, address):
    rows = [{"address": address, "tenant": tenant, "list": name, "cause": cause} for tenant, name, cause in ENTRIES]
    assert post(b, "suppressions", action="add", addresses=rows)[1]["changed"] == len(ENTRIES)
    return rows


def test_an_exact_removal_lifts_one_entry(b):
    left = set(ENTRIES)
    for row in suppress(b, "exact@dest.example"):
        assert post(b, "suppressions", action="remove", exact=True, addresses=[row])[1]["entries"] == [row]
        left.remove((row["tenant"], row["list"], row["cause"]))
        assert entries(b, "exact@dest.example") == left
        assert post(b, "suppressions", action="remove", exact=True, addresses=[row])[1]["changed"] == 0
    assert post(b, "suppressions", action="remove", exact=True, addresses=["exact@dest.example"])[0] == 400


def test_opt_outs_must_be_named(b):
    def lift(*words):
        before, r = entries(b, address), b.cli.run("suppress", "rm", address, *words)
        return before - entries(b, address), "name its --cause" in r.stderr

    suppress(b, address := "left@dest.example")
    assert lift() == ({(None, None, "bounce"), ("shop", None, "manual")}, True)
    assert lift("--tenant", "shop") == lift("--cause", "unsubscribe") == (set(), True)
    assert lift("--cause", "unsubscribe", "--exact") == ({(None, None, "unsubscribe")}, False)
    assert lift("--cause", "complaint") == ({("blog", None, "complaint")}, False)
    assert lift("--cause", "unsubscribe", "--list", "news") == ({("shop", "news", "unsubscribe")}, False)
