"""Consumers of events on one node (docs/events/consumers.md). All tests share the daemons, and each has its own consumers, by a reload."""
import csv
import ctypes
import io
import itertools
import json
import os
import re
import signal
import subprocess
import threading
import time

import pytest
from prometheus_client.openmetrics.parser import text_string_to_metric_families

from harness import idle, power, tls
from harness.box import program
from harness.cli import Cli
from harness.kafka_front import KafkaFront
from harness.receivers import KEY, SECRET, Kafka, Webhook, closed_files, file_events, once
from harness.smtp import mail
from harness.wait import stays, wait_until

CONFIG = {"events": {"enabled": True}, "log": {"level": "info"}, "reload_on_change": False,
          "queue": {"retry": ["1h"], "free_space": {"low": "128MiB", "floor": "16MiB"}}}
FAST = {"start": "now", "batch": {"wait": "20ms"}, "retry_max": "100ms"}
names = itertools.count()


class Feed:
    def __init__(self, box):
        self.box, self.name = box, f"c{next(names)}"
        self.folder = os.path.join(box.dir, "files-" + self.name)
        self.closing = []

    def configure(self, *consumers, **events):
        """Returns when each has a position."""
        box = self.box
        before = box.api.metrics().sum("postrider_config_reloads_total", result="ok")
        box.write_config({"events": {"consumers": list(consumers), **events}})
        box.processes["scheduler"].signal(signal.SIGHUP)
        wait_until(lambda: box.api.metrics().sum("postrider_config_reloads_total", result="ok") > before, 20, box.log("scheduler").tail)
        wait_until(lambda: all(self.status(k["name"])["position"] for k in consumers))

    def file(self, **settings):
        return {"name": self.name, "type": "file", **FAST, "file": {"directory": self.folder, **settings}}

    def webhook(self, hook, **settings):
        self.closing.append(hook)
        return {"name": self.name, "type": "webhook", **FAST, "webhook": {"url": hook.url, "secret": SECRET, **settings}}

    def status(self, name=None):
        return next(k for k in self.box.api.get("/api/v1/consumers")["consumers"] if k["name"] == (name or self.name))

    def send(self, n=1, **kw):
        """One message for n recipients, which makes 2n events."""
        first = f"{self.name}-{next(names)}"
        id_ = self.box.submit([f"{first}-{i}@dest.example" for i in range(n)], **kw)
        self.box.queue_empty()
        return id_

    def caught_up(self, name=None):
        wait_until(lambda: self.status(name)["behind"] == 0, 30, lambda: str(self.status(name)))

    def failing(self, words):
        return wait_until(lambda: (s := self.status())["state"] == "failing" and words in s["error"] and s, 30, lambda: str(self.status()))

    def threads(self):
        return idle.of_each_thread(self.box.processes["scheduler"].pid, "comm").count(b"consumer\n")

    def written(self, n):
        return wait_until(lambda: len(e := file_events(self.folder, self.name)) == n and e, 30, f"{n} events in files")


@pytest.fixture
def feed(shared):
    f = Feed(shared)
    yield f
    for thing in f.closing:
        thing.close()


# ---- files

def test_a_file_has_each_event(feed):
    feed.send()
    feed.configure(feed.file())
    id_ = feed.send(2)
    events = feed.written(4)
    assert [(e["id"], e["event"]) for e in events] == [(id_, "accepted")] * 2 + [(id_, "delivered")] * 2
    feed.caught_up()
    status = feed.status()
    assert (status["state"], status["sent"], status["missed"], status["node"]) == ("running", 4, 0, "mx.test.example")
    assert int(status["position"].split(".")[events[0]["shard"]]) == events[-1]["number"] + 1
    assert os.stat(status["target"]).st_mode & 0o007 == 0
    assert status["position"] in Cli(feed.box).ok("consumers")


def test_an_idle_consumer_commits_nothing(box):
    """The statistics and the suppression list would commit their own positions."""
    feed = Feed(box)
    box.start(config={**CONFIG, "statistics": {"enabled": False}, "suppression": {"enabled": False}})

    def applied():
        return feed.box.api.metrics().sum("postrider_raft_applied_index")

    feed.configure(feed.file())
    feed.send()
    feed.caught_up()
    before = applied()
    stays(lambda: applied() <= before + 2, 1.5)  # each shard may note the time


