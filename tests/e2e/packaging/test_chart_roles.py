"""What the chart lets strangers, applications and each role's pods reach."""

import contextlib
import os
import re
import subprocess

import pytest
import yaml
from harness.box import ROOT, program
from harness.chart import HELMS, Release, notes, pods, render
from harness.manual import block
from harness.ports import free_port
from harness.smtp import Smtp, mail
from harness.wait import wait_until

pytestmark = pytest.mark.skipif(not HELMS, reason="no helm: tests/chart/tools.sh build/tools")
PODS = "10.244.0.0/16"
ROLES = INGRESS, DELIVERER, SCHEDULER = "ingress", "deliverer", "scheduler"
AT = "/etc/postrider/mixed/"
SETTINGS = {
    "dkim": {"keys": [{"domain": "src.example", "selector": "s", "key_file": AT + "dkim.pem"}]},
    "delivery": {
        "credentials": [{"next_hop": "[127.0.0.1]:587", "login": "app", "password_file": AT + "relay"}],
        "credentials_table": "logins",
    },
    "tables": [{"name": name, "type": "text", "file": AT + name} for name in ("logins", "aliases")],
    "rewrite": {"virtual_aliases": ["aliases"]},
    "feedback": {
        "keys": [{"secret": f"file:{AT}feedback"}],
        "verp": {"classes": ["bulk"], "domain": "bounces.src.example"},
    },
    "forwarding": {"srs": {"domain": "src.example", "secret": f"file:{AT}srs"}},
    "admin": {"tokens": [{"name": "operator", "role": "admin", "token": f"file:{AT}operator"}]},
}
FURTHER_SETTINGS = {
    "ingress": {
        "http": {"address": "[::]:8025", "tokens": "/etc/postrider/apps/tokens"},
        "auth": {"tables": ["staff"]},
    },
    "tables": [
        {"name": "staff", "type": "text", "file": AT + "staff"},
        {"name": "part", "type": "text", "file": AT + "part"},
        {"name": "whole", "type": "union", "tables": ["part"]},
    ],
    "sources": [{"name": "a", "ipv4": "192.0.2.1", "proxy": {"password": f"file:{AT}proxy"}}],
    "routes": [{"domain": "a.example", "via": "mx", "credentials_table": "whole", "tls": {"key": AT + "client.key"}}],
    "events": {"consumers": [{"name": "hook", "webhook": {"secret": f"file:{AT}webhook"}}]},
}
EVERY_SECRET = {
    "config": SETTINGS,
    "configFiles": {"further": FURTHER_SETTINGS},
    "secretMounts": {"mixed": "mixed", "apps": "apps", "unnamed": "unnamed"},
    "ingress": {"tls": {"secretName": "smtp-tls"}, "usersSecret": "users"},
    "adminTls": {"secretName": "admin-tls"},
    "masterKeys": {"secretName": "master"},
    "backup": {"to": "s3://b/p", "s3": {"credentialsSecret": "s3"}},
}
KEYS = "mail-postrider-keys"
READERS = {
    ("master", "master-keys"): {SCHEDULER},
    (KEYS, "recovery.key"): {SCHEDULER},
    ("s3", "credentials"): {SCHEDULER},
    (KEYS, "admin.token"): {SCHEDULER},
    ("mixed", "operator"): {SCHEDULER},
    ("admin-tls", "tls.key"): {SCHEDULER},
    ("mixed", "webhook"): {SCHEDULER},
    ("mixed", "retired.pem"): {SCHEDULER},
    ("mixed", "dkim.pem"): {DELIVERER, SCHEDULER},
    ("mixed", "relay"): {DELIVERER, SCHEDULER},
    ("mixed", "logins"): {DELIVERER, SCHEDULER},
    ("mixed", "part"): {DELIVERER, SCHEDULER},
    ("mixed", "proxy"): {DELIVERER, SCHEDULER},
    ("mixed", "client.key"): {DELIVERER, SCHEDULER},
    ("smtp-tls", "tls.key"): {INGRESS},
    ("users", "users"): {INGRESS},
    ("apps", "tokens"): {INGRESS, SCHEDULER},
    ("mixed", "staff"): {INGRESS, SCHEDULER},
    ("mixed", "feedback"): set(ROLES),
    ("mixed", "srs"): set(ROLES),
    ("mixed", "aliases"): set(ROLES),
    ("unnamed", "anything"): set(ROLES),
    (KEYS, "ingress.secret"): {INGRESS, SCHEDULER},
    (KEYS, "deliverer.secret"): {DELIVERER, SCHEDULER},
}


