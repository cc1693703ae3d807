/* The plan itself, and questions about it that change nothing. */
#include "scheduler/member/placement.h"

#include "common/base/alloc.h"

#include <string.h>

static void *copy_into(struct pr_arena *arena, const void *from, size_t used, size_t room)
{
    void *to = pr_arena_zalloc(arena, room);
    if (used > 0)
        memcpy(to, from, used);
    return to;
}

struct plan *sched_plan_new(const struct wire_cluster *c, struct pr_arena *arena)
{
    struct plan *p = pr_arena_zalloc(arena, sizeof *p);
    p->arena = arena;
    p->c = *c;
    p->c.revision++;
    p->c.members = copy_into(arena, c->members, c->n * sizeof *c->members, WIRE_MEMBERS_MAX * sizeof *c->members);
    p->c.places = copy_into(arena, c->places, c->n_places * sizeof *c->places, WIRE_SHARDS_MAX * sizeof *c->places);
    for (size_t i = 0; i < c->n_places; i++) {
        const struct wire_place *place = &c->places[i];
        p->c.places[i].replicas = copy_into(arena, place->replicas, place->n * sizeof *place->replicas,
                                            WIRE_REPLICAS_MAX * sizeof *place->replicas);
    }
    for (size_t i = 0; i < WIRE_MEMBERS_MAX; i++)
        p->nodes[i].room_bytes = UINT64_MAX;
    return p;
}

size_t sched_plan_holders(const struct wire_cluster *c)
{
    size_t n = 0;
    for (size_t i = 0; i < c->n; i++)
        n += sched_plan_holds(&c->members[i]);
    return n;
}

bool sched_plan_many_silent(const struct plan *p)
{
    uint64_t after = p->heal_after_ms == 0 ? PLAN_SILENT_MS : PR_MIN(p->heal_after_ms, (uint64_t)PLAN_SILENT_MS);
    size_t silent = 0;
    for (size_t i = 0; i < p->c.n; i++)
        silent += sched_plan_holds(&p->c.members[i]) && p->nodes[i].silent_ms >= after;
    return silent * 3 > sched_plan_holders(&p->c);
}

const struct wire_replica *sched_place_of(const struct wire_place *place, uint64_t member)
{
    for (size_t i = 0; i < place->n; i++)
        if (pr_wire_member_of(place->replicas[i].id) == member)
            return &place->replicas[i];
    return NULL;
}

static bool needs(const struct wire_shard_report *r, uint64_t member)
{
    size_t voters = 0, others = 0;
    bool votes = false;
    for (size_t i = 0; i < r->n; i++) {
        const struct wire_replica_report *x = &r->replicas[i];
        bool same = pr_wire_member_of(x->id) == member;
        voters += x->votes;
        others += x->votes && x->heard && !same;
        votes = votes || (x->votes && same);
    }
    return votes && others <= voters / 2;
}

uint32_t sched_placement_needs(const struct plan *p, uint64_t member)
{
    for (uint32_t s = 1; s < p->c.n_places; s++)
        if (p->reports[s] != NULL ? needs(p->reports[s], member) : sched_place_of(&p->c.places[s], member) != NULL)
            return s;
    return WIRE_SHARDS_MAX;
}
