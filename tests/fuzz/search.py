#!/usr/bin/python3
"""Runs the fuzz targets under libFuzzer for SECONDS, in JOBS processes (default: one for each processor).

Prints `ok LOG COMMAND` or `failed LOG COMMAND` for each target; the command of a failed one repeats the failure.
The targets share the processor time by their weights in targets.txt, and each runs at least once. BUILD/corpus keeps
the inputs for the next run, and BUILD/seconds.json adds up the processor seconds of all runs."""

import argparse
import collections
import concurrent.futures
import dataclasses
import json
import os
import re
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parent.parent
LONGEST_TURN_S = 60
HANG_S = 10
INPUT_BYTES = 8192
KEPT_BYTES = 1024
KEPT_FILES, KEPT_FILES_PER_WEIGHT = 8, 4
ENVIRONMENT = {"UBSAN_OPTIONS": "print_stacktrace=1", **os.environ}


@dataclasses.dataclass
class Target:
    name: str
    weight: int
    sources: list[Path]
    build: Path
    spent_s: float = 0
    running: bool = False
    failure: str = ""

    @property
    def program(self):
        return self.build / "fuzz" / self.name

    @property
    def seeds(self):
        return HERE / "corpus" / self.name

    @property
    def corpus(self):
        return self.build / "corpus" / self.name


def sources_of(words):
    sources, folder = [], ROOT
    for word in words:
        if word.endswith("/"):
            folder = ROOT / word
        elif files := sorted(folder.glob(f"{word}.c")):
            sources += files
        else:
            sys.exit(f"search.py: targets.txt names {folder / word}.c, which does not exist")
    return sources


def read_targets(build, only):
    rows = [line.split() for line in (HERE / "targets.txt").read_text().splitlines() if line and line[0] != "#"]
    targets = {f"fuzz_{row[0]}": Target(f"fuzz_{row[0]}", int(row[1]), sources_of(row[2:]), build) for row in rows}
    wanted = [f"fuzz_{name.removeprefix('fuzz_')}" for name in only]
    if unknown := {*wanted, *(source.stem for source in HERE.glob("*/fuzz_*.c"))} - set(targets):
        sys.exit(f"search.py: targets.txt has no line for {', '.join(sorted(unknown))}")
    chosen = [target for name, target in targets.items() if name in wanted or not only]
    for target in chosen:
        if not target.program.exists():
            sys.exit(f"search.py: {target.program} is not built")
        target.corpus.mkdir(parents=True, exist_ok=True)
    return chosen


def processor_seconds(pid):
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def run(command, log, budget_s=float("inf"), stop=signal.SIGKILL):
    """Returns the exit status and the processor seconds. The program gets `stop` when it has used its budget."""
    with log.open("ab") as out:
        process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=out, stderr=out, env=ENVIRONMENT)
    while (ended := os.wait4(process.pid, os.WNOHANG))[0] == 0:
        if processor_seconds(process.pid) >= budget_s:
            os.kill(process.pid, stop)
            budget_s = float("inf")
        time.sleep(0.1)
    process.returncode = os.waitstatus_to_exitcode(ended[1])
    return process.returncode, ended[2].ru_utime + ended[2].ru_stime


def minimise(target, log):
    with tempfile.TemporaryDirectory(dir=target.corpus.parent) as scratch:
        fewer = Path(scratch, "fewer")
        fewer.mkdir()
        status, _ = run([target.program, "-merge=1", f"-artifact_prefix={scratch}/", fewer, target.corpus], log)
        if status == 0:
            target.corpus.rename(Path(scratch, "before"))
            fewer.rename(target.corpus)


