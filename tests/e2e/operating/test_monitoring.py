"""Alert rules by promtool's unit tests, and the Grafana dashboard against a real Prometheus that scrapes a cluster of three nodes."""
import contextlib
import os
import re
import subprocess

import pytest
import yaml

from harness import tls
from harness.admin import TOKENS
from harness.backups import in_directory
from harness.box import ROOT
from harness.cli import Cli
from harness.clock import machine_time
from harness.cluster import Cluster
from harness.grafana import PANELS, Grafana
from harness.ports import free_port
from harness.receivers import Webhook
from harness.smtp import mail
from harness.wait import holds, wait_until

pytestmark = [pytest.mark.machine_time, pytest.mark.deadline(300)]
DEPLOY = os.path.join(ROOT, "deploy")
RULES = f"{DEPLOY}/prometheus/postrider.rules.yaml"
TESTS = f"{DEPLOY}/prometheus/postrider.test.yaml"
PORTS = {role: free_port() for role in ("ingress", "deliverer")}
CONFIG = {"admin": {role: f"127.0.0.1:{p}" for role, p in PORTS.items()}, "queue": {"shards": 3},
          "providers": [{"name": "big", "domains": ["dest.example"]}], "customers": {"webhooks": {"allowed_networks": ["127.0.0.1/32"]}},
          "reputation": {"interval": "1s", "public_tenant_metrics": True},
          "sources": [{"name": "out1", "ipv4": "127.0.8.1", "deliverers": ["mx.test.example"]}], "pools": [{"name": "default", "sources": ["out1"]}]}


def rules():
    with open(RULES, encoding="utf-8") as f:
        return [r for g in yaml.safe_load(f)["groups"] for r in g["rules"]]


def test_alerts():
    r = subprocess.run(["promtool", "test", "rules", TESTS], capture_output=True, text=True, timeout=280)
    assert r.returncode == 0, r.stdout + r.stderr


def test_each_alert_has_test_and_runbook():
    alerts = [r for r in rules() if "alert" in r]
    with open(TESTS, encoding="utf-8") as f:
        tested = {t["name"] for t in yaml.safe_load(f)["tests"]}
    assert tested == {r["alert"] for r in alerts}
    with open(f"{DEPLOY}/../docs/runbooks.md", encoding="utf-8") as f:
        headings = re.findall(r"^## (.*)$", f.read(), re.M)
    anchors = {re.sub(r"[^a-z0-9 -]", "", h.lower()).replace(" ", "-") for h in headings}
    for r in alerts:
        assert r["annotations"]["runbook_url"].split("#")[1] in anchors, r["alert"]


@pytest.fixture(scope="module")
def cluster():
    c = Cluster("monitoring", CONFIG)
    certificate, key = tls.make(c.dir, "mx.test.example")
    listener = {"name": "main", "address": f"127.0.0.1:{c.listen_port}", "tls": {"certificate": certificate, "key": key}}
    yield c.start(config={"backup": in_directory(c.dir), "admin": {"tokens": [{**TOKENS[0], "content": True}]}, "ingress": {"listeners": [listener]}})
    c.close()


@pytest.fixture
def hook():
    with contextlib.closing(Webhook()) as h:
        yield h


@pytest.fixture(scope="module")
def grafana(cluster):
    web = free_port()
    targets = {**{role: [f"127.0.0.1:{p}"] for role, p in PORTS.items()}, "scheduler": [p.node["admin"] for p in cluster.nodes.values()]}
    config = {"global": {"scrape_interval": "1s", "scrape_timeout": "1s", "evaluation_interval": "10s"}, "rule_files": [RULES], "scrape_configs": [
        {"job_name": "postrider-" + role, "static_configs": [{"targets": t}]} for role, t in targets.items()]}
    with open(f"{cluster.dir}/prometheus.yml", "w", encoding="utf-8") as f:
        yaml.safe_dump(config, f)
    with open(f"{cluster.dir}/prometheus.out", "wb") as out:
        p = subprocess.Popen(["prometheus", f"--config.file={cluster.dir}/prometheus.yml", f"--storage.tsdb.path={cluster.dir}/tsdb",
                              f"--web.listen-address=127.0.0.1:{web}"], stdout=out, stderr=out)

    grafana = Grafana(web)
    wait_until(lambda: len(grafana.query("up == 1")) == 5, 60)
    yield grafana
    p.terminate()
    p.wait(30)


