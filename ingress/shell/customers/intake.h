/* intake.h - counts recipients against a stored tenant's intake_rate and monthly_quota: all of them, or none.
 *
 * Borrows: the worker. Thread: the worker's. */
#ifndef PR_INGRESS_SHELL_CUSTOMERS_INTAKE_H
#define PR_INGRESS_SHELL_CUSTOMERS_INTAKE_H

#include "common/customers/ask.h"
#include "ingress/cluster/rate_book.h"

struct worker;

struct intake_refusal {
    const char *rule; /* for the log */
    struct mail_reply reply;
    unsigned status; /* of HTTP */
    const char *code;
    unsigned retry_after_s;
};

struct intake {
    struct worker *worker;
    uint64_t recipients; /* 0: it only asks whether there is room for one */
    void (*done)(void *data);
    void *data;
    /* Results. */
    const struct intake_refusal *refusal; /* static; NULL: granted */
    bool limited;                         /* the tenant has one of these limits */
    /* private */
    struct cust_ask lookup;
    struct ing_rate_rule rate, quota;
    struct ing_rate_ask ask;
};

/* True: it is decided. False: `done` is called from the loop, unless it is cancelled. */
bool ing_intake_take(struct intake *in, struct pr_slice tenant);
void ing_intake_cancel(struct intake *in);

#endif
