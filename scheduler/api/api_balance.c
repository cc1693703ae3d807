/* GET /api/v1/balance: what has become of the recipients that were accepted, per tenant and in all. Any node answers, from its own replicas.
 * Each shard is read at one instant, and a recipient never leaves its shard, so the sums are exact while mail flows. */
#include <stdlib.h>

#include "common/base/array.h"
#include "common/base/json.h"
#include "scheduler/storage/queue/event_read.h"
#include "scheduler/api/api.h"

struct account {
    struct pr_slice tenant;
    struct event_balance balance;
    uint64_t difference; /* without signs, so that two faults cannot hide each other */
};

struct books {
    struct pr_arena arena;
    struct account *items;
    size_t n, cap;
    struct pr_buf shards;
    uint64_t since_ms;
    bool on;
};

static void on_tenant(void *data, struct pr_slice tenant, const struct event_balance *balance)
{
    struct books *b = data;
    PR_ARRAY_GROW(b->items, b->n, b->cap, 16);
    b->items[b->n++] = (struct account){pr_arena_dup(&b->arena, tenant), *balance, (uint64_t)llabs(pr_event_difference(balance))};
}

static int read_shard(struct books *b, uint32_t id, struct stage *stage)
{
    struct event_head head;
    struct event_mark oldest;
    PR_TRY(pr_events_balances(stage, &head, on_tenant, b));
    PR_TRY(pr_events_mark(stage, EVENT_BY_NUMBER, head.first, &oldest));
    b->on = b->on && head.on;
    b->since_ms = PR_MAX(b->since_ms, head.since_ms);
    pr_json(&b->shards, J_OBJECT(NULL, J_UINT("shard", id), J_UINT("first", head.first), J_UINT("next", head.next),
                                 J_UINT("bytes", head.written - head.dropped), J_UINT("oldest_ms", oldest.time_ms)));
    return 0;
}

static int by_tenant(const void *a, const void *b) { return pr_slice_cmp(((const struct account *)a)->tenant, ((const struct account *)b)->tenant); }

static void add(struct account *to, const struct account *a)
{
    to->balance.accepted += a->balance.accepted;
    to->balance.delivered += a->balance.delivered;
    to->balance.bounced += a->balance.bounced;
    to->balance.expired += a->balance.expired;
    to->balance.deleted += a->balance.deleted;
    to->balance.waiting += a->balance.waiting;
    to->difference += a->difference;
}

static void write_numbers(const struct account *a, struct pr_buf *out)
{
    const struct event_balance *b = &a->balance;
    pr_json(out, J_UINT("accepted", b->accepted), J_UINT("delivered", b->delivered), J_UINT("bounced", b->bounced),
            J_UINT("expired", b->expired), J_UINT("deleted", b->deleted), J_INT("waiting", b->waiting), J_UINT("difference", a->difference));
}

static void write_books(struct books *b, struct pr_slice only, struct pr_buf *out)
{
    struct account all = {0};
    if (b->n > 0)
        qsort(b->items, b->n, sizeof *b->items, by_tenant);
    pr_json(out, J_OPEN_OBJECT(NULL), J_OPEN_ARRAY("tenants"));
    for (size_t i = 0; i < b->n;) {
        struct account one = {.tenant = b->items[i].tenant};
        for (; i < b->n && pr_slice_eq(b->items[i].tenant, one.tenant); i++)
            add(&one, &b->items[i]);
        if (only.len > 0 && !pr_slice_eq(only, one.tenant))
            continue;
        add(&all, &one);
        pr_json(out, J_OPEN_OBJECT(NULL), J_SLICE("tenant", one.tenant));
        write_numbers(&one, out);
        pr_json(out, J_CLOSE_OBJECT);
    }
    pr_json(out, J_CLOSE_ARRAY);
    write_numbers(&all, out);
    pr_json(out, J_BOOL("on", b->on), J_UINT("since_ms", b->since_ms), J_ARRAY("shards", J_RAW(NULL, pr_buf_slice(&b->shards))),
            J_CLOSE_OBJECT, J_END_LINE);
}

void sched_api_balance(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct node *n = data;
    struct books b = {.on = true};
    int rc = 0;
    uint32_t end = n->replicas.end;
    if (!sched_api_has_log(n, out) || !sched_api_has_all(n, end, out))
        return;
    for (uint32_t i = 0; i < end && rc == 0; i++)
        rc = read_shard(&b, i, sched_shard_stage(n->replicas.of[i]));
    if (rc == 0)
        write_books(&b, pr_slice_str(pr_http_query(req, "tenant")), &out->body);
    else
        sched_api_error_reply(out, rc);
    pr_arena_fini(&b.arena);
    pr_buf_fini(&b.shards);
    pr_free(b.items);
}
