#include "scheduler/erasure/progress.h"

#include "common/base/shares/fair.h"
#include "common/net/problems.h"
#include "common/sys/clock.h"
#include "scheduler/erasure/memory.h"
#include "scheduler/erasure/orders.h"
#include "scheduler/shard/tenure.h"
#include "scheduler/shard/writes.h"

enum { FINISHED_MAX = 10000, FINISHED_DAYS = 30, EXPIRE_MS = 10000, WRITES_MAX = 256 /* in one turn */ };
enum { ERASING_HOURS = 3, UNFINISHED_HOURS = 18, HOUR_MS = 3600 * 1000, PROBLEM_MS = 2 * 60 * 1000 };

struct turn {
    const struct eraser_node *node;
    const struct cluster_map *map;
    struct stage *zero;
    struct pr_arena arena;
    unsigned writes;
    uint64_t now_ms;
    uint64_t clean[WIRE_SHARDS_MAX]; /* this node's files have nothing that was erased up to this index */
    struct match match;
    uint64_t hash;
    struct pr_fair finished;
    unsigned overdue;
};

struct erasure_left sched_erasure_left(const struct wire_erasure *e, const struct replicas *shards,
                                       const struct cluster_map *map)
{
    struct erasure_left left = {.nodes = map == NULL && e->members.n == 0};
    for (uint32_t i = 0; e->erased_ms == 0 && i < shards->end; i++)
        left.shards += pr_erasure_number(e->marks, i) == 0 &&
                       (map == NULL || i >= map->c.n_places || map->c.places[i].life != WIRE_SHARD_RETIRED);
    for (size_t i = 0; map != NULL && i < map->c.n; i++)
        left.nodes += !map->c.members[i].leaving && !pr_erasure_has_member(e, map->c.members[i].id);
    if (e->purged_ms != 0 || (e->flags & ERASURE_DRY_RUN) != 0)
        left.nodes = 0;
    return left;
}

/* False: that is enough for this turn. */
static bool send_command(struct turn *t, uint32_t shard, struct cmd c)
{
    (void)!sched_write(t->node->events.writes, shard, &c, 0, NULL);
    return ++t->writes < WRITES_MAX;
}

/* True if one of them is purging. */
static bool look_at_replicas(struct turn *t)
{
    struct replicas *shards = t->node->events.shards;
    bool purging = false;
    for (uint32_t i = 0; i < WIRE_SHARDS_MAX; i++) {
        struct sched_shard_view v;
        t->clean[i] = UINT64_MAX;
        if (!sched_replicas_has(shards, i))
            continue;
        sched_shard_view(shards->of[i], &v);
        bool owes = pr_erasure_mark(sched_shard_stage(shards->of[i]), ERASURE_PURGE) > v.raft.purged;
        t->clean[i] = owes ? v.raft.purged : v.raft.applied_index;
        purging = purging || owes;
        if (v.raft.purge_needs_entries)
            (void)send_command(t, i, pr_row_command(&(struct pr_row){ROW_NOTHING, .gone = true}, &t->arena));
    }
    return purging;
}

/* The memory is cleared when an order comes, and again when the last mail to the person has ended. */
static bool gather(void *data, const struct pr_row *row)
{
    struct turn *t = data;
    const struct wire_erasure *e = &row->erasure;
    if (row->malformed || (e->flags & ERASURE_DRY_RUN) != 0 || pr_erasure_has_member(e, t->node->member))
        return true;
    struct order *o =
        sched_match_add(&t->match, row, sched_tenure_start_ms(t->node->events.shards, row->erasure.tenant));
    int64_t ahead_ms = sched_shard_ahead_ms(t->node->events.shards->of[0]); /* the history has this node's wall times */
    o->until_ms += ahead_ms > 0 ? (uint64_t)ahead_ms : 0;
    if ((e->flags & ERASURE_OF_TENANT) == 0)
        o->until_ms = PR_MAX(o->until_ms, e->erased_ms);
    o->purged_here = e->erased_ms != 0;
    for (size_t i = 0; i < e->marks.n && i < WIRE_SHARDS_MAX; i++)
        o->purged_here = o->purged_here && t->clean[i] >= e->marks.of[i];
    t->hash += pr_hash(row->name, e->erased_ms);
    return true;
}

