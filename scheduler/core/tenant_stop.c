/* tenant_stop.c - tenants and campaigns that the operator has suspended. A suspension writes nothing, and needs no memory for mail: a
 * stopped flow has no ready jobs, no timer and no place in a heap, and counts in no backlog. So others get its share. Rows that are
 * filed meanwhile only move the flow's cursor and head_due; when the suspension ends, the flow is read from there on.
 *
 * The shell stores suspensions and replicates them. They end at their time, or when the shell ends them. */
#include "scheduler/core/internal.h"
#include "scheduler/core/share.h"

/* A suspension wins against a rate; otherwise the first one counts. */
static void consider(const struct sched *s, struct pr_slice name, const struct tenant_stop *found[2])
{
    const struct tenant_stop *stop = pr_map_get_str(&s->stops, name);
    for (int i = 0; stop != NULL && i < (stop->leeway.transactional ? 1 : 2); i++)
        if (found[i] == NULL || (found[i]->leeway.rate_count != 0 && stop->leeway.rate_count == 0))
            found[i] = stop;
}

static void consider_both(const struct sched *s, struct pr_slice name, const struct tenant_stop *found[2])
{
    struct pr_buf marked = {0};
    pr_buf_str(&marked, SCHED_GUARD_MARK);
    pr_buf_add(&marked, name);
    consider(s, name, found);
    consider(s, pr_buf_slice(&marked), found);
    pr_buf_fini(&marked);
}

static void consider_hours(const struct sched *s, struct pr_slice name, const struct tenant_stop *found[2])
{
    struct pr_buf marked = {0};
    pr_buf_str(&marked, SCHED_HOURS_MARK);
    pr_mail_flow_campaign(pr_mail_tenant_of(name), pr_mail_campaign_of(name), &marked);
    consider(s, pr_buf_slice(&marked), found);
    pr_buf_fini(&marked);
}

/* Mail of a campaign waits for three suspensions: of its tenant, of the campaign, and of the tenant's campaign of that name. */
static void find(const struct sched *s, struct pr_slice name, const struct tenant_stop *ret[2])
{
    struct pr_slice tenant = pr_mail_tenant_of(name), campaign = pr_mail_campaign_of(name);
    ret[0] = ret[1] = NULL;
    if (s->stops.count == 0)
        return;
    consider_both(s, tenant, ret);
    for (int all = 0; all < 2 && campaign.len > 0; all++) {
        struct pr_buf text = {0};
        pr_mail_flow_campaign(all ? pr_slice("", 0) : tenant, campaign, &text);
        consider_both(s, pr_buf_slice(&text), ret);
        pr_buf_fini(&text);
    }
    if (campaign.len > 0) {
        consider_hours(s, name, ret);
        consider(s, PR_SLICE_LIT(SCHED_ALL_CAMPAIGNS), ret);
    }
    consider(s, PR_SLICE_LIT(SCHED_UNREAD_TENANTS), ret);
    consider(s, PR_SLICE_LIT(SCHED_ALL_TENANTS), ret);
}

void sched_tenant_stops_find(const struct sched *s, struct tenant *t) { find(s, pr_slice(t->name, t->name_len), t->stop); }

bool sched_has_tenant_stops(const struct sched *s) { return s->stops.count > 0; }

bool sched_campaign_is_restrained(const struct sched *s, struct pr_slice campaign, uint32_t flow)
{
    const struct flow *f = sched_flow_find(s, flow);
    const struct tenant_stop *stop[2];
    find(s, campaign, stop);
    return stop[f->class_ == MAIL_CLASS_TRANSACTIONAL] != sched_tenant_stop(f->tenant, f->class_);
}

struct tenant *sched_flow_turns(const struct flow *f)
{
    struct tenant *t = f->tenant;
    return sched_flow_is_stopped(f) || sched_tenant_stop(t, f->class_) == sched_tenant_stop(t->turns, f->class_) ? t->turns : t;
}

static bool is_slowed(const struct tenant *t)
{
    return (t->stop[0] != NULL && t->stop[0]->leeway.rate_count != 0) || (t->stop[1] != NULL && t->stop[1]->leeway.rate_count != 0);
}

static bool is_of_hours(const struct tenant_stop *stop) { return stop != NULL && stop->tenant[0] == SCHED_HOURS_MARK[0]; }

static void arrange(struct sched *s, struct flow *f)
{
    const struct queue q = *f->queue;
    if (q.tenant->rate_changed)
        sched_quota_reopen(s, f->queue);
    if (!f->tenant->changed)
        return;
    sched_flow_update(s, f);
    if (sched_flow_turns(f) != q.tenant) {
        sched_flow_detach(s, f);
        sched_flow_attach(s, f, sched_queue_get(s, q.dest, (enum mail_class)q.class_, sched_flow_turns(f), q.weight, q.counted));
    }
}

static void arrange_all(struct sched *s)
{
    struct flow *page[SCHED_FLOW_PAGE];
    size_t cursor = 0;
    for (size_t n; (n = sched_flow_page(s, &cursor, page)) > 0;)
        for (size_t i = 0; i < n; i++)
            if (page[i]->tenant->changed || page[i]->tenant->turns->changed)
                arrange(s, page[i]);
}

