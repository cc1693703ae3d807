#!/usr/bin/python3
"""Plays a new sender's first month (harness/story/README.md) on the programs in POSTRIDER_BIN, or the release build.

Exit code 0: every seed passed. 1: the oracle found violations. 2: a story could not be played to its end."""

import argparse
import os
import pathlib
import random
import shutil
import signal
import subprocess
import sys
import traceback

import yaml

sys.dont_write_bytecode = True
os.environ.setdefault("POSTRIDER_BIN", str(pathlib.Path(__file__).resolve().parents[2] / "build/release/bin"))

from harness import clock, package_users  # noqa: E402
from harness.box import die_with_parent, merge  # noqa: E402
from harness.story import oracle, plan, player  # noqa: E402
from harness.story.troubles import TROUBLES  # noqa: E402

PORT_RANGES = 8  # of harness/ports.py
SEED_DEADLINE_S = 900


def setting(text):
    path, value = text.split("=", 1)
    tree = yaml.safe_load(value)
    for key in reversed(path.split(".")):
        tree = {key: tree}
    return tree


def read_options():
    kinds = "kinds of violations:\n" + "\n".join(f"  {kind:18} {text}" for kind, text in oracle.KINDS.items())
    parser = argparse.ArgumentParser(description=__doc__, epilog=kinds, formatter_class=argparse.RawTextHelpFormatter)
    add = parser.add_argument
    add("--seed", "--from", type=int, default=random.randrange(1, 2**31), help="the first seed; default: a fresh one")
    add("--seeds", type=int, default=1, help="how many")
    add("--jobs", type=int, default=len(os.sched_getaffinity(0)), help="how many at once; default: one on each core")
    add("--nodes", type=int, choices=(1, 3), help="default: three in every fourth seed")
    add("--trouble", choices=TROUBLES, help="default: the seed draws one")
    add("--set", type=setting, action="append", default=[], metavar="NAME=VALUE", help="changes a setting")
    add("--trace", action="store_true", help="prints events and arrivals")
    options = parser.parse_args()
    if options.seeds < 1:
        parser.error("--seeds must be at least 1")
    return options


def give_up(*_):
    raise RuntimeError(f"the seed took longer than {SEED_DEADLINE_S} s")


def play_seed(seed, options):
    story, settings, before = plan.draw(seed, options.nodes, options.trouble), {}, sum(os.times()[:4])
    for more in options.set:
        settings = merge(settings, more)
    signal.alarm(SEED_DEADLINE_S)
    try:
        violations, folder = player.play(story, settings, options.trace)
    except Exception:
        print(f"seed {seed} BROKE OFF: {story}\n{traceback.format_exc()}", flush=True)
        return 2
    if violations:
        print(f"seed {seed} FAILED: {story}; the logs are in {folder}\n{oracle.describe(violations)}", flush=True)
        return 1
    print(f"seed {seed} passed in {sum(os.times()[:4]) - before:.1f} s of processor time: {story}", flush=True)
    return 0


def play_in_turn(options):
    if os.path.isdir("/dev/shm") and shutil.disk_usage("/dev/shm").free > 4 << 30:  # no commit waits for a disk there
        os.environ.setdefault("POSTRIDER_TMP", "/dev/shm")
    os.environ["POSTRIDER_SMALL_SEGMENTS"] = "1"
    signal.signal(signal.SIGALRM, give_up)
    package_users.install()
    clock.install()
    return max(play_seed(seed, options) for seed in range(options.seed, options.seed + options.seeds))


def play_in_parallel(options, jobs):
    """A process has one clock, so each job is a process. It stays on one core, where waking a thread costs less."""
    cores, workers = sorted(os.sched_getaffinity(0)), []
    for job in range(jobs):
        first, end = (options.seed + options.seeds * k // jobs for k in (job, job + 1))
        share = ["--seed", str(first), "--seeds", str(end - first), "--jobs", "1"]
        env = {**os.environ, "PYTEST_XDIST_WORKER": f"gw{PORT_RANGES - 1 - job}"}
        workers.append(subprocess.Popen([sys.executable, *sys.argv, *share], env=env, preexec_fn=die_with_parent))
        os.sched_setaffinity(workers[-1].pid, [cores[job % len(cores)]])
    code = max(min(abs(worker.wait()), 2) for worker in workers)
    print(f"{options.seeds} seeds from {options.seed}: {'NOT all' if code else 'all'} passed")
    return code


def main():
    options = read_options()
    jobs = min(options.jobs, options.seeds, PORT_RANGES)
    return play_in_parallel(options, jobs) if jobs > 1 else play_in_turn(options)


if __name__ == "__main__":
    sys.exit(main())
