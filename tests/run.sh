#!/bin/bash
# run.sh [--ci [PART] | --all | --soak] [--lint] [--unit] [--e2e] [--threads] [--pauses] [--search N] [--fuzz N]
#        [--no-install]
# Installs the packages, builds what the quick start has not built, and runs the tests. A compiler's warning fails.
#   (no option)   the quick tests on the release build, without third-party servers: at most 8 minutes on two cores
#   --ci [PART]   compiles every test. Adds the linters, one part of the slow tests, and under ASan and UBSan the quick
#                 C tests and the end-to-end tests that fit into 30 minutes. The commit chooses the part, or PART does
#   --all         the linters and every test, with the sanitizers and an upgrade from the previous release: two hours
#   --soak        --all, with longer kill and load tests, fresh Debian machines and Kubernetes
#   --pauses      stalls the daemons' event loops at random, to find tests that race
#   --no-install  the packages are there already
# To run only some parts:
#   --lint        layers, banned calls, symbols of the cores, call cycles, folder sizes, linters on new files
#   --unit        unit tests, scenarios, simulations, fuzz corpora
#   --e2e         real processes on loopback
#   --threads     the threaded paths under ThreadSanitizer (part of --all)
#   --search N    runs every kind of simulation with fresh seeds for N minutes; all other runs use fixed seeds
#   --fuzz N      runs the fuzz targets under libFuzzer, ASan and UBSan for N minutes (tests/fuzz/README.md)
# Ends with the line 'N passed, N failed, N skipped'; exit 0 when nothing failed.
# JOBS (default: processors) and E2E_WORKERS (at most 8) bound the parallelism.
set -uo pipefail
cd "$(dirname "$0")/.." || exit 2

want_lint="" want_unit="" want_e2e="" want_threads="" all="" linters="" soak="" install=1 pauses="" minutes=""
searcher="" asan_built=""
# The slow tests are dealt into so many parts. Two more parts follow, which each need a build of their own.
dealt=30
threads_part=$((dealt + 1)) upgrade_part=$((dealt + 2)) parts=$((dealt + 2)) part=""
ci_until=$((28 * 60 + 30)) # no further end-to-end test starts under ASan after this time
while [ $# -gt 0 ]; do
    case $1 in
    --all) all=1 linters=1 ;;
    --ci)
        commit=$(git rev-parse --short=8 HEAD 2>/dev/null || echo 0)
        linters=1 part=$((0x$commit % parts + 1))
        if [[ ${2:--} != -* ]]; then
            [[ $2 =~ ^[1-9][0-9]?$ && $2 -le $parts ]] || { echo "run.sh: PART is 1 to $parts" >&2; exit 2; }
            part=$2
            shift
        fi
        ;;
    --lint) want_lint=1 linters=1 ;;
    --unit) want_unit=1 ;;
    --e2e) want_e2e=1 ;;
    --threads) want_threads=1 ;;
    --soak) soak=1 all=1 linters=1 ;;
    --no-install) install="" ;;
    --pauses) pauses=1 ;;
    --search | --fuzz)
        [[ ${2:-} =~ ^[1-9][0-9]*$ ]] || { echo "run.sh: $1 needs a number of minutes" >&2; exit 2; }
        [ -z "$searcher" ] || { echo "run.sh: give either --search or --fuzz, once" >&2; exit 2; }
        searcher=${1#--} minutes=$2
        shift
        ;;
    -h | --help) sed -n '2,20s/^# \{0,1\}//p' "$0"; exit 0 ;;
    *) echo "run.sh: unknown option $1 (--help)" >&2; exit 2 ;;
    esac
    shift
done
[ -z "$all" ] || part=""
if [ -z "$want_lint$want_unit$want_e2e$want_threads$minutes" ]; then
    want_lint=1 want_unit=1 want_e2e=1 want_threads=$all
    [ "$part" != $threads_part ] || want_threads=1
fi
export POSTRIDER_PART=""
[ -z "$part" ] || [ "$part" -gt $dealt ] || POSTRIDER_PART=$part/$dealt

