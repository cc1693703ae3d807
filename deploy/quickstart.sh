#!/bin/bash
# quickstart.sh [--once] [--keep] [OPTIONS OF postrider dev]
# Builds and tries Postrider. Installs the packages that the build needs (only this step uses sudo, and only
# if a package is missing), builds into build/release and starts `postrider dev`: scheduler, ingress, deliverer and a sink that
# receives all mail, on loopback, with temporary data. Then sends a message through them and shows each step.
# --once stops after that; the exit code is 0 only if the message has arrived in the sink.
set -euo pipefail

top=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
case ${1:-} in
-h | --help) sed -n '2,7s/^# \{0,1\}//p' "${BASH_SOURCE[0]}"; exit 0 ;;
esac

"$top/deploy/install-deps.sh" build

# cmake finds the presets only in the directory of CMakeLists.txt.
cd "$top"
log=$(mktemp)
trap 'rm -f "$log"' EXIT
build() {
    cmake --preset release && cmake --build --preset release --target postrider postrider-scheduler postrider-ingress postrider-deliverer postrider-node postrider-local
}
# On a terminal, show how many steps are done. Ninja's lines begin with "[17/402]".
progress() {
    while IFS= read -r line; do
        echo "$line" >>"$log"
        [[ -t 2 && $line =~ ^\[([0-9]+/[0-9]+)\] ]] && printf '\rquickstart: built %s ' "${BASH_REMATCH[1]}" >&2
    done
    [ ! -t 2 ] || printf '\r\033[K' >&2
}
echo "quickstart: building (the first time takes a few minutes)" >&2
if ! build 2>&1 | progress; then
    tail -n 40 "$log" >&2
    echo "quickstart: the build failed" >&2
    exit 1
fi
rm -f "$log"
trap - EXIT
cd - >/dev/null
exec "$top/build/release/bin/postrider" dev "$@"
