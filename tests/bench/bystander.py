#!/usr/bin/python3
"""bystander.py [--seconds N] [--rate N] [FAULT...]: what unrelated mail suffers while one thing is bad (root).

Uses the cluster of tests/e2e/cluster/test_bystander.py and the programs in POSTRIDER_BIN. For each fault it prints the
share of the offered mail that arrived while the fault lasted, the slowest login code, and what the operator was told.
Exit 1 if the share is below 90 %, or a code takes more than 2 s (91 s after a machine is lost)."""
import argparse
import math
import os
import sys
import threading

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "e2e"))

from harness import bystander  # noqa: E402

GRACE_S = 2


def measure(w, name, seconds, rate):
    w.settle()
    steps = bystander.FAULTS[name](w)
    next(steps)
    t = w.traffic(seconds * rate, rate)
    threading.Event().wait(GRACE_S)
    arrived, told = w.arrived(), sorted({p["kind"] for p in w.problems()})
    next(steps, None)
    share = len((t.bulk.keys() | t.codes.keys()) & arrived.keys()) / (seconds * rate)
    delays = [arrived.get(rcpt, math.inf) - at for rcpt, at in t.codes.items()]
    late = sum(d > (91 if name == "machine" else 2) for d in delays)
    print(
        f"{name:20} {share:6.1%} {max(delays):9.2f} s {late:4} of {len(delays):<4} {', '.join(told) or '-'}", flush=True
    )
    return share >= 0.9 and late == 0


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seconds", type=int, default=30, help="how long each fault lasts")
    parser.add_argument("--rate", type=int, default=30, help="unrelated messages a second")
    parser.add_argument("faults", nargs="*", metavar="FAULT", help="default: all of " + ", ".join(bystander.FAULTS))
    args = parser.parse_args()
    if unknown := set(args.faults) - set(bystander.FAULTS):
        parser.error(f"no such fault: {', '.join(sorted(unknown))}")
    print(f"{'fault':20} {'arrived':>6} {'slowest code':>11} {'late codes':12} problems")
    with bystander.world() as w:
        return 0 if all([measure(w, name, args.seconds, args.rate) for name in args.faults or bystander.FAULTS]) else 1


if __name__ == "__main__":
    sys.exit(main())
