"""What the chart's values make, for those who keep them in Git. test_chart.py checks that Kubernetes would admit it."""

import base64
import os
import re
import shutil
import subprocess

import pytest
import yaml

from harness.admin import Admin
from harness.box import ROOT
from harness.chart import CHART, HELMS, Release, helm, pods, render

pytestmark = pytest.mark.skipif(not HELMS, reason="no helm: tests/chart/tools.sh build/tools")
HTTP = {"ingress": {"http": {"address": "[::]:8025"}}, "feedback": {"unsubscribe": {"address": "[::]:8026"}}}
ISSUED = {"certManager": {"enabled": True, "issuerRef": {"name": "ca"}}}
WIKI = {"name": "wiki", "domains": ["wiki.example"], "credentials": [{"label": "app"}]}
BUSY = {"backup": {"enabled": True}, "customers": {"tenants": [WIKI]}, "test": {"enabled": True}}


def named(docs, kind):
    return {d["metadata"]["name"].removeprefix("mail-postrider-"): d for d in docs if d["kind"] == kind}


def settings(docs):
    return yaml.safe_load(named(docs, "ConfigMap")["mail-postrider"]["data"]["postrider.yaml"])


def test_a_copy_renders_the_same_without_secrets(tmp_path):
    shutil.copytree(CHART, tmp_path / "chart", symlinks=True)
    values = {**BUSY, "monitoring": {"operator": True}}
    r = helm("template", "mail", str(tmp_path / "chart"), "--namespace", "post", values=values)
    docs = render(values)
    assert [d for d in yaml.safe_load_all(r.stdout) if d] == docs, r.stderr
    assert not named(docs, "Secret") and named(docs, "PrometheusRule")
    for source in ("grafana/postrider.json", "prometheus/postrider.rules.yaml"):
        copy = tmp_path / "chart" / "files" / os.path.basename(source)
        with open(f"{ROOT}/deploy/{source}", "rb") as f:
            assert copy.read_bytes() == f.read(), "run docs/tools/generate.sh"


def test_released_values_alone_are_enough(tmp_path):
    """`helm upgrade --reuse-values` takes no defaults of the new chart."""
    shutil.copytree(CHART, tmp_path / "chart")
    shutil.copy(f"{ROOT}/tests/chart/values-0.6.0.yaml", tmp_path / "chart" / "values.yaml")
    values = {"backup": {"enabled": True}, "scheduler": {"autoscaling": {"enabled": True}}}
    values |= {"config": {"written_for": "0.6.0", "customers": {"purge_deleted": "never"}}}
    assert render(values, chart=tmp_path / "chart") == render(values)


def test_labels_annotations_environment_and_user():
    everywhere = {"commonLabels": {"team": "mail"}, "commonAnnotations": {"owner": "a"}, "fixedUser": False}
    env = {"env": [{"name": "A", "value": "all"}], "envFrom": [{"secretRef": {"name": "s"}}]}
    own = {"ingress": {"env": [{"name": "A", "value": "own"}], "podLabels": {"team": "edge"}}}
    docs = render({**BUSY, **everywhere, **env, **own, "podSecurityContext": {"fsGroup": 7}})
    for d in docs:
        assert (d["metadata"]["labels"]["team"], d["metadata"]["annotations"]["owner"]) == ("mail", "a"), d["metadata"]
    for name, labels, spec, _ in pods(docs):
        is_ingress = name.endswith("-ingress")
        assert labels["team"] == ("edge" if is_ingress else "mail")
        assert (
            not {"runAsUser", "runAsGroup"} & set(spec["securityContext"]) and spec["securityContext"]["fsGroup"] == 7
        )
        for c in spec["containers"] + spec.get("initContainers", []):
            if c["name"] not in ("keys", "claim"):
                assert [e["value"] for e in c["env"] if e["name"] == "A"] == ["own" if is_ingress else "all"]
                optional = {"optional": True} if name.endswith("-upgrade") else {}
                assert c["envFrom"] == [{"secretRef": {"name": "s", **optional}}]
    # Kubernetes refuses a change of these.
    before, after = (named(d, "StatefulSet")["scheduler"]["spec"] for d in (render(), docs))
    assert all(before[field] == after[field] for field in ("selector", "volumeClaimTemplates"))


def test_a_pod_binds_the_backup_claim_at_once():
    def job(values):
        ((name, d),) = (
            (n, d) for n, d in named(render({**BUSY, **values}), "Job").items() if "annotations" not in d["metadata"]
        )
        assert (
            d["spec"]["template"]["spec"]["volumes"][0]["persistentVolumeClaim"]["claimName"] == "mail-postrider-backup"
        )
        return name

    assert job({}) == job({"hostname": "other.example"}) != job({"image": {"tag": "next"}})


def test_submission_without_a_file_of_users():
    def ports(values):
        return [p["port"] for p in named(render(values), "Service")["ingress"]["spec"]["ports"]]

    tls = {"tls": {"secretName": "tls"}}
    listeners = [{"name": "s", "kind": "submission", "address": "[::]:2587"}]
    assert ports({"ingress": tls}) == [25]
    assert ports({"ingress": {**tls, "submission": True}}) == [25, 587, 465]
    assert ports({"ingress": tls, "config": {"ingress": {"listeners": listeners}}}) == [25, 587]


