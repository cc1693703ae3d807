#!/usr/bin/python3
"""What each feature costs through each interface, at a usual size and at ten times that. Needs root.

The server has the file that `postrider init --service` writes, and a row adds only the settings that its feature needs.
Mail is signed, and delivered without TLS to ten domains. Eight clients send at a time. A row ends when the receiver has
all its mail, and fails if more arrives. All rows take about ten minutes; breadthlib/table.py lists them.

columns:
  time      processor time of daemons and command for one unit, without the daemons' idle time, clients and receivers
  growth    the time at the large size, divided by the time at the usual one
  MiB       peak resident memory at the large size: all daemons + the command
  where     the percentages of ingress, scheduler, deliverer, command and other processes at the large size
  ratio     the time divided by the baseline's time in the same run. MISSED marks a ratio above the wanted one
  change    the time against the time of --before. WORSE marks more than +10%

exit codes:
  0  every row ran, and none is marked
  1  a row is marked MISSED or WORSE. With a --scale below 1, these marks do not count
  2  the command line is wrong, or the benchmark cannot run here
  3  a row FAILED

POSTRIDER_BIN names the programs (default: build/release/bin), and TMPDIR the disk (default: /var/tmp)."""
import argparse
import json
import os
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from breadthlib import MB, report
from breadthlib.measure import Setup, hash_seconds, signature_seconds
from breadthlib.row import Row
from breadthlib.runner import BEFORE, NOW, Runner, matching, with_needs
from breadthlib.servers import Postfix, make_keys
from breadthlib.table import ROWS
from breadthlib.world import World
from strict.senders import PROGRAMS
from strict_receivers import isolate


def absolute(path: str) -> Path:
    return Path(path).resolve()


def parse() -> tuple[argparse.Namespace, set[str]]:
    """The options, and the names of the chosen rows."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("rows", metavar="ROW", nargs="*", default=["*"], help="a name, or a pattern like 'http-*'; default: all")
    add("--list", action="store_true", help="only print the rows, with their baselines and wanted ratios")
    add("--before", metavar="DIR", type=absolute, help="also measure the programs in DIR, and compare")
    add("--reps", metavar="N", type=int, default=1, help="measure each row N times, and take the median")
    add("--scale", metavar="FACTOR", type=float, default=1, help="multiply all counts; 0.02 shows that a row works")
    add("--no-baselines", action="store_true", help="leave out the rows that are only needed as baselines")
    add("--json", metavar="FILE", type=absolute, help="also write all figures to FILE")
    add("--perf", metavar="DIR", type=absolute, help="write a profile of each row, size and build to DIR")
    add("--perf-options", metavar="WORDS", default="", help="for perf record, like --perf-options='--call-graph dwarf'")
    options = parser.parse_intermixed_args()
    for pattern in options.rows:
        if not matching(ROWS, pattern):
            parser.error(f"no row matches {pattern}; --list shows them")
    if options.scale <= 0 or options.reps <= 0:
        parser.error("--scale and --reps must be above 0")
    names = set().union(*(matching(ROWS, pattern) for pattern in options.rows))
    if not options.list and (why := obstacle(options, names)):
        parser.exit(2, f"{parser.prog}: {why}\n")
    return options, names


def obstacle(options: argparse.Namespace, names: set[str]) -> str | None:
    for programs in filter(None, (PROGRAMS, options.before)):
        if not (programs / "postrider").is_file():
            return f"{programs} does not contain the programs"
    if options.json and not options.json.parent.is_dir():
        return f"the folder {options.json.parent} does not exist"
    if options.perf and not shutil.which("perf"):
        return "perf is not installed"
    if not Postfix.is_installed() and all(row.stage.server is Postfix for row in ROWS if row.name in names):
        return "Postfix is not installed"
    if os.geteuid() != 0 or subprocess.run(["unshare", "--net", "--pid", "--mount", "true"], check=False).returncode:
        return "needs root, and the right to make network, mount and process namespaces"
    return None


def measure(rows: list[Row], options: argparse.Namespace, folder: Path) -> dict:
    folder.chmod(0o755)
    if options.perf:
        options.perf.mkdir(parents=True, exist_ok=True)
    setup = Setup(folder, World(folder), options.scale, options.perf_options.split())
    make_keys(setup)
    builds = ({BEFORE: options.before} if options.before else {}) | {NOW: PROGRAMS}
    runner = Runner(setup, builds, options.perf)
    runner.run(rows, options.reps)
    measured = report.Measured(runner.costs, runner.failures, hash_seconds(folder), signature_seconds())
    return {
        "programs": {build: str(programs) for build, programs in builds.items()},
        "scale": options.scale,
        "reps": options.reps,
        "hash_mb_seconds": measured.byte_s * MB,
        "signature_seconds": measured.signature_s,
        "rows": report.result(rows, measured, setup.scaled),
    }


def main() -> int:
    options, names = parse()
    if options.list:
        for row in (row for row in ROWS if row.name in names):
            print(f"{row.name:26}{row.baseline:26}{row.wanted or ''}".rstrip())
        return 0
    isolate()
    rows, began = with_needs(ROWS, names, not options.no_baselines), time.monotonic()
    if not Postfix.is_installed():
        print("Postfix is not installed, so rows that have it as their baseline get no ratio.", file=sys.stderr)
        rows = [row for row in rows if row.stage.server is not Postfix]
    with tempfile.TemporaryDirectory(prefix="breadth-", dir=os.environ.get("TMPDIR", "/var/tmp")) as folder:
        result = measure(rows, options, Path(folder))
    print(report.table(result["rows"], compares=bool(options.before)))
    hashing, signing = (report.duration(result[key]) for key in ("hash_mb_seconds", "signature_seconds"))
    print(f"hash: {hashing} for a MB. sign: {signing} more. The run took {time.monotonic() - began:.0f} s.")
    if options.json:
        options.json.write_text(json.dumps(result, indent=1) + "\n")
    return report.exit_code(result["rows"], options.scale)


if __name__ == "__main__":
    sys.exit(main())
