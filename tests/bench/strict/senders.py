"""The contestants. Each runs in a folder of its own, takes mail at 127.0.0.1:2500, and sends it from all SOURCES."""
import os
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from functools import partial
from pathlib import Path

import yaml

from .model import SITES, SOURCES

BENCH = Path(__file__).resolve().parents[1]
PROGRAMS = Path(os.environ.get("POSTRIDER_BIN", BENCH.parents[1] / "build/release/bin")).resolve()


def run(*words: str | Path) -> None:
    done = subprocess.run(words, capture_output=True, text=True)
    if done.returncode != 0:
        raise RuntimeError(f"{words}: {done.stdout}{done.stderr}")


def configure(folder: Path, nodes: int, addresses: list[str]) -> Path:
    file = folder / "postrider.yaml"
    run(
        PROGRAMS / "postrider",
        "init",
        "--yes",
        "--hostname",
        "relay.bench.example",
        "--domain",
        "bench.example",
        "--user",
        "nobody",
        "--listen",
        "127.0.0.1:2500",
        file,
    )
    config = yaml.safe_load(file.read_text())
    del config["admin"]["dashboard"]  # three nodes cannot share its port
    sources = [{"name": f"ip{n}", "ipv4": address} for n, address in enumerate(addresses)]
    config.update(
        data_dir=f"{folder}/${{env:NODE:-n1}}",
        runtime_dir=f"{folder}/run",
        sendmail={"enabled": False},
        delivery={"refused_networks": []},
        sources=sources,
        pools=[{"name": "default", "sources": [s["name"] for s in sources]}],
    )
    names = [f"n{n + 1}" for n in range(nodes)]
    if nodes > 1:
        members = [
            {"name": n, "address": f"ipc://{folder}/run/{n}", "admin": f"unix:{folder}/run/{n}.http"} for n in names
        ]
        config["cluster"] = {"node": "${env:NODE:-n1}", "nodes": members}
        config["admin"]["deliverer"] = f"unix:{folder}/run/deliverer-${{env:NODE:-n1}}.http"
    file.write_text(yaml.safe_dump(config))
    for name in [*names, "run"]:
        (folder / name).mkdir()
    return file


def start_daemons(folder: Path, nodes: int) -> list[subprocess.Popen[bytes]]:
    file = folder / "postrider.yaml"
    daemons = [(role, f"n{n + 1}") for role in ("scheduler", "deliverer") for n in range(nodes)] + [("ingress", "n1")]
    with open(folder / "log", "ab") as log:
        processes = [
            subprocess.Popen(
                [PROGRAMS / f"postrider-{role}", "--allow-root", "-c", file],
                stdout=log,
                stderr=log,
                env={**os.environ, "NODE": node},
            )
            for role, node in daemons
        ]
    run(PROGRAMS / "postrider", "wait", "ready", "--timeout", "300s", "-c", file)
    return processes


@contextmanager
def postrider(folder: Path, nodes: int) -> Iterator[None]:
    configure(folder, nodes, SOURCES)
    processes = start_daemons(folder, nodes)
    with ExitStack() as running:
        for process in processes:
            running.callback(running.enter_context(process).kill)
        yield
        if any(p.poll() is not None for p in processes):
            raise RuntimeError("a daemon has ended; see --logs")


@contextmanager
def postfix(folder: Path, true_limits: bool) -> Iterator[None]:
    """A transport for each source and site. The digit before the @ of a recipient chooses the source."""
    conf = folder / "conf"
    shutil.copytree(BENCH / "conf/postfix-default", conf)
    for name in ("spool", "data"):
        (folder / name).mkdir()
    shutil.chown(folder / "data", "postfix")
    settings = [
        f"queue_directory={folder}/spool",
        f"data_directory={folder}/data",
        f"maillog_file={folder}/log",
        f"maillog_file_prefixes={folder}",
        "relayhost=",
        f"transport_maps=regexp:{conf}/transports",
        "in_flow_delay=0",
        "qmgr_message_active_limit=200000",
        "qmgr_message_recipient_limit=200000",
        "smtpd_peername_lookup=no",
        "max_use=2000",
    ]
    with (
        open(conf / "master.cf", "a", encoding="ascii") as master,
        open(conf / "transports", "w", encoding="ascii") as table,
    ):
        for site in SITES:
            for n, address in enumerate(SOURCES):
                name = f"{site.name}{n}"
                master.write(f"{name} unix - - n - - smtp -o smtp_bind_address={address}\n")
                table.write(f"/{n}@{site.domain}$/ {name}:\n")
                if true_limits:
                    settings += [f"{name}_destination_concurrency_limit={site.limit}",
                                 f"{name}_initial_destination_concurrency={site.limit}",
                                 f"{name}_destination_concurrency_failed_cohort_limit=100"]  # TUNING_README
    run("postconf", "-c", conf, "-e", *settings)
    run("postfix", "-c", conf, "start")
    try:
        yield
    finally:
        run("postfix", "-c", conf, "abort")


PEERS = {"postrider": partial(postrider, nodes=1), "postrider-three": partial(postrider, nodes=3),
         "postfix-default": partial(postfix, true_limits=False), "postfix-true": partial(postfix, true_limits=True)}
