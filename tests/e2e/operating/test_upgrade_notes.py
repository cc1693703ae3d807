"""`config check` and the log name the settings that a later release treats differently, and only those."""

import json
import os
import pathlib
import subprocess

import pytest
import yaml
from harness import receivers, tls
from harness.box import ROOT, VERSION, merge, program
from harness.config_files import folder, write  # noqa: F401

PUBLIC = "ingress: {listeners: [{name: mx, address: '192.0.2.1:25', %s}]}"
KEY = "dkim: {keys: [{domain: shop.example, selector: s, key_file: /nonexistent}]}\n"
LOGIN = KEY + "ingress: {auth: {sender_login: reject, logins: [{login: app, senders: ['%s']}]}}"
RULE = "ingress: {restrictions: {connect: [{if: client_table, table: t}]}}\ntables: [{name: t, %s}]"
HOOK = "events: {consumers: [{name: app, type: webhook, webhook: {secret: " + receivers.SECRET + ", %s}}]}"
SENDERS = "ingress: {trusted_networks: [127.0.0.1/32], %s}\n"
OWN = "ingress: {own_domains: [a.example], %s}\n"
FILES = {
    "aliases": "# lists\nOwner-staff: ann\n",
    "plain": "# owner-staff: ann\nstaff: owner-ann\n",
    "limit.cf": "search_base = dc=example\nsize_limit = 1\n",
    "default.cf": "search_base = dc=example\nsize_limit = 0\n",
    "narrow": f"app default {'0' * 64} @bounces.shop.example\n",
    "wide": f"app default {'0' * 64} @bounces.shop.example, @shop.example\n",
}


def nodes(n):
    key = "LhhZ/E*k8@y>4JM9m$ZLx&l+ef#mkPWv){a+wq3"
    listed = [{"name": f"n{i}", "address": f"tcp://192.0.2.{i + 1}:7101", "key": f"{key}{i}"} for i in range(n)]
    return yaml.safe_dump({"cluster": {"keys": "/nonexistent", "nodes": listed}})


# What the note says; a configuration; what fills its %s if it is affected, and if not.
# fmt: off
CHANGES = [
    ("a tenant gets 429", SENDERS % "" + "admin: {%s}", "scheduler: '127.0.0.1:7104'", ""),
    ("cannot remove a suppression", "suppression: {enabled: %s}", "true", "false"),
    ("TLS-Required", "tables: [{name: t, entries: [a b:c]}]\ndelivery: {%s}", "credentials_table: t", ""),
    ("delivery.tls_table", "tables: [{name: t, entries: [a may]}]\ndelivery: {%s}", "tls_table: t", ""),
    ("stored procedure", "tables: [{name: t, type: %s, servers: [127.0.0.1], query: "
                         "\"SELECT '%%s'\"}]", "mysql", "pgsql"),
    ("is fenced", "%s", nodes(3), "queue: {copies: 3}"),
    ("ingress.http.certificate: since 0.4.0", "ingress: {http: {address: '127.0.0.1:8025', tokens: DIR/wide, %s}}",
     "certificate: /nonexistent, key: /nonexistent", ""),
    ("tenants[shop].quota_reserve", "tenants: [{name: shop, quota: 20/d, %s}]", "", "quota_reserve: 10%"),
    ("[app].webhook.url: since 0.3.0, requests ignore", HOOK, "url: 'http://a.example/'", "url: 'https://a.example/'"),
    ("[app].webhook.ca_file", HOOK % "url: 'https://a.example/', %s", "ca_file: /dev/null", ""),
    ("HTTPS servers need", "routes: [{domain: a.example, via: '%s://a.example/'}]", "https", "http"),
    ("logins[app].senders", LOGIN, "@bounces.shop.example", "news@shop.example"),
    ("tokens[app]", KEY + "ingress: {http: {address: '127.0.0.1:8025', tokens: DIR/%s}}", "narrow", "wide"),
    ("X-Postrider-Signers", LOGIN + "\nroutes: [{domain: 'filter:f', via: '[127.0.0.1]:10024'}]", "@a.example", "*"),
    ("250 text", RULE, "entries: [192.0.2.1 250 fine]", "entries: [192.0.2.1 250, 192.0.2.2 550 no]"),
    ("250 text", RULE, "type: cdb, file: /nonexistent", "entries: [192.0.2.1 OK]"),
    ('"unknown"', RULE, "entries: [unknown REJECT]", "entries: [unknown.example REJECT]"),
    ("owner-NAME", "rewrite: {aliases: [t]}\ntables: [{name: t, type: text, file: DIR/%s}]", "aliases", "plain"),
    ("tables[t].file", "tables: [{name: t, type: ldap, file: DIR/%s.cf}]", "limit", "default"),
    ("listeners[smtp].milter_daemon_name", "ingress: {milters: [{name: m, address: 'unix:/m'}], %s}",
     "", "milter_daemon_name: smtp"),
    ("policy_services[p]", "ingress: {%s}", "policy_services: [{name: p, address: 'unix:/p'}]", ""),
    ("mean local delivery", "routes: [{domain: a.example, via: '%s'}]", "local", "[local]:25"),
    ("queue.copies", nodes(5) + "%s", "", "queue: {copies: 5}"),
    ("four more columns", "events: {consumers: [{name: f, type: file, file: {format: %s}}]}", "csv", "jsonl"),
    ("queue.scrub_rate", SENDERS % "" + "%s", "", "queue: {scrub_rate: 4MiB}"),
    ("control port", "%s", nodes(3), nodes(1)),
    ("queue.compression", SENDERS % "" + "%s", "", "queue: {compression: true}"),
    ("queue.compression", SENDERS, "", "http: {tags_in_header: false}"),  # by init of 0.3.0
    ("header_fields.tags", SENDERS, "", "header_fields: {tags: []}"),
    ("listeners[mx].client_name", PUBLIC, "", "client_name: auto"),
    ("untrusted_routing", OWN, "", "untrusted_routing: false"),
    ("listeners[mx].line_endings", PUBLIC, "", "line_endings: normalize"),
    ("callouts.recipients", OWN + "routes: [{domain: a.example, via: '[192.0.2.1]:25'}]",
     "", "callouts: {recipients: auto}"),
    ("header_fields.tenant", SENDERS, "", "header_fields: {tenant: [X-Tenant]}"),
    ("rewrite.origin", OWN % "" + "%s", "", "rewrite: {origin: a.example}"),
]
# fmt: on


