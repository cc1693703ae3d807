/* Leaders are evened out among the members that have a replica. A member that is down keeps its share: Raft elects
 * another one meanwhile, and nothing must move twice because of a restart. */
#include "scheduler/member/placement.h"

#include "common/base/alloc.h"

enum { NOBODY = WIRE_MEMBERS_MAX };

/* One kind of shards: the open ones, or the closed ones. Members are known by their index. */
struct leaders {
    struct plan *p;
    uint32_t shards[WIRE_SHARDS_MAX];
    size_t n;
    size_t able[WIRE_SHARDS_MAX][WIRE_REPLICAS_MAX], n_able[WIRE_SHARDS_MAX], leader[WIRE_SHARDS_MAX];
    unsigned count[WIRE_MEMBERS_MAX];
    bool seen[WIRE_MEMBERS_MAX];
};

/* The operator's choice if there is one, else those that are not drained, else all. */
static void find_able(struct leaders *l, size_t k)
{
    const struct wire_cluster *c = &l->p->c;
    uint32_t shard = l->shards[k];
    uint64_t preferred = shard < c->n_preferred ? c->preferred[shard] : 0;
    int best = 0;
    for (size_t at = 0; at < c->n; at++) {
        const struct wire_member *m = &c->members[at];
        const struct wire_replica *r = sched_place_of(&c->places[shard], m->id);
        if (r == NULL || r->going)
            continue;
        int rank = m->drained || !sched_plan_holds(m) ? 1 : m->id == preferred ? 3 : 2;
        if (rank > best)
            l->n_able[k] = 0;
        if (rank >= best)
            l->able[k][l->n_able[k]++] = at;
        best = PR_MAX(best, rank);
    }
}

static void assign(struct leaders *l, size_t k, size_t at)
{
    if (l->leader[k] != NOBODY)
        l->count[l->leader[k]]--;
    l->leader[k] = at;
    l->count[at]++;
}

/* Passes one of the member's shards on, and so along a chain, until it ends at a member with at most `most`. */
// NOLINTNEXTLINE(misc-no-recursion): each member is visited once
static bool pass_on(struct leaders *l, size_t from, unsigned most)
{
    l->seen[from] = true;
    for (int far = 0; far < 2; far++)
        for (size_t k = 0; k < l->n; k++)
            for (size_t i = 0; l->leader[k] == from && i < l->n_able[k]; i++) {
                size_t to = l->able[k][i];
                if (!l->seen[to] && (far ? pass_on(l, to, most) : l->count[to] <= most)) {
                    assign(l, k, to);
                    return true;
                }
            }
    return false;
}

static bool even_out(struct leaders *l)
{
    unsigned least = UINT32_MAX;
    for (size_t k = 0; k < l->n; k++)
        for (size_t i = 0; i < l->n_able[k]; i++)
            least = PR_MIN(least, l->count[l->able[k][i]]);
    for (size_t at = 0; at < l->p->c.n; at++) {
        for (size_t i = 0; i < l->p->c.n; i++)
            l->seen[i] = false;
        if (l->count[at] >= 2 && l->count[at] - 2 >= least && pass_on(l, at, l->count[at] - 2))
            return true;
    }
    return false;
}

static void choose_for(struct plan *p, enum wire_shard_life life)
{
    struct leaders *l = pr_arena_zalloc(p->arena, sizeof *l);
    l->p = p;
    for (uint32_t shard = 1; shard < p->c.n_places; shard++)
        if (p->c.places[shard].life == life)
            l->shards[l->n++] = shard;
    for (size_t k = 0; k < l->n; k++) {
        l->leader[k] = NOBODY;
        find_able(l, k);
        for (size_t i = 0; i < l->n_able[k]; i++)
            if (p->c.members[l->able[k][i]].id == p->c.places[l->shards[k]].leader)
                assign(l, k, l->able[k][i]);
    }
    for (size_t k = 0; k < l->n; k++) {
        bool vacant = l->leader[k] == NOBODY;
        for (size_t i = 0; vacant && i < l->n_able[k]; i++)
            if (l->leader[k] == NOBODY || l->count[l->able[k][i]] + 1 < l->count[l->leader[k]])
                assign(l, k, l->able[k][i]);
    }
    while (even_out(l))
        continue;
    for (size_t k = 0; k < l->n; k++) {
        struct wire_place *place = &p->c.places[l->shards[k]];
        uint64_t id = l->leader[k] == NOBODY ? 0 : p->c.members[l->leader[k]].id;
        p->changed = p->changed || place->leader != id;
        place->leader = id;
    }
}

void sched_placement_choose_leaders(struct plan *p)
{
    choose_for(p, WIRE_SHARD_OPEN);
    choose_for(p, WIRE_SHARD_CLOSED);
}