def find(docs, kind, suffix):
    return next((d for d in docs if (d["kind"], d["metadata"]["name"]) == (kind, "mail-postrider" + suffix)), None)


def daemons(docs):
    return {role: spec for name, _, spec, _ in pods(docs) if (role := name.rsplit("-", 1)[1]) in ROLES}


def has(spec, secret, entry):
    sources = [s for v in spec["volumes"] for s in v.get("projected", {}).get("sources", [v])]
    return any(
        s.get("secretName", s.get("name")) == secret and ("items" not in s or entry in [i["key"] for i in s["items"]])
        for s in (source["secret"] for source in sources if "secret" in source)
    )


def readers(values):
    specs = daemons(render(values))
    return {file: {role for role in ROLES if has(specs[role], *file)} for file in READERS}


def test_each_role_has_only_its_secrets():
    assert readers(EVERY_SECRET) == READERS


def test_without_separate_secrets_each_role_has_all():
    found = readers({**EVERY_SECRET, "separateSecrets": False})
    assert all(roles == set(ROLES) for (secret, _), roles in found.items() if secret in EVERY_SECRET["secretMounts"])


def test_only_schedulers_reach_the_queue_the_admin_api_and_kubernetes():
    docs = render({"backup": {"to": "/backups", "sharedClaim": "backups"}})
    for role, spec in daemons(docs).items():
        volumes = {v["name"]: v for v in spec["volumes"]}
        assert "emptyDir" in volumes["run"] and ("emptyDir" in volumes.get("data", {})) == (role != SCHEDULER)
        for words in ("persistentVolumeClaim", "serviceAccountToken"):
            assert (words in str(volumes)) == (role == SCHEDULER)
    policy = find(docs, "NetworkPolicy", "-scheduler")["spec"]
    for port in (7103, 7104):
        rules = [r for r in policy["ingress"] if {"port": port} in r["ports"]]
        assert set(re.findall("'(ingress|deliverer|scheduler)'", str([r["from"] for r in rules]))) == {SCHEDULER}


@pytest.mark.parametrize("name", ["campaign", "dkim", "service", "smarthost"])
def test_no_example_gives_an_ingress_a_key_or_password(name):
    specs = daemons(render({}, "-f", f"{ROOT}/deploy/helm/examples/{name}.yaml"))
    secret = {"dkim": "dkim", "smarthost": "relay"}.get(name, "sending")
    entry = "password" if name == "smarthost" else "2026-11.example.com.pem"
    assert has(specs[DELIVERER], secret, entry) and not has(specs[INGRESS], secret, entry)


def settings(docs):
    return yaml.safe_load(find(docs, "ConfigMap", "")["data"]["postrider.yaml"])


def trusted(docs):
    ingress = settings(docs)["ingress"]
    return {
        int(x["address"].rpartition(":")[2]): x.get("trusted_networks", ingress["trusted_networks"])
        for x in ingress["listeners"]
    }


def test_only_the_private_port_trusts():
    values = yaml.safe_load(block("kubernetes.md", "trustedNetworks:"))
    docs = render(values)
    assert trusted(docs) == {2525: [], 2625: [PODS]}
    service = find(docs, "Service", "-private")["spec"]
    assert "type" not in service and service["ports"] == [{"name": "smtp", "port": 25, "targetPort": 2625}]
    (rule,) = (r for r in find(docs, "NetworkPolicy", "-ingress")["spec"]["ingress"] if {"port": 2625} in r["ports"])
    assert rule["from"][1:] == values["networkPolicy"]["private"]

    own = [{"name": "mx", "address": "[::]:2525"}, {"name": "apps", "address": "[::]:2625", "kind": "private"}]
    for listeners in (own[:1], own):
        docs = render({"config": {"ingress": {"listeners": listeners, "trusted_networks": [PODS]}}})
        assert trusted(docs) == {2525: [], 2625: [PODS]} and not find(docs, "Service", "-listeners")
        assert len(settings(docs)["ingress"]["listeners"]) == 2


