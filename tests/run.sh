#!/bin/bash
# run.sh [--all] [--lint] [--unit] [--e2e] [--threads] [--soak] [--pauses] [--search MINUTES] [--no-install]
# Installs the packages, builds what the quick start has not built, and runs the tests. A compiler's warning fails.
#   (no option)   the release build, without slow tests and third-party servers: at most 10 minutes on two cores
#   --all         adds those, the linters, the sanitizers and an upgrade from the previous release: at most 45 minutes
#   --soak        --all, with longer kill and load tests, fresh Debian machines and Kubernetes
#   --pauses      stalls the daemons' event loops at random, to find tests that race
#   --no-install  the packages are there already
# To run only some parts:
#   --lint        layers, banned calls, symbols of the cores, call cycles, folder sizes, linters on new files
#   --unit        unit tests, scenarios, simulations, fuzz corpora
#   --e2e         real processes on loopback
#   --threads     the threaded paths under ThreadSanitizer (part of --all)
#   --search N    simulates clusters with fresh seeds for N minutes; all other runs use fixed seeds
# Ends with the line 'N passed, N failed, N skipped'; exit 0 when nothing failed.
# JOBS (default: processors) and E2E_WORKERS (at most 8) bound the parallelism.
set -uo pipefail
cd "$(dirname "$0")/.." || exit 2

want_lint="" want_unit="" want_e2e="" want_threads="" all="" linters="" soak="" install=1 pauses="" minutes=""
while [ $# -gt 0 ]; do
    case $1 in
    --all) all=1 linters=1 ;;
    --lint) want_lint=1 linters=1 ;;
    --unit) want_unit=1 ;;
    --e2e) want_e2e=1 ;;
    --threads) want_threads=1 ;;
    --soak) soak=1 all=1 linters=1 ;;
    --no-install) install="" ;;
    --pauses) pauses=1 ;;
    --search)
        [[ ${2:-} =~ ^[1-9][0-9]*$ ]] || { echo "run.sh: --search needs a number of minutes" >&2; exit 2; }
        minutes=$2
        shift
        ;;
    -h | --help) sed -n '2,16s/^# \{0,1\}//p' "$0"; exit 0 ;;
    *) echo "run.sh: unknown option $1 (--help)" >&2; exit 2 ;;
    esac
    shift
done
[ -n "$want_lint$want_unit$want_e2e$want_threads$minutes" ] || want_lint=1 want_unit=1 want_e2e=1 want_threads=$all

python=/usr/bin/python3 # the one Debian's packages serve, whatever comes first on PATH
export PYTHONDONTWRITEBYTECODE=1
jobs=${JOBS:-$(nproc)}
workers=$((jobs * (all ? 3 : 4))) # they wait more than they work, less so under the sanitizers
workers=${E2E_WORKERS:-$((workers > 8 ? 8 : workers))}
results=build/test-results
programs=(postrider postrider-ingress postrider-scheduler postrider-deliverer postrider-node postrider-local)
passed=0 failed=0 skipped=0
notes=()

stage() { printf '\n=== %s (%ss)\n' "$*" "$SECONDS"; }

fail() {
    failed=$((failed + 1))
    notes+=("FAILED $1")
}

# shown NAME COMMAND...: runs it; if it fails, the summary repeats the end of its output.
shown() {
    local name=$1 code
    shift
    "$@" 2>&1 | tee "$results/last.log"
    code=$?
    [ $code = 0 ] || [ $code = 3 ] ||
        { echo "--- $name" && tail -6 "$results/last.log" | cut -c1-240 | sed 's/^/    /'; } >>"$results/why.txt"
    return $code
}

# check NAME COMMAND...: one test by exit code; 3 means that its tool is not installed.
check() {
    local name=$1
    shown "$@"
    case $? in
    0) passed=$((passed + 1)) && echo "ok   $name" ;;
    3) skipped=$((skipped + 1)) notes+=("SKIPPED $name: not installed") ;;
    *) fail "$name" ;;
    esac
}

