#!/bin/bash
# tools.sh DIR
# Puts what the tests of the Helm chart need into DIR, since no Debian package has it: helm 3 and helm 4 as DIR/helm-3 and
# DIR/helm-4, and kubectl, from conda-forge or else from the PATH; from npm, the types of Kubernetes' objects and a compiler that
# judges by them. Quick when all is there. Exit 3 when npm or helm is missing: those tests are skipped then.
set -euo pipefail
case ${1:-} in "" | -h | --help) sed -n '2,5s/^# \{0,1\}//p' "$0"; exit 2 ;; esac
here=$(cd "$(dirname "$0")" && pwd)
mkdir -p "$1"
cd "$1"

# provide NAME PROGRAM MAJOR PACKAGE
provide() {
    [ ! -x "$1" ] || return 0
    if command -v micromamba >/dev/null && micromamba create -y -q -p "$PWD/env-$1" -c conda-forge --override-channels "$4=$3" >&2; then
        ln -sf "env-$1/bin/$2" "$1"
    elif command -v "$2" >/dev/null && [[ $2 = kubectl || $(helm version --short) = "v$3."* ]]; then
        ln -sf "$(command -v "$2")" "$1"
    fi
}

if ! cmp -s "$here/package.json" installed.json; then
    command -v npm >/dev/null || { echo "chart tools: npm is needed" >&2; exit 3; }
    cp "$here/package.json" .
    # No script of a package runs.
    timeout 300 npm install --ignore-scripts --no-package-lock --no-audit --no-fund --loglevel=error >npm.log 2>&1 ||
        { tail -5 npm.log >&2; echo "chart tools: npm could not install them" >&2; exit 3; }
    mv package.json installed.json
fi
provide helm-3 helm 3 kubernetes-helm
provide helm-4 helm 4 kubernetes-helm
provide kubectl kubectl 1 kubernetes-client
[ -x helm-3 ] || [ -x helm-4 ] || { echo "chart tools: install helm, or micromamba" >&2; exit 3; }