def test_filters_and_the_oldest_event(feed):
    feed.send()
    feed.configure({**feed.file(), "start": "oldest", "kinds": ["delivered"], "tenants": ["shop", "default"]},
                   {**feed.file(), "name": "other", "start": "oldest", "tenants": ["shop"]})
    feed.caught_up()
    feed.caught_up("other")
    events = file_events(feed.folder, feed.name)
    assert {e["event"] for e in events} == {"delivered"} and len(events) == feed.box.api.get("/api/v1/balance")["delivered"]
    assert file_events(feed.folder, "other") == []


def test_accounting_file(feed):
    box = feed.box
    feed.configure(feed.file(format="csv"))
    box.sink.rules["rcpt"] = lambda session, to: '550-5.1.1 no "such", user\r\n550 5.1.1 =1+1;@x' if "gone" in to else None
    id_ = box.submit(["good@dest.example", "=gone@dest.example"], mail(), params=" ENVID=-2+2B3")
    box.queue_empty()
    feed.caught_up()
    with open(f"{feed.folder}/{feed.name}.csv", encoding="utf-8", newline="") as f:
        text = f.read()
    assert text.startswith("type,timeLogged,timeQueued,orig,rcpt,orcpt,dsnAction,dsnStatus,dsnDiag,dsnMta,bounceCat,srcType,srcMta,dlvType,")
    rows = list(csv.DictReader(io.StringIO(text, newline=""), strict=True))
    assert len(rows) + 1 == text.count("\r\n") == len(text.splitlines()) and not any(None in r or None in r.values() for r in rows)
    ours = {(r["type"], r["rcpt"]): r for r in rows if r["id"] == id_}
    assert set(ours) == {("r", "good@dest.example"), ("r", "'=gone@dest.example"), ("d", "good@dest.example"), ("b", "'=gone@dest.example")}
    bounce = ours["b", "'=gone@dest.example"]
    assert bounce["dsnDiag"].startswith('smtp;550 5.1.1 no "such", user') and bounce["dsnDiag"].endswith(";'@x")
    assert [bounce[k] for k in ("dsnAction", "dsnStatus", "bounceCat", "dsnMta", "dlvDestinationIp", "srcMta", "envId", "event")] == [
        "failed", "5.1.1", "bad-mailbox", "mx.dest.example (127.0.0.2)", "127.0.0.2", "client.example (127.0.0.1)", "'-2+3", "bounced"]
    time.strptime(bounce["timeQueued"], "%Y-%m-%d %H:%M:%S+0000")


def test_files_are_rotated_compressed_and_deleted(feed):
    os.mkdir(feed.folder)
    foreign = [f"{feed.name}-0-20200101T000000000Z.jsonl", f"{feed.name}-0notes.jsonl"]
    for name in foreign:
        open(f"{feed.folder}/{name}", "wb").close()
    feed.configure(feed.file(rotate_size="4KiB", keep=0))
    feed.send(50)
    wait_until(lambda: feed.status()["behind"] == 0 and all(p.endswith(".jsonl.gz") for p in closed_files(feed.folder, feed.name)))
    numbers = [e["number"] for e in feed.written(100)]
    assert numbers == list(range(numbers[0], numbers[0] + 100))
    closed = closed_files(feed.folder, feed.name)
    assert len(closed) > 5 and max(len(subprocess.check_output(["gzip", "-dc", p])) for p in closed) <= 4096
    feed.configure(feed.file(keep=2, rotate_every="1s", compress=False))
    wait_until(lambda: not os.path.exists(f"{feed.folder}/{feed.name}.jsonl") and len(closed_files(feed.folder, feed.name)) == 2)
    older, newest = closed_files(feed.folder, feed.name)
    assert older == closed[-1] and newest.endswith(".jsonl") and set(foreign) <= set(os.listdir(feed.folder))