@pytest.mark.parametrize("kind", ["Ingress", "HTTPRoute"])
def test_https_and_public_names(kind):
    hosts = {api: f"{api}.example.com" for api in ("inject", "unsubscribe", "admin")}
    values = {"config": HTTP, "httpTls": ISSUED, "adminTls": ISSUED, "networkPolicy": {"admin": [{"podSelector": {}}]}}
    docs = render({**values, "publish": {"kind": kind, "hosts": hosts, "parentRefs": [{"name": "gateway"}]}})
    names = {d["spec"]["secretName"]: d["spec"]["dnsNames"] for d in named(docs, "Certificate").values()}
    assert names == {
        "mail-postrider-admin-tls": ["mail-postrider-admin.post.svc"],
        "mail-postrider-http-tls": ["mail-postrider-inject.post.svc", "mail-postrider-unsubscribe.post.svc"],
    }
    volumes = named(docs, "Deployment")["ingress"]["spec"]["template"]["spec"]["volumes"]
    assert set(names) <= {v.get("secret", {}).get("secretName") for v in volumes}
    config = settings(docs)
    assert (
        config["ingress"]["http"]["key"]
        == config["feedback"]["unsubscribe"]["key"]
        == "/etc/postrider/http-tls/tls.key"
    )
    for api in hosts:
        assert [p["port"] for p in named(docs, "Service")[api]["spec"]["ports"]] == [443]
        text = yaml.safe_dump(named(docs, kind)[api]["spec"])
        assert hosts[api] in text and "443" in text and ("/metrics" in text) == (api == "admin")
    assert named(docs, "NetworkPolicy")["scheduler"]["spec"]["policyTypes"] == ["Ingress"]


@pytest.mark.parametrize(
    "values, said",
    [
        ({"ingress": {"submission": True}}, "need a certificate"),
        ({"httpTls": ISSUED}, "no HTTP listener"),
        ({"adminTls": {"certManager": {"enabled": True}}}, "which issuer"),
        ({"publish": {"hosts": {"inject": "a.example"}}}, "config.ingress.http.address"),
        ({"publish": {"hosts": {"admin": "a.example"}}}, "networkPolicy.admin"),
        ({"publish": {"kind": "HTTPRoute", "hosts": {"inject": "a.example"}}, "config": HTTP}, "which Gateway"),
        ({"backup": {"to": "s3://b/p"}}, "credentialsSecret"),
        ({"backup": {"to": "/backups"}}, "sharedClaim"),
        (
            {"customers": {"tenants": [{"name": "a", "credentials": [{"secret": "x", "secretRef": {"name": "s"}}]}]}},
            "a/default has both",
        ),
    ],
)
def test_says_what_is_missing(values, said):
    r = helm("template", "mail", CHART, values=values)
    assert r.returncode != 0 and said in r.stderr, r.stderr


@pytest.fixture
def release(tmp_path):
    r = Release(tmp_path, {"scheduler": {"replicas": 1, "shards": 1}, "customers": {"tenants": [WIKI]}})
    yield r
    r.kill()


def test_the_secret_is_completed_and_never_changed(release):
    first = release.secret
    assert len(set(first.values())) == 6 and all(len(value) >= 32 for value in first.values())
    (stored,) = release.secrets.values()
    del stored["data"]["recovery.key"]
    stored["metadata"]["ownerReferences"] = [{"kind": "SealedSecret"}]
    assert release.make_secret()[0] == 0 and "recovery.key" not in release.secret
    del stored["metadata"]["ownerReferences"]
    code, said = release.make_secret()
    second = release.secret
    assert code == 0 and [key for key in first if first[key] != second[key]] == ["recovery.key"]
    assert "recovery.key" in said and second["recovery.key"].decode() not in said
    assert release.make_secret()[0] == 0 and release.secret == second
    with open(f"{release.set.account}/token", "w", encoding="ascii") as f:
        f.write("another")
    code, said = release.make_secret()
    assert code == 1 and "401: Unauthorized" in said


def test_tenants_from_values(release):
    def apply(**customers):
        release.apply({**release.values, "customers": customers})
        return release.run_once("customers")

    def tenants():
        return sorted(release.postrider("tenant", "list", "-o", "name").stdout.split())

    release.start(release.SCHEDULERS[0])
    release.wait_ready()
    code, said = apply(tenants=[WIKI, {"name": "shop"}])
    assert code == 0 and "pr_" not in said and tenants() == ["shop", "wiki"], said
    code, said = apply(tenants=[{"name": "shop", "rate": "7/s"}])
    assert code == 4 and "wiki.example" in said and "allowDelete" in said and tenants() == ["shop", "wiki"], said
    assert "7/s" in release.postrider("tenant", "show", "shop").stdout
    code, said = apply(tenants=[])
    assert code == 4 and "shop" in said and tenants() == ["shop", "wiki"], said
    assert apply(tenants=[{"name": "shop"}], allowDelete=True)[0] == 0
    assert release.postrider("domain", "show", "wiki.example").returncode != 0
    assert apply(tenants=[], allowDelete=True)[0] == 0 and not tenants()
    release.stop()


