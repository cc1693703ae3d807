/* sim_placement [--seeds N] [--from N] [--seed N]: up to 100 nodes in three zones grow, shrink, fail and return.
 * One step is a second. The planner, the edits and the steps of each group are the program's own; a group is only its
 * members, and how much of the shard each has. */
#include <stdarg.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/rng.h"
#include "common/wire/version.h"
#include "scheduler/member/cluster_map.h"
#include "scheduler/member/planner.h"
#include "scheduler/member/shard_count.h"
#include "seeds.h"

enum { NO_ZONES = 13 }; /* a cluster with so many homes has none */
enum { IDS = 400, HEAL_S = 40, COPY_S = 4, REST_S = 30, SETTLE_S = 3000, MB = 1024 * 1024 };

struct node {
    char name[8];
    bool up, full;
    unsigned silent_s;
    uint64_t has[WIRE_SHARDS_MAX]; /* Raft ids */
    uint64_t had[WIRE_SHARDS_MAX]; /* the last one that it deleted */
    unsigned lacks_s[WIRE_SHARDS_MAX];
};

struct group {
    struct raft_members in;
    uint64_t leader;
    struct cluster_map *copy;
};

struct world {
    uint64_t seed, second, changed;
    struct pr_rng rng;
    struct pr_arena arena;
    struct cluster_map *record;
    struct node nodes[IDS]; /* by member id */
    struct group groups[WIRE_SHARDS_MAX];
    unsigned moves;
    bool zoneless;
    bool steady;   /* the cluster has long had its size */
    bool flickers; /* moves that had no leader or were given up are not counted, so more may run */
};

__attribute__((format(printf, 3, 4))) static void check(const struct world *w, bool ok, const char *format, ...)
{
    va_list args;
    if (ok)
        return;
    fprintf(stderr, "seed %llu, second %llu: ", (unsigned long long)w->seed, (unsigned long long)w->second);
    va_start(args, format);
    vfprintf(stderr, format, args);
    va_end(args);
    fputc('\n', stderr);
    exit(1);
}

static unsigned draw(struct world *w, size_t n) { return (unsigned)pr_rng_below(&w->rng, n); }

static struct node *node_of(struct world *w, uint64_t id) { return &w->nodes[pr_wire_member_of(id)]; }

static bool runs(struct world *w, uint32_t shard, uint64_t id)
{
    return node_of(w, id)->up && node_of(w, id)->has[shard] == id;
}

static struct raft_member *in_group(struct group *g, uint64_t id)
{
    for (size_t i = 0; i < g->in.n; i++)
        if (g->in.items[i].node == id)
            return &g->in.items[i];
    return NULL;
}

static bool has_majority(struct world *w, uint32_t shard)
{
    const struct raft_members *in = &w->groups[shard].in;
    size_t voters = 0, there = 0;
    for (size_t i = 0; i < in->n; i++) {
        voters += in->items[i].role == RAFT_MEMBER_VOTER;
        there += in->items[i].role == RAFT_MEMBER_VOTER && runs(w, shard, in->items[i].node);
    }
    return there > voters / 2;
}

static void commit(struct world *w, const struct wire_cluster *next)
{
    struct cluster_map *map = sched_cluster_map_new(next);
    sched_cluster_map_unref(w->record);
    w->record = map;
    w->changed = w->second;
}

/* ---- nodes and groups ---- */

