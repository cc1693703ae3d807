/* lane.c - lanes and their credit.
 *
 * A lane is known by its holder id across connections. While connected it has credit per destination, counted as a
 * total since its HELLO: available = allowed - issued. When the connection is lost, its jobs in flight are held:
 *   - its next inventory lists the attempt: the job is in flight again;
 *   - the inventory ends without it: the job is ready at once. With the same boot id it never arrived, and from now on
 *     the lane refuses jobs of older terms. With another boot id the process is gone; the results in its journal came
 *     first;
 *   - no inventory within the hold time: the job is ready then.
 * After a goodbye they are held too, for the inventory that comes with it.
 * Leases found at takeover are held in the same way. In quotas a held job counts only as long as the gate counts its connection. */
#include "scheduler/core/internal.h"

enum { NOTICED_MS = 5000 }; /* a lane has been silent for so long when its connection counts as lost */

static void hold(const struct sched *s, struct lane *l)
{
    l->hold_until = pr_mono_add(s->now.mono, s->cfg.hold_time_ms);
    l->tickets_until = pr_mono_add(s->now.mono, QUOTA_LOAN_MS - NOTICED_MS);
}

/* lane.c */
static struct lane *sched_lane_get(struct sched *s, uint64_t holder)
{
    struct lane *l = pr_map_get(&s->lanes_by_holder, holder);
    if (l != NULL)
        return l;
    l = pr_new(struct lane);
    l->holder = holder;
    hold(s, l);
    pr_list_init(&l->jobs);
    pr_list_init(&l->held);
    pr_list_init(&l->credits);
    pr_map_init(&l->past, 0);
    pr_list_push_back(&s->lanes, &l->link);
    (void)pr_map_put(&s->lanes_by_holder, holder, l);
    return l;
}

static uint64_t credit_key(const struct lane *l, const struct dest *d)
{
    return (uint64_t)l->connection << 32 | d->ref.id;
}

struct credit *sched_credit_find(const struct sched *s, const struct lane *l, const struct dest *d)
{
    return pr_map_get(&s->credits, credit_key(l, d));
}

void sched_credit_update(struct credit *c)
{
    struct dest *d = c->dest;
    bool usable = !c->blocked && !c->lane->draining;
    uint64_t avail = usable && c->allowed > c->issued ? c->allowed - c->issued : 0;
    if (avail > SCHED_BACKLOG_MAX)
        avail = SCHED_BACKLOG_MAX;
    d->avail = d->avail - c->counted + avail;
    c->counted = avail;
    if (avail == 0)
        pr_list_remove(&c->of_dest);
    else if (!pr_list_linked(&c->of_dest))
        pr_list_push_back(&d->credits, &c->of_dest);
}

static void credit_free(struct sched *s, struct credit *c)
{
    struct dest *d = c->dest;
    c->allowed = 0;
    c->issued = 0;
    sched_credit_update(c);
    pr_list_remove(&c->of_lane);
    pr_list_remove(&c->blocked_link);
    (void)pr_map_del(&s->credits, credit_key(c->lane, d));
    pr_free(c);
    sched_dest_release(s, d);
}

static uint64_t past_key(const struct sched *s, const struct dest *d)
{
    return pr_hash(pr_slice(d->key, d->ref.pool.len + 1 + d->ref.destination.len), s->cfg.seed);
}

void sched_credits_forget(struct sched *s, struct dest *d)
{
    struct pr_list *it, *tmp;
    pr_list_foreach(it, tmp, &s->lanes) {
        struct lane *l = pr_list_entry(it, struct lane, link);
        struct credit *c = l->connection == 0 ? NULL : sched_credit_find(s, l, d);
        if (c == NULL)
            continue;
        if (c->issued > 0)
            (void)pr_map_put(&l->past, past_key(s, d), (void *)(uintptr_t)(c->issued + 1));
        credit_free(s, c);
    }
}

static struct credit *credit_get(struct sched *s, struct lane *l, struct dest *d)
{
    struct credit *c = sched_credit_find(s, l, d);
    if (c != NULL)
        return c;
    c = pr_new(struct credit);
    c->lane = l;
    c->dest = d;
    void *past = pr_map_del(&l->past, past_key(s, d));
    c->issued = past == NULL ? 0 : (uint64_t)(uintptr_t)past - 1;
    pr_list_init(&c->of_dest);
    pr_list_init(&c->blocked_link);
    pr_list_push_back(&l->credits, &c->of_lane);
    (void)pr_map_put(&s->credits, credit_key(l, d), c);
    return c;
}

