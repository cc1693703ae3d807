/* sched.c - the frame of a shard's scheduler: start and stop, effects of applied entries, time. Other files handle the
 * rest: flow.c (rows in memory and on disk), dest.c (destinations, demand), pick.c (what is sent next), issue.c,
 * lane.c (credit, takeover, inventory), result.c (retry), flush.c, tenant.c, tenant_stop.c (suspended ones), inspect.c. */
#include <string.h>

#include "scheduler/core/internal.h"

void sched_config_default(struct sched_config *c)
{
    static const unsigned minutes[] = {5, 10, 20, 40, 60, 60, 120, 240};
    *c = (struct sched_config){
        .n_retry = PR_ARRAY_LEN(minutes),
        .retry_jitter_percent = 25,
        .hold_time_ms = 15 * 60 * 1000,
        .flush_time_ms = 60 * 60 * 1000,
        .jobs_max = 256 * 1024,
        .inflight_max = 64 * 1024,
        .window_min = 16,
        .window_max = SCHED_SCAN_MAX,
        .class_weight = {[MAIL_CLASS_TRANSACTIONAL] = 16, [MAIL_CLASS_NORMAL] = 4, [MAIL_CLASS_BULK] = 1},
        .reserve_percent = 10,
        .reserve_from = 12,
        .poison_limit = 3,
        .seed = 1,
        .n_shards = 1,
    };
    for (size_t i = 0; i < PR_ARRAY_LEN(minutes); i++)
        c->retry_ms[i] = minutes[i] * 60ULL * 1000;
}

void sched_configure(struct sched *s, const struct sched_config *config)
{
    pr_assert(config->n_retry >= 1 && config->n_retry <= SCHED_RETRY_MAX && config->retry_jitter_percent <= 100);
    pr_assert(config->window_min >= 1 && config->window_min <= config->window_max &&
              config->window_max <= SCHED_SCAN_MAX);
    for (int c = 0; c < MAIL_CLASS_NR; c++)
        pr_assert(config->class_weight[c] >= 1);
    pr_assert(config->n_shards > 0 && (!s->started || config->n_shards == s->cfg.n_shards));
    s->cfg = *config;
    s->jobs.max = config->jobs_max;
}

static void state_init(struct sched *s)
{
    sched_jobs_init(&s->jobs, s->cfg.jobs_max);
    pr_map_init(&s->flows, 0);
    pr_map_init(&s->queues, 0);
    pr_map_init(&s->campaigns, 0);
    pr_map_init(&s->tenants, s->cfg.seed);
    pr_map_init(&s->stops, s->cfg.seed);
    s->stops_next = PR_MONO_NEVER;
    pr_map_init(&s->dest_names, s->cfg.seed);
    sched_quotas_init(s);
    pr_map_init(&s->lanes_by_id, 0);
    pr_map_init(&s->lanes_by_holder, 0);
    pr_map_init(&s->credits, 0);
    pr_list_init(&s->lanes);
    sched_demands_init(&s->demands);
    pr_list_init(&s->dirty);
    pr_list_init(&s->quiet);
    pr_list_init(&s->unhurried);
    pr_list_init(&s->loaded);
    pr_list_init(&s->over_share);
    pr_list_init(&s->waiting);
    pr_list_init(&s->again);
    pr_list_init(&s->blocked);
    pr_list_init(&s->refused);
    pr_list_init(&s->quarantined);
    pr_list_init(&s->uncounted);
    s->n_uncounted = 0;
    s->count_from = (struct sched_key){0};
    memset(s->count, 0, sizeof s->count);
    memset(s->groups, 0, sizeof s->groups);
    s->active = s->n_cold = s->shared_jobs = s->small_issuing = 0;
    s->ready_bytes = s->active_bytes = 0;
    s->rows = 0;
    s->n_issued = s->n_returned = s->n_released = s->n_evicted = s->n_unknown = 0;
    s->started = s->dispatching = s->freed = s->checking = false;
}

