/* The library's code once more, which CMakeLists.txt compiles for AVX2. Nothing else may stand in this file. */
#include "scheduler/storage/raftlog/checksum.h"

#include "common/base/read_ahead.h"

#define XXH_INLINE_ALL
#define XXH_PREFETCH_DIST PR_READ_AHEAD
#include <xxhash.h>

uint64_t pr_disk_checksum_wide(const void *p, size_t n, uint64_t seed)
{
    return XXH3_64bits_withSeed(p, n, seed);
}