void sched_credit_block(struct sched *s, struct lane *l, struct dest *d)
{
    struct credit *c = sched_credit_find(s, l, d);
    if (c == NULL)
        return;
    c->blocked = true;
    c->blocked_until = pr_mono_add(s->now.mono, SCHED_BLOCKED_MS);
    pr_list_remove(&c->blocked_link);
    pr_list_push_back(&s->blocked, &c->blocked_link);
    sched_credit_update(c);
}

void sched_credit_unblock(struct credit *c)
{
    c->blocked = c->yields = false;
    pr_list_remove(&c->blocked_link);
    sched_credit_update(c);
}

void sched_credits_unblock(struct sched *s)
{
    struct pr_list *n;
    while ((n = pr_list_first(&s->blocked)) != NULL) {
        struct credit *c = pr_list_entry(n, struct credit, blocked_link);
        if (c->blocked_until.ms > s->now.mono.ms)
            return;
        sched_credit_unblock(c);
        sched_dispatch(s, c->dest);
    }
}

void sched_credit(struct sched *s, struct pr_now now, uint32_t lane, struct pr_slice destination, struct pr_slice pool,
                  uint64_t jobs_allowed)
{
    sched_step_begin(s, now);
    struct lane *l = pr_map_get(&s->lanes_by_id, lane);
    struct dest *d = sched_dest_find(s, destination, pool);
    if (l != NULL && d != NULL) {
        struct credit *c = credit_get(s, l, d);
        c->allowed = jobs_allowed;
        c->yields = sched_demand_others_first(s, d, l);
        if (c->yields)
            sched_credit_block(s, l, d);
        else
            sched_credit_unblock(c);
        sched_dispatch(s, d);
    }
    sched_step_end(s);
}

static void hold_jobs(struct sched *s, struct lane *l)
{
    struct pr_list *it, *tmp;
    pr_list_foreach(it, tmp, &l->jobs) {
        struct job *j = pr_list_entry(it, struct job, link);
        j->credit = NULL;
        if (j->state == SCHED_INFLIGHT)
            sched_job_move(s, j, SCHED_HELD, l);
    }
    hold(s, l);
}

static void sched_lane_disconnect(struct sched *s, struct lane *l)
{
    struct pr_list *it, *tmp;
    hold_jobs(s, l);
    pr_list_foreach(it, tmp, &l->credits)
        credit_free(s, pr_list_entry(it, struct credit, of_lane));
    pr_map_fini(&l->past); /* the next connection counts from zero */
    sched_demand_lane_down(s, l);
    (void)pr_map_del(&s->lanes_by_id, l->connection);
    l->connection = 0;
}

void sched_lane_up(struct sched *s, struct pr_now now, uint32_t lane, uint64_t holder, uint64_t boot_id, uint32_t jobs_max)
{
    sched_step_begin(s, now);
    pr_assert(lane != 0 && pr_map_get(&s->lanes_by_id, lane) == NULL);
    struct lane *l = sched_lane_get(s, holder);
    if (l->connection != 0)
        sched_lane_disconnect(s, l);
    l->connection = lane;
    l->boot_id = boot_id;
    l->jobs_max = jobs_max;
    l->draining = l->leaving = false;
    l->inventoried = false;
    (void)pr_map_put(&s->lanes_by_id, lane, l);
    sched_demand_lane_up(s, l);
    sched_demand_again(s);
    sched_step_end(s);
}

void sched_lane_down(struct sched *s, struct pr_now now, uint32_t lane)
{
    sched_step_begin(s, now);
    struct lane *l = pr_map_get(&s->lanes_by_id, lane);
    if (l != NULL)
        sched_lane_disconnect(s, l);
    sched_step_end(s);
}

void sched_lane_drain(struct lane *l)
{
    struct pr_list *it, *tmp;
    if (l->draining)
        return;
    l->draining = true;
    pr_list_foreach(it, tmp, &l->credits)
        sched_credit_update(pr_list_entry(it, struct credit, of_lane));
}