struct sched *sched_new(const struct sched_config *config, const struct sched_actions *actions, void *data)
{
    struct sched *s = pr_new(struct sched);
    s->act = actions;
    s->data = data;
    sched_configure(s, config);
    state_init(s);
    return s;
}

static void state_fini(struct sched *s)
{
    size_t it = 0;
    struct flow *f;
    sched_demands_fini(s);
    sched_quotas_fini(s);
    while ((f = pr_map_next(&s->flows, &it, NULL)) != NULL) {
        sched_flush_end(f);
        sched_dues_fini(&f->dues);
        pr_free(f);
    }
    for (size_t i = 0; i < SCHED_GROUPS_MAX; i++)
        sched_dues_fini(&s->group_dues[i]);
    pr_map_fini(&s->flows);
    pr_map_fini_all(&s->queues);
    pr_map_fini_all(&s->campaigns);
    pr_map_fini_all(&s->credits);
    it = 0;
    for (struct lane *l; (l = pr_map_next(&s->lanes_by_holder, &it, NULL)) != NULL;)
        pr_map_fini(&l->past);
    pr_map_fini_all(&s->lanes_by_holder);
    pr_map_fini(&s->lanes_by_id);
    pr_map_fini_all(&s->tenants);
    sched_tenant_stops_fini(s);
    pr_map_fini(&s->dest_names);
    for (size_t i = 0; i < s->n_dests; i++) {
        if (s->dests[i] == NULL)
            continue;
        sched_probe_dest_fini(s, s->dests[i]);
        pr_free(s->dests[i]);
    }
    pr_free(s->dests);
    pr_free(s->free_ids);
    s->dests = NULL;
    s->free_ids = NULL;
    s->n_dests = s->cap_dests = s->live_dests = 0;
    sched_jobs_fini(&s->jobs);
}

void sched_free(struct sched *s)
{
    if (s == NULL)
        return;
    state_fini(s);
    pr_free(s);
}

void sched_start(struct sched *s, struct pr_now now, uint64_t term)
{
    pr_assert(!s->started && term > s->term);
    s->started = true;
    s->now = now;
    s->term = term;
    s->attempt_seq = 0;
    pr_timerq_init(&s->due, now.wall.ms);
    sched_probes_start(s);
    s->check_at = s->count_at = s->unhurried_at = now.mono;
}

void sched_stop(struct sched *s)
{
    pr_assert(!s->in_step);
    state_fini(s);
    state_init(s);
}

void sched_step_begin(struct sched *s, struct pr_now now)
{
    pr_assert(!s->in_step && s->started);
    s->in_step = true;
    s->now = now;
}

/* Gives each waiting destination one turn. Those that still have to wait are added after the mark, so they are not tried twice. */
static void dispatch_waiting(struct sched *s, struct pr_list *list, int max)
{
    struct pr_list mark, *n;
    if (pr_list_empty(list))
        return;
    pr_list_push_back(list, &mark);
    for (int i = 0; i < max && list->next != &mark; i++) {
        n = pr_list_pop_front(list);
        sched_dispatch(s, pr_list_entry(n, struct dest, waiting));
    }
    pr_list_remove(&mark);
}

void sched_step_end(struct sched *s)
{
    if (s->freed) {
        dispatch_waiting(s, &s->waiting, SCHED_STEP_WAITING);
        sched_share_wake(s, SCHED_STEP_WAITING);
    }
    s->freed = false;
    sched_demand_flush(s);
    s->in_step = false;
}

void sched_leases_done(struct sched *s, struct pr_now now)
{
    sched_step_begin(s, now);
    s->dispatching = true;
    sched_step_end(s);
}

void sched_flow_added(struct sched *s, struct pr_now now, const struct sched_flow_spec *spec)
{
    sched_step_begin(s, now);
    struct flow *f = sched_flow_new(s, spec);
    struct dest *d = sched_dest_open(s, spec->destination, spec->pool);
    sched_flow_attach(s, f, sched_queue_get(s, d, spec->class_, sched_flow_turns(f), spec->weight, false));
    sched_probe_flow_attached(s, f);
    sched_step_end(s);
}

