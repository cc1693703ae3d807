/* claims.h - finds the holder of a domain and the claims on it (common/customers/claim.h).
 *
 * Owns: nothing; results are in the arena. Thread: any. Errors: those of scheduler/shard/customers.h. */
#ifndef PR_SCHEDULER_DOMAINS_CLAIMS_H
#define PR_SCHEDULER_DOMAINS_CLAIMS_H

#include "common/customers/claim.h"
#include "scheduler/shard/customers.h"

/* The tenant's domain or claim. For an empty tenant: the holder's, or else the only claim. */
PR_MUST_USE int sched_domain_find(struct customers *c, struct pr_slice domain, struct pr_slice tenant,
                                  struct pr_arena *arena, struct cust_object *ret);
/* The first few. */
PR_MUST_USE int sched_domain_claims(struct customers *c, struct pr_slice domain, struct pr_arena *arena,
                                    struct cust_page *ret);

/* Call before an object leaves its tenant. Of a proved domain, it records whose suppressions go on applying. */
PR_MUST_USE int sched_domain_note_holder(struct customers *c, const struct cust_object *o);

#endif
