/* The library's code once more, which CMakeLists.txt compiles for AVX2. Nothing else may stand in this file. */
#include "common/raftlog/checksum.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

uint64_t pr_disk_checksum_wide(const void *p, size_t n, uint64_t seed)
{
    return XXH3_64bits_withSeed(p, n, seed);
}
