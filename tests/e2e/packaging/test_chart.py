"""The Helm chart, rendered, and the Kustomize base made from it. helm is in no Debian package: where tests/chart/tools.sh could not
fetch it the committed base alone is judged, and the rest is skipped. Only test_kubernetes.py has a Kubernetes. Here what it would admit is
checked by the types of its objects, and by the rules of the restricted pod security standard, written out below."""
import glob
import itertools
import json
import os
import re
import shutil
import signal
import subprocess
from unittest.mock import ANY

import pytest
import yaml

from harness import init_settings
from harness.admin import Admin, ApiError
from harness.box import ROOT, VERSION, program
from harness.chart import CHART, HELM, HELMS, Release, helm, pods, render
from harness.smtp import Smtp, mail
from harness.manual import PAGES, block
from harness.wait import wait_until

KUSTOMIZE = f"{ROOT}/deploy/kustomize"
BASES = ["base", "one-node", "autoscaling"]
EXAMPLES = sorted(glob.glob(f"{ROOT}/deploy/helm/examples/*.yaml"))
TOOLS = f"{ROOT}/build/tools"
needs_helm = pytest.mark.skipif(not HELMS, reason="no helm: tests/chart/tools.sh build/tools")
each_helm = pytest.mark.parametrize("helm_program", HELMS, ids=[os.path.basename(h) for h in HELMS])
EVERYTHING = {
    "ingress": {"exposure": "proxy", "proxyNetworks": ["192.0.2.0/24"], "usersSecret": "users", "ownDomains": ["example.com"],
                "tls": {"certManager": {"enabled": True, "issuerRef": {"name": "letsencrypt"}}}, "autoscaling": {"enabled": True}},
    "deliverer": {"autoscaling": {"enabled": True}, "podLabels": {"egress": "a"}, "podSpec": {"priorityClassName": "mail"}},
    "scheduler": {"replicas": 6, "spreadNodes": False, "storage": {"className": "fast"}, "autoscaling": {"enabled": True}},
    "networkPolicy": {"admin": [{"podSelector": {}}]}, "publish": {"kind": "HTTPRoute", "hosts": {"admin": "a.example"}, "parentRefs": [{"name": "g"}]},
    "config": {"queue": {"lifetime": "3d"}, "routes": [{"domain": "example.com", "via": "[192.0.2.9]:25"}]},
    "test": {"enabled": True}, "backup": {"enabled": True}, "extraObjects": [{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "{{ .Release.Name }}-x"}}],
}


def check_types(docs):
    """Reports unknown fields and wrong types, also in custom resources."""
    r = subprocess.run(["node", f"{ROOT}/tests/chart/types.mjs", TOOLS], input=yaml.safe_dump_all(docs), capture_output=True, text=True,
                       timeout=60)
    assert r.returncode == 0, r.stdout + r.stderr


def judge(docs):
    """What the API server and the pod security standard `restricted` would refuse, and references that lead nowhere."""
    names = [(d["kind"], d["metadata"]["name"]) for d in docs]
    assert len(names) == len(set(names))
    found = list(pods(docs))
    assert found
    for name, _, spec, claims in found:
        assert spec["securityContext"]["runAsNonRoot"] and spec["securityContext"]["seccompProfile"]["type"] == "RuntimeDefault", name
        assert not spec.get("hostPID") and not spec.get("hostIPC") and spec["automountServiceAccountToken"] is False
        volumes = [v["name"] for v in spec["volumes"]] + claims
        assert len(volumes) == len(set(volumes)), (name, volumes)
        for v in spec["volumes"]:
            assert set(v) - {"name"} <= {"configMap", "secret", "emptyDir", "persistentVolumeClaim", "projected"}, v
        for c in spec["containers"] + spec.get("initContainers", []):
            s = c["securityContext"]
            assert s["allowPrivilegeEscalation"] is False and s["capabilities"] == {"drop": ["ALL"]} and s["readOnlyRootFilesystem"]
            assert {m["name"] for m in c["volumeMounts"]} <= set(volumes), (name, c["name"])
            assert all(p["containerPort"] >= 1024 and "hostPort" not in p for p in c.get("ports", []))
    for d in docs:
        selector = d["spec"].get("selector") if d["kind"] == "Service" else None
        if selector:
            chosen = [s for _, labels, s, _ in found if selector.items() <= labels.items()]
            assert len(chosen) == 1, d["metadata"]["name"]
            ports = {p["name"] for c in chosen[0]["containers"] for p in c.get("ports", [])}
            for p in d["spec"]["ports"]:
                assert isinstance(p.get("targetPort", 1), int) or p["targetPort"] in ports, p
        if d["kind"] in ("PodDisruptionBudget", "StatefulSet", "Deployment"):
            want = d["spec"]["selector"]["matchLabels"]
            assert sum(want.items() <= labels.items() for _, labels, _, _ in found) == 1, d["metadata"]["name"]


