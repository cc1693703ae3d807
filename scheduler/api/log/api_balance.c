/* GET /api/v1/balance: what has become of the recipients that were accepted, per tenant and in all. Any node answers, from its own replicas
 * and those of other nodes. Each shard is read at one instant, and a recipient never leaves its shard, so the sums are exact while mail
 * flows. */
#include <jansson.h>
#include <stdlib.h>

#include "common/base/array.h"
#include "common/base/json.h"
#include "common/json/read.h"
#include "common/json/tree.h"
#include "scheduler/storage/queue/balance_pages.h"
#include "scheduler/api/api.h"
#include "scheduler/api/tenant_access.h"
#include "scheduler/api/gather.h"

struct account {
    struct pr_slice tenant;
    struct event_balance balance;
    uint64_t difference; /* without signs, so that two faults cannot hide each other */
};

struct books {
    struct pr_slice only; /* empty: all tenants */
    struct pr_arena arena;
    struct account *items;
    size_t n, cap;
    struct pr_slice shards[WIRE_SHARDS_MAX]; /* JSON, in the arena */
    struct pr_bits missing;
    struct pr_bits retired; /* as the node knows them that was asked first, so that none is counted twice or left out */
    uint64_t since_ms;
    bool on;
};

static void on_tenant(void *data, struct pr_slice tenant, const struct event_balance *balance)
{
    struct books *b = data;
    if (b->only.len > 0 && !pr_slice_eq(b->only, tenant))
        return;
    PR_ARRAY_GROW(b->items, b->n, b->cap, 16);
    b->items[b->n++] = (struct account){pr_arena_dup(&b->arena, tenant), *balance, (uint64_t)llabs(pr_event_difference(balance))};
}

static int read_shard(struct books *b, uint32_t id, uint32_t n_homes, struct stage *stage)
{
    struct event_head head;
    struct event_mark oldest;
    PR_TRY(pr_events_balance_of(stage, b->only, &head, on_tenant, b));
    for (uint32_t i = n_homes; i < WIRE_SHARDS_MAX; i++)
        if (pr_bits_has(&b->retired, i) && pr_wire_heir(i, n_homes) == id)
            PR_TRY(pr_balance_pages_read(stage, i, on_tenant, b));
    PR_TRY(pr_events_mark(stage, EVENT_BY_NUMBER, head.first, &oldest));
    b->on = b->on && head.on;
    b->since_ms = PR_MAX(b->since_ms, head.since_ms);
    struct pr_buf text = {0};
    pr_json(&text, J_OBJECT(NULL, J_UINT("shard", id), J_UINT("first", head.first), J_UINT("next", head.next),
                            J_UINT("bytes", head.written - head.dropped), J_UINT("oldest_ms", oldest.time_ms)));
    b->shards[id] = pr_arena_take(&b->arena, &text);
    return 0;
}

static uint64_t count_of(const json_t *o, const char *key) { return (uint64_t)json_integer_value(json_object_get(o, key)); }

/* Adds what another node has answered. */
static void read_answer(struct books *b, const struct http_answer *answer)
{
    json_t *o = pr_tree_read(pr_buf_slice(&answer->body), 0, NULL), *item;
    size_t i;
    if (o == NULL) {
        pr_bits_add_all(&b->missing, &answer->shards);
        return;
    }
    json_array_foreach(json_object_get(o, "tenants"), i, item) {
        const struct event_balance balance = {.accepted = count_of(item, "accepted"), .delivered = count_of(item, "delivered"),
                                              .bounced = count_of(item, "bounced"),   .expired = count_of(item, "expired"),
                                              .deleted = count_of(item, "deleted"),   .waiting = count_of(item, "waiting")};
        size_t before = b->n;
        on_tenant(b, pr_slice_str(pr_tree_text(item, "tenant")), &balance);
        if (b->n > before)
            b->items[b->n - 1].difference = count_of(item, "difference");
    }
    json_array_foreach(json_object_get(o, "shards"), i, item) {
        char *text = json_dumps(item, JSON_COMPACT);
        b->shards[count_of(item, "shard") % WIRE_SHARDS_MAX] = pr_arena_dup(&b->arena, pr_slice_str(text));
        pr_free(text);
    }
    b->on = b->on && json_is_true(json_object_get(o, "on"));
    b->since_ms = PR_MAX(b->since_ms, count_of(o, "since_ms"));
    json_decref(o);
}

