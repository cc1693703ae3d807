/* quota.h - limits that hold over all shards and deliverers: the connections, rate and quota of a tenant, and the warm-up
 * budget of a new source, which is a quota whose amount comes from a calendar.
 *
 * A message needs a ticket of each quota that applies to it. The tickets of a quota are kept by one home's leader, the
 * *keeper*, and lent to the leaders of all shards, the *borrowers*. scheduler/DESIGN.md, section 11, explains the rules.
 *
 *   - A borrower states what it has in a listing, which begins a session; then it sends changes. Frames of a session are
 *     numbered. If one is lost, the other side notices by the next, and a new session begins.
 *   - A shard stores a keeper's epoch before it lists, so none of its later leaders takes tickets from an earlier keeper.
 *   - Tickets belong to the shard. Its next leader lists the leases that it finds; unused tickets are void.
 *
 * The borrower's side is part of the scheduler core (quota_purse.c, quota_session.c).
 *
 * Owns: everything it allocates. Borrows: messages until the call returns. Thread: one. Errors: messages that do not fit
 * are ignored. */
#ifndef PR_SCHEDULER_CORE_QUOTA_H
#define PR_SCHEDULER_CORE_QUOTA_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/clock.h"
#include "common/base/slice.h"
#include "common/mail/quota.h"
#include "scheduler/core/warmup.h"

enum {
    QUOTA_HANDOVER_MS = 15000, /* by then a replaced keeper has noticed it, and its tickets are void */
    QUOTA_LOAN_MS = 90000,     /* what a silent shard or deliverer had on its way counts for this long */
    QUOTA_BORROWERS_MAX = 256,
};

/* Upper bound of what was lent of a budget in one period. */
struct quota_spent {
    struct pr_slice name;
    uint64_t budget_ms, period; /* number of the period since 1970 */
    uint64_t spent;
    const struct warmup_record *warmup; /* the same with the state of its calendar; NULL: it has none */
};
struct quota_calendar {
    const unsigned *days;
    size_t n_days;
    uint64_t first_day;
    struct pr_slice trouble; /* why the day does not go well; empty: nothing is known */
    bool cap;                /* days[0] holds on every day */
    bool unknown;            /* this node's configuration lacks the source, so nothing may be lent yet */
    uint64_t by_volume_day;  /* calendars followed the date until that day; 0: not known yet */
};
struct quota_keeper_actions {
    void (*grant)(void *data, const struct quota_grant *grant);
    /* Stores it in place of the last one with this name (spent 0 without a calendar: deletes that), then calls
     * sched_quota_keeper_stored with the id, which is not 0. False: it cannot now. */
    bool (*store)(void *data, uint64_t id, const struct quota_spent *spent);
    /* Stores upper bounds of what a shard may have, then calls sched_quota_keeper_bounds_stored. False: it cannot now. */
    bool (*store_bounds)(void *data, uint32_t shard, struct pr_slice bounds);
    /* False: the source is not new, or ret->unknown is set. */
    bool (*calendar)(void *data, struct pr_slice name, struct quota_calendar *ret);
    /* For the log: another day has begun, or this one did not go well (r->bad). */
    void (*tell)(void *data, struct pr_slice name, const struct warmup_record *r, uint64_t budget);
};

#define QUOTA_NAME_MARK '\x1d' /* between tenant and destination, which is empty for "everywhere" */

struct quota_keeper;
/* since: when the shard's leader took over. n_old: the shards below this number may have borrowed from a keeper that stored no bounds.
 * Any other shard needs no introduction: it has nothing until it asks. */
struct quota_keeper *sched_quota_keeper_new(uint32_t shard, uint64_t epoch, uint32_t n_old, pr_mono since,
                                            const struct quota_keeper_actions *actions, void *data);
void sched_quota_keeper_free(struct quota_keeper *k);
/* The shard was recovered, so the stored budgets may be too low: by a little in the period that has at_ms, and by any
 * amount in the one that has spent_ms. Wall times; 0: never. Call it first. */
void sched_quota_keeper_recovered(struct quota_keeper *k, uint64_t at_ms, uint64_t spent_ms);
/* Call these for each stored row, before the first ask. An old shard without stored bounds may have anything. */
void sched_quota_keeper_spent(struct quota_keeper *k, const struct quota_spent *spent);
/* The budget of this name begins anew. */
void sched_quota_keeper_forget(struct quota_keeper *k, struct pr_now now, struct pr_slice name);
void sched_quota_keeper_bounds(struct quota_keeper *k, uint32_t shard, struct pr_slice bounds);
void sched_quota_keeper_stored(struct quota_keeper *k, struct pr_now now, uint64_t id, uint64_t period, uint64_t spent, bool ok);
void sched_quota_keeper_bounds_stored(struct quota_keeper *k, struct pr_now now, uint32_t shard, bool ok);
/* True: it is the next frame of the shard's session, so grants should go back the way it came. */
bool sched_quota_keeper_ask(struct quota_keeper *k, struct pr_now now, const struct quota_ask *ask);
/* A stand-in may have used the rates until then. */
void sched_quota_keeper_rates_from(struct quota_keeper *k, pr_mono at);
/* The shards that have not listed are known to have nothing. */
void sched_quota_keeper_await_nobody(struct quota_keeper *k, struct pr_now now);
/* It lends nothing from now on. True: all loans have ended. */
bool sched_quota_keeper_drain(struct quota_keeper *k);
/* Calendars may have changed. */
void sched_quota_keeper_look(struct quota_keeper *k, struct pr_now now);
/* What the tenant has used of its quota in this period; 0 if another keeper has it. */
uint64_t sched_quota_keeper_used(const struct quota_keeper *k, struct pr_now now, struct pr_slice tenant);
/* Sends what is due. Call it at the deadline, and after a batch of asks. */
void sched_quota_keeper_tick(struct quota_keeper *k, struct pr_now now);
pr_mono sched_quota_keeper_deadline(const struct quota_keeper *k);

#endif
