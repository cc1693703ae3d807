/* GET /api/v1/stats/backoffs. Each period has the first and the last second of a back-off; those that touch are joined.
 */
#include "common/base/alloc.h"
#include "common/base/json.h"
#include "common/delivery/replies/pattern.h"
#include "common/delivery/replies/provider.h"
#include "scheduler/api/limit_rows.h"
#include "scheduler/api/stats/request.h"
#include "scheduler/api/tenant_access.h"
#include "scheduler/shard/customers.h"
#include "scheduler/stats/core/ranking.h"
#include "scheduler/stats/counter.h"

enum { SPANS_MAX = 2000, GAP_S = 60, SCOPE = ((1U << STATS_CLASS) - 1) | 1U << STATS_TEXT };

struct span {
    struct pr_slice key, destination;
    uint64_t from_s, to_s;
    uint64_t period_s; /* the start of the last period that had it */
};

struct history {
    struct stats_filter asked;
    bool for_tenant, current;
    uint64_t since_ms; /* as sched_tenant_since_ms */
    struct customers *customers;
    struct pr_map used[STATS_CLASS]; /* with a tenant: the sources and domains of its mail */
    uint64_t period_s;
    struct span *spans; /* SPANS_MAX, newest first */
    size_t n;
    bool cut;
    struct pr_map earliest;
    struct pr_arena arena;
    struct pr_buf key;
};

static struct pr_slice parent_of(struct pr_slice domain)
{
    (void)pr_slice_cut(domain, '.', &domain);
    return domain;
}

/* Mail may be signed by a parent of its domain. */
static void use(struct history *h, enum stats_dimension d, struct pr_slice name)
{
    for (; name.len > 0; name = d == STATS_DOMAIN ? parent_of(name) : PR_SLICE_LIT(""))
        (void)pr_map_put_str(&h->used[d], name, h);
}

static int find_used(struct history *h, struct stage *zero, struct stats_selection of, enum stats_dimension d)
{
    struct stats_result r;
    of.filter.dimensions &= 1U << STATS_TENANT;
    int rc = sched_stats_query(zero, &(struct stats_query){.of = of, .grouped = 1U << d, .limit = SPANS_MAX}, &r);
    for (size_t i = 0; i < r.n_rows; i++)
        use(h, d, r.rows[i]->names.of[d]);
    sched_stats_result_fini(&r);
    return rc;
}

static int find_all_used(struct history *h, struct node *n, struct stage *zero, struct stats_selection of)
{
    struct pr_config *c = sched_node_config(n);
    use(h, STATS_DOMAIN, pr_slice_str(c->dkim.also_sign_as));
    use(h, STATS_DOMAIN, pr_slice_str(c->feedback.verp.domain));
    pr_config_unref(c);
    PR_TRY(find_used(h, zero, of, STATS_SOURCE));
    return find_used(h, zero, of, STATS_DOMAIN);
}

/* True for the tenant's stored domains and their subdomains. */
static bool owns(const struct history *h, struct pr_slice domain)
{
    struct pr_arena arena = {0};
    struct cust_object o;
    int rc = PR_ENOTFOUND;
    for (; rc == PR_ENOTFOUND && domain.len > 0; domain = parent_of(domain))
        rc = sched_customers_get(h->customers, CUST_DOMAIN, domain, &arena, &o);
    bool is_own = rc == 0 && pr_slice_eq(o.tenant, h->asked.names.of[STATS_TENANT]) &&
                  (pr_map_get_str(&h->used[STATS_DOMAIN], o.name) != NULL ||
                   (h->current && o.as_domain.state != CUST_DOMAIN_PENDING)); /* anybody can claim one */
    pr_arena_fini(&arena);
    return is_own;
}

static bool uses(const struct history *h, const struct stats_names *names, enum stats_dimension d)
{
    return names->of[d].len == 0 || pr_map_get_str(&h->used[d], names->of[d]) != NULL;
}

