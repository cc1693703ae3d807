#include "scheduler/removal/remover.h"

#include <inttypes.h>

#include "common/base/alloc.h"
#include "common/conf/tenant_terms.h"
#include "common/net/problems.h"
#include "scheduler/events/follower.h"
#include "scheduler/removal/steps.h"
#include "scheduler/shard/customers_node.h"

enum { BUSY_PAUSE_MS = 2, PAUSE_MS = 100, SLOW_AFTER_MS = 30000, OF_CLUSTER = WIRE_SHARDS_MAX };
enum { OVERDUE_MS = 3 * 3600 * 1000, PROBLEM_MS = 30000 };

struct remover {
    struct event_node node;
    struct cluster_map *(*cluster)(void *data);
    struct follower follower;
    struct pr_map progress; /* of the thread */
};

struct turn {
    struct remover *remover;
    struct removal base;
    struct pr_map earlier; /* progress that this turn has not needed yet */
    uint64_t pause_ms;
};

static struct removal_progress *progress_of(struct turn *t, struct removal *r, uint32_t shard)
{
    struct pr_slice key =
        pr_arena_format(&r->arena, "%.*s/%u/%" PRIu64, PR_SLICE_ARG(r->tenant), shard, r->tombstone.step_ms);
    struct removal_progress *p = pr_map_del_str(&t->earlier, key);
    if (p == NULL)
        p = pr_new(struct removal_progress);
    (void)pr_map_put_str(&t->remover->progress, key, p);
    return p;
}

static void report_if_overdue(struct removal *r)
{
    const struct wire_tombstone *t = &r->tombstone;
    uint64_t due_ms = t->step_ms + OVERDUE_MS;
    if (t->step == REMOVAL_MAIL && t->mail == REMOVAL_DELIVER)
        due_ms += r->config->queue.lifetime_ms;
    else if (t->step == REMOVAL_BOUNCES && t->mail != REMOVAL_DELETE)
        due_ms += r->config->queue.bounce_lifetime_ms;
    if (sched_shard_stored_now_ms(r->zero) > due_ms)
        pr_problem(r->node->log, PR_PROBLEM_ERASURE_OVERDUE,
                   pr_arena_format(&r->arena, "tenant %.*s", PR_SLICE_ARG(r->tenant)), PROBLEM_MS,
                   "The removal of the deleted tenant %.*s is stuck at the step `%s`, so its data is still stored; see "
                   "`postrider tenant list --state deleted`.",
                   PR_SLICE_ARG(r->tenant), pr_removal_step_names[t->step]);
}

static int run_steps(struct turn *t, struct removal *r)
{
    struct replicas *shards = r->node->shards;
    bool leads = sched_shard_leads(r->zero);
    if (r->tombstone.step < REMOVAL_EVENTS && pr_config_tenant_entry(r->config, r->tenant) != NULL) /* it has moved */
        return leads ? removal_put(r, r->zero, (struct pr_row){ROW_TOMBSTONE, r->tenant, .gone = true}) : 0;
    for (uint32_t i = 0; i < shards->end && r->tombstone.step <= REMOVAL_EVENTS; i++) {
        struct removal_progress *p = sched_replicas_leads(shards, i) ? progress_of(t, r, i) : NULL;
        if (p != NULL && !p->done && !t->remover->follower.stopping)
            p->done = sched_removal_shard_step(r, i, p) == 0;
    }
    int rc = leads ? sched_removal_cluster_step(r, progress_of(t, r, OF_CLUSTER)) : 0;
    if (rc != 0)
        report_if_overdue(r);
    return rc;
}

/* The row was read a while ago. */
static bool on_tombstone(void *data, const struct pr_row *row)
{
    struct turn *t = data;
    struct removal r = t->base;
    r.tenant = row->name;
    if (t->remover->follower.stopping || !sched_customers_are_fresh(r.node->customers))
        return false;
    if (pr_tombstone_read(sched_shard_stage(r.zero), ROW_TOMBSTONE, r.tenant, &r.tombstone))
        (void)run_steps(t, &r);
    if (r.more)
        t->pause_ms = BUSY_PAUSE_MS;
    else if (sched_shard_stored_now_ms(r.zero) < r.tombstone.step_ms + SLOW_AFTER_MS)
        t->pause_ms = PR_MIN(t->pause_ms, (uint64_t)PAUSE_MS);
    pr_arena_fini(&r.arena);
    return true;
}

static bool lacks_former_names(const struct event_node *n)
{
    return sched_replicas_leads(n->shards, 0) && sched_customers_facts(n->customers).totals.revision > 0 &&
           pr_row_number(sched_shard_stage(n->shards->of[0]), ROW_FORMER_ALL) == 0;
}

static uint64_t work(void *data)
{
    struct remover *x = data;
    if (!sched_replicas_has(x->node.shards, 0))
        return FOLLOWER_IDLE_MS;
    struct cluster_map *map = x->cluster(x->node.data);
    struct turn t = {
        x, {&x->node, x->follower.config, map, .zero = x->node.shards->of[0]}, x->progress, FOLLOWER_IDLE_MS};
    pr_map_init(&x->progress, 0);
    (void)!pr_rows_each(sched_shard_stage(t.base.zero), ROW_TOMBSTONE, "", on_tombstone, &t);
    if (lacks_former_names(&x->node))
        (void)!sched_removal_note_former_names(&t.base);
    pr_arena_fini(&t.base.arena);
    pr_map_fini_all(&t.earlier);
    sched_cluster_map_unref(map);
    return t.pause_ms;
}

static bool note_any(void *data, const struct pr_row *row)
{
    (void)row;
    *(bool *)data = true;
    return false;
}

void sched_remover_tend(struct remover **x, struct event_node node, struct cluster_map *(*cluster)(void *data),
                        struct pr_config *config)
{
    static const struct follower_ops ops = {.thread_name = "removal", .read = work};
    if (node.shards->homes == 0 || !sched_replicas_has(node.shards, 0))
        return;
    if (*x == NULL) {
        *x = pr_new(struct remover);
        (*x)->node = node;
        (*x)->cluster = cluster;
        sched_follower_init(&(*x)->follower, &ops, *x, node.shards);
    }
    bool wanted = lacks_former_names(&node);
    (void)!pr_rows_each(sched_shard_stage(node.shards->of[0]), ROW_TOMBSTONE, "", note_any, &wanted);
    if (sched_follower_tend(&(*x)->follower, config, wanted) && wanted)
        sched_follower_wake(&(*x)->follower);
}

void sched_remover_stop(struct remover *x)
{
    if (x == NULL)
        return;
    sched_follower_fini(&x->follower);
    pr_map_fini_all(&x->progress);
    pr_free(x);
}