static void move(struct sched *s, struct flow *f, struct dest *d, bool counted)
{
    uint32_t weight = f->queue->weight;
    sched_flow_detach(s, f);
    sched_flow_attach(s, f, sched_queue_get(s, d, (enum mail_class)f->class_, sched_flow_turns(f), weight, counted));
    sched_probe_flow_attached(s, f);
    sched_dispatch(s, d);
}

void sched_flow_counted(struct sched *s, struct pr_now now, uint32_t flow, bool counted)
{
    sched_step_begin(s, now);
    struct flow *f = sched_flow_find(s, flow);
    if (f != NULL && f->queue->counted != counted)
        move(s, f, f->queue->dest, counted);
    sched_step_end(s);
}

void sched_flow_moved(struct sched *s, struct pr_now now, uint32_t flow, struct pr_slice destination,
                      struct pr_slice pool)
{
    sched_step_begin(s, now);
    struct flow *f = sched_flow_find(s, flow);
    if (f != NULL && !(pr_slice_eq(f->queue->dest->ref.destination, destination) && pr_slice_eq(f->queue->dest->ref.pool, pool)))
        move(s, f, sched_dest_open(s, destination, pool), f->queue->counted);
    sched_step_end(s);
}

void sched_demand_repeat(struct sched *s, struct pr_now now, struct pr_slice destination, struct pr_slice pool)
{
    sched_step_begin(s, now);
    struct dest *d = sched_dest_find(s, destination, pool);
    if (d != NULL) {
        d->reported = 0;
        sched_dest_touch(s, d);
    }
    sched_step_end(s);
}

bool sched_flow_unused(const struct sched *s, struct pr_now now, uint32_t flow, uint64_t for_ms)
{
    const struct flow *f = sched_flow_find(s, flow);
    /* drain_start is at most a second older than the last job. */
    return f != NULL && f->counted && !f->cold && f->rows == 0 && f->jobs == 0 && f->flush == NULL &&
           (uint32_t)now.mono.ms - f->drain_start >= for_ms;
}

void sched_flow_gone(struct sched *s, struct pr_now now, uint32_t flow)
{
    sched_step_begin(s, now);
    struct flow *f = pr_map_del(&s->flows, flow);
    if (f != NULL) {
        pr_assert(f->jobs == 0); /* a flow is removed only when it has no rows */
        sched_flow_detach(s, f);
        sched_flow_free(s, f);
    }
    sched_step_end(s);
}

static void file(struct sched *s, struct flow *f, const struct sched_row *row)
{
    struct job *j = sched_flow_admits(s, f, &row->key) ? sched_job_new(s, f, row, false) : NULL;
    if (j == NULL) {
        sched_flow_unread(f, &row->key);
        if (f->cold && s->dispatching && !sched_flow_is_stopped(f))
            sched_flow_read_cold(s, f); /* new mail must not wait until all flows have been read after a takeover */
        return;
    }
    sched_flow_passed(f, &row->key);
    sched_job_move(s, j, SCHED_READY, NULL);
}

void sched_row_filed(struct sched *s, struct pr_now now, const struct sched_row *row)
{
    sched_step_begin(s, now);
    struct flow *f = sched_flow_find(s, row->flow);
    pr_assert(f != NULL);
    struct job *j = sched_job_find(s, row->key.msg_id, row->key.group);
    sched_count_row(s, f, &row->key, 1);
    if (j != NULL && (j->flow != f || key_cmp(&j->key, &row->key) != 0)) {
        sched_job_drop(s, j); /* a group has only one row, so the old one is gone */
        j = NULL;
    }
    if (j == NULL) {
        file(s, f, row);
    } else if (j->state == SCHED_PROPOSED) {
        sched_flow_passed(f, &row->key);
        sched_job_move(s, j, SCHED_ISSUING, j->lane);
    }
    sched_flow_update(s, f);
    sched_dispatch(s, f->queue->dest);
    sched_step_end(s);
}

