#!/usr/bin/python3
"""search.py BUILD_DIR SECONDS LOG_DIR: runs every kind of simulation with fresh seeds until the time is over.

Prints `ok COMMAND` or `failed LOGFILE COMMAND` for each run. The kinds are ctest's tests with the label `sim`, without
their seeds, and the story of the first month. The kind that has had the least time runs next."""
import dataclasses
import json
import os
import random
import re
import shlex
import subprocess
import sys
import time
from pathlib import Path

LEAST_COST_S = 1  # or the smallest models would run thousands of times
TIMEOUT_S = 900
RECEIVERS = re.compile(r"share of the capacity: median (\d+) %, worst (\d+) %; .* mean ([\d.]+)")
RECOVERY = re.compile(r"^seed +\d+ +(\d+) % of", re.M)


@dataclasses.dataclass
class Kind:
    words: list[str]
    seeds: str
    slow: bool
    spent_s: float = 0


def kind_of(test):
    if "command" not in test:
        sys.exit(f"search.py: {test['name']} is not built")
    given = iter(test["command"])
    words, seed_options = [os.path.relpath(next(given))], {}
    for word in given:
        if word in ("--seed", "--seeds", "--from"):
            seed_options[word] = next(given)
        else:
            words.append(word)
    judges_a_sample = words[0].endswith("sim_receivers")
    labels = next(p["value"] for p in test["properties"] if p["name"] == "LABELS")
    return Kind(words, seed_options.get("--seeds", "1") if judges_a_sample else "1", "slow" in labels)


def list_kinds(build):
    listing = subprocess.check_output(["ctest", "--test-dir", build, "-L", "^sim$", "--show-only=json-v1"])
    kinds = {tuple(kind.words): kind for kind in map(kind_of, json.loads(listing)["tests"])}
    if not kinds:
        sys.exit(f"search.py: {build} has no simulations")
    story = os.path.relpath(Path(__file__).parent / "../e2e/story.py")
    return [*kinds.values(), Kind([story], "1", True)]


def meets_untuned_bounds(kind, output):
    """The bounds of sim_receivers hold only for its fixed seeds. README.md explains these wider ones."""
    if "--recovery" in kind.words:
        speeds = [int(percent) for percent in RECOVERY.findall(output)]
        return len(speeds) == int(kind.seeds) and output.count("TOO SLOW") <= 2 and min(speeds) >= 10
    summary = RECEIVERS.search(output)
    if not summary or re.search(r" [1-9]\d* starved", output):
        return False
    median, worst, refusals = map(float, summary.groups())
    alone = kind.seeds == "1"
    least = 30 if "--small 1" in " ".join(kind.words) else 50
    return (median >= 85 or alone) and worst >= least and refusals <= (100 if alone or "--small" in kind.words else 20)


def run(kind, logs):
    seed = random.randrange(1, 2**31)
    command = [*kind.words, "--from", str(seed), "--seeds", kind.seeds]
    log = logs / f"{Path(command[0]).name}-{seed}.log"
    with log.open("wb") as out:
        status = subprocess.call(["timeout", "--verbose", str(TIMEOUT_S), *command], stdout=out, stderr=out)
    if status == 0 or (status == 1 and meets_untuned_bounds(kind, log.read_text(errors="replace"))):
        log.unlink()
        return f"ok {shlex.join(command)}"
    return f"failed {log} {shlex.join(command)}"


def main():
    if len(sys.argv) != 4 or not sys.argv[2].isdecimal():
        sys.exit(__doc__)
    kinds, end, logs = list_kinds(sys.argv[1]), time.monotonic() + int(sys.argv[2]), Path(sys.argv[3])
    os.environ["POSTRIDER_BIN"] = os.path.abspath(f"{sys.argv[1]}/bin")
    logs.mkdir(parents=True, exist_ok=True)
    random.shuffle(kinds)
    while (began := time.monotonic()) < end:
        kind = min(kinds, key=lambda k: (k.spent_s, k.slow))
        print(run(kind, logs), flush=True)
        kind.spent_s += max(time.monotonic() - began, LEAST_COST_S)


if __name__ == "__main__":
    main()
