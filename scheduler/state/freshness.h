/* freshness.h - whether others may act on what a replica has. Pure. */
#ifndef PR_SCHEDULER_STATE_FRESHNESS_H
#define PR_SCHEDULER_STATE_FRESHNESS_H

#include <stdbool.h>

#include "common/base/clock.h"

enum { FRESHNESS_MS = 5000 };

enum freshness_state {
    FRESHNESS_EMPTY,   /* it is rebuilt, or waits for its first copy */
    FRESHNESS_BEHIND,  /* it has just started, or its leader has more */
    FRESHNESS_CURRENT, /* it has all that was committed FRESHNESS_MS ago; mostly it lacks nothing */
    FRESHNESS_UNLED,   /* no leader was heard for FRESHNESS_MS, so nothing newer can be had */
};

struct freshness_facts {
    bool empty;
    bool led;     /* a leader was heard a moment ago */
    bool in_term; /* it has applied an entry of that leader, who therefore knows what is committed */
    uint64_t commit, group_commit;
};

/* Zeroed at first. */
struct freshness {
    bool begun, has_goal, caught_up;
    pr_mono led;   /* the last contact, or the start */
    uint64_t goal; /* what the group had committed at goal_at */
    pr_mono goal_at;
};
enum freshness_state sched_freshness_update(struct freshness *s, const struct freshness_facts *f, pr_mono now);
/* May a shard's leader act on the replica? lacks_confirmed: the shard has confirmed an entry that the replica has not
 * applied. led_ms: since the leader took over. */
bool sched_freshness_suffices(enum freshness_state state, bool lacks_confirmed, uint64_t led_ms);

#endif
