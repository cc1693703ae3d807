"""The bus over TCP with CURVE: keys made by the command, accepted and refused keys, and keys that change while mail flows."""
import os
import shutil
import signal
import socket

import pytest

from harness.cli import Cli
from harness.ports import free_port
from harness.smtp import mail
from harness.wait import stays, wait_until

ROLES = {"scheduler": "queue-1", "ingress": "edge-1", "deliverer": "out-1"}


def line(cli, role, node, keys):
    """A new key; its line for the list: [KEY, ROLE, NODE]."""
    return cli.ok("keys", "new", "--role", role, "--node", node, "--dir", keys, config=False).split()


@pytest.fixture
def secured(box):
    """The box with a cluster of one node on loopback; nobody but the node is listed yet. box.keys, box.lines."""
    box.keys = os.path.join(box.dir, "keys")
    cli = Cli(box)
    box.lines = {role: line(cli, role, node, box.keys) for role, node in ROLES.items()}
    box.port = free_port()
    node = {"name": "queue-1", "key": box.lines["scheduler"][0], "address": f"tcp://127.0.0.1:{box.port}",
            "bulk_address": f"tcp://127.0.0.1:{free_port()}", "peer_address": f"tcp://127.0.0.1:{free_port()}"}
    box.overrides = {"cluster": {"node": "queue-1", "nodes": [node], "keys": box.keys}}
    return box


def allow(box, *roles):
    for role in roles:
        Cli(box).ok("keys", "allow", *box.lines[role], "--dir", box.keys, config=False)


def hup(box, role):
    metrics = lambda: box.admin(role).metrics().sum("postrider_config_reloads_total", result="ok")
    before = metrics()
    box.processes[role].signal(signal.SIGHUP)
    wait_until(lambda: metrics() == before + 1, 20, f"{role} reloaded")


def refused(box, reason, role="scheduler"):
    return box.admin(role).metrics().sum("postrider_bus_refused_total", reason=reason)


def test_mail_flows(secured):
    allow(secured, "ingress", "deliverer")
    secured.start()
    for i in range(20):
        secured.submit(f"u{i}@dest.example", mail(f"small {i}"))
    secured.submit("big@dest.example", mail("big", ("x" * 76 + "\r\n") * 40000))
    secured.sink.wait(n=21)
    secured.queue_empty()
    for role in ROLES:
        assert refused(secured, "unknown_key", role) == 0
        assert secured.admin(role).metrics().sum("postrider_bus_refused_total") == 0
    wait_until(lambda: {e["node"].split("/")[0] for e in secured.log("scheduler").events("lane_up")} == {"edge-1", "out-1"})


def test_a_lane_is_let_in_later(secured):
    allow(secured, "ingress")
    secured.start(roles=("scheduler", "ingress"))
    secured.processes["deliverer"].start()
    secured.submit("late@dest.example", mail("waits"))
    wait_until(lambda: refused(secured, "unknown_key") > 0, 20, "refused")
    wait_until(lambda: secured.log("deliverer").events("bus_refused", reason="by_node"), 20, "told on the other side")
    wait_until(lambda: secured.log("scheduler").events("bus_refused", reason="unknown_key", where="127.0.0.1"), 20, "told here")
    assert not secured.sink.all()
    allow(secured, "deliverer")
    hup(secured, "scheduler")
    secured.sink.one("late@dest.example")
    secured.queue_empty()


def test_a_key_of_another_role(secured):
    """A key that is listed for an ingress may connect, but its holder cannot claim to be a deliverer."""
    allow(secured, "ingress")
    key, _, node = secured.lines["deliverer"]
    Cli(secured).ok("keys", "allow", key, "ingress", node, "--dir", secured.keys, config=False)
    secured.start(roles=("scheduler", "ingress"))
    secured.processes["deliverer"].start()
    secured.submit("never@dest.example")
    wait_until(lambda: refused(secured, "spoofed") > 2, 20, "spoofed")
    assert not secured.log("scheduler").events("lane_up", role="deliverer")
    stays(lambda: not secured.sink.all(), 1)


def greeting(mechanism):
    """ZMTP 3.0 (ZeroMQ RFC 23)."""
    return b"\xff" + bytes(8) + b"\x7f\x03\x00" + mechanism.ljust(20, b"\0") + bytes(32)