def configuration(docs):
    return next(d["data"]["postrider.yaml"] for d in docs if d["kind"] == "ConfigMap" and "postrider.yaml" in d.get("data", {}))


def save_configuration(text, tmp_path):
    """With secrets in place of the files that only pods have."""
    config = yaml.safe_load(text)
    for s in config["cluster"]["join_secrets"]:
        s["secret"] = s["role"] * 8
    config["admin"]["tokens"][0]["token"] = "x" * 43
    for key in config.get("feedback", {}).get("keys", []):
        key["secret"] = "y" * 48
    config["data_dir"] = str(tmp_path / "data")  # not that of a Postrider on this machine
    path = tmp_path / "postrider.yaml"
    path.write_text(yaml.safe_dump(config))
    return path


def check_configuration(text, tmp_path):
    """The real command must find no error in the configuration, and no retired setting."""
    r = subprocess.run([program("postrider"), "config", "check", save_configuration(text, tmp_path)], capture_output=True, text=True, timeout=60)
    assert r.returncode == 0 and "retired" not in r.stdout + r.stderr, r.stdout + r.stderr


def read(*path):
    with open(os.path.join(*path), encoding="utf-8") as f:
        return f.read()


@pytest.mark.parametrize("name", BASES)
def test_base(name, tmp_path):
    docs = [d for d in yaml.safe_load_all(read(KUSTOMIZE, name, "postrider.yaml")) if d]
    assert yaml.safe_load(read(KUSTOMIZE, name, "kustomization.yaml"))["resources"] == ["postrider.yaml"]
    judge(docs)
    check_configuration(configuration(docs), tmp_path)


def leaves(settings, at=()):
    """Path -> value of each setting. A list is one value."""
    if not isinstance(settings, dict):
        return {at: settings}
    return {path: value for key, inner in settings.items() for path, value in leaves(inner, (*at, key)).items()}


# Defaults that the reference gives in terms of another setting.
FOLLOW = {"bus.address": "runtime_dir", "bus.bulk_address": "runtime_dir", "sendmail.spool": "data_dir"}


@pytest.mark.parametrize("origin", ["chart", "init"])
def test_files_differ_only_in_what_they_name(origin, tmp_path):
    """The shortest file, and the chart's defaults (Kustomize's base is rendered with them) or the file of init."""
    def effective(path):
        return leaves(json.loads(subprocess.check_output([program("postrider"), "config", "show", path, "-o", "json"], timeout=60)))

    if origin == "chart":
        path = save_configuration(configuration(filter(None, yaml.safe_load_all(read(KUSTOMIZE, "base", "postrider.yaml")))), tmp_path)
    else:
        path = tmp_path / "postrider.yaml"
        path.write_text(yaml.safe_dump(init_settings.install_all(program("postrider"), str(tmp_path / "init"))))
    written = yaml.safe_load(path.read_text())
    (tmp_path / "shortest.yaml").write_text(f"hostname: {written['hostname']}\n")
    shortest, other, named = effective(tmp_path / "shortest.yaml"), effective(path), {".".join(p) for p in leaves(written)}
    differing = {".".join(p) for p in shortest.keys() | other.keys() if shortest.get(p) != other.get(p)}
    assert differing and not {p for p in differing - named if FOLLOW.get(p) not in named}
    assert all(shortest[feature, "enabled"] is True for feature in ("suppression", "events", "statistics"))


