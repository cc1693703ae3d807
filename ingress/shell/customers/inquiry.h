/* inquiry.h - looks up what ingress/core/ownership.h asks for, until it has a verdict.
 *
 * Owns: the core's state. Borrows: the worker. Thread: the worker's. */
#ifndef PR_INGRESS_SHELL_INQUIRY_H
#define PR_INGRESS_SHELL_INQUIRY_H

#include "common/conf/config.h"
#include "ingress/core/admission.h"

struct worker;

struct inquiry {
    struct ing_ownership core;
    struct worker *worker; /* NULL: it has not begun */
    struct cust_ask ask;
    void (*done)(void *data);
    void *data;
};

/* False if no stored object can be about the mail of this tenant, unless it comes with a credential. */
bool ing_inquiry_is_needed(const struct worker *w, const struct pr_config *c, struct pr_slice tenant);
/* Sets of.in_file. Then tell the core what the message claims. */
void ing_inquiry_begin(struct inquiry *q, struct worker *w, const struct pr_config *c, struct ing_ownership_case of);
/* True: the core has its verdict. False: `done` is called from the loop when it has. */
bool ing_inquiry_run(struct inquiry *q, void (*done)(void *data), void *data);
/* At any time, also for a zeroed one. */
void ing_inquiry_fini(struct inquiry *q);

/* For NO, REVOKED and UNKNOWN. It borrows *reply, whose text is the inquiry's. */
struct ing_verdict;
struct mail_reply;
void ing_inquiry_refusal(const struct inquiry *q, struct mail_reply *reply, struct ing_verdict *ret);

#endif