static void follow_record(struct world *w, uint64_t member)
{
    const struct wire_cluster *c = &w->record->c;
    struct node *n = &w->nodes[member];
    for (uint32_t s = 0; s < pr_wire_shards_end(c); s++) {
        uint64_t id = sched_cluster_replica_of(c, s, member);
        struct group *g = &w->groups[s];
        n->lacks_s[s] -= n->lacks_s[s] > 0 && g->leader != 0 && in_group(g, n->has[s]) != NULL;
        if (id == n->has[s])
            continue;
        check(w, n->has[s] == 0 || in_group(g, n->has[s]) == NULL || c->places[s].life == WIRE_SHARD_RETIRED,
              "%s deletes its replica of shard %u, which the group counts on", n->name, s);
        check(w, id == 0 || id != n->had[s], "%s has forgotten its votes in shard %u, but keeps its id", n->name, s);
        n->had[s] = n->has[s] != 0 ? n->has[s] : n->had[s];
        n->has[s] = id;
        n->lacks_s[s] = COPY_S;
        w->moves += id != 0;
        for (size_t i = 0; s > 0 && s < c->n_places && i < c->places[s].n_founders; i++) {
            n->lacks_s[s] = c->places[s].founders[i] == id ? 0 : n->lacks_s[s];
            if (g->copy == NULL)
                g->in.items[g->in.n++] =
                    (struct raft_member){.node = c->places[s].founders[i], .role = RAFT_MEMBER_VOTER};
        }
        g->copy = g->copy == NULL ? sched_cluster_map_ref(w->record) : g->copy;
    }
}

static void elect(struct world *w, uint32_t shard, uint64_t but)
{
    struct group *g = &w->groups[shard];
    size_t first = draw(w, g->in.n);
    for (size_t i = 0; i < g->in.n; i++) {
        const struct raft_member *m = &g->in.items[(first + i) % g->in.n];
        if (m->role == RAFT_MEMBER_VOTER && m->node != but && runs(w, shard, m->node))
            g->leader = m->node;
    }
}

static void look(struct world *w, uint32_t shard)
{
    struct group *g = &w->groups[shard];
    if (!has_majority(w, shard))
        g->leader = 0;
    else if (g->leader == 0 || !runs(w, shard, g->leader))
        elect(w, shard, 0);
    for (size_t i = 0; i < g->in.n; i++) {
        struct raft_member *m = &g->in.items[i];
        m->is_self = m->node == g->leader;
        m->contact_ms = runs(w, shard, m->node) ? 0 : UINT64_MAX;
        m->fetching = node_of(w, m->node)->lacks_s[shard] > 0;
        m->match_index = !m->fetching;
    }
}

static void change(struct world *w, uint32_t shard, struct cluster_step step)
{
    struct group *g = &w->groups[shard];
    const struct raft_members before = g->in;
    struct raft_member *m = in_group(g, step.id);
    if (step.op == RAFT_CHANGE_ADD)
        g->in.items[g->in.n++] = (struct raft_member){.node = step.id, .role = RAFT_MEMBER_LEARNER};
    else if (step.op == RAFT_CHANGE_REMOVE)
        *m = g->in.items[--g->in.n];
    else
        m->role = step.op == RAFT_CHANGE_PROMOTE ? RAFT_MEMBER_VOTER : RAFT_MEMBER_LEARNER;
    if (has_majority(w, shard))
        w->changed = w->second;
    else
        g->in = before; /* as the Raft host refuses it */
}

static void lead(struct world *w, uint32_t shard)
{
    struct group *g = &w->groups[shard];
    const bool unfit[RAFT_MEMBERS_MAX] = {false};
    look(w, shard);
    if (g->leader == 0)
        return;
    if (shard == 0 || draw(w, 3) > 0) {
        sched_cluster_map_unref(g->copy);
        g->copy = sched_cluster_map_ref(w->record);
    }
    struct wire_cluster goal = sched_cluster_goal(&g->copy->c, shard, &w->arena);
    struct cluster_step step = sched_cluster_next_step(&goal, &g->in);
    uint64_t next = sched_cluster_successor(&goal, shard, &g->in, unfit, 1);
    if (step.type == CLUSTER_STEP_CHANGE)
        change(w, shard, step);
    else if (step.type == CLUSTER_STEP_TRANSFER)
        elect(w, shard, g->leader);
    else if (next != 0)
        g->leader = next;
    look(w, shard);
}

/* ---- shard 0's leader ---- */

