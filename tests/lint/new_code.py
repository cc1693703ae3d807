#!/usr/bin/python3
"""new_code.py [--fix] [--quick] [FILE...]: runs the usual linters on the files that were added after 1607ea1.

C: clang-format and cppcheck. Python: flake8, and mypy outside tests/. Shell: shellcheck. Older files, also when moved,
are left as they are."""
import argparse
import os
import subprocess
import sys

ROOT = os.path.normpath(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", ".."))
BASE = "1607ea19"
CPPCHECK = ["cppcheck", "--quiet", "--error-exitcode=1", "--enable=warning,performance,portability", "--inline-suppr",
            "--std=c11", "--language=c", "--suppress=unknownMacro", f"-j{os.cpu_count()}"]
MYPY = ["mypy", "--disallow-untyped-defs", "--ignore-missing-imports", "--follow-imports=silent", "--cache-dir=/dev/null"]


def git(*args: str) -> list[str]:
    out = subprocess.run(["git", *args], cwd=ROOT, check=True, capture_output=True, text=True).stdout
    return [name for name in out.split("\0") if name]


def new_files() -> list[str]:
    added = git("diff", "-z", "--name-only", "--find-renames", "-l0", "--diff-filter=A", BASE)
    return sorted(added + git("ls-files", "-z", "--others", "--exclude-standard"))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--fix", action="store_true", help="format the C files")
    parser.add_argument("--quick", action="store_true", help="leave out mypy")
    parser.add_argument("files", nargs="*", help="only these, as paths from the top of the tree")
    args = parser.parse_args()
    try:
        files = [f for f in new_files() if not args.files or f in args.files]
    except (OSError, subprocess.CalledProcessError):
        print(f"new_code: skipped, because this is not a git clone that has {BASE}")
        return 0

    def ending(*suffixes: str) -> list[str]:
        return [f for f in files if f.endswith(suffixes)]

    linters = [
        (["clang-format", "-i"] if args.fix else ["clang-format", "--dry-run", "--Werror"], ending(".c", ".h")),
        (CPPCHECK, ending(".c")),
        (["/usr/bin/python3", "-m", "flake8", "--max-line-length=140"], ending(".py")),
        (MYPY, [f for f in ending(".py") if not args.quick and not f.startswith("tests/")]),
        (["shellcheck"], ending(".sh")),
    ]
    failed = sum(subprocess.run(command + names, cwd=ROOT, check=False).returncode != 0 for command, names in linters if names)
    print(f"new_code: {len(files)} files, {failed} linters with findings")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
