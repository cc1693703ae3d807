#include "scheduler/erasure/eraser.h"

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/sys/clock.h"
#include "scheduler/erasure/pass.h"
#include "scheduler/erasure/progress.h"
#include "scheduler/events/follower.h"
#include "scheduler/events/retention.h"
#include "scheduler/shard/reports/shard_list.h"
#include "scheduler/shard/tenure.h"

/* Steps take a quarter of the thread's time. After a pass its shard rests, so that orders gather for the next one. */
enum { PAUSE_FACTOR = 3, REST_FACTOR = 20, REST_MAX_MS = 10 * 60 * 1000 };
enum { LOOK_MS = 200, IDLE_MS = 1000, WAIT_MS = 500, RETRY_MS = 5000 };
enum { LAST = WIRE_SHARDS_MAX }; /* the slot of the last pass */

struct slot {
    struct pass *pass;
    pr_mono due;
    bool was_dry; /* dry runs and the others take turns */
};

struct eraser {
    struct eraser_node node;
    struct follower follower;
    struct progress progress;
    pr_mono look_at;
    uint64_t zero_index; /* until it is applied here, finished work looks open */
    struct slot slots[LAST + 1];
};

/* ---- choosing the orders of a pass ---- */

struct choice {
    struct pass *pass;
    const struct cluster_map *map;
    uint64_t unread_ms;
};

/* Shard 0's time of the first event that a consumer, the statistics or the suppression list still need. */
static uint64_t unread_ms(const struct eraser *x, uint32_t shard)
{
    struct shard_log log = sched_shard_log(x->node.events.shards, shard);
    struct event_mark at;
    if (pr_events_mark(log.stage, EVENT_BY_NUMBER, sched_events_unread(&x->node.events, x->follower.config, shard),
                       &at) != 0)
        return 0;
    int64_t behind_ms = log.ahead_ms - sched_shard_ahead_ms(x->node.events.shards->of[0]);
    return at.time_ms == 0 ? UINT64_MAX : at.time_ms + (uint64_t)behind_ms;
}

static bool is_due(const struct choice *c, const struct wire_erasure *e)
{
    const struct pass *p = c->pass;
    if (e->erased_ms != 0 || ((e->flags & ERASURE_DRY_RUN) != 0) != p->dry_run)
        return false;
    if (p->is_last)
        return sched_erasure_left(e, p->node->shards, c->map).shards == 0;
    return pr_erasure_number(e->marks, p->shard) == 0 &&
           ((e->flags & ERASURE_OF_TENANT) == 0 || c->unread_ms > e->until_ms);
}

static bool on_order(void *data, const struct pr_row *copy)
{
    const struct choice *c = data;
    struct pr_arena arena = {0};
    struct pr_row row = {ROW_ERASURE, .name = copy->name};
    if (pr_row_read(sched_shard_stage(c->pass->node->shards->of[0]), &row, &arena) == 0 && is_due(c, &row.erasure))
        (void)sched_match_add(&c->pass->match, &row, sched_tenure_start_ms(c->pass->node->shards, row.erasure.tenant));
    pr_arena_fini(&arena);
    return true;
}

/* NULL: there is nothing to do. */
static struct pass *new_pass(struct eraser *x, const struct cluster_map *map, uint32_t slot, bool dry_run)
{
    struct pass *p = pr_new(struct pass);
    struct pr_row key = {.kind = ROW_HASH_KEY};
    *p = (struct pass){.node = &x->node.events, .shard = slot % LAST, .is_last = slot == LAST, .dry_run = dry_run};
    struct stage *stage = sched_shard_stage(p->node->shards->of[p->shard]);
    if (pr_rows_each(stage, ROW_ERASING, "", on_order, &(struct choice){p, map, unread_ms(x, p->shard)}) != 0 ||
        p->match.orders == NULL ||
        (pr_row_read(stage, &key, &p->match.arena) != 0 && sched_match_has_people(&p->match))) {
        sched_pass_free(p);
        return NULL;
    }
    p->match.key = key.bytes;
    return p;
}

static bool on_any(void *found, const struct pr_row *row)
{
    (void)row;
    *(bool *)found = true;
    return false;
}

static bool has_rows(struct replicas *shards, enum pr_row_kind kind)
{
    bool found = false;
    return pr_rows_each(sched_shard_stage(shards->of[0]), kind, "", on_any, &found) == 0 && found;
}

