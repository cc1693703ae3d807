"""Machines join with a token, or by themselves with a join secret."""

import os
import shutil

import pytest
from harness.admin import Admin, ApiError
from harness.box import SIGHUP, Box, Process, program, root_option
from harness.cli import Cli
from harness.cluster import Cluster
from harness.machines import Machine, five_ports
from harness.manual import lines
from harness.ports import usable
from harness.smtp import Smtp, mail
from harness.wait import wait_until

QUIET = {"log": {"level": "info"}, "ingress": {"threads": 1}}


def members(admin):
    try:
        return {m["name"]: m for m in admin.get("/api/v1/cluster")["members"]}
    except (OSError, ApiError):
        return {}


def votes_everywhere(admin, count):
    shards = admin.get("/api/v1/cluster")["shards"]
    return shards and all(sum(m["role"] == "voter" for m in s["members"]) == count for s in shards)


def send_through(machine, box, to):
    wait_until(lambda: machine.is_ready("ingress"), 60, machine.process("ingress").log.tail)
    with Smtp(("127.0.0.1", machine.listen_port)) as c:
        c.message("sender@src.example", to, mail())
    box.sink.wait(to)


@pytest.fixture(scope="module")
def first():
    """A single machine with waiting mail, whose first token has made it a cluster of one."""
    box = Box("join", QUIET).start()
    box.cli = Cli(box)
    box.port = five_ports()
    box.seed = f"127.0.0.1:{box.port}"
    box.cli.ok("dest", "suspend", "*")
    box.submit("waiting@dest.example")
    assert box.api.status_of("/api/v1/cluster") == 404
    assert "--address" in box.cli.run("join-token", "create").stderr
    assert all(usable(box.port + i) for i in range(5))
    box.cli.ok(*lines("scaling.md", "join-token create")[0].replace("10.0.0.1", box.seed).split()[1:])
    yield box
    box.close()


def token(box, *more):
    return box.cli.ok("join-token", "create", "-o", "name", *more).strip()


def test_only_a_valid_token_lets_a_machine_in(first):
    edge = Machine(first, "edge")
    good, short, revoked = (
        token(first, "--role", "ingress"),
        token(first, "--for", "1s"),
        first.cli.json("join-token", "create"),
    )
    first.cli.ok("join-token", "revoke", revoked["id"])
    wait_until(lambda: len(first.cli.json("join-token", "list")) == 2, 30, "the short token expires")

    def refused(text, *words):
        r = edge.join(first.seed, *words)
        assert r.returncode == 6 and text in r.stderr, r.stderr
        log = first.log("scheduler")
        wait_until(
            lambda: any(text in e["reason"] for e in log.events("audit", act="join", status="403")), 30, log.tail
        )

    refused("does not know this token", good[:-1] + ("0" if good[-1] != "0" else "1"))
    refused("does not know this token", revoked["token"])
    refused("has expired", short)
    refused("for another role", good, "--role", "scheduler")
    assert os.listdir(f"{edge.data}/cluster") == []
    assert [k["node"] for k in first.cli.json("keys", "joined")] == ["mx.test.example"] * 2
    assert edge.join(first.seed, good).returncode == 0
    refused("used already", good)
    assert good not in first.log("scheduler").text()

    edge.start("ingress")
    wait_until(lambda: edge.is_ready("ingress"), 60, edge.process("ingress").log.tail)
    first.cli.ok("keys", "revoke", "edge")
    first.log("scheduler").wait("bus_refused")
    wait_until(lambda: not edge.is_ready("ingress"), 60, "the ingress is locked out")
    edge.stop("ingress")


