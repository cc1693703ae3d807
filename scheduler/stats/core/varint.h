/* varint.h - numbers in seven bits an octet, lowest first. Inline, because a query reads millions. */
#ifndef PR_SCHEDULER_STATS_VARINT_H
#define PR_SCHEDULER_STATS_VARINT_H

#include "common/base/buf.h"

static inline void stats_varint_put(struct pr_buf *out, uint64_t v)
{
    char *start = pr_buf_reserve(out, 10), *at = start;
    for (; v >= 0x80; v >>= 7)
        *at++ = (char)(v | 0x80);
    *at++ = (char)v;
    out->len += (size_t)(at - start);
}

static inline bool stats_varint_get(struct pr_slice *in, uint64_t *ret)
{
    uint64_t v = 0;
    for (unsigned shift = 0; in->len > 0 && shift < 64; shift += 7) {
        uint8_t octet = (uint8_t)*in->ptr++;
        in->len--;
        v |= (uint64_t)(octet & 0x7f) << shift;
        if (octet < 0x80) {
            *ret = v;
            return true;
        }
    }
    return false;
}

#endif
