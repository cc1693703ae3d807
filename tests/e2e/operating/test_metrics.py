"""Metrics of the three roles: valid text, right values, scraped by a real Prometheus."""
import json
import socket
import subprocess
import urllib.request

import pytest
import yaml
from prometheus_client.openmetrics.parser import text_string_to_metric_families

from harness.admin import TOKEN, TOKENS, Admin, Metrics
from harness.box import ROLES
from harness.ports import free_port
from harness.smtp import mail, stuff
from harness.manual import PAGES
from harness.wait import wait_until

CONFIG = {"queue": {"retry": ["1s"], "retry_jitter": "0%"}, "providers": [{"name": "big", "domains": ["dest.example"]}]}


@pytest.fixture(scope="module")
def used(shared):
    """After some traffic: 12 delivered, 3 bounced, 2 refused at RCPT, 1 deferred."""
    shared.dns.zone("null.example MX 0 .")
    shared.dns.mx("down.example", (10, "m.down.example", "127.0.0.3"))
    with shared.smtp() as c:
        for i in range(12):
            c.message("s@src.example", f"m{i}@dest.example", mail())
        for i in range(3):
            c.message("b@src.example", f"m{i}@null.example", mail())
        c.message("s@src.example", "m@down.example", mail())
    with shared.smtp(source="127.0.0.9") as c:
        c.expect("MAIL FROM:<s@far.example>", 250)
        for _ in range(2):
            assert c.cmd("RCPT TO:<x@victim.example>") == 550
    shared.sink.wait("b@src.example", 3)
    wait_until(lambda: [m["attempts"] > 0 for m in shared.messages()] == [True], 30, "one left, which was deferred")
    return shared


@pytest.mark.parametrize("role", ROLES)
def test_promtool_has_nothing_to_say(used, role):
    text = used.admin(role).metrics().text
    r = subprocess.run(["promtool", "check", "metrics"], input=text, capture_output=True, text=True, timeout=30)
    assert r.returncode == 0 and not r.stderr.strip() and not r.stdout.strip(), r.stdout + r.stderr


@pytest.mark.parametrize("role", ROLES)
def test_names_and_cardinality(used, role):
    m = used.admin(role).metrics()
    ours = {n for n in m.names() if not n.startswith("process_")}
    assert ours and all(n.startswith("postrider_") for n in ours)
    assert len(m.samples) <= 1500
    assert m.sum("postrider_build_info", role=role) == 1
    # Nothing that a peer chose.
    assert "dest.example" not in m.text and "127.0.0" not in m.text


@pytest.mark.parametrize("name, page", [("postrider_bus_refused_total", "cluster.md"), ("postrider_ingress_backpressure", "runbooks.md")])
def test_reasons_are_explained(used, name, page):
    with open(PAGES[page], encoding="utf-8") as f:
        text = f.read()
    reasons = {labels["reason"] for n, labels, _ in used.admin("ingress").metrics().samples if n == name}
    assert reasons and not [r for r in reasons if f"`{r}`" not in text]


EXEMPLARS = {"ingress": "postrider_ingress_commit_duration_seconds", "deliverer": "postrider_delivery_latency_seconds"}


@pytest.mark.parametrize("role", ROLES)
def test_openmetrics(used, role):
    """A strict parser reads the text; durations have a message id as exemplar, which the queue knows."""
    status, body, headers = used.admin(role).request("GET", "/metrics", headers={"Accept": "application/openmetrics-text;version=1.0.0"})
    assert status == 200 and headers["Content-Type"].startswith("application/openmetrics-text; version=1.0.0")
    families = {f.name: f for f in text_string_to_metric_families(body.decode())}
    assert families["process_cpu_seconds"].type == "counter" and families["process_resident_memory_bytes"].samples[0].value > 1e6
    if role in EXEMPLARS:
        ids = [s.exemplar.labels["message_id"] for s in families[EXEMPLARS[role]].samples if s.exemplar]
        assert ids and all(used.api.get(f"/api/v1/messages/{i}/trace") for i in ids)


def test_same_configuration(used):
    """All processes have read the same file."""
    hashes = {labels["hash"] for r in ROLES for n, labels, _ in used.admin(r).metrics().samples if n == "postrider_config_info"}
    assert len(hashes) == 1 and hashes != {"0" * 16}


def test_ingress_figures(used):
    m = used.admin("ingress").metrics()
    assert m.sum("postrider_smtp_messages_accepted_total") == 16
    assert m.sum("postrider_smtp_rejections_total", stage="rcpt") == 2
    assert m.sum("postrider_smtp_connections_total", result="accepted") >= 2
    assert m.sum("postrider_ingress_commit_duration_seconds_count") == 16
    assert m.sum("postrider_smtp_commands_total", command="rcpt", code_class="5") == 2


