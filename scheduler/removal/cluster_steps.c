#include "common/base/assert.h"
#include "common/sys/clock.h"
#include "scheduler/erasure/orders.h"
#include "scheduler/removal/steps.h"
#include "scheduler/shard/customers.h"
#include "scheduler/storage/queue/suppress_index.h"

enum { OBJECTS_PAGE = 200, HISTORY_MS = 4000 /* nodes clear it as soon as they see the order */ };

/* ---- rows ---- */

struct sweep {
    struct removal *r;
    int rc;
};

static bool delete_row(void *data, const struct pr_row *row)
{
    struct sweep *s = data;
    bool by_campaign = row->kind == ROW_GUARD || row->kind == ROW_HOURS;
    if (s->rc == 0 && (!by_campaign || pr_slice_eq(pr_mail_tenant_of(row->name), s->r->tenant)))
        s->rc = removal_put(s->r, s->r->zero, (struct pr_row){row->kind, row->name, .gone = true});
    return s->rc == 0;
}

static int delete_rows(struct removal *r, enum pr_row_kind kind, const char *after_name)
{
    struct sweep s = {r, 0};
    const char *under = pr_arena_printf(&r->arena, "%.*s%s", PR_SLICE_ARG(r->tenant), after_name);
    PR_TRY(pr_rows_each(sched_shard_stage(r->zero), kind, under, delete_row, &s));
    return s.rc;
}

static bool end_suspension(void *data, const struct suspension *x)
{
    const struct sweep *s = data;
    const struct pr_row row = sched_suspension_row(x, true, &s->r->arena);
    return !pr_slice_eq(pr_mail_tenant_of(sched_suspension_subject(x->name)), s->r->tenant) || delete_row(data, &row);
}

static int end_suspensions(struct removal *r)
{
    struct sweep s = {r, 0};
    struct pr_slice guards = sched_suspension_guard_name(r->tenant, &r->arena);
    const struct suspension all[] = {{.scope = SUSPENSION_TENANT, .name = r->tenant},
                                     {.scope = SUSPENSION_TENANT, .name = guards},
                                     {.scope = SUSPENSION_CAMPAIGN, .name = r->tenant},
                                     {.scope = SUSPENSION_CAMPAIGN, .name = guards}};
    for (size_t i = 0; i < PR_ARRAY_LEN(all); i++)
        PR_TRY(sched_suspension_each_like(sched_shard_stage(r->zero), &all[i], end_suspension, &s));
    return s.rc;
}

/* ---- data ---- */

static int delete_objects(struct removal *r, enum cust_kind kind)
{
    struct cust_page page;
    struct cust_outcome outcome;
    PR_TRY(sched_customers_list(r->node->customers, &(struct cust_query){kind, r->tenant, .limit = OBJECTS_PAGE},
                                &r->arena, &page));
    if (page.n == 0)
        return 0;
    struct cust_change *changes = pr_arena_alloc(&r->arena, page.n * sizeof *changes);
    for (size_t i = 0; i < page.n; i++)
        changes[i] = (struct cust_change){CUST_DELETE, page.items[i].revision, .object = page.items[i]};
    PR_TRY(sched_customers_commit(r->node->customers, changes, page.n, REMOVAL_COMMIT_MS, &outcome));
    r->more = true;
    return PR_EAGAIN;
}

static int commit_stats(void *data, const struct cmd *c) { return sched_events_write(data, c, REMOVAL_COMMIT_MS); }

static int remove_statistics(struct removal *r, struct stats_removal *progress)
{
    uint64_t now_ms = pr_clock_now().wall.ms, stored_ms = sched_shard_stored_now_ms(r->zero);
    const struct stats_merger m = {.zero = sched_shard_stage(r->zero),
                                   .size_bytes = r->config->statistics.size_bytes,
                                   .now_s = now_ms / 1000,
                                   .safe_now_s = PR_MIN(now_ms, stored_ms) / 1000,
                                   .random = pr_random_seed(),
                                   .commit = commit_stats,
                                   .data = r->zero};
    int rc = sched_stats_remove_step(&m, r->tenant, progress);
    r->more = r->more || rc == 0;
    return rc == PR_ENOTFOUND ? 0 : PR_EAGAIN;
}

