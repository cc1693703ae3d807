#include <stdio.h>

#include "common/conf/tenant_terms.h"
#include "common/customers/plan.h"
#include "common/json/tree.h"
#include "scheduler/api/gather.h"
#include "scheduler/api/usage/usage.h"
#include "scheduler/events/position.h"

struct cust_rate sched_usage_quota(const struct usage_query *q, const struct usage_item *it)
{
    struct pr_tenant_terms terms;
    pr_config_tenant_terms(q->config, it->row.tenant, it->stored == NULL ? NULL : &it->stored->as_tenant, &terms);
    return (struct cust_rate){terms.limits.quota.count, terms.limits.quota.per_ms};
}

static void put(json_t *part, const char *member, struct pr_slice key, uint64_t n)
{
    if (n > 0)
        (void)json_object_setn_new(json_object_get(part, member), key.ptr, key.len, json_integer((json_int_t)n));
}

static int read_quotas(const struct usage_query *q, const struct usage_page *p, uint32_t home, json_t *part)
{
    struct admin_request *r = sched_admin_request_new(ADMIN_QUOTAS);
    r->to = pr_arena_alloc(&r->edit_arena, p->n * sizeof *r->to);
    for (size_t i = 0; i < p->n; i++)
        if (sched_usage_quota(q, &p->items[i]).count > 0)
            r->to[r->n_to++] = pr_arena_dup(&r->edit_arena, p->items[i].row.tenant);
    int rc = r->n_to == 0 ? 0 : sched_admin_request_run(q->node->replicas.of[home], r, API_TIMEOUT_MS);
    for (size_t i = 0; rc == 0 && i < r->n_to; i++)
        put(part, "quota", r->to[i], r->ids[i]);
    sched_admin_request_unref(r);
    return rc;
}

static void read_rates(const struct usage_query *q, const struct usage_page *p, uint32_t home, json_t *part)
{
    struct pr_buf name = {0};
    for (size_t i = 0; i < p->n; i++) {
        const struct cust_object *o = p->items[i].stored;
        if (o != NULL && o->as_tenant.intake_rate.count > 0)
            put(part, "intake_rate", o->name,
                sched_bus_server_rate_level(q->node->bus, plan_counter(PLAN_INTAKE, o, &name), home));
    }
    pr_buf_fini(&name);
}

static int read_end(const struct usage_query *q, uint32_t shard, json_t *part)
{
    char key[12];
    uint64_t end;
    PR_TRY(sched_position_resolve(sched_shard_log(&q->node->replicas, shard), POSITION_SINCE + q->month.to_ms, &end));
    (void)snprintf(key, sizeof key, "%u", shard);
    put(part, "ends", pr_slice_str(key), end);
    return 0;
}

json_t *sched_usage_here(const struct usage_query *q, const struct usage_page *p, struct pr_bits *shards)
{
    json_t *part = json_pack("{s:{},s:{},s:{}}", "quota", "intake_rate", "ends");
    struct pr_bits covered = {0};
    for (uint32_t i = 0; i < q->node->replicas.end; i++) {
        if (!pr_bits_has(shards, i) || !sched_api_holds(q->node, i))
            continue;
        bool keeps_limits = q->with_limits && i < q->node->replicas.homes;
        if (keeps_limits)
            read_rates(q, p, i, part);
        if ((keeps_limits ? read_quotas(q, p, i, part) : read_end(q, i, part)) == 0)
            pr_bits_add(&covered, i);
    }
    *shards = covered;
    return part;
}

json_t *sched_usage_gather(const struct usage_query *q, const struct usage_page *p, const struct pr_http_request *req,
                           struct pr_bits *ret_missing)
{
    uint32_t end = q->with_limits ? q->node->replicas.homes : q->node->replicas.end;
    struct pr_bits retired = sched_api_retired(q->node), done = sched_gather_uncovered(&retired, end);
    struct pr_buf target = {0};
    struct gathered g;
    json_t *whole = sched_usage_here(q, p, &done);
    pr_bits_add_all(&done, &retired);
    sched_operation_target(pr_http_target(req), true, NULL, NULL, &target);
    const struct gather_wish wish = {.shards = sched_gather_uncovered(&done, end), .target = pr_buf_slice(&target)};
    sched_gather_shards(q->node, req, &wish, &g);
    for (size_t i = 0; i < g.n; i++) {
        json_t *part = pr_tree_parse(pr_buf_slice(&g.parts[i]->pending.answer.body));
        (void)json_object_update_recursive(whole, part);
        json_decref(part);
    }
    *ret_missing = g.missing;
    sched_gather_fini(&g);
    pr_buf_fini(&target);
    return whole;
}

bool sched_usage_is_counted(const struct usage_query *q, const json_t *gathered)
{
    const char *key;
    json_t *end;
    json_object_foreach (json_object_get(gathered, "ends"), key, end) {
        struct wire_usage_mark mark;
        uint32_t shard;
        if (pr_parse_u32(pr_slice_str(key), WIRE_SHARDS_MAX - 1, &shard) != 0 ||
            pr_usage_read_mark(q->zero, shard, &mark) != 0 ||
            PR_MAX(mark.next, UINT64_C(1)) < (uint64_t)json_integer_value(end))
            return false;
    }
    return true;
}
