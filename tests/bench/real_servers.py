#!/usr/bin/python3
"""A mailing to real Postfix and Exim servers with limits for each client. Needs root; RECEIVERS.md has the method."""
import argparse
import asyncio
import contextlib
import math
import os
import re
import shutil
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

from strict.model import SITES, SOURCES, Site
from strict.senders import BENCH, PEERS, run
from strict_receivers import Dns, isolate, memory_folder, schedule, submit

PER_MINUTE, CONNECTIONS, LATE_S = 120, 2, 30  # with a second for each message, both limits allow the same
CAPACITY = len(SOURCES) * PER_MINUTE / 60
EXIM = Path(os.environ.get("EXIM", BENCH.parents[1] / "build/tools/exim4"))
ROW = "{:16} {:22} {:>14} {:>9} {:>17}"


@contextlib.contextmanager
def postfix(folder: Path, site: Site, settings: list[str]) -> Iterator[None]:
    conf = folder / "conf"
    shutil.copytree(BENCH / "conf/postfix-default", conf)
    (folder / "spool").mkdir()
    run(
        "postconf",
        "-c",
        conf,
        "-MX",
        *re.findall(r"(?m)^\S+/inet", re.sub(r" +inet", "/inet", (conf / "master.cf").read_text())),
    )
    run("postconf", "-c", conf, "-M", f"{site.address}:25/inet={site.address}:25 inet n - n - - smtpd")
    run("postconf", "-c", conf, "-e", f"queue_directory={folder}/spool", f"data_directory={folder}/data",
        f"maillog_file={folder}/mainlog", f"maillog_file_prefixes={folder}", f"myhostname={site.exchanger}",
        "smtpd_client_event_limit_exceptions=", "smtpd_peername_lookup=no", "mynetworks=127.0.0.0/8", "in_flow_delay=0",
        "smtpd_end_of_data_restrictions=check_client_access static:DISCARD", *settings)
    run("postfix", "-c", conf, "start")
    try:
        yield
    finally:
        run("postfix", "-c", conf, "abort")


@contextlib.contextmanager
def exim(folder: Path, site: Site, settings: list[str]) -> Iterator[None]:
    shutil.chown(folder, "Debian-exim")
    (folder / "conf").write_text(
        "\n".join(
            [
                f"primary_hostname = {site.exchanger}",
                f"local_interfaces = {site.address}",
                f"spool_directory = {folder}",
                f"log_file_path = {folder}/%slog",
                f"pid_file_path = {folder}/pid",
                "keep_environment =",
                "smtp_accept_max = 100",
                "tls_advertise_hosts =",
                "acl_smtp_rcpt = recipient",
                "acl_smtp_data = content",
                "begin acl",
                "recipient:",
                *settings,
                "accept",
                "content:",
                "discard logwrite = discard: to=<$recipients>",
                "",
            ]
        )
    )
    with subprocess.Popen([EXIM, "-bdf", "-C", folder / "conf"]) as daemon:
        try:
            yield
        finally:
            daemon.kill()


SERVERS = {
    "Postfix, connections": (
        postfix,
        [f"smtpd_client_connection_count_limit={CONNECTIONS}", "smtpd_data_restrictions=sleep 1"],
    ),
    "Postfix, rate": (postfix, [f"smtpd_client_recipient_rate_limit={PER_MINUTE}"]),
    "Exim, leaky rate": (exim, [f"defer ratelimit = {PER_MINUTE} / 1m / per_rcpt / leaky"]),
    "Exim, strict rate": (
        exim,
        [f"defer ratelimit = {PER_MINUTE} / 1m / per_rcpt / strict", "message = Rate limit exceeded"],
    ),
}


async def measure(site: Site, log: Path, seconds: int) -> list[str | int]:
    start = time.monotonic()
    codes = list(schedule("login", [site], 0.25, start, seconds - LATE_S))
    mailing = schedule("reader", [site], 5 * CAPACITY, start, (seconds + 120) / 5)
    clients = asyncio.gather(submit(iter(codes), "transactional", []), *(submit(mailing, "bulk", []) for _ in range(8)))
    arrived: dict[str, float] = {}
    while time.monotonic() < start + seconds:
        await asyncio.sleep(1)
        for to in re.findall(r"discard: .*to=<([^>]*)>", log.read_text()):
            arrived.setdefault(to, time.monotonic())
    clients.cancel()
    with contextlib.suppress(asyncio.CancelledError):
        await clients
    late = sum(arrived.get(to, math.inf) - due > LATE_S for due, to in codes)
    refusals = re.findall(r"limit exceeded: \d+ from|temporarily rejected", log.read_text())
    return [f"{len(arrived) / CAPACITY / seconds:.0%}", len(refusals), f"{late} of {len(codes)}"]


async def measure_all(folder: Path, seconds: int) -> list[list[str | int]]:
    return await asyncio.gather(*(measure(site, folder / site.name / "mainlog", seconds) for site in SITES))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--peers", nargs="+", choices=[p for p in PEERS if p != "postfix-true"],
                        default=["postrider", "postfix-default"], help="default: postrider postfix-default")
    parser.add_argument("--seconds", type=int, default=540, help="for each peer; default: 540")
    options = parser.parse_args()
    if options.seconds <= LATE_S:
        parser.error(f"--seconds must be above {LATE_S}")
    if not EXIM.exists():
        parser.error(f"{EXIM} is missing: run tests/exim.sh {EXIM.parent}")
    isolate()
    dns = Dns(port=53)
    for site in SITES:
        dns.mx(site.domain, (10, site.exchanger, site.address))
    print(ROW.format("sender", "receiver", "capacity used", "refusals", "late login codes"))
    for peer in options.peers:
        with memory_folder() as folder, contextlib.ExitStack() as running:
            for site, (server, settings) in zip(SITES, SERVERS.values(), strict=True):
                (folder / site.name).mkdir()
                running.enter_context(server(folder / site.name, site, settings))
            running.enter_context(PEERS[peer](folder))
            for name, row in zip(SERVERS, asyncio.run(measure_all(folder, options.seconds)), strict=True):
                print(ROW.format(peer, name, *row), flush=True)


if __name__ == "__main__":
    main()
