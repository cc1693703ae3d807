"""A cluster with every feature on, steady unrelated mail, and one thing after the other that goes bad.

Three schedulers and two deliverers run in network namespaces of their own; the ingress, the name server and two sites
are in the hub. Each fault is a generator: it breaks its part, yields what the operator must be told (or None), and
repairs it."""
import contextlib
import datetime
import glob
import itertools
import os
import subprocess
import threading
import time
from dataclasses import dataclass, field

from . import netns
from .cli import Cli
from .clock import Clock, today
from .cluster import Cluster
from .contents import noise
from .dns import Dns
from .sink import Drop, Slow
from .smtp import mail
from .wait import wait_until

QUEUES, OUTS = ["queue-1", "queue-2", "queue-3"], ["out-1", "out-2"]
SITES, RESOLVER = ["10.78.0.1", "10.78.0.2"], "10.79.0.1"
GOOD = [f"good{i}.example" for i in range(6)]
SOURCES = {"old": 2, "new": 3, "risky": 4}  # the last octet of each deliverer's addresses
CODE_EVERY = 10


@dataclass
class Traffic:
    """Recipient -> the time of its 250."""
    bulk: dict = field(default_factory=dict)
    codes: dict = field(default_factory=dict)
    ended: float = 0.0


class World(Cluster):
    def __init__(self, network):
        super().__init__("bystander", keys=True, network=network)
        del self.processes["deliverer"]
        self.numbers, self.noise = itertools.count(), None
        self.allow(self.new_key("ingress", "edge-1", "roles"))
        for address in (*SITES, RESOLVER):
            netns.ip("addr", "add", address + "/32", "dev", "lo")
        self.dns.close()
        self.dns = Dns(RESOLVER)
        self.dns.servers[0].handle_error = lambda *_: None  # it cannot answer while the resolver is the fault
        self.sites = [self.new_sink(host=host, strict=False) for host in SITES]
        for i, domain in enumerate([*GOOD, "bad.example", "src.example", "cold.example"]):
            self.dns.mx(domain, (10, f"mx{i % 2}.example", SITES[i % 2]))
        for name in OUTS:
            self.new_deliverer(name)
            self.processes[name].netns = network.path(name)
            self.allow(self.new_key("deliverer", name, name))
            for kind in ("new", "risky"):
                netns.ip("-n", network.of(name), "addr", "add", self.source(kind, name) + "/24", "dev", "eth0")
        self.overrides = self.everything_on()

    def source(self, kind, out):
        return f"{self.network.hosts[out].rsplit('.', 1)[0]}.{SOURCES[kind]}"

    def everything_on(self):
        key = os.path.join(self.dir, "dkim.pem")
        subprocess.run(["openssl", "genpkey", "-algorithm", "ed25519", "-out", key], check=True)
        warmup = {"warmup": {"start": str(today() - datetime.timedelta(days=2)), "days": [100000] * 5}}
        return {
            "log": {"level": "info"},
            "queue": {"shards": 3},
            "delivery": {"ipv6": False, "timeouts": {"connect": "3s"}, "dns": {"ttl_max": "2s"}},
            "limits": [{"destination": "*", "connections": 12}, {"destination": "mx:*", "connections": 12}],
            "sources": [{"name": f"{kind}-{out}", "ipv4": self.source(kind, out), **(warmup if kind == "new" else {})}
                        for kind in SOURCES for out in OUTS],
            "pools": [{"name": "default", "sources": [f"{kind}-{out}" for kind in ("old", "new") for out in OUTS]},
                      {"name": "risky", "sources": [f"risky-{out}" for out in OUTS]}],
            "tenants": [{"name": "*", "connections": 4, "rate": "200/s", "quota": "1000000/d"}],
            "dkim": {"keys": [{"domain": "src.example", "selector": "s1", "key_file": key}]},
            "events": {"enabled": True},
            "statistics": {"enabled": True},
            "suppression": {"enabled": True},
        }

    def has_own_keys(self, name):
        return True

    def send(self, client, rcpt, tenant, class_, sender="news@src.example", pool="default"):
        marks = f"X-Tenant: {tenant}\r\nX-Class: {class_}\r\nX-Virtual-MTA: {pool}\r\n"
        client.message(sender, rcpt, mail(sender=sender, to=rcpt, extra=marks))

    def traffic(self, n, rate):
        """Sends n unrelated messages, login codes among them; before every third, one of `noise`."""
        t, pace, began = Traffic(), threading.Event(), time.monotonic()
        with self.smtp(timeout=60) as client:
            for i in range(n):
                pace.wait(began + i / rate - time.monotonic())
                rcpt = f"r{next(self.numbers)}@{GOOD[(i + i // CODE_EVERY) % len(GOOD)]}"
                is_code = i % CODE_EVERY == CODE_EVERY - 1
                with contextlib.suppress(AssertionError):  # a refusal counts as a message that did not arrive
                    if self.noise and i % 3 == 0:
                        self.noise(client, next(self.numbers))
                    self.send(client, rcpt, "shop", "transactional" if is_code else "bulk")
                    (t.codes if is_code else t.bulk)[rcpt] = time.time()
        t.ended = time.time()
        return t

    def arrived(self):
        """Recipient -> the time of its first copy."""
        found = sorted(((t.ended, r) for site in self.sites for t in site.all() for r in t.rcpts), reverse=True)
        return {rcpt: at for at, rcpt in found}

    def problems(self):
        return [p for name in self.running() for p in self.admin(name).get("/api/v1/status")["problems"]]

    def settle(self):
        """Waits until all is well again, and both deliverers send."""
        self.wait_ready(list(self.processes))
        self.wait_leaders()

        def both_send():
            t = self.traffic(20, 40)
            wait_until(lambda: t.bulk.keys() <= self.arrived().keys(), 5)
            peers = {x.session.peer[0].split(".")[2] for site in self.sites for x in site.all() if x.rcpts[0] in t.bulk}
            return len(peers) == len(OUTS)
        # The back-off of the risky source outlasts its test.
        wait_until(
            lambda: all(p["subject"].startswith("risky") for p in self.problems()) and both_send(),
            60,
            self.problems,
            poll=0.5,
        )


