#!/usr/bin/python3
"""How much of the capacity of slow, strict model receivers does a mailing use? Needs root; RECEIVERS.md has the
method."""
import argparse
import asyncio
import contextlib
import itertools
import math
import os
import random
import shutil
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

from strict.model import CAPACITY, REFUSALS, SITES, SOURCES, Receivers, Site
from strict.senders import PEERS, run

sys.path.append(str(Path(__file__).resolve().parents[1] / "e2e"))
from harness.dns import Dns  # noqa: E402

OFFERED = 1.25  # times the capacity, so that mail always waits
SESSIONS = 20
CODES_A_SECOND = 2
LAST_CODE_S = 10  # before the end
BODY = "This line stands for the text of a newsletter.\r\n" * 40
ROW = "{:16} {:>8} {:>14} {:>12} {:>20} {:>9} {:>11} {:>15}"

Schedule = Iterator[tuple[float, str]]  # when a message is due, and its recipient


def schedule(prefix: str, sites: list[Site], rate: float, start: float, seconds: float) -> Schedule:
    paths = list(itertools.product(range(len(SOURCES)), sites))
    random.Random(1).shuffle(paths)
    for n, (source, site) in zip(range(int(rate * seconds)), itertools.cycle(paths)):
        yield start + n / rate, f"{prefix}{n}.{source}@{site.domain}"


async def submit(messages: Schedule, mail_class: str, accepted: list[str]) -> None:
    reader, writer = await asyncio.open_connection("127.0.0.1", 2500)

    async def exchange(text: str, replies: int = 1) -> None:
        writer.write(text.encode())
        while replies > 0:
            line = await reader.readline()
            if not line.startswith((b"2", b"3")):
                raise RuntimeError(f"the MTA did not take a message: {line!r}")
            replies -= line[3:4] == b" "

    with contextlib.closing(writer):
        await exchange("")
        await exchange("EHLO client.bench.example\r\n")
        for due, to in messages:
            await asyncio.sleep(due - time.monotonic())
            await exchange(f"MAIL FROM:<shop@bench.example>\r\nRCPT TO:<{to}>\r\nDATA\r\n", 3)
            await exchange(
                f"From: shop@bench.example\r\nTo: {to}\r\nSubject: Hello\r\nX-Class: {mail_class}\r\n\r\n{BODY}.\r\n"
            )
            accepted.append(to)


async def measure(refusal: str, seconds: float) -> list[str | int]:
    receivers = Receivers(refusal)
    accepted: list[str] = []
    server = await asyncio.start_server(receivers.serve, [site.address for site in SITES], 25, backlog=1024)
    start = time.monotonic()
    mailing = schedule(
        "reader", [site for site in SITES for _ in range(site.limit)], OFFERED * CAPACITY, start, seconds
    )
    codes = list(schedule("login", SITES, CODES_A_SECOND, start, seconds - LAST_CODE_S))
    clients = [
        submit(iter(codes), "transactional", accepted),
        *(submit(mailing, "bulk", accepted) for _ in range(SESSIONS)),
    ]
    with contextlib.closing(server), contextlib.suppress(TimeoutError):
        await asyncio.wait_for(asyncio.gather(*clients, asyncio.sleep(seconds)), seconds)
    arrived = [times[0] - start for times in receivers.arrivals.values()]
    waits = sorted(receivers.arrivals.get(to, [math.inf])[0] - due for due, to in codes)
    p95 = waits[math.ceil(0.95 * len(waits)) - 1]
    counts = len(accepted), sum(at <= seconds for at in arrived), 2 * sum(seconds / 2 < at <= seconds for at in arrived)
    return [
        *(f"{n / (CAPACITY * seconds):.0%}" for n in counts),
        len(receivers.refusals),
        receivers.refusals.total(),
        sum(len(times) - 1 for times in receivers.arrivals.values()),
        f"{p95:.1f} s" if p95 < math.inf else "not delivered",
    ]


def isolate() -> None:
    """No mail can leave these namespaces, and no process outlives them."""
    if not os.environ.get("BENCH_ISOLATED"):
        os.execvpe(
            "unshare",
            ["unshare", "--net", "--pid", "--kill-child", "--mount-proc", sys.executable, "-B", *sys.argv],
            {**os.environ, "BENCH_ISOLATED": "1", "OPENSSL_CONF": "/dev/null"},
        )
    run("ip", "link", "set", "lo", "up")
    with tempfile.NamedTemporaryFile(buffering=0) as file:
        file.write(b"nameserver 127.0.0.1\n")
        os.chmod(file.name, 0o644)
        run("mount", "--bind", file.name, "/etc/resolv.conf")


@contextlib.contextmanager
def memory_folder() -> Iterator[Path]:
    """A slow disk would limit Postfix before the receivers do."""
    with tempfile.TemporaryDirectory() as name:
        run("mount", "-t", "tmpfs", "-o", "mode=755", "tmpfs", name)
        try:
            yield Path(name)
        finally:
            run("umount", "--lazy", name)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--peers", nargs="+", choices=PEERS, default=list(PEERS), help="default: all")
    parser.add_argument("--refusals", nargs="+", choices=REFUSALS, default=REFUSALS[:1], help=f"default: {REFUSALS[0]}")
    parser.add_argument("--seconds", type=int, default=90, help="for each peer and refusal; default: 90")
    parser.add_argument("--logs", type=Path, metavar="DIR", help="keep the logs of the peers there")
    options = parser.parse_args()
    if options.seconds <= LAST_CODE_S:
        parser.error(f"--seconds must be above {LAST_CODE_S}")
    isolate()
    dns = Dns(port=53)
    for site in SITES:
        dns.mx(site.domain, (10, site.exchanger, site.address))
    for refusal in options.refusals:
        print(
            f"\nModel receivers ({refusal}) with a capacity of {CAPACITY:.0f} messages a second, for "
            f"{options.seconds} s"
        )
        print(
            ROW.format(
                "",
                "offered",
                "capacity used",
                "second half",
                "refused connections",
                "refusals",
                "duplicates",
                "login code p95",
            )
        )
        for name in options.peers:
            with memory_folder() as folder, PEERS[name](folder):
                print(ROW.format(name, *asyncio.run(measure(refusal, options.seconds))), flush=True)
                if options.logs:
                    options.logs.mkdir(parents=True, exist_ok=True)
                    shutil.copy(folder / "log", options.logs / f"{name}-{refusal}.log")


if __name__ == "__main__":
    main()
