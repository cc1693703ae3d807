/* events.h - Mailgun's GET /v3/DOMAIN/events, as queries of our event log, and its calls that lift a suppression.
 *
 * Owns: the poll's parameters and items. Thread: one at a time. Errors: as in dialect.h. */
#ifndef PR_INGRESS_DIALECTS_MAILGUN_EVENTS_H
#define PR_INGRESS_DIALECTS_MAILGUN_EVENTS_H

#include "ingress/dialects/dialect.h"

/* A date as in mail, or Unix time with or without a fraction. */
PR_MUST_USE bool ing_mailgun_time(struct pr_slice text, pr_wall *ret);

struct ing_mailgun_poll {
    struct ing_translation t; /* `request` has the parameters, as strings */
    pr_wall begin, end;       /* inclusive; 0: open */
    struct pr_buf target;     /* of the log, without the position */
    json_t *items;
    bool done; /* the page is complete */
};

/* cursor: the last segment of a paging URL, or empty; it replaces the fields. Call ing_mailgun_poll_fini in any case.
 */
bool ing_mailgun_poll_init(struct ing_mailgun_poll *p, const struct ing_field *fields, size_t n,
                           struct pr_slice cursor);
void ing_mailgun_poll_fini(struct ing_mailgun_poll *p);
/* Until the poll is done: ask the admin API for this target, and pass its answer on. False: events may be missing. */
void ing_mailgun_poll_target(const struct ing_mailgun_poll *p, struct pr_buf *out);
bool ing_mailgun_poll_take(struct ing_mailgun_poll *p, struct pr_slice answer);
/* url: of the events, without a cursor. */
void ing_mailgun_poll_answer(struct ing_mailgun_poll *p, struct pr_slice url, struct pr_buf *out);

/* list: bounces, complaints or unsubscribes. Appends the body for POST /api/v1/suppressions. */
void ing_mailgun_removal(struct pr_slice list, struct pr_slice address, struct pr_buf *out);
/* From its answer; returns the status. */
unsigned ing_mailgun_removal_answer(struct pr_slice answer, struct pr_slice address, struct pr_buf *out);

#endif
