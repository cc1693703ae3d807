#!/usr/bin/python3
"""Machines restart, crash and lose a disk during a mailing. Needs root and the programs in
POSTRIDER_BIN.

For each step it prints the share of the permitted rate that was used, the longest wait until a login code was accepted,
and how long the codes took to arrive. Exit 1 if accepted mail is lost."""

import argparse
import math
import sys
import time

from troubled import OUTS, QUEUES, SITES, p95, world


def whole(w):
    w.cli.ok("wait", "quorum-plus-one", "--timeout", "50s")


def nothing(_):
    pass


def rolling_restart(w):
    for queue, out in zip(QUEUES, OUTS, strict=True):
        whole(w)
        w.cli.ok("drain", queue)
        w.restart(out)
        w.restart(queue)
        w.cli.ok("undrain", queue)


def crash(w):
    w.kill(QUEUES[2])
    w.kill(OUTS[2])


def comeback(w):
    w.run(QUEUES[2])
    w.run(OUTS[2])
    whole(w)


def new_disk(w):
    w.replace_disk(QUEUES[1])
    whole(w)


def all_crash(w):
    for act in (w.kill, w.run):
        for name in QUEUES + OUTS:
            act(name)


STEPS = [nothing, rolling_restart, crash, comeback, new_disk, all_crash]


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rate", type=int, default=25, help="messages a second for each of four receivers")
    parser.add_argument("--seconds", type=int, default=12, help="to watch after each step")
    args = parser.parse_args()
    capacity, spans = args.rate * len(SITES), []
    with world({"limits": [{"destination": "mx:*", "rate": f"{args.rate}/s"}]}) as w:
        accepted = set(w.send_mailing(capacity * (len(STEPS) * args.seconds + 60)))
        with w.login_codes(4):
            for step in STEPS:
                began = time.time()
                step(w)
                time.sleep(args.seconds)
                spans.append((step.__name__, began, time.time()))
        w.queue_empty(300)
        copies = w.copies()
    print(f"{'step':16} seconds  rate  accepted within  arrived p95     max")
    for name, begin, end in spans:
        share = sum(begin <= t.ended < end for t in copies) / (end - begin) / capacity
        taken, arrived = w.code_times(begin, end)
        codes = f"{max(taken):14.1f} s {p95(arrived):10.1f} s {max(arrived):5.1f} s"
        print(f"{name:16} {end - begin:7.0f} {share:5.0%} {codes}")
    accepted |= {to for to, (_, took) in w.codes.items() if took < math.inf}
    reached = {t.rcpts[0] for t in copies}
    print(f"{len(accepted)} accepted, {len(accepted - reached)} lost, {len(copies) - len(reached)} twice")
    return 1 if accepted - reached else 0


if __name__ == "__main__":
    sys.exit(main())
