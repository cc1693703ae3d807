"""Problems reach a person: admin.notify_url and `status --check`."""

import contextlib
import json
import os
import signal
import socket

import pytest
from harness import clock, tls
from harness.backups import in_directory
from harness.cli import Cli
from harness.cluster import Cluster
from harness.dkim_keys import DOMAIN, Keys
from harness.milter import Milter
from harness.ports import free_port
from harness.receivers import SECRET, Webhook
from harness.reload import reload
from harness.wait import stays, wait_until


@pytest.fixture
def chat():
    with contextlib.closing(Webhook()) as hook:
        hook.settings = {"admin": {"notify_url": f"{hook.url}/T0PSECRET", "notify_after": "3s"}}
        yield hook


def told(chat, kind):
    bodies = [json.loads(post.body) for post in chat.posts if post.status == 200]
    return [body["state"] for body in bodies if body["problem"]["kind"] == kind]


def wait_told(chat, kind, *states):
    wait_until(lambda: told(chat, kind) == list(states), 60, lambda: [post.body for post in chat.posts], advance=True)


def wait_problems(box, *kinds):
    def problems():
        return box.api.get("/api/v2/status")["problems"]

    wait_until(lambda: sorted(p["kind"] for p in problems()) == sorted(kinds), 90, problems, advance=True)


def check(box):
    result = Cli(box).run("status", "--check")
    return result.returncode, result.stdout.splitlines()[0]


def test_a_taken_port_is_told_once(box, chat):
    chat.rule = lambda post: 500
    with socket.create_server(("127.0.0.1", 0)) as other:
        taken = {"name": "second", "address": f"127.0.0.1:{other.getsockname()[1]}"}
        box.start(config=chat.settings | {"ingress": {"listeners": [*box.base()["ingress"]["listeners"], taken]}})
        wait_problems(box, "listen_failed", "server_failing")
        assert "listener second is closed" in Cli(box).run("wait", "ready").stderr
        assert "T0PSECRET" not in Cli(box).ok("status") + Cli(box).ok("config", "show") + box.log("scheduler").text()
        chat.rule = lambda post: 200
        wait_told(chat, "listen_failed", "begun")
        assert check(box) == (2, "POSTRIDER CRITICAL - health: degraded: listen failed")
        box.restart("scheduler")
        box.restart("ingress")
        stays(lambda: told(chat, "listen_failed") == ["begun"], 8)
    wait_told(chat, "listen_failed", "begun", "ended")
    assert check(box) == (0, "POSTRIDER OK - health: good")


def test_a_cluster_tells_once(chat):
    with contextlib.closing(Cluster("notify", chat.settings)) as c:
        c.start()
        Cli(c).ok("dest", "suspend", "*")
        wait_told(chat, "delivery_paused", "begun")
        first = c.wait_leaders()[0]
        c.nodes[first].stop()
        wait_told(chat, "node_down", "begun")
        second, last = c.running()
        c.nodes[second].stop()
        wait_told(chat, "majority_lost", "begun")
        c.nodes[last].stop()
        c.nodes[last].start()
        stays(lambda: told(chat, "majority_lost") == ["begun"], 10)
        c.nodes[first].start()
        c.nodes[second].start()
        wait_told(chat, "majority_lost", "begun", "ended")
        wait_told(chat, "node_down", "begun", "ended")
        assert told(chat, "delivery_paused") == ["begun"]
        Cli(c).ok("dest", "resume", "*")
        wait_told(chat, "delivery_paused", "begun", "ended")


def test_exit_codes_and_an_expiring_certificate(box):
    assert check(box)[0] == 3
    certificate, key = tls.make(box.dir, days=5)
    links = {"url": "https://u.example", "address": f"127.0.0.1:{free_port()}", "certificate": certificate, "key": key}
    box.start(config={"feedback": {"keys": [{"secret": SECRET}], "unsubscribe": links}})
    wait_problems(box, "certificate_expiring")
    assert check(box) == (1, "POSTRIDER WARNING - health: good")
    samples = box.admin("ingress").metrics().samples
    assert "unsubscribe" in [labels["name"] for name, labels, end in samples if "certificate_not_after" in name and end]
    box.stop()
    assert check(box) == (2, "POSTRIDER CRITICAL - no scheduler answers")


@pytest.mark.parametrize("words", [["--chek"], ["now"], ["--timeout", "soon"], ["--limit", "1"], ["--timeout"]])
def test_wrong_arguments_are_no_emergency(box, words):
    result = Cli(box).run("status", "--check", *words)
    assert result.returncode == 3 and result.stdout.startswith("POSTRIDER UNKNOWN") and result.stderr


def test_a_hung_scheduler_is_critical_before_nrpe_gives_up(box):
    box.start(roles=["scheduler"])
    box.processes["scheduler"].signal(signal.SIGSTOP)
    try:
        result = Cli(box).run("status", "--check", timeout=25)
    finally:
        box.processes["scheduler"].signal(signal.SIGCONT)
    assert (result.returncode, result.stdout) == (2, "POSTRIDER CRITICAL - no scheduler answers\n")


def test_mail_that_cannot_be_signed(box):
    keys = Keys(box)
    keys.new("s", type_="ed25519")
    path = keys.entries[0]["key_file"]
    os.rename(path, path + ".away")
    box.start(config=keys.config()).submit(sender=f"a@{DOMAIN}")
    wait_problems(box, "load_failed", "mail_stuck")
    os.rename(path + ".away", path)
    reload(box, {})
    wait_problems(box)


def test_servers_that_come_back(box, chat):
    chat.rule, port = lambda post: 503, free_port()
    relay = box.new_sink(host=box.host())
    relay.down()
    box.start(
        config={
            "ingress": {"milters": [{"name": "m", "address": f"inet:127.0.0.1:{port}", "default_action": "accept"}]},
            "events": {
                "consumers": [{"name": "app", "type": "webhook", "webhook": {"url": chat.url, "secret": SECRET}}]
            },
            "routes": [{"domain": "partner.example", "via": f"[{relay.host}]:{relay.port}"}],
        }
    )
    box.submit("b@partner.example")
    wait_problems(box, "no_delivery", *["server_failing"] * 2)
    box.submit()
    wait_problems(box, *["server_failing"] * 3)
    chat.rule = lambda post: 200
    relay.up()
    with Milter(port):
        clock.advance(10)  # the ingress leaves a failed milter alone for a while
        box.submit()
        Cli(box).ok("queue", "flush")
        wait_problems(box)


def test_a_cluster_that_depends_on_one_machine():
    config = {"sources": [{"name": "out", "ipv4": "127.0.0.9"}], "pools": [{"name": "default", "sources": ["out"]}]}
    with contextlib.closing(Cluster("single", config, deliverers=2)) as c:
        c.start([*c.nodes, "ingress", "deliverer"])
        wait_problems(c, "single_sender")
        c.processes["deliverer-2"].start()
        wait_problems(c)


@pytest.mark.deadline(300)
def test_backups_in_a_directory_on_each_machine():
    token = {"name": "backup", "role": "admin", "content": True, "token": "b" * 30}
    with contextlib.closing(Cluster("scattered", {"admin": {"tokens": [token]}})) as c:
        backup = in_directory(c.dir) | {"to": "/proc/self/cwd/storage"}
        for name, node in c.nodes.items():
            node.directory = f"{c.dir}/{name}"
            os.makedirs(f"{node.directory}/storage")
        c.start(config={"backup": backup})

        def problems():
            return str(Cli(c).json("status")["problems"])

        wait_until(lambda: "the same storage" in problems(), 150, problems, poll=2, advance=True)
