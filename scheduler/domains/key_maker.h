/* key_maker.h - generates the RSA keys of sending domains, so that a rush of new customers cannot slow the mail down.
 *
 * A key costs a quarter of a second of processor time. Keys are generated on threads of low priority, and on at most
 * half of the processors: the operator's first, then those of the tenants that have lately asked for the fewest.
 *
 * Owns: a thread for each key under way. Thread: any that may wait. */
#ifndef PR_SCHEDULER_DOMAINS_KEY_MAKER_H
#define PR_SCHEDULER_DOMAINS_KEY_MAKER_H

#include "common/base/arena.h"
#include "common/base/err.h"
#include "common/base/log.h"
#include "common/customers/objects.h"

enum { KEY_MAKER_WAITING_MAX = 32, KEY_MAKER_HALF_LIFE_S = 300 };

struct key_maker *sched_key_maker_new(struct pr_log *log);
/* Ends all present and later waiting with PR_ECLOSED. NULL is a no-op, here and below. */
void sched_key_maker_close(struct key_maker *m);
void sched_key_maker_free(struct key_maker *m);

/* As pr_domain_key_make. tenant: who asks; empty for the operator. PR_ENOMEM: too many of the operator's wait
 * already. PR_EDENIED: the tenant has used its share. */
PR_MUST_USE int sched_key_maker_make(struct key_maker *m, struct pr_slice tenant, unsigned bits, struct pr_arena *arena,
                                     struct cust_key *ret);

#endif
