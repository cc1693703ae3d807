#include "scheduler/core/internal.h"
#include "scheduler/core/quota_purse.h"
#include "tests/support/support.h"

struct sums {
    size_t count[SCHED_WHERE_NR];
    size_t jobs;
};

static size_t check_ring(const struct flow *f, struct sums *sums)
{
    struct pr_list *it, *tmp;
    const struct job *before = NULL;
    size_t n = 0;
    pr_list_foreach (it, tmp, (struct pr_list *)(uintptr_t)&f->ring) {
        const struct job *j = pr_list_entry(it, struct job, link);
        pr_assert(j->state == SCHED_READY && j->flow == f && j->lane == NULL && j->dest == NULL && j->credit == NULL);
        pr_assert(before == NULL || key_cmp(&before->key, &j->key) < 0);
        before = j;
        n++;
    }
    pr_assert(n == f->ring_n);
    sums->count[SCHED_READY] += n;
    sums->jobs += n;
    return n;
}

static void check_flow(const struct sched *s, const struct flow *f, struct sums *sums)
{
    check_ring(f, sums);
    const struct tenant_stop *stop = sched_tenant_stop(f->tenant, f->class_);
    sched_tenant_stops_find(s, f->tenant);
    pr_assert(stop == sched_tenant_stop(f->tenant, f->class_));
    pr_assert(f->queue->tenant == sched_flow_turns(f));
    if (sched_flow_is_stopped(f)) {
        pr_assert(f->ring_n == 0 && !f->in_heap && f->backlog == 0 && !pr_timer_armed(&f->timer));
        return;
    }
    bool unread = !f->cold && f->head_due <= s->now.wall.ms;
    bool work = f->ring_n > 0 || unread || f->flush != NULL;
    /* Time may have passed since the flow was updated; then its timer is armed and overdue. */
    bool overdue = unread && pr_timer_armed(&f->timer);
    /* The wall clock may have been set back since then; then the flow is read once without result. */
    bool early = f->in_heap && f->ring_n == 0 && f->head_due != UINT64_MAX && f->head_due > s->now.wall.ms;
    pr_assert(f->in_heap == work || overdue || early);
    pr_assert(f->cold || f->head_due == UINT64_MAX || pr_timer_armed(&f->timer) || f->in_heap);
    pr_assert(pr_list_linked(&f->loaded) == (f->ring_n > 0));
    pr_assert(f->queue->dest->n_flows > 0 && pr_list_linked(&f->of_dest));
}

static size_t check_heap(const struct queue *q, const struct flow *f, uint64_t due)
{
    size_t n = 0;
    for (; f != NULL; f = f->next) {
        pr_assert(f->queue == q && f->in_heap && f->heap_due >= due);
        n += 1 + check_heap(q, f->child, f->heap_due);
    }
    return n;
}

static size_t check_campaigns(const struct queue *q)
{
    size_t n = 0;
    for (const struct pr_list *it = q->campaigns.next; it != &q->campaigns; it = it->next) {
        const struct campaign *c = pr_list_entry(it, const struct campaign, link);
        pr_assert(c->root != NULL && c->root->next == NULL && c->root->campaign == c);
        n += check_heap(q, c->root, 0);
    }
    return n;
}

static void check_dest(const struct dest *d)
{
    struct pr_list *it, *tmp;
    uint64_t avail = 0;
    size_t flows = 0, in_heap = 0, heaps = 0;
    uint64_t rows = 0;
    pr_list_foreach (it, tmp, (struct pr_list *)(uintptr_t)&d->credits) {
        const struct credit *c = pr_list_entry(it, struct credit, of_dest);
        pr_assert(c->counted > 0 && c->dest == d && c->lane->connection != 0);
        avail += c->counted;
    }
    pr_list_foreach (it, tmp, (struct pr_list *)(uintptr_t)&d->flows) {
        const struct flow *f = pr_list_entry(it, struct flow, of_dest);
        pr_assert(f->queue->dest == d);
        rows += f->rows;
        in_heap += f->in_heap && f->queue->parked_at == NULL && !f->queue->over_share;
        flows++;
    }
    for (int c = 0; c < MAIL_CLASS_NR; c++) {
        pr_list_foreach (it, tmp, (struct pr_list *)(uintptr_t)&d->classes[c].queues) {
            const struct queue *q = pr_list_entry(it, struct queue, link);
            pr_assert(q->dest == d && q->class_ == c && !pr_list_empty(&q->campaigns));
            heaps += check_campaigns(q);
        }
    }
    pr_assert(avail == d->avail && rows == d->rows);
    pr_assert(flows == d->n_flows && in_heap == heaps);
}

static void check_lane(const struct sched *s, const struct lane *l, struct sums *sums)
{
    struct pr_list *it, *tmp;
    size_t active = 0;
    pr_list_foreach (it, tmp, (struct pr_list *)(uintptr_t)&l->jobs) {
        const struct job *j = pr_list_entry(it, struct job, link);
        pr_assert(j->lane == l && (job_active((enum sched_where)j->state) || j->state == SCHED_COMMITTING));
        pr_assert(j->state != SCHED_INFLIGHT || (l->connection != 0 && j->connection == l->connection));
        pr_assert(j->credit == NULL || (j->credit->lane == l && j->credit->dest == j->dest));
        active += job_active((enum sched_where)j->state);
        sums->count[j->state]++;
        sums->jobs++;
    }
    pr_list_foreach (it, tmp, (struct pr_list *)(uintptr_t)&l->held) {
        const struct job *j = pr_list_entry(it, struct job, link);
        pr_assert(j->lane == l && j->state == SCHED_HELD && j->dest != NULL);
        sums->count[SCHED_HELD]++;
        sums->jobs++;
    }
    pr_assert(active == l->active);
    pr_assert(l->connection == 0 || pr_map_get(&s->lanes_by_id, l->connection) == l);
}

