/* shard_jobs.h - the jobs that a shard sends to deliverers. */
#ifndef PR_SCHEDULER_SHARD_SHARD_JOBS_H
#define PR_SCHEDULER_SHARD_SHARD_JOBS_H

#include "scheduler/shard/shard_internal.h"

/* Actions of the core; data is the shard. */
void sched_shard_scan(void *data, const struct sched_scan *scan, struct sched_row *rows, struct sched_scan_end *ret);
void sched_shard_issue(void *data, const struct sched_issue *issue);
void sched_shard_send_job(void *data, const struct sched_issue *issue);

#endif
