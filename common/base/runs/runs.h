/* runs.h - finds the end of a run of ordinary octets, sixteen at a time. The compiler's vectors work on each processor.
 * Owns: nothing. Thread: any. */
#ifndef PR_BASE_RUNS_H
#define PR_BASE_RUNS_H

#include "common/base/slice.h"

/* Signed, so the octets above 127 are below 0. A comparison gives -1 or 0 for each. */
typedef signed char pr_octets __attribute__((vector_size(16)));

/* The index of the first octet that is not 0, or 16. */
static inline size_t pr_octets_first(pr_octets marks)
{
    uint64_t halves[2];
    memcpy(halves, &marks, sizeof halves);
    if ((halves[0] | halves[1]) == 0)
        return sizeof marks;
    uint64_t half = halves[0] != 0 ? halves[0] : halves[1];
    int bit = __BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__ ? __builtin_ctzll(half) : __builtin_clzll(half);
    return (halves[0] != 0 ? 0 : sizeof half) + (size_t)bit / 8;
}

/* The number of octets before the first that `ends` marks, and at most `most`. */
__attribute__((always_inline)) static inline size_t pr_run(struct pr_slice s, size_t most, pr_octets (*ends)(pr_octets))
{
    size_t at = 0, n = sizeof(pr_octets);
    pr_octets block;
    most = most < s.len ? most : s.len;
    for (; at < most && s.len - at >= sizeof block; at += sizeof block) {
        memcpy(&block, s.ptr + at, sizeof block);
        if ((n = pr_octets_first(ends(block))) < sizeof block)
            break;
    }
    if (at < most && n == sizeof block) {
        pr_octets rest = {0};
        memcpy(&rest, s.ptr + at, s.len - at);
        n = pr_octets_first(ends(rest));
    }
    return at + n < most ? at + n : most;
}

#endif
