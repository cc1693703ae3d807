/* GET /api/v1/shape: waiting mail by domain or destination, and by age.
 *
 * Ages are in the rows, so a short queue is read whole. Of a long one the shards know the sizes from memory; only the rows of the
 * largest destinations are read then, and only so many. What was not read is "unread". */
#include <stdlib.h>

#include "common/base/array.h"
#include "common/base/json.h"
#include "common/base/map.h"
#include "common/mail/routing_key.h"
#include "scheduler/api/api.h"
#include "scheduler/api/destinations/largest.h"

enum {
    FLOW_COST = 128, /* to look for the first row of a flow costs as much as to read so many */
    SHORT_ROWS = 2000000,
    SHORT_FLOWS = 3000,
    SHORT_BUDGET = SHORT_ROWS + 2 * SHORT_FLOWS * FLOW_COST,
    LONG_BUDGET = 750000,
    ROWS_PER_READ = 4096,
};

struct shape {
    char *name;
    uint64_t count[QREAD_SHAPE_BUCKETS], total;
};
struct shapes {
    struct node *node;
    const struct pr_config *routes; /* NULL: count by domain of the recipients; otherwise by destination, with these routes */
    struct site_names sites;
    struct pr_map by_name;
    struct shape **items, all;
    size_t n, cap;
    bool complete;
    int rc;
};

static uint64_t unread(const struct shape *s)
{
    uint64_t aged = 0;
    for (size_t i = 0; i < QREAD_SHAPE_BUCKETS; i++)
        aged += s->count[i];
    return s->total - aged;
}

static void add_counts(struct shape *s, const uint64_t *count)
{
    for (size_t i = 0; i < QREAD_SHAPE_BUCKETS; i++) {
        s->count[i] += count[i];
        s->total += count[i];
    }
}

static struct shape *shape_of(struct shapes *x, struct pr_slice domain)
{
    struct pr_buf scratch = {0};
    struct pr_slice name = x->routes == NULL ? pr_mail_key_domain(domain)
                                             : sched_site_names_of(&x->sites, sched_api_destination_of(x->routes, domain, &scratch));
    struct shape *s = pr_map_get_str(&x->by_name, name);
    if (s == NULL) {
        s = pr_new(struct shape);
        s->name = pr_strndup(name.ptr, name.len);
        pr_map_put_str(&x->by_name, name, s);
        PR_ARRAY_GROW(x->items, x->n, x->cap, 64);
        x->items[x->n++] = s;
    }
    pr_buf_fini(&scratch);
    return s;
}

/* Reads rows until the flow or the budget is at its end. */
static struct pr_qread_shape read_flow(struct shapes *x, uint32_t shard, uint32_t flow_id, uint64_t *budget)
{
    struct shard *s = x->node->replicas.of[shard];
    struct pr_qread_shape q = {.flow_id = flow_id};
    pr_wall now = {sched_shard_stored_now_ms(s)};
    while (x->rc == 0 && !q.done && *budget > 0) {
        uint64_t before = q.total;
        x->rc = pr_qread_shape(sched_shard_stage(s), now, (uint32_t)PR_MIN(*budget, (uint64_t)ROWS_PER_READ), &q);
        *budget -= PR_MIN(*budget, q.total - before + (q.done ? FLOW_COST : 0));
    }
    x->complete = x->complete && q.done;
    return q;
}

struct flow_page {
    uint32_t ids[256];
    struct pr_slice domains[256];
    size_t n;
    struct pr_arena arena;
};

static bool on_flow(void *data, const struct pr_fsm_flow *flow)
{
    struct flow_page *p = data;
    p->ids[p->n] = flow->flow_id;
    p->domains[p->n++] = pr_arena_dup(&p->arena, flow->domain);
    return p->n < PR_ARRAY_LEN(p->ids);
}

/* ---- a short queue ---- */

static void read_shard(struct shapes *x, uint32_t shard, uint64_t *budget)
{
    struct flow_page *p = pr_new(struct flow_page);
    uint32_t cursor = 0;
    for (bool more = true; more && x->rc == 0 && x->complete;) {
        p->n = 0;
        x->rc = pr_qread_flows(sched_shard_stage(x->node->replicas.of[shard]), &cursor, PR_ARRAY_LEN(p->ids), on_flow, p, &more);
        for (size_t i = 0; i < p->n; i++) {
            struct pr_qread_shape q = read_flow(x, shard, p->ids[i], budget);
            if (q.total > 0)
                add_counts(shape_of(x, p->domains[i]), q.count);
            add_counts(&x->all, q.count);
        }
        pr_arena_fini(&p->arena);
    }
    pr_free(p);
}

static void read_all(struct shapes *x)
{
    uint64_t budget = SHORT_BUDGET;
    for (uint32_t i = 0; i < x->node->replicas.end; i++)
        if (sched_api_holds(x->node, i))
            read_shard(x, i, &budget);
}

/* ---- a long queue ---- */

static bool is_long(struct node *n)
{
    uint64_t rows = 0, flows = 0;
    REPLICAS_EACH(i, &n->replicas) {
        struct sched_shard_view v;
        sched_shard_view(n->replicas.of[i], &v);
        rows += v.sched.rows;
        flows += v.sched.flows;
    }
    return rows > SHORT_ROWS || flows > SHORT_FLOWS;
}

