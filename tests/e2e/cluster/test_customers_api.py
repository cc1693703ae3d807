"""Tenants, sending domains, credentials and webhooks by API, by command and by `postrider apply`, on three
schedulers."""
import hashlib
import json
import os
import subprocess

import jsonschema
import pytest
import yaml

from harness.admin import Admin
from harness.box import Plain, program, sanitizer_env
from harness.cli import Cli
from harness.cluster import Cluster
from harness.customers import Customers
from harness.manual import block
from harness.ports import free_port
from harness.wait import wait_until

TOKEN = "0123456789abcdef0123"
GIVEN = "a secret that the caller gave"
KINDS = ("tenants", "domains", "credentials", "webhooks")


@pytest.fixture(scope="module")
def c():
    c = Cluster("customers", {"events": {"enabled": True}, "tenants": [{"name": "filed", "rate": "5/s"}],
                              "customers": {"webhooks": {"allowed_networks": ["127.0.0.0/8"]}},
                              "admin": {"tokens": [{"name": "me", "role": "admin", "token": TOKEN}]}})
    try:
        c.start(roles=list(c.nodes))
        c.on = [Customers(c.admin(name)) for name in c.nodes]
        c.one, c.cli, c.url = c.on[0], Cli(c), f"http://127.0.0.1:{free_port()}/events"
        c.key = subprocess.run(
            ["openssl", "genpkey", "-algorithm", "ed25519"], capture_output=True, text=True, check=True
        ).stdout
        # waits for the feature level and the master key
        c.one.do("PUT", "tenants/first", {"webhooks": [{"url": c.url}]})
        for node in c.on:
            wait_until(
                lambda node=node: (
                    node.call("PUT", "webhooks/first/default", {"url": c.url, "new_secret": True})[0] == 200
                ),
                60,
            )
        yield c
    finally:
        c.close()


def brought(c, name):
    """A domain for which no RSA key has to be generated."""
    return {"name": name, "selector": "old", "private_key": c.key}


def state(c):
    """Without the domains' revisions, which their checks change."""
    return [
        (o.get("name") or o["id"], kinds == "domains" or o["revision"]) for kinds in KINDS for o in c.one.list(kinds)
    ]


def described(c, schema, value):
    def closed(s):
        if isinstance(s, dict):
            return {
                **{k: closed(v) for k, v in s.items()},
                **({"additionalProperties": False} if "properties" in s else {}),
            }
        return [closed(v) for v in s] if isinstance(s, list) else s
    components = closed(c.api.get("/api/v2/openapi.json")["components"])
    jsonschema.validate(
        value, {"$ref": f"#/components/schemas/{schema}", "components": components}, cls=jsonschema.Draft202012Validator
    )


def test_one_call_on_any_node(c):
    for i, node in enumerate(c.on):
        made = node.add_tenant(f"t{i}", [brought(c, f"Bücher{i}.Example")], rate="100/min", lifetimes={"bulk": "2h"},
                               webhooks=[{"url": c.url}, {"label": "own", "url": c.url, "secret": GIVEN}])
        described(c, "Tenant", made)
        assert [w.get("secret", "none")[:6] for w in made["webhooks"]] == ["whsec_", "none"]
        assert made["domains"][0]["unicode_name"] == f"bücher{i}.example" and made["domains"][0]["records"]
        other = c.on[i - 1]
        seen = wait_until(lambda other=other, i=i: other.call("GET", f"tenants/t{i}")[1].get("revision"))
        assert seen == made["revision"]
        shown = json.dumps([other.list(kinds) for kinds in KINDS] + [c.admin(f"queue-{i + 1}").get("/api/v1/audit")])
        with open(f"{c.dir}/queue-{i + 1}.log", encoding="utf-8") as f:
            shown += f.read()
        assert "credential_add" in shown
        for secret in (GIVEN, c.key.split("\n")[1], made["webhooks"][0]["secret"], made["credentials"][0]["secret"]):
            assert secret not in shown
    wait_until(lambda: [t["name"] for t in c.one.list("tenants", prefix="t", limit=2)] == ["t0", "t1", "t2"])
    assert [t["name"] for t in c.one.list("tenants", limit=1)][:2] == ["filed", "first"]


