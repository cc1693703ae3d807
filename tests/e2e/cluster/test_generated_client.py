"""Clients generated from the OpenAPI documents work through a round-robin HAProxy. It all runs in a network
namespace."""

import json
import shutil
import subprocess
from contextlib import ExitStack, closing
from pathlib import Path

import pytest

from harness import netns
from harness.admin import Admin
from harness.box import ROOT
from harness.cluster import Cluster
from harness.customers import publish
from harness.egress import Program
from harness.ports import free_port

GENERATOR = Path(ROOT, "build/tools/javascript/node_modules/.bin/swagger-typescript-api")
TOKEN = "the-token-of-an-operator"


def balancer(cluster):
    port = free_port()
    lines = [
        "global",
        "maxconn 100",
        "listen admin",
        "mode http",
        "timeout connect 20s",
        "timeout client 60s",
        "timeout server 60s",
        f"bind 127.0.0.1:{port}",
        "balance roundrobin",
        *(f"server {n['name']} {n['admin']}" for n in cluster.listed),
        "",
    ]
    return Program(["haproxy", "-db", "-f", "haproxy.cfg"], ("127.0.0.1", port), [("haproxy.cfg", "\n".join(lines))])


@pytest.mark.deadline(600)
@pytest.mark.skipif(not GENERATOR.exists(), reason="tests/lint/javascript.sh installs the generator")
def test_adds_a_customer_sends_lists_and_cancels(tmp_path):
    if reason := netns.why_not():
        pytest.skip(reason)
    with ExitStack() as stack:
        stack.enter_context(closing(netns.Network([])))
        inject = f"127.0.0.1:{free_port()}"
        tokens = [{"name": "operator", "role": "admin", "token": TOKEN}]
        config = {"queue": {"shards": 3}, "admin": {"tokens": tokens}, "ingress": {"http": {"address": inject}}}
        cluster = stack.enter_context(closing(Cluster("generated_client", config))).start()
        admin = f"127.0.0.1:{stack.enter_context(closing(balancer(cluster))).address[1]}"
        assert {Admin(admin, token=TOKEN).get("/api/v1/cluster")["node"] for _ in range(3)} == set(cluster.nodes)

        (tmp_path / "package.json").write_text('{"type": "module"}')
        for name, url in (
            ("admin", f"http://{admin}/api/v2/openapi.json"),
            ("inject", f"http://{inject}/api/v1/openapi.json"),
        ):
            subprocess.run([GENERATOR, "--js", "-p", url, "-o", tmp_path, "-n", f"{name}.ts"], cwd=tmp_path, check=True)
        script = shutil.copy(Path(__file__).with_name("generated_client.mjs"), tmp_path)
        key = subprocess.run(
            ["openssl", "genpkey", "-algorithm", "ed25519"], capture_output=True, text=True, check=True
        ).stdout
        argv = ["node", script, f"http://{admin}", f"http://{inject}", TOKEN, key]
        with subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as application:
            publish(cluster.dns, json.loads(application.stdout.readline()))
            application.communicate("published\n")
        assert application.returncode == 0
        assert [m["campaign"] for m in cluster.messages()] == ["other"] * 6
