/* tenant_stop.c - tenants and campaigns that the operator has suspended. A suspension writes nothing, and needs no memory for mail: a
 * stopped flow has no ready jobs, no timer and no place in a heap, and counts in no backlog. So others get its share. Rows that are
 * filed meanwhile only move the flow's cursor and head_due; when the suspension ends, the flow is read from there on.
 *
 * The shell stores suspensions and replicates them. They end at their time, or when the shell ends them. */
#include "scheduler/core/internal.h"

/* Mail of a campaign waits for three suspensions: of its tenant, of the campaign, and of the tenant's campaign of that name. */
const struct tenant_stop *sched_tenant_stop_find(const struct sched *s, struct pr_slice name)
{
    struct pr_slice tenant = pr_mail_tenant_of(name), campaign = pr_mail_campaign_of(name);
    if (s->stops.count == 0)
        return NULL;
    const struct tenant_stop *stop = pr_map_get_str(&s->stops, tenant);
    for (int all = 0; all < 2 && stop == NULL && campaign.len > 0; all++) {
        struct pr_buf text = {0};
        pr_mail_flow_campaign(all ? pr_slice("", 0) : tenant, campaign, &text);
        stop = pr_map_get_str(&s->stops, pr_buf_slice(&text));
        pr_buf_fini(&text);
    }
    if (stop == NULL)
        stop = pr_map_get_str(&s->stops, PR_SLICE_LIT(SCHED_UNREAD_TENANTS));
    return stop != NULL ? stop : pr_map_get_str(&s->stops, PR_SLICE_LIT(SCHED_ALL_TENANTS));
}

static void apply(struct sched *s)
{
    size_t it = 0;
    for (struct tenant *t; (t = pr_map_next(&s->tenants, &it, NULL)) != NULL;) {
        const struct tenant_stop *stop = sched_tenant_stop_find(s, pr_slice(t->name, t->name_len));
        t->changed = stop != t->stop;
        t->stop = stop;
    }
    it = 0;
    for (struct flow *f; (f = pr_map_next(&s->flows, &it, NULL)) != NULL;) {
        if (!f->tenant->changed)
            continue;
        sched_flow_update(s, f);
        if (f->tenant->stop == NULL)
            sched_dispatch(s, f->queue->dest);
    }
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

void sched_suspend_tenant(struct sched *s, struct pr_now now, struct pr_slice tenant, pr_mono until)
{
    sched_step_begin(s, now);
    struct tenant_stop *stop = pr_map_get_str(&s->stops, tenant);
    if (stop == NULL) {
        stop = pr_new(struct tenant_stop);
        stop->tenant = pr_strndup(tenant.ptr, tenant.len);
        (void)pr_map_put_str(&s->stops, tenant, stop);
        apply(s);
    }
    stop->until = until;
    look_ahead(s);
    sched_step_end(s);
}

void sched_resume_tenant(struct sched *s, struct pr_now now, struct pr_slice tenant)
{
    sched_step_begin(s, now);
    end(s, tenant);
    look_ahead(s);
    sched_step_end(s);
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

void sched_tenant_stops_fini(struct sched *s)
{
    size_t it = 0;
    for (struct tenant_stop *stop; (stop = pr_map_next(&s->stops, &it, NULL)) != NULL;) {
        pr_free(stop->tenant);
        pr_free(stop);
    }
    pr_map_fini(&s->stops);
}
