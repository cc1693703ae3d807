#!/bin/bash
# generate.sh [FOLDER]: generates postrider.yaml in base/, one-node/ and autoscaling/ from the Helm chart, for users of Kustomize.
# Set $HELM if the helm command is not on the PATH.
set -euo pipefail
helm=$(realpath "$(command -v "${HELM:-helm}")") || { echo "generate.sh: helm is not found: install it, or set \$HELM" >&2; exit 1; }
cd "$(dirname "$0")"
out=${1:-.}

# render NAME [VALUES]
render() {
    mkdir -p "$out/$1"
    {
        echo "# Made from deploy/helm/postrider by deploy/kustomize/generate.sh: change the chart, not this file."
        "$helm" template postrider ../helm/postrider --namespace postrider --skip-tests --kube-version 1.31 \
            --set monitoring.dashboard=false,upgradeCheck=false ${2:+--values "$2"} 2>/dev/null |
            sed -e '/^ *app.kubernetes.io\/managed-by: /d' -e '/^ *helm.sh\/chart: /d' -e '/^# Source: /d'
    } >"$out/$1/postrider.yaml"
}

render base
for name in one-node autoscaling; do
    render "$name" "../helm/examples/$name.yaml"
done
