/* warmup_volume.h - how a daily budget (warmup.h) follows the mail that receivers have accepted, and what it reserves
 * for the higher classes. The step is stored as the number of repeated days, so an older release continues from it.
 *
 * Pure functions. Thread: any. */
#ifndef PR_SCHEDULER_CORE_WARMUP_VOLUME_H
#define PR_SCHEDULER_CORE_WARMUP_VOLUME_H

#include "scheduler/core/quota.h"

/* Most of a reserve is released so long before the end of the day. */
enum { WARMUP_RELEASE_MS = 3600 * 1000 };

/* Brings the record up to the present, with the same result in one call as in many. False: its step and day stay. */
bool sched_warmup_advance(struct warmup_record *r, const struct quota_calendar *c, pr_wall now);
/* The budget of the record's day. UINT64_MAX: the warm-up has ended. */
uint64_t sched_warmup_amount(const struct warmup_record *r, const struct quota_calendar *c);
/* The last so many messages of that budget are kept from this class. */
uint64_t sched_warmup_reserve(const struct warmup_record *r, const struct quota_calendar *c, enum mail_class class_,
                              pr_wall now);
uint64_t sched_warmup_accepted(const struct warmup_record *r);
/* The accepted messages after which a budget grows. */
static inline uint64_t sched_warmup_needed(uint64_t amount) { return amount - amount / 2; }

#endif
