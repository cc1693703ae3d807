/* calls.h - SendGrid's calls for unsubscribe groups and suppressions, as calls of our admin API. No I/O of its own.
 *
 * Owns: nothing. Thread: any. */
#ifndef PR_INGRESS_DIALECTS_SENDGRID_CALLS_H
#define PR_INGRESS_DIALECTS_SENDGRID_CALLS_H

#include "ingress/dialects/dialect.h"

struct ing_sendgrid_call {
    struct pr_slice method, path /* after /v3/, decoded */, body, tenant;
    const struct ing_field *parameters;
    size_t n_parameters;
    pr_wall now;
    /* Returns a new reference. NULL: it was refused, and the caller has that refusal. */
    json_t *(*ask)(void *data, const char *method, struct pr_slice target, struct pr_slice body);
    void *data;
    const char *fault; /* set with a status from 400 on */
};

static inline bool ing_sendgrid_is_call(struct pr_slice target)
{
    return pr_slice_starts(target, PR_SLICE_LIT("/v3/asm/")) ||
           pr_slice_starts(target, PR_SLICE_LIT("/v3/suppression/"));
}

/* Returns the status, and appends the body of a success. 0: `ask` has failed. */
unsigned ing_sendgrid_answer(struct ing_sendgrid_call *call, struct pr_buf *out);

#endif
