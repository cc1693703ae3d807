#!/bin/bash
# ruff.sh DIR: makes DIR/ruff. Debian 12 has no package of it, so it comes from conda-forge, or else from the PATH.
# Exit 3 when there is neither: that linter is skipped then.
set -euo pipefail
case ${1:-} in "" | -h | --help) sed -n '2,3s/^# \{0,1\}//p' "$0"; exit 2 ;; esac
mkdir -p "$1"
tools=$(cd "$1" && pwd)
[ ! -x "$tools/ruff" ] || exit 0

if command -v micromamba >/dev/null &&
    micromamba create -y -q -p "$tools/ruff-env" -c conda-forge --override-channels ruff >&2; then
    ln -sf ruff-env/bin/ruff "$tools/ruff"
elif command -v ruff >/dev/null; then
    ln -sf "$(command -v ruff)" "$tools/ruff"
else
    echo "ruff: install it (pipx install ruff), or micromamba" >&2
    exit 3
fi
