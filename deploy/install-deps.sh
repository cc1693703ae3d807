#!/bin/bash
# install-deps.sh [runtime|build|test|test-all|bench|all]...   (default: build)
# Names the packages that are missing and installs them with apt. The sets are:
#   runtime   shared libraries of the programs
#   build     compiler, CMake and the libraries' headers (dependencies.txt)
#   test      build, and what tests/run.sh uses: no server among them
#   test-all  test, and what tests/run.sh --ci and --all use: Postfix, Dovecot, databases, filters, a browser, linters
#   bench     test-all, and what tests/bench/run.sh uses
#   all       everything
# Starts no service and removes no package. Uses sudo when not run as root. Without apt, it lists what the build lacks.
# shellcheck disable=SC2086
set -euo pipefail

RUNTIME_12="libcrypt1 libuv1 libzmq5 libprotobuf-c1 librocksdb7.8 libssl3 libc-ares2 libyaml-0-2 libmicrohttpd12 libjansson4
 libyajl2 libpcre2-8-0 libsqlite3-0 libcdb1 liblmdb0 libidn2-0 libraft0 libxxhash0 libzstd1 zlib1g libglib2.0-0"
TEST="git mold binutils libcmocka-dev python3 python3-pytest python3-pytest-xdist python3-dnslib python3-aiosmtpd python3-yaml
 python3-jsonschema python3-openssl python3-cryptography python3-dkim python3-authres python3-spf python3-nacl python3-prometheus-client
 swaks libnet-ssleay-perl libmail-srs-perl libmilter1.0.1 kcat openssl curl jq iproute2 procps mount netbase xz-utils zstd"
TEST_ALL="clang llvm libclang-rt-dev clang-format clang-tidy mypy shellcheck chromium fonts-dejavu-core systemd e2fsprogs buildah podman runc
 postfix postfix-cdb postfix-lmdb postfix-ldap postfix-mysql postfix-pcre libsasl2-modules dovecot-core dovecot-lmtpd msmtp procmail maildrop
 rspamd amavisd-new opendkim opendmarc clamav-daemon clamav-milter spamass-milter spamd spamc postgrey postfix-policyd-spf-python
 python3-django-anymail php-cli php-symfony-mailer php-symfony-mailgun-mailer php-symfony-sendgrid-mailer php-symfony-http-client
 handlebars mariadb-server-core mariadb-client-core postgresql slapd ldap-utils redis-server sasl2-bin haproxy microsocks nftables
 prometheus fail2ban monitoring-plugins-standard logwatch pflogsumm rsyslog prometheus-postfix-exporter
 unbound knot knot-dnsutils knot-dnssecutils libgnutls-dane0 libdb5.3 libidn12 libnsl2"
BENCH="linux-perf nftables util-linux"
table=$(dirname "$0")/dependencies.txt

say() { echo "install-deps: $*" >&2; }
die() { say "$*"; exit 1; }

as_root() {
    if [ "$(id -u)" = 0 ]; then "$@"; else sudo "$@"; fi
}

bookworm=
if grep -qsx VERSION_CODENAME=bookworm /etc/os-release; then
    bookworm=1
    TEST_ALL+=" dante-server" # Debian 13 has none; its tests are skipped there
fi
command -v npm >/dev/null || TEST_ALL+=" npm" # Debian's would conflict with a Node.js from elsewhere

packages="ca-certificates tzdata" build="" servers=""
for set in "${@:-build}"; do
    case $set in
    # Other systems have other names for the shared libraries; the -dev packages depend on the right ones.
    runtime) if [ -n "$bookworm" ]; then packages+=" $RUNTIME_12"; else build=1; fi ;;
    bench | all) packages+=" $BENCH" ;&
    test-all) packages+=" $TEST_ALL" servers=1 ;&
    test) packages+=" $TEST" ;&
    build) packages+=" libc6-dev" build=1 ;;
    -h | --help) sed -n '2,10s/^# \{0,1\}//p' "$0"; exit 0 ;;
    *) die "unknown set '$set': runtime, build, test, test-all, bench or all" ;;
    esac