def test_a_file_that_nobody_writes_any_more_is_closed(feed):
    def files():
        return [re.sub(r"-2\w+Z", "-TIME", n) for n in sorted(os.listdir(feed.folder)) if not n.endswith(".lock")]

    feed.configure(feed.file())
    feed.send()
    feed.written(2)
    feed.configure(feed.file(keep=5))  # the same file
    feed.send()
    feed.written(4)
    feed.box.restart("scheduler")
    assert files() == [f"{feed.name}.jsonl"]
    feed.configure(feed.file(format="csv"))
    wait_until(lambda: files() == [f"{feed.name}-TIME.jsonl.gz"], 30, files)  # until then the old format takes events
    feed.send()
    wait_until(lambda: files() == [f"{feed.name}-TIME.jsonl.gz", f"{feed.name}.csv"], 30, files)
    feed.caught_up()
    feed.configure()
    wait_until(lambda: files() == [f"{feed.name}-TIME.jsonl.gz", f"{feed.name}-TIME.csv.gz"], 30, files)
    assert len(subprocess.check_output(["gzip", "-dc", *closed_files(feed.folder, feed.name)]).splitlines()) == 4 + 1 + 2


def test_a_torn_line_is_cut(feed):
    os.mkdir(feed.folder)
    with open(f"{feed.folder}/{feed.name}.jsonl", "w", encoding="ascii") as f:
        f.write('{"whole":1}\n{"torn":"' + "x" * 9000)
    feed.configure(feed.file())
    assert feed.written(1) == [{"whole": 1}]
    feed.send()
    assert [e.get("event") for e in feed.written(3)] == [None, "accepted", "delivered"]


@pytest.mark.skipif(bool(power.why_not()), reason=power.why_not() or "-")
def test_a_full_disk_and_a_power_cut_lose_nothing(feed):
    disk = power.Disk(feed.box.dir, megabytes=8)
    try:
        feed.folder = disk.path
        feed.configure(feed.file())
        feed.send()
        feed.written(2)
        with open(disk.path + "/ballast", "wb", buffering=0) as f, pytest.raises(OSError):
            while True:
                f.write(bytes(1024))
                if f.tell() % (1 << 20) == 0:
                    os.fsync(f.fileno())
        feed.send(100)
        assert feed.failing("No space left")["behind"] > 0
        os.unlink(disk.path + "/ballast")
        feed.caught_up()
        disk.cut()
        feed.configure()
        wait_until(lambda: disk.unmount() or True)
        disk.mount()
        assert len(once(feed.written(202))) == 202
    finally:
        feed.configure()
        disk.close()


def test_files_leave_the_queue_its_room(feed):
    box = feed.box
    room = os.statvfs(box.dir)
    usual = box.overrides
    box.overrides = {**usual, "queue": {**usual["queue"], "free_space": {"low": f"{room.f_bavail * room.f_frsize * 8 // 10 >> 20}MiB", "floor": "16MiB"}}}
    try:
        feed.configure(feed.file())
        feed.send()
        feed.failing("the queue needs the room")
    finally:
        box.overrides = usual
    feed.configure(feed.file())
    feed.written(2)


# ---- webhooks

def test_webhook_is_signed_and_bounded(feed):
    cert, key = tls.make(feed.box.dir, "localhost")
    hook = Webhook(tls=tls.server_context(cert, key))
    hook.url += "?key=in-the-query"
    consumer = feed.webhook(hook, previous_secret="the secret of last year", token="let-me-in-please")
    feed.configure({**consumer, "batch": {"events": 7, "wait": "20ms"}})
    feed.send(10)
    feed.failing("certificate")
    consumer["webhook"]["ca_file"] = cert
    feed.configure({**consumer, "batch": {"events": 7, "wait": "20ms"}})
    feed.caught_up()
    assert [len(p.events) for p in hook.posts] == [7, 7, 6]
    feed.configure({**consumer, "batch": {"size": "4KiB", "wait": "20ms"}})
    feed.send(30)
    feed.caught_up()
    assert len(hook.events()) == len(once(hook.events())) == 80 and 3000 < max(len(p.body) for p in hook.posts[3:]) <= 4096
    for p in hook.posts:
        assert p.signed_by(KEY) and p.signed_by(b"the secret of last year") and abs(int(p.headers["webhook-timestamp"]) - time.time()) < 600
        assert (p.path, p.headers["Authorization"], json.loads(p.body)["consumer"]) == ("/events?key=in-the-query", "Bearer let-me-in-please", feed.name)
    assert len({p.headers["webhook-id"] for p in hook.posts}) == len(hook.posts)
    cli = Cli(feed.box)
    shown = cli.ok("config", "show") + cli.ok("consumers", "-o", "wide") + feed.box.log("scheduler").text() + str(feed.box.api.get("/api/v1/config"))
    assert "https://localhost:" in shown and not [s for s in (SECRET[6:], "last year", "let-me-in", "in-the-query") if s in shown]


