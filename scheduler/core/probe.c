#include "scheduler/core/internal.h"

enum {
    INTERVAL_MS = 4 * 60 * 1000,
    URGENT_INTERVAL_MS = 45 * 1000,
    URGENT_ROUTED_INTERVAL_MS = 20 * 1000, /* too often for a mistyped domain */
    SETTLE_MS = 10 * 1000,                 /* from a failure to the flush, so that an overloaded host gets a rest */
    FLUSH_GAP_MS = 45 * 1000,              /* for a host that answers only some connections */
    SOON_MS = 1000,                        /* by then the rows of the last results are filed */
    ROWS_MAX = 16,
    BUDGET = 1024, /* for each rank and second; a flow costs 1 */
    ROW_COST = 4,
    PROBE_COST = 128,
};

struct dest_probe {
    struct pr_list urgent, other; /* flows with such mail */
    struct pr_timer timer;
    pr_mono flush_after;
    enum probe_rank rank;
    bool is_up;
};

void sched_probes_start(struct sched *s)
{
    for (int i = 0; i < PROBE_RANKS; i++)
        pr_timerq_init(&s->probes.due[i], s->now.mono.ms);
}

static void disarm(struct sched *s, struct dest_probe *p) { pr_timerq_cancel(&s->probes.due[p->rank], &p->timer); }

void sched_probe_dest_fini(struct sched *s, struct dest *d)
{
    if (d->probe != NULL)
        disarm(s, d->probe);
    pr_free(d->probe);
}

static bool has_urgent(const struct dest_probe *p) { return !pr_list_empty(&p->urgent); }

static struct flow *first_flow(const struct dest_probe *p)
{
    const struct pr_list *flows = has_urgent(p) ? &p->urgent : &p->other;
    return pr_list_empty(flows) ? NULL : pr_list_entry(flows->next, struct flow, of_probe);
}

static bool is_routed(const struct sched *s, const struct flow *f)
{
    return s->act->routed != NULL && s->act->routed(s->data, f->id);
}

bool sched_row_is_unreached(const struct sched *s, const struct sched_row *row)
{
    return s->act->unreached != NULL && s->act->unreached(s->data, row);
}

static uint64_t interval_ms(const struct sched *s, const struct dest_probe *p)
{
    if (!has_urgent(p))
        return INTERVAL_MS;
    return is_routed(s, first_flow(p)) ? URGENT_ROUTED_INTERVAL_MS : URGENT_INTERVAL_MS;
}

static void list_last(struct flow *f)
{
    struct dest_probe *p = f->queue->dest->probe;
    if (p == NULL) {
        p = f->queue->dest->probe = pr_new(struct dest_probe);
        pr_list_init(&p->urgent);
        pr_list_init(&p->other);
        pr_timer_init(&p->timer);
    }
    pr_list_remove(&f->of_probe);
    pr_list_push_back(f->class_ == MAIL_CLASS_TRANSACTIONAL ? &p->urgent : &p->other, &f->of_probe);
}

static void arm(struct sched *s, struct dest_probe *p, uint64_t in_ms)
{
    const struct flow *f = first_flow(p);
    disarm(s, p);
    if (f == NULL)
        return;
    p->rank = has_urgent(p) ? PROBE_URGENT : PROBE_OTHER;
    if (p->is_up || is_routed(s, f))
        p->rank = PROBE_ROUTED_OR_UP;
    pr_timerq_set(&s->probes.due[p->rank], &p->timer, s->now.mono.ms + in_ms);
}

void sched_probe_flow_attached(struct sched *s, struct flow *f)
{
    if (!pr_list_linked(&f->of_probe) && !f->cold)
        return;
    uint64_t in_ms = f->unreached ? SOON_MS : URGENT_INTERVAL_MS;
    list_last(f);
    struct dest_probe *p = f->queue->dest->probe;
    if (!pr_timer_armed(&p->timer) || p->timer.due_ms > s->now.mono.ms + in_ms)
        arm(s, p, in_ms);
}