static void look(struct eraser *x, pr_mono now)
{
    struct replicas *shards = x->node.events.shards;
    struct cluster_map *map = x->node.cluster(x->node.events.data);
    bool busy = sched_progress_turn(&x->progress, &x->node, map);
    bool open = has_rows(shards, ROW_ERASING) && sched_list_facts(shards).applied >= x->zero_index;
    for (uint32_t i = 0; open && i <= LAST; i++) {
        struct slot *s = &x->slots[i];
        for (unsigned k = 0; k < 2 && s->pass == NULL && now.ms >= s->due.ms && sched_replicas_leads(shards, i % LAST);
             k++) {
            s->was_dry = !s->was_dry;
            s->pass = new_pass(x, map, i, s->was_dry);
        }
    }
    sched_cluster_map_unref(map);
    uint64_t rest_ms = pr_mono_since(pr_clock_now().mono, now) * REST_FACTOR;
    x->look_at = pr_mono_add(now, (busy || open ? LOOK_MS : IDLE_MS) + PR_MIN(rest_ms, (uint64_t)FOLLOWER_IDLE_MS));
}

/* ---- the thread ---- */

/* Returns the time that it has searched. */
static uint64_t step(struct eraser *x, struct slot *s)
{
    struct pass *p = s->pass;
    pr_assert(!p->done);
    uint64_t before_us = p->searched_us;
    int rc = sched_replicas_leads(p->node->shards, p->shard) ? sched_pass_step(p, x->follower.config) : PR_ENOTLEADER;
    uint64_t spent_us = p->searched_us - before_us, pause_ms = p->waits ? WAIT_MS : 0;
    if (rc != 0 && rc != PR_ENOTLEADER && rc != PR_ECLOSED)
        pr_warn(p->node->log, "erasure_interrupted", PR_U("shard", p->shard), PR_S("error", pr_strerror(rc)),
                PR_S("hint", "it starts again by itself"));
    if (p->done)
        x->zero_index = PR_MAX(x->zero_index, p->zero_index);
    if (rc != 0 || p->done) {
        pause_ms = (rc != 0 ? RETRY_MS : 0) + PR_MIN(p->searched_us / 1000 * REST_FACTOR, (uint64_t)REST_MAX_MS);
        sched_pass_free(p);
        s->pass = NULL;
    }
    s->due = pr_mono_add(pr_clock_now().mono, pause_ms);
    return spent_us;
}

static uint64_t work(void *data)
{
    struct eraser *x = data;
    pr_mono now = pr_clock_now().mono;
    uint64_t spent_us = 0;
    bool more = false;
    if (!sched_replicas_has(x->node.events.shards, 0))
        return IDLE_MS;
    if (now.ms >= x->look_at.ms)
        look(x, now);
    for (struct slot *s = x->slots; s <= x->slots + LAST && !x->follower.stopping; s++) {
        if (s->pass == NULL || now.ms < s->due.ms)
            continue;
        spent_us += step(x, s);
        more = true;
    }
    return more ? PR_MIN(spent_us * PAUSE_FACTOR / 1000 + 1, (uint64_t)RETRY_MS) : LOOK_MS;
}

static bool is_needed(struct replicas *shards)
{
    return shards->homes > 0 && sched_replicas_has(shards, 0) &&
           (has_rows(shards, ROW_ERASURE) || has_rows(shards, ROW_ERASED) ||
            pr_erasure_mark(sched_shard_stage(shards->of[0]), ERASURE_PURGE) > 0);
}

void sched_eraser_tend(struct eraser **x, const struct eraser_node *node, struct pr_config *config)
{
    static const struct follower_ops ops = {.thread_name = "eraser", .read = work};
    if (*x != NULL && (*x)->node.member != node->member) { /* a single machine has become a cluster */
        sched_eraser_stop(*x);
        *x = NULL;
    }
    if (*x == NULL && is_needed(node->events.shards)) {
        *x = pr_new(struct eraser);
        (*x)->node = *node;
        sched_follower_init(&(*x)->follower, &ops, *x, node->events.shards);
    }
    if (*x != NULL)
        (void)sched_follower_tend(&(*x)->follower, config, true);
}

void sched_eraser_stop(struct eraser *x)
{
    if (x == NULL)
        return;
    sched_follower_fini(&x->follower);
    for (uint32_t i = 0; i <= LAST; i++)
        sched_pass_free(x->slots[i].pass);
    pr_free(x);
}
