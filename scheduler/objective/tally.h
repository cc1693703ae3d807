/* tally.h - the messages that were on time and late: by minute for an hour, and by hour for a day. All zero is empty.
 *
 * Pure. Thread: one. */
#ifndef PR_SCHEDULER_OBJECTIVE_TALLY_H
#define PR_SCHEDULER_OBJECTIVE_TALLY_H

#include "common/base/clock.h"
#include "common/mail/timeliness.h"

enum tally_result { TALLY_ON_TIME, TALLY_LATE, TALLY_RESULT_NR };
/* The present minute and hour are incomplete, so each has one more. */
enum { TALLY_MINUTES = 61, TALLY_HOURS = 25, TALLY_COUNTS = TALLY_MINUTES + TALLY_HOURS };

/* It is stored as it is. */
struct tally {
    uint64_t minute;                                /* the present one, since 1970 */
    uint64_t counts[TALLY_RESULT_NR][TALLY_COUNTS]; /* the minutes and then the hours, each newest first */
};

void sched_tally_add(struct tally *t, pr_wall now, enum tally_result result, uint64_t messages);
/* Leaves `waiting` 0. */
struct mail_timeliness sched_tally_read(struct tally *t, pr_wall now);

#endif