static void do_own_part(struct progress *p, struct turn *t)
{
    const struct wire_erasure news = {.members = {1, &t->node->member}};
    struct pr_row key = {.kind = ROW_HASH_KEY};
    if (pr_rows_each(t->zero, ROW_ERASURE, "", gather, t) != 0 || t->match.orders == NULL ||
        (pr_row_read(t->zero, &key, &t->match.arena) != 0 && sched_match_has_people(&t->match)))
        return;
    t->match.key = key.bytes;
    if (t->hash != p->cleared) {
        REPLICAS_EACH (i, t->node->events.shards)
            sched_erase_history(&t->match, sched_shard_history(t->node->events.shards->of[i]));
        t->node->mask_audit(t->node->events.data, &t->match);
    }
    p->cleared = t->hash;
    for (const struct order *o = t->match.orders; o != NULL; o = o->next)
        if (o->purged_here && !send_command(t, 0, sched_erasure_progress(o->name, &news, &t->arena)))
            break;
}

/* ---- the leader of shard 0 ---- */

static bool finish(void *data, const struct pr_row *row)
{
    struct turn *t = data;
    uint64_t hours = row->erasure.erased_ms == 0 ? ERASING_HOURS : UNFINISHED_HOURS;
    t->overdue += row->erasure.ordered_ms + hours * HOUR_MS < t->now_ms;
    if (row->erasure.erased_ms == 0 || sched_erasure_left(&row->erasure, t->node->events.shards, t->map).nodes > 0)
        return true;
    return send_command(t, 0,
                        sched_erasure_progress(row->name, &(struct wire_erasure){.purged_ms = t->now_ms}, &t->arena));
}

static struct pr_slice owner_of(const struct wire_erasure *e)
{
    return (e->flags & ERASURE_BY_TENANT) != 0 ? e->tenant : PR_SLICE_LIT("*");
}

static bool count_finished(void *data, const struct pr_row *row)
{
    pr_fair_take(&((struct turn *)data)->finished, owner_of(&row->erasure), 1);
    return true;
}

static bool expire(void *data, const struct pr_row *row)
{
    struct turn *t = data;
    if (row->erasure.purged_ms + FINISHED_DAYS * UINT64_C(86400000) > t->now_ms &&
        pr_fair_admits(&t->finished, owner_of(&row->erasure), 0, FINISHED_MAX))
        return true;
    pr_fair_return(&t->finished, owner_of(&row->erasure), 1);
    return send_command(t, 0, pr_row_command(&(struct pr_row){ROW_ERASED, row->name, .gone = true}, &t->arena));
}

static void lead(struct progress *p, struct turn *t)
{
    pr_mono now = pr_clock_now().mono;
    (void)!pr_rows_each(t->zero, ROW_ERASURE, "", finish, t);
    if (t->overdue > 0)
        pr_problem(t->node->events.log, PR_PROBLEM_ERASURE_OVERDUE, PR_SLICE_LIT("erasures"), PROBLEM_MS,
                   "Overdue erasures: %u. Their data may still be stored; see `postrider erasure list`.", t->overdue);
    if (now.ms < p->expire_at.ms)
        return;
    pr_fair_init(&t->finished, 0);
    if (pr_rows_each(t->zero, ROW_ERASED, "", count_finished, t) == 0)
        (void)!pr_rows_each(t->zero, ROW_ERASED, "", expire, t);
    pr_fair_fini(&t->finished);
    p->expire_at = pr_mono_add(now, t->writes < WRITES_MAX ? EXPIRE_MS : 0);
}

bool sched_progress_turn(struct progress *p, const struct eraser_node *n, const struct cluster_map *map)
{
    struct turn t = {
        .node = n, .map = map, .zero = sched_shard_stage(n->events.shards->of[0]), .now_ms = pr_clock_now().wall.ms};
    bool purging = look_at_replicas(&t);
    do_own_part(p, &t);
    if (sched_replicas_leads(n->events.shards, 0))
        lead(p, &t);
    sched_match_fini(&t.match);
    pr_arena_fini(&t.arena);
    return purging || t.hash != 0 || t.writes > 0;
}
