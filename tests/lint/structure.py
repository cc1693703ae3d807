#!/usr/bin/python3
"""structure.py BUILD_DIR [--root DIR]: fails if too many files of the shard call each other in a cycle, or a folder has
too many files.

A file calls another if its object needs a symbol that the other defines. layers.py rules out cycles between layers."""
import argparse
import subprocess
import sys
from collections import Counter
from pathlib import Path

FOLDER_MAX = 56
PRODUCT = ["common", "deliverer", "deploy", "ingress", "scheduler"]
CYCLE_MAX = {"scheduler_shard": 7}  # files, by layer; only lower it


def calls(archive: Path) -> dict[str, set[str]]:
    """For each object, the objects that it calls."""
    listing = subprocess.run(["nm", "-gP", archive], capture_output=True, text=True, check=True).stdout
    needs: dict[str, set[str]] = {}
    owner = {}
    for line in listing.splitlines():
        if line.endswith("]:"):
            name = line[line.rindex("[") + 1:-2].removesuffix(".o")
            while name in needs:  # the same name in another sub-folder
                name += "'"
            needs[name] = set()
        elif line.split()[1] == "U":
            needs[name].add(line.split()[0])
        else:
            owner[line.split()[0]] = name
    return {name: {owner[s] for s in symbols if s in owner} for name, symbols in needs.items()}


def largest_cycle(graph: dict[str, set[str]]) -> list[str]:
    reach = {name: set(called) for name, called in graph.items()}
    for via in reach:
        for reached in reach.values():
            if via in reached:
                reached |= reach[via]
    return max((sorted(b for b in reach[a] if a in reach[b]) for a in reach), key=len, default=[])


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=Path)
    parser.add_argument("--root", type=Path, default=Path(__file__).resolve().parents[2])
    args = parser.parse_args()
    findings = []
    for layer, most in CYCLE_MAX.items():
        cycle = largest_cycle(calls(args.build / f"libpr_{layer}.a"))
        if len(cycle) > most:
            findings.append(
                f"{layer}: {len(cycle)} files call each other in a cycle, more than {most}: {' '.join(cycle)}"
            )
    sizes = Counter(path.parent.relative_to(args.root) for top in PRODUCT for path in (args.root / top).rglob("*.[ch]"))
    findings += [
        f"{folder}: {n} source files, more than {FOLDER_MAX}" for folder, n in sorted(sizes.items()) if n > FOLDER_MAX
    ]
    for line in [*findings, f"{len(findings)} findings"]:
        print(f"structure: {line}")
    return 1 if findings else 0


if __name__ == "__main__":
    sys.exit(main())
