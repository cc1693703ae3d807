#include "common/mail/rcpt_set.h"

#include "common/base/endian.h"

enum { PLACE_LEN = 4 };

static uint32_t place_at(struct pr_slice set, size_t i)
{
    return (uint32_t)pr_load_le(set.ptr + i * PLACE_LEN, PLACE_LEN);
}

static bool has_between(struct pr_slice set, uint32_t first, uint32_t last)
{
    size_t from = 0, to = set.len / PLACE_LEN;
    while (from < to) {
        size_t middle = from + (to - from) / 2;
        if (place_at(set, middle) < first)
            from = middle + 1;
        else if (place_at(set, middle) > last)
            to = middle;
        else
            return true;
    }
    return set.len == 0;
}

void pr_rcpt_set_add(struct pr_buf *set, uint16_t group, size_t index) { pr_buf_le32(set, rcpt_place(group, index)); }

bool pr_rcpt_set_has(struct pr_slice set, uint16_t group, size_t index)
{
    return has_between(set, rcpt_place(group, index), rcpt_place(group, index));
}

bool pr_rcpt_set_has_group(struct pr_slice set, uint16_t group)
{
    return has_between(set, rcpt_place(group, 0), rcpt_place(group, UINT16_MAX));
}

bool pr_rcpt_set_valid(struct pr_slice set)
{
    for (size_t i = 1; i < set.len / PLACE_LEN; i++)
        if (place_at(set, i - 1) >= place_at(set, i))
            return false;
    return set.len % PLACE_LEN == 0;
}
