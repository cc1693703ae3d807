"""What a large cluster costs when nothing happens, and that it works with 48 schedulers."""

import collections
import contextlib
import itertools
import random
import signal
import subprocess
import threading
import time

import pytest
from harness.cli import Cli
from harness.cluster import Cluster
from harness.customers import Customers
from harness.inject import Api
from harness.many import submit_many
from harness.ports import free_port
from harness.wait import wait_until

LANES = 4


def frames(c, role, **labels):
    return c.admin(role).metrics().sum("postrider_bus_messages_total", **labels)


def wait_until_only_lane_0_beats(c):
    """Lane 0 gets three frames for each heartbeat. With all lanes there would be as many for each of them."""

    def quiet():
        began, before = time.monotonic(), [frames(c, role) for role in ("ingress", "deliverer")]
        wait_until(lambda: time.monotonic() > began + 2, 10)
        each = [frames(c, role) - n for role, n in zip(("ingress", "deliverer"), before, strict=True)]
        return max(each) < 10 * len(c.running()) * (time.monotonic() - began)

    wait_until(quiet, 60, "idle links send no heartbeats")


def test_idle_links_are_silent_and_still_notice_what_happens():
    config = {"ingress": {"threads": LANES}, "delivery": {"threads": LANES}, "log": {"level": "info"}}
    with contextlib.closing(Cluster("idle", config)) as c:
        c.start()
        wait_until_only_lane_0_beats(c)
        assert len(c.api.get("/api/v1/status")["peers"]) == 2 * LANES
        hung = c.leaders()[0]
        log = c.processes["deliverer"].log
        c.nodes[hung].signal(signal.SIGSTOP)
        try:
            wait_until(lambda: len({e["lane"] for e in log.events("lane_lost", node=hung)}) == LANES, 60, log.tail)
            for i in range(2 * LANES):
                submit_many(c, "dest.example", 3, prefix=f"a{i}-")
            c.sink.wait(n=6 * LANES, timeout=60)
        finally:
            c.nodes[hung].signal(signal.SIGCONT)
        c.wait_spread()
        wait_until_only_lane_0_beats(c)
        c.kill("deliverer")
        for name in c.nodes:
            wait_until(
                lambda name=name: len(c.admin(name).get("/api/v1/status")["peers"]) == LANES,
                60,
                "all its lanes are gone",
            )


class Sender(threading.Thread):
    """One tenant's program. It repeats a request with its key until all recipients are accepted."""

    def __init__(self, c, port, name, key):
        super().__init__(daemon=True)
        self.domain, self.accepted, self.stopping = f"{name}.example", [], False
        made = Customers(c).add_tenant(
            name, [{"name": self.domain, "selector": "s", "private_key": key}], connections=10
        )
        Customers(c).verified_domain(name, self.domain)
        self.api = Api(port, made["credentials"][0]["secret"])

    def run(self):
        for n in itertools.takewhile(lambda _: not self.stopping, itertools.count()):
            to = [f"{self.domain}-{n}-{i}@dest.example" for i in range(5)]
            body = {"from": f"news@{self.domain}", "subject": "News", "text": "Hello", "recipients": to}
            headers = {"Idempotency_Key": f"key-{n}"}
            wait_until(lambda body=body, headers=headers: self.api.post(body, **headers)[0] == 200, 300, to[0], poll=1)
            self.accepted += to
            due = time.monotonic() + 2
            wait_until(lambda due=due: time.monotonic() > due, 10, poll=0.5)


@pytest.mark.soak
@pytest.mark.deadline(1500)
def test_48_schedulers():
    config = {
        "queue": {"shards": 4, "hold_time": "20s"},
        "events": {"enabled": True},
        "suppression": {"enabled": True},
        "statistics": {"enabled": True},
        "log": {"level": "warn"},
    }
    key = subprocess.run(
        ["openssl", "genpkey", "-algorithm", "ed25519"], capture_output=True, text=True, check=True
    ).stdout
    rng, port = random.Random(1), free_port()
    with contextlib.closing(Cluster("large", config, size=48)) as c:
        c.start(list(c.processes), config={"ingress": {"http": {"address": f"127.0.0.1:{port}"}}})
        c.wait_leaders(timeout=300)
        senders = [Sender(c, port, f"shop{i}", key) for i in range(6)]
        for s in senders:
            s.start()

        def flows():
            have = len(c.sink.all())
            wait_until(lambda: len(c.sink.all()) >= have + 150, 300, "mail flows")

        for victim in rng.sample(sorted(c.nodes)[1:], 4):
            flows()
            c.kill(victim)
            flows()
            assert victim in wait_until(lambda: Cli(c).run("status", timeout=60).stdout, 120)
            c.run(victim)
            c.wait_ready([victim], timeout=180)
        for s in senders:
            s.stopping = True
        for s in senders:
            s.join(400)
        accepted = {to for s in senders for to in s.accepted}

        def arrived():
            return collections.Counter(t.rcpts[0] for t in c.sink.all())

        wait_until(lambda: accepted <= set(arrived()), 300, lambda: sorted(accepted - set(arrived()))[:10], poll=1)
        assert set(arrived().values()) == {1}
        assert all(t.content.startswith(b"DKIM-Signature:") for t in c.sink.all())
        assert c.api.status_of("/") == 200
        for page in "status", "cluster", "destinations", "tenants", "stats?step=auto":
            wait_until(lambda page=page: not c.api.get(f"/api/v2/{page}").get("missing_shards"), 120, page, poll=2)
        print(f"{len(accepted)} messages in {c.shard_count()} shards")