def test_the_dashboard_agrees_with_the_receiver(cluster, grafana, hook):
    """Login codes of which a quarter is deferred, and a newsletter with dead addresses."""
    cli, sink = Cli(cluster), cluster.sink
    cluster.dns.mx("busy.example", (10, "mx.busy.example", cluster.new_sink(host=cluster.host(), rules={"rcpt": "451 4.2.1 Later"}).host))
    sink.rules["rcpt"] = lambda _, to: "550 5.1.1 No such user" if to.startswith("gone") else None
    wait_until(lambda: grafana.shown("Health") == ("good", "green"))
    assert grafana.values("Problems") == {"none": 0} and grafana.shown("Bounced") == ("no mail", "text")
    cli.ok("tenant", "add", "news", "--domain", "news.example")
    for r in cli.json("domain", "show", "news.example")["records"]:
        if r["purpose"] == "dkim":
            cluster.dns.zone(f'{r["name"]} TXT "{r["value"][:250]}" "{r["value"][250:]}"')
    cli.ok("domain", "verify", "news.example")
    cli.ok("webhook", "add", "news/all", f"url={hook.url}")
    grafana.start = machine_time()
    wait_until(lambda: grafana.seconds() > 5)  # a counter must be seen before it rises
    for count, address, kind, tenant in ((30, "code@dest", "transactional", "app"), (10, "code@busy", "transactional", "app"),
                                         (20, "reader@dest", "bulk", "news"), (6, "gone@dest", "bulk", "news")):
        content = mail(sender=f"s@{tenant}.example", extra=f"X-Class: {kind}\r\nX-Tenant: {tenant}\r\n")
        for i in range(count):  # nothing is returned to an empty sender
            cluster.submit(address.replace("@", f"{i}@") + ".example", content, sender="" if kind == "bulk" else "s@src.example")
    cli.ok("backup", "now")
    wait_until(lambda: grafana.seconds() > 45, 60)

    def received(word):
        return sum(t.rcpts[0].startswith(word) for t in sink.all())

    def counts(title):
        """Prometheus extrapolates a rate by up to one scrape at each end."""
        seconds = grafana.seconds()
        return pytest.approx({name: rate * seconds for name, rate in grafana.values(title, seconds).items() if rate}, rel=0.08)

    @holds
    def panels_agree():
        codes, letters, seconds = received("code"), received("reader"), grafana.seconds()
        deferred = sum(command.startswith("RCPT") for s in cluster.sinks[-1].sessions for command in s.commands)
        assert (codes, letters) == (30, 20) and not grafana.empty_panels()
        assert counts("Delivered by class") == {"transactional": codes, "bulk": letters}
        assert counts("Recipients by result") == {"delivered": codes + letters, "deferred": deferred, "bounced": 6}
        assert counts("Delivered by provider") == {"big": codes + letters}
        assert counts("Accepted") == {"": 66} and counts("Left the queue") == {"": 56}
        assert counts("Requests of applications") == {"accepted": 66}
        assert counts("Requests to tenants' webhooks") == {"confirmed": len(hook.posts)}
        assert grafana.values("Largest tenants: delivered, 15 minutes") == {"app": codes, "news": letters, "(other)": 0}
        assert grafana.values("Largest tenants: deferred or bounced, 15 minutes") == {"app": deferred, "news": 6, "(other)": 0}
        assert grafana.shown("Transactional mail on time", seconds) == (pytest.approx(codes / 40, abs=0.02), None)
        assert grafana.shown("Error budget burn rate") == (pytest.approx(25, abs=2), "red")
        assert grafana.shown("Late transactional mail that waits") == (10, "orange")
        assert grafana.shown("Bounced") == (pytest.approx(6 / (56 + deferred), abs=0.01), "red")
        assert grafana.shown("In the queue") == (10, None) and grafana.shown("Oldest due mail")[0] > 10
        assert grafana.shown("Health") == ("degraded", "red") and "mail_late" in grafana.values("Problems")
        assert grafana.shown("Backups") == ("good", "green") and 0 < grafana.shown("Age of the last backup")[0] < seconds
        assert grafana.shown("Certificates expire in")[1] == "green"
        assert float(grafana.query('postrider:on_time:ratio_rate5m{class="transactional"}')[0]["value"][1]) == pytest.approx(codes / 40, abs=0.02)


def test_no_colour_without_a_meaning():
    """Grafana's default is green below 80, whatever the unit."""
    for panel in PANELS:
        assert panel["type"] != "stat" or ("thresholds" in panel["fieldConfig"]["defaults"]) != (panel["options"]["colorMode"] == "none"), panel["title"]


def test_no_rule_mixes_clusters():
    for r in rules():
        for labels in re.findall(r"\b(?:by|on) \(([^)]*)\)", r["expr"]):
            assert labels.startswith("cluster, namespace"), r
        assert not re.search(r"\b(sum|min|max|count|quantile) ?\(", r["expr"]), r


def test_a_sum_over_nodes_counts_once(cluster, grafana):
    cluster.submit([f"once{i}@dest.example" for i in range(7)], mail(extra="X-Tenant: shop\r\n"))

    def total(series):
        return [int(r["value"][1]) for r in grafana.query(f"sum({series})")]

    wait_until(lambda: total('postrider_tenant_recent_attempts{tenant="shop"}') == [7], 60)
    wait_until(lambda: total('postrider_source_recent_attempts{provider="big",source="out1",result="delivered"}') == [sum(len(t.rcpts) for t in cluster.sink.all())], 60)


def test_dashboard_variables(grafana):
    with open(f"{DEPLOY}/grafana/postrider.json", encoding="utf-8") as f:
        names = re.findall(r"label_values\((\w+),", f.read())
    wait_until(lambda: names and all(map(grafana.query, names)), 60)