static int remove_data(struct removal *r, struct removal_progress *p)
{
    pr_assert(r->tombstone.step > REMOVAL_EVENTS); /* mail and bounces need the keys, and events the webhooks */
    for (enum cust_kind kind = CUST_DOMAIN; kind < CUST_KIND_NR; kind++)
        PR_TRY(delete_objects(r, kind));
    PR_TRY(remove_statistics(r, &p->stats));
    PR_TRY(end_suspensions(r));
    PR_TRY(delete_rows(r, ROW_GUARD, ""));
    PR_TRY(delete_rows(r, ROW_HOURS, ""));
    return sched_erase_tenant(r->node, r->tenant, r->tombstone.step_ms, REMOVAL_COMMIT_MS);
}

/* ---- the tombstone ---- */

static int await_shards(struct removal *r)
{
    for (uint32_t i = 0; i < r->node->shards->end; i++) {
        struct pr_row done = removal_done_row(r, i);
        if (r->map != NULL && i < r->map->c.n_places && r->map->c.places[i].life == WIRE_SHARD_RETIRED)
            continue;
        if (pr_row_read(sched_shard_stage(r->zero), &done, &r->arena) != 0 || done.mark.value != r->tombstone.step_ms)
            return PR_EAGAIN;
    }
    return 0;
}

static int advance(struct removal *r)
{
    struct wire_tombstone t = r->tombstone;
    uint64_t now_ms = sched_shard_stored_now_ms(r->zero);
    t.step++;
    t.step_ms = PR_MAX(t.step_ms + 1, now_ms);
    if (t.step == REMOVAL_EVENTS)
        PR_TRY(removal_put(r, r->zero, (struct pr_row){ROW_FORMER, r->tenant, .tombstone = t}));
    PR_TRY(removal_put(r, r->zero, (struct pr_row){ROW_TOMBSTONE, r->tenant, .tombstone = t}));
    r->more = true;
    return 0;
}

/* Erasing reads the whole event log. The next holder of the name cannot see those events, but suppressions would apply.
 */
static bool awaits_erasure(const struct removal *r)
{
    struct stage *zero = sched_shard_stage(r->zero);
    uint64_t bytes = 0;
    return sched_erases_tenant(r->node, r->tenant) &&
           (sched_shard_stored_now_ms(r->zero) < r->tombstone.step_ms + HISTORY_MS ||
            pr_row_number(zero, ROW_INDEXED) == 0 || pr_suppress_space(zero, r->tenant, &bytes) != 0 || bytes > 0);
}

static int finish(struct removal *r)
{
    uint64_t step_wall_ms = r->tombstone.step_ms + (uint64_t)sched_shard_ahead_ms(r->zero);
    if (awaits_erasure(r) || sched_stats_shows_waiting(sched_shard_stage(r->zero), r->tenant, step_wall_ms / 1000,
                                                       pr_clock_now().wall.ms / 1000))
        return PR_EAGAIN;
    pr_assert(r->tombstone.step == REMOVAL_RECORDS);
    PR_TRY(delete_rows(r, ROW_STEP_DONE, "/"));
    PR_TRY(removal_put(r, r->zero, (struct pr_row){ROW_TOMBSTONE, r->tenant, .gone = true}));
    pr_info(r->node->log, "tenant_removed", PR_SL("tenant", r->tenant));
    return 0;
}

int sched_removal_cluster_step(struct removal *r, struct removal_progress *p)
{
    if (r->tombstone.step == REMOVAL_RECORDS)
        return finish(r);
    if (r->tombstone.step == REMOVAL_BOUNCES && !p->done)
        p->done = end_suspensions(r) == 0;
    PR_TRY(r->tombstone.step == REMOVAL_DATA ? remove_data(r, p) : await_shards(r));
    return advance(r);
}
