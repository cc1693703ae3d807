/* schedule.h - when a backup is due. Pure; times are seconds of the wall clock, and 0 means that there is no backup. */
#ifndef PR_SCHEDULER_BACKUP_SCHEDULE_H
#define PR_SCHEDULER_BACKUP_SCHEDULE_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/alloc.h"

enum { BACKUP_CLOCK_SLACK_S = 60, BACKUP_RETRY_MS = 30000, BACKUP_RETRY_DOUBLINGS = 5, BACKUP_OVERDUE_MIN_S = 600 };

/* One from the future was made with a wrong clock, and must not stop the schedule. */
static inline bool sched_backup_is_due(uint64_t newest_s, uint64_t every_s, uint64_t now_s)
{
    return newest_s == 0 || now_s >= newest_s + every_s || newest_s > now_s + BACKUP_CLOCK_SLACK_S;
}

/* since_s: when the newest began, or else when this node took up the work. */
static inline bool sched_backup_is_overdue(uint64_t since_s, uint64_t every_s, uint64_t now_s)
{
    return now_s > since_s + PR_MAX(2 * every_s, (uint64_t)BACKUP_OVERDUE_MIN_S);
}

/* Gaps that keep coming must not push out the older backups. repairs: since the last backup on schedule. */
static inline bool sched_backup_may_repair(uint64_t newest_s, unsigned repairs, uint64_t now_s)
{
    return now_s >= newest_s + (UINT64_C(1) << PR_MIN(4 * repairs + 4, 32U));
}

/* failures: in a row, at least 1. */
static inline uint64_t sched_backup_retry_ms(unsigned failures)
{
    return (uint64_t)BACKUP_RETRY_MS << PR_MIN(failures - 1, (unsigned)BACKUP_RETRY_DOUBLINGS);
}

#endif