static void apply(struct sched *s)
{
    bool any_changed = false;
    size_t it = 0;
    for (struct tenant *t; (t = pr_map_next(&s->tenants, &it, NULL)) != NULL;) {
        const struct tenant_stop *before[2] = {t->stop[0], t->stop[1]};
        bool was_slowed = is_slowed(t);
        sched_tenant_stops_find(s, t);
        t->changed = before[0] != t->stop[0] || before[1] != t->stop[1];
        if (t->changed && is_of_hours(before[0]))
            t->opened_ms = s->now.wall.ms;
        any_changed = any_changed || t->changed;
        t->rate_changed = t->changed && (was_slowed || is_slowed(t));
    }
    if (!any_changed)
        return;
    arrange_all(s);
    for (struct pr_list *l = s->lanes.next; l != &s->lanes; l = l->next) {
        struct pr_list *credits = &pr_list_entry(l, struct lane, link)->credits;
        for (struct pr_list *c = credits->next; c != credits; c = c->next)
            sched_dispatch(s, pr_list_entry(c, struct credit, of_lane)->dest);
    }
    sched_demand_spread(s);
}

static void look_ahead(struct sched *s)
{
    size_t it = 0;
    s->stops_next = PR_MONO_NEVER;
    for (const struct tenant_stop *stop; (stop = pr_map_next(&s->stops, &it, NULL)) != NULL;)
        if (stop->until.ms < s->stops_next.ms)
            s->stops_next = stop->until;
}

static void end(struct sched *s, struct pr_slice name)
{
    struct tenant_stop *stop = pr_map_del_str(&s->stops, name);
    if (stop == NULL)
        return;
    apply(s);
    pr_free(stop->tenant);
    pr_free(stop);
}

void sched_restrain_tenant(struct sched *s, struct pr_now now, struct pr_slice tenant, pr_mono until, struct sched_leeway leeway)
{
    sched_step_begin(s, now);
    struct tenant_stop *stop = pr_new(struct tenant_stop), *before = pr_map_del_str(&s->stops, tenant);
    *stop = (struct tenant_stop){before != NULL ? before->tenant : pr_strndup(tenant.ptr, tenant.len), until, leeway};
    (void)pr_map_put_str(&s->stops, tenant, stop);
    apply(s);
    if (before != NULL || until.ms < s->stops_next.ms)
        look_ahead(s);
    pr_free(before);
    sched_step_end(s);
}

void sched_suspend_tenant(struct sched *s, struct pr_now now, struct pr_slice tenant, pr_mono until)
{
    sched_restrain_tenant(s, now, tenant, until, (struct sched_leeway){0});
}

void sched_resume_tenant(struct sched *s, struct pr_now now, struct pr_slice tenant)
{
    sched_step_begin(s, now);
    end(s, tenant);
    look_ahead(s);
    sched_step_end(s);
}

static void free_stops(struct pr_map *stops)
{
    size_t it = 0;
    for (struct tenant_stop *stop; (stop = pr_map_next(stops, &it, NULL)) != NULL;) {
        pr_free(stop->tenant);
        pr_free(stop);
    }
    pr_map_fini(stops);
}

/* Many may change in the same minute, so the flows are arranged once for all. */
bool sched_close_campaigns(struct sched *s, struct pr_now now, const struct pr_slice *names, size_t n)
{
    struct pr_map opened = {0};
    struct pr_buf marked = {0};
    bool changed = false;
    size_t it = 0;
    sched_step_begin(s, now);
    for (struct tenant_stop *stop; (stop = pr_map_next(&s->stops, &it, NULL)) != NULL;)
        if (is_of_hours(stop))
            (void)pr_map_put_str(&opened, pr_slice_str(stop->tenant), stop);
    for (size_t i = 0; i < n; i++) {
        pr_buf_clear(&marked);
        pr_buf_printf(&marked, SCHED_HOURS_MARK "%.*s", PR_SLICE_ARG(names[i]));
        if (pr_map_del_str(&opened, pr_buf_slice(&marked)) != NULL)
            continue;
        struct tenant_stop *stop = pr_new(struct tenant_stop);
        *stop = (struct tenant_stop){pr_strndup(marked.ptr, marked.len), .until = PR_MONO_NEVER};
        (void)pr_map_put_str(&s->stops, pr_buf_slice(&marked), stop);
        changed = true;
    }
    it = 0;
    for (struct tenant_stop *stop; (stop = pr_map_next(&opened, &it, NULL)) != NULL;) {
        (void)pr_map_del_str(&s->stops, pr_slice_str(stop->tenant));
        changed = true;
    }
    if (changed)
        apply(s);
    free_stops(&opened);
    pr_buf_fini(&marked);
    sched_step_end(s);
    return changed;
}

uint64_t sched_row_sendable_ms(const struct sched *s, const struct sched_row *row)
{
    const struct flow *f = sched_flow_find(s, row->flow);
    return f == NULL ? row->key.due_ms : PR_MAX(row->key.due_ms, f->tenant->opened_ms);
}

/* Starts again after each removal, because the map may have moved its entries. */
void sched_tenant_stops_expire(struct sched *s)
{
    while (s->stops_next.ms <= s->now.mono.ms) {
        size_t it = 0;
        const struct tenant_stop *stop;
        while ((stop = pr_map_next(&s->stops, &it, NULL)) != NULL && stop->until.ms > s->now.mono.ms)
            continue;
        pr_assert(stop != NULL);
        end(s, pr_slice_str(stop->tenant));
        look_ahead(s);
    }
}

void sched_tenant_stops_fini(struct sched *s) { free_stops(&s->stops); }