def test_bad_input_changes_nothing(c):
    c.one.add_tenant("owner", [brought(c, "taken.example")])
    c.one.verified_domain("owner", "taken.example", c.dns)  # or another tenant could claim it
    before = state(c)
    for more, status, field in (
        ({"name": "a b"}, 400, "name"),
        ({"name": "default"}, 400, "name"),
        ({"name": "owner"}, 409, "name"),
        ({"name": "filed"}, 409, "name"),
        ({"rte": "1/s"}, 400, "rte"),
        ({"rate": "fast"}, 400, "rate"),
        ({"quota": "5/s"}, 400, "quota"),
        ({"connections": -1}, 400, "connections"),
        ({"pools": {"bulk": "none"}}, 400, "pools.bulk"),
        ({"lifetimes": {"slow": "1h"}}, 400, "lifetimes.slow"),
        ({"domains": ["good.example", "bad..example"]}, 400, "domains[1]"),
        ({"domains": ["a.example", "A.example"]}, 400, "domains[1]"),
        ({"domains": ["taken.example"]}, 409, "domains[0]"),
        ({"domains": [f"d{i}.example" for i in range(101)]}, 400, "domains"),
        ({"domains": [{"name": "a.example", "selector": "s", "private_key": GIVEN}]}, 400, "domains[0].private_key"),
        ({"credentials": [{"class": "fast"}]}, 400, "credentials[0].class"),
        ({"webhooks": [{"url": "no url"}]}, 400, "webhooks[0].url"),
        ({"webhooks": [{"url": c.url, "kinds": ["opened?"]}]}, 400, "webhooks[0].kinds"),
        ({"webhooks": [{"url": c.url, "label": f"w{i}"} for i in range(17)]}, 409, "webhooks[16]"),
    ):
        got, answer = c.one.call("POST", "tenants", {"name": "new", "credentials": [{}], **more})
        assert (got, answer["error"].get("field")) == (status, field) and GIVEN not in json.dumps(answer), answer
    assert c.one.call("POST", "domains", {"tenant": "nobody", "name": "a.example"})[1]["error"]["field"] == "tenant"
    assert c.one.call("POST", "tenants", '{"name": ')[0] == 400
    assert c.one.call("PATCH", "tenants/filed", {"rate": "9/s"})[1]["error"]["code"] == "read_only"
    assert c.one.call("DELETE", "tenants/filed")[1]["error"]["code"] == "read_only"
    assert c.one.call("DELETE", "tenants/owner")[1]["error"]["field"] == "cascade"
    described(c, "Plan", c.one.do("POST", "tenants", {"name": "new", "domains": ["a.example"], "dry_run": True}))
    assert state(c) == before


def test_changing_and_deleting(c):
    made = c.one.add_tenant(
        "moved", [brought(c, "moved.example")], webhooks=[{"url": c.url}], rate="1/s", connections=2
    )
    tag = {"If-Match": f'"{made["revision"]}"'}
    status, changed = c.on[1].call("PATCH", "tenants/moved", {"rate": None}, tag)
    assert (status, changed["rate"], changed["connections"]) == (200, None, 2)
    assert c.on[2].call("PATCH", "tenants/moved", {"connections": 3}, tag)[0] == 412
    assert c.one.call("DELETE", "tenants/moved", None, tag, cascade="true")[0] == 412
    assert c.one.do("PUT", "tenants/moved", changed) == changed
    assert c.one.change("webhooks", "moved/default", new_secret=True)["has_previous_secret"]
    assert c.one.do("PUT", "webhooks/moved/default", {"url": c.url})["has_previous_secret"]
    c.one.delete("tenants", "moved", cascade="true")
    assert not [o for kinds in KINDS for o in c.one.list(kinds, tenant="moved")]


def test_a_tenant_sees_only_its_own(c):
    c.one.add_tenant("theirs", [brought(c, "theirs.example")], webhooks=[{"url": c.url}])
    secret = c.one.add_tenant("mine")["credentials"][0]["secret"]
    me = Customers(Admin(c.nodes["queue-1"].node["admin"], token=secret))
    before = state(c)
    assert [[o["name"] for o in me.list(kinds)] for kinds in ("tenants", "domains", "webhooks")] == [["mine"], [], []]
    for method, path, body in (
        ("GET", "tenants/theirs", None),
        ("GET", "tenants/filed", None),
        ("GET", "domains/theirs.example", None),
        ("GET", "webhooks/theirs/default", None),
        ("DELETE", "webhooks/theirs/default", None),
        ("PATCH", "webhooks/theirs/default", {"paused": True}),
        ("POST", "webhooks", {"tenant": "theirs", "url": c.url}),
    ):
        assert me.call(method, path, body)[0] == 404, path
    assert (
        me.call("PATCH", "tenants/mine", {"rate": None})[0]
        == me.call("POST", "credentials", {"label": "more"})[0]
        == 403
    )
    assert state(c) == before and me.do("POST", "webhooks", {"url": c.url})["name"] == "mine/default"
    assert c.cli.ok("credential", "delete", secret) == "deleted credential mine/default\n"
    wait_until(lambda: me.call("GET", "tenants")[0] == 401)


