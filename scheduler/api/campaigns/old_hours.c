/* Sending hours outlast their campaign's mail, because another run may follow. They go when it has long been idle. */
#include "scheduler/api/campaigns/campaigns.h"

enum { KEPT_DAYS = 90, EXAMINED_MAX = 8, WRITE_MS = 1000 };

static bool is_old(uint64_t at_ms, uint64_t now_ms)
{
    return at_ms + (uint64_t)KEPT_DAYS * HOURS_DAY_MINUTES * HOURS_MINUTE_MS < now_ms;
}

static bool is_idle(struct node *n, const struct pr_http_request *req, struct pr_slice name)
{
    const struct campaign_query q = {pr_mail_tenant_of(name), pr_mail_campaign_of(name), .limit = 1};
    struct campaign_list l;
    sched_api_campaigns_read(n, req, &q, &l);
    const struct campaign_facts *f = l.n > 0 ? &l.items[0].facts : NULL;
    bool idle = f != NULL && !f->partial && f->counts.recipients == 0 && is_old(f->counts.last_ms, l.stops.now_ms) &&
                l.items[0].hours != NULL && is_old(l.items[0].hours->set_ms, l.stops.now_ms);
    sched_api_campaigns_fini(&l);
    return idle;
}

/* Each call begins at another place, so that campaigns which go on for ever hide no others. */
void sched_api_drop_old_hours(struct node *n, const struct pr_http_request *req, const struct campaign_list *l)
{
    const struct pr_map *all = &l->hours.campaigns;
    size_t it = all->cap == 0 ? 0 : l->stops.now_ms % all->cap;
    for (size_t i = 0, examined = 0; i <= pr_map_count(all) && examined < EXAMINED_MAX; i++) {
        const struct campaign_hours *h = pr_map_next(all, &it, NULL);
        it = h == NULL ? 0 : it;
        if (h == NULL || !is_old(h->set_ms, l->stops.now_ms))
            continue;
        examined++;
        if (is_idle(n, req, h->name))
            (void)!sched_write_row(n->writes, 0, &(struct pr_row){ROW_HOURS, h->name, .gone = true}, WRITE_MS);
    }
}