@contextlib.contextmanager
def world():
    network = netns.Network(QUEUES + OUTS)
    try:
        w = World(network)
        try:
            yield w.start()
        finally:
            network.heal()
            w.close()
    finally:
        network.close()


# ---- what goes bad


def hosts_say(w, noise, problem=None, **rules):
    w.noise = noise
    for site in w.sites:
        site.rules = rules
    yield problem
    w.noise = None


def domain(w):
    """One customer of a site defers all its mail."""
    yield from hosts_say(w, lambda c, n: w.send(c, f"x{n}@bad.example", "shop", "bulk"),
                         rcpt=lambda _, to: "451 4.3.0 mailbox store is down" if "@bad." in to else None)


def sender(w):
    """Its mail is kept, which is a problem until the hosts accept it again."""
    def noise(client, n):
        w.send(client, f"x{n}@{GOOD[n % 6]}", "shop", "bulk", sender="x@spam.example")
    yield from hosts_say(w, noise, "mail_refused",
                         mail=lambda _, of: "550 5.7.1 sender domain is on our block list" if "@spam." in of else None)
    for site in w.sites:
        site.rules = {}
    w.noise = noise
    wait_until(lambda: w.traffic(5, 15) and all(p["kind"] != "mail_refused" for p in w.problems()), 120, w.problems)
    w.noise = None


def message(w):
    """The hosts hang up on certain messages."""
    yield from hosts_say(w, lambda c, n: w.send(c, f"poison{n}@{GOOD[0]}", "shop", "bulk"),
                         rcpt=lambda _, to: Drop() if "poison" in to else None)


def tenant(w):
    """A tenant sends more than its connections can carry."""
    def flood(client, n):
        for i in range(3):
            w.send(client, f"slow{n}-{i}@{GOOD[i]}", "flood", "bulk")
    yield from hosts_say(w, flood, rcpt=lambda _, to: Slow(2) if "slow" in to else None)
    for site in w.sites:
        site.rules = {}


def source(w):
    bad = {w.source("risky", out) for out in OUTS}
    yield from hosts_say(
        w,
        lambda c, n: w.send(c, f"x{n}@{GOOD[n % 6]}", "other", "bulk", pool="risky"),
        "source_blocked",
        connect=lambda session, _: "554 5.7.1 your IP is listed at a block list" if session.peer[0] in bad else None,
    )


def no_answers(w, from_):
    """A firewall drops what comes from there to a deliverer. Its connections have ended, so it needs new ones."""
    for site in w.sites:
        site.down()
        site.up()
    rule = ("from", from_, "to", w.network.hosts[OUTS[0]] + "/24", "blackhole")
    netns.ip("rule", "add", *rule)
    yield "deliverer_failing"
    netns.ip("rule", "del", *rule)


def deliverer(w):
    yield from no_answers(w, SITES[0] + "/24")


def resolver(w):
    """A deliverer needs its resolver only for new connections, so the sites take few messages on each."""
    for site in w.sites:
        site.close_after = 3
    yield from no_answers(w, RESOLVER)
    for site in w.sites:
        site.close_after = None


def disk(w):
    """A scheduler's files of waiting bodies are cut off."""
    bad, cli = w.nodes[QUEUES[0]], Cli(w)
    cli.ok("dest", "suspend", "cold.example")
    for i in range(30):
        w.submit(f"x{next(w.numbers)}@cold.example", mail(body=noise(i, 21600)))
    assert bad.stop() == 0  # writes the bodies to files
    bad.start()
    w.wait_spread()
    files = glob.glob(os.path.join(w.data_of(bad.name), "queue", "*", "db", "db-*", "*.blob"))
    assert files
    for path in files:
        os.truncate(path, os.path.getsize(path) // 2)
    wait_until(lambda: cli.run("dest", "resume", "cold.example").returncode == 0)
    yield None


def clock(w):
    bad, wall = w.nodes[QUEUES[0]], Clock(w.dir)
    assert bad.stop() == 0
    wall.start(bad)
    w.wait_spread()
    wall.ahead(8)
    yield "clock_wrong"
    wall.ahead(0)


def link(sender_, receiver):
    def cut(w):
        w.network.cut(sender_, receiver)
        yield "link_down"
        w.network.heal()
    return cut


def machine(w):
    """A scheduler and a deliverer lose power and network together. Mail that the deliverer is given before that is
    noticed waits for queue.hold_time, because it may have been sent; so the measurement begins afterwards."""
    lost = (QUEUES[0], OUTS[0])
    for name in lost:
        w.network.unplug(name)
        w.kill(name)
    wait_until(lambda: not any(peer["node"].startswith(OUTS[0]) for name in w.running()
                               for peer in w.admin(name).get("/api/v1/status")["peers"]))
    yield None
    w.network.heal()
    for name in lost:
        w.run(name)


LINKS = [(a, b) for a, b in itertools.permutations(QUEUES + OUTS, 2) if a in QUEUES or b in QUEUES]
FAULTS = {f.__name__: f for f in (domain, sender, message, tenant, source, deliverer, resolver, disk, clock, machine)}
FAULTS.update({f"{a}-to-{b}": link(a, b) for a, b in LINKS})