class Search:
    def __init__(self, targets, seconds, jobs, results):
        self.targets, self.results = targets, results
        self.end = time.monotonic() + seconds
        self.seconds_per_weight = seconds * jobs / sum(target.weight for target in targets)
        self.lock = threading.Lock()

    def log(self, target):
        return self.results / f"{target.name}.log"

    def judge(self, target):
        """Returns the command that repeats the failure, or nothing if the machine was only busy."""
        log = self.log(target)
        saved = re.findall(r"Test unit written to (.+)", log.read_text(errors="replace"))
        if not saved:
            return shlex.join(map(str, [target.program, "-runs=0", target.corpus, target.seeds]))
        if Path(saved[-1]).name.startswith(f"{target.name}-timeout-"):
            # libFuzzer's time-out is in real time, so only a repeat can tell a hang from a wait for the processor.
            status, _ = run([target.program, f"-artifact_prefix={self.results}/", saved[-1]], log, HANG_S)
            if status == 0:
                Path(saved[-1]).unlink()
                return ""
        return shlex.join([str(target.program), f"-timeout={HANG_S}", saved[-1]])

    def turn(self, target):
        log, files = self.log(target), len(os.listdir(target.corpus))
        log.unlink(missing_ok=True)
        options = [
            f"-max_total_time={max(1, int(self.end - time.monotonic()))}",
            f"-max_len={INPUT_BYTES}",
            "-len_control=10",  # turns are too short for the default, which lets inputs grow slowly
            f"-timeout={HANG_S}",
            "-report_slow_units=100000",
            "-print_funcs=0",
            "-print_final_stats=1",
            f"-artifact_prefix={self.results / target.name}-",
        ]
        if (words := HERE / "dict" / f"{target.name}.dict").exists():
            options.append(f"-dict={words}")
        budget_s = min(max(1, target.weight * self.seconds_per_weight / 2), LONGEST_TURN_S)
        status, used_s = run([target.program, *options, target.corpus, target.seeds], log, budget_s, signal.SIGUSR1)
        if status not in (0, -signal.SIGUSR1):
            target.failure = self.judge(target)
        if not target.failure and len(os.listdir(target.corpus)) > max(files * 1.25, 100):
            minimise(target, log)
        return used_s

    def next_target(self):
        in_time = time.monotonic() < self.end
        ready = [t for t in self.targets if not t.running and not t.failure and (in_time or t.spent_s == 0)]
        target = min(ready, key=lambda t: (t.spent_s / t.weight, -t.weight), default=None)
        if target:
            target.running = True
        return target

    def record(self, target, used_s):
        target.spent_s += used_s
        target.running = False
        totals = read_seconds(target.build)
        totals[target.name] = round(totals[target.name] + used_s, 1)
        (target.build / "seconds.new").write_text(json.dumps(totals, indent=0, sort_keys=True) + "\n")
        (target.build / "seconds.new").replace(target.build / "seconds.json")
        print(f"{target.name}: {used_s:.0f} s{', FAILED' if target.failure else ''}", file=sys.stderr, flush=True)

    def work(self):
        while True:
            with self.lock:
                target = self.next_target()
            if target is None:
                return
            used_s = self.turn(target)
            with self.lock:
                self.record(target, used_s)


def read_seconds(build):
    path = build / "seconds.json"
    return collections.Counter(json.loads(path.read_text()) if path.exists() else {})


def search(targets, seconds, jobs, results):
    results.mkdir(parents=True, exist_ok=True)
    state = Search(targets, seconds, jobs, results)
    with concurrent.futures.ThreadPoolExecutor(jobs) as pool:
        for worker in [pool.submit(state.work) for _ in range(jobs)]:
            worker.result()
    for target in targets:
        verdict, command = ("failed", target.failure) if target.failure else ("ok", shlex.quote(str(target.program)))
        print(verdict, state.log(target), command)
    spent_s, total_s = sum(target.spent_s for target in targets), read_seconds(targets[0].build).total()
    print(f"fuzzed for {spent_s:.0f} processor seconds, and for {total_s:.0f} in all runs", file=sys.stderr)


