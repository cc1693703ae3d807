#!/usr/bin/python3
"""deliverers.py [--deliverers N,N...] [--domains N] [--messages N] [--rate N]: does a message cost more with more
deliverers?

Sends the same mail to many domains through one scheduler and each number of deliverers. Prints for a message the frames
to and from all deliverers and their processor time, without what the processes use when they have no mail. Exit 1 if
either is more than doubled. POSTRIDER_BIN: the daemons to measure."""
import argparse
import glob
import json
import os
import resource
import subprocess
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "e2e"))

from harness.cluster import Cluster  # noqa: E402
from harness.wait import wait_until  # noqa: E402
from rig import build  # noqa: E402

IDLE_S, SESSIONS, SIZE = 5, 20, 2000
AFTER_S = 8  # connections are closed and slots given back


def processor_s(pid):
    total = 0
    for path in glob.glob(f"/proc/{pid}/task/*/schedstat"):
        with open(path, encoding="ascii") as f:
            total += int(f.read().split()[0])
    return total / 1e9


def counters(c):
    names = [name for name in c.processes if name.startswith("deliverer")]
    metrics = [c.admin(name).metrics() for name in names]
    return {"s": time.monotonic(),
            "frames": sum(m.sum("postrider_bus_messages_total") for m in metrics),
            "requests": sum(m.sum("postrider_bus_messages_total", type="gate_req") for m in metrics),
            "ms": 1000 * sum(processor_s(c.processes[name].pid) for name in names)}


def growth(c, work):
    before = counters(c)
    work()
    return {name: value - before[name] for name, value in counters(c).items()}


def send(c, sink, program, messages, options):
    before = len(sink.all())
    load = subprocess.run(
        [
            program,
            "127.0.0.1",
            str(c.listen_port),
            str(SESSIONS),
            str(messages),
            str(SIZE),
            "1",
            str(options.rate),
            "0",
            f"d*{options.domains}.example",
        ],
        check=True,
        capture_output=True,
        text=True,
    )
    assert json.loads(load.stdout)["accepted"] == messages, load.stdout
    sink.wait(n=before + messages, timeout=300)
    time.sleep(AFTER_S)


def measure(deliverers, options):
    c = Cluster("deliverers", {"log": {"level": "warning"}, "queue": {"shards": 4}}, size=1, deliverers=deliverers)
    try:
        # Routes, because the harness' name server would be the first to fall behind, and then every deliverer tries
        # every domain.
        hosts = [c.host() for _ in range(options.domains)]
        sink = c.new_sink(host=hosts, keep_content=False)
        c.start(
            config={
                "routes": [
                    {"domain": f"d{i}.example", "via": f"[{host}]:{c.smtp_port}"} for i, host in enumerate(hosts)
                ]
            }
        )
        wait_until(lambda: c.api.metrics().sum("postrider_bus_peers", role="deliverer") == deliverers, 60)
        program = build(c.dir, "bench_load")
        send(c, sink, program, options.domains, options)  # what a process does only once is no cost of a message
        idle = growth(c, lambda: time.sleep(IDLE_S))
        busy = growth(c, lambda: send(c, sink, program, options.messages, options))
    finally:
        c.close()
    cost = {
        name: (busy[name] - idle[name] * busy["s"] / idle["s"]) / options.messages
        for name in ("frames", "requests", "ms")
    }
    print(f"{deliverers:10} {cost['frames']:7.1f} {cost['requests']:13.1f} {cost['ms']:13.3f} "
          f"{idle['frames'] / idle['s']:14.0f} {idle['ms'] / idle['s']:10.1f}", flush=True)
    return cost


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--deliverers", default="1,8,30")
    parser.add_argument("--domains", type=int, default=1000)
    parser.add_argument("--messages", type=int, default=5000)
    parser.add_argument("--rate", type=int, default=200, help="messages a second")
    options = parser.parse_args()
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    print("deliverers  frames gate requests  processor ms  idle frames/s  idle ms/s")
    costs = [measure(int(n), options) for n in options.deliverers.split(",")]
    frames, ms = (costs[-1][name] / costs[0][name] for name in ("frames", "ms"))
    print(f"last against first: {frames:.2f} times the frames, {ms:.2f} times the processor time")
    return 0 if max(frames, ms) <= 2 else 1


if __name__ == "__main__":
    sys.exit(main())
