"""The far ends of consumers: a webhook that checks signatures, librdkafka's mock cluster, and folders of files."""
import base64
import ctypes
import glob
import gzip
import hmac
import http.server
import json
import os
import subprocess
import threading
import time
from dataclasses import dataclass

KEY = b"thirty-two octets for signatures"
SECRET = "whsec_" + base64.b64encode(KEY).decode()
FINAL = ("delivered", "bounced", "expired", "deleted")


def once(events):
    """(shard, number) -> event. Repeats are dropped, and must be equal."""
    seen = {}
    for e in events:
        assert seen.setdefault((e["shard"], e["number"]), e) == e
    return seen


@dataclass
class Post:
    path: str
    headers: object
    body: bytes
    time: float
    status: int = 0
    resumed: bool = False  # its TLS session

    @property
    def events(self):
        return json.loads(self.body)["events"]

    def signed_by(self, key):
        text = f"{self.headers['webhook-id']}.{self.headers['webhook-timestamp']}.".encode() + self.body
        return "v1," + base64.b64encode(hmac.digest(key, text, "sha256")).decode() in self.headers["webhook-signature"].split(" ")


class Webhook:
    """rule(post) returns a status, or (status, header fields), or None to close without an answer."""

    def __init__(self, rule=lambda post: 200, tls=None):
        self.rule, self.posts = rule, []
        hook = self

        class Handler(http.server.BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"

            def do_POST(self):
                size = int(self.headers["Content-Length"])
                post = Post(self.path, self.headers, self.rfile.read(size), time.monotonic())
                if len(post.body) < size:  # the sender was killed
                    return
                post.resumed = bool(tls) and self.connection.session_reused
                hook.posts.append(post)
                answer = hook.rule(post)
                if answer is None:
                    self.close_connection = True
                    return
                post.status, fields = answer if isinstance(answer, tuple) else (answer, {})
                self.send_response(post.status)
                for name, value in {**fields, "Content-Length": 0}.items():
                    self.send_header(name, value)
                self.end_headers()

            def log_message(self, *args):
                pass

        self.server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.server.handle_error = lambda *args: None
        if tls:
            self.server.socket = tls.wrap_socket(self.server.socket, server_side=True)
        self.url = f"{'https://localhost' if tls else 'http://127.0.0.1'}:{self.server.server_port}/events"
        threading.Thread(target=self.server.serve_forever, args=(0.05,), daemon=True).start()

    def events(self):
        """Only those that it has confirmed."""
        return [e for p in list(self.posts) if p.status // 100 == 2 and p.signed_by(KEY) for e in p.events]

    def close(self):
        self.server.shutdown()
        self.server.server_close()


class Kafka:
    """Brokers in this process. kcat reads the topic all the time, because they keep only a few megabytes."""
    BROKERS, PRODUCE = 2, 0

    def __init__(self, directory, topic="mail-events"):
        self.topic, self.lib = topic, ctypes.CDLL("librdkafka.so.1")
        for name in ("conf_new", "new", "mock_cluster_new"):
            getattr(self.lib, "rd_kafka_" + name).restype = ctypes.c_void_p
        self.lib.rd_kafka_mock_cluster_bootstraps.restype = ctypes.c_char_p
        conf = ctypes.c_void_p(self.lib.rd_kafka_conf_new())
        self.lib.rd_kafka_conf_set(conf, b"log_level", b"0", None, ctypes.c_size_t(0))
        self.handle = ctypes.c_void_p(self.lib.rd_kafka_new(0, conf, None, ctypes.c_size_t(0)))
        self.cluster = ctypes.c_void_p(self.lib.rd_kafka_mock_cluster_new(self.handle, self.BROKERS))
        assert self.lib.rd_kafka_mock_topic_create(self.cluster, topic.encode(), 4, self.BROKERS) == 0
        self.brokers = self.lib.rd_kafka_mock_cluster_bootstraps(self.cluster).decode().split(",")
        self.path = os.path.join(directory, "topic.txt")
        with open(self.path, "wb") as out:
            self.reader = subprocess.Popen(["kcat", "-C", "-q", "-u", "-E", "-b", ",".join(self.brokers), "-t", topic, "-o", "beginning", "-f", "%p\t%k\t%s\n",
                                            "-X", "reconnect.backoff.max.ms=200", "-X", "fetch.wait.max.ms=100"],
                                           stdin=subprocess.DEVNULL, stdout=out, stderr=subprocess.DEVNULL)

    def set_up(self, up):
        for broker in range(1, self.BROKERS + 1):
            assert (self.lib.rd_kafka_mock_broker_set_up if up else self.lib.rd_kafka_mock_broker_set_down)(self.cluster, broker) == 0

    def refuse(self, *errors):
        """The next requests to produce get these errors of the protocol."""
        self.lib.rd_kafka_mock_push_request_errors_array(self.cluster, self.PRODUCE, ctypes.c_size_t(len(errors)), (ctypes.c_int * len(errors))(*errors))

    def records(self):
        """(partition, key, event)"""
        with open(self.path, "rb") as f:
            lines = f.read().split(b"\n")[:-1]
        return [(int(p), key.decode(), json.loads(value)) for p, key, value in (line.split(b"\t", 2) for line in lines)]

    def events(self):
        return [e for _, _, e in self.records()]

    def close(self):
        self.reader.kill()
        self.reader.wait()
        self.lib.rd_kafka_mock_cluster_destroy(self.cluster)
        self.lib.rd_kafka_destroy(self.handle)


def closed_files(folder, name):
    return sorted(glob.glob(f"{folder}/{name}-2*"))


def file_events(folder, name):
    """Of all files, the oldest first. While the consumer works, a file may vanish (OSError), or be there twice."""
    events = []
    for path in closed_files(folder, name) + glob.glob(f"{folder}/{name}.jsonl"):
        with (gzip.open if path.endswith(".gz") else open)(path, "rb") as f:
            text = f.read()
        assert text.endswith(b"\n") or not text, f"{path} ends with a torn line"
        events += map(json.loads, text.splitlines())
    return events
