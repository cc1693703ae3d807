"""Alert rules by promtool's unit tests, and the Grafana dashboard against a real Prometheus that scrapes a cluster of three nodes."""
import json
import os
import re
import subprocess
import urllib.parse
import urllib.request

import pytest
import yaml

from harness.box import ROOT
from harness.cluster import Cluster
from harness.ports import free_port
from harness.smtp import mail
from harness.wait import wait_until

DEPLOY = os.path.join(ROOT, "deploy")
RULES = f"{DEPLOY}/prometheus/postrider.rules.yaml"
TESTS = f"{DEPLOY}/prometheus/postrider.test.yaml"
PORTS = {role: free_port() for role in ("ingress", "deliverer")}
CONFIG = {"admin": {role: f"127.0.0.1:{p}" for role, p in PORTS.items()}, "queue": {"retry": ["1s"], "retry_jitter": "0%", "shards": 3},
          "providers": [{"name": "big", "domains": ["dest.example"]}], "statistics": {"enabled": True},
          "reputation": {"interval": "1s", "public_tenant_metrics": True},
          "sources": [{"name": "out1", "ipv4": "127.0.8.1"}], "pools": [{"name": "default", "sources": ["out1"]}]}


def rules():
    with open(RULES, encoding="utf-8") as f:
        return [r for g in yaml.safe_load(f)["groups"] for r in g["rules"]]


def test_alerts():
    r = subprocess.run(["promtool", "test", "rules", TESTS], capture_output=True, text=True, timeout=280)
    assert r.returncode == 0, r.stdout + r.stderr


def test_each_alert_has_test_and_runbook():
    with open(TESTS, encoding="utf-8") as f:
        tested = {t["name"] for t in yaml.safe_load(f)["tests"]}
    assert tested == {r["alert"] for r in rules()}
    with open(f"{DEPLOY}/../docs/runbooks.md", encoding="utf-8") as f:
        headings = re.findall(r"^## (.*)$", f.read(), re.M)
    anchors = {re.sub(r"[^a-z0-9 -]", "", h.lower()).replace(" ", "-") for h in headings}
    for r in rules():
        assert r["annotations"]["runbook_url"].split("#")[1] in anchors, r["alert"]


@pytest.fixture(scope="module")
def cluster():
    c = Cluster("monitoring", CONFIG)
    yield c.start()
    c.close()


@pytest.fixture(scope="module")
def prometheus(cluster):
    web = free_port()
    targets = {**{role: [f"127.0.0.1:{p}"] for role, p in PORTS.items()}, "scheduler": [p.node["admin"] for p in cluster.nodes.values()]}
    config = {"global": {"scrape_interval": "1s", "scrape_timeout": "1s"}, "rule_files": [RULES], "scrape_configs": [
        {"job_name": "postrider-" + role, "static_configs": [{"targets": t}]} for role, t in targets.items()]}
    with open(f"{cluster.dir}/prometheus.yml", "w", encoding="utf-8") as f:
        yaml.safe_dump(config, f)
    with open(f"{cluster.dir}/prometheus.out", "wb") as out:
        p = subprocess.Popen(["prometheus", f"--config.file={cluster.dir}/prometheus.yml", f"--storage.tsdb.path={cluster.dir}/tsdb",
                              f"--web.listen-address=127.0.0.1:{web}"], stdout=out, stderr=out)

    def query(expr):
        url = f"http://127.0.0.1:{web}/api/v1/query?" + urllib.parse.urlencode({"query": expr})
        with urllib.request.urlopen(url, timeout=10) as r:
            return json.load(r)["data"]["result"]

    yield query
    p.terminate()
    p.wait(30)


def expressions():
    with open(f"{DEPLOY}/grafana/postrider.json", encoding="utf-8") as f:
        for panel in json.load(f)["panels"]:
            for t in panel.get("targets", []):
                yield panel["title"], t["expr"].replace("$cluster", ".*").replace("$namespace", ".*").replace("$provider", ".*").replace("$__rate_interval", "1m")


def test_dashboard_answers(cluster, prometheus):
    """Under load: something is delivered, put off, bounced and refused all the time."""
    cluster.dns.zone("null.example MX 0 .")
    open_ = dict.fromkeys(expressions())
    assert len(open_) > 30

    def load_and_ask():
        with cluster.smtp() as c:
            for rcpt in ("a@dest.example", "b@null.example", "c@nowhere.example"):
                c.message("s@src.example", rcpt, mail())
        with cluster.smtp(source="127.0.0.9") as c:
            c.expect("MAIL FROM:<s@far.example>", 250)
            assert c.cmd("RCPT TO:<x@victim.example>") == 550
        for title, expr in list(open_):
            if prometheus(expr):
                del open_[title, expr]
        return not open_

    wait_until(load_and_ask, 90, lambda: f"an answer to {list(open_)}")
    assert len(prometheus('up{job="postrider-scheduler"} == 1')) == 3
    assert prometheus('sum by (provider) (postrider_deliveries_total{provider="big",result="delivered"}) > 0')


def test_a_sum_over_nodes_counts_once(cluster, prometheus):
    cluster.submit([f"once{i}@dest.example" for i in range(7)], mail(extra="X-Tenant: shop\r\n"))

    def total(series):
        return [int(r["value"][1]) for r in prometheus(f"sum({series})")]

    wait_until(lambda: total('postrider_tenant_recent_attempts{tenant="shop"}') == [7], 60)
    wait_until(lambda: total('postrider_source_recent_attempts{provider="big",source="out1"}') == [len(cluster.sink.all("a@dest.example")) + 7], 60)


def test_dashboard_variables(prometheus):
    with open(f"{DEPLOY}/grafana/postrider.json", encoding="utf-8") as f:
        names = re.findall(r"label_values\((\w+),", f.read())
    wait_until(lambda: names and all(map(prometheus, names)), 60)