def test_queue_figures(used):
    m = used.admin("scheduler").metrics()
    assert m.sum("postrider_queue_enqueued_total", origin="smtp") == 16
    assert m.sum("postrider_queue_enqueued_total", origin="dsn") == 3
    wait_until(lambda: used.admin("scheduler").metrics().sum("postrider_queue_dequeued_total", reason="delivered") == 15, 10)
    m = used.admin("scheduler").metrics()
    assert m.sum("postrider_queue_dequeued_total", reason="bounced") == 3
    assert m.sum("postrider_queue_messages") == 1
    age = m.sum("postrider_queue_oldest_message_age_seconds", state="any")
    assert 0 < age < 3600
    wait_until(lambda: used.admin("scheduler").metrics().sum("postrider_queue_oldest_message_age_seconds", state="any") > age, 10)

    def one_young_message():  # each shard counts once a second
        now = used.api.metrics()
        return now.sum("postrider_queue_messages_by_age", age="lt_5m") == now.sum("postrider_queue_messages_by_age") == 1

    wait_until(one_young_message, 10)
    assert m.sum("postrider_raft_fsync_duration_seconds_count") > 0
    assert m.sum("postrider_raft_voters", state="up") == 2 and m.sum("postrider_raft_voters", state="down") == 0
    assert m.sum("postrider_storage_bytes", kind="wal") > 1e6
    assert m.sum("postrider_dsn_generated_total", kind="failure") == 3
    assert m.sum("postrider_raft_has_leader") == 2


def test_delivery_figures(used):
    m = used.admin("deliverer").metrics()
    assert m.sum("postrider_deliveries_total", result="delivered") == 15
    assert m.sum("postrider_deliveries_total", result="bounced") == 3
    assert m.sum("postrider_deliveries_total", result="deferred") >= 1


def test_by_provider(used):
    """The configuration lists the providers; each has all its series from the start, with value 0."""
    m = used.admin("deliverer").metrics()
    assert m.sum("postrider_deliveries_total", provider="big", result="delivered", source_pool="default") == 12
    assert m.sum("postrider_deliveries_total", provider="big", result="bounced") == 0
    assert m.sum("postrider_deliveries_total", provider="other", result="bounced") == 3
    assert m.sum("postrider_delivery_latency_seconds_count", provider="big") == 12
    assert m.sum("postrider_delivery_responses_total", provider="big", code="2.0") == 12
    assert m.sum("postrider_delivery_connects_total", provider="big", result="ok") > 0
    assert m.sum("postrider_delivery_connections_capacity", source_pool="default") > 0
    def waits(provider):
        return used.api.metrics().sum("postrider_queue_messages_by_provider", provider=provider)
    wait_until(lambda: (waits("other"), waits("big")) == (1, 0), 10, "one waits for a host that is down")
    m = used.api.metrics()
    assert m.sum("postrider_queue_bytes") > 0 and m.sum("postrider_queue_bytes", state="held") == 0
    providers = {labels["provider"] for n, labels, _ in m.samples if n == "postrider_scheduler_throttled"}
    assert providers == {"big", "other", "google", "outlook", "microsoft365", "yahoo", "apple", "orange"}


def test_accounting(used):
    """accepted = delivered + bounced + expired + deleted + queued."""
    m = used.admin("scheduler").metrics()
    assert m.sum("postrider_queue_enqueued_total") == m.sum("postrider_queue_dequeued_total") + m.sum("postrider_queue_messages")


@pytest.mark.parametrize("role", ROLES)
def test_probes(used, role):
    a = used.admin(role)
    for path in ("/livez", "/readyz", "/startupz"):
        status, body, _ = a.request("GET", path)
        assert (status, body) == (200, b"ok\n"), path
        lines = a.request("GET", path + "?verbose")[1].decode().splitlines()
        assert lines and all(line.startswith("[+]") for line in lines), lines
    assert a.status_of("/no-such-thing") == 404


