#include "scheduler/shard/limits/quota_rows.h"

#include "common/conf/delivery/warmup.h"
#include "scheduler/shard/limits/budget_rows.h"
#include "scheduler/shard/limits/shard_quota.h"
#include "scheduler/shard/shard_batch.h"
#include "scheduler/shard/shard_clock.h"

enum { KEPT_DAYS = 30 /* the row of a source that is no longer new */ };

struct budget_wait {
    uint64_t id, period, spent;
};

static void budget_ended(struct shard *s, void *data, int error)
{
    const struct budget_wait *w = data;
    struct quota_keeper *k = sched_shard_running_keeper(s);
    if (k != NULL)
        sched_quota_keeper_stored(k, sched_shard_now(s), w->id, w->period, w->spent, error == 0);
}

bool sched_shard_quota_store(void *data, uint64_t id, const struct quota_spent *spent)
{
    struct shard *s = data;
    static const struct waiter_ops ops = {.size = sizeof(struct budget_wait), .ended = budget_ended};
    struct pr_row row = {ROW_BUDGET, spent->name, .gone = spent->spent == 0,
                         .budget = {spent->budget_ms, spent->period, spent->spent}};
    if (spent->warmup != NULL) {
        struct pr_buf value = {0};
        sched_warmup_encode(spent->warmup, &value);
        row = (struct pr_row){ROW_WARMUP, spent->name, .bytes = pr_arena_take(&s->turn, &value)};
        (void)sched_shard_copy_budget(s, &row);
    }
    return sched_shard_put(s, &row, &ops, &(struct budget_wait){id, spent->period, spent->spent}) == 0;
}

bool sched_shard_budget_write(struct shard *s, struct admin_request *r, const struct pr_row *row)
{
    struct quota_keeper *k = sched_shard_running_keeper(s);
    (void)r;
    if (k != NULL && row->gone)
        sched_quota_keeper_forget(k, sched_shard_now(s), row->name);
    return false;
}

static void bounds_ended(struct shard *s, void *shard, int error)
{
    struct quota_keeper *k = sched_shard_running_keeper(s);
    if (k != NULL)
        sched_quota_keeper_bounds_stored(k, sched_shard_now(s), *(const uint32_t *)shard, error == 0);
}

bool sched_shard_quota_store_bounds(void *data, uint32_t shard, struct pr_slice bounds)
{
    struct shard *s = data;
    static const struct waiter_ops ops = {.size = sizeof shard, .ended = bounds_ended};
    const struct pr_row row = {ROW_LENT, pr_arena_format(&s->turn, "%u", shard), .bytes = bounds};
    return sched_shard_put(s, &row, &ops, &shard) == 0;
}

struct reading {
    struct shard *s;
    struct quota_keeper *k;
};

static bool on_budget(void *data, const struct pr_row *row)
{
    const struct reading *x = data;
    const struct quota_spent spent = {row->name, row->budget.budget_ms, row->budget.period, row->budget.spent, NULL};
    if (!row->malformed)
        sched_quota_keeper_spent(x->k, &spent);
    return true;
}

static bool on_warmup(void *data, const struct pr_row *row)
{
    const struct reading *x = data;
    struct warmup_record r;
    struct pr_warmup w;
    struct pr_slice budget, name = row->name, source = pr_slice_cut(name, '/', &budget);
    uint64_t today = sched_shard_now(x->s).wall.ms / warmup_day_ms;
    if (sched_warmup_decode(row->bytes, &r) != 0) /* of a newer version: nothing more is sent on this day */
        r = (struct warmup_record){.day = today, .lent = UINT64_MAX / 2};
    if (r.day + KEPT_DAYS < today && !pr_config_warmup_named(x->s->config, source, budget, &w)) {
        const struct pr_row gone = {ROW_WARMUP, name, .gone = true};
        (void)!sched_shard_put(x->s, &gone, NULL, NULL);
        (void)sched_shard_copy_budget(x->s, &gone);
        return true;
    }
    sched_quota_keeper_spent(x->k, &(struct quota_spent){name, warmup_day_ms, r.day, r.lent, &r});
    return true;
}

bool sched_shard_warmup_write(struct shard *s, struct admin_request *r, const struct pr_row *row)
{
    struct reading x = {s, sched_shard_running_keeper(s)};
    (void)r;
    if (x.k != NULL && !row->gone)
        (void)on_warmup(&x, row);
    return false;
}

static bool on_bounds(void *data, const struct pr_row *row)
{
    const struct reading *x = data;
    uint32_t shard;
    if (pr_parse_u32(row->name, UINT32_MAX, &shard) == 0)
        sched_quota_keeper_bounds(x->k, shard, row->bytes);
    return true;
}

static const struct wire_recovery *recovery_of(const struct shard *s)
{
    return s->map == NULL ? NULL : pr_wire_recovery_of(&s->map->c, s->o.id);
}

bool sched_shard_quota_lacks_bounds(struct shard *s)
{
    const struct wire_recovery *r = recovery_of(s);
    return r != NULL && r->stale && pr_clock_now().wall.ms < r->at_ms + QUOTA_LOAN_MS;
}

int sched_shard_quota_rows(struct shard *s, struct quota_keeper *k)
{
    const struct wire_recovery *r = recovery_of(s);
    struct reading x = {s, k};
    if (r != NULL)
        sched_quota_keeper_recovered(k, r->at_ms, r->spent_ms);
    PR_TRY(pr_rows_each(s->stage, ROW_BUDGET, "", on_budget, &x));
    PR_TRY(pr_rows_each(s->stage, ROW_WARMUP, "", on_warmup, &x));
    return sched_shard_quota_lacks_bounds(s) ? 0 : pr_rows_each(s->stage, ROW_LENT, "", on_bounds, &x);
}
