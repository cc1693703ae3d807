/* crc32c.h - CRC-32C, for formats of others that need it. Slow: only for short texts. Thread: any. */
#ifndef PR_BASE_CRC32C_H
#define PR_BASE_CRC32C_H

#include "common/base/slice.h"

/* before: 0, or the checksum of what comes before these bytes. */
static inline uint32_t pr_crc32c(uint32_t before, struct pr_slice bytes)
{
    uint32_t crc = ~before;
    for (size_t i = 0; i < bytes.len; i++) {
        crc ^= (unsigned char)bytes.ptr[i];
        for (unsigned bit = 0; bit < 8; bit++)
            crc = crc >> 1 ^ ((crc & 1) != 0 ? 0x82f63b78 : 0);
    }
    return ~crc;
}

#endif