# tally NAME FILE: adds the results in a JUnit file.
tally() {
    local lines p f s
    mapfile -t lines < <("$python" tests/junit_counts.py "$@")
    [ ${#lines[@]} -gt 0 ] || { fail "$1: no results"; return; }
    read -r p f s <<<"${lines[0]}"
    passed=$((passed + p)) failed=$((failed + f)) skipped=$((skipped + s))
    notes+=("${lines[@]:1}")
    "$python" tests/junit_counts.py --why "$2" >>"$results/why.txt"
}

# compile PRESET [TARGET...]
compile() {
    flock 9 # work_ahead may be building the same
    cmake --preset "$1" >"$results/configure-$1.log" 2>&1 || { cat "$results/configure-$1.log"; return 1; }
    cmake --build "build/$1" -j "$jobs" -- --quiet "${@:2}" && tests/lint/warnings.sh "build/$1" "${@:2}"
} 9>"$results/$1.lock"

build() {
    stage "build $1"
    shown "build $1" compile "$@" || { fail "build $1"; return 1; }
}

# unit PRESET [CTEST OPTION...]
unit() {
    local out=$PWD/$results/ctest-$1
    stage "ctest $1"
    ctest --test-dir "build/$1" -j $((jobs + 2)) --output-on-failure --no-tests=error \
        --output-junit "$out.xml" "${@:2}" >"$out.log" 2>&1 ||
        grep -v ' Passed \| Start ' "$out.log" | tail -300
    grep 'tests passed' "$out.log"
    tally "ctest $1" "$out.xml"
}

# Recording a deep stack for each of RocksDB's allocations takes a sixth of the time under ASan. A test run by hand has
# the full depth.
run_pytest() {
    POSTRIDER_STACK_DEPTH=4 POSTRIDER_BIN=$PWD/build/$1/bin POSTRIDER_SOAK=$soak POSTRIDER_PAUSES=$pauses \
        "$python" -m pytest -q -p no:cacheprovider -rfE "${@:2}"
}

# e2e PRESET MARKERS PATH...
e2e() {
    local out=$results/e2e-$1
    stage "end to end, $1 build, $workers workers"
    run_pytest "$1" "${@:3}" --collect-only >/dev/null # compiles the tests once, not in each worker
    # One file stays on one worker, which lets its tests share daemons.
    run_pytest "$1" "${@:3}" -m "$2" -n "$workers" --dist loadfile --junitxml "$out.xml" --durations=10
    tally "e2e $1" "$out.xml"
}

# e2e_listed PRESET LIST
e2e_listed() {
    local files
    mapfile -t files < <(grep -o '^[a-z][^: ]*' "tests/e2e/$2.txt" | sort -u)
    e2e "$1" "$2" "${files[@]/#/tests/e2e/}"
}

# Without that release in the clone's history, the upgrade tests are skipped.
previous_release() {
    stage "build the previous release"
    shown "build the previous release" tests/released/build.sh previous build/previous
    case $? in
    0) export POSTRIDER_OLD_BIN=$PWD/build/previous/bin ;;
    3) ;;
    *) fail "build the previous release" ;;
    esac
}

linter() {
    if [ -e "$results/$1.passed" ]; then return; fi
    "$python" tests/lint/new_code.py --build build/release --only "$1"
}

lint() {
    local name
    stage lint
    check lint/layers "$python" tests/lint/layers.py
    check lint/banned "$python" tests/lint/banned.py
    check lint/core_symbols tests/lint/core_symbols.sh build/release
    check lint/structure "$python" tests/lint/structure.py build/release
    [ -n "$linters" ] || return
    check lint/selftest tests/lint/selftest.sh
    for name in list clang-format clang-tidy ruff mypy shellcheck eslint prettier; do
        check "lint/$name" linter "$name"
    done
}

# Uses the processor time that the end-to-end tests leave idle. Whatever fails here is done again, and reported, by its
# own stage.
work_ahead() {
    renice -n 19 $BASHPID && chrt --idle -p 0 $BASHPID
    [ -z "$want_threads" ] || compile tsan "${programs[@]}" threaded_tests
    [ -z "$want_unit" ] || compile release ${all:+long_tests}
    [ -z "$want_lint" ] || [ -z "$linters" ] || { linter clang-tidy && touch "$results/clang-tidy.passed"; }
    [ -z "$want_unit" ] || [ -z "$all" ] || compile asan
}