def test_one_version():
    assert subprocess.run([f"{ROOT}/deploy/version.sh", "--check"], timeout=60).returncode == 0
    assert yaml.safe_load(read(ROOT, "deploy", "helm", "postrider", "Chart.yaml"))["appVersion"] == VERSION
    for name in ("postrider", "postrider-ingress", "postrider-scheduler", "postrider-deliverer", "postrider-node"):
        assert subprocess.run([program(name), "--version"], capture_output=True, text=True, timeout=60).stdout.split()[1] == VERSION


@needs_helm
def test_base_is_fresh(tmp_path):
    r = subprocess.run([f"{KUSTOMIZE}/generate.sh", str(tmp_path)], env={**os.environ, "HELM": HELM}, timeout=60)
    assert r.returncode == 0
    for name in BASES:
        assert read(KUSTOMIZE, name, "postrider.yaml") == read(tmp_path, name, "postrider.yaml"), "run deploy/kustomize/generate.sh"


@needs_helm
@each_helm
@pytest.mark.parametrize("version", ["1.27", "1.31", "1.35"])
@pytest.mark.parametrize("values", [{}, EVERYTHING], ids=["default", "everything"])
def test_renders(values, version, helm_program, tmp_path):
    docs = render(values, "--kube-version", version, "--api-versions", "monitoring.coreos.com/v1", program=helm_program)
    judge(docs)
    check_types(docs)
    check_configuration(configuration(docs), tmp_path)
    kinds = {d["kind"] for d in docs}
    assert {"PodMonitor", "PrometheusRule", "NetworkPolicy"} <= kinds
    assert (values == EVERYTHING) == ({"HorizontalPodAutoscaler", "ScaledObject", "Certificate", "CronJob"} <= kinds)
    with open(f"{ROOT}/deploy/prometheus/postrider.rules.yaml", encoding="utf-8") as f:
        groups = next(d for d in docs if d["kind"] == "PrometheusRule")["spec"]["groups"]
        if values == EVERYTHING:
            assert "mail-postrider-backup" in groups.pop()["rules"][0]["expr"]
        assert groups == yaml.safe_load(f)["groups"], "run docs/tools/generate.sh"


@needs_helm
@pytest.mark.parametrize("path", EXAMPLES, ids=[os.path.basename(p) for p in EXAMPLES])
def test_examples(path, tmp_path):
    with open(path, encoding="utf-8") as f:
        docs = render(yaml.safe_load(f))
    judge(docs)
    check_types(docs)
    check_configuration(configuration(docs), tmp_path)


@needs_helm
def test_examples_in_pairs(tmp_path):
    """The chart itself refuses a file that no pod has. The ways of egress are alternatives."""
    with_settings = [path for path in EXAMPLES if "config" in yaml.safe_load(read(path))]
    assert len(with_settings) == len(EXAMPLES) - 4  # the others size the release, or have only values of the chart
    for first, second in itertools.combinations(with_settings, 2):
        if "/egress-" not in first or "/egress-" not in second:
            docs = render({}, "-f", first, "-f", second)
            judge(docs)
            check_configuration(configuration(docs), tmp_path)


@needs_helm
def test_a_config_map_for_each_file(tmp_path):
    files = {"sources": "# as text\nsources: [{name: out1, ipv4: 192.0.2.1}]\n", "pools": {"pools": [{"name": "default", "sources": ["out1"]}]}}
    values = {"configFiles": files, "config": {"routes": [{"domain": "example.com", "via": "mx", "pool": "default"}]}}
    docs = render(values)
    judge(docs)
    check_types(docs)
    maps = {d["metadata"]["name"]: d["data"] for d in docs if d["kind"] == "ConfigMap"}
    upgrade = next(spec for name, _, spec, _ in pods(docs) if name.endswith("-upgrade"))
    for volume in (v for v in upgrade["volumes"] if v["name"] in ("config", "next")):
        (tmp_path / volume["name"] / "conf.d").mkdir(parents=True)
        main, *others = (source["configMap"] for source in volume["projected"]["sources"])
        for source in others:
            (item,) = source["items"]
            (tmp_path / volume["name"] / item["path"]).write_text(maps[source["name"]][item["key"]])
        check_configuration(maps[main["name"]]["postrider.yaml"], tmp_path / volume["name"])
    before = templates(values)
    assert templates({**values, "configFiles": {**files, "sources": "sources: []"}}) == before
    after = templates({**values, "configFiles": {**files, "sources": "queue: {cache: 64MiB}"}})
    assert {role for role in before if before[role] != after[role]} == {"scheduler"}