def test_webhook_resumes_only_its_own_tls_session(feed):
    cert, key = tls.make(feed.box.dir, "localhost")
    hook = Webhook(lambda post: (200, {"Connection": "close"}), tls.server_context(cert, key))
    first = {**feed.webhook(hook, ca_file=cert), "batch": {"events": 1, "wait": "20ms"}}
    second = {**first, "name": feed.name + "-second"}
    feed.configure(first, second)
    feed.send()
    for name in (first["name"], second["name"]):
        feed.caught_up(name)
        assert [p.resumed for p in hook.posts if json.loads(p.body)["consumer"] == name] == [False, True]
    del first["webhook"]["ca_file"]
    feed.configure(first)
    feed.send()
    feed.failing("certificate")
    assert len(hook.posts) == 4


def test_webhook_is_retried(feed):
    answers = [None, 500, (307, {"Location": "/moved"}), (429, {"Retry-After": 1})]
    hook = Webhook(lambda post: answers.pop(0) if answers else 204)
    feed.configure({**feed.webhook(hook), "kinds": ["delivered"]})
    feed.send()
    wait_until(hook.events)
    feed.caught_up()
    assert len(hook.posts) == 5 and len({(p.path, p.headers["webhook-id"], p.body) for p in hook.posts}) == 1
    assert hook.posts[4].time - hook.posts[3].time >= 0.99
    metrics = feed.box.api.metrics()
    assert [metrics.sum("postrider_consumer_" + m, consumer=feed.name) for m in ("failures_total", "sent_events_total", "backlog_events")] == [4, 1, 0]
    assert (feed.status()["state"], feed.status()["error"]) == ("running", "HTTP status 429")
    assert len(feed.box.log("scheduler").wait("consumer_failed", consumer=feed.name)) == 1
    r = subprocess.run(["promtool", "check", "metrics"], input=metrics.text, capture_output=True, text=True, timeout=30)
    assert r.returncode == 0 and not r.stderr + r.stdout
    body = feed.box.api.request("GET", "/metrics", headers={"Accept": "application/openmetrics-text"})[1]
    assert "postrider_consumer_sent_events" in {f.name for f in text_string_to_metric_families(body.decode())}


def test_413_halves_the_batch(feed):
    hook = Webhook(lambda post: 503)
    feed.configure(feed.webhook(hook))
    feed.configure()
    wait_until(lambda: feed.threads() == 0)
    feed.send(10)
    hook.rule = lambda post: 413 if len(post.events) > 5 else 200
    feed.configure(feed.webhook(hook))  # it goes on where it was
    feed.caught_up()
    assert [len(p.events) for p in hook.posts] == [20, 10, 5, 5, 5, 5] and len(once(hook.events())) == 20


