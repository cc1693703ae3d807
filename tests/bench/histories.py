#!/usr/bin/python3
"""Compares how builds get mail through hiccups, outages, stray refusals and real limits. Names each history in which
the last build is more than 10 % worse than the best of the others. Measuring needs root; HISTORIES.md has the method.

  histories.py old/0.5.0/bin old/0.6.0/bin --runs 3 --json releases.json
  histories.py releases.json build/release/bin
  histories.py releases.json build/release/bin --only 'idle-outage-*' --logs /tmp/logs

Exit code 0: no history is worse, 1: some are, 2: wrong arguments, 3: a run has failed."""

import argparse
import fnmatch
import hashlib
import json
import os
import subprocess
import sys
from dataclasses import asdict, dataclass
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "e2e"))
from history.draw import END_S, History, draw  # noqa: E402
from history.play import play  # noqa: E402
from history.verdict import Figures, Run, ignores_limit, median, worse  # noqa: E402
from rig import Cgroup  # noqa: E402
from strict_receivers import isolate  # noqa: E402

ROLES = ("ingress", "scheduler", "deliverer")
COLUMNS = {
    "drain_s": "drain",
    "mailing_s": "90 %",
    "late_codes": "late",
    "missing": "missing",
    "bounced": "bounced",
    "refusals": "refused",
}


@dataclass
class Build:
    version: str
    checksum: str  # of the daemons
    runs: list[Run]

    def results(self, history: History) -> list[Figures]:
        return [run[history.name] for run in self.runs if history.name in run]


def checksum(data: bytes) -> str:
    return hashlib.sha256(data).hexdigest()[:8]


def drawing(seed: int) -> dict[str, int | str]:
    """Results are comparable only if this is equal."""
    return {"seed": seed, "end_s": END_S, "checksum": checksum(repr(draw(seed)).encode())}


def read_builds(path: Path, seed: int) -> list[Build]:
    if path.is_dir():
        version = subprocess.check_output([path.resolve() / "postrider", "version"], text=True).split()[1]
        return [Build(version, checksum(b"".join((path / f"postrider-{role}").read_bytes() for role in ROLES)), [])]
    stored = json.loads(path.read_text())
    if stored["histories"] != drawing(seed):
        raise ValueError(f"it has other histories, of seed {stored['histories']['seed']}; use that or measure again")
    return [Build(**build) for build in stored["builds"]]


def gather(options: argparse.Namespace, histories: list[History]) -> tuple[list[Build], list[tuple[Path, Build]]]:
    """All builds, and those to measure. The runs of equal programs are pooled, at their last place in the arguments."""
    builds: dict[str, Build] = {}
    folders: dict[str, Path] = {}
    for path in options.builds:
        try:
            found = read_builds(path, options.seed)
        except (OSError, ValueError, LookupError, TypeError, subprocess.CalledProcessError) as error:
            raise ValueError(f"cannot use {path} as a folder of programs or a file of --json: {error}") from error
        for build in found:
            if earlier := builds.pop(build.checksum, None):
                build.runs = earlier.runs + [run for run in build.runs if run not in earlier.runs]
            builds[build.checksum] = build
            if path.is_dir():
                folders[build.checksum] = path
    if not builds:
        raise ValueError("name at least one build")
    for build in builds.values():
        missing = [history.name for history in histories if not build.results(history)]
        if missing and build.checksum not in folders:
            raise ValueError(f"{build.version} has no result for {missing[0]}; name its programs, or use --only")
    if folders and os.geteuid() != 0:
        raise ValueError("measuring needs root")
    return list(builds.values()), [(path, builds[key]) for key, path in folders.items()]