@needs_helm
def test_values_of_the_manual(tmp_path):
    """The least for real use, as kubernetes.md prints it."""
    values = yaml.safe_load(re.search(r"```yaml\n(image:.*?)```", read(PAGES["kubernetes.md"]), re.S)[1])
    docs = render(values)
    judge(docs)
    check_configuration(configuration(docs), tmp_path)


@needs_helm
def test_only_the_schedulers_get_the_role_for_backups():
    with open(f"{CHART}/../examples/backup-role.yaml", encoding="utf-8") as f:
        docs = render(yaml.safe_load(f))
    (account,) = [d["metadata"]["name"] for d in docs if "role-arn" in str(d)]
    assert [name.rsplit("-", 1)[1] for name, _, spec, _ in pods(docs) if spec.get("serviceAccountName") == account] == ["scheduler"]
    assert yaml.safe_load(configuration(docs))["backup"]["s3"] == {"region": "eu-central-1"}


@needs_helm
def test_backup_values_of_the_manual(tmp_path):
    values = yaml.safe_load(block("kubernetes.md", "s3://mail-backups"))
    values["backup"].update(restore=True, every="1h")
    docs = render(values)
    judge(docs)
    check_types(docs)
    check_configuration(configuration(docs), tmp_path)
    assert yaml.safe_load(configuration(docs))["backup"] == {
        "to": "s3://mail-backups/postrider", "key_file": "/etc/postrider/keys/recovery.key", "every": "1h", "keep": 7,
        "s3": {"credentials_file": "/etc/postrider/s3/credentials", "region": "eu-central-1"}}
    assert [name.rsplit("-", 1)[1] for name, _, spec, _ in pods(docs) if "backup-storage" in str(spec)] == ["scheduler", "upgrade"]


@needs_helm
@each_helm
def test_lint_and_schema(helm_program):
    assert helm("lint", "--strict", CHART, values=EVERYTHING, program=helm_program).returncode == 0
    for wrong in ({"scheduler": {"replicas": 2}}, {"schedulers": {}}, {"ingress": {"exposure": "all"}},
                  {"config": {"queue": {"lifetim": "3d"}}}, {"config": {"delivery": {"credentials": [{"nexthop": "[relay.example]:587"}]}}}):
        r = helm("template", "mail", CHART, values=wrong, program=helm_program)
        assert r.returncode != 0 and "schema" in r.stderr, wrong
    for role in ("ingress", "deliverer"):
        r = helm("template", "mail", CHART, values={role: {"autoscaling": {"enabled": True, "minReplicas": 3, "maxReplicas": 2}}}, program=helm_program)
        assert r.returncode != 0 and f"{role}.autoscaling: minReplicas is above maxReplicas" in r.stderr, r.stderr
    assert helm("template", "mail", CHART, values={"config": None}, program=helm_program).returncode == 0  # all of it commented out
    known = {"config": {"queue": {"lifetime": "${env:LIFETIME:-3d}"}, "dkim": None, "limits": [{"destination": "*", "rate": "10/min"}]}}
    r = helm("template", "mail", CHART, values=known, program=helm_program)
    assert r.returncode == 0, r.stderr


def test_schema_knows_all_settings():
    made = json.loads(subprocess.run([program("postrider"), "config", "schema"], capture_output=True, text=True, check=True, timeout=60).stdout)
    values = json.loads(read(CHART, "values.schema.json"))
    assert values["properties"]["config"]["properties"] == made["properties"] and values["$defs"] == made["$defs"], "run docs/tools/generate.sh"


def templates(values):
    """The pod templates of each workload: a difference would restart the pods."""
    return {d["metadata"]["name"].rsplit("-", 1)[1]: d["spec"]["template"] for d in render(values) if d["kind"] in ("StatefulSet", "Deployment")}


