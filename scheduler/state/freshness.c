/* A busy follower never has all that is committed. So it gets a goal, and is current if it reaches that in time. */
#include "scheduler/state/freshness.h"

static void follow(struct freshness *s, const struct freshness_facts *f, pr_mono now)
{
    bool in_time = s->has_goal && pr_mono_since(now, s->goal_at) < FRESHNESS_MS;
    if (!f->in_term || f->commit < s->goal) {
        s->caught_up = s->caught_up && in_time;
        return;
    }
    s->caught_up = in_time || f->commit >= f->group_commit;
    s->has_goal = true;
    s->goal = f->group_commit;
    s->goal_at = now;
}

enum freshness_state sched_freshness_update(struct freshness *s, const struct freshness_facts *f, pr_mono now)
{
    if (f->led || !s->begun)
        s->led = now;
    s->begun = true;
    if (f->empty) {
        s->has_goal = s->caught_up = false;
        return FRESHNESS_EMPTY;
    }
    if (f->led)
        follow(s, f, now);
    if (pr_mono_since(now, s->led) >= FRESHNESS_MS)
        return FRESHNESS_UNLED;
    return s->caught_up ? FRESHNESS_CURRENT : FRESHNESS_BEHIND;
}

/* After a crash a replica begins with a state that may be weeks old, and applies its log only when it hears a leader.
 * A current one is at most FRESHNESS_MS behind, so what an earlier leader has confirmed matters only at first; after a
 * restore it may never be reached. */
bool sched_freshness_suffices(enum freshness_state state, bool lacks_confirmed, uint64_t led_ms)
{
    if (state == FRESHNESS_UNLED)
        return !lacks_confirmed;
    return state == FRESHNESS_CURRENT && (!lacks_confirmed || led_ms >= 2 * (uint64_t)FRESHNESS_MS);
}
