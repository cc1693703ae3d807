/* pick.c - chooses the next job of a destination: class by stride, tenant by deficit round robin, campaign in turn, flow by due time and arrival.
 *
 *   - Stride: each class has a pass that grows by 1/weight per job; the class with the lowest pass is served. A class
 *     that was idle starts at the present pass.
 *   - A share of the destination's credit is reserved for transactional mail, if there is enough credit to share.
 *   - Deficit round robin: the first queue of the ring sends as long as its deficit covers the cost of its next job (by
 *     size); then it gets its quantum and goes to the end.
 *   - A queue without a ticket for one of its quotas leaves the ring (quota_purse.c).
 *   - After a failure, the destination is tried with a message of another kind, if there is one.
 *   - The job goes to the first lane that has credit for the destination and room; lanes take turns. */
#include "scheduler/core/internal.h"

static const uint64_t STRIDE_ONE = 1 << 20;

bool sched_class_may_go(const struct sched *s, const struct dest *d, enum mail_class class_)
{
    uint64_t capacity = d->avail + d->active, reserve = 0;
    if (class_ != MAIL_CLASS_TRANSACTIONAL && capacity >= s->cfg.reserve_from) {
        reserve = capacity * s->cfg.reserve_percent / 100;
        if (reserve == 0 && s->cfg.reserve_percent > 0)
            reserve = 1;
    }
    return d->avail > reserve;
}

static struct dest_class *pick_class(const struct sched *s, struct dest *d, enum mail_class *ret_class)
{
    struct dest_class *best = NULL;
    for (int i = 0; i < MAIL_CLASS_NR; i++) {
        struct dest_class *c = &d->classes[i];
        if (pr_list_empty(&c->queues) || !sched_class_may_go(s, d, (enum mail_class)i))
            continue;
        if (best == NULL || c->pass < best->pass) {
            best = c;
            *ret_class = (enum mail_class)i;
        }
    }
    return best;
}

static int64_t cost_of(const struct job *j)
{
    uint64_t cost = 1 + j->size_bytes / (64 * 1024);
    return cost > SCHED_COST_MAX ? SCHED_COST_MAX : (int64_t)cost;
}

/* First flow of a queue that has a job in its ring. NULL: none now; *ret_later is set if that is not for lack of rows. */
static struct flow *queue_front(struct sched *s, struct queue *q, bool *ret_later)
{
    struct flow *f;
    while ((f = sched_campaign_next(q)) != NULL && f->ring_n == 0) {
        bool complete = sched_flow_load(s, f);
        sched_flow_update(s, f);
        sched_heap_reorder(f);
        if (!complete && f->ring_n == 0) {
            *ret_later = true;
            return NULL;
        }
    }
    return f;
}

/* A host, or a filter in between, may fail on the messages of one mailing. That must not stop the mail of all others,
 * so choose a message of clearly different size: messages of one mailing have about the same. */
static struct job *other_kind(const struct flow *f)
{
    const struct dest *d = f->queue->dest;
    struct job *first = pr_list_entry(f->ring.next, struct job, link);
    struct pr_list *it, *tmp;
    if (d->site_failures == 0)
        return first;
    pr_list_foreach(it, tmp, (struct pr_list *)(uintptr_t)&f->ring) {
        struct job *j = pr_list_entry(it, struct job, link);
        uint64_t more = j->size_bytes > d->failed_bytes ? j->size_bytes : d->failed_bytes;
        uint64_t less = j->size_bytes > d->failed_bytes ? d->failed_bytes : j->size_bytes;
        if (more - less > more / 8)
            return j;
    }
    return first;
}

static struct job *pick_job(struct sched *s, struct dest_class *c, bool *ret_later)
{
    while (!pr_list_empty(&c->queues)) {
        struct queue *q = pr_list_entry(c->queues.next, struct queue, link);
        if (!sched_share_may(s, q) || (q->wallet != NULL && !sched_quota_may(s, q)))
            continue;
        struct flow *f = queue_front(s, q, ret_later);
        if (*ret_later)
            return NULL;
        if (f == NULL)
            continue; /* it has left the ring */
        struct job *j = other_kind(f);
        int64_t cost = cost_of(j);
        bool alone = q->link.next == q->link.prev && q->link.next == &c->queues;
        if (alone || q->deficit >= cost) {
            q->deficit = alone ? 0 : q->deficit - cost;
            return j;
        }
        q->deficit += (int64_t)q->weight * SCHED_TENANT_QUANTUM;
        pr_list_remove(&q->link);
        pr_list_push_back(&c->queues, &q->link);
    }
    return NULL;
}

struct credit *sched_pick_credit(struct dest *d, uint32_t connection)
{
    struct pr_list *it, *tmp;
    pr_list_foreach(it, tmp, &d->credits) {
        struct credit *c = pr_list_entry(it, struct credit, of_dest);
        if ((connection != 0 && c->lane->connection != connection) || c->lane->active >= c->lane->jobs_max ||
            sched_demand_avoids(d, c->lane))
            continue;
        pr_list_remove(&c->of_dest);
        pr_list_push_back(&d->credits, &c->of_dest);
        return c;
    }
    return NULL;
}

static void issue(struct sched *s, struct job *j, struct credit *c)
{
    struct flow *f = j->flow;
    struct sched_issue out;
    sched_issue_prepare(s, j, c, SCHED_ISSUING);
    sched_flow_drained(s, f);
    sched_campaign_served(f);
    pr_list_remove(&f->loaded); /* it goes to the end */
    sched_flow_update(s, f);
    sched_heap_reorder(f);
    sched_job_to_issue(s, j, &out);
    s->act->issue(s->data, &out);
}

static bool has_bystander(const struct dest_class *c)
{
    for (const struct pr_list *it = c->queues.next; it != &c->queues; it = it->next)
        if (pr_list_entry(it, const struct queue, link)->tenant->whole->active < SCHED_SMALL_ISSUING)
            return true;
    return false;
}

/* Thousands of small hosts may have credit at once. Their jobs would keep the log busy until that credit is stale. */
static bool waits_for_log(const struct sched *s, const struct dest *d)
{
    return s->small_issuing >= SCHED_SMALL_ISSUING && d->avail > 0 && d->backlog > 0 && d->backlog < SCHED_SCAN_MAX &&
           pr_list_empty(&d->classes[MAIL_CLASS_TRANSACTIONAL].queues) &&
           !has_bystander(&d->classes[MAIL_CLASS_NORMAL]) && !has_bystander(&d->classes[MAIL_CLASS_BULK]);
}

void sched_dispatch(struct sched *s, struct dest *d)
{
    if (waits_for_log(s, d)) {
        sched_dest_wait(d, &s->waiting);
        return;
    }
    while (s->dispatching && d->avail > 0 && !d->suspended) {
        enum mail_class class_ = MAIL_CLASS_NORMAL;
        struct dest_class *c = pick_class(s, d, &class_);
        if (c == NULL)
            return;
        struct credit *credit = s->active < s->cfg.inflight_max ? sched_pick_credit(d, 0) : NULL;
        if (credit == NULL) {
            sched_dest_wait(d, &s->waiting);
            return;
        }
        bool later = false;
        struct job *j = pick_job(s, c, &later);
        if (later) {
            sched_dest_wait(d, s->jobs.count >= s->jobs.max ? &s->waiting : &s->again);
            return;
        }
        if (j == NULL)
            continue;
        d->vtime = c->pass;
        c->pass += STRIDE_ONE / s->cfg.class_weight[class_];
        issue(s, j, j->flow->queue->wallet == NULL ? credit : sched_quota_credit(s, j->flow->queue, credit));
    }
}