def test_those_that_hang_hold_up_nothing(feed):
    """The webhook never answers. librdkafka waits in open() for a certificate that is a fifo, where nothing can interrupt it."""
    box, over = feed.box, threading.Event()
    hook = Webhook(lambda post: over.wait(300) and None)
    os.mkfifo(fifo := f"{box.dir}/{feed.name}.pem")
    hanging = [{**feed.webhook(hook), "name": "silent", "timeout": "10m"},
               {"name": "stuck", "type": "kafka", **FAST,
                "kafka": {"brokers": [hook.url.split("/")[2]], "topic": "t", "properties": ["security.protocol=ssl", f"ssl.certificate.location={fifo}"]}}]
    try:
        feed.configure(*hanging, feed.file())
        feed.send()
        feed.written(2)
        wait_until(lambda: hook.posts)
        feed.configure(*hanging, feed.file(keep=3))
        feed.send()
        feed.written(4)
        assert len(hook.posts) == 1, "a reload leaves unchanged consumers alone"
        metrics = box.api.metrics()
        assert metrics.sum("postrider_consumer_backlog_events", consumer="stuck") == 4 and metrics.sum("postrider_consumer_lag_seconds", consumer="stuck") > 0
        hook.rule = lambda post: 200
        box.write_config({"events": {"consumers": [hanging[0], feed.file()]}})
        box.restart("scheduler")
        box.log("scheduler").wait("consumer_abandoned", consumer="stuck")
        feed.caught_up("silent")
        feed.caught_up()
        assert len(hook.events()) == len(feed.written(4)) == 4
    finally:
        over.set()


# ---- Kafka

def test_kafka(feed):
    kafka = Kafka(feed.box.dir)
    feed.closing.append(kafka)
    feed.configure({"name": feed.name, "type": "kafka", **FAST, "timeout": "1s",
                    "kafka": {"brokers": kafka.brokers, "topic": kafka.topic, "properties": ["compression.type = gzip", "queue.buffering.max.messages=3"]}})
    ids = [feed.send(2)]
    feed.caught_up()
    kafka.set_up(False)
    ids += [feed.send(2) for _ in range(3)]
    assert feed.failing("timed out")["behind"] == 12
    kafka.refuse(29)  # not authorized
    failures = feed.status()["failures"]
    kafka.set_up(True)
    feed.caught_up()
    assert feed.status()["failures"] > failures
    wait_until(lambda: len(once(kafka.events())) == 16)
    assert all(key == e["id"] for _, key, e in kafka.records()) and len({(p, key) for p, key, _ in kafka.records()}) == len(ids)
    assert "|FAIL|" not in feed.box.log("scheduler").text(), "the library writes no lines of its own"
    feed.configure()


def test_kafka_keeps_the_order_after_a_refusal(feed):
    """The events of one message need several requests, and the first is refused as too large."""
    kafka = Kafka(feed.box.dir)
    feed.closing.append(kafka)
    consumer = {"name": feed.name, "type": "kafka", **FAST,
                "kafka": {"brokers": kafka.brokers, "topic": kafka.topic, "properties": ["batch.size=4000"]}}
    feed.configure(consumer)
    feed.send()
    feed.caught_up()
    kafka.refuse(10)
    id_ = feed.send(50)
    wait_until(lambda: len(once(kafka.events())) == 102)
    numbers = list(once(e for e in kafka.events() if e["id"] == id_))
    assert numbers == sorted(numbers)
    feed.configure()


def test_kafka_with_tls_and_sasl(feed):
    home, password = feed.box.dir, "what only the broker knows"
    server, stranger, (cert, plain_key) = tls.make(home, "localhost"), tls.make(home, "stranger.example"), tls.make(home, "producer.example")
    subprocess.run(["openssl", "pkey", "-in", plain_key, "-aes128", "-passout", "pass:lock-of-the-key", "-out", home + "/locked.key"], check=True)
    kafka = Kafka(home)
    front = KafkaFront(kafka, server, cert, "postrider", password)
    feed.closing += [front, kafka]

    def configure(ca=server[0], secret=password, timeout="1s", own=(f"ssl.certificate.location={cert}", f"ssl.key.location={home}/locked.key")):
        feed.configure({"name": feed.name, "type": "kafka", **FAST, "timeout": timeout, "kafka": {
            "brokers": front.brokers, "topic": kafka.topic, "password": secret, "key_password": "lock-of-the-key",
            "properties": ["security.protocol=sasl_ssl", "sasl.mechanism=SCRAM-SHA-512", "sasl.username=postrider", f"ssl.ca.location={ca}", *own]}})

    configure(secret="a mistyped password")
    id_ = feed.send()
    feed.failing("wrong password")
    is_old = ctypes.CDLL("librdkafka.so.1").rd_kafka_version() < 0x020601FF
    assert ("Kafka 4 refuses SCRAM" in Cli(feed.box).run("config", "check").stdout) == is_old
    configure(ca=stranger[0])
    feed.failing("certificate verify failed")
    configure(own=())
    feed.failing("certificate required")
    front.show(stranger)  # trusted, but made for another name
    configure(ca=stranger[0])
    feed.failing("certificate verify failed")
    assert not front.logins and not kafka.events()
    front.show(server)
    configure(timeout="30s")
    feed.caught_up()
    wait_until(lambda: [(e["id"], e["event"]) for e in kafka.events()][:2] == [(id_, "accepted"), (id_, "delivered")])
    assert set(front.logins) == {"producer.example"}
    said = feed.box.log("scheduler").text() + json.dumps(feed.status()) + Cli(feed.box).ok("config", "show")
    assert not [secret for secret in (password, "a mistyped password", "lock-of-the-key") if secret in said]
    feed.configure()


