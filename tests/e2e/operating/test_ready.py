"""Ready means connected: whoever has waited for it can send mail, whichever thread takes it."""

import contextlib
import os
import socket

import pytest

from harness.backups import in_directory
from harness.cli import Cli
from harness.cluster import Cluster
from harness.elections import library
from harness.wait import wait_until

THREADS = 4
TIMEOUT = 124


@pytest.mark.parametrize("asker", ["probe", "command"])
def test_after_a_quick_restart_of_the_scheduler(box, asker):
    box.start(config={"ingress": {"threads": THREADS}, "delivery": {"threads": THREADS}})
    box.processes["scheduler"].kill()
    box.processes["scheduler"].start()
    if asker == "command":
        Cli(box).ok("wait", "ready")
    else:
        wait_until(lambda: all(box.admin(r).status_of("/readyz") == 200 for r in ("scheduler", "ingress", "deliverer")))
    peers = box.api.metrics()
    assert [peers.sum("postrider_bus_peers", role=role) for role in ("ingress", "deliverer")] == [THREADS, THREADS]
    for _ in range(2 * THREADS):
        box.submit()
    box.queue_empty()


@pytest.mark.parametrize("role", ["ingress", "deliverer"])
def test_wait_names_the_daemon_that_is_not_connected(box, role):
    box.start(["scheduler"])
    Cli(box).ok("wait", "ready")  # a machine need not have the others
    box.write_config({"bus": {"address": f"ipc://{box.dir}/nobody"}})
    box.processes[role].start()
    wait_until(lambda: box.admin(role).status_of("/livez") == 200)
    r = Cli(box).run("wait", "ready", "--timeout", "1s")
    assert r.returncode == TIMEOUT and f"the {role} of this machine" in r.stderr, r


def test_a_scheduler_that_is_ready_takes_a_backup(box):
    scheduler = box.processes["scheduler"]
    env = scheduler.environment()
    preload = f"{env.get('LD_PRELOAD', os.environ.get('LD_PRELOAD', ''))} {library('slow_statvfs')}"
    scheduler.environment = lambda: env | {"LD_PRELOAD": preload.strip()}  # it looks at the disk before its jobs start
    box.start(["scheduler"], {"backup": in_directory(box.dir)})
    assert box.api.post("/api/v2/backups", {"rescue": True})["request"] == 1


def test_a_cluster_that_loses_a_node_stays_ready(request):
    c = Cluster(request.node.name, {"queue": {"shards": 3}})

    def links():
        assert [c.admin(role).status_of("/readyz") for role in ("ingress", "deliverer")] == [200, 200]
        return [c.admin(role).metrics().sum("postrider_bus_peers") for role in ("ingress", "deliverer")]

    try:
        c.start(config={"ingress": {"threads": 1}, "delivery": {"threads": 1}})
        c.wait_spread()
        c.wait_ready(["ingress", "deliverer"])
        wait_until(lambda: links() == [3, 3])
        c.kill("queue-2")
        wait_until(lambda: links() == [2, 2])
        c.submit()
    finally:
        c.close()


@pytest.mark.parametrize("setting", ["address", "bulk_address", "peer_address"])
def test_a_scheduler_ends_if_its_port_is_in_use(setting):
    with contextlib.closing(Cluster("taken")) as c:
        node = c.nodes["queue-1"]
        c.start([])
        with socket.create_server(("127.0.0.1", int(node.node[setting].rpartition(":")[2]))):
            node.start()
            wait_until(lambda: not node.running())
        node.kill()
        assert node.popen.returncode == 1 and "bind_failed" in node.log.text()
