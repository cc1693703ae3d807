"""What a cluster's machines send each other is encrypted, and goes only to a scheduler that proves its key."""

import contextlib
import functools
import itertools
import os
import socket
import subprocess
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import quote

import pytest
from harness import netns, tls
from harness.admin import TOKEN, TOKENS, Admin
from harness.box import BIN, Box
from harness.capture import Capture, own_network
from harness.cli import Cli
from harness.cluster import Cluster
from harness.hosted import Hosted
from harness.joined import DOMAIN, SUPPRESSED, Joined
from harness.machines import Machine
from harness.previous import OLD, old_version
from harness.smtp import mail
from harness.wait import holds, wait_until

READER, TEXT = "annabel.private@dest.example", "the code is purple-otter-4711"
WITH_CONTENT = {"admin": {"tokens": [{**TOKENS[0], "content": True}]}}
ADMIN_PORT = 3  # counted from a scheduler's first port


@pytest.fixture
def network():
    if why := netns.why_not():
        pytest.skip(why)
    with own_network():
        yield


def found(traffic, *secrets):
    return [s for s in (*secrets, "Authorization", "/api/v") if s.encode() in traffic]


def has_text(folder):
    return any(TEXT.encode() in f.read_bytes() for f in Path(folder).rglob("*") if f.is_file())


@pytest.mark.deadline(300)
def test_a_joined_cluster_sends_nothing_in_clear(network):
    with contextlib.closing(Joined(config={"queue": {"compression": False}})) as c, Capture() as wire:
        first, second = c.grow(2).sign_up().machines
        site = Hosted(c)
        site.secret = c.secret
        http = {"dialects": ["mailgun"], "http": {"address": f"127.0.0.1:{site.port}"}}
        edge = c.join(c.new_machine(roles=("ingress",), config={"ingress": http}))
        c.wait_ready()
        first.cli.ok("dest", "suspend", "dest.example")
        with c.smtp_of(edge) as client:
            assert client.cmd("AUTH PLAIN " + c.login()).code == 235
            id_ = client.message(f"news@{DOMAIN}", READER, mail(to=READER, body=TEXT + "\r\n"))

        for here, there in ((first, second), (second, first)):
            assert READER in here.cli.ok("queue", "list", "-o", "json")
            assert TEXT in here.cli.ok("msg", "cat", id_)
            assert SUPPRESSED in here.cli.ok("suppress", "list")
            here.cli.ok("snapshot", "save", copy := f"{c.dir}/copy-{there.name}", "--node", there.node)
            assert has_text(copy)
        # The ingress asks a scheduler, with the tenant's credential.
        assert site.request("DELETE", f"/v3/{DOMAIN}/bounces/{quote(READER)}")[0] == 404
        first.cli.ok("dest", "resume", "dest.example")
        c.sink.wait(READER)

        token = Path(first.data, "cluster/admin-token").read_text().strip()
        plain = Admin(f"127.0.0.1:{second.port + ADMIN_PORT}")
        assert plain.status_of("/livez") == plain.status_of("/metrics") == 200

    outside = (edge.listen_port, c.smtp_port, site.port)
    assert found(wire.of(*outside), READER, TEXT)[:2] == [READER, TEXT]
    assert all(len(wire.of(m.port + ADMIN_PORT)) > 10000 for m in (first, second))
    assert not found(wire.without(*outside), "annabel.private", TEXT, SUPPRESSED, token, c.secret)


def test_a_job_that_has_only_the_join_secret_is_private(network):
    """As the chart's Jobs: they know the name of a service, and no scheduler's key."""
    with contextlib.closing(Box("job", WITH_CONTENT)) as box:
        pod, job = Machine(box, "pod-0"), Machine(box, "job")
        secrets = [{"name": "scheduler", "role": "scheduler", "secret": TOKEN}]
        cluster = {"seeds": [f"tcp://{pod.address}"], "founders": [pod.name], "join_secrets": secrets}
        admin = {"scheduler": f"127.0.0.1:{pod.port + ADMIN_PORT}"}
        pod.write_config({"admin": admin, "cluster": {**cluster, "node": pod.name, "address": f"tcp://{pod.address}"}})
        job.write_config({"admin": admin, "cluster": cluster})
        pod.start("scheduler")
        with Capture() as wire:
            job.cli.ok("wait", "leaders", "--timeout", "50s")
            holds(lambda: job.cli.ok("dest", "suspend", "private.example"))
            job.cli.ok("snapshot", "save", f"{box.dir}/copy")
            job.write_config({"cluster": {"join_secrets": [{**secrets[0], "secret": "x" * 32}]}})
            refused = job.cli.run("suspensions")
        assert refused.returncode != 0 and "does not prove the key" in refused.stderr, refused
        assert wire.of(pod.port + ADMIN_PORT) and not found(wire.without(), TOKEN, "private.example")
        pod.stop("scheduler")


