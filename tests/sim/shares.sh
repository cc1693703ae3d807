#!/bin/bash
# shares.sh [SEEDS]: which share of the functions of each layer runs in sim_cluster? Fails if one is below half.
# LAYERS and SHARES_DIR in the environment choose other folders and another build directory.
set -euo pipefail
cd "$(dirname "$0")/../.."
layers=${LAYERS:-$(echo scheduler/{node,member,events,erasure,removal,journal})}
build=${SHARES_DIR:-build/shares}

# Without optimisation, so that no function is inlined.
[ -e "$build/CMakeCache.txt" ] || cmake -S . -B "$build" -DCMAKE_BUILD_TYPE=Debug -DCMAKE_C_COMPILER=gcc >/dev/null
cmake "$build" -DPOSTRIDER_SIM_COVERAGE="$(tr '/ ' '_;' <<<"$layers")" >/dev/null
cmake --build "$build" -j"$(nproc)" --target sim_cluster >/dev/null
find "$build" -name '*.gcda' -delete
"$build/tests/sim_cluster" --stories
"$build/tests/sim_cluster" --seeds "${1:-60}"

cd "$build" # the paths of sources may be relative to it
bad=0
for layer in $layers; do
    find "CMakeFiles/pr_${layer//\//_}.dir" -name '*.gcno' -exec gcov --stdout --branch-probabilities {} + 2>/dev/null |
        awk -v layer="$layer" '
            /0:Source:/ { own = /\.c$/ }
            own && $1 == "function" { all++; ran += $4 > 0 }
            END { printf "%-20s %4d of %4d functions, %3d %%\n", layer, ran, all, 100 * ran / all
                  exit all == 0 || 2 * ran < all }' || bad=1
done
exit $bad
