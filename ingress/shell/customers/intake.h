/* intake.h - gathers the facts for ingress/core/admission.h: whose domain the sender's is, the tenant's plan, and
 * room in all rates and quotas. These are charged together, and only for mail that is admitted.
 *
 * Borrows: all that the caller sets. Thread: the worker's. */
#ifndef PR_INGRESS_SHELL_CUSTOMERS_INTAKE_H
#define PR_INGRESS_SHELL_CUSTOMERS_INTAKE_H

#include "ingress/cluster/rate_book.h"
#include "ingress/shell/customers/inquiry.h"

struct principal;

struct intake {
    struct worker *worker;
    const struct pr_config *config;
    struct pr_slice tenant;             /* empty: it has no plan */
    const struct principal *credential; /* NULL: the sender's domain is not checked yet */
    struct pr_slice sender;
    const struct rates_bulk *rates; /* NULL: ingress.rates are counted elsewhere */
    uint64_t recipients;            /* 0: it only asks whether there is room for one */
    struct ing_admission facts;     /* the caller sets those of the request */
    void (*done)(void *data);
    void *data;
    /* Results. */
    struct ing_denial denial; /* valid until ing_intake_fini */
    bool limited;             /* the tenant has an intake rate or a monthly quota */
    /* private */
    bool has_rates;
    struct inquiry inquiry;
    struct cust_ask lookup;
    struct ing_rate_rule rate, quota;
    struct ing_rate_ask ask;
};

/* True: it is decided. False: `done` is called from the loop. */
bool ing_intake_take(struct intake *in);
/* At any time after ing_intake_take. */
void ing_intake_fini(struct intake *in);

#endif
