#!/usr/bin/python3
"""new_code.py [--fix] [--quick] [--build DIR] [--only LINTER] [FILE...]: runs the usual linters on files that
old_files.txt does not name.

C: clang-format and clang-tidy. Python: ruff, and mypy outside tests/. Shell: shellcheck. JavaScript: ESLint and
Prettier. `list` checks old_files.txt itself. Exit 0: no findings; 1: findings; 3: none, but a linter is not
installed."""
import argparse
import json
import os
import re
import shutil
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

LIST = "tests/lint/old_files.txt"
# These existed in 0.2.0 too. The list was made without JavaScript, and it may not grow.
OLD_SCRIPTS = [
    "tests/chart/types.mjs",
    *(f"scheduler/dashboard/{name}.js" for name in ("app", "base", "cluster", "destination", "messages", "overview")),
]
SUFFIXES = {
    "clang-format": (".c", ".h"),
    "clang-tidy": (".c", ".h"),
    "ruff": (".py",),
    "mypy": (".py",),
    "shellcheck": (".sh",),
    "eslint": (".js", ".mjs"),
    "prettier": (".js", ".mjs"),
}
LINTERS = ["list", *SUFFIXES]
HERE = os.path.dirname(os.path.abspath(__file__))
QUICK_TIDY = [f"--extra-arg={word}" for word in ("-Xclang", "-analyzer-config", "-Xclang", "max-nodes=2000")]
MYPY = ["--disallow-untyped-defs", "--ignore-missing-imports", "--follow-imports=silent", "--cache-dir=/dev/null"]


def git(*args: str) -> str:
    return subprocess.run(["git", *args], capture_output=True, text=True, check=False).stdout


def old_files() -> list[str]:
    with open(LIST, encoding="utf-8") as f:
        return [line.strip() for line in f if not line.startswith("#")] + OLD_SCRIPTS


def new_files() -> list[str]:
    found = set()
    for folder, folders, names in os.walk("."):
        folders[:] = [d for d in folders if d not in (".git", "build", "corpus", "node_modules", "out")]
        found |= {os.path.normpath(os.path.join(folder, name)) for name in names}
    return sorted(found - set(old_files()))


def list_is_sound() -> bool:
    faults = [
        f"{name} is gone: change the line if it has moved, else delete it"
        for name in old_files()
        if not os.path.exists(name)
    ]
    changes = git("diff", "--numstat", "HEAD", "--", LIST) + git(
        "log", "--numstat", "--format=", "--diff-filter=M", "--", LIST
    )
    if any(int(added) > int(deleted) for added, deleted in re.findall(r"^(\d+)\t(\d+)", changes, re.M)):
        faults.append("it has grown: new files pass the linters")
    for fault in faults:
        print(f"{LIST}: {fault}")
    return not faults


def passes(*command: str) -> bool:
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    if done.returncode != 0:
        print(done.stdout, end="")
    return done.returncode == 0


def header_checked_with(source: str, files: set[str]) -> str | None:
    """Its own header, if it includes that first. The analyzer would skip inline functions there."""
    header = source.removesuffix(".c") + ".h"
    if header not in files or "inline" in Path(header).read_text(encoding="utf-8"):
        return None
    first = re.search(r"^#include .(.*).$", Path(source).read_text(encoding="utf-8"), re.M)
    return header if first and first[1] == header else None


def tidy(program: str, build: str, files: list[str], options: list[str]) -> bool:
    """Any other header is parsed by itself, with the flags of a neighbouring source file."""
    with open(f"{build}/compile_commands.json", encoding="utf-8") as f:
        commands = {os.path.relpath(e["file"]): e["command"] for e in json.load(f)}
    wanted = set(files)
    headers = {name: header for name in files if (header := header_checked_with(name, wanted))}

    def one(name: str) -> bool:
        nearest = name if name in commands else max(commands, key=lambda c: len(os.path.commonprefix([name, c])))
        flags = re.findall(r" (-[ID]\S+|-isystem \S+|-std=\S+|-m\S+)", commands[nearest].replace('\\"', '"'))
        also = [f"--header-filter={re.escape(headers[name])}$"] if name in headers else []
        return passes(program, "--quiet", *options, *also, name, "--", "-xc", *" ".join(flags).split())

    with ThreadPoolExecutor(int(os.environ.get("JOBS", os.cpu_count() or 1))) as pool:
        return all(list(pool.map(one, sorted(wanted - set(headers.values())))))


def lint(linter: str, files: list[str], args: argparse.Namespace) -> bool | None:
    """None: it is not installed."""
    if linter == "list":
        return list_is_sound()
    names = [f for f in files if f.endswith(SUFFIXES[linter]) and not (linter == "mypy" and f.startswith("tests/"))]
    program = shutil.which(linter, path=f"build/tools:{os.environ['PATH']}")
    if program is None:
        return None
    if not names:
        return True
    if linter == "clang-tidy":
        return tidy(program, args.build, names, QUICK_TIDY if args.quick else [])
    options = {"clang-format": ["-i"] if args.fix else ["--dry-run", "--Werror"],
               "ruff": ["check", "--no-cache", "--config", f"{HERE}/ruff.toml"],
               "eslint": ["--config", f"{HERE}/eslint.config.mjs", "--max-warnings=0"],
               "prettier": ["--config", f"{HERE}/prettier.json", "--write" if args.fix else "--check"],
               "mypy": MYPY, "shellcheck": []}
    return passes(program, *options[linter], *names)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--fix", action="store_true", help="format the C and JavaScript files")
    parser.add_argument(
        "--build", default="build/dev", help="a build with its generated headers, for clang-tidy (default: %(default)s)"
    )
    parser.add_argument("--quick", action="store_true", help="clang-tidy follows fewer paths, in half the time")
    parser.add_argument("--only", choices=LINTERS, help="one linter")
    parser.add_argument(
        "--root", default=os.path.join(os.path.dirname(__file__), "..", ".."), help="the top of the tree"
    )
    parser.add_argument("files", nargs="*", help="only these, as paths from the top of the tree")
    args = parser.parse_args()
    os.chdir(args.root)
    files = [f for f in new_files() if not args.files or f in args.files]
    results = {linter: lint(linter, files, args) for linter in ([args.only] if args.only else LINTERS)}
    for linter, result in results.items():
        if not result:
            print(f"new_code: {linter} " + ("is not installed" if result is None else "has findings"))
    return 1 if False in results.values() else 3 if None in results.values() else 0


if __name__ == "__main__":
    sys.exit(main())