@contextlib.contextmanager
def listed(config=None):
    with contextlib.closing(Cluster("listed", {**WITH_CONTENT, **(config or {})}, keys=True)) as c:
        c.allow(c.new_key("ingress", "edge-1", "roles"))
        c.allow(c.new_key("deliverer", "out-1", "roles"))
        yield c


def complaint_about(c, node, file):
    """Of a command that calls that node itself."""
    return Cli(c).run("-c", file, "snapshot", "save", f"{c.dir}/copy", "--node", node, config=False).stderr


def admin_port(c, name):
    return int(c.nodes[name].node["admin"].rpartition(":")[2])


@contextlib.contextmanager
def web_server(port, context):
    """Yields the header fields of the requests that it has got."""
    requests = []

    class Handler(BaseHTTPRequestHandler):
        timeout = 2

        def do_GET(self):
            requests.append(dict(self.headers))
            self.send_error(404)

        do_POST = do_GET

        def log_message(self, *_):
            pass

    with ThreadingHTTPServer(("127.0.0.1", port), Handler) as server:
        if context:
            server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield requests
        server.shutdown()


def test_another_server_at_a_schedulers_address_gets_no_request():
    """Not even with written_for still in the file, once the upgrade is final."""
    with listed({"written_for": "0.6.0"}) as c:
        c.start(list(c.nodes))
        note = Path(c.data_of("queue-1"), "cluster/upgrade")
        wait_until(lambda: note.exists() and note.read_text() == "final\n", 30, "the upgrade is final")
        assert c.nodes["queue-3"].stop() == 0
        certificate, key = tls.make(c.dir, "localhost")
        for context in (None, tls.server_context(certificate, key)):
            with web_server(admin_port(c, "queue-3"), context) as requests:
                status, body, _ = c.admin("queue-1").request("GET", "/api/v1/status?node=queue-3")
                assert status == 503 and b"does not prove the key" in body, body
                assert "queue-3 does not answer" in complaint_about(c, "queue-3", c.config_of("queue-1"))
                assert not requests
        # A machine without a scheduler can only go by its file.
        with web_server(admin_port(c, "queue-3"), None) as requests:
            c.write_config({"written_for": None})
            assert "queue-3 does not answer" in complaint_about(c, "queue-3", c.config_path)
            assert not requests
            c.write_config()
            complaint_about(c, "queue-3", c.config_path)
            assert requests


def test_silent_connections_keep_nobody_out():
    with listed() as c, contextlib.ExitStack() as silent:
        c.start(list(c.nodes))
        for _ in range(300):
            silent.enter_context(socket.create_connection(("127.0.0.1", admin_port(c, "queue-2"))))
        assert c.admin("queue-1").get("/api/v1/status", node="queue-2")
        assert c.admin("queue-2").status_of("/livez") == 200
        assert c.nodes["queue-2"].stop() == 0


@pytest.mark.skipif(not OLD, reason="POSTRIDER_OLD_BIN names no earlier version")
@pytest.mark.deadline(400)
def test_an_upgrade_makes_it_private_and_commands_work_meanwhile(network):
    with listed({"written_for": old_version(), "queue": {"shards": 3}}) as c:

        def install(folder, names, setting=None):
            c.write_config(setting)
            for p in map(c.processes.get, names):
                assert p.popen is None or p.stop() == 0
                p.argv[0] = os.path.join(folder, os.path.basename(p.argv[0]))
                p.start()
            c.wait_ready(names)
            c.wait_spread()
            c.write_config()  # the old command refuses rollback_to

        def commands_work(folder):
            """On a machine without a scheduler, and on one with."""
            for file in (c.config_path, c.config_of("queue-1")):
                run = functools.partial(subprocess.check_output, text=True, timeout=90)
                assert READER in run([f"{folder}/postrider", "-c", file, "queue", "list", "-o", "json"])
                run([f"{folder}/postrider", "-c", file, "wait", "quorum-plus-one", "--timeout", "60s"])

        c.start([])
        install(OLD, list(c.processes))
        Cli(c).ok("dest", "suspend", "dest.example")
        c.submit(READER)
        held = {"rollback_to": old_version()}
        for folder, names, setting in (
            (BIN, ["queue-1"], held),
            (BIN, ["queue-2", "queue-3"], held),
            (OLD, ["queue-2"], None),
            (BIN, ["queue-2"], None),
        ):
            install(folder, names, setting)
            commands_work(OLD)
            commands_work(BIN)
            for asked, other in itertools.permutations(c.nodes, 2):
                assert c.admin(asked).get("/api/v1/status", node=other)
        with Capture() as wire:
            commands_work(BIN)
            Cli(c).ok("snapshot", "save", f"{c.dir}/copy")
        assert all(wire.of(admin_port(c, name)) for name in c.nodes)
        assert not found(wire.without(), READER, TOKEN)
