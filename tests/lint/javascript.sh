#!/bin/bash
# javascript.sh DIR: makes DIR/eslint and DIR/prettier with npm, in the versions of package.json.
# Exit 3 when there is no npm or no registry: those linters are skipped then.
set -euo pipefail
case ${1:-} in "" | -h | --help) sed -n '2,3s/^# \{0,1\}//p' "$0"; exit 2 ;; esac
here=$(cd "$(dirname "$0")" && pwd)
mkdir -p "$1/javascript"
cd "$1/javascript"
cmp -s "$here/package.json" installed.json && exit 0

cp "$here/package.json" .
timeout 300 npm install --ignore-scripts --no-package-lock --no-audit --no-fund --loglevel=error >&2 ||
    { echo "eslint, prettier: npm is missing or could not install them" >&2; exit 3; }
ln -sf javascript/node_modules/.bin/{eslint,prettier} ..
mv package.json installed.json