python=/usr/bin/python3 # the one Debian's packages serve, whatever comes first on PATH
export PYTHONDONTWRITEBYTECODE=1
jobs=${JOBS:-$(nproc)}
results=build/test-results
programs=(postrider postrider-ingress postrider-scheduler postrider-deliverer postrider-node postrider-local)
quick_linters=(layers banned core_symbols structure)
slow_linters=(list clang-format ruff mypy shellcheck eslint prettier clang-tidy)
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
    local out=$results/e2e-$1 workers=$((jobs * 4)) # they wait more than they work
    [ "$1" = release ] && [ -z "$all" ] || workers=$((jobs * 3))
    workers=${E2E_WORKERS:-$((workers > 8 ? 8 : workers))}
    stage "end to end, $1 build, $workers workers"
    run_pytest "$1" "${@:3}" -m "$2" --collect-only >/dev/null # compiles the tests once, not in each worker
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

# release VERSION VARIABLE: without that release in the clone's history, the tests that need it are skipped.
release() {
    stage "build release $1"
    shown "build release $1" tests/released/build.sh "$1" "build/$1"
    case $? in
    0) export "$2=$PWD/build/$1/bin" ;;
    3) ;;
    *) fail "build release $1" ;;
    esac
}

# One that has passed beside other work is not repeated.
linter() {
    if [ -e "$results/$1.passed" ]; then return; fi
    case $1 in
    layers | banned) "$python" "tests/lint/$1.py" ;;
    core_symbols) tests/lint/core_symbols.sh build/release ;;
    structure) "$python" tests/lint/structure.py build/release ;;
    *) "$python" tests/lint/new_code.py --build build/release --only "$1" ${part:+--quick} ;;
    esac && touch "$results/$1.passed"
}

lint() {
    local name
    stage lint
    for name in "${quick_linters[@]}"; do
        check "lint/$name" linter "$name"
    done
    [ -n "$linters" ] || return
    check lint/selftest tests/lint/selftest.sh
    for name in "${slow_linters[@]}"; do
        check "lint/$name" linter "$name"
    done
}

# Uses the processor time that the end-to-end tests leave idle. Whatever fails here is done again, and reported, by its
# own stage.
work_ahead() {
    renice -n 19 $BASHPID && chrt --idle -p 0 $BASHPID
    [ -z "$want_lint" ] || for name in "${quick_linters[@]}"; do linter "$name"; done
    [ -z "$want_unit" ] || compile release "${release_tests[@]}"
    [ -z "$want_threads" ] || compile tsan "${programs[@]}" threaded_tests
    [ -z "$part" ] || compile asan "${programs[@]}" ${want_unit:+quick_tests}
    [ -z "$want_unit" ] || [ -z "$all" ] || compile asan
    [ -z "$want_lint" ] || [ -z "$linters" ] || for name in "${slow_linters[@]}"; do linter "$name"; done
}

# At most once.
threads() {
    [ -n "$want_threads" ] || return
    want_threads=""
    build tsan "${programs[@]}" threaded_tests || return
    unit tsan -L threads
    e2e_listed tsan threads
}

search() {
    local i
    build release simulations "${programs[@]}" || return
    stage "fresh seeds for $minutes min"
    for ((i = 0; i < jobs; i++)); do
        { tests/sim/search.py build/release $((minutes * 60)) "$results" || echo "failed /dev/null the search"; } &
    done >>"$results/searched.txt"
    wait
    tally_searched
}

fuzz() {
    build fuzz fuzz_targets || return
    stage "fuzzing for $minutes min"
    { JOBS=$jobs "$python" tests/fuzz/search.py build/fuzz $((minutes * 60)) "$results" ||
        echo "failed /dev/null the fuzzing"; } >>"$results/searched.txt"
    tally_searched
}

tally_searched() {
    local verdict log command
    while read -r verdict log command; do
        if [ "$verdict" = ok ]; then
            passed=$((passed + 1))
        else
            fail "$command"
            tail -3 "$log" | cut -c1-240 >>"$results/why.txt"
        fi
    done <"$results/searched.txt"
}

# What Debian does not supply.
fetch_tools() {
    [ -z "$linters" ] || tests/lint/ruff.sh build/tools
    [ -z "$linters" ] || tests/lint/javascript.sh build/tools
    [ -n "$want_e2e" ] && [ -n "$all$part" ] || return
    tests/e2e/seaweedfs.sh build/tools || echo "the tests of backups to S3 are skipped"
    tests/chart/tools.sh build/tools || echo "the tests that render the Helm chart are skipped"
    tests/exim.sh build/tools || echo "the tests with Exim are skipped"
}