def test_an_interrupted_join_is_repeated(first):
    late, secret = Machine(first, "late"), token(first, "--role", "ingress")
    os.makedirs(f"{late.data}/cluster/roster")  # so the answer cannot be stored
    assert late.join(first.seed, secret).returncode == 1
    os.rmdir(f"{late.data}/cluster/roster")
    other = Machine(first, "other")
    assert "used already" in other.cli.run("join", first.seed, "--token", secret, "--node", "late").stderr
    assert late.join(first.seed, secret).returncode == 0
    late.start("ingress")
    wait_until(lambda: late.is_ready("ingress"), 60, late.process("ingress").log.tail)
    late.stop("ingress")


@pytest.mark.deadline(240)
def test_one_machine_grows_to_three_without_a_restart(first):
    two, three = Machine(first, "two"), Machine(first, "three")
    both = token(first, "--uses", "2")
    assert "running scheduler" in two.cli.run("join", first.seed, "--token", both, "--node", "mx.test.example").stderr
    printed = lines("scaling.md", "--token TOKEN")[0].replace("10.0.0.1:7101", first.seed).replace("TOKEN", both)
    two.cli.ok(*printed.split()[1:], "--node", "two", "--address", two.address)
    assert first.cli.run("wait", "quorum-plus-one", "--timeout", "1s").returncode == 124
    two.start("scheduler")
    wait_until(lambda: votes_everywhere(first.api, 2), 90, two.process("scheduler").log.tail)
    assert three.join(two.address, both).returncode == 0  # through a node that does not lead
    three.start("scheduler", "ingress")
    wait_until(lambda: votes_everywhere(first.api, 3), 90, three.process("scheduler").log.tail)
    assert members(first.api)["two"]["zone"] == "rack-2"
    two.cli.ok("wait", "quorum-plus-one")
    with pytest.raises(ApiError, match="401"):
        Admin(f"127.0.0.1:{two.port + 3}").get("/api/v1/join", node="three")

    # The first ingress and deliverer have never been told of the others, and their only scheduler is gone.
    first.processes["scheduler"].kill()
    wait_until(lambda: two.cli.run("dest", "resume", "*") and first.sink.all("waiting@dest.example"), 60)
    first.submit("after@dest.example")
    first.sink.wait("after@dest.example")
    first.processes["scheduler"].start()
    send_through(three, first, "third@dest.example")
    two.cli.ok("wait", "quorum-plus-one")
    assert first.api.metrics().sum("postrider_bus_refused_total") == 0, first.log("scheduler").text()
    assert three.admin("ingress").metrics().sum("postrider_bus_refused_total") == 0

    two.stop("scheduler")
    moved = f"tcp://127.0.0.1:{five_ports()}"
    two.write_config({"cluster": {"address": moved, "zone": "c"}})
    two.start("scheduler")
    wait_until(lambda: members(first.api).get("two", {}).get("address") == moved, 60, two.process("scheduler").log.tail)
    assert members(first.api)["two"]["zone"] == "c"
    first.cli.ok("wait", "quorum-plus-one")

    three.stop("ingress")
    first.cli.ok("member", "remove", "three")
    three.process("scheduler").log.wait("removed_from_cluster")
    three.process("scheduler").kill()
    wait_until(lambda: "three" not in open(f"{first.dir}/data/cluster/roster", encoding="ascii").read(), 30)
    two.stop("scheduler")