/* NULL: the flow has gone since the shard named it. */
static struct shape *shape_of_flow(struct shapes *x, const struct largest_flow *f)
{
    struct flow_page page = {.n = 0};
    uint32_t cursor = f->flow - 1;
    bool more;
    x->rc = pr_qread_flows(sched_shard_stage(x->node->replicas.of[f->shard]), &cursor, 1, on_flow, &page, &more);
    struct shape *s = page.n > 0 && page.ids[0] == f->flow ? shape_of(x, page.domains[0]) : NULL;
    pr_arena_fini(&page.arena);
    return s;
}

static void read_destination(struct shapes *x, const struct largest_destination *d, uint64_t *budget)
{
    struct shape *s = NULL;
    for (size_t i = 0; s == NULL && x->rc == 0 && i < d->n_flows; i++)
        s = shape_of_flow(x, &d->flows[i]);
    for (size_t i = 0; s != NULL && i < d->n_flows; i++) {
        struct pr_qread_shape q = read_flow(x, d->flows[i].shard, d->flows[i].flow, budget);
        add_counts(s, q.count);
        if (!q.done && d->flows[i].rows > q.total)
            s->total += d->flows[i].rows - q.total;
    }
}

/* Each gets an equal share of the budget, and leaves what it does not need to the larger ones. */
static void read_largest(struct shapes *x, const struct largest_mail *l)
{
    uint64_t budget = LONG_BUDGET;
    for (size_t i = 0; i < l->n && x->rc == 0; i++) {
        uint64_t share = budget / (l->n - i), left = share;
        read_destination(x, &l->destinations[i], &left);
        budget -= share - left;
    }
    /* The shards count ages by message, so those of its further domains are not known. */
    add_counts(&x->all, l->by_age);
    x->all.total = PR_MAX(x->all.total, l->rows);
    x->complete = x->complete && l->counted && unread(&x->all) == 0;
}

/* ---- the answer ---- */

static int by_total(const void *a, const void *b)
{
    const struct shape *x = *(struct shape *const *)a, *y = *(struct shape *const *)b;
    return (x->total < y->total) - (x->total > y->total);
}

static void write_shape(struct pr_buf *b, const char *destination, const struct shape *s)
{
    pr_json(b, J_OPEN_OBJECT(NULL), J_STR("destination", destination), J_UINT("total", s->total), J_OPEN_ARRAY("ages"));
    for (unsigned i = 0; i < QREAD_SHAPE_BUCKETS; i++)
        pr_json(b, J_OBJECT(NULL, i < QREAD_SHAPE_BUCKETS - 1 ? J_UINT("le_min", pr_qread_shape_minutes(i)) : J_NULL("le_min"),
                            J_UINT("count", s->count[i])));
    pr_json(b, J_CLOSE_ARRAY, J_IF(unread(s) > 0, J_UINT("unread", unread(s))), J_CLOSE_OBJECT);
}

static void write_shapes(struct pr_buf *b, struct shapes *x, uint64_t top)
{
    if (x->n > 1)
        qsort(x->items, x->n, sizeof(struct shape *), by_total);
    pr_json(b, J_OPEN_OBJECT(NULL), J_OPEN_ARRAY("destinations"));
    for (size_t i = 0; i < x->n && i < top && x->items[i]->total > 0; i++)
        write_shape(b, x->items[i]->name, x->items[i]);
    pr_json(b, J_CLOSE_ARRAY, J_KEY(PR_SLICE_LIT("all")));
    write_shape(b, "TOTAL", &x->all);
    pr_json(b, J_BOOL("complete", x->complete), J_CLOSE_OBJECT, J_END_LINE);
}

void sched_api_shape(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct shapes x = {.node = data, .complete = true};
    struct largest_mail largest = {.n = 0};
    const char *by = pr_http_query(req, "by");
    uint64_t top = sched_api_number(req, "top", 20);
    struct pr_config *config = sched_node_config(x.node);
    x.routes = by != NULL && strcmp(by, "destination") == 0 ? config : NULL;
    if (x.routes != NULL)
        sched_site_names_read(&x.sites, x.node);
    pr_map_init(&x.by_name, 0);
    /* The store can be read even while a shard does not answer. */
    if (is_long(x.node) && sched_largest_mail(x.node, top, x.routes != NULL ? ADMIN_FLOWS_BY_DESTINATION : ADMIN_FLOWS_BY_DOMAIN, &largest) == 0)
        read_largest(&x, &largest);
    else
        read_all(&x);
    if (x.rc == 0)
        write_shapes(&out->body, &x, top);
    else
        sched_api_error_reply(out, x.rc);
    for (size_t i = 0; i < x.n; i++) {
        pr_free(x.items[i]->name);
        pr_free(x.items[i]);
    }
    pr_free(x.items);
    pr_map_fini(&x.by_name);
    sched_largest_mail_fini(&largest);
    sched_site_names_fini(&x.sites);
    pr_config_unref(config);
}
