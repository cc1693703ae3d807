/* chores.h - makes keys and runs dkim.rotation.program on a thread of its own, so that no check waits for them.
 *
 * Owns: the thread, and the names that wait. Borrows: the node. Thread: the verifier's. Errors: they become a problem,
 * and the next check of the domain brings the chore back. */
#ifndef PR_SCHEDULER_DOMAINS_CHORES_H
#define PR_SCHEDULER_DOMAINS_CHORES_H

#include "scheduler/domains/upkeep.h"

struct domain_chores;

struct domain_chores *sched_domain_chores_new(const struct domain_node *n);
/* Ends a program that runs. */
void sched_domain_chores_free(struct domain_chores *all);
/* Queues the chore of the domain, if it has one. */
void sched_domain_chores_consider(struct domain_chores *all, struct pr_config *c, const struct cust_object *domain);

#endif
