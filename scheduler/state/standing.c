/* A busy follower never has all that is committed. So it gets a goal, and is current if it reaches that in time. */
#include "scheduler/state/standing.h"

static void follow(struct standing *s, const struct standing_facts *f, pr_mono now)
{
    bool in_time = s->has_goal && pr_mono_since(now, s->goal_at) < STANDING_MS;
    if (!f->in_term || f->commit < s->goal) {
        s->caught_up = s->caught_up && in_time;
        return;
    }
    s->caught_up = in_time || f->commit >= f->group_commit;
    s->has_goal = true;
    s->goal = f->group_commit;
    s->goal_at = now;
}

enum standing_state sched_standing_update(struct standing *s, const struct standing_facts *f, pr_mono now)
{
    if (f->led || !s->begun)
        s->led = now;
    s->begun = true;
    if (f->empty) {
        s->has_goal = s->caught_up = false;
        return STANDING_EMPTY;
    }
    if (f->led)
        follow(s, f, now);
    if (pr_mono_since(now, s->led) >= STANDING_MS)
        return STANDING_UNLED;
    return s->caught_up ? STANDING_CURRENT : STANDING_BEHIND;
}