static void check_loose(const struct pr_list *list, enum sched_where state, struct sums *sums)
{
    struct pr_list *it, *tmp;
    pr_list_foreach (it, tmp, (struct pr_list *)(uintptr_t)list) {
        const struct job *j = pr_list_entry(it, struct job, link);
        pr_assert(j->state == state && j->lane == NULL);
        sums->count[state]++;
        sums->jobs++;
    }
}

static void check_purses(const struct sched *s)
{
    size_t it = 0;
    for (const struct purse *p; (p = pr_map_next(&s->quotas->purses, &it, NULL)) != NULL;) {
        uint64_t want = 0;
        for (const struct pr_list *n = p->parked.next; n != &p->parked; n = n->next) {
            const struct queue *q = pr_list_entry(n, const struct queue, link);
            pr_assert(q->parked_at == p && !pr_list_empty(&q->campaigns) &&
                      (q->told == 0 || p->limit.connections != 0 || p->limit.calendar));
            want += q->want;
        }
        pr_assert(want == p->want && pr_list_linked(&p->spares) == (p->spare > 0) && (p->refs > 0 || p->busy == 0));
    }
}

static void check_backlog(const struct sched *s)
{
    uint64_t of_flows = 0, of_queues = 0, told = 0, of_dests = 0;
    size_t it = 0;
    for (const struct flow *f; (f = pr_map_next(&s->flows, &it, NULL)) != NULL;)
        of_flows += f->backlog;
    it = 0;
    for (const struct queue *q; (q = pr_map_next(&s->queues, &it, NULL)) != NULL;) {
        pr_assert(q->wallet != NULL || q->told == q->backlog);
        of_queues += q->backlog;
        told += q->told;
    }
    for (size_t i = 0; i < s->n_dests; i++)
        of_dests += s->dests[i] == NULL ? 0 : s->dests[i]->backlog;
    pr_assert(of_flows == of_queues && told == of_dests);
    check_purses(s);
}

static void add_group(struct group *sum, const struct group *g)
{
    sum->rows += g->rows;
    sum->backlog += g->backlog;
    sum->busy += g->busy;
}

void sched_check_invariants(const struct sched *s)
{
    struct sums sums = {{0}, 0};
    size_t it = 0, flow_jobs = 0;
    uint64_t rows = 0;
    struct group of_dests = {0}, of_groups = {0};
    const struct flow *f;
    while ((f = pr_map_next(&s->flows, &it, NULL)) != NULL) {
        check_flow(s, f, &sums);
        flow_jobs += f->jobs;
        rows += f->rows;
    }
    for (size_t i = 0; i < s->n_dests; i++)
        if (s->dests[i] != NULL) {
            check_dest(s->dests[i]);
            add_group(&of_dests, &(struct group){s->dests[i]->rows, s->dests[i]->backlog,
                                                 s->dests[i]->active + s->dests[i]->held});
        }
    for (size_t i = 0; i < SCHED_GROUPS_MAX; i++)
        add_group(&of_groups, &s->groups[i]);
    pr_assert(memcmp(&of_dests, &of_groups, sizeof of_dests) == 0);
    uint64_t of_tenants = 0, active = 0;
    const struct tenant *t;
    for (it = 0; (t = pr_map_next(&s->tenants, &it, NULL)) != NULL;) {
        of_tenants += t->rows;
        active += t->active;
        pr_assert(pr_list_empty(&t->over_share) || pr_list_linked(&t->over_share_link));
    }
    pr_assert(of_tenants == rows && active == s->active);
    check_backlog(s);
    struct pr_list *n, *tmp;
    pr_list_foreach (n, tmp, (struct pr_list *)(uintptr_t)&s->lanes)
        check_lane(s, pr_list_entry(n, struct lane, link), &sums);
    check_loose(&s->refused, SCHED_HELD, &sums);
    check_loose(&s->quarantined, SCHED_QUARANTINED, &sums);
    pr_assert(sums.jobs == s->jobs.count && flow_jobs == s->jobs.count && rows == s->rows);
    for (int state = 0; state < SCHED_WHERE_NR; state++)
        pr_assert(sums.count[state] == s->count[state]);
    pr_assert(s->active == s->count[SCHED_PROPOSED] + s->count[SCHED_ISSUING] + s->count[SCHED_INFLIGHT]);
}

void sched_retry_row(struct sched *s, struct pr_now now, const struct sched_row *row)
{
    sched_step_begin(s, now);
    struct flow *f = sched_flow_find(s, row->flow);
    if (f != NULL && sched_job_find(s, row->key.msg_id, row->key.group) == NULL) {
        struct job *j = sched_job_new(s, f, row, true);
        j->forced = row->key.due_ms > now.wall.ms;
        sched_job_move(s, j, SCHED_READY, NULL);
        sched_flow_update(s, f);
        sched_dispatch(s, f->queue->dest);
    }
    sched_step_end(s);
}
