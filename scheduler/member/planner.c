#include "scheduler/member/planner.h"

#include "scheduler/member/key_moves.h"
#include "scheduler/member/shard_count.h"

enum { FOUNDING_ROUNDS = 64 };

/* Five nodes were promised to survive the loss of two, so they go on with five copies until the operator says three. */
static void settle_copies(struct plan *p, unsigned configured)
{
    struct wire_cluster *c = &p->c;
    size_t voters = 0;
    for (size_t i = 0; i < c->n; i++)
        voters += c->members[i].voter;
    bool five = voters == 5 && (c->n == 5 || !p->founding);
    uint32_t copies = configured != 0 ? configured : c->copies != 0 ? c->copies : five ? 5 : 3;
    for (size_t i = 0; c->copies == 0 && voters < 5 && i < c->n; i++)
        c->members[i].standby = !c->members[i].voter; /* it could have had a vote */
    p->changed = p->changed || copies != c->copies;
    c->copies = copies;
}

void sched_planner_step(struct plan *p, unsigned copies)
{
    settle_copies(p, copies);
    if (p->c.n_places == 0 && sched_plan_holders(&p->c) > p->c.copies)
        sched_placement_begin(p);
    if (p->c.n_places == 0)
        return;
    sched_shard_count_step(p);
    sched_key_moves_step(p);
    sched_placement_step(p);
}

void sched_planner_found(struct wire_cluster *c, unsigned copies, struct pr_arena *arena)
{
    struct plan *p = sched_plan_new(c, arena);
    p->founding = p->changed = true;
    p->c.revision = c->revision;
    for (unsigned i = 0; i < FOUNDING_ROUNDS && p->changed; i++) {
        p->changed = false;
        sched_planner_step(p, copies);
    }
    for (size_t i = 0; i < p->c.n; i++)
        p->c.members[i].founder = p->c.members[i].voter;
    *c = p->c;
}