LIVE = {"queue": {"lifetime": "3d"}, "routes": [{"domain": "example.com", "via": "[192.0.2.9]:25"}], "limits": [{"destination": "*", "connections": 5}],
        "ingress": {"banner": "hello"}}


@needs_helm
@pytest.mark.parametrize("change, restarted", [
    ({"scheduler": {"replicas": 9}}, set()),
    ({"scheduler": {"replicas": 1}}, set()),
    ({"config": LIVE, "ingress": {"ownDomains": ["example.com"], "trustedNetworks": ["192.0.2.0/24"]}, "test": {"enabled": True}}, set()),
    ({"config": {"queue": {"cache": "64MiB"}}}, {"scheduler"}),
    ({"config": {"delivery": {"threads": 3}}}, {"ingress", "deliverer"}),
    ({"config": {"ingress": {"listeners": [{"name": "smtp", "address": "0.0.0.0:2526"}]}}}, set()),
    ({"hostname": "mx.example.net"}, {"scheduler", "ingress", "deliverer"}),
], ids=["grow", "shrink", "live", "queue", "threads", "listener", "hostname"])
def test_who_is_restarted(change, restarted):
    """A change of settings restarts no pods, except for settings that need a restart, and then only the pods that read them."""
    before, after = templates({}), templates(change)
    assert {role for role in before if before[role] != after[role]} == restarted


@needs_helm
def test_rights_and_secrets():
    """No ingress or deliverer can act as another role, or read backups."""
    assert not [d for d in render({"keys": {"existingSecret": "mine"}}) if d["metadata"]["name"].endswith("-keys")]
    docs = render(EVERYTHING)
    role, = (d for d in docs if d["kind"] == "Role" and "helm.sh/hook" not in d["metadata"].get("annotations", {}))
    assert role["rules"] == [{"apiGroups": ["apps"], "resources": ["statefulsets/scale"], "resourceNames": ["mail-postrider-scheduler"], "verbs": ["get"]}]
    volumes = {name.rsplit("-", 1)[1]: {v["name"]: v for v in spec["volumes"]} for name, _, spec, _ in pods(docs)}
    assert sorted(name for name in volumes if "account" in volumes[name]) == ["keys", "scheduler"]
    for name in ("ingress", "deliverer"):
        keys = next(v for v in templates({})[name]["spec"]["volumes"] if v["name"] == "keys")
        items = {item["key"] for source in keys["projected"]["sources"] for item in source["secret"]["items"]}
        assert items == {"no.token", "no.secret", f"{name}.secret"}


@needs_helm
def test_admin_tls_and_master_keys(tmp_path):
    docs = render({**EVERYTHING, "adminTls": {"secretName": "admin"}, "masterKeys": {"secretName": "master"}}, "--api-versions", "monitoring.coreos.com/v1")
    judge(docs)
    check_types(docs)
    check_configuration(configuration(docs), tmp_path)
    assert yaml.safe_load(configuration(docs))["admin"]["tls"]["server_name"] == "mail-postrider-admin.post.svc"
    for name, _, spec, _ in (pod for pod in pods(docs) if "env" in pod[2]["containers"][0]):
        volumes, is_scheduler = {v["name"]: v for v in spec["volumes"]}, name.endswith("scheduler")
        assert ("tls.key" in [item["key"] for item in volumes["admin-tls"]["secret"]["items"]]) == ("master-keys" in volumes) == is_scheduler
        schemes = [probe["httpGet"].get("scheme") for key, probe in spec["containers"][0].items() if key.endswith("Probe")]
        assert schemes == ["HTTPS"] * 3 if is_scheduler else not any(schemes)


@needs_helm
def test_nothing_but_an_operator_takes_schedulers_away():
    spec = {d["kind"]: d.get("spec") for d in render(EVERYTHING) if d["metadata"]["name"] == "mail-postrider-scheduler"}
    assert spec["HorizontalPodAutoscaler"]["behavior"]["scaleDown"] == {"selectPolicy": "Disabled"}
    assert spec["HorizontalPodAutoscaler"]["minReplicas"] == 6 and "replicas" not in spec["StatefulSet"]
    assert (spec["PodDisruptionBudget"]["maxUnavailable"], spec["PodDisruptionBudget"]["unhealthyPodEvictionPolicy"]) == (1, "IfHealthyBudget")


