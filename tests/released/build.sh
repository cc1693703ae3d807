#!/bin/bash
# build.sh VERSION DIR: builds the daemons and the command of a release from this repository's history, into DIR/bin,
# unless they are there.
#
# VERSION is a folder beside this file, `previous` for the newest of them, or a git revision. Exit code 3: this clone
# lacks the commit.
set -euo pipefail
version=${1:?which release}
dir=${2:?which directory}
here=$(cd "$(dirname "$0")" && pwd)
programs=(postrider postrider-scheduler postrider-ingress postrider-deliverer)

if [ "$version" = previous ]; then
    version=$(basename "$(printf '%s\n' "$here"/[0-9]*/ | sort -V | tail -n 1)")
fi
revision=$version
if [ -e "$here/$version/release.json" ]; then
    revision=$(sed -n 's/^ "commit": "\(.*\)",$/\1/p' "$here/$version/release.json")
fi
if ! commit=$(git -C "$here" rev-parse --quiet --verify "$revision^{commit}"); then
    echo "this clone does not have $version (commit $revision)" >&2
    exit 3
fi
if grep -qsx "$commit" "$dir/commit" && (cd "$dir/bin" && ls "${programs[@]}") >/dev/null 2>&1; then
    exit 0
fi

work=$dir/release-build
rm -rf "$work" "$dir/commit"
mkdir -p "$work" "$dir/bin"
git -C "$here/../.." archive "$commit" | tar -xf - -C "$work"
cmake -S "$work" -B "$work/build/dev" -G Ninja -DCMAKE_BUILD_TYPE=Debug -DCMAKE_C_FLAGS_DEBUG="-O0 -w -pipe" \
    -DPOSTRIDER_COMMIT="${commit:0:12}" >/dev/null
ninja -C "$work/build/dev" --quiet -j"$(nproc)" "${programs[@]}"
mv "${programs[@]/#/$work/build/dev/bin/}" "$dir/bin"
rm -rf "$work"
echo "$commit" >"$dir/commit"
