#include "scheduler/member/restored.h"

#include "common/net/bus/keys.h"

/* The old cluster may have gone on after the backup, and lanes that have heard it must take the new record as newer. */
enum { REVISION_STEP = 1 << 16 };

static size_t largest_unplaced(const struct wire_cluster *c, const uint64_t *bytes)
{
    size_t found = 0;
    for (size_t s = 1; s < c->n_places; s++)
        if (c->places[s].life != WIRE_SHARD_RETIRED && c->places[s].n == 0 && (found == 0 || bytes[s] > bytes[found]))
            found = s;
    return found;
}

static void place_shards(struct wire_cluster *c, const uint64_t *bytes, struct pr_arena *arena)
{
    uint64_t load[WIRE_MEMBERS_MAX] = {0};
    for (size_t s; (s = largest_unplaced(c, bytes)) != 0;) {
        struct wire_place *place = &c->places[s];
        size_t at = 0;
        for (size_t i = 1; i < c->n; i++)
            at = load[i] < load[at] ? i : at;
        load[at] += bytes[s] + 1;
        place->replicas = pr_arena_alloc(arena, sizeof *place->replicas);
        place->replicas[0] = (struct wire_replica){.id = c->members[at].id};
        place->n = 1;
        place->leader = c->members[at].id;
    }
}

/* Ingress nodes and deliverers stay admitted. A token may have been used after the backup, so none is kept. */
static void keep_admissions(struct wire_cluster *c, const struct restore_wish *w, struct pr_arena *arena)
{
    const struct wire_cluster *old = w->old;
    c->n_tokens = c->n_keys = 0;
    c->keys = pr_arena_alloc(arena, (old->n_keys + w->n_keys) * sizeof *c->keys);
    for (size_t i = 0; i < w->n_keys; i++)
        c->keys[c->n_keys++] = w->keys[i];
    for (size_t i = 0; i < old->n_keys; i++)
        if (old->keys[i].role != PR_ROLE_SCHEDULER &&
            (w->n_keys == 0 || !pr_slice_eq(old->keys[i].node, w->keys[0].node)))
            c->keys[c->n_keys++] = old->keys[i];
}

struct wire_cluster sched_restored_record(const struct restore_wish *w, struct pr_arena *arena)
{
    struct wire_cluster c = *w->old;
    c.cluster_id = w->cluster_id;
    c.revision = c.n_places == 0 ? 1 : c.revision + REVISION_STEP;
    c.feature_level = w->level;
    c.members = w->members;
    c.n = w->n;
    c.next_id = w->n + 1;
    c.n_preferred = c.n_recoveries = 0;
    for (size_t i = 0; i < c.n; i++)
        c.members[i].voter = c.members[i].founder = i == 0;
    keep_admissions(&c, w, arena);
    if (c.key_owners.since != 0)
        c.key_owners.since = c.revision;
    c.places = pr_arena_alloc(arena, c.n_places * sizeof *c.places);
    for (size_t s = 0; s < c.n_places; s++) {
        c.places[s] = w->old->places[s];
        c.places[s].n = c.places[s].n_founders = 0;
        c.places[s].leader = s == 0 ? c.members[0].id : 0;
        c.places[s].since = c.revision;
    }
    place_shards(&c, w->bytes, arena);
    return c;
}
