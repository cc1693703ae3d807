#!/bin/bash
# upgrade.sh VERSION|REVISION: does a cluster of that release (0.3.0, previous) or revision become one of the present build, process by process, while mail flows?
#
# Builds the revision aside (UPGRADE_DIR keeps it for the next time) and runs tests/e2e/cluster/test_upgrade.py with the programs of both.
# The present ones are those of build/asan, or of POSTRIDER_BIN.
set -eu
rev=${1:?which revision to upgrade from}
root=$(cd "$(dirname "$0")/.." && pwd)
work=${UPGRADE_DIR:-$(mktemp -d)}
trap '[ -n "${UPGRADE_DIR:-}" ] || rm -rf "$work"' EXIT

"$root/tests/released/build.sh" "$rev" "$work"
POSTRIDER_OLD_BIN=$(realpath "$work/bin") /usr/bin/python3 -m pytest "$root/tests/e2e/cluster/test_upgrade.py" -q