def test_by_name(used):
    """Waiting mail by destination names, which /metrics must not contain."""
    def samples(by):
        status, body, headers = used.api.request("GET", f"/metrics/detailed?by={by}&top=5")
        assert status == 200 and headers["Content-Type"].startswith("text/plain")
        return Metrics(body.decode())

    assert samples("destination").sum("postrider_destination_messages", destination="mx:m.down.example") == 1
    assert samples("tenant").sum("postrider_tenant_messages", tenant="default") == 1
    assert samples("source").sum("postrider_source_messages") == 1
    both = samples("tenant&by=destination")  # as Prometheus sends `by: [tenant, destination]`
    assert both.sum("postrider_tenant_messages") == both.sum("postrider_destination_messages") == 1
    for bad in ("", "?by=recipient", "?by=tenant&by=recipient", "?by=tenant&top=0", "?by=tenant&top=201"):
        assert used.api.status_of("/metrics/detailed" + bad) == 400


def test_ingress_goes_slowly(box):
    """After SIGTERM the ingress is no longer ready, but accepts connections for some time; messages that were begun are completed."""
    port = free_port()
    box.start(config={"admin": {"ingress": f"127.0.0.1:{port}"}, "ingress": {"shutdown_delay": "6s"}})
    ingress, probe = box.processes["ingress"], box.admin("ingress")
    with box.smtp() as idle, box.smtp() as busy:
        ingress.popen.terminate()
        wait_until(lambda: probe.status_of("/readyz") == 503, 10, "not ready")
        status, body, _ = probe.request("GET", "/readyz")
        assert status == 503 and json.loads(body)["reason"] == "stopping" and probe.status_of("/livez") == 200
        assert probe.status_of("/readyz?exclude=not-stopping") == probe.status_of("/readyz?exclude=other&exclude=not-stopping") == 200
        said = [probe.request("GET", "/readyz?exclude=not-stopping&exclude=stoping" + more)[1].decode() for more in ("", "&verbose")]
        assert all('there is no check "stoping" to exclude' in text and "not-stopping" in text for text in said), said
        box.submit("late@dest.example")
        busy.expect("MAIL FROM:<s@src.example>", 250)
        busy.expect("RCPT TO:<last@dest.example>", 250)
        busy.expect("DATA", 354)
        assert idle.reply().code == 421

        def refused():
            with socket.socket() as s:
                return s.connect_ex(box.address) != 0

        wait_until(refused, 20, "the listener is closed")
        busy.send(stuff(mail()))
        assert busy.reply().code == 250
    assert ingress.popen.wait(40) == 0
    box.sink.one("late@dest.example")
    box.sink.one("last@dest.example")


def test_real_prometheus(box):
    """Three targets are up, and a counter has the value it must have."""
    ports = {role: free_port() for role in ROLES}
    box.start(config={"admin": {**{role: f"127.0.0.1:{p}" for role, p in ports.items()}, "tokens": TOKENS}})
    api = Admin(f"127.0.0.1:{ports['scheduler']}", token=TOKEN)
    for i in range(7):
        box.submit(f"p{i}@dest.example")
    box.sink.wait(n=7)
    web = free_port()
    # One address is enough: the scheduler knows the others.
    assert [t["labels"]["__meta_postrider_node"] for t in api.get("/api/v1/sd")][0] == api.get("/api/v1/status")["node"]
    config = {"global": {"scrape_interval": "1s", "scrape_timeout": "1s"}, "scrape_configs": [
        {"job_name": "postrider", "http_sd_configs": [{"url": f"http://127.0.0.1:{ports['scheduler']}/api/v1/sd", "refresh_interval": "1s",
                                                       "authorization": {"type": "Bearer", "credentials": TOKEN}}],
         "relabel_configs": [{"source_labels": ["__meta_postrider_role"], "target_label": "job"}]}]}
    path = f"{box.dir}/prometheus.yml"
    with open(path, "w", encoding="utf-8") as f:
        yaml.safe_dump(config, f)
    with open(f"{box.dir}/prometheus.out", "wb") as out:
        p = subprocess.Popen(["prometheus", f"--config.file={path}", f"--storage.tsdb.path={box.dir}/tsdb",
                              f"--web.listen-address=127.0.0.1:{web}"], stdout=out, stderr=out)
    try:
        def query(q):
            with urllib.request.urlopen(f"http://127.0.0.1:{web}/api/v1/query?query={q}", timeout=5) as r:
                return {tuple(sorted(x["metric"].items())): float(x["value"][1]) for x in json.load(r)["data"]["result"]}

        wait_until(lambda: sorted(dict(k)["job"] for k, v in query("up").items() if v == 1) == sorted(ROLES), 40, "three targets up")
        wait_until(lambda: sum(query("postrider_smtp_messages_accepted_total").values()) == 7, 20, "7 accepted")
        wait_until(lambda: sum(query("sum(postrider_queue_dequeued_total)").values()) == 7, 20, "7 dequeued")
    finally:
        p.terminate()
        p.wait(20)
