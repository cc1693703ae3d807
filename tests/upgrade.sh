#!/bin/bash
# upgrade.sh VERSION|REVISION: does a cluster of that release (0.2.0) or revision become one of the present build, process by process, while mail flows?
#
# Builds the revision aside (UPGRADE_DIR keeps it for the next time) and runs tests/e2e/cluster/test_upgrade.py with the programs of both.
# The present ones are those of build/asan, or of POSTRIDER_BIN.
set -eu
rev=${1:?which revision to upgrade from}
root=$(cd "$(dirname "$0")/.." && pwd)
[ ! -e "$root/tests/released/$rev/release.json" ] || rev=$(jq -r .commit "$root/tests/released/$rev/release.json")
work=${UPGRADE_DIR:-$(mktemp -d)}
trap '[ -n "${UPGRADE_DIR:-}" ] || rm -rf "$work"' EXIT

mkdir -p "$work/tree"
git -C "$root" archive "$rev" | tar -xmf - -C "$work/tree"
cmake -S "$work/tree" -B "$work/build" -DCMAKE_BUILD_TYPE=RelWithDebInfo >/dev/null
cmake --build "$work/build" -j"$(nproc)" --target postrider-scheduler postrider-ingress postrider-deliverer
POSTRIDER_OLD_BIN=$work/build/bin /usr/bin/python3 -m pytest "$root/tests/e2e/cluster/test_upgrade.py" -q
