#include "scheduler/api/names/known_names.h"

#include "common/base/json.h"
#include "common/base/suggest.h"
#include "common/http/workers.h"
#include "common/json/tree.h"
#include "common/sys/clock.h"
#include "scheduler/api/campaigns/campaigns.h"
#include "scheduler/api/customers/names.h"
#include "scheduler/api/gather.h"
#include "scheduler/api/in_force.h"
#include "scheduler/api/limit_rows.h"
#include "scheduler/api/tenant_access.h"
#include "scheduler/shard/customers.h"
#include "scheduler/shard/shard_internal.h"
#include "scheduler/stats/query.h"
#include "scheduler/storage/queue/event_read.h"
#include "scheduler/storage/queue/suppress_index.h"
#include "scheduler/storage/queue/tenant_mail.h"

enum { COMPARED_MAX = 1000, HISTORY_BATCH = 1024 };

struct lookup {
    struct node *node;
    struct pr_slice tenant, campaign; /* without a campaign, the tenant is looked up */
    uint64_t since_ms;                /* as sched_tenant_since_ms */
    bool found;
    struct pr_suggest similar;
    struct pr_buf best;
};

static struct pr_slice wanted(const struct lookup *l) { return l->campaign.len > 0 ? l->campaign : l->tenant; }

static void offer(struct lookup *l, struct pr_slice tenant, struct pr_slice campaign)
{
    struct pr_slice name = l->campaign.len > 0 ? campaign : tenant;
    if (l->found || name.len == 0 || (l->campaign.len > 0 && l->tenant.len > 0 && !pr_slice_eq(tenant, l->tenant)))
        return;
    struct pr_buf text = {0};
    pr_buf_add(&text, name);
    l->found = pr_slice_eq(name, wanted(l));
    pr_suggest_try(&l->similar, pr_buf_cstr(&text));
    if (l->similar.best == text.ptr) {
        pr_buf_fini(&l->best);
        l->best = text;
    } else {
        pr_buf_fini(&text);
    }
}

static void offer_tenants(struct lookup *l, char *const *names, size_t n)
{
    for (size_t i = 0; i < n; i++)
        offer(l, pr_slice_str(names[i]), PR_SLICE_LIT(""));
}

static void offer_flow(struct lookup *l, struct pr_slice name)
{
    offer(l, pr_mail_tenant_of(name), pr_mail_campaign_of(name));
}

/* ---- where names are, the cheapest first ---- */

static void in_configuration(struct lookup *l)
{
    struct pr_config *c = sched_node_config(l->node);
    offer(l, PR_SLICE_LIT(RESERVED_TENANT), PR_SLICE_LIT(""));
    offer_tenants(l, c->customers.own_tenants.names, c->customers.own_tenants.n);
    for (size_t i = 0; i < c->n_tenants; i++)
        offer_tenants(l, &c->tenants[i].name, 1);
    for (size_t i = 0; i < c->n_pools; i++)
        offer_tenants(l, c->pools[i].tenants, c->pools[i].n_tenants);
    for (size_t i = 0; i < c->n_routes; i++)
        offer_tenants(l, c->routes[i].tenants.names, c->routes[i].tenants.n);
    for (size_t i = 0; i < c->events.n_consumers; i++)
        offer_tenants(l, c->events.consumers[i].tenants, c->events.consumers[i].n_tenants);
    for (size_t i = 0; i < c->ingress.n_listeners; i++) {
        const struct pr_conf_marks *m = &c->ingress.listeners[i].marks;
        offer(l, pr_slice_str(m->tenant), pr_slice_str(m->campaign));
    }
    for (size_t i = 0; i < c->ingress.auth.n_logins; i++) {
        const struct pr_conf_marks *m = &c->ingress.auth.logins[i].marks;
        offer(l, pr_slice_str(m->tenant), pr_slice_str(m->campaign));
    }
    pr_config_unref(c);
}

static void in_customers(struct lookup *l)
{
    const struct cust_query some = {.kind = CUST_TENANT, .limit = COMPARED_MAX};
    struct pr_arena arena = {0};
    struct cust_object o;
    struct cust_page page;
    uint64_t bytes = 0;
    if (l->campaign.len > 0 || !sched_api_has_state(l->node, 0))
        return;
    l->found = sched_customers_get(l->node->customers, CUST_TENANT, l->tenant, &arena, &o) == 0 ||
               (pr_suppress_space(l->node->replicas.of[0]->stage, l->tenant, &bytes) == 0 && bytes > 0);
    if (!l->found && sched_customers_list(l->node->customers, &some, &arena, &page) == 0)
        for (size_t i = 0; i < page.n; i++)
            offer(l, page.items[i].name, PR_SLICE_LIT(""));
    pr_arena_fini(&arena);
}

