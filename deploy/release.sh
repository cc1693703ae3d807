#!/bin/bash
# release.sh [--build DIR] [OUT]: builds everything that a release consists of into OUT, by default build/dist/VERSION:
#   postrider_VERSION_ARCH.deb          the package, for the Debian release of this machine
#   postrider-VERSION-image.tar         the container image postrider:VERSION, for `podman load` or `docker load`
#   postrider-VERSION-image.packages    the Debian packages in that image, each with its version and source
#   postrider-VERSION.tgz               the Helm chart
#   SHA256SUMS                          for `sha256sum -c`
# --build takes a configured build directory instead of the preset `release`. Run it as root, or in `buildah unshare`.
# Needs `deploy/install-deps.sh build`, dpkg-dev, file, buildah, podman, and helm (or $HELM). It publishes nothing.
set -euo pipefail
fail() {
    echo "release.sh: $2" >&2
    exit "$1"
}

build=
case ${1:-} in
-h | --help) sed -n '2,9s/^# \{0,1\}//p' "$0"; exit 0 ;;
--build) build=$(realpath "${2:?--build DIR}"); shift 2 ;;
esac
[[ $# -le 1 && ${1:-} != -* ]] || fail 2 "usage: release.sh [--build DIR] [OUT]"
top=$(realpath "$(dirname "$0")/..")
version=$("$top/deploy/version.sh")
out=$(realpath -m "${1:-$top/build/dist/$version}") helm=${HELM:-helm}
[ -z "$(ls -A "$out" 2>/dev/null)" ] || fail 1 "$out is not empty: remove it, or name another directory"
for tool in cmake dpkg-shlibdeps file buildah podman "$helm"; do
    command -v "$tool" >/dev/null || fail 1 "$tool is not installed (--help lists what is needed)"
done
[ "$(id -u)" = 0 ] || fail 1 "the image has files of several users: run \`buildah unshare $0\`, or run this as root"
"$top/deploy/version.sh" --check

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir "$work/out"

echo "== the package"
if [ -z "$build" ]; then
    build=$top/build/release
    cmake -S "$top" --preset release >/dev/null
fi
cmake --build "$build" --target postrider \
    postrider-ingress postrider-scheduler postrider-deliverer postrider-node postrider-local
cpack --config "$build/CPackConfig.cmake" -B "$work/package"
mv "$work"/package/*.deb "$work/out/"

echo "== the image, with the programs of the package"
dpkg-deb -x "$work"/out/*.deb "$work/unpacked"
"$top/deploy/container/build.sh" --programs "$work/unpacked/usr/bin" \
    --archive "$work/out/postrider-$version-image.tar" \
    --inventory "$work/out/postrider-$version-image.packages"

echo "== the chart"
"$helm" package "$top/deploy/helm/postrider" --destination "$work/out" >/dev/null

(cd "$work/out" && sha256sum postrider* >SHA256SUMS)
mkdir -p "$out"
mv "$work"/out/* "$out/"
echo "== $out"
cat "$out/SHA256SUMS"