# ---- positions

def test_move(feed):
    cli, hook = Cli(feed.box), Webhook()
    feed.configure(feed.webhook(hook))
    start = feed.status()["position"]
    feed.send()
    feed.caught_up()
    assert cli.json("consumers", "move", feed.name, start, "--dry-run")["repeated"] == 2 and feed.status()["behind"] == 0
    assert "2 events to repeat, 0 skipped" in cli.ok("consumers", "move", feed.name, start, "--reason", "lost its database")
    wait_until(lambda: len(hook.events()) == 4)
    feed.caught_up()
    assert len(once(hook.events())) == 2 and "lost its database" in str(feed.box.api.get("/api/v1/audit"))
    hook.rule = lambda post: (503, {"Retry-After": 3600})
    feed.send()
    feed.failing("503")
    hook.rule = lambda post: 200
    assert cli.json("consumers", "move", feed.name, "now")["skipped"] == 2
    id_ = feed.send()
    feed.caught_up()
    assert [e["id"] for e in hook.events()[4:]] == [id_, id_]
    assert cli.json("consumers", "move", feed.name, "1d", "--dry-run") == cli.json("consumers", "move", feed.name, "oldest", "--dry-run")
    assert [cli.run("consumers", "move", *words).returncode for words in ((feed.name, "9999999.1"), (feed.name, "1"), ("nobody", "now"))] == [2, 2, 3]


def test_a_gap_is_logged_counted_and_shown(feed):
    box, hook = feed.box, Webhook(lambda post: 503)
    consumer = feed.webhook(hook)
    feed.configure(consumer, size="1MiB")
    start = sum(map(int, feed.status()["position"].split(".")))
    feed.send()
    feed.failing("503")

    def send_more():
        with box.smtp() as c:
            c.expect("MAIL FROM:<sender@src.example>", 250)
            c.send("".join(f"RCPT TO:<u{i}@dest.example> ORCPT=rfc822;{'x' * 400}@dest.example\r\n" for i in range(50)).encode())
            assert all(c.reply() == 250 for _ in range(50)) and c.data(mail()) == 250
        box.queue_empty()
        return feed.status()["missed"] > 2

    box.sink.rules["eod"] = "250 2.0.0 " + "x" * 480  # the log keeps the reply for each recipient
    wait_until(send_more, 100)
    del box.sink.rules["eod"]
    feed.configure(consumer)
    hook.rule = lambda post: 200
    feed.caught_up()
    status, got = feed.status(), len(once(hook.events()))
    assert got + status["missed"] == sum(map(int, status["position"].split("."))) - start
    assert sum(int(r["missed"]) for r in box.log("scheduler").wait("consumer_gap", consumer=feed.name)) == status["missed"] > 0
    assert box.api.metrics().sum("postrider_consumer_missed_events_total", consumer=feed.name) == status["missed"]


# ---- settings

