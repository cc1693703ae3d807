#include "scheduler/shard/cluster/shard_planner.h"

#include "common/base/alloc.h"
#include "common/net/problems.h"
#include "scheduler/member/key_moves.h"
#include "scheduler/member/planner.h"
#include "scheduler/member/recovery.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/shard/shard_parts.h"
#include "scheduler/state/leases.h"

enum { PROBLEM_MS = 3000 };

struct shard_planner {
    pr_mono started;
    pr_mono outage; /* when many members were last silent */
    size_t holders;
    pr_mono holders_since;
    uint64_t next_id, first_new; /* ids from first_new on were given at about new_since */
    pr_mono new_since;
    uint64_t balanced;
};

static void init(struct shard *s) { s->planner->started = pr_clock_now().mono; }

static void note_new_members(struct shard_planner *l, const struct wire_cluster *c, pr_mono now)
{
    if (c->next_id == l->next_id)
        return;
    if (pr_mono_since(now, l->new_since) >= PLAN_SILENT_MS)
        l->first_new = l->next_id;
    l->next_id = c->next_id;
    l->new_since = now;
}

/* A member that was added a moment ago has not reported yet. It gets no replicas so far, but it is not lost. */
static uint64_t unheard_ms(const struct shard_planner *l, uint64_t member, pr_mono now)
{
    uint64_t ms = pr_mono_since(now, member >= l->first_new ? l->new_since : l->started);
    return PR_MAX(ms, DIRECTORY_FRESH_MS + 1ULL);
}

static struct plan *gather(struct shard *s)
{
    struct plan *p = sched_plan_new(&s->map->c, &s->turn);
    pr_mono now = pr_clock_now().mono;
    uint64_t reserve = 2 * s->config->queue.free_space_low;
    note_new_members(s->planner, &p->c, now);
    p->now = sched_shard_now(s).wall;
    p->heal_after_ms = s->config->cluster.heal_after_ms;
    p->retire_after_ms = s->config->cluster.retire_after_ms;
    if (sched_plan_holders(&p->c) != s->planner->holders) {
        s->planner->holders = sched_plan_holders(&p->c);
        s->planner->holders_since = now;
    }
    p->steady_ms = pr_mono_since(now, s->planner->holders_since);
    for (size_t i = 0; i < p->c.n; i++) {
        struct directory_node node = sched_directory_node(s->o.directory, p->c.members[i].id, now);
        p->nodes[i] = (struct plan_node){.silent_ms = node.silent_ms != UINT64_MAX
                                                          ? node.silent_ms
                                                          : unheard_ms(s->planner, p->c.members[i].id, now),
                                         .room_bytes = node.free_bytes > reserve ? node.free_bytes - reserve : 0,
                                         .nearly_full = node.nearly_full};
    }
    for (uint32_t shard = 0; shard < pr_wire_shards_end(&p->c); shard++) {
        struct wire_shard_report *r = pr_arena_alloc(&s->turn, sizeof *r);
        p->reports[shard] = sched_directory_shard(s->o.directory, shard, now, r) ? r : NULL;
    }
    return p;
}

/* After an outage the nodes come back one by one, so each gets the whole time again. Every replica keeps this, because
 * any may lead next. */
static void watch(struct shard *s)
{
    if (s->o.id != 0 || s->o.directory == NULL || s->map == NULL || s->map->c.n_places == 0)
        return;
    if (!sched_plan_many_silent(gather(s)))
        return;
    s->planner->outage = pr_clock_now().mono;
    if (s->leading && pr_mono_since(s->planner->outage, s->planner->started) >= PLAN_SILENT_MS)
        pr_problem(s->o.log, PR_PROBLEM_LINK_DOWN, PR_SLICE_LIT("many schedulers"), PROBLEM_MS,
                   "More than a third of the schedulers are silent, so their replicas are not rebuilt elsewhere. "
                   "Bring them back, or remove those that are lost with `postrider member remove`.");
}

static struct pr_slice name_of(const struct wire_cluster *c, uint64_t replica)
{
    const struct wire_member *m = sched_cluster_by_id(c, pr_wire_member_of(replica));
    return m == NULL ? PR_SLICE_LIT("") : m->name;
}

