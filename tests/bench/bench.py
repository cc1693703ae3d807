#!/usr/bin/python3
"""bench.py: the runs, one after the other; started by run.sh inside its namespaces. See README.md."""
import argparse
import json
import os
import sys
import time
import traceback

from benchlib import BENCH, FS, HERE, SINK, SINK_PEM, SINK_PORT, SLOW_SINK, extras, mailing, page, peers, plan, report, works, zonemta
from benchlib.system import Cgroup, Measure, cpu_probe, disk_probe, lock, sh
from benchlib.tools import Sink, wait_for_greeting

PEERS = {**peers.PEERS, **zonemta.PEERS}


class Context:
    """One run of one work at one peer."""

    def __init__(self, cgroup, options, work, name):
        self.cgroup, self.options, self.work = cgroup, options, work
        self.needs = extras.NEEDS.get(work, [])
        self.peer = PEERS[name](cgroup, options, self.needs)
        self.n = works.count_of(work, self.peer, options)
        self.sink = self.measure = None
        self.result = {"peer": name, "work": work, "fs": FS, "n": self.n, "when": time.time(), **options.conditions}

    def restart_measure(self):
        if self.measure:
            self.measure.end(self.sink, 1)
        self.measure = Measure(self.cgroup, self.sink, self.options.perf)

    def end_measure(self):
        if self.measure:
            self.result.update(self.measure.end(self.sink, self.n))
        self.measure = None

    def cpu_so_far(self):
        return self.cgroup.cpu_seconds()[0] - self.measure.before[0][0]

    def run(self):
        r = self.result
        r["peer_version"] = self.peer.version()
        self.cgroup.kill()
        self.peer.wipe()
        if works.wants_sink(self.work):
            # Where a sample is taken the place of the slow destination is that of who takes it.
            slow = [] if "signing" in self.needs else [f"{SLOW_SINK}:{SINK_PORT}:{self.options.slow_ms}"]
            self.sink = Sink(f"{SINK}:{SINK_PORT}", *slow, tls=SINK_PEM if "tls" in self.needs else None)
        self.peer.start()
        try:
            if not wait_for_greeting(self.peer.address):
                r["error"] = "no 220 greeting"
                return
            sh("sync")
            r["disk_probe"], r["cpu_probe"] = disk_probe(), cpu_probe()
            self.restart_measure()
            works.run(self)
            self.end_measure()
            time.sleep(1)  # late duplicates, the queue cleaned
            r["late"] = self.sink.counters()[0] if self.sink else None
            r["left"] = self.peer.queued_files()
        finally:
            self.end_measure()
            r["sink"] = self.sink.end() if self.sink else None
            if "signing" in self.needs and self.sink and r["sink"][0]["signed"] != r.get("to_sign", r["sink"][0]["msgs"]):
                r["error"] = f"{r['sink'][0]['signed']} of {r['sink'][0]['msgs']} messages were signed"
            self.peer.stop()
            self.cgroup.kill_now()
        if self.work == "mailing" and (fault := mailing.fault(r)):
            r["error"] = fault


def summary(r):
    show = lambda k, d=1: f"{k}={r[k]:.{d}f} " if isinstance(r.get(k), (int, float)) and not isinstance(r[k], bool) else ""
    latency = r["sink"][0]["lat_ms"] if r.get("sink") and r["sink"][0]["nlat"] else ""
    return (f"{r['peer']:22} {r['work']:7} {r['took']:4.0f} s n={r['n']} " + show("accept_rate") + show("e2e_rate") + show("drain_rate") + show("settle_s")
            + show("signature_us", 0) + show("peer_bytes", 0) + show("further_kb", 2)
            + show("cpu_per_1k", 3) + show("rss_mb", 0) + show("rss_scheduler_mb", 0) + show("rss_restarted_mb", 0) + show("list_s", 2) + show("shape_s", 2) + show("dest_list_s", 2) + show("restart_to_dispatch_s", 2)
            + (f"KB/msg={r['disk']['bytes'] / r['n'] / 1024:.1f} fsync/msg={report.per_message(r, 'fsync', 'fdatasync'):.3f} " if "disk" in r else "")
            + f"complete={r.get('complete')} {latency or ''} " + show("foreign_user") + (r.get("error") or ""))


def one_run(cgroup, options, work, name):
    with lock():
        context = Context(cgroup, options, work, name)
        try:
            context.run()
        except Exception as e:
            traceback.print_exc()
            context.result["error"] = repr(e)
            cgroup.kill()
    return {**context.result, "took": time.time() - context.result["when"]}


def write_pages(out, raw):
    results = report.load_lines(raw) if os.path.exists(raw) else []
    shown = page.write(out, report.group(results))
    report.write(f"{out}/APPENDIX.md", results, shown)
    print(f"{'RESULTS.md and ' if shown else ''}APPENDIX.md written in {out}, from results.jsonl; logs under {BENCH}/run")


def main():
    p = argparse.ArgumentParser(prog="run.sh", formatter_class=argparse.RawDescriptionHelpFormatter, epilog=plan.description(report.title))
    p.add_argument("--works", default="page", metavar="A,B", help="which; see below. An empty list only writes the pages again")
    p.add_argument("--peers", metavar="A,B", help="of " + ", ".join(PEERS) + "; default: those that the work is about")
    p.add_argument("--reps", type=int, default=3)
    p.add_argument("--n", type=int, default=0, help="messages, instead of each work's own number")
    p.add_argument("--scale", type=float, default=1, help="factor on the number of messages")
    p.add_argument("--limit", type=float, default=240, help="seconds to wait for 20,000 deliveries")
    p.add_argument("--settle", type=float, default=120, help="seconds to wait for a queue to come to rest")
    p.add_argument("--slow-ms", type=int, default=2000, help="delay of the slow destination")
    p.add_argument("--perf", action=argparse.BooleanOptionalAction, default=True, help="count system calls")
    p.add_argument("--postrider", default=os.environ.get("BENCH_POSTRIDER", "postrider"), help="the program")
    p.add_argument("--before", type=os.path.abspath, metavar="DIR",
                   help="a folder of programs without compression to compare with; default: the same with queue.compression off")
    p.add_argument("--config", default=os.path.join(HERE, "postrider.yaml"))
    p.add_argument("--out", metavar="DIR", help="for RESULTS.md, APPENDIX.md and the raw results, which are appended; default: tests/bench, "
                   "but $BENCH/out with --n or --scale")
    p.add_argument("--fresh", action="store_true", help="forget earlier raw results")
    options = p.parse_args()
    runs, minutes = plan.runs(options)
    print(f"about {minutes:.0f} minutes at the usual peers", flush=True)
    out = options.out or (f"{BENCH}/out" if options.n or options.scale != 1 else HERE)
    raw = f"{out}/results.jsonl"
    os.makedirs(out, exist_ok=True)
    if options.fresh and os.path.exists(raw):
        os.unlink(raw)
    if any(work in extras.NEEDS for work, _ in runs):
        extras.prepare(options.postrider)
    options.conditions = report.conditions(options)
    cgroup, failed = Cgroup(), 0
    try:
        for work, name in runs:
            result = one_run(cgroup, options, work, name)
            failed += bool(result.get("error"))
            with open(raw, "a", encoding="utf-8") as f:
                f.write(json.dumps(result) + "\n")
            print(summary(result), flush=True)
    finally:
        cgroup.kill()
        write_pages(out, raw)
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