static bool on_campaign(void *data, struct pr_slice name, const struct wire_campaign *c)
{
    struct lookup *l = data;
    (void)c;
    offer_flow(l, name);
    return !l->found;
}

static void on_balance(void *data, struct pr_slice tenant, const struct event_balance *b)
{
    (void)b;
    offer(data, tenant, PR_SLICE_LIT(""));
}

static void in_replicas(struct lookup *l)
{
    REPLICAS_EACH (i, &l->node->replicas) {
        struct shard *s = l->node->replicas.of[i];
        if (l->found || !sched_api_has_state(l->node, i))
            continue;
        if (l->campaign.len > 0)
            (void)!pr_campaigns_each(s->stage, l->tenant, PR_SLICE_LIT(""), on_campaign, l);
        else if (pr_fsm_queued(s->fsm, l->tenant).messages > 0)
            l->found = true;
        else
            (void)!pr_events_balances(s->stage, &(struct event_head){0}, on_balance, l);
    }
}

static void in_suspensions(struct lookup *l)
{
    struct suspensions all = {.of = SUSPENSION_OF_MAIL, .now_ms = pr_clock_now().wall.ms};
    if (sched_api_has_state(l->node, 0) && sched_api_suspensions_add(l->node, 0, &all) == 0)
        for (size_t i = 0; i < all.n; i++)
            if (sched_suspension_is_of_core(all.items[i]->scope))
                offer_flow(l, sched_suspension_subject(all.items[i]->name));
    sched_suspensions_fini(&all);
}

static void ask_statistics(struct lookup *l, bool for_all_names)
{
    const enum stats_dimension of = l->campaign.len > 0 ? STATS_CAMPAIGN : STATS_TENANT;
    struct stats_query q = {.of = {.from_s = 1, .now_s = pr_clock_now().wall.ms / 1000}, .grouped = 1U << of};
    struct stats_result r;
    q.of.not_before_s = tenure_first_minute_s(l->since_ms);
    q.limit = COMPARED_MAX;
    if (l->campaign.len > 0 && l->tenant.len > 0)
        stats_filter_by(&q.of.filter, STATS_TENANT, l->tenant);
    if (!for_all_names)
        stats_filter_by(&q.of.filter, of, wanted(l));
    if (sched_stats_query(l->node->replicas.of[0]->stage, &q, &r) == 0)
        for (size_t i = 0; i < r.n_rows; i++)
            if (!r.rows[i]->other)
                offer(l, of == STATS_TENANT ? r.rows[i]->names.of[of] : l->tenant, r.rows[i]->names.of[STATS_CAMPAIGN]);
    sched_stats_result_fini(&r);
}

static void in_statistics(struct lookup *l)
{
    if (!sched_api_has_state(l->node, 0))
        return;
    ask_statistics(l, false);
    if (!l->found)
        ask_statistics(l, true);
}

static void offer_envelopes(struct lookup *l, struct pr_slice events)
{
    struct pr_arena arena = {0};
    struct history_event e;
    struct mail_envelope v;
    while (sched_history_next(&events, &e))
        if (e.kind == HISTORY_RECEIVED && tenure_date_of_message(e.msg_id) >= l->since_ms &&
            pr_wire_envelope_decode(e.text[0], &arena, &v) == 0)
            offer(l, v.tenant, v.campaign);
    pr_arena_fini(&arena);
}

static void in_history(struct lookup *l)
{
    struct pr_buf events = {0};
    REPLICAS_EACH (i, &l->node->replicas) {
        struct history *h = sched_shard_history(l->node->replicas.of[i]);
        uint64_t at = 0, end = UINT64_MAX;
        (void)sched_history_after(h, l->tenant, &end, 0, &events);
        while (at < end && !l->found) {
            pr_buf_clear(&events);
            (void)sched_history_after(h, l->tenant, &at, HISTORY_BATCH, &events);
            offer_envelopes(l, pr_buf_slice(&events));
        }
    }
    pr_buf_fini(&events);
}

/* ---- the answer ---- */