@needs_helm
def test_deliverers_on_the_network_of_nodes():
    """The network policy cannot recognise these deliverers by labels, but still admits them to the schedulers. Old ones end before
    their successors start."""
    docs = render({"deliverer": {"pools": [{"name": "a", "hostNetwork": True}, {"name": "b"}]}})
    rules = next(d for d in docs if d["kind"] == "NetworkPolicy" and d["metadata"]["name"].endswith("scheduler"))["spec"]["ingress"]
    assert {"ports": [{"port": 7101}, {"port": 7102}, {"port": 7105}]} in rules
    surge = {d["metadata"]["name"][-1]: d["spec"]["strategy"]["rollingUpdate"]["maxSurge"] for d in docs if "deliverer" in d["metadata"]["name"]
             and d["kind"] == "Deployment"}
    assert surge == {"a": 0, "b": "25%"}


@needs_helm
def test_a_pool_overrides_with_empty_values():
    docs = render({"deliverer": {"hostNetwork": True, "autoscaling": {"enabled": True}, "tolerations": [{"key": "mail"}], "pools": [
        {"name": "a", "hostNetwork": False, "autoscaling": {"enabled": False}, "replicas": 0, "tolerations": []}, {"name": "b"}]}})
    a, b = (d["spec"] for d in docs if d["kind"] == "Deployment" and "deliverer" in d["metadata"]["name"])
    assert a["replicas"] == 0 and not {"hostNetwork", "tolerations"} & set(a["template"]["spec"])
    assert "replicas" not in b and {"hostNetwork", "tolerations"} <= set(b["template"]["spec"])
    assert [d["metadata"]["name"][-1] for d in docs if d["kind"] == "ScaledObject"] == ["b"]


@needs_helm
def test_deliverers_may_fetch_mta_sts_policies():
    def ports(values):
        policy = next(d for d in render(values) if d["kind"] == "NetworkPolicy" and d["metadata"]["name"].endswith("deliverer"))
        return [p["port"] for p in policy["spec"]["egress"][0]["ports"]]

    sts, few = {"config": {"delivery": {"mta_sts": {"port": 8443}}}}, {"networkPolicy": {"delivererPorts": [25]}}
    assert [ports(values).count(443) for values in ({}, sts, few, {**sts, **few})] == [1, 1, 1, 0]
    assert 8443 in ports(sts)


@needs_helm
def test_exposure():
    """The balancer's PROXY header gives the true client address only if no node replaces it by its own."""
    for exposure, policy in (("cluster", "Cluster"), ("local", "Local"), ("proxy", "Local")):
        docs = render({"ingress": {"exposure": exposure, "proxyNetworks": ["192.0.2.0/24"]}})
        service = next(d for d in docs if d["kind"] == "Service" and d["metadata"]["name"].endswith("-ingress"))
        assert service["spec"]["externalTrafficPolicy"] == policy
    r = helm("template", "mail", CHART, values={"ingress": {"exposure": "proxy"}})
    assert r.returncode != 0 and "ingress.proxyNetworks" in r.stderr


@needs_helm
def test_ingress_services(tmp_path):
    """Any field of a Service can be set, even if the chart does not know it. HTTP messages and unsubscribe links have Services of their own,
    which the policy admits."""
    docs = render({"ingress": {"service": {"spec": {"ipFamilyPolicy": "PreferDualStack"}}}, "secretMounts": {"tokens": "tokens"},
                   "config": {"ingress": {"http": {"address": "[::]:8025", "tokens": "/etc/postrider/tokens/tokens"}},
                              "feedback": {"keys": [{"secret": "what nobody can guess"}], "unsubscribe": {"url": "https://u.example", "address": "[::]:8026"}}}})
    judge(docs)
    check_types(docs)
    check_configuration(configuration(docs), tmp_path)
    services = {d["metadata"]["name"]: d["spec"] for d in docs if d["kind"] == "Service"}
    smtp, http = services["mail-postrider-ingress"], services["mail-postrider-inject"]
    assert smtp["ipFamilyPolicy"] == "PreferDualStack" and [p["port"] for p in smtp["ports"]] == [25]
    assert http.get("type", "ClusterIP") == "ClusterIP" and http["ports"] == [{"name": "http", "port": 80, "targetPort": 8025}]
    policy = next(d for d in docs if d["kind"] == "NetworkPolicy" and d["metadata"]["name"].endswith("-ingress"))
    assert {"port": 8025} in policy["spec"]["ingress"][0]["ports"] and {"port": 8026} in policy["spec"]["ingress"][0]["ports"]
    assert services["mail-postrider-unsubscribe"]["ports"] == [{"name": "http", "port": 80, "targetPort": 8026}]


