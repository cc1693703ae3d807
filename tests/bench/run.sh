#!/bin/bash
# run.sh [--works page|all|a,b,c] [--before DIR] [--peers postfix-tuned,postrider] [--reps 3] [--fs loop|root|tmpfs]
# Measures Postrider beside tuned Postfix and ZoneMTA, run by run in turn, and writes RESULTS.md and APPENDIX.md. Needs root:
# everything happens in a network namespace with only lo (nothing can leave, DNS fails at once) and a mount namespace with the
# queues on a file system of their own. All it writes is under $BENCH (default /var/tmp/postrider-bench).
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
root=$(cd "$here/../.." && pwd)
export BENCH=${BENCH:-/var/tmp/postrider-bench} BENCH_FS=loop
export PEERBENCH=$BENCH # what postrider.yaml reads
export OPENSSL_CONF=/dev/null # OpenSSL's own key exchange: one that a machine prefers can cost 25 times as much
args=()
while [ $# -gt 0 ]; do
    case $1 in
    --fs) BENCH_FS=$2; shift 2 ;;
    -h | --help) sed -n '2,6s/^# \{0,1\}//p' "$0"; exec /usr/bin/python3 "$here/bench.py" --help ;;
    *) args+=("$1"); shift ;;
    esac
done
[ "$(id -u)" = 0 ] || { echo "run.sh: needs root (namespaces, a loop device, control groups)" >&2; exit 1; }

"$root/deploy/install-deps.sh" bench
"$here/zonemta.sh" "$root/build/tools" || echo "run.sh: the runs of ZoneMTA will fail; --peers can leave them out" >&2
mkdir -p "$BENCH"/{bin,run,out,mnt,rootspool}
if [ "${BENCH_BUILD:-1}" = 1 ]; then
    (cd "$root" && cmake --preset release >/dev/null && cmake --build build/release -j "$(nproc)" \
        --target postrider postrider-ingress postrider-scheduler postrider-deliverer postrider-node queue_bench -- --quiet)
fi
export BENCH_POSTRIDER=${BENCH_POSTRIDER:-$root/build/release/bin/postrider}
for tool in bench_sink bench_load bench_names bench_relay fsync_probe; do
    gcc -std=c17 -D_GNU_SOURCE -O2 -I"$root" -o "$BENCH/bin/$tool" "$here/$tool.c" "$here/bench_mail.c" \
        "$root"/common/base/{alloc,buf,err,slice,hex,controls/controls}.c -lssl -lcrypto -lxxhash -lm
done

# shellcheck disable=SC2016
exec unshare -n -m --propagation private bash -c '
set -e
ip link set lo up
printf "127.0.0.1 localhost relay.bench.example\n127.0.0.2 sink.bench.example\n127.0.0.3 slowsink.bench.example\n" \
    >"$BENCH/run/hosts"
mount --bind "$BENCH/run/hosts" /etc/hosts
printf "nameserver 127.0.0.1\noptions timeout:1 attempts:1\n" >"$BENCH/run/resolv.conf"
mount --bind "$BENCH/run/resolv.conf" "$(readlink -f /etc/resolv.conf)"
case $BENCH_FS in
loop)
    # Written out once: blocks of a sparse file are found when they are first needed, and each time the file system below commits its
    # journal. That is tens of milliseconds now and then, for whoever syncs, which no disk has.
    [ -e "$BENCH/loop.img" ] || {
        dd if=/dev/zero of="$BENCH/loop.new" bs=16M count=1024 oflag=direct status=none
        mkfs.ext4 -q -F -E nodiscard,lazy_itable_init=0,lazy_journal_init=0 "$BENCH/loop.new"
        mv "$BENCH/loop.new" "$BENCH/loop.img"
    }
    mount -o loop,noatime "$BENCH/loop.img" "$BENCH/mnt"
    BENCH_DEV=$(findmnt -no SOURCE "$BENCH/mnt" | sed "s,/dev/,,")
    losetup --direct-io=on "/dev/$BENCH_DEV" || true
    ;;
root)
    mount --bind "$BENCH/rootspool" "$BENCH/mnt"
    BENCH_DEV=$(lsblk -no pkname,kname "$(findmnt -no SOURCE -T "$BENCH" | sed "s/\[.*//")" | awk "{print \$NF}" | head -1)
    ;;
tmpfs)
    mount -t tmpfs -o size=8G tmpfs "$BENCH/mnt"
    BENCH_DEV=
    ;;
esac
export BENCH_DEV
chmod 755 "$BENCH/mnt"
ulimit -n "$(ulimit -Hn)"
rc=0
/usr/bin/python3 "$0" "$@" || rc=$?
umount "$BENCH/mnt" 2>/dev/null || true
exit $rc
' "$here/bench.py" "${args[@]}"