/* A back-off without a name applies to all. */
static bool applies(const struct history *h, const struct stats_names *names)
{
    const struct stats_filter *f = &h->asked;
    for (unsigned d = 0; d < STATS_CLASS; d++)
        if ((f->dimensions >> d & 1) != 0 && names->of[d].len > 0 && !pr_slice_eq(names->of[d], f->names.of[d]))
            return false;
    if ((f->dimensions >> STATS_TENANT & 1) == 0)
        return names->of[STATS_DOMAIN].len == 0 || (f->dimensions >> STATS_CAMPAIGN & 1) == 0;
    return names->of[STATS_TENANT].len > 0 ||
           (uses(h, names, STATS_SOURCE) && (uses(h, names, STATS_DOMAIN) || owns(h, names->of[STATS_DOMAIN])));
}

/* Another tenant's message may have caused it, so the caller must not see the reply. */
static bool is_shared(const struct history *h, const struct stats_names *names)
{
    return h->for_tenant && names->of[STATS_TENANT].len == 0 && !owns(h, names->of[STATS_DOMAIN]);
}

static void on_cell(void *data, const struct stats_names *stored, struct pr_slice figures)
{
    struct history *h = data;
    struct stats_names names = *stored;
    if (!applies(h, &names))
        return;
    if (is_shared(h, &names))
        names.of[STATS_TEXT] = PR_SLICE_LIT("");
    struct stats_figures f = {0};
    sched_stats_figures_add(&f, figures);
    struct pr_slice key = sched_stats_group_key(SCOPE, &names, &h->key);
    struct span *s = pr_map_get_str(&h->earliest, key);
    if (s == NULL || (s->period_s != h->period_s && f.of[STATS_LAST] + GAP_S < s->from_s)) {
        h->cut = h->n == SPANS_MAX;
        if (h->cut)
            return;
        s = &h->spans[h->n++];
        *s = (struct span){.key = pr_arena_dup(&h->arena, key), .from_s = UINT64_MAX};
        (void)pr_map_put_str(&h->earliest, key, s);
    }
    s->from_s = PR_MIN(s->from_s, f.of[STATS_FIRST]);
    s->to_s = PR_MAX(s->to_s, f.of[STATS_LAST]);
    s->period_s = h->period_s;
}

static int read_history(struct history *h, struct stage *zero, const struct stats_selection *of,
                        struct stats_coverage *ret)
{
    const struct stats_scan scan = {sched_stats_cube_for(STATS_OF_BACKOFFS, 0, SCOPE), &of->filter, .on_cell = on_cell,
                                    .data = h};
    enum stats_tier step = sched_stats_auto_step(of);
    uint64_t step_s = sched_stats_period_s(step);
    struct stats_snapshot *s;
    int rc = sched_stats_snapshot_open(zero, of, step, &s);
    *ret = sched_stats_snapshot_covers(s);
    for (uint64_t end_s = ret->to_s; rc == 0 && !h->cut && end_s > ret->from_s; end_s -= step_s) {
        h->period_s = end_s - step_s;
        rc = sched_stats_snapshot_scan(s, &scan, h->period_s, end_s);
    }
    ret->bounded = h->cut || sched_stats_snapshot_covers(s).bounded;
    return sched_stats_snapshot_close(s, rc);
}

