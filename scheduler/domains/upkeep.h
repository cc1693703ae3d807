/* upkeep.h - what the verifier, its chores and the admin API do to a stored sending domain.
 *
 * Borrows: the node's parts. Thread: any that may wait. Errors: those of scheduler/shard/customers.h, and as noted. */
#ifndef PR_SCHEDULER_DOMAINS_UPKEEP_H
#define PR_SCHEDULER_DOMAINS_UPKEEP_H

#include "common/base/log.h"
#include "common/base/metrics.h"
#include "common/customers/domain/life.h"

struct domain_node {
    struct customers *customers;
    struct keyring *keyring;
    struct key_maker *key_maker;
    struct pr_log *log;
    struct pr_metrics *metrics;
};

/* Commits the step if it has changed anything, and frees its events. PR_ECONFLICT: the domain has changed or gone since
 * it was read. */
PR_MUST_USE int sched_domain_store(const struct domain_node *n, struct domain_step *step);
/* Gives it a next key, unless it has one. *ret is the domain afterwards. PR_ENOSPC: it must first drop a retired key.
 * caller: as in key_maker.h. */
PR_MUST_USE int sched_domain_rotate(const struct domain_node *n, const struct pr_config *c, struct pr_slice caller,
                                    struct pr_slice name, struct pr_arena *arena, struct cust_object *ret);
/* Stores that the record of a key is in our zone now, or no longer. */
PR_MUST_USE int sched_domain_zone_changed(const struct domain_node *n, struct pr_slice name, struct pr_slice record,
                                          bool in_zone);

#endif