end_to_end() {
    [ -z "$all" ] || build asan "${programs[@]}" || return
    if [ -n "$all" ] || [ "$part" = $upgrade_part ]; then release previous POSTRIDER_OLD_BIN; fi
    [ -z "$all" ] || release 0.5.0 POSTRIDER_TOO_OLD_BIN
    work_ahead >"$results/ahead.log" 2>&1 &
    if [ -n "$soak" ]; then
        e2e asan "" tests/e2e
    elif [ -n "$all" ]; then
        e2e asan "not release" tests/e2e
        e2e_listed release release
    elif [ -n "$part" ]; then
        e2e release "soak or not slow or (in_part and not asan)" tests/e2e
        [ "$part" != $upgrade_part ] || e2e release "" tests/e2e/packaging/test_chart_upgrades.py
    else
        e2e release "not slow" tests/e2e
    fi
    threads
}

always_under_asan() {
    build asan "${programs[@]}" ${want_unit:+quick_tests} || return
    [ -z "$want_unit" ] || unit asan -LE slow
    [ -z "$want_e2e" ] || e2e_listed asan asan
    asan_built=1
}

# These come last, because slow cores have no time for all of them. The commit chooses their order.
quick_e2e_under_asan() {
    if ((SECONDS + 60 > ci_until)); then
        skipped=$((skipped + 1)) notes+=("SKIPPED the quick end-to-end tests under ASan: the time of CI was used up")
        return
    fi
    POSTRIDER_OLD_BIN="" POSTRIDER_ORDER=$commit POSTRIDER_UNTIL=$((EPOCHSECONDS - SECONDS + ci_until)) \
        e2e asan "not (slow or soak or release)" tests/e2e
}

# The long simulations take minutes under ASan. There they run fewer seeds, and the largest not at all.
units() {
    build release "${release_tests[@]}" || return
    if [ -n "$all" ]; then
        unit release -L long
        build asan && unit asan -E 'sim_cluster_(crowd|strict|bystander)'
    elif [ -n "$part" ]; then
        unit release -E "^($(slow_units_of_other_parts | paste -sd'|'))\$"
    else
        unit release -LE slow
    fi
}

slow_units_of_other_parts() {
    ctest --test-dir build/release -N -L slow | sed -n 's/^ *Test *#[0-9]*: //p' |
        awk "(NR - 1) % $dealt + 1 != $part"
}

# CI runs only one part of the slow tests, but compiles them all.
choose_release_tests() {
    release_tests=(quick_tests)
    [ -z "$all" ] || release_tests=(long_tests)
    [ -z "$part" ] || release_tests=(all)
}

# In one piece, since bash reads a script while it runs: somebody may edit it meanwhile.
{
    if [ -n "$install" ]; then
        stage install
        if [ -n "$linters$want_threads" ] || [ "$searcher" = fuzz ]; then packages=test-all; else packages="test"; fi
        deploy/install-deps.sh $packages || { echo "0 passed, 1 failed, 0 skipped"; exit 1; }
        fetch_tools &
    fi
    installed=$SECONDS
    rm -rf "$results"
    mkdir -p "$results"

    if [ -n "$want_lint$want_unit$want_e2e" ] && build release "${programs[@]}"; then
        wait
        choose_release_tests
        [ -z "$want_e2e" ] || end_to_end
        [ -z "$want_unit" ] || units
        [ -z "$want_e2e$want_unit" ] || [ -z "$part" ] || always_under_asan
        wait
        [ -z "$want_lint" ] || lint
        [ -z "$want_e2e" ] || [ -z "$asan_built" ] || quick_e2e_under_asan
    fi
    threads
    [ "$searcher" != search ] || search
    [ "$searcher" != fuzz ] || fuzz

    stage "summary"
    [ ${#notes[@]} = 0 ] || printf '%s\n' "${notes[@]}" | sort -r
    [ ! -e "$results/why.txt" ] || head -60 "$results/why.txt"
    [ -z "$part" ] || echo "of the slow tests, this was part $part of $parts: tests/run.sh --ci $part"
    [ -n "$all$part$minutes" ] ||
        echo "slow tests, third-party servers, linters and sanitizers were left out: tests/run.sh --all"
    echo "$(((SECONDS - installed) / 60)) min $(((SECONDS - installed) % 60)) s, after $installed s for the packages"
    echo "$passed passed, $failed failed, $skipped skipped"
    [ "$failed" = 0 ]
    exit
}
