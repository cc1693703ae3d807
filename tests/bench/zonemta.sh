#!/bin/bash
# zonemta.sh DIR: puts ZoneMTA into DIR/zonemta, with MongoDB and Node.js, which Debian 12 lacks or has too old. These two
# come from conda-forge, and ZoneMTA from npm. Exit 3 when they cannot be installed.
set -euo pipefail
case ${1:-} in "" | -h | --help) sed -n '2,3s/^# \{0,1\}//p' "$0"; exit 2 ;; esac
mkdir -p "$1/zonemta"
cd "$1/zonemta"
[ ! -e installed ] || exit 0

fail() { echo "zonemta.sh: $*" >&2; exit 3; }
command -v micromamba >/dev/null || fail "micromamba is needed"
[ -x env/bin/mongod ] || micromamba create -y -q -p "$PWD/env" -c conda-forge --override-channels mongodb nodejs=24 >&2 ||
    fail "micromamba could not install MongoDB and Node.js"
echo '{"private": true, "dependencies": {"@zone-eu/zone-mta": "3.11.0"}}' >package.json
# No script of a package runs.
PATH=$PWD/env/bin:$PATH npm install --ignore-scripts --no-package-lock --no-audit --no-fund --loglevel=error >&2 ||
    fail "npm could not install ZoneMTA"
touch installed