void sched_lane_goodbye(struct sched *s, struct pr_now now, uint32_t lane)
{
    sched_step_begin(s, now);
    struct lane *l = pr_map_get(&s->lanes_by_id, lane);
    if (l != NULL && !l->leaving) {
        l->leaving = true;
        sched_lane_drain(l);
        sched_demand_lane_down(s, l);
        hold_jobs(s, l);
    }
    sched_step_end(s);
}

bool sched_lane_has_jobs(const struct sched *s, uint32_t lane)
{
    const struct lane *l = pr_map_get(&s->lanes_by_id, lane);
    return l != NULL && !(pr_list_empty(&l->jobs) && pr_list_empty(&l->held));
}

static void inventory_item(struct sched *s, struct lane *l, const struct sched_inventory_item *item)
{
    struct job *j = sched_job_find(s, item->ref.msg_id, item->ref.group);
    bool known = j != NULL && j->attempt_id == item->ref.attempt_id && j->lane == l;
    if (known && j->state == SCHED_HELD) {
        j->connection = l->connection;
        sched_job_move(s, j, SCHED_INFLIGHT, l);
    } else if (!known && !item->done) {
        s->act->cancel(s->data, l->connection, &item->ref);
    }
}

void sched_inventory(struct sched *s, struct pr_now now, uint32_t lane, const struct sched_inventory_item *items, size_t n,
                     bool last)
{
    sched_step_begin(s, now);
    struct lane *l = pr_map_get(&s->lanes_by_id, lane);
    for (size_t i = 0; l != NULL && i < n; i++)
        inventory_item(s, l, &items[i]);
    if (l != NULL && last) {
        struct pr_list *it;
        l->inventoried = true;
        while ((it = pr_list_first(&l->held)) != NULL) {
            struct job *j = pr_list_entry(it, struct job, link);
            sched_job_release(s, j, j->boot_id != l->boot_id);
        }
    }
    sched_step_end(s);
}

void sched_lease_found(struct sched *s, struct pr_now now, const struct sched_lease *lease)
{
    sched_step_begin(s, now);
    struct flow *f = sched_flow_find(s, lease->row.flow);
    pr_assert(!s->dispatching && f != NULL);
    if (sched_job_find(s, lease->row.key.msg_id, lease->row.key.group) == NULL) {
        /* Not under its own holder, who may have newer leases as well. */
        struct lane *l = sched_lane_get(s, lease->restored ? ~lease->holder : lease->holder);
        if (lease->restored)
            l->hold_until = now.mono;
        struct job *j = sched_job_new(s, f, &lease->row, true);
        sched_job_move(s, j, SCHED_HELD, l);
        j->attempt_id = lease->attempt_id;
        j->boot_id = lease->boot_id;
        if (lease->site_unknown && !lease->restored)
            sched_found_add(s, j);
        sched_flow_update(s, f);
    }
    sched_step_end(s);
}

static void sched_lane_destroy(struct sched *s, struct lane *l)
{
    pr_list_remove(&l->link);
    (void)pr_map_del(&s->lanes_by_holder, l->holder);
    pr_map_fini(&l->past);
    pr_free(l);
}

void sched_lanes_expire(struct sched *s)
{
    struct pr_list *it, *tmp, *n;
    pr_list_foreach(it, tmp, &s->lanes) {
        struct lane *l = pr_list_entry(it, struct lane, link);
        if (s->now.mono.ms >= l->tickets_until.ms && l->tickets_until.ms != 0) {
            l->tickets_until.ms = 0;
            sched_quota_lane_lost(s, l);
        }
        if (s->now.mono.ms >= l->hold_until.ms)
            while ((n = pr_list_first(&l->held)) != NULL)
                sched_job_release(s, pr_list_entry(n, struct job, link), true);
        if (l->connection == 0 && pr_list_empty(&l->held) && pr_list_empty(&l->jobs))
            sched_lane_destroy(s, l);
    }
}

void sched_refused_wake(struct sched *s)
{
    struct pr_list *n;
    while ((n = pr_list_first(&s->refused)) != NULL) {
        struct job *j = pr_list_entry(n, struct job, link);
        struct flow *f = j->flow;
        if (j->wake_ms > s->now.mono.ms)
            return;
        sched_job_forget(s, j);
        sched_flow_update(s, f);
        sched_dispatch(s, f->queue->dest);
    }
}