def run_once(programs: Path, build: Build, options: argparse.Namespace) -> Run:
    label = f"{build.version}-{build.checksum}-{len(build.runs) + 1}"
    print(f"running {label}", file=sys.stderr)
    words = [sys.executable, "-B", __file__, "--play", f"--seed={options.seed}", "--only", *options.only]
    if options.logs:
        words += ["--logs", options.logs / label]
    group = Cgroup("cpu", "histories")
    try:
        file, weight = ("cpu.shares", 1024) if group.v1 else ("cpu.weight", 100)
        group.write(file, weight * (len(ROLES) + 1))  # what its processes would have outside
        env = {**os.environ, "POSTRIDER_BIN": str(programs)}
        with subprocess.Popen(
            words, env=env, stdout=subprocess.PIPE, preexec_fn=lambda: group.write("cgroup.procs", os.getpid())
        ) as child:
            try:
                output = child.communicate()[0]
            finally:
                child.wait()  # also after Ctrl-C, because only an empty cgroup can be removed
        if child.returncode != 0:
            raise ChildProcessError(f"run {label} has failed")
        return json.loads(output)
    finally:
        os.rmdir(group.path)


def shown(name: str, value: float) -> str:
    return "never" if name.endswith("_s") and value >= END_S else f"{value:.0f}"


def report(histories: list[History], builds: list[Build]) -> int:
    """Returns the number of histories that are worse."""
    print(" " * 28, *(f"| {build.version + ' (' + build.checksum + ')':47}" for build in builds))
    print(f"{'history':28}", *["|" + "".join(f"{title:>8}" for title in COLUMNS.values())] * len(builds))
    notes, count = [], 0
    for history in histories:
        *others, last = medians = [median(build.results(history)) for build in builds]
        print(f"{history.name:28}", *("|" + "".join(f"{shown(c, m[c]):>8}" for c in COLUMNS) for m in medians))
        for build, other in zip(builds, others):
            if ignores_limit(history, other, last):
                notes.append(f"not compared: {history.name}: {build.version} ignores the limit")
        found = worse(history, others, last)
        count += bool(found)
        for name, best in found.items():
            runs = " | ".join(" ".join(shown(name, run[name]) for run in build.results(history)) for build in builds)
            values = f"{shown(name, last[name])} against {shown(name, best)}"
            notes.append(f"worse: {history.name}: {COLUMNS[name]} {values} (runs: {runs})")
    if len(builds) > 1:
        print("", *sorted(notes), f"{count} of {len(histories)} histories are worse", sep="\n")
    return count


def make_parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("builds", nargs="*", type=Path, metavar="BUILD", help="a folder of programs, or a file that --json has written")
    add("--runs", type=int, default=1, metavar="N", help="runs for each folder; the median counts (default 1)")
    add("--only", nargs="+", default=["*"], metavar="NAME", help="only these histories; * is a wildcard")
    add("--seed", type=int, default=1, metavar="N", help="draws other histories (default 1)")
    add("--list", action="store_true", help="describe the histories, and run nothing")
    add("--json", type=Path, metavar="FILE", help="write all runs of all builds there")
    add("--logs", type=Path, metavar="DIR", help="keep the daemons' log and each receiver's replies there")
    add("--play", action="store_true", help=argparse.SUPPRESS)
    return parser


def save(options: argparse.Namespace, builds: list[Build]) -> None:
    if options.json:
        stored = {"histories": drawing(options.seed), "builds": [asdict(build) for build in builds if build.runs]}
        options.json.write_text(json.dumps(stored, indent=1) + "\n")


def main() -> int:
    parser = make_parser()
    options = parser.parse_intermixed_args()
    histories = [h for h in draw(options.seed) if any(fnmatch.fnmatch(h.name, pattern) for pattern in options.only)]
    for pattern in options.only:
        if not fnmatch.filter([history.name for history in histories], pattern):
            parser.error(f"no history matches {pattern}; --list shows them")
    if options.runs < 1:
        parser.error("--runs must be at least 1")
    if options.list:
        print(*histories, sep="\n")
        return 0
    if options.play:
        isolate()
        print(json.dumps(play(histories, options.logs)))
        return 0
    try:
        builds, to_measure = gather(options, histories)
        save(options, builds)
    except (ValueError, OSError) as error:
        parser.error(str(error))
    try:
        for programs, build in to_measure * options.runs:
            build.runs.append(run_once(programs, build, options))
            save(options, builds)
    except (OSError, subprocess.SubprocessError) as error:
        print(f"{parser.prog}: {error}", file=sys.stderr)
        return 3
    return 1 if report(histories, builds) else 0


if __name__ == "__main__":
    sys.exit(main())