static void ask_others(struct node *n, const struct pr_http_request *req, const struct pr_bits *shards, struct books *b)
{
    struct pr_buf target = {0};
    char retired[PR_BITS_TEXT];
    pr_bits_format(&b->retired, retired);
    pr_buf_printf(&target, "/api/v1/balance?retired=%s", retired);
    const struct gather_wish wish = {.shards = *shards, .target = pr_buf_slice(&target), .any_replica = true};
    struct gathered g;
    sched_gather_shards(n, req, &wish, &g);
    pr_buf_fini(&target);
    b->missing = g.missing;
    for (size_t i = 0; i < g.n; i++)
        read_answer(b, &g.parts[i]->pending.answer);
    sched_gather_fini(&g);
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

static void write_books(struct books *b, struct pr_buf *out)
{
    struct account all = {0};
    if (b->n > 0)
        qsort(b->items, b->n, sizeof *b->items, by_tenant);
    pr_json(out, J_OPEN_OBJECT(NULL), J_OPEN_ARRAY("tenants"));
    for (size_t i = 0; i < b->n;) {
        struct account one = {.tenant = b->items[i].tenant};
        for (; i < b->n && pr_slice_eq(b->items[i].tenant, one.tenant); i++)
            add(&one, &b->items[i]);
        add(&all, &one);
        pr_json(out, J_OPEN_OBJECT(NULL), J_SLICE("tenant", one.tenant));
        write_numbers(&one, out);
        pr_json(out, J_CLOSE_OBJECT);
    }
    pr_json(out, J_CLOSE_ARRAY);
    write_numbers(&all, out);
    pr_json(out, J_BOOL("on", b->on), J_UINT("since_ms", b->since_ms), J_OPEN_ARRAY("shards"));
    for (size_t i = 0; i < WIRE_SHARDS_MAX; i++)
        pr_json(out, J_IF(b->shards[i].len > 0, J_RAW(NULL, b->shards[i])));
    pr_json(out, J_CLOSE_ARRAY);
    sched_gather_write_shards("missing_shards", &b->missing, out);
    pr_json(out, J_CLOSE_OBJECT, J_END_LINE);
}

void sched_api_balance(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct node *n = data;
    struct books b = {.only = sched_tenant_asked(req), .on = true};
    int rc = 0;
    struct pr_bits asked, covered = {0}, others = {0};
    bool is_part = sched_gather_is_asked(req, &asked);
    uint32_t end = n->replicas.end;
    if (!sched_api_has_log(n, out))
        return;
    if (!is_part || pr_bits_parse(pr_slice_str(pr_http_query(req, "retired")), &b.retired) != 0)
        b.retired = sched_api_retired(n);
    for (uint32_t i = 0; i < end && rc == 0; i++) {
        if (pr_bits_has(&b.retired, i) || (is_part && !pr_bits_has(&asked, i)))
            continue;
        bool here = sched_api_can_read(n, i);
        pr_bits_add(here ? &covered : &others, i);
        rc = here ? read_shard(&b, i, n->replicas.homes, sched_shard_stage(n->replicas.of[i])) : 0;
    }
    if (is_part)
        sched_gather_say_covered(&covered, end, out);
    else if (rc == 0)
        ask_others(n, req, &others, &b);
    if (sched_api_tenant(req).len > 0) /* the size of the logs tells of all tenants */
        memset(b.shards, 0, sizeof b.shards);
    if (sched_tenant_since_ms(n, req) != 0) { /* the name has one balance for all its holders */
        b.n = 0;
        b.on = false;
    }
    if (rc == 0)
        write_books(&b, &out->body);
    else
        sched_api_error_reply(out, rc);
    pr_arena_fini(&b.arena);
    pr_free(b.items);
}
