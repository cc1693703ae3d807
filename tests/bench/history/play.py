"""One run: the programs of POSTRIDER_BIN go through the histories, side by side."""

import asyncio
import json
import math
import shutil
import subprocess
import time
from pathlib import Path

import yaml
from harness.dns import Dns
from strict.model import SOURCES
from strict.senders import PROGRAMS, configure, start_daemons
from strict_receivers import memory_folder, submit

from .draw import END_S, PROVIDERS, History, Refusal
from .receiver import Receiver
from .verdict import Run, figures, wanted
from .virtual_time import VirtualTime

EARLY_TICKS_MAX = 0.05
HOME = History("home", "mx", Refusal(""), 0, (0, 0), 0, [], {"normal": [(0, "shop@bench.example")]})  # takes bounces


def hosts_of(number: int, history: History) -> dict[str, str]:
    """Names and addresses, the preferred host first."""
    if history.receiver in PROVIDERS:
        names = [PROVIDERS[history.receiver][0]]
    else:
        names = [f"mx{n}.{history.name}.example" for n in range(2 if history.receiver == "backup" else 1)]
    return {name: f"127.6.{number}.{n + 1}" for n, name in enumerate(names)}


def set_up(folder: Path, histories: list[History]) -> None:
    dns, routes = Dns(port=53), []
    for number, history in enumerate(histories):
        for preference, (host, address) in enumerate(hosts_of(number, history).items(), 1):
            dns.zone(f"{host} A {address}", ttl=3600)
            for domain in history.domains:
                dns.zone(f"{domain} MX {preference} {host}", ttl=3600)
                if history.receiver == "relay":
                    routes.append({"domain": domain, "via": f"[{host}]:25"})
    file = configure(folder, 1, SOURCES[:1])
    config = yaml.safe_load(file.read_text())
    config.update(routes=routes, queue={"retry_jitter": "0%"}, bus={"threads": 1})
    config["delivery"]["threads"] = 2
    config["ingress"]["threads"] = 1
    file.write_text(yaml.safe_dump(config))


def bounced(folder: Path) -> set[str]:
    words = "events list --event bounced --limit 0 -o jsonl --timeout 120s -c".split()
    lines = subprocess.check_output([PROGRAMS / "postrider", *words, folder / "postrider.yaml"], text=True)
    return {json.loads(line)["recipient"] for line in lines.splitlines()}


async def send(messages: list[tuple[float, str]], mail_class: str, start: float) -> None:
    if messages:
        await asyncio.sleep(start + messages[0][0] - time.monotonic())
        await submit(((start + due, to) for due, to in messages), mail_class, [])


async def measure(folder: Path, clock: VirtualTime, histories: list[History]) -> Run:
    daemons = await clock.in_real_time(start_daemons, folder, 1)
    start = math.ceil(time.monotonic() / 60) * 60
    home, *receivers = (Receiver(h, list(hosts_of(n, h).values()), start) for n, h in enumerate([HOME, *histories]))
    await asyncio.gather(
        *(receiver.run() for receiver in (home, *receivers)),
        *(send(messages, kind, start) for history in histories for kind, messages in history.mail.items()),
    )
    for receiver in receivers:
        recipients = wanted(receiver.history, *receiver.history.mail).keys()
        while receiver.now() < END_S and not recipients <= receiver.arrivals.keys():
            await asyncio.sleep(1)
    for receiver in receivers:
        (folder / f"{receiver.history.name}.log").write_text("".join(receiver.log))
    if any(daemon.poll() is not None for daemon in daemons):
        raise RuntimeError("a daemon has ended; see --logs")
    if clock.early_ticks > EARLY_TICKS_MAX * clock.checks:
        raise RuntimeError(f"time passed while a daemon had work, in {clock.early_ticks} of {clock.checks} checks")
    gone = await clock.in_real_time(bounced, folder)
    return {r.history.name: figures(r.history, r.arrivals, gone, r.refusals) for r in receivers}


def play(histories: list[History], logs: Path | None) -> Run:
    """The caller has namespaces of its own, and the daemons end with them."""
    with memory_folder() as folder:
        clock = VirtualTime(folder)
        set_up(folder, [HOME, *histories])
        try:
            with asyncio.Runner(loop_factory=lambda: asyncio.SelectorEventLoop(clock)) as runner:
                return runner.run(measure(folder, clock, histories))
        finally:
            if logs:
                logs.mkdir(parents=True, exist_ok=True)
                for file in folder.glob("*log"):
                    shutil.copy(file, logs)
