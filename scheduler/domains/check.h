/* check.h - one check of a sending domain: reads it, asks the DNS, and stores what has changed.
 *
 * Owns: the domain and the answers. Borrows: the node and the resolver. Thread: the resolver's, which waits for the
 * commit. */
#ifndef PR_SCHEDULER_DOMAINS_CHECK_H
#define PR_SCHEDULER_DOMAINS_CHECK_H

#include "common/base/list.h"
#include "common/net/dns/answers.h"
#include "scheduler/domains/upkeep.h"

enum { DOMAIN_CHECK_MS = 8000 };

struct domain_check {
    /* Set these before sched_domain_check_start; the rest is zero. */
    const struct domain_node *node;
    void (*done)(struct domain_check *check); /* may free it; never called from inside sched_domain_check_start */
    void *owner;
    struct pr_list link; /* the owner's */
    pr_mono began;

    struct cust_object domain; /* in `done`: as the check has left it */
    struct domain_sight sight;
    int rc; /* of the commit, as in upkeep.h */

    /* private */
    struct pr_config *config;
    struct pr_arena arena;
    struct domain_wanted wanted;
    struct cust_object holder; /* of the domain that this claims */
    struct pr_answers *answers;
};

/* With the servers of delivery.dns, and without a cache. */
PR_MUST_USE int sched_domain_resolver_new(uv_loop_t *loop, const struct pr_config *c, struct pr_resolver **ret);

/* The errors of sched_customers_get. Call sched_domain_check_fini in any case. */
PR_MUST_USE int sched_domain_check_start(struct domain_check *check, struct pr_config *c, struct pr_resolver *resolver,
                                         struct pr_slice name);
/* After DOMAIN_CHECK_MS: ends it with the answers that it has, and calls `done`. */
void sched_domain_check_give_up(struct domain_check *check);
/* At any time. */
void sched_domain_check_fini(struct domain_check *check);

/* A whole check, on a loop of its own. PR_EUNAVAIL: the DNS has no answer about its key. */
PR_MUST_USE int sched_domain_check_now(const struct domain_node *n, struct pr_config *c, struct pr_slice name);

#endif
