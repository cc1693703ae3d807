/* stamp.h - notices that an older queue has taken the place of the one that last ran on this machine.
 *
 * A scheduler raises a number when it starts and when it stops: first in the queue's directory, then beside the
 * configuration (common/conf/load/last_queue.h). So only an older directory can have the lower one.
 *
 * Owns: nothing. Thread: the main one. */
#ifndef PR_SCHEDULER_SHARD_STALE_STAMP_H
#define PR_SCHEDULER_SHARD_STALE_STAMP_H

#include "common/base/log.h"
#include "common/conf/config.h"

bool sched_stamp_is_older(const struct pr_config *c, const char *dir);
/* Only in the directory. Returns 0 or an errno. */
PR_MUST_USE int sched_stamp_queue(const struct pr_config *c, const char *dir);
/* In both places. A failure is logged. */
void sched_stamp_machine(const struct pr_config *c, const char *dir, struct pr_log *log);

#endif
