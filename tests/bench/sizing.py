#!/usr/bin/python3
"""The disk space of events and suppressions on one node with the settings of `postrider init`. Needs root.
docs/operate/sizing.md has the figures."""

import argparse
import contextlib
import json
import multiprocessing
import socket
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

from strict.mailbox_hosts import Hosts, draw_domain
from strict.senders import run
from strict_receivers import isolate
from whole_list import Sender

BOUNCE = "550 5.1.1 The mailbox of this recipient does not exist on this server"
RECEIVERS_SPEED, PROPERTIES_BYTES = 20, 16384


@contextlib.contextmanager
def node(folder: Path) -> Iterator[Sender]:
    folder.mkdir()
    sender = Sender(folder, nodes=1, articles=20)
    try:
        yield sender
    finally:
        sender.stop()


def family_bytes(sender: Sender, family: str) -> int:
    """The size of a column family in a snapshot, which also has what was still in memory. Each of RocksDB's files
    names its family in the properties at its end."""
    sender.command(f"snapshot save {sender.folder}/snapshot").check_returncode()
    files = (path.read_bytes() for path in sender.folder.glob("snapshot/**/*.sst"))
    return sum(len(data) for data in files if b"name" + family.encode() in data[-PROPERTIES_BYTES:])


def balance(folder: Path) -> dict:
    with socket.socket(socket.AF_UNIX) as s:
        s.connect(str(folder / "run/scheduler.http"))
        s.sendall(b"GET /api/v1/balance HTTP/1.0\r\nHost: localhost\r\n\r\n")
        return json.loads(s.makefile("rb").read().partition(b"\r\n\r\n")[2])


def events(folder: Path, count: int) -> str:
    pem = folder / "host.pem"
    run("openssl", *"req -x509 -nodes -newkey rsa:2048 -subj /CN=host.example".split(), "-keyout", pem, "-out", pem)
    hosts = Hosts(folder, count, RECEIVERS_SPEED)
    for small in (False, True):
        multiprocessing.get_context("fork").Process(target=hosts.run, args=(small,), daemon=True).start()
    with node(folder / "events") as sender:
        sender.hand_over("first", 0, count)
        while json.loads(sender.command("queue shape -o json").stdout)["all"]["total"] > 0:
            time.sleep(2)
        shards = balance(sender.folder)["shards"]
        stored = family_bytes(sender, "default")
    assert all(hosts.arrivals)
    number, counted = sum(s["next"] - s["first"] for s in shards), sum(s["bytes"] for s in shards)
    return (
        f"a delivered message has {number / count:.2f} events: {counted / count:.0f} bytes of events.size, and on disk "
        f"{stored / count:.0f} bytes"
    )


def suppressions(folder: Path, count: int) -> str:
    with node(folder / "suppressions") as sender:
        draw, file = sender.draw, folder / "bounces.csv"
        addresses = [f"{'.'.join(draw.sample(sender.words, 2))}{n}@{draw_domain(draw)}" for n in range(count)]
        file.write_text("address,reason\n" + "".join(f"{address},{BOUNCE}\n" for address in addresses))
        sender.command(f"suppress import {file} --tenant default --cause bounce").check_returncode()
        stored = family_bytes(sender, "dedup")
    return (
        f"a bounce on the suppression list takes {stored / count:.0f} bytes on disk, "
        f"with an address of {sum(map(len, addresses)) / count:.0f} characters and a reason of {len(BOUNCE)}"
    )


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, epilog="POSTRIDER_BIN names the programs, TMPDIR the disk.")
    parts = {events: 10_000, suppressions: 100_000}
    for part, count in parts.items():
        parser.add_argument(f"--{part.__name__}", type=int, default=count, help=f"default: {count}; 0 leaves it out")
    options = vars(parser.parse_args())
    isolate()
    with tempfile.TemporaryDirectory() as name:
        for part in parts:
            if count := options[part.__name__]:
                print(part(Path(name), count), flush=True)


if __name__ == "__main__":
    main()
