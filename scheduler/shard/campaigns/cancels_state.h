/* cancels_state.h - private to shard_cancels.c, which other parts call, and shard_deletion.c, which calls them. */
#ifndef PR_SCHEDULER_SHARD_CANCELS_STATE_H
#define PR_SCHEDULER_SHARD_CANCELS_STATE_H

#include "scheduler/shard/campaigns/shard_cancels.h"

enum { CANCEL_PAUSE_MIN_MS = 100, CANCEL_PAUSE_MAX_MS = 30000 };

/* Mail that was on its way into the log may be stored after the row, so a campaign is looked at again, ever more
 * rarely. */
struct cancel {
    pr_mono look_at;
    uint64_t pause_ms;
    size_t len;
    char name[];
};

struct shard_cancels {
    struct pr_map all; /* name -> struct cancel */
    pr_mono look_at;   /* no later than any of theirs */

    struct cancel *swept; /* whose mail is being searched for; or NULL */
    uint64_t cursor;
    struct admin_request *deletion; /* of the last page; or NULL */
};

void sched_cancel_look_again(struct shard_cancels *x, struct cancel *c, uint64_t pause_ms);

#endif
