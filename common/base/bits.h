/* bits.h - a set of small numbers, such as those of shards. All zero is the empty set.
 *
 * Thread: any. Errors: PR_EPARSE. */
#ifndef PR_BASE_BITS_H
#define PR_BASE_BITS_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/err.h"
#include "common/base/slice.h"

enum { PR_BITS_MAX = 256, PR_BITS_WORDS = PR_BITS_MAX / 64, PR_BITS_TEXT = PR_BITS_MAX / 4 + 1 };

struct pr_bits {
    uint64_t words[PR_BITS_WORDS];
};

static inline bool pr_bits_has(const struct pr_bits *b, uint32_t i)
{
    return i < PR_BITS_MAX && (b->words[i / 64] >> i % 64 & 1) != 0;
}
void pr_bits_add(struct pr_bits *b, uint32_t i); /* i < PR_BITS_MAX */
void pr_bits_remove(struct pr_bits *b, uint32_t i);
void pr_bits_add_all(struct pr_bits *b, const struct pr_bits *other);
/* Removes what the other set lacks. */
void pr_bits_keep(struct pr_bits *b, const struct pr_bits *other);
bool pr_bits_equal(const struct pr_bits *a, const struct pr_bits *b);
/* The first member from that number on; PR_BITS_MAX: there is none. */
uint32_t pr_bits_next(const struct pr_bits *b, uint32_t from);
static inline bool pr_bits_empty(const struct pr_bits *b) { return pr_bits_next(b, 0) == PR_BITS_MAX; }
/* The body may remove i. */
#define PR_BITS_EACH(i, b) for (uint32_t i = pr_bits_next(b, 0); (i) < PR_BITS_MAX; (i) = pr_bits_next(b, (i) + 1))

/* As one hexadecimal number without leading zeros: "5" is 0 and 2. */
void pr_bits_format(const struct pr_bits *b, char ret[PR_BITS_TEXT]);
PR_MUST_USE int pr_bits_parse(struct pr_slice text, struct pr_bits *ret);

#endif
