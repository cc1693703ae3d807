"""A disk that finishes no write is named, and in a cluster it stops no mail. `sim_cluster --half-dead` has the other
slow parts, and the times."""

import contextlib

import pytest

from harness.box import Background, Box
from harness.cli import Cli
from harness.cluster import Cluster
from harness.inject import Api, new_token, simple
from harness.ports import free_port
from harness.slow_disk import SlowDisk
from harness.wait import wait_until


@pytest.mark.deadline(240)
def test_the_others_take_over():
    with contextlib.closing(Cluster(config={"queue": {"shards": 3}})) as c:
        disk, api = SlowDisk(c.nodes["queue-1"]), Api(free_port(), new_token(c, "app"))
        http = {"address": f"127.0.0.1:{api.port}", "tokens": f"{c.dir}/tokens"}
        c.start(config={"ingress": {"http": http}})
        c.elections.allow()
        with disk.hangs():
            for i in range(120):  # more than a leader commits without its own disk
                api.ok(simple(f"u{i}@dest.example"), Idempotency_Key=f"key-{i}")
            wait_until(lambda: "The scheduler queue-1 is slow" in Cli(c).run("status").stdout, 60, poll=0.5)
            wait_until(lambda: "queue-1" not in c.wait_leaders().values(), poll=0.5)
            assert c.ready("ingress")
            assert Cli(c).run("drain", "queue-2").returncode == 4
            Cli(c).ok("drain", "queue-1")
            c.sink.wait(n=120)
        Cli(c).ok("undrain", "queue-1")
        c.wait_spread(advance=True)
        c.wait_equal()
        assert len(c.sink.all()) == 120


def test_a_single_machine_names_its_disk():
    with contextlib.closing(Box(config={"queue": {"shards": 1}})) as box:
        disk = SlowDisk(box.processes["scheduler"])
        box.start()
        with disk.hangs():
            client = Background(box.submit, timeout=60)
            wait_until(lambda: "has not finished" in Cli(box).run("status").stdout, 30, poll=0.5)
            assert not box.ready("ingress")
        client.result()
        box.sink.one()
