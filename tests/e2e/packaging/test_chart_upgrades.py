"""`helm upgrade` and `helm rollback`, also with tools that only render the chart."""

import contextlib
import json
import subprocess
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest
import yaml

from harness.box import BIN
from harness.chart import CHART, HELMS, Release, render
from harness.previous import OLD, old_version
from harness.released import unpack_sources
from harness.wait import wait_until

pytestmark = pytest.mark.skipif(not HELMS, reason="no helm: tests/chart/tools.sh build/tools")
SETS = "/apis/apps/v1/namespaces/post/statefulsets"
AUTOSCALED = {"autoscaling": {"enabled": True}}
JOIN_SECRETS = {"data": {"admin.token": "eA=="}}
BUS_KEYS = {"data": {"allowed": "eA=="}}


class Api(BaseHTTPRequestHandler):
    def do_GET(self):
        page = self.server.pages.get(self.path.partition("?")[0])
        self.send_response(200 if page else 404)
        self.send_header("Content-Type", "application/json")
        self.end_headers()
        self.wfile.write(json.dumps(page or {}).encode())

    def log_message(self, *args):
        pass


@pytest.fixture
def in_cluster(tmp_path):
    """Renders with an API server that answers Helm's `lookup`: an upgrade if it has objects, otherwise an install."""
    server = ThreadingHTTPServer(("127.0.0.1", 0), Api)
    threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
    config = tmp_path / "kubeconfig"
    config.write_text(
        f"clusters: [{{name: c, cluster: {{server: 'http://127.0.0.1:{server.server_port}'}}}}]\n"
        "contexts: [{name: c, context: {cluster: c}}]\ncurrent-context: c\n"
    )

    def run(values, secret=None, stateful_set=None):
        server.pages = {
            "/api/v1": {"resources": [{"name": "secrets", "kind": "Secret", "namespaced": True}]},
            "/apis/apps/v1": {"resources": [{"name": "statefulsets", "kind": "StatefulSet", "namespaced": True}]},
            "/api/v1/namespaces/post/secrets/mail-postrider-keys": secret
            and {"apiVersion": "v1", "kind": "Secret", **secret},
            f"{SETS}/mail-postrider-scheduler": stateful_set
            and {"apiVersion": "apps/v1", "kind": "StatefulSet", **stateful_set},
        }
        upgrade = ["--is-upgrade"] if secret or stateful_set else []
        return render(values, "--dry-run=server", f"--kubeconfig={config}", *upgrade)

    yield run
    server.shutdown()
    server.server_close()


def find(docs, kind, suffix):
    return next((d for d in docs if (d["kind"], d["metadata"]["name"]) == (kind, "mail-postrider" + suffix)), None)


def schedulers(docs):
    return find(docs, "StatefulSet", "-scheduler")["spec"]


@pytest.mark.parametrize("keys", [{}, {"existingSecret": "mail-postrider-keys"}], ids=["the chart's", "own"])
def test_a_secret_with_bus_keys_stops_the_upgrade_and_names_the_step(in_cluster, keys):
    step = "First upgrade with the chart and image of 0.6.0 and keys.joinSecrets: true"
    with pytest.raises(AssertionError, match=step):
        in_cluster({"keys": keys}, BUS_KEYS)
    with pytest.raises(AssertionError, match=step):
        render({"keys": {**keys, "joinSecrets": False}})
    docs = in_cluster({"keys": {**keys, "joinSecrets": True}}, BUS_KEYS)
    assert docs == in_cluster({"keys": keys}, JOIN_SECRETS) and not find(docs, "Secret", "-keys")


@pytest.mark.parametrize(
    "scheduler, has_own_node",
    [
        ({}, True),
        ({"replicas": 5}, True),
        (AUTOSCALED, True),
        ({"onePerNode": False}, False),
        ({"spreadNodes": False}, False),
        ({"spreadNodes": False, "onePerNode": True}, True),
    ],
)
def test_schedulers_have_their_own_nodes(scheduler, has_own_node):
    pod = schedulers(render({"scheduler": scheduler}))["template"]["spec"]
    rules = pod.get("affinity", {}).get("podAntiAffinity", {})
    assert list(rules) == (["requiredDuringSchedulingIgnoredDuringExecution"] if has_own_node else [])


@pytest.mark.parametrize("omit, rendered", [(None, None), (True, None), (False, 3)])
def test_no_upgrade_takes_autoscaled_schedulers_away(in_cluster, omit, rendered):
    values = {"scheduler": {"autoscaling": {"enabled": True, "omitReplicas": omit}}}
    grown = {"spec": {"replicas": 7}}
    omitted = {**grown, "metadata": {"annotations": {"postrider/replicas": "autoscaler"}}}
    assert schedulers(render(values)).get("replicas") == schedulers(in_cluster(values)).get("replicas") == rendered
    assert schedulers(in_cluster(values, JOIN_SECRETS, grown))["replicas"] == 7
    assert schedulers(in_cluster(values, JOIN_SECRETS, omitted)).get("replicas") == (7 if omit is False else None)


@pytest.mark.skipif(not OLD, reason="POSTRIDER_OLD_BIN names no earlier version")
@pytest.mark.deadline(600)
@pytest.mark.parametrize("secret", ["join secrets", "bus keys", "bus keys, without the step"])
def test_pods_roll_forward_and_back(tmp_path, secret):
    """Old pods read the new ConfigMap before they are replaced, and new ones the old. A tool that only renders the
    chart cannot see a Secret with bus keys, so the upgrade must also work without the changelog's step."""
    unpack_sources(old_version(), tmp_path, "deploy/helm")
    old = f"{tmp_path}/deploy/helm/postrider"
    values = {"scheduler": {"replicas": 3, "shards": 2}, "test": {"enabled": True}}
    values["config"] = {"written_for": old_version()}
    made = None
    if secret != "join secrets":
        made = yaml.safe_load(subprocess.check_output([f"{tmp_path}/deploy/helm/make-keys.sh", "mail"], timeout=60))
    with contextlib.ExitStack() as stack:
        r = Release(tmp_path, values, old, OLD, made)
        stack.callback(r.kill)
        members = r.SCHEDULERS[:3]
        r.start_sink()
        r.start(*members, "ingress", "deliverer")
        r.wait_ready()
        r.send()

        def reloads():
            return [pod.log.text().count("config_reloaded") for pod in r.pods.values()]

        def roll(chart, image, new_values):
            before, r.chart, r.image = reloads(), chart, image
            r.apply(new_values)
            wait_until(lambda: all(now > then for now, then in zip(reloads(), before)), 60, r.logs)
            r.send()
            for name in (members[2], "ingress", "deliverer", members[1], members[0]):
                r.replace(name)
                wait_until(lambda: r.is_whole(members), 60, r.logs)
            r.wait_ready()
            r.send()

        if secret == "bus keys":
            values["keys"] = {"joinSecrets": True}
            roll(old, OLD, values)
        keys = r.secret
        roll(CHART, BIN, {**values, "config": {**values["config"], "queue": {"lifetime": "3d"}}})
        assert r.make_secret()[0] == 0 and r.secret == keys
        if secret != "bus keys, without the step":
            roll(old, OLD, values)
        r.stop()
