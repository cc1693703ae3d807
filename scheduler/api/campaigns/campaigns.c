/* Each shard gives its first rows in the order of their names, so the first of all are complete. */
#include "scheduler/api/campaigns/campaigns.h"

#include <inttypes.h>
#include <stdlib.h>

#include "common/base/array.h"
#include "common/base/hex.h"
#include "common/base/json.h"
#include "common/sys/clock.h"
#include "scheduler/api/gather.h"
#include "scheduler/api/limit_rows.h"

enum { SUBMITTED_ROWS = 256 };

static void add(struct campaign_list *l, struct pr_slice name, const struct wire_campaign *counts, uint64_t ending)
{
    PR_ARRAY_GROW(l->items, l->n, l->cap, 64);
    l->items[l->n++] =
        (struct campaign_entry){.name = pr_arena_dup(&l->arena, name), .facts.counts = *counts, .ending = ending};
}

static int by_name(const void *a, const void *b)
{
    return pr_slice_cmp(((const struct campaign_entry *)a)->name, ((const struct campaign_entry *)b)->name);
}

/* Makes one entry of those with the same name, and keeps the first `most`. */
static void merge(struct campaign_list *l, size_t most)
{
    size_t n = 0;
    if (l->n > 0)
        qsort(l->items, l->n, sizeof *l->items, by_name);
    for (size_t i = 0; i < l->n; i++) {
        if (n == 0 || !pr_slice_eq(l->items[n - 1].name, l->items[i].name)) {
            l->items[n++] = l->items[i];
            continue;
        }
        sched_campaign_add(&l->items[n - 1].facts.counts, &l->items[i].facts.counts);
        l->items[n - 1].ending += l->items[i].ending;
    }
    l->n = PR_MIN(n, most);
}

static bool is_asked_for(const struct campaign_query *q, struct pr_slice name)
{
    return (q->tenant.len == 0 || pr_slice_eq(q->tenant, pr_mail_tenant_of(name))) &&
           (q->campaign.len == 0 || pr_slice_eq(q->campaign, pr_mail_campaign_of(name))) &&
           pr_slice_cmp(name, q->after) > 0;
}

/* ---- this node's shards ---- */

struct reading {
    const struct campaign_query *q;
    struct campaign_list *list;
    struct shard *shard;
    size_t found;
};

static bool on_row(void *data, struct pr_slice name, const struct wire_campaign *stored)
{
    struct reading *r = data;
    struct wire_campaign c = *stored;
    if (c.first_ms == 0 || c.first_ms < r->q->since_ms || !is_asked_for(r->q, name))
        return true;
    uint64_t ahead_ms = (uint64_t)sched_shard_ahead_ms(r->shard);
    c.first_ms += ahead_ms;
    c.last_ms += ahead_ms;
    c.start_ms += c.start_ms == 0 ? 0 : ahead_ms;
    bool with_ending = r->q->campaign.len > 0 && c.recipients > 0;
    add(r->list, name, &c, with_ending ? pr_campaign_ending(sched_shard_stage(r->shard), name) : 0);
    return ++r->found <= r->q->limit;
}

static int read_shard(struct reading *r)
{
    const struct campaign_query *q = r->q;
    struct stage *stage = sched_shard_stage(r->shard);
    struct wire_campaign one;
    if (!pr_campaigns_are_counted(stage))
        return PR_EAGAIN;
    if (q->tenant.len == 0 || q->campaign.len == 0)
        return pr_campaigns_each(stage, q->tenant, q->after, on_row, r);
    struct pr_slice name = pr_campaign_name(q->tenant, q->campaign, &r->list->arena);
    PR_TRY(pr_campaign_read(stage, name, &one));
    (void)on_row(r, name, &one);
    return 0;
}

/* Returns those of the shards that it has read. */
static struct pr_bits read_here(struct node *n, const struct campaign_query *q, const struct pr_bits *shards,
                                struct campaign_list *l)
{
    struct pr_bits covered = {0};
    for (uint32_t i = 0; i < n->replicas.end; i++) {
        size_t before = l->n;
        if (!pr_bits_has(shards, i) || !sched_api_holds(n, i))
            continue;
        if (read_shard(&(struct reading){q, l, n->replicas.of[i], 0}) == 0)
            pr_bits_add(&covered, i);
        else
            l->n = before;
        merge(l, (size_t)q->limit + 1);
    }
    return covered;
}

