#include "scheduler/shard/limits/quota_rows.h"

#include "common/conf/delivery/warmup.h"
#include "scheduler/shard/limits/shard_quota.h"
#include "scheduler/shard/shard_batch.h"
#include "scheduler/shard/shard_clock.h"

enum { KEPT_DAYS = 30 /* the row of a source that is no longer new */ };
static const char budget_prefix[] = "budget/", warmup_prefix[] = "warmup/", bounds_prefix[] = "lent/";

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
    struct pr_buf key = {0}, value = {0};
    static const struct waiter_ops ops = {.size = sizeof(struct budget_wait), .ended = budget_ended};
    pr_buf_str(&key, spent->warmup != NULL ? warmup_prefix : budget_prefix);
    pr_buf_add(&key, spent->name);
    if (spent->warmup != NULL) {
        sched_warmup_encode(spent->warmup, &value);
    } else {
        pr_buf_le64(&value, spent->budget_ms);
        pr_buf_le64(&value, spent->period);
        pr_buf_le64(&value, spent->spent);
    }
    struct cmd c = {.type = spent->spent == 0 && spent->warmup == NULL ? CMD_GATE_DEL : CMD_GATE_PUT,
                    .gate = {pr_buf_slice(&key), pr_buf_slice(&value)}};
    bool ok = sched_shard_propose(data, &c, &ops, &(struct budget_wait){id, spent->period, spent->spent}) == 0;
    pr_buf_fini(&key);
    pr_buf_fini(&value);
    return ok;
}

static void bounds_ended(struct shard *s, void *shard, int error)
{
    struct quota_keeper *k = sched_shard_running_keeper(s);
    if (k != NULL)
        sched_quota_keeper_bounds_stored(k, sched_shard_now(s), *(const uint32_t *)shard, error == 0);
}

bool sched_shard_quota_store_bounds(void *data, uint32_t shard, struct pr_slice bounds)
{
    struct pr_buf key = {0};
    static const struct waiter_ops ops = {.size = sizeof shard, .ended = bounds_ended};
    pr_buf_printf(&key, "%s%u", bounds_prefix, shard);
    struct cmd c = {.type = CMD_GATE_PUT, .gate = {pr_buf_slice(&key), bounds}};
    bool ok = sched_shard_propose(data, &c, &ops, &shard) == 0;
    pr_buf_fini(&key);
    return ok;
}

struct reading {
    struct shard *s;
    struct quota_keeper *k;
};

static bool on_budget(void *data, struct pr_slice key, struct pr_slice value)
{
    const struct reading *x = data;
    struct quota_spent spent = {.name = pr_slice_from(key, sizeof budget_prefix - 1)};
    if (pr_get_le64(&value, &spent.budget_ms) == 0 && pr_get_le64(&value, &spent.period) == 0 &&
        pr_get_le64(&value, &spent.spent) == 0)
        sched_quota_keeper_spent(x->k, &spent);
    return true;
}

static bool on_warmup(void *data, struct pr_slice key, struct pr_slice value)
{
    const struct reading *x = data;
    struct warmup_record r;
    struct pr_warmup w;
    struct pr_slice budget, name = pr_slice_from(key, sizeof warmup_prefix - 1),
                            source = pr_slice_cut(name, '/', &budget);
    uint64_t today = sched_shard_now(x->s).wall.ms / warmup_day_ms;
    if (sched_warmup_decode(value, &r) != 0) /* of a newer version: nothing more is sent on this day */
        r = (struct warmup_record){.day = today, .lent = UINT64_MAX / 2};
    if (r.day + KEPT_DAYS < today && !pr_config_warmup_named(x->s->config, source, budget, &w)) {
        struct cmd c = {.type = CMD_GATE_DEL, .gate = {key, PR_SLICE_LIT("")}};
        (void)!sched_shard_propose(x->s, &c, NULL, NULL);
        return true;
    }
    sched_quota_keeper_spent(x->k, &(struct quota_spent){name, warmup_day_ms, r.day, r.lent, &r});
    return true;
}

static bool on_bounds(void *data, struct pr_slice key, struct pr_slice value)
{
    const struct reading *x = data;
    uint32_t shard;
    if (pr_parse_u32(pr_slice_from(key, sizeof bounds_prefix - 1), UINT32_MAX, &shard) == 0)
        sched_quota_keeper_bounds(x->k, shard, value);
    return true;
}

int sched_shard_quota_rows(struct shard *s, struct quota_keeper *k)
{
    struct reading x = {s, k};
    int rc = pr_qread_gates(s->stage, pr_slice_str(budget_prefix), on_budget, &x);
    if (rc == 0)
        rc = pr_qread_gates(s->stage, pr_slice_str(warmup_prefix), on_warmup, &x);
    return rc != 0 ? rc : pr_qread_gates(s->stage, pr_slice_str(bounds_prefix), on_bounds, &x);
}