@pytest.mark.parametrize(
    "ingress, network, warned",
    [
        ({"exposure": "cluster", "privatePort": False}, PODS, f"open relay: {PODS} contains pods"),
        ({"exposure": "cluster", "privatePort": False}, "10.9.0.0/16", "open relay if 10.9.0.0/16"),
        ({"privatePort": False}, PODS, f"warning: {PODS} contains pods"),
        ({"exposure": "cluster"}, PODS, None),
    ],
)
def test_trust_on_the_published_port_is_warned_of(ingress, network, warned, tmp_path):
    values = {"ingress": {**ingress, "trustedNetworks": [network]}}
    docs = render(values)
    assert trusted(docs) == ({2525: [network]} if warned else {2525: [], 2625: [network]})
    assert ("OPEN RELAY" in notes(values, tmp_path)) == bool(warned) != bool(find(docs, "Service", "-private"))
    path = tmp_path / "postrider.yaml"
    path.write_text(yaml.safe_dump({"hostname": "mx.example.com", "ingress": settings(docs)["ingress"]}))
    env = {e["name"]: e.get("value") for e in daemons(docs)[SCHEDULER]["initContainers"][0]["env"]}
    env = {"POSTRIDER_POD_IP": "10.244.1.7", "POSTRIDER_EXPOSURE": env.get("POSTRIDER_EXPOSURE", "")}
    argv = [program("postrider"), "config", "check", path]
    r = subprocess.run(argv, env={**os.environ, **env}, capture_output=True, text=True, timeout=60, check=False)
    said = r.stdout + r.stderr
    assert r.returncode == 0 and (warned in said if warned else network not in said), said


def test_pods_work_with_their_own_secrets_behind_a_proxy(tmp_path):
    ingress = {"exposure": "proxy", "proxyNetworks": ["127.0.0.0/8"], "trustedNetworks": ["127.0.0.0/8"]}
    ingress["ownDomains"] = ["src.example"]
    values = {"scheduler": {"replicas": 1, "shards": 1}, "test": {"enabled": True}, "ingress": ingress}
    values |= {"config": SETTINGS, "secretMounts": {"mixed": "mixed"}}
    files = {name: name.encode() * 16 for name in ("relay", "feedback", "srs", "operator")}
    files |= {"logins": b"[127.0.0.2]:587 app:secret\n", "aliases": b"a@src.example b@src.example\n"}
    files["dkim.pem"] = subprocess.run(["openssl", "genrsa", "2048"], capture_output=True, check=True).stdout
    with contextlib.ExitStack() as stack:
        release = Release(tmp_path, values)
        stack.callback(release.kill)
        release.mounted["mixed"] = files
        first = release.SCHEDULERS[0]
        code, said = release.check_upgrade(values)
        assert code == 0, said
        release.start_sink()
        release.start(first, INGRESS, DELIVERER)
        release.wait_ready()
        assert sorted(os.listdir(tmp_path / INGRESS / "mixed")) == ["aliases", "feedback", "srs"]
        code, said = release.helm_test()
        assert code == 0, said

        with Smtp(("127.0.0.1", release.ports[2525]), greet=False) as c:
            c.send(f"PROXY TCP4 127.0.0.9 127.0.0.1 {free_port()} 25\r\n")
            assert c.reply() == 220
            c.ehlo()
            c.expect("MAIL FROM:<s@src.example>", 250)
            assert c.cmd("RCPT TO:<r@dest.example>").enhanced == "5.7.1"
        with Smtp(("127.0.0.1", release.ports[2625])) as c:
            c.envelope("s@src.example", ["r@dest.example"])
            c.expect("RSET", 250)
            c.message("s@src.example", "test@helm-test.invalid", mail())
        wait_until(lambda: release.admin(first).metrics().sum("postrider_queue_dequeued_total") == 2, 60, release.logs)

        release.apply({**values, "config": {**SETTINGS, "queue": {"lifetime": "3d"}}})
        wait_until(lambda: all("config_changed" in p.log.text() for p in release.pods.values()), 60, release.logs)
        release.wait_ready()
        assert not [name for name in release.pods if release.admin(name).metrics().sum("postrider_problems")]
        assert "Not loaded" not in release.logs()
        release.stop()
