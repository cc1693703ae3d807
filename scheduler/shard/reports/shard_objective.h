/* shard_objective.h - a leader counts its mail as on time or late (scheduler/objective/deadlines.h). */
#ifndef PR_SCHEDULER_SHARD_REPORTS_SHARD_OBJECTIVE_H
#define PR_SCHEDULER_SHARD_REPORTS_SHARD_OBJECTIVE_H

#include "scheduler/shard/shard_parts.h"

extern const struct shard_part sched_shard_objective_part;

/* All zero on a follower. */
void sched_shard_objective_view(struct shard *s, struct sched_shard_view *ret);
struct mail_timeliness sched_shard_timeliness(struct shard *s);
/* A new leader has not yet read the mail that it has found. */
bool sched_shard_objective_is_reading(const struct shard *s);

#endif