/* ---- other nodes ---- */

/* Names are any octets, so a part is not plain JSON. */
void sched_api_campaigns_part(struct node *n, const struct campaign_query *q, struct pr_bits shards,
                              struct pr_http_response *out)
{
    struct campaign_list l = {0};
    struct pr_buf rows = {0}, text = {0};
    shards = read_here(n, q, &shards, &l);
    for (size_t i = 0; i < l.n; i++) {
        pr_buf_len16(&rows, l.items[i].name);
        pr_buf_len16(&rows, pr_wire_row_encode(&pr_wire_row_campaign, &l.items[i].facts.counts, &l.arena));
        pr_buf_le64(&rows, l.items[i].ending);
    }
    pr_hex_encode(pr_buf_slice(&rows), &text);
    pr_json(&out->body, J_OBJECT(NULL, J_SLICE("rows", pr_buf_slice(&text))), J_END_LINE);
    sched_gather_say_covered(&shards, n->replicas.end, out);
    pr_buf_fini(&rows);
    pr_buf_fini(&text);
    sched_api_campaigns_fini(&l);
}

static int add_rows(struct campaign_list *l, struct pr_slice rows)
{
    while (rows.len > 0) {
        struct pr_slice name, value;
        struct wire_campaign counts;
        uint64_t ending;
        PR_TRY(pr_get_len16(&rows, &name));
        PR_TRY(pr_get_len16(&rows, &value));
        PR_TRY(pr_get_le64(&rows, &ending));
        PR_TRY(pr_wire_row_decode(&pr_wire_row_campaign, value, &l->arena, &counts));
        add(l, name, &counts, ending);
    }
    return 0;
}

static void add_part(struct campaign_list *l, const struct http_answer *answer)
{
    struct pr_buf rows = {0};
    json_t *part = pr_tree_parse(pr_buf_slice(&answer->body));
    if (json_object_get(part, "rows") == NULL || !pr_hex_decode(pr_slice_str(pr_tree_text(part, "rows")), &rows) ||
        add_rows(l, pr_buf_slice(&rows)) != 0)
        pr_bits_add_all(&l->missing, &answer->shards);
    json_decref(part);
    pr_buf_fini(&rows);
}

static void write_target(const struct campaign_query *q, struct pr_buf *out)
{
    pr_buf_printf(out, API_V1 "campaigns?limit=%" PRIu32 "&since=%" PRIu64 "&tenant=", q->limit, q->since_ms);
    pr_percent_encode(q->tenant, out);
    pr_buf_str(out, "&campaign=");
    pr_percent_encode(q->campaign, out);
    pr_buf_str(out, "&cursor=");
    pr_hex_encode(q->after, out);
}

static void read_shards(struct node *n, const struct pr_http_request *req, const struct campaign_query *q,
                        struct campaign_list *l)
{
    const struct pr_bits retired = sched_api_retired(n), all = sched_gather_uncovered(&retired, n->replicas.end);
    struct pr_bits done = read_here(n, q, &all, l);
    struct pr_buf target = {0};
    struct gathered g;
    pr_bits_add_all(&done, &retired);
    write_target(q, &target);
    const struct gather_wish wish = {.shards = sched_gather_uncovered(&done, n->replicas.end),
                                     .target = pr_buf_slice(&target),
                                     .for_node = sched_api_tenant(req).len > 0};
    sched_gather_shards(n, req, &wish, &g);
    l->missing = g.missing;
    for (size_t i = 0; i < g.n; i++)
        add_part(l, &g.parts[i]->pending.answer);
    sched_gather_fini(&g);
    pr_buf_fini(&target);
}

/* ---- shard 0 ---- */

struct pr_row sched_api_campaign_submitted(struct pr_slice name, uint64_t accepted, struct pr_arena *arena)
{
    struct pr_slice slot = pr_arena_format(arena, "%" PRIu64, pr_hash(name, 0) % SUBMITTED_ROWS);
    return (struct pr_row){ROW_SUBMITTED, slot, .mark = {pr_hash(name, accepted)}};
}