@needs_helm
def test_both_families():
    """Probes reach the pods also in a cluster that has only IPv6."""
    config = yaml.safe_load(configuration(render(EVERYTHING)))
    addresses = [config["admin"][r] for r in ("scheduler", "ingress", "deliverer")] + [x["address"] for x in config["ingress"]["listeners"]]
    assert len(addresses) == 7 and all(a.removeprefix("${env:POSTRIDER_ADMIN:-").startswith("[::]:") for a in addresses)


@needs_helm
def test_jobs_find_a_node():
    """If only some nodes may run our pods, this must also apply to the Job before an upgrade; otherwise no upgrade would be
    possible."""
    where = {"nodeSelector": {"kubernetes.io/arch": "amd64"}, "tolerations": [{"key": "mail", "operator": "Exists"}]}
    once = {name: spec for name, _, spec, _ in pods(render({"scheduler": where, "backup": {"enabled": True}})) if spec.get("restartPolicy") == "Never"}
    assert len(once) == 6 and all(where.items() <= spec.items() for spec in once.values())


@needs_helm
def test_what_helm_and_kubectl_show():
    """Helm prints nothing of the init containers of a hook that failed; kubectl complains of a pod that does not say which container is meant."""
    assert [spec.get("initContainers") for name, _, spec, _ in pods(render()) if name.endswith("-upgrade")] == [None]
    for pod in templates({}).values():
        assert pod["metadata"]["annotations"]["kubectl.kubernetes.io/default-container"] == pod["spec"]["containers"][0]["name"]


@needs_helm
def test_pod_spec_on_top():
    more = {"priorityClassName": "mail", "tolerations": [{"operator": "Exists"}], "containers": [{"name": "beside", "image": "other:1"}]}
    spec = templates({"ingress": {"podSpec": more}})["ingress"]["spec"]
    assert spec["priorityClassName"] == "mail" and spec["tolerations"] == more["tolerations"] and spec["volumes"]
    assert [c["name"] for c in spec["containers"]] == ["ingress", "beside"]


@pytest.fixture
def release(tmp_path):
    r = Release(tmp_path, VALUES)
    yield r
    r.kill()


VALUES = {"scheduler": {"replicas": 1, "shards": 2}, "hostname": "mx.test.example", "test": {"enabled": True}}


@needs_helm
def test_configuration_and_keys_work(release):
    """One pod of each role as processes here: the chart's configuration, and the Secret laid out as the pod specs
    say. A message is accepted and delivered over the bus that the keys secure."""
    first = release.SCHEDULERS[0]
    release.start_sink()
    release.start(first)
    release.wait_ready()
    assert "no ingress pod is connected" in release.postrider("doctor", "--dns", "127.0.0.1:1").stdout
    release.start("ingress", "deliverer")
    release.wait_ready()
    with pytest.raises(ApiError, match="401"):
        Admin(release.admin(first).address).get("/api/v1/status")
    status = release.postrider("cluster", "status")
    assert status.returncode == 0, status.stdout + status.stderr
    release.send()
    assert "good     listener" in release.postrider("doctor", "--dns", "127.0.0.1:1").stdout
    rehearsal = ("doctor", "--dns", "127.0.0.1:1", "--to", "ann@dest.example")
    assert f"exec deploy/{release.FULL}-deliverer -- postrider doctor" in release.postrider(*rehearsal).stderr
    assert release.postrider(*rehearsal, "-o", "name", pod="deliverer").stdout.split()[0] == "delivery"
    # `helm test`, with a mail to the sink and without.
    assert release.helm_test() == (0, ANY)
    release.apply({**VALUES, "test": {"enabled": False}})
    assert release.helm_test() == (0, ANY)
    # What is wrong is said before it is anywhere.
    code, said = release.check_upgrade({**VALUES, "config": {"routes": [{"domain": "example.com", "via": "mx", "pool": "newz"}]}})
    assert code == 1 and "newz" in said, said

    # `kubectl scale`: schedulers that are not among the founders join.
    release.apply(VALUES)
    release.set.replicas, names = 6, [release.SCHEDULERS[n] for n in (0, 1, 5)]
    release.start(*names[1:])
    wait_until(lambda: release.is_whole(names), 90, release.logs)
    for shard in "01":
        assert release.postrider("shard", "move", shard, names[2]).returncode == 0, release.logs()
    release.send()
    release.stop()