void sched_probe_result(struct sched *s, const struct job *j, const struct sched_result *r)
{
    struct flow *f = j->flow;
    if (r->unreached) {
        f->unreached = true;
        list_last(f);
    }
    struct dest_probe *p = f->queue->dest->probe;
    if (p == NULL)
        return;
    if (j->dest != f->queue->dest) { /* the result says nothing about the flow's new destination */
        sched_probe_flow_attached(s, f);
    } else if (r->unreached) {
        p->is_up = false;
        if (!j->probe)
            p->flush_after.ms = PR_MAX(p->flush_after.ms, s->now.mono.ms + SETTLE_MS);
        arm(s, p, interval_ms(s, p));
    } else if (r->site_failure && j->probe && !p->is_up) { /* the host is there, and refuses us or our login */
        disarm(s, p);
    } else if (!r->site_failure && !r->unheard && !p->is_up) {
        p->is_up = true;
        arm(s, p, PR_MAX(pr_mono_since(p->flush_after, s->now.mono), (uint64_t)SOON_MS));
    }
}

/* Looks among the first rows that are not due. The row is valid until the next scan. */
static const struct sched_row *find_unreached(struct sched *s, const struct flow *f, int *budget)
{
    const struct sched_scan scan = {
        .flow = f->id, .from.due_ms = s->now.wall.ms + 1, .until_due_ms = UINT64_MAX, .limit = ROWS_MAX};
    struct sched_scan_end end = {0, UINT64_MAX};
    s->act->scan(s->data, &scan, s->scan_rows, &end);
    for (size_t i = 0; i < end.n; i++) {
        *budget -= ROW_COST;
        if (sched_row_is_unreached(s, &s->scan_rows[i]))
            return &s->scan_rows[i];
    }
    return NULL;
}

static void send_probe(struct sched *s, struct flow *f, const struct sched_row *row)
{
    bool has_job = sched_job_find(s, row->key.msg_id, row->key.group) != NULL;
    struct job *j = has_job ? NULL : sched_job_new(s, f, row, false);
    if (j == NULL)
        return;
    j->forced = j->probe = true;
    sched_job_move(s, j, SCHED_READY, NULL);
    sched_flow_update(s, f);
    sched_dispatch(s, f->queue->dest);
}

/* Returns the time until the destination's next step. */
static uint64_t step(struct sched *s, struct dest_probe *p, struct flow *f, int *budget)
{
    bool flushes = p->is_up || sched_flow_is_stopped(f);
    const struct sched_row *row = flushes && f->unreached ? NULL : find_unreached(s, f, budget);
    if (row != NULL && !flushes) {
        list_last(f);
        if (f->jobs + f->backlog == 0) { /* otherwise the mail that is due probes */
            send_probe(s, f, row);
            *budget -= PROBE_COST;
        }
        return interval_ms(s, p);
    }
    /* The flush also finds such mail behind many other rows. What fails again lists the flow again. */
    pr_list_remove(&f->of_probe);
    if (f->unreached || row != NULL)
        sched_flush_unreached(s, f);
    if (p->is_up)
        p->flush_after = pr_mono_add(s->now.mono, FLUSH_GAP_MS);
    return 0;
}

void sched_probes_tick(struct sched *s)
{
    if (s->now.mono.ms < s->probes.next_tick.ms)
        return;
    s->probes.next_tick = pr_mono_add(s->now.mono, SCHED_TICK_MS);
    for (int i = 0; i < PROBE_RANKS; i++) {
        int budget = BUDGET;
        struct pr_timer *t;
        while (budget-- > 0 && (t = pr_timerq_pop(&s->probes.due[i], s->now.mono.ms)) != NULL) {
            struct dest_probe *p = pr_container_of(t, struct dest_probe, timer);
            struct flow *f = first_flow(p);
            if (f != NULL)
                arm(s, p, step(s, p, f, &budget));
        }
    }
}
