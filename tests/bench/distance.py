#!/usr/bin/env python3
"""distance.py: the rate of a tenant with ten connections to a receiver that takes 30 ms for a message, on three
schedulers that are near each other, and then 30 to 70 ms apart (round trip). The deliverer and the receiver are beside
the first. Needs root. POSTRIDER_BIN: the daemons to measure."""

import argparse
import contextlib
import fcntl
import heapq
import itertools
import multiprocessing
import os
import select
import struct
import sys
import tempfile
import time

from rig import ROOT, Traffic

sys.path.insert(0, os.path.join(ROOT, "tests", "e2e"))

from harness import netns  # noqa: E402
from harness.cli import Cli  # noqa: E402
from harness.cluster import Cluster  # noqa: E402

TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x1, 0x1000
ROUND_TRIP_MS = {(1, 2): 30, (1, 3): 50, (2, 3): 70}


def delay_packets(tun, far):
    """Each comes back to the hub after half of a round trip. The third octet of an address is its site."""
    waiting, numbers = [], itertools.count()
    while True:
        if select.select([tun], [], [], max(0, waiting[0][0] - time.monotonic()) if waiting else None)[0]:
            packet = os.read(tun, 65536)
            sites = tuple(sorted((packet[14], packet[18])))
            heapq.heappush(
                waiting, (time.monotonic() + far.value * ROUND_TRIP_MS.get(sites, 0) / 2000, next(numbers), packet)
            )
        while waiting and waiting[0][0] <= time.monotonic():
            os.write(tun, heapq.heappop(waiting)[2])


@contextlib.contextmanager
def sites(network):
    """Yields a switch for the distance. The kernel may lack netem, so a process holds the packets."""
    tun, far = os.open("/dev/net/tun", os.O_RDWR), multiprocessing.Value("i", 0, lock=False)
    fcntl.ioctl(tun, TUNSETIFF, struct.pack("16sH", b"far", IFF_TUN | IFF_NO_PI))
    netns.ip("link", "set", "far", "up", "txqueuelen", "10000")
    netns.ip("route", "add", "default", "dev", "far", "table", "100")
    for sender, receiver in itertools.permutations(network.names, 2):
        netns.ip("rule", "add", "iif", f"n{sender[-1]}", "to", network.hosts[receiver], "table", "100")
    holder = multiprocessing.get_context("fork").Process(target=delay_packets, args=(tun, far), daemon=True)
    holder.start()
    try:
        yield far
    finally:
        holder.kill()


def rate(c, traffic, count):
    Cli(c).ok("dest", "suspend", "*")
    with traffic.awaiting(count):
        traffic.send(c.listen_port, count, size=2000, sessions=200)
        first = traffic.arrived()
        Cli(c).ok("dest", "resume", "*")
        marks = []
        for part in 0.2, 0.9:
            while traffic.arrived() < first + part * count:
                time.sleep(0.01)
            marks.append((time.monotonic(), traffic.arrived()))
    return (marks[1][1] - marks[0][1]) / (marks[1][0] - marks[0][0])


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--messages", type=int, default=3000, help="(default: %(default)s)")
    count = parser.parse_args().messages
    config = {
        "log": {"level": "warn"},
        "queue": {"shards": 4},
        "tenants": [{"name": "default", "connections": 10}],
        "limits": [{"destination": "*", "connections": 40}],
    }
    with contextlib.ExitStack() as stack:
        network = stack.enter_context(contextlib.closing(netns.Network(f"queue-{i}" for i in (1, 2, 3))))
        far = stack.enter_context(sites(network))
        traffic = Traffic(stack.enter_context(tempfile.TemporaryDirectory()), delay_ms=30)
        traffic.argv[:0] = "ip", "netns", "exec", network.of("queue-1")
        stack.enter_context(traffic)
        c = stack.enter_context(contextlib.closing(Cluster("distance", config, keys=True, network=network)))
        c.processes["deliverer"].netns = network.path("queue-1")
        for role in "ingress", "deliverer":
            c.allow(c.new_key(role, role, "roles"))
        c.start(config={"routes": [{"domain": "*", "via": f"[127.0.0.1]:{traffic.port}"}]})
        near = rate(c, traffic, count)
        far.value = 1
        apart = rate(c, traffic, count)
    print(f"near: {near:.0f} messages a second; apart: {apart:.0f}, or {apart / near:.0%}")


if __name__ == "__main__":
    main()