@needs_helm
@pytest.mark.deadline(400)
def test_three_five_three(release):
    """Schedulers come and go with the size of the StatefulSet alone."""
    old, new = release.SCHEDULERS[:3], release.SCHEDULERS[3:5]
    three = {**VALUES, "scheduler": {"replicas": 3, "shards": 2}, "backup": {"enabled": True}}
    release.apply(three)
    release.start_sink()
    release.start(*old, "ingress", "deliverer")
    release.wait_ready()
    release.send()

    release.set.replicas = 5
    release.start(*new)
    wait_until(lambda: any("shard_added" in p.log.text() for p in release.pods.values()) and release.is_whole(old + new), 120, release.logs)
    release.wait_ready()
    assert release.check_upgrade(three) == (0, ANY)
    wait_until(lambda: release.run_once("backup")[0] == 0, 60, "a backup", poll=1)

    # A pod that is merely restarted stays a member. While it is down, Kubernetes knows that it is missing.
    assert release.pods[new[1]].stop() == 0 and "scaling_down" not in release.pods[new[1]].log.text()
    # Not so once it is scaled away: then at least two others must say that they are needed.
    release.set.replicas = 4
    wait_until(lambda: sum(release.admin(n).status_of("/readyz") == 503 for n in old + new[:1]) >= 2, 60, release.logs)
    release.set.replicas = 5
    release.start(new[1])
    release.wait_ready()

    # Too few: the third one cannot go, and works on until it is wanted again.
    release.set.replicas = 2
    for name in (old[2], *new):
        release.pods[name].signal(signal.SIGTERM)
    for name in new:
        pod = release.pods.pop(name)
        wait_until(lambda: not pod.running(), 180, pod.log.tail)
        assert pod.stop() == 0, pod.log.tail()
    assert release.pods[old[2]].running() and "fewer schedulers than queue.copies" in release.pods[old[2]].log.text()
    wait_until(lambda: release.is_whole(old), 60, release.logs)
    release.set.replicas = 3
    wait_until(lambda: not release.pods[old[2]].running(), 60, release.logs)
    release.start(old[2])
    release.wait_ready()
    release.send(5)
    release.stop()


@needs_helm
def test_back_from_a_backup(release):
    """All volumes except the backups' are lost: the next scheduler starts from the newest backup, but never overwrites an existing
    queue."""
    first, values = release.SCHEDULERS[0], {**release.values, "backup": {"enabled": True}}
    release.apply(values)
    release.start(first, "ingress")
    release.wait_ready()
    with Smtp(("127.0.0.1", release.ports[2525])) as c:
        c.message("s@src.example", "test@helm-test.invalid", mail())
    assert release.run_once("backup") == (0, ANY)
    release.stop()
    release.apply({**values, "backup": {"enabled": True, "restore": True}})
    code, said = release.prepare(first)
    assert code == 0 and "nothing to restore" in said, said
    shutil.rmtree(f"{release.dir}/{first}/data")
    assert release.prepare(first) == (0, ANY)
    release.start_sink()
    release.start(first, "deliverer")
    release.wait_ready(first, "deliverer")
    release.admin(first).post("/api/v2/suspensions", {"action": "resume", "destination": "*"})
    wait_until(lambda: release.admin(first).metrics().sum("postrider_queue_dequeued_total", reason="delivered") == 1, 60, release.logs)
