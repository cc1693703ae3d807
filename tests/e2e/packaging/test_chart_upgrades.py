"""Values written for an earlier chart keep working, with Helm and with tools that only render the chart."""

import json
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest

from harness.box import VERSION
from harness.chart import HELMS, notes, render

pytestmark = pytest.mark.skipif(not HELMS, reason="no helm: tests/chart/tools.sh build/tools")
SECRETS, SETS = "/api/v1/namespaces/post/secrets", "/apis/apps/v1/namespaces/post/statefulsets"
OLD_IMAGE = {"image": {"tag": "0.3.0"}}
AUTOSCALED = {"autoscaling": {"enabled": True}}
JOINED = {"metadata": {"annotations": {"meta.helm.sh/release-name": "mail"}}, "data": {"admin.token": "eA=="}}
LISTED = {"data": {"allowed": "eA=="}}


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
            SECRETS: {"apiVersion": "v1", "kind": "SecretList", "items": []},
            f"{SECRETS}/mail-postrider-keys": secret and {"apiVersion": "v1", "kind": "Secret", **secret},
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


def test_an_image_of_0_3_0_gets_settings_and_a_secret_without_a_job(in_cluster):
    def look(docs):
        (config,) = find(docs, "ConfigMap", "")["data"].values()
        assert ":+" not in config and not find(docs, "Job", "-keys")
        return "joined" if "founders:" in config else "listed", (find(docs, "Secret", "-keys") or {}).get("data")

    assert look(render(OLD_IMAGE)) == look(in_cluster(OLD_IMAGE, LISTED)) == ("listed", None)
    assert look(in_cluster(OLD_IMAGE, JOINED)) == ("joined", JOINED["data"])
    layout, made = look(in_cluster(OLD_IMAGE))
    assert layout == "joined" and len(set(made.values())) == 5
    # Random values would replace those of a Secret that Helm cannot see.
    assert look(render({**OLD_IMAGE, "keys": {"joinSecrets": True}})) == ("joined", None)


def anti_affinity(docs):
    rules = schedulers(docs)["template"]["spec"].get("affinity", {}).get("podAntiAffinity", {})
    return " ".join(rule.partition("During")[0] for rule in rules)


def test_no_upgrade_makes_schedulers_wait_for_more_nodes(in_cluster):
    five = {"scheduler": {"replicas": 5}}
    for scheduler in ({}, five["scheduler"], AUTOSCALED):
        assert anti_affinity(render({"scheduler": scheduler})) == "preferred"
    assert anti_affinity(render({**five, "config": {"written_for": "0.5.0"}})) == "preferred"
    assert not anti_affinity(in_cluster({}, LISTED))
    assert not anti_affinity(render({"keys": {"joinSecrets": False}}))
    for value in ("onePerNode", "spreadNodes"):
        assert not anti_affinity(in_cluster({"scheduler": {value: False}}, JOINED))


def test_schedulers_keep_their_own_nodes(in_cluster):
    five = {"scheduler": {"replicas": 5}}
    assert anti_affinity(in_cluster(five, JOINED)) == "required"
    for values in (
        {**five, "config": {"written_for": "0.4.0"}},
        {**five, "keys": {"joinSecrets": True}},
        {"scheduler": {"replicas": 5, "onePerNode": True}},
    ):
        assert anti_affinity(render(values)) == "required", values


def test_a_new_release_has_own_nodes_and_leaves_replicas_to_the_autoscaler(in_cluster):
    values, current = {"scheduler": AUTOSCALED}, {"written_for": VERSION}
    for docs in (
        in_cluster(values),
        in_cluster({**values, "keys": {"existingSecret": "comes-later"}}),
        render({**values, "config": current}),
        render({**values, "configFiles": {"main": current}}),
    ):
        assert anti_affinity(docs) == "required" and "replicas" not in schedulers(docs)


def test_the_notes_advise_the_current_defaults(tmp_path):
    for release in ("0.4.0", "0.5.0", VERSION):
        said = notes({"config": {"written_for": release}}, tmp_path)
        assert (f"written_for: {VERSION}" in said) == (release != VERSION)
        assert ("statistics are off" in said) == (release == "0.4.0")


@pytest.mark.parametrize(
    "omit, written_for, rendered",
    [
        (None, "0.3.0", 3),
        (None, None, 3),
        (None, "0.4.0", None),
        (None, "0.5.0", 3),
        (None, VERSION, None),
        (False, "0.4.0", 3),
        (True, None, None),
    ],
)
def test_no_upgrade_takes_autoscaled_schedulers_away(in_cluster, omit, written_for, rendered):
    values = {"scheduler": {"autoscaling": {"enabled": True, "omitReplicas": omit}}}
    if written_for:
        values["config"] = {"written_for": written_for}
    grown = {"spec": {"replicas": 7}}
    omitted = {**grown, "metadata": {"annotations": {"postrider/replicas": "autoscaler"}}}
    assert schedulers(render(values)).get("replicas") == rendered
    assert schedulers(in_cluster(values, JOINED, grown))["replicas"] == 7
    assert schedulers(in_cluster(values, JOINED, omitted)).get("replicas") == (7 if omit is False else None)
