"""Maintenance while a node of three is down: what would cost the majority is refused, the rest is done and comes to an end."""
import pytest

from harness.cli import Cli
from harness.cluster import Cluster
from harness.wait import wait_until

REFUSED, TIMEOUT = 4, 124


@pytest.mark.deadline(240)
def test_one_of_three_is_down(request):
    cluster = Cluster(request.node.name, {"queue": {"shards": 3}})
    try:
        cluster.start()
        cluster.wait_spread()
        cli = Cli(cluster)
        cli.ok("wait", "ready")
        # Whoever falls in for queue-2 may be the drained node: then it hands over to the third, though the rule names queue-2.
        cli.ok("drain", "queue-1", timeout=100)
        cluster.kill("queue-2")
        wait_until(lambda: set(cluster.leaders().values()) == {"queue-3"} and len(cluster.leaders()) == 3, 60, cluster.leaders)
        cli.ok("wait", "leaders")
        r = cli.run("wait", "ready", "--timeout", "1s")
        assert r.returncode == TIMEOUT and "queue-2 is missing" in r.stderr, r
        cli.ok("undrain", "queue-1", timeout=100)
        for name in ("queue-1", "queue-3"):
            r = cli.run("drain", name)
            assert r.returncode == REFUSED and "majority" in r.stderr, (name, r)
        cli.ok("drain", "queue-2", "--no-wait")
    finally:
        cluster.close()


def test_one_machine(shared):
    cli = Cli(shared)
    cli.ok("wait", "ready", "--timeout", "20s")
    cli.ok("wait", "leaders", "--timeout", "20s")
    assert cli.run("wait", "quorum-plus-one").returncode == REFUSED
