#!/bin/bash
# install-deps.sh [runtime|build|test|bench|all]...   (default: build)
# Installs the Debian packages that Postrider needs. The sets are:
#   runtime  shared libraries of the four programs
#   build    compiler, CMake and the libraries' headers
#   test     build, and what tests/run.sh uses
#   bench    test, and what tests/bench/run.sh uses
#   all      everything
# Does nothing if no package is missing. Starts no service. Uses sudo when not run as root.
set -euo pipefail

RAFT_MIN=0.22.1 # Debian 12's own 0.15 can lose committed entries; bookworm-backports has 0.22

RUNTIME_12="libcrypt1 libuv1 libzmq5 libprotobuf-c1 librocksdb7.8 libssl3 libc-ares2 libyaml-0-2 libmicrohttpd12 libjansson4
 libpcre2-8-0 libsqlite3-0 libcdb1 liblmdb0 libidn2-0 libraft0 libxxhash0 libzstd1 zlib1g ca-certificates"
BUILD="gcc libc6-dev libcrypt-dev cmake ninja-build pkg-config protobuf-c-compiler libuv1-dev libzmq3-dev libprotobuf-c-dev
 librocksdb-dev libssl-dev libc-ares-dev libyaml-dev libmicrohttpd-dev libjansson-dev libpcre2-dev libsqlite3-dev libcdb-dev liblmdb-dev
 libidn2-dev libraft-dev libxxhash-dev libcmocka-dev libmariadb-dev libpq-dev libldap-dev libhiredis-dev librdkafka-dev libcurl4-openssl-dev
 libgnutls28-dev libzstd-dev zlib1g-dev libjs-chart.js ca-certificates"
TEST="git clang-format clang-tidy mypy shellcheck
 clang llvm mold binutils python3 python3-pytest python3-pytest-xdist python3-dnslib python3-aiosmtpd
 python3-yaml python3-jsonschema python3-openssl swaks kcat libnet-ssleay-perl msmtp dovecot-core dovecot-lmtpd haproxy dante-server microsocks postfix postfix-cdb postfix-lmdb postfix-ldap postfix-mysql postfix-pcre libsasl2-modules prometheus openssl curl jq iproute2 procps e2fsprogs mount
 libmail-srs-perl knot-dnsutils python3-dkim python3-authres python3-spf python3-nacl python3-prometheus-client chromium fonts-dejavu-core pflogsumm systemd buildah podman runc
 rspamd amavisd-new opendkim opendmarc clamav-daemon clamav-milter spamass-milter spamd spamc postgrey postfix-policyd-spf-python
 mariadb-server-core mariadb-client-core postgresql slapd ldap-utils redis-server sasl2-bin
 fail2ban monitoring-plugins-standard logwatch rsyslog prometheus-postfix-exporter
 unbound knot knot-dnssecutils python3-cryptography procmail maildrop libgnutls-dane0 libdb5.3 libidn12 libnsl2"
BENCH="rsyslog linux-perf e2fsprogs util-linux opendkim"

say() { echo "install-deps: $*" >&2; }
die() { say "$*"; exit 1; }

as_root() {
    if [ "$(id -u)" = 0 ]; then "$@"; else sudo "$@"; fi
}

release=0
if [ -r /etc/os-release ]; then
    # shellcheck disable=SC1091
    release=$(. /etc/os-release; [ "${ID:-}" = debian ] && echo "${VERSION_ID:-0}" || echo 0)
fi
case $release in
12) TEST="$TEST libclang-rt-14-dev" RUNTIME=$RUNTIME_12 ;;
# Later releases use other names for the shared libraries; the -dev packages depend on the right ones.
13) TEST="$TEST libclang-rt-19-dev" RUNTIME=$BUILD ;;
*) die "this is not Debian 12 (or 13). Install by hand the packages named in this script: libraft >= $RAFT_MIN is the" \
       "one that other systems lack." ;;
esac

packages=
for set in "${@:-build}"; do
    case $set in
    runtime) packages="$packages $RUNTIME" ;;
    build) packages="$packages $BUILD" ;;
    test) packages="$packages $BUILD $TEST" ;;
    bench) packages="$packages $BUILD $TEST $BENCH" ;;
    all) packages="$packages $RUNTIME $BUILD $TEST $BENCH" ;;
    -h | --help) sed -n '2,9s/^# \{0,1\}//p' "$0"; exit 0 ;;
    *) die "unknown set '$set': runtime, build, test, bench or all" ;;
    esac
done

# Prints those of the given packages that are missing, and libraft if it is too old.
missing() {
    local name version
    declare -A have=()
    while read -r name version; do
        [ -z "$name" ] || have[$name]=$version
    done <<<"$(dpkg-query -W -f '${db:Status-Abbrev}${Package} ${Version}\n' "$@" 2>/dev/null | sed -n 's/^ii *//p')"
    for name in "$@"; do
        version=${have[$name]:-}
        case $name in
        libraft*) [ -n "$version" ] && dpkg --compare-versions "$version" ge $RAFT_MIN || echo "$name" ;;
        *) [ -n "$version" ] || echo "$name" ;;
        esac
    done
}

# shellcheck disable=SC2086
wanted=$(missing $packages | sort -u)
[ -z "$wanted" ] && exit 0

[ "$(id -u)" = 0 ] || command -v sudo >/dev/null || die "missing packages, and neither root nor sudo:" $wanted
say "installing" $wanted

if [ "$release" = 12 ] && ! apt-get indextargets --format '$(RELEASE)' | grep -x bookworm-backports >/dev/null; then
    key=/usr/share/keyrings/debian-archive-keyring.gpg
    say "adding bookworm-backports to the package sources (for libraft)"
    echo "deb [signed-by=$key] http://deb.debian.org/debian bookworm-backports main" |
        as_root tee /etc/apt/sources.list.d/bookworm-backports.list >/dev/null
fi

# This policy keeps Postfix and Prometheus from starting when they are installed. A policy that already exists is not replaced.
guard=/usr/sbin/policy-rc.d made_guard=
log=$(mktemp)
cleanup() {
    [ -z "$made_guard" ] || as_root rm -f $guard
    rm -f "$log"
}
trap cleanup EXIT
if ! [ -e $guard ]; then
    made_guard=1
    printf '#!/bin/sh\nexit 101\n' | as_root tee $guard >/dev/null
    as_root chmod 755 $guard
fi

# shellcheck disable=SC2086
quietly() {
    as_root env DEBIAN_FRONTEND=noninteractive "$@" >"$log" 2>&1 && return
    cat "$log" >&2
    die "failed: $*"
}

# Go on if a third-party package source does not answer: the installation below fails if a package is really missing.
as_root apt-get update -qq >"$log" 2>&1 || say "apt-get update had errors: $(grep -m1 '^[EW]:' "$log" || true)"
raft=$(echo "$wanted" | grep '^libraft' || true)
rest=$(echo "$wanted" | grep -v '^libraft' || true)
apt="apt-get install -y -qq --no-install-recommends -o DPkg::Lock::Timeout=300"
# shellcheck disable=SC2086
[ -z "$rest" ] || quietly $apt $rest
if [ -n "$raft" ]; then
    # shellcheck disable=SC2086
    if [ "$release" = 12 ]; then quietly $apt -t bookworm-backports $raft; else quietly $apt $raft; fi
fi

# shellcheck disable=SC2086
wanted=$(missing $packages | sort -u)
[ -z "$wanted" ] || die "still missing, or libraft older than $RAFT_MIN:" $wanted
say "done"
