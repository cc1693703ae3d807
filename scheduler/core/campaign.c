/* The campaigns of a queue take turns, one message each, so a small one does not wait for the end of a large one. */
#include "scheduler/core/internal.h"

void sched_campaign_join(struct sched *s, struct flow *f)
{
    const void *key[] = {f->queue, f->tenant};
    struct pr_slice name = pr_slice((const char *)key, sizeof key);
    f->campaign = f->tenant == f->queue->tenant ? &f->queue->unnamed : pr_map_get_str(&s->campaigns, name);
    if (f->campaign == NULL) {
        f->campaign = pr_new(struct campaign);
        (void)pr_map_put_str(&s->campaigns, name, f->campaign);
    }
    if (f->campaign->n_flows++ == 0)
        pr_list_init(&f->campaign->link);
}

void sched_campaign_leave(struct sched *s, struct flow *f)
{
    const void *key[] = {f->queue, f->tenant};
    if (--f->campaign->n_flows == 0 && f->campaign != &f->queue->unnamed)
        pr_free(pr_map_del_str(&s->campaigns, pr_slice((const char *)key, sizeof key)));
    f->campaign = NULL;
}

struct flow *sched_campaign_next(const struct queue *q)
{
    return pr_list_empty(&q->campaigns) ? NULL : pr_list_entry(q->campaigns.next, struct campaign, link)->root;
}

void sched_campaign_served(const struct flow *f)
{
    pr_list_remove(&f->campaign->link);
    pr_list_push_back(&f->queue->campaigns, &f->campaign->link);
}

uint64_t sched_campaigns_due(const struct queue *q)
{
    uint64_t due = UINT64_MAX;
    for (const struct pr_list *it = q->campaigns.next; it != &q->campaigns; it = it->next) {
        const struct flow *first = pr_list_entry(it, const struct campaign, link)->root;
        uint64_t sendable = PR_MAX(first->heap_due, first->tenant->opened_ms);
        due = PR_MIN(due, sendable);
    }
    return due;
}
