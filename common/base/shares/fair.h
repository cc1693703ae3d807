/* fair.h - the one rule by which tenants share a resource.
 *
 * Nobody is refused while a quarter of it is free. Below that, the most that one tenant may have falls quickly, so the
 * largest is refused first, and the last eighth is left for those that need little. The operator, whose name is empty,
 * is never refused. Callers skip the rule where there is only one tenant, and keep their own hard limit.
 *
 * Owns: a ledger owns copies of the names. Thread: one at a time. Errors: none. */
#ifndef PR_BASE_FAIR_H
#define PR_BASE_FAIR_H

#include "common/base/lru.h"

/* The most that a tenant may have if so much is left for the others. At least 1. */
uint64_t pr_fair_limit(uint64_t left, uint64_t capacity);

/* What is left of a limit beside the reserve for transactional mail. At least 1, unless the limit is 0. */
uint64_t pr_fair_unreserved(uint64_t limit, unsigned reserve_percent);

/* Who uses how much. A tenant that uses nothing takes no memory. */
struct pr_fair {
    struct pr_lru users; /* weighed by their use */
    uint64_t half_life_ms, aged_ms;
};

/* half_life_ms is 0 for what is given back, such as memory. What is spent, such as processor time, is halved that often
 * by pr_fair_age; its capacity is what two half-lives supply. */
void pr_fair_init(struct pr_fair *f, uint64_t half_life_ms);
void pr_fair_fini(struct pr_fair *f);
void pr_fair_age(struct pr_fair *f, uint64_t now_ms);

void pr_fair_take(struct pr_fair *f, struct pr_slice tenant, uint64_t amount);
void pr_fair_return(struct pr_fair *f, struct pr_slice tenant, uint64_t amount);
uint64_t pr_fair_used(const struct pr_fair *f, struct pr_slice tenant);
static inline uint64_t pr_fair_total(const struct pr_fair *f) { return f->users.weight; }

/* What a tenant that needs little may have even when nothing is left: an equal part of half the capacity. */
uint64_t pr_fair_floor(const struct pr_fair *f, uint64_t capacity);
/* May it take so much more? */
bool pr_fair_admits(const struct pr_fair *f, struct pr_slice tenant, uint64_t amount, uint64_t capacity);
/* The tenant to take something away from; empty if there is none. Visits all. Valid until the next change. */
struct pr_slice pr_fair_largest(const struct pr_fair *f);

#endif