static void add_current(struct history *h, const struct pr_replies *rules, const struct silence *x)
{
    struct stats_names names = {.of[STATS_PROVIDER] = pr_provider_of_destination(rules, x->destination)};
    struct pr_slice destination = x->destination;
    if (!sched_stats_backoff_scope(x, &names)) {
        if (x->about != MAIL_SILENCE_DOMAIN)
            return;
        /* One domain of a site is listed as a small destination, because its provider still takes mail. */
        destination = pr_slice_cut(x->name, '/', &names.of[STATS_SOURCE]);
        names.of[STATS_PROVIDER] = PR_SLICE_LIT("");
    }
    if (!applies(h, &names))
        return;
    if (names.of[STATS_TENANT].len > 0 && x->since_ms < h->since_ms)
        return;
    /* A small destination would reveal whom other tenants write to. */
    bool shared = is_shared(h, &names), by_provider = shared || h->asked.names.of[STATS_PROVIDER].len > 0;
    if (by_provider && names.of[STATS_PROVIDER].len == 0)
        return;
    pr_buf_clear(&h->key);
    if (!shared)
        pr_reply_pattern(x->reply, &h->key);
    names.of[STATS_TEXT] = pr_arena_dup(&h->arena, pr_buf_slice(&h->key));
    h->spans[h->n++] =
        (struct span){.key = pr_arena_dup(&h->arena, sched_stats_group_key(SCOPE, &names, &h->key)),
                      .destination = pr_arena_dup(&h->arena, shared ? names.of[STATS_PROVIDER] : destination),
                      .from_s = x->since_ms / 1000,
                      .to_s = x->until_ms / 1000};
}

static struct stats_coverage read_current(struct history *h, struct node *n, uint64_t now_s)
{
    struct pr_replies *rules = sched_api_rules(n);
    struct silences all = {.map = {0}};
    size_t it = 0;
    sched_api_known_silences(n, &all);
    for (const struct silence *x; h->n < SPANS_MAX && (x = sched_silences_next(&all, &it)) != NULL;)
        if (x->until_ms / 1000 > now_s)
            add_current(h, rules, x);
    sched_silences_fini(&all);
    pr_replies_free(rules);
    return (struct stats_coverage){.from_s = now_s, .to_s = now_s, .bounded = h->n == SPANS_MAX};
}

static void write_span(const struct span *s, struct pr_buf *b)
{
    struct stats_names names = sched_stats_group_names(SCOPE, s->key);
    pr_json(b, J_OPEN_OBJECT(NULL), J_UINT("from", s->from_s), J_UINT("to", s->to_s));
    for (unsigned d = 0; d < STATS_CLASS; d++)
        pr_json(b, J_SLICE(sched_stats_dimension_names[d], names.of[d]));
    pr_json(b, J_SLICE("destination", s->destination), J_SLICE("reason", names.of[STATS_TEXT]), J_CLOSE_OBJECT);
}

void sched_api_stats_backoffs(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct stats_selection of;
    struct node *n = data;
    struct stats_coverage covers = {0};
    struct stage *zero = sched_stats_request(data, req, &of, out);
    if (zero == NULL)
        return;
    struct history h = {.asked = of.filter,
                        .for_tenant = sched_api_tenant(req).len > 0,
                        .current = sched_stats_asks_current(req),
                        .since_ms = sched_tenant_since_ms(n, req),
                        .customers = n->customers};
    int rc = (of.filter.dimensions >> STATS_TENANT & 1) != 0 ? find_all_used(&h, n, zero, of) : 0;
    h.spans = pr_arena_alloc(&h.arena, SPANS_MAX * sizeof *h.spans);
    of.subject = STATS_OF_BACKOFFS;
    of.local_days = false;
    of.filter.dimensions &= 1U << STATS_PROVIDER;
    if (rc == 0 && h.current)
        covers = read_current(&h, n, of.now_s);
    else if (rc == 0)
        rc = read_history(&h, zero, &of, &covers);
    sched_stats_answer_begin(n, &covers, &out->body);
    pr_json(&out->body, J_OPEN_ARRAY("backoffs"));
    for (size_t i = h.n; i-- > 0;)
        write_span(&h.spans[i], &out->body);
    pr_json(&out->body, J_CLOSE_ARRAY, J_CLOSE_OBJECT, J_END_LINE);
    if (rc != 0)
        sched_api_error_reply(out, rc);
    pr_map_fini(&h.used[STATS_SOURCE]);
    pr_map_fini(&h.used[STATS_DOMAIN]);
    pr_map_fini(&h.earliest);
    pr_arena_fini(&h.arena);
    pr_buf_fini(&h.key);
}
