"""`one_process: true`: scheduler, deliverer and ingress in one process do what three do, and end and return together."""
import os
import random
import signal
import subprocess
import time

import pytest

from harness.box import BIN, Box, Process, program, root_option
from harness.load import ACCEPTED, Load
from harness.oracle import Oracle
from harness.smtp import mail
from harness.wait import wait_until

SEED = 20261223
CONNECTIONS = 8
CONFIG = {"one_process": True, "log": {"level": "info"},
          "queue": {"hold_time": "20s", "retry": ["1s", "2s"], "retry_jitter": "10%"},
          "limits": [{"destination": "*", "connections": CONNECTIONS}]}


@pytest.fixture
def one():
    """A box whose roles are all in one process."""
    box = Box("one", CONFIG)
    node = Process("node", [program("postrider-node"), "-c", box.config_path] + root_option(), box.dir)
    box.node = node
    box.processes = {role: node for role in box.processes}
    box.write_config()
    for d in (box.config["data_dir"], box.config["runtime_dir"]):
        os.makedirs(d, mode=0o700, exist_ok=True)
    node.start()
    box.wait_ready()
    yield box
    box.close()


def test_mail_of_each_size(one):
    """Bodies are passed on without a copy, so the sender must not touch them again."""
    sizes = [1, 1500, 70_000, 300_000, 3_000_000]
    for size in sizes * 2:
        line = "x" * 70 + "\r\n"
        content = mail(body=line * (size // len(line) + 1))
        name = f"u{size}.{random.randrange(10**9)}@dest.example"
        one.submit(name, content)
        assert one.sink.one(name).content.endswith(content[-size:])
    one.queue_empty()


def test_killed_under_load(one):
    rng = random.Random(SEED)
    load = Load(one.address, sessions=8, seed=SEED).start()
    kills = []
    for i in range(6):
        done = load.books.count(ACCEPTED)
        wait_until(lambda: load.books.count(ACCEPTED) >= done + 20, 60, f"mail flows before round {i}")
        moment = time.monotonic() + rng.uniform(0, 0.25)
        wait_until(lambda: time.monotonic() >= moment, 5, poll=0.001)
        kills.append((time.time(), CONNECTIONS))
        one.node.kill()
        one.node.start()
        one.wait_ready()
    books = load.stop()
    wait_until(lambda: not one.messages(), 120, lambda: f"queue empties, has {one.messages()[:5]}")
    wrong = Oracle(books, one.sink.all(), kills=kills).check()
    assert not wrong, "\n".join(wrong[:20])


def test_restarted_under_load(one):
    """In order: the ingress ends first and the scheduler last, so nothing comes twice."""
    load = Load(one.address, sessions=6, seed=SEED, pause=0.01).start()
    for _ in range(3):
        done = load.books.count(ACCEPTED)
        wait_until(lambda: load.books.count(ACCEPTED) >= done + 20, 60, "mail flows")
        assert one.node.stop() == 0, one.node.log.tail()
        one.node.start()
        one.wait_ready()
    books = load.stop()
    wait_until(lambda: not one.messages(), 120, lambda: f"queue empties, has {one.messages()[:5]}")
    wrong = Oracle(books, one.sink.all()).check()
    assert not wrong, "\n".join(wrong[:20])


def test_reload_reaches_all_three(one):
    one.write_config({"log": {"level": "debug"}})
    one.node.signal(signal.SIGHUP)
    for role in ("scheduler", "deliverer", "ingress"):
        wait_until(lambda: any("config_reloaded" in line and f"postrider-{role}" in line for line in one.node.log.text().splitlines()), 30,
                   f"{role} has reloaded")


def test_none_runs_alone(one):
    """A second one cannot have the queue: all of it ends, with an exit code."""
    r = subprocess.run([program("postrider-node"), "-c", one.config_path] + root_option(), capture_output=True, text=True, timeout=60)
    assert r.returncode == 1, r.stderr
    assert one.ready("scheduler")


def test_run_starts_one(box):
    """`postrider run` has one child for all three roles."""
    box.write_config(CONFIG)
    os.chmod(box.dir, 0o755)  # as root it starts them as somebody else
    run = Process("run", [os.path.join(BIN, "postrider"), "run", "-c", box.config_path], box.dir)
    run.start()
    try:
        wait_until(lambda: "postrider-ingress started" in run.log.text(), 60, run.log.tail)
        children = subprocess.run(["ps", "-o", "comm=", "--ppid", str(run.pid)], capture_output=True, text=True, check=False).stdout
        assert "postrider-node" in children and "postrider-sched" not in children, children + run.log.tail()
    finally:
        run.stop()


def test_reload_of_one_daemon(one):
    """Who asks one of them over its API gets one reload, not one of each."""
    def ask():
        for role in ("ingress", "deliverer", "scheduler"):
            assert one.admin(role).request("POST", "/api/v1/config", b"{}")[0] == 200

    ask()
    one.node.signal(signal.SIGHUP)  # which is for all
    one.node.log.wait("config_reloaded", 6)
    ask()
    assert len(one.node.log.wait("config_reloaded", 9)) == 9