# At most once.
threads() {
    [ -n "$want_threads" ] || return
    want_threads=""
    build tsan "${programs[@]}" threaded_tests || return
    unit tsan -L threads
    e2e_listed tsan threads
}

# search_until SECONDS: prints a line for each seed, and keeps the output of those that fail.
search_until() {
    local seed
    while [ "$SECONDS" -lt "$1" ]; do
        seed=$SRANDOM
        if build/release/tests/sim_cluster --seed "$seed" >"$results/seed-$seed.log" 2>&1; then
            rm "$results/seed-$seed.log"
            echo "ok $seed"
        else
            echo "failed $seed"
        fi
    done
}

search() {
    local i verdict seed
    build release sim_cluster || return
    stage "fresh seeds for $minutes min"
    for ((i = 0; i < jobs; i++)); do
        search_until $((SECONDS + minutes * 60)) >>"$results/seeds.txt" &
    done
    wait
    while read -r verdict seed; do
        if [ "$verdict" = ok ]; then
            passed=$((passed + 1))
        else
            fail "sim_cluster --seed $seed"
            tail -3 "$results/seed-$seed.log" | cut -c1-240 >>"$results/why.txt"
        fi
    done <"$results/seeds.txt"
}

# In one piece, since bash reads a script while it runs: somebody may edit it meanwhile.
{
    if [ -n "$install" ]; then
        stage install
        if [ -n "$linters$want_threads" ]; then packages=test-all; else packages="test"; fi
        deploy/install-deps.sh $packages || { echo "0 passed, 1 failed, 0 skipped"; exit 1; }
        [ -z "$linters" ] || tests/lint/ruff.sh build/tools
        [ -z "$linters" ] || tests/lint/javascript.sh build/tools
        if [ -n "$want_e2e" ] && [ -n "$all" ]; then
            tests/e2e/seaweedfs.sh build/tools || echo "the tests of backups to S3 are skipped"
            tests/chart/tools.sh build/tools || echo "the tests that render the Helm chart are skipped"
            tests/exim.sh build/tools || echo "the tests with Exim are skipped"
        fi
    fi
    installed=$SECONDS
    rm -rf "$results"
    mkdir -p "$results"

    if [ -n "$want_lint$want_unit$want_e2e" ] && build release "${programs[@]}"; then
        if [ -n "$want_e2e" ] && { [ -z "$all" ] || build asan "${programs[@]}"; }; then
            [ -z "$all" ] || previous_release
            work_ahead >"$results/ahead.log" 2>&1 &
            if [ -n "$soak" ]; then
                e2e asan "" tests/e2e
            elif [ -n "$all" ]; then
                e2e asan "not release" tests/e2e
                e2e_listed release release
            else
                e2e release "soak or not slow" tests/e2e
            fi
            threads
            stage "the other builds"
            wait
        fi
        [ -z "$want_lint" ] || lint
        if [ -n "$want_unit" ] && [ -n "$all" ]; then
            # The long simulations take minutes under ASan. There they run fewer seeds, and the largest not at all.
            build release long_tests && unit release -L long
            build asan && unit asan -E 'sim_cluster_(crowd|strict|bystander)'
        elif [ -n "$want_unit" ]; then
            build release && unit release -LE slow
        fi
    fi
    threads
    [ -z "$minutes" ] || search

    stage "summary"
    [ ${#notes[@]} = 0 ] || printf '%s\n' "${notes[@]}" | sort -r
    [ ! -e "$results/why.txt" ] || head -60 "$results/why.txt"
    [ -n "$all$minutes" ] ||
        echo "slow tests, third-party servers, linters and sanitizers were left out: tests/run.sh --all"
    echo "$(((SECONDS - installed) / 60)) min $(((SECONDS - installed) % 60)) s, after $installed s for the packages"
    echo "$passed passed, $failed failed, $skipped skipped"
    [ "$failed" = 0 ]
    exit
}