@pytest.mark.parametrize("mechanism", [b"NULL", b"PLAIN", b"GSSAPI"])
def test_strangers(secured, mechanism):
    allow(secured, "ingress", "deliverer")
    secured.start()
    with socket.create_connection(("127.0.0.1", secured.port), 20) as s:
        s.settimeout(20)
        s.sendall(greeting(mechanism))
        try:
            while s.recv(4096):
                pass
        except ConnectionResetError:
            pass
    wait_until(lambda: refused(secured, "handshake") > 0, 20, "counted")
    secured.submit("fine@dest.example")
    secured.sink.one("fine@dest.example")


def test_keys_change_while_mail_flows(secured):
    allow(secured, "ingress", "deliverer")
    secured.start()
    secured.submit("before@dest.example")
    secured.sink.one("before@dest.example")
    cli, fresh = Cli(secured), os.path.join(secured.dir, "fresh")
    for role in ("ingress", "deliverer"):
        new = line(cli, role, ROLES[role], fresh)
        old = secured.lines[role]
        secured.lines[role] = new
        allow(secured, role)
        hup(secured, "scheduler")
        shutil.move(os.path.join(fresh, role + ".key"), os.path.join(secured.keys, role + ".key"))
        hup(secured, role)
        cli.ok("keys", "deny", old[0], "--dir", secured.keys, config=False)
        hup(secured, "scheduler")
        secured.submit(f"{role}@dest.example")
        secured.sink.one(f"{role}@dest.example")
    secured.queue_empty()
    listed = cli.json("keys", "list", config=True)
    assert {(e["key"], e["role"]) for e in listed} == {(secured.lines[r][0], r) for r in ("ingress", "deliverer")}


@pytest.mark.parametrize("role", ["scheduler", "ingress", "deliverer"])
def test_unusable_keys(secured, role):
    secured.write_config()
    os.makedirs(secured.config["data_dir"], mode=0o700)
    os.makedirs(secured.config["runtime_dir"], mode=0o700)
    path = os.path.join(secured.keys, role + ".key")
    process = secured.processes[role]
    for spoil in (lambda: os.chmod(path, 0o644), lambda: os.unlink(path)):
        spoil()
        process.start()
        assert process.popen.wait(30) == 1
        assert process.log.events("keys_unusable", role=role)
    process.killed = True


def test_the_wrong_key_of_a_node(secured):
    """The list of nodes has another key than the scheduler's own, so the scheduler does not start."""
    secured.overrides["cluster"]["nodes"][0]["key"] = secured.lines["ingress"][0]
    secured.write_config()
    os.makedirs(secured.config["data_dir"], mode=0o700)
    os.makedirs(secured.config["runtime_dir"], mode=0o700)
    process = secured.processes["scheduler"]
    process.start()
    assert process.popen.wait(30) == 1
    assert "cluster.nodes for queue-1" in process.log.text()
    process.killed = True


def test_the_command(secured):
    cli = Cli(secured)
    out = cli.run("keys", "new", "--role", "ingress", "--node", "x", "--dir", secured.keys, config=False)
    assert out.returncode == 4 and "ingress.key" in out.stderr
    assert cli.run("keys", "new", "--role", "king", "--node", "x", config=False).returncode == 2
    assert cli.run("keys", "new", "--role", "ingress", "--node", "a b", config=False).returncode == 2
    shown = cli.json("keys", "show", "--dir", secured.keys, config=False)
    assert {(e["role"], e["node"], e["key"]) for e in shown} == {(r, n, k) for k, r, n in secured.lines.values()}
    secret = next(w for w in open(os.path.join(secured.keys, "ingress.key"), encoding="ascii").read().split() if len(w) == 40
                  and w != secured.lines["ingress"][0])
    for verb in ("show", "list", "check"):
        r = cli.run("keys", verb, "--dir", secured.keys, config=False)
        assert r.returncode == 0 and secret not in r.stdout + r.stderr
    os.chmod(os.path.join(secured.keys, "ingress.key"), 0o644)
    r = cli.run("keys", "check", "--dir", secured.keys, config=False)
    assert r.returncode == 1 and "chmod 600" in r.stderr
    assert cli.run("keys", "show", "--dir", secured.dir + "/nothing", config=False).returncode == 3
    assert cli.run("keys", "deny", secured.lines["ingress"][0], "--dir", secured.keys, config=False).returncode == 3
