#!/bin/bash
# seaweedfs.sh DIR: makes DIR/weed, the S3 server of the backup tests. Debian 12 has no package of it, so it comes from
# conda-forge, or else from the PATH. Exit 3 when there is neither: those tests are skipped then.
set -euo pipefail
case ${1:-} in "" | -h | --help) sed -n '2,3s/^# \{0,1\}//p' "$0"; exit 2 ;; esac
mkdir -p "$1"
tools=$(cd "$1" && pwd)
[ ! -x "$tools/weed" ] || exit 0

if command -v micromamba >/dev/null &&
    micromamba create -y -q -p "$tools/seaweedfs-env" -c conda-forge --override-channels seaweedfs >&2; then
    ln -sf seaweedfs-env/bin/weed "$tools/weed"
elif command -v weed >/dev/null; then
    ln -sf "$(command -v weed)" "$tools/weed"
else
    echo "seaweedfs: install it, or micromamba" >&2
    exit 3
fi