static struct plan *gather(struct world *w)
{
    struct plan *p = sched_plan_new(&w->record->c, &w->arena);
    p->heal_after_ms = HEAL_S * 1000ULL;
    p->now.ms = (w->second + 1) * 1000;
    p->steady_ms = w->steady ? SHARD_COUNT_STEADY_MS : 0;
    for (size_t i = 0; i < p->c.n; i++) {
        const struct node *n = &w->nodes[p->c.members[i].id];
        p->nodes[i] = (struct plan_node){n->silent_s * 1000ULL, n->full ? 0 : 1000000ULL * MB, n->full};
    }
    for (uint32_t s = 0; s < pr_wire_shards_end(&p->c); s++) {
        const struct group *g = &w->groups[s];
        if (g->leader == 0)
            continue;
        struct wire_shard_report *r = pr_arena_zalloc(&w->arena, sizeof *r);
        *r = (struct wire_shard_report){.shard = s, .revision = g->copy->c.revision, .messages = 1, .bytes = MB};
        for (size_t i = 0; i < g->in.n; i++) {
            const struct raft_member *m = &g->in.items[i];
            if (s != 0 || m->role == RAFT_MEMBER_VOTER)
                r->replicas[r->n++] = (struct wire_replica_report){m->node, m->role == RAFT_MEMBER_VOTER,
                                                                   m->contact_ms == 0, !m->fetching};
        }
        p->reports[s] = r;
    }
    return p;
}

static bool counts_on(void *data, uint64_t member)
{
    struct world *w = data;
    for (uint32_t s = 1; s < w->record->c.n_places; s++)
        if (sched_cluster_replica_of(&w->record->c, s, member) != 0)
            return true;
    return sched_cluster_counts_on(&w->groups[0].in, member);
}

static void check_rate(struct world *w, const struct node *n)
{
    unsigned building = 0;
    for (uint32_t s = 1; s < w->record->c.n_places; s++)
        building += pr_wire_generation_of(n->has[s]) != 0 && n->lacks_s[s] > 0 && w->groups[s].leader != 0;
    check(w, w->flickers || building <= PLAN_INCOMING_MAX, "%s builds %u replicas at a time", n->name, building);
}

static void tick(struct world *w)
{
    struct wire_member members[WIRE_MEMBERS_MAX];
    struct wire_cluster next;
    w->second++;
    for (size_t i = 0; i < w->record->c.n; i++) {
        struct node *n = &w->nodes[w->record->c.members[i].id];
        n->silent_s = n->up ? 0 : n->silent_s + 1;
        if (n->up && draw(w, 4) > 0)
            follow_record(w, w->record->c.members[i].id);
        check_rate(w, n);
    }
    for (uint32_t s = 0; s < pr_wire_shards_end(&w->record->c); s++)
        if (w->groups[s].in.n > 0)
            lead(w, s);
    if (w->groups[0].leader != 0 && sched_cluster_forget(&w->record->c, counts_on, w, members, &next)) {
        commit(w, &next);
    } else if (w->groups[0].leader != 0) {
        struct plan *p = gather(w);
        sched_planner_step(p, 3);
        if (p->changed)
            commit(w, &p->c);
    }
    pr_arena_fini(&w->arena);
}

static void run(struct world *w, unsigned seconds)
{
    while (seconds-- > 0)
        tick(w);
}

static void settle(struct world *w)
{
    uint64_t until = w->second + SETTLE_S;
    w->changed = w->second;
    while (w->second < w->changed + REST_S) {
        check(w, w->second < until, "the cluster does not come to rest");
        tick(w);
    }
    check(w, sched_placement_is_balanced(gather(w)), "shard rebalance would wait without end");
}

/* ---- the operator ---- */