/* A campaign may be suspended or cancelled before its first message, and long after its last. */
static void add_stopped(const struct campaign_query *q, struct campaign_list *l)
{
    for (size_t i = 0; i < l->stops.n; i++) {
        const struct suspension *x = l->stops.items[i];
        struct pr_slice name = sched_suspension_subject(x->name);
        if (x->scope != SUSPENSION_CAMPAIGN || x->since_ms < q->since_ms ||
            sched_suspension_leeway(x->limits).rate.count != 0)
            continue;
        if (pr_mail_tenant_of(name).len == 0 && q->campaign.len > 0)
            name = pr_campaign_name(q->tenant, pr_mail_campaign_of(name), &l->arena);
        if (pr_mail_tenant_of(name).len > 0 && is_asked_for(q, name))
            add(l, name, &(struct wire_campaign){0}, 0);
    }
}

static void add_with_hours(const struct campaign_query *q, struct campaign_list *l)
{
    size_t it = 0;
    for (const struct campaign_hours *h; (h = pr_map_next(&l->hours.campaigns, &it, NULL)) != NULL;)
        if (h->set_ms >= q->since_ms && is_asked_for(q, h->name))
            add(l, h->name, &(struct wire_campaign){0}, 0);
}

static void apply_hours(struct campaign_entry *e, uint64_t now_ms)
{
    uint64_t from_ms = PR_MAX(e->facts.counts.start_ms, now_ms);
    uint64_t start_ms = sched_hours_after(sched_hours_of(e->hours), from_ms, 0);
    if (start_ms > from_ms && start_ms != UINT64_MAX)
        e->facts.counts.start_ms = start_ms;
}

static const struct suspension *stop_of(struct campaign_list *l, struct pr_slice name)
{
    const struct pr_slice names[] = {name, pr_campaign_name(PR_SLICE_LIT(""), pr_mail_campaign_of(name), &l->arena),
                                     sched_suspension_guard_name(name, &l->arena)};
    for (size_t i = 0; i < PR_ARRAY_LEN(names); i++) {
        const struct suspension *x = sched_suspensions_find(&l->stops, SUSPENSION_CAMPAIGN, names[i]);
        if (x != NULL && sched_suspension_leeway(x->limits).rate.count == 0)
            return x;
    }
    return NULL;
}

static void complete(struct stage *zero, struct campaign_list *l, struct campaign_entry *e)
{
    const struct pr_row wanted = sched_api_campaign_submitted(e->name, e->facts.counts.accepted, &l->arena);
    struct pr_row stored = wanted;
    e->stop = stop_of(l, e->name);
    e->hours = sched_hours_book_find(&l->hours, e->name);
    apply_hours(e, l->stops.now_ms);
    e->facts.suspended = e->stop != NULL;
    e->facts.cancelled = e->stop != NULL && sched_suspension_cancels(e->stop->limits);
    e->facts.submitted =
        zero != NULL && pr_row_read(zero, &stored, &l->arena) == 0 && stored.mark.value == wanted.mark.value;
    e->facts.partial = !pr_bits_empty(&l->missing);
}

void sched_api_campaigns_read(struct node *n, const struct pr_http_request *req, const struct campaign_query *q,
                              struct campaign_list *ret)
{
    *ret = (struct campaign_list){0};
    read_shards(n, req, q, ret);
    ret->stops.now_ms = pr_clock_now().wall.ms;
    bool has_zero = sched_api_has_state(n, 0) && sched_api_suspensions_add(n, 0, &ret->stops) == 0 &&
                    sched_hours_book_read(&ret->hours, sched_shard_stage(n->replicas.of[0])) == 0;
    if (!has_zero)
        pr_bits_add(&ret->missing, 0);
    add_stopped(q, ret);
    add_with_hours(q, ret);
    merge(ret, (size_t)q->limit + 1);
    ret->more = ret->n > q->limit;
    ret->n = PR_MIN(ret->n, (size_t)q->limit);
    for (size_t i = 0; i < ret->n; i++)
        complete(has_zero ? sched_shard_stage(n->replicas.of[0]) : NULL, ret, &ret->items[i]);
}

void sched_api_campaigns_write_missing(const struct campaign_list *l, struct pr_buf *out)
{
    if (pr_bits_empty(&l->missing))
        return;
    pr_json(out, J_OPEN_ARRAY("missing_nodes"), J_CLOSE_ARRAY);
    sched_gather_write_shards("missing_shards", &l->missing, out);
}

void sched_api_campaigns_fini(struct campaign_list *l)
{
    pr_free(l->items);
    sched_suspensions_fini(&l->stops);
    sched_hours_book_fini(&l->hours);
    pr_arena_fini(&l->arena);
    *l = (struct campaign_list){0};
}
