/* returns.h - where the reports about a message go, as its envelope says it.
 *
 * The queue writes reports, but only an ingress knows aliases and tables. So the ingress looks up the sender and the
 * recipients of notices when the message arrives. The text has one line for each result: the address that was looked
 * up, a recipient, and its routing key, separated by tabs. An address without a line is used as it is.
 *
 * Owns: nothing; results borrow from the text. Thread: any. Errors: none. */
#ifndef PR_MAIL_RETURNS_H
#define PR_MAIL_RETURNS_H

#include "common/base/buf.h"

enum { MAIL_RETURNS_MAX = 24 * 1024 };

struct mail_return {
    struct pr_slice address, key;
};

static inline void pr_mail_returns_add(struct pr_slice to, struct mail_return r, struct pr_buf *returns)
{
    pr_buf_printf(returns, "%.*s\t%.*s\t%.*s\n", PR_SLICE_ARG(to), PR_SLICE_ARG(r.address), PR_SLICE_ARG(r.key));
}

/* Takes the next result for `to` from *returns. False: there is none. */
static inline bool pr_mail_returns_next(struct pr_slice *returns, struct pr_slice to, struct mail_return *ret)
{
    while (returns->len > 0) {
        struct pr_slice line = pr_slice_cut(*returns, '\n', returns);
        bool wanted = pr_slice_eq(pr_slice_cut(line, '\t', &line), to);
        ret->address = pr_slice_cut(line, '\t', &ret->key);
        if (wanted && ret->address.len > 0 && ret->key.len > 0)
            return true;
    }
    return false;
}

#endif