static struct wire_member new_member(struct world *w, uint64_t id)
{
    static const char *const zones[] = {"a", "b", "c"};
    struct node *n = &w->nodes[id];
    (void)snprintf(n->name, sizeof n->name, "q%u", (unsigned)id);
    n->up = true;
    return (struct wire_member){.id = id,
                                .name = pr_slice_str(n->name),
                                .voter = id <= 5,
                                .incarnation = id,
                                .zone = pr_slice_str(w->zoneless ? "" : zones[id % 3])};
}

static void edit(struct world *w, const struct cluster_edit *e)
{
    struct wire_cluster next;
    const char *refusal = NULL;
    for (unsigned tries = 0;
         sched_cluster_edit_apply(&w->record->c, e, &w->groups[0].in, &w->arena, &next, &refusal) != 0; tries++) {
        check(w, tries < 60, "refused: %s", refusal);
        tick(w);
    }
    commit(w, &next);
}

static void grow(struct world *w, size_t to)
{
    while (w->record->c.n < to) {
        const struct wire_member m = new_member(w, w->record->c.next_id);
        edit(w, &(struct cluster_edit){.op = CLUSTER_ADD, .name = m.name, .vote = true, .joining = m});
        run(w, draw(w, 2));
    }
}

/* As a StatefulSet does: the last ones, all at once. */
static void shrink(struct world *w, size_t to)
{
    for (size_t i = w->record->c.n; i-- > to;) {
        const struct wire_member *m = &w->record->c.members[i];
        check(w, sched_placement_lacks_room(gather(w), m->id) == NULL, "no room");
        edit(w, &(struct cluster_edit){.op = CLUSTER_REMOVE, .name = pr_slice_str(w->nodes[m->id].name)});
    }
    settle(w);
    check(w, w->record->c.n == to, "%zu members are left, not %zu", w->record->c.n, to);
}

static struct world *found(uint64_t seed, size_t nodes, uint32_t homes)
{
    struct world *w = pr_new(struct world);
    struct wire_member members[WIRE_MEMBERS_MAX];
    struct wire_cluster c = {.cluster_id = 1,
                             .revision = 1,
                             .next_id = nodes + 1,
                             .n_homes = homes,
                             .feature_level = WIRE_FEATURE_LEVEL,
                             .members = members,
                             .n = nodes};
    w->seed = seed;
    w->zoneless = homes == NO_ZONES;
    pr_rng_init(&w->rng, seed);
    for (size_t i = 0; i < nodes; i++)
        members[i] = new_member(w, i + 1);
    sched_planner_found(&c, 3, &w->arena);
    commit(w, &c);
    for (uint32_t s = 0; s < (c.n_places == 0 ? homes : 1); s++) {
        struct group *g = &w->groups[s];
        g->copy = sched_cluster_map_ref(w->record);
        for (size_t i = 0; i < nodes; i++) {
            w->nodes[i + 1].has[s] = i + 1;
            if (c.members[i].founder)
                g->in.items[g->in.n++] = (struct raft_member){.node = i + 1, .role = RAFT_MEMBER_VOTER};
        }
    }
    return w;
}

static void end(struct world *w)
{
    for (uint32_t s = 0; s < WIRE_SHARDS_MAX; s++)
        sched_cluster_map_unref(w->groups[s].copy);
    sched_cluster_map_unref(w->record);
    pr_arena_fini(&w->arena);
    pr_free(w);
}

/* ---- what must hold at rest ---- */

static void set_zone(struct world *w, uint64_t zone, bool up)
{
    for (size_t i = 0; i < w->record->c.n; i++)
        if (w->record->c.members[i].id % 3 == zone)
            w->nodes[w->record->c.members[i].id].up = up;
}

static void check_zones(struct world *w)
{
    for (uint64_t zone = 0; zone < 3; zone++) {
        set_zone(w, zone, false);
        for (uint32_t s = 0; s < pr_wire_shards_end(&w->record->c); s++)
            check(w, has_majority(w, s), "shard %u stops with zone %u", s, (unsigned)zone);
        set_zone(w, zone, true);
    }
}

