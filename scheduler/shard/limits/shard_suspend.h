/* shard_suspend.h - suspensions and temporary limits that operators have set. */
#ifndef PR_SCHEDULER_SHARD_SHARD_SUSPEND_H
#define PR_SCHEDULER_SHARD_SHARD_SUSPEND_H

#include "scheduler/shard/shard_internal.h"

#define SUSPENSIONS_DAMAGED "the record of what is suspended is damaged, or of a newer version"

/* Passes them to the gate of a new leader. */
void sched_shard_suspend_lead(struct shard *s, struct bus_post *lead);
/* Tells flows and core which destinations are suspended now. Each turn does so too. */
void sched_shard_suspend_follow(struct shard *s);
/* ADMIN_SUSPEND, ADMIN_RESUME: proposes the row, or answers the request. */
void sched_shard_suspend_edit(struct shard *s, struct admin_request *r);
/* The same without checks. */
PR_MUST_USE int sched_shard_suspend_propose(struct shard *s, struct admin_request *r);
/* A new request that makes or removes such a row. now_ms: the present on the clock of x. */
struct admin_request *sched_shard_suspend_request(enum admin_action action, const struct suspension *x,
                                                  uint64_t now_ms);
/* The hook of these rows: the write becomes such a request, for a suspension that begins now. */
bool sched_shard_suspend_write(struct shard *s, struct admin_request *r, const struct pr_row *row);

#endif
