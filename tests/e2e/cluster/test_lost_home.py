"""A shard that is lost, or only cut off, gives up its limits and keys, and takes them back."""

import contextlib
import itertools
import os
import re

import pytest

from harness import netns
from harness.cli import Cli
from harness.cluster import Cluster
from harness.inject import Api, new_token, simple
from harness.ports import free_port
from harness.queue_ids import shard_of
from harness.sink import Slow
from harness.wait import wait_until

HOMES = 2
SHARED = [f"shared{i}.example" for i in range(6)]  # enough for each home to keep the tenant's limit of one
CONFIG = {
    "queue": {"shards": HOMES, "delay_warning": "0s"},
    "cluster": {"heal_after": "10s", "retire_after": "2s"},
    "limits": [
        {"destination": "*", "connections": 3},
        *({"destination": d, "connections_per_tenant": 1} for d in SHARED),
    ],
    "ingress": {"threads": 1},
    "log": {"level": "info"},
}

pytestmark = pytest.mark.deadline(600)


def home_of(domain):
    """With two homes, its site mx:mx.DOMAIN has the same one."""
    h = 2166136261
    for octet in domain.encode():
        h = (h ^ octet) * 16777619 % 2**32
    return h % HOMES


class World:
    """Three destinations of one home: an ordinary one, one that an operator has limited further, and a suspended one.
    And some where the tenant has a limit."""

    def __init__(self, c, home):
        self.c, self.home, self.numbers, self.sent = c, home, itertools.count(), []
        names = (name for i in itertools.count() if home_of(name := f"d{i}.example") == home)
        self.plain, self.narrow, self.stopped = own = list(itertools.islice(names, 3))
        self.sinks = {n: c.new_sink(host=c.host(), rules={"eod": lambda *_: Slow(0.2)}) for n in own + SHARED}
        for name, sink in self.sinks.items():
            c.dns.mx(name, (10, "mx." + name, sink.host))
        for words in (
            ("set", self.narrow, "--connections", "1", "--rate", "2/s", "--for", "1d"),
            ("suspend", self.stopped),
        ):
            wait_until(lambda words=words: Cli(c).run("dest", *words).returncode == 0, 60, str(words))
        self.send(8)
        self.wait_delivered(60)

    def send(self, count):
        for name in self.sinks:
            for to in (f"u{next(self.numbers)}@{name}" for _ in range(count)):
                wait_until(lambda to=to: self.c.client.ok(simple(to)), 60, to)
                self.sent.append(to)

    def wait_delivered(self, seconds, but=()):
        def missing():
            arrived = {t.rcpts[0] for sink in self.sinks.values() for t in sink.all()}
            return [to for to in self.sent if to not in arrived and not to.endswith((self.stopped, *but))]

        wait_until(lambda: not missing(), seconds, missing, poll=0.5)
        most = [sink.max_open for sink in self.sinks.values()]
        assert most[0] <= 3 and most[1:3] == [1, 0]
        for name in SHARED:
            dots = sorted(t.dot for t in self.sinks[name].all())
            assert all(b - a >= 0.2 for a, b in itertools.pairwise(dots)), f"two messages at a time to {name}"
        times = [t.started for t in self.sinks[self.narrow].all()]
        # five seconds, less the receiver's delays
        assert all(b - a > 3 for a, b in zip(times, times[10:], strict=False))

    def said(self, event):
        return [name for name in self.c.running() if self.c.nodes[name].log.events(event, shard=self.home)]

    def told(self, words):
        problems = [p for name in self.c.running() for p in self.c.admin(name).get("/api/v1/status")["problems"]]
        return any(p["kind"] == "shard_down" and words in str(p) for p in problems)


@contextlib.contextmanager
def cluster(name, size, deliverers=1):
    if why := netns.why_not():
        pytest.skip(why)
    with (
        contextlib.closing(netns.Network(f"queue-{i + 1}" for i in range(size))) as network,
        contextlib.closing(Cluster(name, CONFIG, size=size, deliverers=deliverers, keys=True, network=network)) as c,
    ):
        c.allow(c.new_key("ingress", "edge-1", "roles"))
        c.allow(c.new_key("deliverer", "out-1", "roles"))
        port = free_port()
        c.client = Api(port, new_token(c, "shop"))
        http = {"address": f"127.0.0.1:{port}", "tokens": os.path.join(c.dir, "tokens")}
        try:
            yield c.start(config={"ingress": {"http": http}})
        finally:
            network.heal()


