/* dsn_internal.h - shared by dsn.c and dsn_original.c. */
#ifndef PR_MAIL_DSN_INTERNAL_H
#define PR_MAIL_DSN_INTERNAL_H

#include "common/base/alloc.h"
#include "common/mail/dot.h"
#include "common/mail/dsn/dsn.h"

enum { RETURNED_SLACK = 4 * 1024 };

/* How texts are written in this report. */
struct style {
    bool utf8;        /* texts stay in UTF-8; otherwise they become ASCII */
    size_t words_max; /* longest text of a remote's reply */
};

struct part {
    const char *description;
    const char *type;
    const char *encoding; /* Content-Transfer-Encoding, or NULL */
    struct pr_buf body;
};

/* The largest size after encoding: a bare LF becomes two octets, long lines are folded, non-ASCII is encoded. */
static inline size_t returned_max(uint64_t original_bytes)
{
    return (size_t)PR_MIN(original_bytes, (uint64_t)MAIL_DSN_CONTENT_MAX) * 2 + RETURNED_SLACK;
}

static inline void add_crlf(struct pr_buf *out) { pr_buf_append(out, "\r\n", 2); }

void pr_mail_dsn_original(const struct mail_dsn *d, const struct style *as, struct part *p);

#endif
