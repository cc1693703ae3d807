#include "scheduler/api/standing.h"

#include "common/sys/clock.h"
#include "scheduler/api/api.h"
#include "scheduler/member/placement.h"
#include "scheduler/state/metrics.h"

const char *const sched_copy_state_names[COPY_STATE_NR] = {"unknown", "current", "behind", "silent", "adding", "going"};

static bool report_of(struct node *n, uint32_t shard, uint64_t leader, struct wire_shard_report *ret)
{
    if (leader == 0)
        return false;
    if (sched_replicas_leads(&n->replicas, shard) && sched_shard_report(n->replicas.of[shard], ret) == n->identity.id)
        return true;
    *ret = (struct wire_shard_report){0};
    return sched_directory_shard(n->directory, shard, pr_clock_now().mono, ret);
}

static enum copy_state state_of(const struct standing *s, uint64_t id)
{
    for (const struct wire_replica_report *r = s->report.replicas; r < s->report.replicas + s->report.n; r++)
        if (r->id == id && r->votes)
            return !r->heard ? COPY_SILENT : r->current ? COPY_CURRENT : COPY_BEHIND;
    return s->reported ? COPY_ADDING : COPY_UNKNOWN;
}

static void add_copy(struct standing *s, uint64_t id, bool going)
{
    enum copy_state state = state_of(s, id);
    if (s->n == WIRE_REPLICAS_MAX)
        return;
    s->copies[s->n++] = (struct standing_copy){pr_wire_member_of(id), going ? COPY_GOING : state};
    s->wanted += !going;
    s->current += state == COPY_CURRENT;
    s->moving = s->moving || going || state == COPY_ADDING;
}

void sched_standing_of(struct node *n, const struct wire_cluster *c, uint32_t shard, struct standing *ret)
{
    const struct wire_place *place = shard < c->n_places ? &c->places[shard] : NULL;
    *ret = (struct standing){.life = place == NULL ? WIRE_SHARD_OPEN : place->life};
    if (ret->life == WIRE_SHARD_RETIRED)
        return;
    ret->leader = sched_api_leader_of(n, shard);
    ret->reported = report_of(n, shard, ret->leader, &ret->report);
    if (place == NULL || shard == 0) {
        for (const struct wire_member *m = c->members; m < c->members + c->n; m++)
            if (m->voter)
                add_copy(ret, sched_cluster_replica_of(c, shard, m->id), m->leaving);
        return;
    }
    for (size_t i = 0; i < place->n; i++)
        add_copy(ret, place->replicas[i].id, place->replicas[i].going);
    /* The place is too small while no member has room. */
    ret->wanted = PR_MAX(ret->wanted, (unsigned)PR_MIN((size_t)c->copies, sched_plan_holders(c)));
}

struct directory_node sched_standing_of_member(struct node *n, const struct wire_member *m)
{
    struct directory_node facts = sched_directory_node(n->directory, m->id, pr_clock_now().mono);
    if (pr_slice_eq_str(m->name, n->node_id)) {
        facts.silent_ms = 0;
        facts.free_bytes = n->free_bytes;
    }
    return facts;
}

/* A node that has just started has heard nobody yet. */
bool sched_standing_is_silent(struct node *n, const struct wire_member *m)
{
    uint64_t running_ms = pr_clock_now().wall.ms - n->started_ms;
    return PR_MIN(sched_standing_of_member(n, m).silent_ms, running_ms) > DIRECTORY_FRESH_MS;
}

/* The leader of shard 0 chooses them a moment after the change. A silent member takes over when it comes back. */
struct pr_bits sched_standing_leaders_moving(struct node *n, uint64_t revision)
{
    struct pr_bits moving = {0}, retired = sched_api_retired(n);
    struct sched_shard_view zero = {0};
    if (sched_replicas_has(&n->replicas, 0))
        sched_shard_view(n->replicas.of[0], &zero);
    struct cluster_map *map = sched_join_known(n->join);
    if (map->c.revision < PR_MAX(revision, zero.revision) || (zero.leader && zero.balanced < revision))
        pr_bits_add(&moving, 0);
    for (uint32_t s = 0; s < pr_wire_shards_end(&map->c); s++) {
        if (pr_bits_has(&retired, s))
            continue;
        const struct wire_member *m = sched_cluster_by_id(&map->c, sched_cluster_leader_for(&map->c, s));
        uint64_t leader = sched_api_leader_of(n, s);
        if (leader == 0 || (m != NULL && m->id != leader && !sched_standing_is_silent(n, m)))
            pr_bits_add(&moving, s);
    }
    sched_cluster_map_unref(map);
    return moving;
}

static void count_shards(struct node *n, const struct wire_cluster *c)
{
    int64_t lives[WIRE_SHARD_LIFE_NR] = {0}, leaderless = 0, lacking = 0, moving = 0;
    if (c == NULL)
        lives[WIRE_SHARD_OPEN] = n->replicas.end;
    for (uint32_t i = 0; c != NULL && i < pr_wire_shards_end(c); i++) {
        struct standing s;
        sched_standing_of(n, c, i, &s);
        lives[s.life]++;
        leaderless += s.life != WIRE_SHARD_RETIRED && s.leader == 0;
        lacking += sched_standing_is_short(&s);
        moving += s.moving;
    }
    for (unsigned i = 0; i < WIRE_SHARD_LIFE_NR; i++)
        pr_metric_set(n->metrics, SM_SHARDS, i, 0, 0, lives[i]);
    pr_metric_set(n->metrics, SM_SHARDS_LEADERLESS, 0, 0, 0, leaderless);
    pr_metric_set(n->metrics, SM_SHARDS_SHORT, 0, 0, 0, lacking);
    pr_metric_set(n->metrics, SM_SHARDS_MOVING, 0, 0, 0, moving);
}

void sched_standing_metrics(struct node *n, const struct wire_cluster *c)
{
    int64_t leads = 0, follows = 0;
    count_shards(n, c);
    REPLICAS_EACH (i, &n->replicas) {
        bool holds = sched_api_holds(n, i);
        leads += holds;
        follows += !holds;
    }
    pr_metric_set(n->metrics, SM_REPLICAS, 0, 0, 0, leads);
    pr_metric_set(n->metrics, SM_REPLICAS, 1, 0, 0, follows);
}
