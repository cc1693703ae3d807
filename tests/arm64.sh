#!/bin/bash
# arm64.sh [--install]
# Cross-builds for arm64, then runs one delivery and the unit tests, except the slow ones, under qemu-user.
# --install adds the packages first. Use it as root in a Debian 13 that you throw away: some conflict with those of
# amd64.
set -euo pipefail
cd "$(dirname "$0")/.."

if [ "${1:-}" = --install ]; then
    mapfile -t packages < <(awk '/^[a-z]/ && $2 != "gcc" {print $4 ($5 ? ":arm64" : "")}' deploy/dependencies.txt)
    dpkg --add-architecture arm64
    apt-get update -qq
    DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends --no-remove \
        gcc-aarch64-linux-gnu qemu-user ca-certificates libc6-dev:arm64 libcmocka-dev:arm64 "${packages[@]}"
fi

build=build/arm64
mapfile -t units < <(printf '%s\n' tests/unit/*/test_*.c | sed 's,^tests/,,; s,\.c$,,; s,/,_,g')
cmake -G Ninja -B "$build" --toolchain cmake/arm64.cmake -DPOSTRIDER_WERROR=ON
cmake --build "$build" -j "$(nproc)" \
    --target postrider postrider-{ingress,scheduler,deliverer,node,local} "${units[@]}" -- -k 0

# The programs start each other, so the kernel must hand them to qemu. That rule exists only in this user namespace
# (Linux 6.7).
# qemu's default processor has pointer authentication, which is slow to emulate.
QEMU_CPU=neoverse-n1 unshare --map-root-user --mount bash -ec "
    mount -t binfmt_misc none /proc/sys/fs/binfmt_misc
    cat /usr/share/qemu/binfmt.d/qemu-aarch64.conf >/proc/sys/fs/binfmt_misc/register
    unshare --map-user=1000 --map-group=1000 bash -ec '
        $build/bin/postrider dev --once
        ctest --test-dir $build -L unit -LE slow -j $(nproc) --output-on-failure'"
