/* A job in flight cannot be taken back, and a silent host keeps it for minutes. So a tenant is stopped before it has
 * them all: its queues leave their rings, as they do for a quota. */
#include "scheduler/core/share.h"

#include "common/base/shares/fair.h"
#include "scheduler/core/internal.h"

void sched_share_jobs(struct sched *s, size_t jobs) { s->shared_jobs = jobs; }

bool sched_share_admits(const struct sched *s, const struct tenant *whole)
{
    size_t all = PR_MIN(s->shared_jobs, s->cfg.inflight_max);
    return all == 0 || whole->active < pr_fair_limit(all - PR_MIN(all, s->active + 1), all);
}

bool sched_share_may(struct sched *s, struct queue *q)
{
    struct tenant *t = q->tenant->whole;
    if (sched_share_admits(s, t))
        return true;
    q->over_share = true;
    pr_list_remove(&q->link);
    pr_list_insert_after(q->class_ == MAIL_CLASS_TRANSACTIONAL ? &t->over_share : t->over_share.prev, &q->link);
    if (!pr_list_linked(&t->over_share_link))
        pr_list_push_back(&s->over_share, &t->over_share_link);
    return false;
}

void sched_share_job_ends(struct sched *s, struct tenant *whole)
{
    whole->active--;
    if (!pr_list_linked(&whole->over_share_link))
        return;
    pr_list_remove(&whole->over_share_link);
    pr_list_push_front(&s->over_share, &whole->over_share_link);
}

void sched_share_wake(struct sched *s, int tenants_max)
{
    for (int i = 0; i < tenants_max && !pr_list_empty(&s->over_share); i++) {
        struct tenant *t = pr_list_entry(s->over_share.next, struct tenant, over_share_link);
        while (!pr_list_empty(&t->over_share) && sched_share_admits(s, t)) {
            struct queue *q = pr_list_entry(pr_list_pop_front(&t->over_share), struct queue, link);
            sched_queue_join(q);
            sched_dispatch(s, q->dest);
        }
        pr_list_remove(&t->over_share_link);
        if (!pr_list_empty(&t->over_share))
            pr_list_push_back(&s->over_share, &t->over_share_link);
    }
}

struct pr_slice sched_share_exceeded(const struct sched *s)
{
    const struct tenant *largest = NULL;
    for (const struct pr_list *it = s->over_share.next; it != &s->over_share; it = it->next) {
        const struct tenant *t = pr_list_entry(it, const struct tenant, over_share_link);
        if (largest == NULL || t->active > largest->active)
            largest = t;
    }
    return largest == NULL ? PR_SLICE_LIT("") : pr_slice(largest->name, largest->name_len);
}

size_t sched_campaign_flows(const struct sched *s, struct pr_slice campaign)
{
    const struct tenant *t = pr_map_get_str(&s->tenants, campaign);
    return t == NULL ? 0 : t->refs;
}