static void check_copies(struct world *w)
{
    for (uint32_t s = 0; s < pr_wire_shards_end(&w->record->c); s++) {
        const struct raft_members *in = &w->groups[s].in;
        size_t live = 0;
        for (size_t i = 0; i < in->n; i++)
            live += in->items[i].role == RAFT_MEMBER_VOTER && runs(w, s, in->items[i].node);
        bool home = s < w->record->c.n_homes;
        check(w, home ? live >= 3 : live == 3 && in->n == 3, "shard %u has %zu live voters of %zu members", s, live,
              in->n);
    }
}

/* Returns the busiest node's replicas or leaders of open shards, in hundredths of the mean. */
static unsigned busiest(struct world *w, bool leaders)
{
    const struct wire_cluster *c = &w->record->c;
    unsigned count[IDS] = {0}, most = 0, sum = 0;
    for (uint32_t s = 1; s < c->n_places; s++)
        for (size_t i = 0; c->places[s].life == WIRE_SHARD_OPEN && i < w->groups[s].in.n; i++) {
            uint64_t id = w->groups[s].in.items[i].node;
            if (leaders && id != w->groups[s].leader)
                continue;
            sum++;
            count[pr_wire_member_of(id)]++;
            most = PR_MAX(most, count[pr_wire_member_of(id)]);
        }
    return (unsigned)((size_t)most * 100 * c->n / PR_MAX(sum, 1U));
}

/* The share of all pairs of nodes whose loss stops a shard, in hundredths. */
static unsigned fatal_pairs(struct world *w)
{
    const struct wire_cluster *c = &w->record->c;
    size_t fatal = 0;
    for (size_t a = 0; a < c->n; a++)
        for (size_t b = 0; b < a; b++) {
            bool stops = false;
            w->nodes[c->members[a].id].up = w->nodes[c->members[b].id].up = false;
            for (uint32_t s = 0; s < c->n_places && !stops; s++)
                stops = !has_majority(w, s);
            w->nodes[c->members[a].id].up = w->nodes[c->members[b].id].up = true;
            fatal += stops;
        }
    return (unsigned)(fatal * 200 / PR_MAX(c->n * (c->n - 1), (size_t)1));
}

static void check_rest(struct world *w, const char *when, bool tell)
{
    settle(w);
    check_copies(w);
    check_zones(w);
    unsigned replicas = busiest(w, false), leaders = busiest(w, true);
    if (tell)
        printf("%s: %zu nodes, %zu shards; the busiest has %u %% of the mean in replicas, %u %% in leaders; %u %% of "
               "pairs stop a shard\n",
               when, w->record->c.n, w->record->c.n_places, replicas, leaders, fatal_pairs(w));
    check(w, replicas <= 130 && leaders <= 130, "%s: the busiest has %u %% of the mean in replicas, %u %% in leaders",
          when, replicas, leaders);
}

/* ---- histories ---- */

static uint64_t some_member(struct world *w) { return w->record->c.members[draw(w, w->record->c.n)].id; }

static unsigned replicas_on(const struct world *w, uint64_t member)
{
    unsigned n = 0;
    for (uint32_t s = 1; s < w->record->c.n_places; s++)
        n += sched_cluster_replica_of(&w->record->c, s, member) != 0;
    return n;
}

static void lose_one(struct world *w)
{
    uint64_t lost = some_member(w);
    unsigned had = replicas_on(w, lost), moves = w->moves;
    w->nodes[lost].up = false;
    run(w, HEAL_S - 1);
    check(w, w->moves == moves, "replicas move because of a short silence");
    run(w, 2);
    settle(w);
    check(w, had > 0 && replicas_on(w, lost) == 0, "a lost node keeps %u of %u replicas", replicas_on(w, lost), had);
    check_copies(w);
    w->nodes[lost].up = true;
}

