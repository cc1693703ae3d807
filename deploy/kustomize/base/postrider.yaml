# Made from deploy/helm/postrider by deploy/kustomize/generate.sh: change the chart, not this file.
