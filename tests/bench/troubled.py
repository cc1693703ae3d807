"""The cluster of half_dead.py and bad_day.py: three schedulers and three deliverers in network namespaces, with the
signatures and return paths of `postrider init`. The ingress and the receivers are in the hub, and stay healthy."""

import concurrent.futures
import contextlib
import itertools
import math
import os
import sys
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "e2e"))

from harness import init_settings, netns
from harness.box import program
from harness.cli import Cli
from harness.cluster import Cluster
from harness.dns import Dns
from harness.inject import Api, new_token, simple
from harness.ports import free_port
from harness.slow_disk import SlowDisk
from harness.wait import wait_until

QUEUES, OUTS = ["queue-1", "queue-2", "queue-3"], ["out-1", "out-2", "out-3"]
SITES, RESOLVER = [f"10.78.0.{i}" for i in range(1, 5)], "10.79.0.1"


def p95(values):
    return sorted(values)[len(values) * 95 // 100]


class World(Cluster):
    def __init__(self, network, config):
        super().__init__("troubled", config, keys=True, network=network)
        del self.processes["deliverer"]
        self.allow(self.new_key("ingress", "edge-1", "roles"))
        for name in OUTS:
            self.new_deliverer(name)
            self.processes[name].netns = network.path(name)
            self.allow(self.new_key("deliverer", name, name))
        for address in (*SITES, RESOLVER):
            netns.ip("addr", "add", address + "/32", "dev", "lo")
        self.dns.close()
        self.dns = Dns(RESOLVER)
        self.sites = [self.new_sink(host=host, strict=False, keep_content=False) for host in SITES]
        for i, host in enumerate(SITES):
            self.dns.mx(f"d{i}.example", (10, f"mx.d{i}.example", host))
        self.disk = {name: SlowDisk(self.nodes[name]) for name in QUEUES}
        self.cli, self.http = Cli(self), Api(free_port(), new_token(self, "app"))
        self.recipients = (f"u{i}@d{i % len(SITES)}.example" for i in itertools.count())
        self.codes = {}  # recipient -> (when it was submitted, seconds until it was accepted)

    def has_own_keys(self, _name):
        return True

    def send_code(self, to, began):
        self.codes[to] = began, math.inf
        code = simple(to, text=os.urandom(2000).hex(" ", 30), **{"class": "transactional"})
        wait_until(lambda: self.http.post(code, Idempotency_Key=to)[0] == 200, 60, poll=0.25)
        self.codes[to] = began, time.time() - began

    def send_mailing(self, count):
        everybody = list(itertools.islice(self.recipients, count))
        head = {"from": "news@src.example", "subject": "News", "text": "Hello\n" * 500, "class": "bulk"}
        for at in range(0, count, 1000):
            status, answer, _ = self.http.stream([head, *({"to": to} for to in everybody[at : at + 1000])])
            assert status == 200, answer
        return everybody

    @contextlib.contextmanager
    def login_codes(self, per_second):
        """Clients that do not wait for each other."""
        done = threading.Event()
        with concurrent.futures.ThreadPoolExecutor(300) as pool:

            def submit():
                while not done.wait(1 / per_second):
                    pool.submit(self.send_code, next(self.recipients), time.time())

            pool.submit(submit)
            try:
                yield
            finally:
                done.set()

    def copies(self):
        return [t for site in self.sites for t in site.all()]

    def code_times(self, begin, end):
        """Of the codes submitted in that time: the seconds until they were accepted, and until they arrived."""
        arrived = {t.rcpts[0]: t.ended for t in reversed(self.copies())}
        codes = [(to, at, took) for to, (at, took) in self.codes.copy().items() if begin <= at < end]
        return [took for _, _, took in codes], [arrived.get(to, math.inf) - at for to, at, _ in codes]

    def replace_disk(self, name):
        self.kill(name)
        self.wipe(name)
        self.run(name)
        wait_until(lambda: self.cli.run("member", "replace", name).returncode == 0, 60, poll=1)


@contextlib.contextmanager
def world(config=None):
    with (
        contextlib.closing(netns.Network(QUEUES + OUTS)) as network,
        contextlib.closing(World(network, config)) as w,
    ):
        settings = {
            "log": {"level": "info"},
            "queue": {"shards": 3},
            "delivery": {"ipv6": False},
            "ingress": {"http": {"address": f"127.0.0.1:{w.http.port}", "tokens": f"{w.dir}/tokens"}},
        }
        yield w.start(config=settings | init_settings.install(program("postrider"), f"{w.dir}/init"))