/* One zone and one more node, which has no vote in shard 0. */
static void lose_many(struct world *w)
{
    unsigned moves = w->moves;
    size_t other = 0;
    while (w->record->c.members[other].id % 3 == 1 || w->record->c.members[other].voter)
        other++;
    uint64_t id = w->record->c.members[other].id;
    set_zone(w, 1, false);
    w->nodes[id].up = false;
    run(w, 3 * HEAL_S);
    check(w, w->groups[0].leader != 0 && w->moves == moves, "replicas move while many nodes are silent");
    set_zone(w, 1, true);
    w->nodes[id].up = true;
}

static void fill_one(struct world *w)
{
    uint64_t full = some_member(w);
    w->nodes[full].full = true;
    settle(w);
    check(w, replicas_on(w, full) == 0, "a full node keeps %u replicas", replicas_on(w, full));
    w->nodes[full].full = false;
}

/* One node at a time is down, for a short or a long time, while the replicas move. */
static void flicker(struct world *w)
{
    for (unsigned i = 0; i < 4; i++) {
        uint64_t id = some_member(w);
        w->nodes[id].up = false;
        run(w, draw(w, 2ULL * HEAL_S));
        w->nodes[id].up = true;
        run(w, draw(w, 5));
    }
}

static void small_history(uint64_t seed)
{
    struct world *w = found(seed, 3, 1 + (uint32_t)(seed % 12));
    grow(w, 9 + 3 * (size_t)draw(w, 3));
    w->flickers = true;
    flicker(w);
    check_rest(w, "grown", false);
    w->flickers = false;
    lose_one(w);
    check_rest(w, "after a loss", false);
    lose_many(w);
    fill_one(w);
    check_rest(w, "after a full disk", false);
    shrink(w, 3);
    check_copies(w);
    check(w, sched_placement_lacks_room(gather(w), 1) != NULL, "fewer nodes than copies are allowed");
    end(w);
    w = found(seed, 5, 3); /* too few remain for five votes */
    run(w, 10);
    lose_one(w);
    end(w);
}

/* Nine nodes that came one by one. The best is three groups of three, in which 9 of the 36 pairs share shards. */
static void nine_regroup(uint64_t seed)
{
    struct world *w = found(seed, 3, seed % 2 == 0 ? NO_ZONES : 4);
    for (size_t n = 4; n <= 9; n++) {
        grow(w, n);
        settle(w);
    }
    w->steady = true;
    settle(w);
    check_copies(w);
    check(w, fatal_pairs(w) <= 12 * 100 / 36, "%u %% of the pairs of nine nodes stop a shard", fatal_pairs(w));
    check(w, busiest(w, false) <= 130 && busiest(w, true) <= 130, "the shares are no longer equal");
    if (!w->zoneless)
        check_zones(w);
    end(w);
}

static void large_history(uint64_t seed)
{
    struct world *w = found(seed, 100, 12);
    for (size_t i = 0; i < w->record->c.n; i++) /* each node opens the replicas that it was founded with */
        follow_record(w, w->record->c.members[i].id);
    unsigned moves = w->moves;
    check_rest(w, "founded", true);
    check(w, w->moves == moves, "a new cluster moves %u replicas", w->moves - moves);
    check(w, fatal_pairs(w) <= 6, "nodes have too many partners");
    lose_one(w);
    check_rest(w, "after a loss", true);
    end(w);
    w = found(seed, 3, 12);
    grow(w, 100);
    check_rest(w, "grown", true);
    end(w);
}

int main(int argc, char **argv)
{
    uint64_t from = 1, seeds = 20;
    for (int i = 1; i < argc; i += 2) {
        *(strcmp(argv[i], "--seeds") == 0 ? &seeds : &from) = seeds_number(argv[i + 1]);
        if (strcmp(argv[i], "--seed") == 0)
            seeds = 1;
    }
    for (uint64_t seed = from; seed < from + seeds; seed++) {
        small_history(seed);
        nine_regroup(seed);
    }
    nine_regroup(1673805114); /* no exchange between two shards helps there */
    large_history(from + seeds - 1);
    return 0;
}