def edges_of_inputs(target):
    """libFuzzer's control file lists the inputs, and then the edges that each of them takes."""
    with tempfile.TemporaryDirectory() as scratch:
        control, empty = Path(scratch, "control"), Path(scratch, "empty")
        empty.mkdir()
        options = ["-set_cover_merge=1", "-use_counters=0", f"-merge_control_file={control}"]
        command = [target.program, *options, f"-artifact_prefix={scratch}/", empty, target.seeds, target.corpus]
        subprocess.run(command, env=ENVIRONMENT, capture_output=True, check=True)
        lines = control.read_text().splitlines()
    features = (line.split() for line in lines if line.startswith("FT "))
    return {Path(lines[2 + int(words[1])]): set(words[2:]) for words in features}


def keep(target):
    """Fills the free places of the repository's corpus with the small inputs that add the most edges."""
    edges = edges_of_inputs(target)
    seen = set().union(*(taken for path, taken in edges.items() if path.parent == target.seeds))
    small = sorted((p for p in edges if 0 < p.stat().st_size <= KEPT_BYTES), key=lambda p: p.stat().st_size)
    room, added = KEPT_FILES + KEPT_FILES_PER_WEIGHT * target.weight - len(os.listdir(target.seeds)), 0
    while small and added < room:
        best = max(small, key=lambda path: len(edges[path] - seen))
        if edges[best] <= seen:
            break
        shutil.copyfile(best, target.seeds / best.name)
        seen |= edges[best]
        added += 1
    return f"{target.name}: {added} inputs added"


def coverage(target):
    with tempfile.TemporaryDirectory() as scratch:
        raw, profile = f"{scratch}/raw", f"{scratch}/profile"
        replay = [target.program, "-runs=0", f"-artifact_prefix={scratch}/", target.corpus, target.seeds]
        if subprocess.run(replay, env={**ENVIRONMENT, "LLVM_PROFILE_FILE": raw}, capture_output=True).returncode:
            return f"{target.name}: an input of its corpus fails"
        subprocess.run(["llvm-profdata", "merge", "-sparse", "-o", profile, raw], check=True)
        export = ["llvm-cov", "export", "-summary-only", f"-instr-profile={profile}", target.program]
        report = json.loads(subprocess.check_output(export))
    files = {  # an object from a compiler cache may name the folder of another clone
        source: file["summary"]["lines"]
        for source in target.sources
        for file in report["data"][0]["files"]
        if file["filename"].endswith(f"/{source.relative_to(ROOT)}")
    }
    if unlinked := [source.name for source in target.sources if source not in files]:
        return f"{target.name}: does not link {', '.join(unlinked)}"
    covered, lines = (sum(files[source][key] for source in target.sources) for key in ("covered", "count"))
    seconds = read_seconds(target.build)[target.name]
    return f"{target.name:26} {100 * covered // lines:3} % of {lines:4} lines, after {seconds:.0f} processor seconds"


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("build", metavar="BUILD", type=Path, help="the folder of the fuzz preset, such as build/fuzz")
    parser.add_argument("seconds", metavar="SECONDS", type=int, nargs="?", help="real time for the search")
    parser.add_argument("results", metavar="RESULTS", type=Path, nargs="?", help="for logs and failing inputs")
    parser.add_argument("--only", metavar="NAME", action="append", default=[], help="this target; may be repeated")
    parser.add_argument("--keep", action="store_true", help="copy inputs that add coverage to tests/fuzz/corpus")
    parser.add_argument("--coverage", action="store_true", help="print each target's line coverage of its parser")
    given = parser.parse_intermixed_args()
    if given.seconds is None and not given.keep and not given.coverage:
        parser.error("give SECONDS, --keep or --coverage")
    targets, jobs = read_targets(given.build, given.only), int(os.environ.get("JOBS") or os.cpu_count())
    if given.seconds is not None:
        search(targets, given.seconds, jobs, given.results or given.build / "results")
    with concurrent.futures.ThreadPoolExecutor(jobs) as pool:
        for wanted, step in (given.keep, keep), (given.coverage, coverage):
            for line in pool.map(step, targets if wanted else []):
                print(line, flush=True)


if __name__ == "__main__":
    main()