def test_each_revision_runs_the_job():
    docs = render()
    hooks = named(docs, "Job")["customers"]["metadata"]["annotations"]["helm.sh/hook"]
    assert set(hooks.split(",")) == {"post-install", "post-upgrade", "post-rollback"}
    assert "component: customers" in yaml.safe_dump(named(docs, "NetworkPolicy")["scheduler"])


def test_credentials_share_secrets(release):
    def status_with(secret, key):
        token = base64.b64decode(release.secrets[secret]["data"][key]).decode()
        return Admin(release.admin(release.SCHEDULERS[0]).address, token=token).status_of("/api/v2/tenants")

    credentials = [
        {"label": "app", "secretRef": {"name": "mail", "create": True}},
        {"secretRef": {"name": "mail", "key": "other", "create": True}},
        {"label": "own", "secretRef": {"name": "sealed"}},
    ]
    release.apply({**release.values, "customers": {"tenants": [{"name": "wiki", "credentials": credentials}]}})
    release.start(release.SCHEDULERS[0])
    release.wait_ready()
    assert release.make_secret()[0] == 0 and "sealed" not in release.secrets
    made = dict(release.secrets["mail"]["data"])
    assert release.make_secret()[0] == 0 and release.secrets["mail"]["data"] == made
    release.secrets["sealed"] = {"data": {"password": base64.b64encode(b"correct horse battery")}}
    code, said = release.run_once("customers")
    assert code == 2 and "horse" not in said, said
    own = re.search(r"pr_\w{16}_", said)[0] + os.urandom(20).hex() + "\n"
    release.secrets["sealed"] = {"data": {"password": base64.b64encode(own.encode())}}
    code, said = release.run_once("customers")
    assert code == 0 and "pr_" not in said, said
    assert status_with("mail", "password") == status_with("mail", "other") == 200
    release.stop()


def test_the_check_does_without_the_secrets_of_the_release(release):
    def check(secret, **more):
        config = {"feedback": {"keys": [{"secret": secret}], "verp": {"classes": ["bulk"], "domain": "b.example"}}}
        config |= {"dkim": {"keys": [{"domain": "a.example", "selector": "s", "key_file": "/etc/postrider/new/key"}]}}
        values = {**release.values, "secretMounts": {"new": "new"}, "config": config | more.pop("config", {}), **more}
        shutil.rmtree(f"{release.dir}/upgrade", ignore_errors=True)
        return release.check_upgrade(values)

    file, variable = "file:/etc/postrider/new/feedback", "${env:FEEDBACK}"
    env = [{"name": "FEEDBACK", "valueFrom": {"secretKeyRef": {"name": "new", "key": "feedback"}}}]
    for code, said in (check(file), check(variable, env=env), check(variable, ingress={"env": env})):
        assert code == 0, said
    assert check(variable)[0] == 1
    code, said = check(file, config={"routes": [{"domain": "a.example", "via": "mx", "pool": "newz"}]})
    assert code == 1 and "newz" in said
    release.mounted["new"] = {"another": b"file"}
    assert check(file)[0] == 1
    sealed = {"apiVersion": "bitnami.com/v1alpha1", "kind": "SealedSecret", "metadata": {"name": "new"}}
    assert check(file, extraObjects=[sealed])[0] == 0


def test_a_version_with_a_revision(tmp_path):
    subprocess.run([HELMS[0], "package", CHART, "--version", "1.0.0+" + "a" * 64, "-d", tmp_path], check=True)
    r = helm("template", "mail", str(next(tmp_path.glob("*.tgz"))))
    assert set(re.findall(r"helm.sh/chart: (.*)", r.stdout)) == {"postrider-1.0.0_".ljust(63, "a")}


def test_a_file_that_no_pod_has():
    config = {"ingress": {"http": {"tokens": "/etc/postrider/apps/tokens"}}}
    r = helm("template", CHART, values={"config": config, "secretMounts": {"app": "tokens"}})
    assert r.returncode != 0 and "No pod has /etc/postrider/apps/tokens" in r.stderr
    render({"config": config, "secretMounts": {"apps": "tokens"}})


def test_further_listeners_stay_inside_the_cluster():
    addresses = {"smtp": "[::]:2525", "back": "[::]:10025", "own": "127.0.0.1:10026"}
    docs = render({"config": {"ingress": {"listeners": [{"name": n, "address": a} for n, a in addresses.items()]}}})
    service = named(docs, "Service")["listeners"]["spec"]
    assert "type" not in service and [port["targetPort"] for port in service["ports"]] == [10025]
    rules = named(docs, "NetworkPolicy")["ingress"]["spec"]["ingress"]
    assert [rule["from"] for rule in rules if {"port": 10025} in rule["ports"]] == [[{"podSelector": {}}]]