done

# Prints "NAME MINIMUM PACKAGE" for what the build lacks. What was installed by other means than that package counts too.
lacking() {
    local kind name minimum package version
    [ -n "$build" ] || return 0
    while read -r kind name minimum package _; do
        case $kind in
        program) [[ $("$name" --version 2>/dev/null) =~ [0-9]+\.[0-9.]+ ]] && version=${BASH_REMATCH[0]} &&
            printf '%s\n' "$minimum" "$version" | sort -CV ;;
        script) [ -r "${POSTRIDER_CHART_JS:-/usr/share/javascript/chart.js/chart.min.js}" ] ;;
        linked | loaded) pkg-config --exists "$name >= $minimum" 2>/dev/null ;;
        esac || echo "$name $minimum $package"
    done <"$table"
}

check_build() {
    local rows
    rows=$(lacking)
    [ -n "$rows" ] || return 0
    say "these are missing or too old. Install them, libraries with their headers, and try again:"
    printf '  %-14s %-6s or later (Debian: %s)\n' $rows >&2
    [[ $rows != *Chart.js* ]] || say "set POSTRIDER_CHART_JS to the path of chart.min.js from Chart.js 3"
    exit 1
}

if ! command -v apt-get >/dev/null; then
    [[ $packages != *pytest* ]] || say "without apt, the tests' packages are not checked. Debian calls them:" $packages
    check_build
    exit
fi

# An installed package may provide the name: libdb5.3t64 is libdb5.3.
missing() {
    local name have
    have=$(dpkg-query -W -f '${db:Status-Status} ${Package} ${Provides}\n' | sed -n 's/^installed//p' | tr ',\n' '  ')
    for name in $packages; do
        [[ $have == *" $name "* ]] || echo "$name"
    done
    if [[ $packages == *libraft0* ]]; then
        dpkg --compare-versions "$(dpkg-query -W -f '${Version}' libraft0 2>/dev/null)" ge "$(awk '$2 == "raft" {print $3}' "$table")" || echo libraft0
    fi
    lacking | cut -d' ' -f3
}

wanted=$(missing | sort -u)
[ -n "$wanted" ] || exit 0

[ "$(id -u)" = 0 ] || command -v sudo >/dev/null || die "missing packages, and neither root nor sudo:" $wanted
say "will install, with their dependencies:" $wanted
[ -z "$servers" ] || say "servers are not started now, but their packages enable them for the next boot"

if [[ -n $bookworm && $wanted == *libraft* ]]; then
    wanted=$(sed -E 's,^libraft.*,&/bookworm-backports libraft0/bookworm-backports,' <<<"$wanted")
    if ! apt-get indextargets --no-release-info --format '$(RELEASE)' | grep -x bookworm-backports >/dev/null; then
        key=/usr/share/keyrings/debian-archive-keyring.gpg
        say "adding bookworm-backports to the package sources (for libraft)"
        echo "deb [signed-by=$key] http://deb.debian.org/debian bookworm-backports main" |
            as_root tee /etc/apt/sources.list.d/bookworm-backports.list >/dev/null
    fi
fi

# This policy keeps packages from starting or restarting services. A policy that already exists is not replaced.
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

# Go on if a third-party package source does not answer: the installation below fails if a package is really missing.
as_root apt-get update -qq >"$log" 2>&1 || say "apt-get update had errors: $(grep -m1 '^[EW]:' "$log" || true)"
if ! as_root env DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1 \
    apt-get install -y -qq --no-install-recommends --no-remove -o DPkg::Lock::Timeout=300 $wanted >"$log" 2>&1; then
    removed=$(apt-get install --simulate --no-install-recommends $wanted 2>/dev/null | awk '$1 == "Remv" {print $2}') || true
    [ -z "$removed" ] || die "nothing was installed, because it would remove:" $removed"." "Remove these yourself, or use another machine."
    cat "$log" >&2
    check_build
    die "apt-get could not install the packages"
fi
check_build
say "done"
