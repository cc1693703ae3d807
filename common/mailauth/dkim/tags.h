/* tags.h - tag=value lists of signatures and key records, and their base64, parsed strictly (RFC 6376 3.2, 2.10).
 *
 * Owns: nothing; tags borrow from the input. Thread: any. Errors: PR_EPARSE, PR_ETOOBIG. */
#ifndef PR_DKIM_TAGS_H
#define PR_DKIM_TAGS_H

#include "common/base/buf.h"
#include "common/base/err.h"
#include "common/base/slice.h"

enum { DKIM_TAGS_MAX = 32 };

struct dkim_tag {
    struct pr_slice name, value; /* value without white space at its ends; folds inside it remain */
};
struct dkim_tags {
    struct dkim_tag items[DKIM_TAGS_MAX];
    size_t n;
};

PR_MUST_USE int pr_dkim_tags_parse(struct pr_slice in, struct dkim_tags *ret);
/* NULL if there is none. Names are case-sensitive. */
const struct dkim_tag *pr_dkim_tags_find(const struct dkim_tags *t, const char *name);

/* Returns the part before the next colon, trimmed, and moves *rest on (ptr NULL at the end). */
struct pr_slice pr_dkim_colon_next(struct pr_slice *rest);
/* True when word is a member of the colon-separated list. */
bool pr_dkim_colon_has(struct pr_slice list, const char *word);

/* Skips folding white space; everything else must be canonical base64 with padding. */
PR_MUST_USE int pr_dkim_base64_decode(struct pr_slice in, struct pr_buf *out);

#endif