def test_a_credential_with_a_given_secret(c):
    def admits(secret):
        return Customers(Admin(c.nodes["queue-1"].node["admin"], token=secret)).call("GET", "tenants")[0] == 200

    def put(secret, **more):
        return c.one.call("PUT", "tenants/given", {"credentials": [{"label": "app", "secret": secret}], **more})

    prefix = f"pr_{hashlib.sha256(b'given/app').hexdigest()[:16]}_"
    first, second = (prefix + os.urandom(20).hex() for _ in range(2))
    for wrong in ("", GIVEN, first[:-1], first.upper(), "pr_" + "0" * 16 + first[19:]):
        status, answer = put(wrong)
        assert status == 400 and prefix + " " in answer["error"]["message"] and first[20:50] not in str(answer)
    status, answer = put(first)
    assert status // 100 == 2 and first not in str(answer) and admits(first)
    assert [x["action"] for x in put(first, dry_run=True)[1]["changes"]] == ["keep", "keep"]
    plan = put(second, dry_run=True)[1]
    assert plan["changes"][1]["action"] == "change" and second not in str(plan) and admits(first)
    assert put(second)[0] == 200 and admits(second) and not admits(first)
    assert c.one.call("PUT", "credentials/given/app", {})[0] == 200 and admits(second)
    assert second[20:] not in c.cli.run("audit", "-o", "json").stdout


def test_apply(c):
    def apply(tenants, *options, code=0, set_="git"):
        with open(c.dir + "/file.yaml", "w", encoding="utf-8") as f:
            f.write(yaml.dump({"set": set_, "tenants": tenants}, Dumper=Plain, sort_keys=False))
        r = c.cli.run("apply", "-f", "file.yaml", *options)
        assert r.returncode == code, r.stdout + r.stderr
        begins = ("would", "created", "changed", "deleted", "  rate")
        return r.stderr if code else [line for line in r.stdout.splitlines() if line.startswith(begins)]

    c.one.add_tenant("byhand", credentials=[{"label": "old"}])
    shop = {
        "name": "007",
        "rate": "1/s",
        "domains": [brought(c, "git.example")],
        "credentials": [{"label": f"c{i}"} for i in range(12)],
    }
    file = [
        shop,
        {"name": "byhand", "connections": 4},
        {"name": "filed", "webhooks": [{"url": c.url, "secret": GIVEN}]},
    ]
    before = state(c)
    wrong = {
        **shop,
        "name": "wrong",
        "domains": [],
        "credentials": [*shop["credentials"], {"label": "x", "class": "fast"}],
    }
    error = apply([*file, wrong], code=2)
    with open(c.dir + "/file.yaml", encoding="utf-8") as f:
        assert f"file.yaml:{len(f.readlines())}:5: error: class: " in error
    assert "twice" in apply([*file, {"name": "again", "domains": ["GIT.example"]}], code=2)
    planned = apply(file, "--dry-run")
    assert len(planned) == 16 and state(c) == before
    assert [line.split()[1:] for line in apply(file)] == [line.split()[2:] for line in planned]
    before = state(c)
    assert apply(file) == [] and state(c) == before
    assert "set git" in apply([shop], set_="other", code=4)

    c.one.add_credential("007", "extra")
    file[0] = {**shop, "rate": "2/s", "credentials": shop["credentials"][1:]}
    assert "--yes" in apply(file, code=2) and c.one.get("tenants", "007")["rate"] == "1/s"
    assert apply(file, "--yes") == ["changed tenant 007", "  rate: 1/s -> 2/s", "deleted credential 007/c0"]
    assert "007/extra" in apply([], "--yes", code=4)
    assert apply(file[:2], "--prune", "--dry-run") == [
        "would delete credential 007/extra",
        "would delete credential byhand/old",
        "would delete webhook filed/default",
    ]
    assert apply([], "--prune", "--yes")[-1] == "deleted tenant 007"
    assert c.one.get("tenants", "byhand")["connections"] == 4 and c.one.get("credentials", "byhand/old")


def test_the_manual(c):
    def run(words):
        text = block("tenants.md", words).replace("127.0.0.1:8080", c.nodes["queue-2"].node["admin"])
        env = {
            **sanitizer_env(c.dir, "postrider"),
            "TOKEN": TOKEN,
            "POSTRIDER_CONFIG": c.config_path,
            "WIKI_WEBHOOK_SECRET": GIVEN,
            "PATH": os.path.dirname(program("postrider")) + ":/usr/bin:/bin",
        }
        r = subprocess.run(
            ["bash", "-ec", text.replace("https://app.shop.example/events", c.url)],
            capture_output=True,
            text=True,
            env=env,
            cwd=c.dir,
            timeout=100,
        )
        assert r.returncode == 0, r.stdout + r.stderr
        return r.stdout

    run("-o shop.json")
    zone = run("IN \\(.type)").splitlines()
    wait_until(lambda: c.cli.run("domain", "show", "shop.example").returncode == 0)
    assert len(zone) == 5 and set(zone) <= set(c.cli.ok("domain", "show", "shop.example").splitlines())
    assert run("tenant add blog").count("(shown only now)") == 2
    with open(c.dir + "/products.yaml", "w", encoding="utf-16", newline="\r\n") as f:  # as PowerShell saves it
        f.write(block("tenants.md", "set: products").replace("https://app.wiki.example/events", c.url))
    out = run("apply -f products.yaml")
    assert "would create domain wiki.example" in out and "secret: pr_" in out and GIVEN not in out
