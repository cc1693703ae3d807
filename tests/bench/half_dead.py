#!/usr/bin/python3
"""What login codes suffer while one part is slow or hangs. Needs root, nftables and the programs in POSTRIDER_BIN.

Each fault gets a new cluster, and lasts 30 s. Exit 1 unless, from 15 s on, the ingress is ready, 95 % of the codes are
accepted within 1 s and arrive within 3 s, and the part is named."""

import argparse
import collections
import concurrent.futures
import contextlib
import multiprocessing
import signal
import subprocess
import sys
import threading
import time

from troubled import OUTS, QUEUES, p95, world

GRACE_S, BAD_S, CODE_S = 15, 30, 3
SICK = QUEUES[0]


@contextlib.contextmanager
def stalls(process, stands_s, runs_s):
    done = threading.Event()

    def cycle():
        while not done.is_set():
            process.signal(signal.SIGSTOP)
            done.wait(stands_s)
            process.signal(signal.SIGCONT)
            done.wait(runs_s)

    thread = threading.Thread(target=cycle)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()


@contextlib.contextmanager
def small_packets_only(hook, which):
    chain = f"chain c {{ type filter hook {hook} priority 0; {which} meta length > 1400 drop; }}"
    subprocess.run(["nft", f"table ip mtu {{ {chain}; }}"], check=True)
    try:
        yield
    finally:
        subprocess.run(["nft", "delete table ip mtu"], check=True)


def busiest(w):
    counts = collections.Counter(t.session.peer[0] for t in w.copies())
    return max(OUTS, key=lambda name: counts[w.network.hosts[name]])


FAULTS = {
    "none": lambda _: contextlib.nullcontext(),
    "hung-disk": lambda w: w.disk[SICK].hangs(),
    "slow-disk": lambda w: w.disk[SICK].takes(2),
    "stalling-scheduler": lambda w: stalls(w.nodes[SICK], 3, 5),
    "throttled-scheduler": lambda w: stalls(w.nodes[SICK], 0.09, 0.01),
    "frozen-deliverer": lambda w: stalls(w.processes[busiest(w)], 100, 1),
    "deliverer-mtu": lambda w: small_packets_only("input", f"ip saddr {w.network.hosts[busiest(w)]}"),
    "bus-mtu": lambda w: small_packets_only(
        "forward", f"ip saddr {w.network.hosts[SICK]} ip daddr {w.network.hosts[busiest(w)]}"
    ),
}


def problems(w):
    found = {p["kind"] for name in QUEUES[1:] for p in w.admin(name).get("/api/v1/status")["problems"]}
    return found & {"scheduler_slow", "deliverer_slow", "link_down"}


def measure(name):
    named, ready = {}, True
    with world() as w, w.login_codes(10):
        time.sleep(3)
        with FAULTS[name](w):
            began = time.time()
            while (passed := time.time() - began) < BAD_S:
                named = dict.fromkeys(problems(w), passed) | named
                ready = ready and (passed < GRACE_S or bool(w.ready("ingress")))
                time.sleep(1)
            accepted, arrived = map(p95, w.code_times(began + GRACE_S, began + BAD_S - CODE_S))
    told = ", ".join(f"{kind} after {at:.0f} s" for kind, at in named.items())
    print(f"{name:20} {accepted:10.2f} s {arrived:9.2f} s {ready!s:>5}  {told or '-'}", flush=True)
    return ready and accepted <= 1 and arrived <= CODE_S and bool(named) == (name != "none")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--jobs", type=int, default=1, help="clusters at a time")
    parser.add_argument("faults", nargs="*", metavar="FAULT", help="default: all of " + ", ".join(FAULTS))
    args = parser.parse_args()
    if unknown := set(args.faults) - set(FAULTS):
        parser.error(f"no such fault: {', '.join(sorted(unknown))}")
    print(f"{'fault':20} accepted p95 arrived p95 ready  named", flush=True)
    with concurrent.futures.ProcessPoolExecutor(args.jobs, multiprocessing.get_context("spawn")) as pool:
        passed = list(pool.map(measure, args.faults or FAULTS))
    return 0 if all(passed) else 1


if __name__ == "__main__":
    sys.exit(main())