def test_webhook_uses_the_proxy_and_keeps_its_connection(box, monkeypatch):
    connections = set()
    feed, hook, proxy = Feed(box), Webhook(), Webhook(lambda post: connections.add(threading.current_thread()) or 200)
    monkeypatch.setenv("POSTRIDER_HTTP_PROXY", proxy.url.removesuffix("/events"))
    for name in ("no_proxy", "NO_PROXY"):
        monkeypatch.delenv(name, raising=False)
    box.start(config=CONFIG)
    feed.configure({**feed.webhook(hook), "batch": {"events": 1, "wait": "20ms"}})
    feed.send(2)
    wait_until(lambda: len(proxy.events()) == 4)
    hook.close()
    proxy.close()
    assert {p.path for p in proxy.posts} == {hook.url} and len(connections) == 1 and not hook.posts


def test_a_secret_that_is_missing_stops_only_its_consumer(box):
    hook = {"name": "hook", "type": "webhook", "webhook": {"url": "http://127.0.0.1:1/", "secret": f"file:{box.dir}/missing"}}
    box.start(config={"events": {"consumers": [hook, {"name": "all", "type": "file"}]}})
    box.submit()
    wait_until(lambda: len(file_events(box.config["data_dir"] + "/events", "all")) == 2)
    assert "could not be read" in wait_until(lambda: Cli(box).json("consumers")[0].get("error"))


def test_config_check(tmp_path):
    def check(*consumers):
        path = tmp_path / "postrider.yaml"
        path.write_text("hostname: mail.example.com\nevents:\n  consumers:\n" + "".join(f"    - {k}\n" for k in consumers))
        r = subprocess.run([program("postrider"), "config", "check", str(path)], capture_output=True, text=True, timeout=60)
        return r.returncode, r.stdout + r.stderr

    code, text = check("{name: a/b, type: file}", "{name: b, type: webhook}", "{name: c, type: kafka, kafka: {topic: a b}}",
                       "{name: d, type: webhook, webhook: {url: 'ftp://a.example/?hunter22', secret: whsec_not-base64-hunter22}}",
                       "{name: e, type: kafka, kafka: {brokers: [a.example], topic: t, properties: [sasl.password=hunter22]}}",
                       "{name: f, type: kafka, kafka: {brokers: [a.example], topic: t, properties: [acks=0, linger.ms]}}")
    assert code == 1 and "hunter22" not in text, text
    for words in ("not a valid name for a consumer", "b has no webhook.url", "b has no webhook.secret", "c has no kafka.brokers", "not a valid name for a topic", "not a URL",
                  "not base64", "use kafka.password", "always all", "property 2 of consumer f"):
        assert words in text, text
    code, text = check(f"{{name: a, type: file, file: {{directory: {tmp_path}/no/parent}}, kafka: {{topic: t}}}}",
                       f"{{name: b, type: file, file: {{directory: {tmp_path}/postrider.yaml}}}}",
                       f"{{name: c, type: webhook, webhook: {{url: 'http://127.0.0.1.example/', secret: {SECRET}}}}}",
                       "{name: d, type: kafka, kafka: {brokers: [a.example], topic: t, password: hunter22}}")
    assert code == 0 and "hunter22" not in text, text
    for words in ("/no: No such file", "a is of type file", "is not a folder", "recipients cross the network in clear", "no effect without SASL"):
        assert words in text, text
    code, text = check(f"{{name: c, type: webhook, webhook: {{url: 'http://127.0.0.1.example/', secret: {SECRET}, token: hunter22}}}}")
    assert code == 1 and "the token would cross the network in clear" in text and "hunter22" not in text, text
    code, text = check("{name: a, type: kafka, kafka: {brokers: [a.example], topic: t, properties: [linger=5]}}")
    assert code == 1 and 'No such configuration property: "linger"' in text, text
    code, text = check(f"{{name: a, type: webhook, webhook: {{url: 'http://[::1]:8080/', secret: {SECRET}}}}}", f"{{name: b, type: file, file: {{directory: {tmp_path}/new/}}}}")
    assert code == 0 and "warning:" not in text, text
    check("{name: a, type: file}")
    shown = subprocess.check_output([program("postrider"), "config", "show", "-c", str(tmp_path / "postrider.yaml")], timeout=60)
    (tmp_path / "shown.yaml").write_bytes(shown)
    subprocess.run([program("postrider"), "config", "check", str(tmp_path / "shown.yaml")], check=True, capture_output=True, timeout=60)
