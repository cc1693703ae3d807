#!/bin/bash
# upgrade.sh: does a cluster of the previous release become one of the present build, and go back, process by process, while mail flows?
# Is an older one refused?
#
# Builds both releases aside (UPGRADE_DIR keeps them for the next time) and runs the test files that use their programs.
# The present ones are those of build/asan, or of POSTRIDER_BIN.
set -eu
[ $# -eq 0 ] || { sed -n '2,6s/^# \{0,1\}//p' "$0"; exit 2; }
root=$(cd "$(dirname "$0")/.." && pwd)
work=${UPGRADE_DIR:-$(mktemp -d)}
trap '[ -n "${UPGRADE_DIR:-}" ] || rm -rf "$work"' EXIT

"$root/tests/released/build.sh" previous "$work/previous"
"$root/tests/released/build.sh" 0.5.0 "$work/too-old"
mapfile -t files < <(grep -l '^from harness.previous ' "$root"/tests/e2e/*/test_*.py)
POSTRIDER_OLD_BIN=$(realpath "$work/previous/bin") POSTRIDER_TOO_OLD_BIN=$(realpath "$work/too-old/bin") \
    /usr/bin/python3 -m pytest -q "${files[@]}"
