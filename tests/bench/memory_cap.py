#!/usr/bin/env python3
"""memory_cap.py [--size BYTES] [--total MB] [--limit SIZE]: a large backlog under the memory limits of the Helm chart.

Runs each daemon in a cgroup with the chart's limit, queues mail for a suspended destination, kills and starts the
scheduler, delivers the mail, and prints the highest anonymous memory of each daemon. It fails if the kernel ended one,
or if mail is missing. Needs root. POSTRIDER_BIN: the daemons to measure."""
import argparse
import json
import os
import struct
import subprocess
import sys
import tempfile
import threading
import time

import yaml
from rig import Cgroup, build, read

ROOT = os.path.abspath(os.path.join(os.path.dirname(__file__), "..", ".."))
sys.path.insert(0, os.path.join(ROOT, "tests", "e2e"))

from harness.box import Box  # noqa: E402
from harness.cli import Cli  # noqa: E402
from harness.ports import free_port  # noqa: E402
from harness.wait import wait_until  # noqa: E402

UNITS = {"Mi": 1 << 20, "Gi": 1 << 30}
BATCH_BYTES = 1000000000  # the load generator gives up after ten minutes


class MemoryGroup(Cgroup):
    def __init__(self, name, limit):
        super().__init__("memory", name)
        self.key, self.limit, self.peak = "rss" if self.v1 else "anon", limit, 0
        self.write("memory.limit_in_bytes" if self.v1 else "memory.max", limit)
        if os.path.exists(os.path.join(self.path, swap := "memory.swappiness" if self.v1 else "memory.swap.max")):
            self.write(swap, 0)

    def look(self):
        self.peak = max(self.peak, self.stat("memory.stat")[self.key])


def measure(box, groups, options, directory, port):
    def alive():
        assert all(p.running() for p in box.processes.values()), box.report()
        return True

    status, count = os.path.join(directory, "status"), options.total * 1000000 // options.size
    with subprocess.Popen(
        [build(directory, "bench_sink"), status, os.path.join(directory, "result"), f"127.0.0.1:{port}"]
    ) as sink:
        try:
            Cli(box).ok("dest", "suspend", "*")
            load, batch = build(directory, "bench_load"), max(1, BATCH_BYTES // options.size)
            queued = deferred = 0
            while queued < count:
                n = min(batch, count - queued)
                out = subprocess.run(
                    [
                        load,
                        "127.0.0.1",
                        str(box.listen_port),
                        str(options.sessions),
                        str(n),
                        str(options.size),
                        "1",
                        "0",
                        "0",
                        "dest.example",
                    ],
                    check=False,
                    capture_output=True,
                    text=True,
                ).stdout
                queued, deferred = queued + json.loads(out)["accepted"], deferred + json.loads(out)["failed"]
                print(
                    f"{queued} queued, scheduler at most {groups['scheduler'].peak >> 20} MiB: {out.strip()}",
                    flush=True,
                )
                assert alive() and json.loads(out)["accepted"] > 0
            box.processes["scheduler"].kill()
            box.processes["scheduler"].start()
            box.wait_ready(timeout=300)
            began = time.time()
            Cli(box).ok("dest", "resume", "*")
            with open(status, "rb") as f:
                wait_until(
                    lambda: alive() and struct.unpack("Q", os.pread(f.fileno(), 8, 0))[0] >= count, 3600, "all mail"
                )
            return {
                "messages": count,
                "bytes": options.size,
                "deferred": deferred,
                "delivery_s": round(time.time() - began),
            }
        finally:
            sink.terminate()


def main():
    parser = argparse.ArgumentParser(description=__doc__.split("\n", 1)[0])
    parser.add_argument("--size", type=int, default=1000000)
    parser.add_argument("--total", type=int, default=10000)
    parser.add_argument("--sessions", type=int, default=50)
    parser.add_argument("--limit", help="of the scheduler, such as 512Mi, instead of the chart's")
    options = parser.parse_args()
    chart = yaml.safe_load(read(os.path.join(ROOT, "deploy", "helm", "postrider", "values.yaml")))
    port, groups, done = free_port(), {}, threading.Event()
    box = Box("memory_cap", {"log": {"level": "warn"}, "queue": {"shards": chart["scheduler"]["shards"]},
                             "routes": [{"domain": "*", "via": f"[127.0.0.1]:{port}"}]}, sink=False)

    def watch():
        while not done.wait(0.05):
            for g in groups.values():
                g.look()

    watcher = threading.Thread(target=watch)
    try:
        for role, process in box.processes.items():
            limit = role == "scheduler" and options.limit or chart[role]["resources"]["limits"]["memory"]
            groups[role] = MemoryGroup(role, int(limit[:-2]) * UNITS[limit[-2:]])
            groups[role].hold(process)
        watcher.start()
        with tempfile.TemporaryDirectory() as directory:
            print(json.dumps(measure(box.start(), groups, options, directory, port)))
    finally:
        done.set()
        for role, g in groups.items():
            short = len(box.log(role).events("problem", kind="memory_low"))
            print(f"{role}: at most {g.peak >> 20} MiB of {g.limit >> 20} MiB; short of memory {short} times")
        box.close()
        for g in groups.values():
            os.rmdir(g.path)


if __name__ == "__main__":
    main()
