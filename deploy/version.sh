#!/bin/bash
# version.sh [--write | --check]: prints the version, which is set in CMakeLists.txt alone.
#   --write  copies it to the Helm chart, the Kustomize bases and the examples of the manual
#   --check  names those files if they have another version, and exits 1
set -euo pipefail
cd "$(dirname "$0")/.."
version=$(sed -n 's/^project(postrider VERSION \([^ ]*\) .*/\1/p' CMakeLists.txt)
case ${1:-} in
"") echo "$version"; exit 0 ;;
--write | --check) ;;
-h | --help) sed -n '2,4s/^# \{0,1\}//p' "$0"; exit 0 ;;
*) echo "version.sh: unknown option $1 (--help)" >&2; exit 2 ;;
esac

number='[0-9]+\.[0-9]+\.[0-9]+'
script="s#(^version: |^appVersion: \"|newTag: |io/version: \"?|This is version |postrider[:_])$number#\1$version#g"
script="$script; s#^Postrider $number  dev#Postrider $version  dev#"
status=0
for file in deploy/helm/postrider/Chart.yaml deploy/kustomize/*/*.yaml README.md docs/start/*.md; do
    sed -E "$script" "$file" | cmp -s - "$file" && continue
    if [ "$1" = --write ]; then
        sed -E -i "$script" "$file"
    else
        echo "$file does not say $version: run deploy/version.sh --write"
        status=1
    fi
done
exit $status
