"""Schedulers as the chart runs them, with seeds and founders: a rescue, and the restore of an init container."""

import contextlib
import pathlib
import subprocess

import pytest
from harness.backups import in_directory
from harness.box import Box, merge, program, sanitizer_env, save_yaml
from harness.machines import Machine, five_ports
from harness.ports import free_port
from harness.wait import wait_until

TOKEN = "what nobody can guess at all, ever"
HOSTS = [f"127.0.1.{n + 1}" for n in range(3)]
INIT = ("restore", "--new-cluster", "--if-empty")


@pytest.fixture
def pods():
    with contextlib.closing(Box("pods", sink=False)) as box:
        port, admin = five_ports(), free_port(HOSTS)
        box.overrides = {
            "log": {"level": "info"},
            "backup": in_directory(box.dir),
            "admin": {"tokens": [{"name": "cluster", "role": "admin", "content": True, "token": TOKEN}]},
            "cluster": {
                "seeds": [f"tcp://{host}:{port}" for host in HOSTS],
                "founders": [f"queue-{n}" for n in range(3)],
                "join_secrets": [{"name": "scheduler", "role": "scheduler", "secret": TOKEN}],
            },
        }
        own = [
            {"admin": {"scheduler": f"{h}:{admin}"}, "cluster": {"node": f"queue-{n}", "address": f"tcp://{h}:{port}"}}
            for n, h in enumerate(HOSTS)
        ]
        save_yaml(
            f"{box.dir}/job.yaml",
            merge(merge(box.base(), box.overrides), {"admin": {"scheduler": f"queue.test:{admin}"}}),
        )
        yield [Machine(box, f"queue-{n}", config) for n, config in enumerate(own)]


def start(pods):
    for pod in pods:
        pod.start("scheduler")
    wait_until(lambda: pods[0].cli.run("wait", "quorum-plus-one", "--timeout", "5s").returncode == 0, 120)
    wait_until(lambda: [m["voter"] for m in pods[0].cli.json("cluster", "status")[0]["members"]] == [True] * 3, 120)


def lose(*pods):
    for pod in pods:
        pod.process("scheduler").kill()
    for pod in pods:
        pod.wipe()


def job(folder, *words):
    """It knows only a name that has the addresses of all pods."""
    pathlib.Path(folder, "hosts").write_text("".join(f"{host} queue.test\n" for host in HOSTS), encoding="ascii")
    own_hosts = ["unshare", "-rm", "sh", "-c", f'mount --bind {folder}/hosts /etc/hosts && exec "$@"', "-"]
    if subprocess.run([*own_hosts, "true"], capture_output=True, check=False).returncode != 0:
        pytest.skip("no mount namespace")
    argv = [*own_hosts, program("postrider"), "-c", f"{folder}/job.yaml", *words]
    return subprocess.run(
        argv, capture_output=True, text=True, timeout=120, env=sanitizer_env(folder, "job"), check=False
    )


def test_the_init_container_and_a_rescue(pods):
    first, folder = pods[0], pods[0].dir
    assert "there is no backup" in first.cli.run(*INIT).stderr
    start(pods)
    first.cli.ok("tenant", "add", "shop", "--domain", "shop.example")
    first.cli.ok("backup", "now")
    lose(first)
    assert "joins it" in first.cli.run(*INIT).stderr, "one lost volume must not start a second cluster"
    assert not pathlib.Path(first.data, "queue").exists()

    lose(*pods)
    for pod in pods * 2:
        pod.cli.ok(*INIT)
    assert [pathlib.Path(pod.data, "queue").exists() for pod in pods] == [True, False, False]
    start(pods)
    assert "shop" in pods[2].cli.ok("tenant", "list") and "current" in pods[2].cli.ok("secrets", "status")
    assert not pods[1].process("scheduler").log.events("join_connect_failed")
    first.cli.ok("backup", "now")

    wait_until(lambda: pods[2].cli.run("tenant", "add", "later").returncode in (0, 4), 60)
    wait_until(lambda: "later" in pods[2].cli.run("tenant", "list").stdout, 60)
    lose(*pods[:2])
    first.start("scheduler")
    first.process("scheduler").log.wait("started", n=3)
    saved = job(folder, "snapshot", "save", f"{folder}/rescued", "--rescue")
    assert saved.returncode == 0, saved.stderr
    lose(*pods)
    first.cli.ok("restore", "--new-cluster", f"{folder}/rescued")
    first.start("scheduler")
    wait_until(lambda: "later" in first.cli.run("tenant", "list").stdout, 60)
