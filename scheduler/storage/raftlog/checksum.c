#include "scheduler/storage/raftlog/checksum.h"

/* Not xxh_x86dispatch.h: it uses AVX-512, for which some processors lower their clock, and then all mail is a fifth slower. */
#include <xxhash.h>

uint64_t pr_disk_checksum(const void *p, size_t n, uint64_t seed)
{
#ifdef __x86_64__
    enum { SHORT_MAX = 240 }; /* up to this length XXH3 uses no vectors */
    if (n > SHORT_MAX && __builtin_cpu_supports("avx2"))
        return pr_disk_checksum_wide(p, n, seed);
#endif
    return XXH3_64bits_withSeed(p, n, seed);
}