def test_keys_leave_a_shard_that_is_cut_off(request):
    """It keeps its majority, and the ingress reaches it."""
    recipients = [f"u{i}@dest.example" for i in range(100)]
    with cluster(request.node.name, 6) as c:

        def post(key):
            status, answer, _ = c.client.post(
                {"from": "a@src.example", "text": key, "recipients": recipients}, Idempotency_Key=key
            )
            assert status in (200, 503), answer
            return {shard_of(m["id"]) for m in answer["messages"] if "id" in m}, status == 200

        wait_until(lambda: Cli(c).run("dest", "suspend", "dest.example").returncode == 0, 60)
        places = {shard: nodes for shard, nodes in c.places().items() if shard >= HOMES}
        cut = set(sorted(places[HOMES])[:2])
        lost = {shard for shard, nodes in places.items() if cut <= nodes}
        c.network.split(cut, set(c.nodes) - cut)
        keys = (f"probe{i}" for i in itertools.count())

        def refuses():
            shards, whole = post(next(keys))
            return shards and not whole and not shards & lost

        wait_until(refuses, 60, "its lease ends", poll=2, advance=True)
        wait_until(lambda: post("repeated")[1], 120, "its keys move", poll=2, advance=True)
        assert not post("repeated")[0] & lost


def there_and_back(w, back, waiting=()):
    wait_until(lambda: w.told("for about two minutes"), 90, "the operator is told", poll=1)
    w.send(8)
    wait_until(lambda: w.told("keeps them meanwhile"), 240, "another node stands in", poll=1)
    w.send(8)
    w.wait_delivered(60, but=waiting)
    w.send(12)
    back()
    w.send(8)
    w.wait_delivered(70)  # a gate that missed an idle deliverer would wait for 91 s
    wait_until(lambda: w.said("gate_stood_in"), 120, "the home takes over", poll=1)
    w.send(8)
    w.wait_delivered(60)


@pytest.mark.soak
def test_a_home_that_is_cut_off(request):
    """It keeps its majority, and the deliverers reach both sides."""
    with cluster(request.node.name, 7, deliverers=2) as c:
        w = World(c, 1)
        cut = set(sorted(c.places()[1])[-3:])
        c.network.split(cut, set(c.nodes) - cut)
        wait_until(lambda: c.leaders().get(1) in cut, 60, c.leaders)
        there_and_back(w, c.network.heal, waiting=SHARED)  # shards behind the cut get no tickets


@pytest.mark.soak
@pytest.mark.parametrize("end", ["restarted", "recovered"])
def test_shard_0_without_a_majority(request, end):
    with cluster(request.node.name, 7, deliverers=2) as c:
        w = World(c, 0)
        dead = [m["name"] for m in c.newest()["members"] if m["voter"]][-3:]
        for name in dead:
            c.kill(name)
        ends = {
            "restarted": lambda: [c.run(name) for name in dead],
            "recovered": lambda: Cli(c).ok("shard", "recover", "0", "--yes", timeout=200),
        }
        there_and_back(w, ends[end])


@pytest.mark.soak
def test_two_of_six_deliver_once_the_shards_are_recovered(request):
    with cluster(request.node.name, 6) as c:
        cli = Cli(c)
        cli.ok("wait", "quorum-plus-one", timeout=200)
        for name in list(c.nodes)[2:]:
            c.kill(name)

        def recovered():
            for shard in re.findall(r"shard (\d+): no node", cli.run("shard", "recover", "all", "--yes").stderr):
                cli.run("shard", "recover", shard, "--abandon", "--yes")
            return "every shard has a leader" in cli.run("shard", "recover", "all", "--dry-run").stderr

        wait_until(lambda: "shard_down" in str(c.admin("queue-1").get("/api/v1/status")["problems"]), 120, advance=True)
        wait_until(recovered, 200, poll=2)
        c.kill("queue-2")
        c.run("queue-2")
        wait_until(lambda: c.client.post(simple("ann@dest.example"), Idempotency_Key="k")[0] == 200, 120, poll=1)
        wait_until(lambda: c.sink.all("ann@dest.example"), 240, advance=True)
