#!/usr/bin/python3
"""What a modest tenant and the operator suffer beside careless tenants, on three nodes with capped memory and disks
(root).

Uses the programs in POSTRIDER_BIN. Exit 1 if the modest tenant is refused, less than 90 % of its mail arrives in time,
a login code takes more than 2 s from the start of its submission, or a suspension more than 1 s."""

import argparse
import collections
import contextlib
import math
import os
import sys
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "e2e"))

from harness.service import service

GRACE_S = 2


def suspension_s(s, node, tenant):
    threading.Event().wait(1.2)  # the last one has ended
    began = time.monotonic()
    s.admin(node).post("/api/v2/suspensions", {"action": "suspend", "tenant": tenant, "for_s": 1})
    return time.monotonic() - began


def favour_schedulers(s):
    for name in s.nodes:
        for thread in map(int, os.listdir(f"/proc/{s.processes[name].popen.pid}/task")):
            with contextlib.suppress(ProcessLookupError):
                os.setpriority(os.PRIO_PROCESS, thread, os.getpriority(os.PRIO_PROCESS, thread) - 10)


def measure(s, args):
    if args.favour_schedulers:
        favour_schedulers(s)
    tenants = [f"careless{i}" for i in range(args.tenants)]
    with s.careless(tenants, max(args.loops, args.tenants), args.seed) as replies:
        t = s.traffic(args.seconds * args.rate, args.rate)
        threading.Event().wait(GRACE_S)
        arrived, told = s.arrived(), s.problems()
        suspensions = sorted(suspension_s(s, node, tenants[0]) for node in list(s.nodes) * 6)
        had = replies()
    share = sum(arrived.get(rcpt, math.inf) <= t.ended + GRACE_S for rcpt in [*t.bulk, *t.codes]) / (
        args.seconds * args.rate
    )
    delays = sorted(arrived.get(rcpt, math.inf) - at for rcpt, at in t.codes.items())
    for name, counts in had.items() if args.verbose else ():
        print(f"  {name:24} {counts}")
    print("careless tenants got:", dict(sum(map(collections.Counter, had.values()), collections.Counter())))
    print("problems:", dict(collections.Counter(f"{p['kind']} {p['subject'].rpartition(': ')[2]}" for p in told)))
    print("peak memory, MiB:", {name: p.memory() >> 20 for name, p in s.processes.items()})
    print(
        f"modest tenant: {len(s.refusals)} refusals, {share:.1%} arrived",
        *collections.Counter(s.refusals).most_common(5),
        sep="\n  ",
    )
    if args.verbose:
        print("each login code, s:", *(f"{arrived.get(rcpt, math.inf) - at:.1f}" for rcpt, at in t.codes.items()))
    print(f"login codes: median {delays[len(delays) // 2]:.2f} s, slowest {delays[-1]:.2f} s")
    print(f"suspensions: median {suspensions[len(suspensions) // 2]:.2f} s, slowest {suspensions[-1]:.2f} s")
    return not s.refusals and share >= 0.9 and delays[-1] <= 2 and suspensions[-1] <= 1


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    parser.add_argument("--tenants", type=int, default=1, help="careless ones")
    parser.add_argument("--loops", type=int, default=32, help="of all of them together; at least one each")
    parser.add_argument("--seconds", type=int, default=60, help="length of the run")
    parser.add_argument("--rate", type=int, default=10, help="the modest tenant's messages a second")
    parser.add_argument("--seed", type=int, default=1, help="of the loops")
    parser.add_argument(
        "--favour-schedulers", action="store_true", help="nice -10, so that they wait less for the other processes"
    )
    parser.add_argument("--verbose", action="store_true", help="print the replies to each kind of request")
    args = parser.parse_args()
    with service() as s:
        return 0 if measure(s, args) else 1


if __name__ == "__main__":
    sys.exit(main())
