/* fair_queue.h - a queue for places that are shared by the rule of fair.h. Tenants take turns, and one that holds its
 * share is passed over.
 *
 * Owns: copies of the names. Thread: one at a time. Errors: none. */
#ifndef PR_BASE_FAIR_QUEUE_H
#define PR_BASE_FAIR_QUEUE_H

#include "common/base/lru.h"

/* It waits for a place or holds one. All zero: neither. */
struct pr_fair_claim {
    struct pr_list link; /* the caller may use it while the place is held */
    struct pr_fair_count *in;
};

struct pr_fair_queue {
    struct pr_lru tenants; /* in the order of their turns; pinned while nothing of theirs waits */
    size_t waiting, held;
};

void pr_fair_queue_init(struct pr_fair_queue *q);
void pr_fair_queue_fini(struct pr_fair_queue *q);

/* A claim that already waits for this tenant keeps its position. */
void pr_fair_queue_wait(struct pr_fair_queue *q, struct pr_fair_claim *c, struct pr_slice tenant);
/* A waiting claim passes those of its tenant that have not done so. */
void pr_fair_claim_overtake(struct pr_fair_claim *c);
/* A waiting claim gets its place, which ends the tenant's turn. */
void pr_fair_queue_hold(struct pr_fair_queue *q, struct pr_fair_claim *c);
/* From any state. */
void pr_fair_queue_leave(struct pr_fair_queue *q, struct pr_fair_claim *c);
bool pr_fair_claim_waits(const struct pr_fair_claim *c);
struct pr_slice pr_fair_claim_tenant(const struct pr_fair_claim *c);

size_t pr_fair_queue_held(const struct pr_fair_queue *q, struct pr_slice tenant);
size_t pr_fair_queue_waiting(const struct pr_fair_queue *q, struct pr_slice tenant);
/* A tenant gets another place if it holds fewer than this. shared false: it is the only tenant. */
size_t pr_fair_queue_limit(const struct pr_fair_queue *q, size_t places, bool shared);
/* The next claim of a tenant below the limit, or NULL. */
struct pr_fair_claim *pr_fair_queue_next(const struct pr_fair_queue *q, size_t limit);
/* The largest tenant that waits and has reached the limit; empty if there is none. */
struct pr_slice pr_fair_queue_over(const struct pr_fair_queue *q, size_t limit);

#endif
