/* endian.h - little-endian integers of n octets, at a fixed place in a record. buf.h has those that are appended. */
#ifndef PR_BASE_ENDIAN_H
#define PR_BASE_ENDIAN_H

#include <stddef.h>
#include <stdint.h>

static inline void pr_store_le(void *at, uint64_t v, size_t n)
{
    for (size_t i = 0; i < n; i++)
        ((unsigned char *)at)[i] = (unsigned char)(v >> (8 * i));
}

static inline uint64_t pr_load_le(const void *at, size_t n)
{
    uint64_t v = 0;
    for (size_t i = 0; i < n; i++)
        v |= (uint64_t)((const unsigned char *)at)[i] << (8 * i);
    return v;
}

#endif
