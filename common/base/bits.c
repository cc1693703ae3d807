#include "common/base/bits.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "common/base/assert.h"

enum { WORD_DIGITS = 16 };

void pr_bits_add(struct pr_bits *b, uint32_t i)
{
    pr_assert(i < PR_BITS_MAX);
    b->words[i / 64] |= (uint64_t)1 << i % 64;
}

void pr_bits_remove(struct pr_bits *b, uint32_t i)
{
    pr_assert(i < PR_BITS_MAX);
    b->words[i / 64] &= ~((uint64_t)1 << i % 64);
}

bool pr_bits_equal(const struct pr_bits *a, const struct pr_bits *b) { return memcmp(a, b, sizeof *a) == 0; }

uint32_t pr_bits_next(const struct pr_bits *b, uint32_t from)
{
    for (; from < PR_BITS_MAX; from = (from / 64 + 1) * 64) {
        uint64_t rest = b->words[from / 64] >> from % 64;
        if (rest != 0)
            return from + (uint32_t)__builtin_ctzll(rest);
    }
    return PR_BITS_MAX;
}

void pr_bits_add_all(struct pr_bits *b, const struct pr_bits *other)
{
    for (size_t i = 0; i < PR_BITS_WORDS; i++)
        b->words[i] |= other->words[i];
}

void pr_bits_keep(struct pr_bits *b, const struct pr_bits *other)
{
    for (size_t i = 0; i < PR_BITS_WORDS; i++)
        b->words[i] &= other->words[i];
}

void pr_bits_format(const struct pr_bits *b, char ret[PR_BITS_TEXT])
{
    size_t i = PR_BITS_WORDS - 1;
    while (i > 0 && b->words[i] == 0)
        i--;
    size_t at = (size_t)snprintf(ret, PR_BITS_TEXT, "%" PRIx64, b->words[i]);
    for (; i > 0; i--, at += WORD_DIGITS)
        (void)snprintf(ret + at, PR_BITS_TEXT - at, "%016" PRIx64, b->words[i - 1]);
}

int pr_bits_parse(struct pr_slice text, struct pr_bits *ret)
{
    struct pr_bits b = {0};
    if (text.len == 0 || text.len >= PR_BITS_TEXT)
        return PR_EPARSE;
    for (size_t i = 0; text.len > 0; i++) {
        size_t before = text.len > WORD_DIGITS ? text.len - WORD_DIGITS : 0;
        if (pr_parse_hex64(pr_slice_from(text, before), &b.words[i]) != 0)
            return PR_EPARSE;
        text.len = before;
    }
    *ret = b;
    return 0;
}
