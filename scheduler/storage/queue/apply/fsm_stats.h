/* fsm_stats.h - STATS, for fsm.c. */
#ifndef PR_QUEUE_FSM_STATS_H
#define PR_QUEUE_FSM_STATS_H

#include "scheduler/storage/queue/apply/fsm_internal.h"

PR_MUST_USE int pr_fsm_apply_stats(struct fsm *f, const struct cmd_stats *c);

#endif
