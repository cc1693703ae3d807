#!/usr/bin/python3
"""backups.py [--messages N] [--size BYTES] [--journal N]: backup, verify and restore of a queue, against SeaweedFS.

Prints the time of each step, and the peak resident memory of its largest process. It fails if mail or a change is
missing afterwards. --journal adds so many objects to the journal. POSTRIDER_BIN: the programs to measure."""

import argparse
import contextlib
import json
import os
import re
import shutil
import subprocess
import sys
import time
from pathlib import Path

from rig import build

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "e2e"))

from harness.backups import Seaweed
from harness.box import Box, program
from harness.cli import Cli

BATCH = 100000  # the load generator gives up after ten minutes
SHARDS = 8


def peak_kb(pid):
    """Of that process and those below it."""
    with contextlib.suppress(OSError, TypeError):
        own = int(re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{pid}/status").read_text(encoding="ascii"))[1])
        return max([own, *map(peak_kb, children(pid))])
    return 0


def children(pid):
    with contextlib.suppress(OSError):
        return [c for path in Path(f"/proc/{pid}/task").glob("*/children") for c in path.read_text().split()]
    return []


def measure(box, *words):
    began, peak = time.monotonic(), 0
    with subprocess.Popen([program("postrider"), "-c", box.config_path, *words], stdout=sys.stderr) as p:
        while p.poll() is None:
            peak = max(peak, *map(peak_kb, [p.pid, *children(box.processes["scheduler"].pid)]))
            time.sleep(0.05)
    assert p.returncode == 0
    print(f"{' '.join(words)}: {time.monotonic() - began:.1f} s, {peak >> 10} MiB", flush=True)


def queued(box):
    return box.api.get("/api/v2/status")["queue"]


def fill(box, options):
    load, count = build(box.dir, "bench_load"), 0
    while count < options.messages:
        n = min(BATCH, options.messages - count)
        argv = [load, "127.0.0.1", box.listen_port, 32, n, options.size, 1, 0, 0, "dest.example"]
        accepted = json.loads(subprocess.run(list(map(str, argv)), capture_output=True, check=False).stdout)["accepted"]
        assert accepted > 0
        count += accepted


def add_journal(box, objects):
    """Every shard records a tenant's suspension, and each stop stores that. Returns the number of tenants."""
    rounds = -(-objects // SHARDS)
    for i in range(rounds):
        box.stop()
        box.start(["scheduler"])
        box.api.post("/api/v2/suspensions", {"action": "suspend", "tenant": f"t{i}"})
    return rounds


def main():
    parser = argparse.ArgumentParser(description=__doc__.split("\n", 1)[0])
    for name, default in (("messages", 20000), ("size", 2000), ("journal", 0)):
        parser.add_argument(f"--{name}", type=int, default=default)
    options = parser.parse_args()
    config = {"log": {"level": "warn"}, "queue": {"shards": SHARDS}}
    with contextlib.closing(Box("backups", config, sink=False)) as box, contextlib.closing(Seaweed(box.dir)) as weed:
        weed.wait_ready()
        box.start(["scheduler", "ingress"], {"backup": weed.settings(box.dir)})
        Cli(box).ok("dest", "suspend", "*")
        Cli(box).ok("backup", "now")
        fill(box, options)
        measure(box, "backup", "now")
        print(f"{options.messages} messages: {Cli(box).json('backup', 'list')[-1]['bytes'] >> 20} MiB", flush=True)
        tenants = add_journal(box, options.journal)
        box.stop()
        (cluster,) = {b["cluster"] for b in Cli(box).json("backup", "list")}
        print(sum(len(weed.names(f"one/two/journal/{cluster}/{i:02x}")) for i in range(SHARDS)), "journal objects")
        shutil.rmtree(box.config["data_dir"])
        os.environ["TMPDIR"] = box.dir
        measure(box, "backup", "verify")
        measure(box, "restore", "--new-cluster")
        box.start(["scheduler"])
        assert queued(box)["messages"] == options.messages
        assert len(box.api.get("/api/v2/suspensions")["suspensions"]) == tenants + 1
        box.stop()


if __name__ == "__main__":
    main()