void sched_row_gone(struct sched *s, struct pr_now now, uint32_t flow, const struct sched_key *key)
{
    sched_step_begin(s, now);
    struct flow *f = sched_flow_find(s, flow);
    struct job *j = sched_job_find(s, key->msg_id, key->group);
    if (f != NULL)
        sched_count_row(s, f, key, -1);
    if (j != NULL && j->flow == f && key_cmp(&j->key, key) == 0)
        sched_job_drop(s, j);
    sched_step_end(s);
}

static void check(struct sched *s)
{
    if (!s->checking && s->now.mono.ms >= s->check_at.ms) {
        s->checking = true;
        s->act->check(s->data, s->now.wall);
    }
}

void sched_checks_done(struct sched *s, struct pr_now now, bool more)
{
    sched_step_begin(s, now);
    s->checking = false;
    s->check_at = pr_mono_add(now.mono, more ? 1 : SCHED_CHECK_MS);
    sched_step_end(s);
}

void sched_tick(struct sched *s, struct pr_now now)
{
    struct pr_timer *t;
    sched_step_begin(s, now);
    sched_tenant_stops_expire(s);
    if (s->dispatching) {
        for (int i = 0; i < SCHED_TICK_FLOWS && (t = pr_timerq_pop(&s->due, now.wall.ms)) != NULL; i++)
            sched_flow_fire(s, pr_container_of(t, struct flow, timer));
        sched_lanes_expire(s);
        sched_credits_unblock(s);
        sched_refused_wake(s);
        dispatch_waiting(s, &s->again, SCHED_TICK_WAITING);
        dispatch_waiting(s, &s->waiting, SCHED_TICK_WAITING);
        sched_share_wake(s, SCHED_TICK_WAITING);
        sched_demand_quiet(s);
        sched_demand_unhurried(s);
        sched_demand_tick(s);
        sched_probes_tick(s);
        sched_count_step(s);
        check(s);
    }
    sched_step_end(s);
}

static uint64_t earlier(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

pr_mono sched_deadline(const struct sched *s)
{
    uint64_t now = s->now.mono.ms, wall = s->now.wall.ms, t = now + SCHED_TICK_MS;
    if (!s->started)
        return PR_MONO_NEVER;
    if (!s->dispatching)
        return (pr_mono){t};
    if (!pr_list_empty(&s->dirty) || !pr_list_empty(&s->again))
        return (pr_mono){now};
    uint64_t due = pr_timerq_next(&s->due);
    if (due != UINT64_MAX)
        t = earlier(t, due > wall ? now + (due - wall) : now);
    t = earlier(t, s->stops_next.ms);
    t = earlier(t, sched_demand_deadline(s));
    struct pr_list *it, *tmp;
    pr_list_foreach(it, tmp, &s->lanes) {
        const struct lane *l = pr_list_entry(it, struct lane, link);
        if (!pr_list_empty(&l->held))
            t = earlier(t, l->hold_until.ms);
        if (!pr_list_empty(&l->held) && l->tickets_until.ms != 0)
            t = earlier(t, l->tickets_until.ms);
    }
    if (!pr_list_empty(&s->blocked))
        t = earlier(t, pr_list_entry(s->blocked.next, struct credit, blocked_link)->blocked_until.ms);
    if (!pr_list_empty(&s->refused))
        t = earlier(t, pr_list_entry(s->refused.next, struct job, link)->wake_ms);
    if (!pr_list_empty(&s->quiet))
        t = earlier(t, pr_list_entry(s->quiet.next, struct dest, quiet)->quiet_since.ms + SCHED_QUIET_MS);
    if (!pr_list_empty(&s->unhurried))
        t = earlier(t, s->unhurried_at.ms);
    if (!s->checking)
        t = earlier(t, s->check_at.ms);
    if (!pr_list_empty(&s->uncounted))
        t = earlier(t, s->count_at.ms);
    return (pr_mono){t};
}