static void log_moves(struct shard *s, const struct wire_cluster *next)
{
    const struct wire_cluster *now = &s->map->c;
    for (uint32_t shard = 1; shard < next->n_places; shard++)
        for (size_t i = 0; i < next->places[shard].n; i++) {
            const struct wire_replica *r = &next->places[shard].replicas[i];
            const struct wire_replica *was =
                shard < now->n_places ? sched_place_of(&now->places[shard], pr_wire_member_of(r->id)) : NULL;
            if (r->going && (was == NULL || !was->going))
                pr_info(s->o.log, "replica_leaving", PR_U("shard", shard), PR_SL("node", name_of(next, r->id)));
            else if (pr_wire_generation_of(r->id) == next->revision)
                pr_info(s->o.log, "replica_placed", PR_U("shard", shard), PR_SL("node", name_of(next, r->id)));
        }
}

static void log_lives(struct shard *s, const struct wire_cluster *next)
{
    for (uint32_t shard = 0; shard < next->n_places; shard++) {
        const struct wire_place *place = &next->places[shard];
        if (shard >= pr_wire_shards_end(&s->map->c))
            pr_info(s->o.log, "shard_added", PR_U("shard", shard));
        else if (place->life_since != next->revision)
            continue;
        else if (place->life == WIRE_SHARD_OPEN)
            pr_info(s->o.log, "shard_reopened", PR_U("shard", shard));
        else if (place->life == WIRE_SHARD_RETIRED)
            pr_info(s->o.log, "shard_retired", PR_U("shard", shard));
        else if (place->sealed)
            pr_info(s->o.log, "shard_sealed", PR_U("shard", shard), PR_U("heir", pr_wire_heir(shard, next->n_homes)));
        else
            pr_info(s->o.log, "shard_closed", PR_U("shard", shard));
    }
}

static void note_lost(struct shard *s, struct plan *p)
{
    uint64_t after_ms = p->heal_after_ms == 0 ? KEYS_LOST_MS : PR_MIN(p->heal_after_ms, (uint64_t)KEYS_LOST_MS);
    after_ms -= PR_MIN(after_ms, (uint64_t)DIRECTORY_FRESH_MS); /* a silent leader still counts for that long */
    for (uint32_t shard = 0; s->o.leases != NULL && shard < p->c.n_places; shard++) {
        if (p->reports[shard] != NULL)
            continue;
        if (sched_leases_lost_ms(s->o.leases, shard, pr_clock_now().mono) >=
            PR_MAX(after_ms, (uint64_t)LEASES_LEADERLESS_MS))
            pr_bits_add(&p->lost, shard);
        if (sched_leases_keys_fenced(s->o.leases, shard, p->c.key_owners.since))
            pr_bits_add(&p->fenced, shard);
    }
}

/* From then on a scheduler delivers only while it reaches half of the members. */
static void allow_stand_ins(struct plan *p)
{
    if (p->c.stand_ins || p->c.n < LEASES_MEMBERS_MIN)
        return;
    p->c.stand_ins = p->changed = true;
}

const struct wire_cluster *sched_shard_planner_next(struct shard *s)
{
    if (s->o.directory == NULL)
        return NULL;
    struct plan *p = gather(s);
    note_lost(s, p);
    if (s->planner->outage.ms != 0 && pr_mono_since(pr_clock_now().mono, s->planner->outage) < p->heal_after_ms)
        p->heal_after_ms = 0;
    sched_planner_step(p, s->config->queue.copies);
    allow_stand_ins(p);
    p->changed |= sched_recovery_end_minority(s->o.directory, &p->c, pr_clock_now().mono, p->arena);
    if (!p->changed && sched_placement_is_balanced(p))
        s->planner->balanced = s->map->c.revision;
    if (!p->changed)
        return NULL;
    log_lives(s, &p->c);
    log_moves(s, &p->c);
    return &p->c;
}

uint64_t sched_shard_planner_balanced(const struct shard *s) { return s->planner->balanced; }

const char *sched_shard_planner_refusal(struct shard *s, const struct cluster_edit *e)
{
    const struct wire_member *m = sched_cluster_by_name(&s->map->c, e->name);
    if (m == NULL || s->o.directory == NULL || s->map->c.n_places == 0)
        return NULL;
    if (e->op == CLUSTER_REMOVE || e->op == CLUSTER_DEMOTE)
        return sched_placement_lacks_room(gather(s), m->id);
    if ((e->op == CLUSTER_DRAIN || e->op == CLUSTER_REPLACE) &&
        sched_placement_needs(gather(s), m->id) != WIRE_SHARDS_MAX)
        return "a shard needs it: without it the shard has no majority, or no leader";
    return NULL;
}

const struct shard_part sched_shard_planner_part = {SHARD_STATE(planner), .init = init, .watch = watch};
