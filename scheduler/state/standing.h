/* standing.h - whether others may act on what a replica has. Pure. */
#ifndef PR_SCHEDULER_STATE_STANDING_H
#define PR_SCHEDULER_STATE_STANDING_H

#include <stdbool.h>

#include "common/base/clock.h"

enum { STANDING_MS = 5000 };

enum standing_state {
    STANDING_EMPTY,   /* it is rebuilt, or waits for its first copy */
    STANDING_BEHIND,  /* it has just started, or its leader has more */
    STANDING_CURRENT, /* it has all that was committed STANDING_MS ago; mostly it lacks nothing */
    STANDING_UNLED,   /* no leader was heard for STANDING_MS, so nothing newer can be had */
};

struct standing_facts {
    bool empty;
    bool led;     /* a leader was heard a moment ago */
    bool in_term; /* it has applied an entry of that leader, who therefore knows what is committed */
    uint64_t commit, group_commit;
};

/* Zeroed at first. */
struct standing {
    bool begun, has_goal, caught_up;
    pr_mono led;   /* the last contact, or the start */
    uint64_t goal; /* what the group had committed at goal_at */
    pr_mono goal_at;
};
enum standing_state sched_standing_update(struct standing *s, const struct standing_facts *f, pr_mono now);

#endif