@pytest.fixture
def check(folder):  # noqa: F811
    def run(text, *args, **env):
        config = merge(yaml.safe_load(text.replace("DIR/", folder + "/")) or {}, {"hostname": "mx.test.example"})
        path = write(folder, "postrider.yaml", yaml.safe_dump({**config, "data_dir": folder + "/data"}))
        env = {k: v for k, v in os.environ.items() if "proxy" not in k.lower()} | {"http_proxy": "127.0.0.1:9"} | env
        argv = [program("postrider"), "config", "check", "--offline", path, *args]
        return subprocess.run(argv, capture_output=True, text=True, timeout=60, env=env, check=False)

    for name, text in FILES.items():
        write(folder, name, text)
    return run


def notes(check, text, **env):
    return [note["message"] for note in json.loads(check(text, "-o", "json", **env).stdout)["notes"]]


@pytest.mark.parametrize(("said", "text", "affected", "other"), CHANGES, ids=[row[0] for row in CHANGES])
def test_only_affected_configurations_get_a_note(check, said, text, affected, other):
    assert sum(said in note for note in notes(check, text % affected)) == 1, check(text % affected).stdout
    # A file that does not load has no notes either, so this one must have another.
    config = yaml.safe_load(text % other)
    config.setdefault("tenants", []).append({"name": "x", "quota": "9/d"})
    found = notes(check, yaml.safe_dump(config))
    assert found and not any(said in note for note in found), check(text % other).stdout


def test_what_ends_notes(check):
    text = HOOK % "url: 'http://a.example/'" + "\ntenants: [{name: shop, quota: 20/d}]\n"
    assert [len(notes(check, f"{text}written_for: 0.{n}.0")) for n in (2, 3, 4)] == [2, 1, 0]
    assert len(notes(check, text, POSTRIDER_HTTP_PROXY="")) == 1
    assert notes(check, "") == []
    for example in pathlib.Path(ROOT, "deploy/examples").glob("*.yaml"):
        assert notes(check, example.read_text()) == [], example


def test_the_check_names_each_default_that_would_change(check):
    def named(text):
        found = json.loads(check(text, "-o", "json").stdout).get("defaults", [])
        assert all(d["consequence"] in check(text).stdout for d in found[:1])
        return [(d["path"], d["written_for"], d["old"], d["new"]) for d in found]

    everything = named("")
    assert everything[0] == ("customers.purge_deleted", "0.4.0", "never", "at_once")
    assert named("customers: {purge_deleted: never}") == everything[1:]
    assert named("written_for: 0.4.0") == [row for row in everything if row[1] > "0.4.0"]
    assert named(f"written_for: {VERSION}") == []
    assert check("", "--strict").returncode == 0
    guide = pathlib.Path(ROOT, "docs/operate/upgrading.md").read_text()
    assert [path for path, *_ in everything if f"| `{path}` |" not in guide] == []


def test_a_strict_check_passes_as_in_its_release(check):
    admin = f"admin: {{scheduler: '192.0.2.1:7104', tokens: [{{name: a, role: admin, token: {'x' * 43}}}]}}"
    old = check(SENDERS % "" + admin, "--strict")
    assert old.returncode == 0 and ": note: " in old.stdout and "3 warnings" in old.stdout, old.stdout
    assert check(SENDERS % "" + "written_for: 0.3.0", "--strict").returncode == 1


def test_the_log_has_the_notes(box):
    box.start(config={"written_for": "0.3.0", "tenants": [{"name": "shop", "quota": "20/d"}]})
    (note,) = box.log("scheduler").wait("config_upgrade_note")
    assert "tenants[shop].quota_reserve" in note["message"] and "0%" in note["hint"]


def test_the_systems_directory_of_authorities_counts(tmp_path):
    """The bundle has another CA. The server answers GET with 501, so that status proves the handshake."""
    if subprocess.run(["unshare", "-rm", "true"], capture_output=True, check=False).returncode != 0:
        pytest.skip("needs a mount namespace")
    cert, key = tls.make(tmp_path, "localhost")
    subprocess.run(["openssl", "rehash", tmp_path], check=True)
    os.rename(tls.make(tmp_path, "other.example")[0], tmp_path / "ca-certificates.crt")
    hook = receivers.Webhook(tls=tls.server_context(cert, key))
    try:
        table = {"name": "t", "type": "http", "servers": [hook.url + "/%s"]}
        path = write(tmp_path, "postrider.yaml", yaml.safe_dump({"hostname": "mx.test.example", "tables": [table]}))
        argv = ["unshare", "-rm", "sh", "-c", 'mount --bind "$0" /etc/ssl/certs && exec "$@"', tmp_path]
        argv += [program("postrider"), "-c", path, "table", "query", "t", "key"]
        r = subprocess.run(argv, capture_output=True, text=True, timeout=60, check=False)
        assert " 501" in r.stderr, r
    finally:
        hook.close()