@pytest.mark.deadline(240)
def test_daemons_found_and_join_a_cluster_from_settings_alone(box):
    box.overrides = {**QUIET, "admin": {"tokens": [{"name": "ops", "role": "admin", "token": "t" * 24}]}}
    pods = [Machine(box, f"pod-{i}") for i in range(3)]
    lanes = Machine(box, "lanes")
    secrets = [
        {"name": role, "role": role, "secret": role.ljust(32, "x")} for role in ("scheduler", "ingress", "deliverer")
    ]
    cluster = {
        "seeds": [f"tcp://localhost:{p.port}" for p in pods[:2]],
        "founders": ["pod-0", "pod-1"],
        "join_secrets": secrets,
    }
    lanes.write_config({"cluster": {**cluster, "join_secrets": secrets[1:]}})
    lanes.start("ingress", "deliverer")
    for pod in pods:
        pod.write_config(
            {"cluster": {**cluster, "node": pod.name, "address": f"tcp://{pod.address}", "zone": pod.name}}
        )
        pod.start("scheduler")
    last = pods[2].process("scheduler").log
    wait_until(lambda: len(members(pods[0].admin())) == 3 and votes_everywhere(pods[0].admin(), 3), 90, last.tail)
    before = members(pods[0].admin())
    assert [m["zone"] for m in before.values()] == ["pod-0", "pod-1", "pod-2"]
    send_through(lanes, box, "pods@dest.example")

    # Scaled down, and up again with the old volume.
    pods[2].stop("scheduler")
    pods[0].cli.ok("member", "remove", "pod-2")
    pods[2].start("scheduler")
    wait_until(lambda: "pod-2" in members(pods[0].admin()) and votes_everywhere(pods[0].admin(), 3), 90, last.tail)
    assert members(pods[0].admin())["pod-2"]["id"] > before["pod-2"]["id"]

    # The first founder without its volume founds nothing.
    pods[0].process("scheduler").kill()
    shutil.rmtree(pods[0].data)
    os.makedirs(pods[0].data)
    pods[0].start("scheduler")
    wait_until(lambda: pods[1].admin().get("/api/v1/cluster")["pending"], 60, pods[0].process("scheduler").log.tail)
    pods[1].cli.ok("member", "replace", "pod-0")
    assert pods[0].process("scheduler").log.text().count("cluster_founded") == 1
    lanes.stop("ingress", "deliverer")
    for pod in pods:
        pod.stop("scheduler")


def test_one_process_grows_reloads_and_restarts(box):
    node = Process("node", [program("postrider-node"), "-c", box.config_path, *root_option()], box.dir)
    box.processes = dict.fromkeys(box.processes, node)
    box.start(roles=["scheduler"], config={**QUIET, "one_process": True}).wait_ready()
    words = Cli(box).ok("join-token", "create", "--role", "scheduler", "--address", f"127.0.0.1:{five_ports()}").split()
    two = Machine(box, "two")
    two.cli.ok(*words[1:], "--node", "two", "--address", two.address)
    two.start("scheduler")
    wait_until(lambda: votes_everywhere(box.api, 2), 90, node.log.tail)
    two.process("scheduler").log.wait("lane_up", n=2)
    node.signal(SIGHUP)
    node.log.wait("config_reloaded", n=3)
    assert not node.log.events("config_needs_restart")
    assert "Invalid argument" not in node.log.text()
    assert node.stop() == 0, node.log.tail()
    node.start()
    box.wait_ready()
    box.submit("restarted@dest.example")
    box.sink.wait("restarted@dest.example")
    two.stop("scheduler")


def test_a_scheduler_joins_a_listed_cluster_and_accepts_its_keys(request):
    c = Cluster(request.node.name, QUIET, size=1, keys=True)
    try:
        port = five_ports()
        c.listed[0].update(
            {name: f"tcp://127.0.0.1:{port + i}" for i, name in enumerate(("address", "bulk_address", "peer_address"))}
        )
        c.allow(c.new_key("ingress", "edge-1", "roles"))
        c.allow(c.new_key("deliverer", "out-1", "roles"))
        c.start()
        two = Machine(c, "two")
        assert (
            two.join(
                f"127.0.0.1:{port}", Cli(c).ok("join-token", "create", "--role", "scheduler", "-o", "name").strip()
            ).returncode
            == 0
        )
        two.start("scheduler")
        wait_until(lambda: votes_everywhere(c.api, 2), 90, two.process("scheduler").log.tail)
        for role in ("ingress", "deliverer"):
            two.process("scheduler").log.wait("lane_up", role=role)
        two.process("scheduler").kill()
    finally:
        c.close()