static bool look_up(struct lookup l, struct pr_buf *reterr)
{
    static void (*const places[])(struct lookup *) = {in_configuration, in_customers,  in_replicas,
                                                      in_suspensions,   in_statistics, in_history};
    pr_suggest_init(&l.similar, wanted(&l));
    for (size_t i = 0; i < PR_ARRAY_LEN(places) && !l.found; i++)
        places[i](&l);
    if (!l.found) {
        pr_buf_printf(reterr, "no %s \"%.*s\" is known", l.campaign.len > 0 ? "campaign" : "tenant",
                      PR_SLICE_ARG(pr_slice_head(wanted(&l), CMD_NAME_MAX)));
        if (l.campaign.len > 0 && l.tenant.len > 0)
            pr_buf_printf(reterr, " for the tenant %.*s", PR_SLICE_ARG(l.tenant));
        if (l.best.len > 0)
            pr_buf_printf(reterr, "; did you mean \"%s\"?", pr_buf_cstr(&l.best));
    }
    pr_buf_fini(&l.best);
    return l.found;
}

/* A tenant learns nothing about the names of others. */
static bool look_up_both(struct node *n, const struct pr_http_request *req, struct pr_slice tenant,
                         struct pr_slice campaign, struct pr_buf *reterr)
{
    const struct pr_slice caller = sched_api_tenant(req);
    struct lookup l = {
        .node = n, .tenant = caller.len > 0 ? caller : tenant, .since_ms = sched_tenant_since_ms(n, req)};
    if (caller.len == 0 && tenant.len > 0 && !look_up(l, reterr))
        return false;
    l.campaign = campaign;
    return campaign.len == 0 || look_up(l, reterr);
}

/* The name may just have been made through another node. */
static bool are_known(struct node *n, const struct pr_http_request *req, struct pr_slice tenant,
                      struct pr_slice campaign, struct pr_buf *reterr)
{
    bool known = look_up_both(n, req, tenant, campaign, reterr);
    if (known || n->join == NULL)
        return known;
    pr_http_away(req, true);
    (void)!sched_api_catch_up(n);
    pr_http_away(req, false);
    pr_buf_clear(reterr);
    return look_up_both(n, req, tenant, campaign, reterr);
}

static struct pr_slice text_of(const json_t *o, const char *member) { return pr_slice_str(pr_tree_text(o, member)); }

/* These make no new name, and their answer says if there was nothing to end. */
static bool ends_something(const json_t *body)
{
    return pr_slice_eq_str(text_of(body, "action"), "resume") || pr_slice_eq_str(text_of(body, "action"), "remove");
}

static bool rows_are_known(struct node *n, const struct pr_http_request *req, const json_t *rows, struct pr_buf *reterr)
{
    json_t *seen = json_object();
    bool known = true;
    for (size_t i = 0; known && i < json_array_size(rows); i++) {
        const char *tenant = pr_tree_text(json_array_get(rows, i), "tenant");
        if (json_object_get(seen, tenant) == NULL)
            known = are_known(n, req, pr_slice_str(tenant), PR_SLICE_LIT(""), reterr);
        pr_tree_put(seen, tenant, json_true());
    }
    json_decref(seen);
    return known;
}

/* Only the node that is asked first judges, because others may know less. */
bool sched_names_refuse(struct node *n, const struct pr_http_request *req, const struct api_operation *op,
                        struct pr_http_response *out)
{
    if (!op->names || n->replicas.end == 0 || sched_forward_hop(req) == PR_HTTP_LAST_HOP)
        return false;
    struct pr_buf why = {0};
    json_t *body = pr_tree_parse(pr_http_body(req));
    const json_t *confirmed = json_object_get(body, "new_name");
    if (confirmed != NULL && !json_is_boolean(confirmed) && !json_is_null(confirmed))
        pr_http_error(out, 400, "invalid", "new_name must be true or false");
    else if (!json_is_true(confirmed) && !ends_something(body) &&
             !(are_known(n, req, text_of(body, "tenant"), text_of(body, "campaign"), &why) &&
               rows_are_known(n, req, json_object_get(body, "addresses"), &why)))
        pr_http_error(out, 409, "unknown_name", "%s", pr_buf_cstr(&why));
    json_decref(body);
    pr_buf_fini(&why);
    return out->status >= 400;
}

void sched_api_names(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    const struct pr_slice tenant = pr_slice_str(pr_http_query(req, "tenant"));
    struct pr_buf why = {0};
    if (sched_tenant_refuse_other(req, tenant, out))
        return;
    bool known = are_known(data, req, tenant, pr_slice_str(pr_http_query(req, "campaign")), &why);
    pr_json(&out->body, J_OBJECT(NULL, J_BOOL("known", known), J_SLICE_IF("message", pr_buf_slice(&why))), J_END_LINE);
    pr_buf_fini(&why);
}
