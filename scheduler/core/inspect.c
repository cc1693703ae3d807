/* inspect.c - counts for metrics and listings for the operator. */
#include "scheduler/core/internal.h"

void sched_stats(const struct sched *s, struct sched_stats *ret)
{
    uint64_t waiting = 0, later = 0;
    for (unsigned i = 0; i < SCHED_GROUPS_MAX; i++) {
        struct sched_group_info g = sched_group_rows(s, i);
        waiting += g.ready + g.scheduled;
        later += g.scheduled;
    }
    *ret = (struct sched_stats){
        .rows = s->rows,
        .waiting = waiting,
        .later = later,
        .flows = pr_map_count(&s->flows),
        .destinations = s->live_dests,
        .lanes = pr_map_count(&s->lanes_by_id),
        .ready = s->count[SCHED_READY],
        .issuing = s->count[SCHED_ISSUING] + s->count[SCHED_PROPOSED],
        .inflight = s->count[SCHED_INFLIGHT],
        .held = s->count[SCHED_HELD],
        .ready_bytes = s->ready_bytes,
        .inflight_bytes = s->active_bytes,
        .committing = s->count[SCHED_COMMITTING],
        .quarantined = s->count[SCHED_QUARANTINED],
        .cold = s->n_cold,
        .uncounted = s->n_uncounted,
        .issued = s->n_issued,
        .returned = s->n_returned,
        .released = s->n_released,
        .evicted = s->n_evicted,
        .unknown_results = s->n_unknown,
    };
}

struct sched_group_info sched_group_rows(const struct sched *s, unsigned group)
{
    const struct group *g = &s->groups[group];
    uint64_t waiting = g->rows > g->busy ? g->rows - g->busy : 0;
    uint64_t later = PR_MIN(sched_dues_later(&s->group_dues[group], s->now.wall), waiting);
    return (struct sched_group_info){.ready = waiting - later, .scheduled = later};
}

/* Flows with work are in heaps, one for each tenant and class. */
static void find_first_due(const struct sched *s, const struct dest *d, struct sched_backlog *b)
{
    for (int c = 0; c < MAIL_CLASS_NR; c++) {
        for (const struct pr_list *it = d->classes[c].queues.next; it != &d->classes[c].queues; it = it->next) {
            const struct queue *q = pr_list_entry(it, const struct queue, link);
            uint64_t due = sched_campaigns_due(q);
            b->due_ms = PR_MIN(b->due_ms, due);
            if (q->wallet == NULL && s->now.mono.ms / 1000 >= d->rate_until_s)
                b->unthrottled_due_ms = PR_MIN(b->unthrottled_due_ms, due);
        }
    }
}

/* False if lanes give no credit because the host fails or an operator has suspended it. A shard that has not tried the
 * host itself can learn of the failure only from the missing credit. */
static bool is_served(const struct sched *s, const struct dest *d)
{
    return d->site_failures == 0 && (d->active > 0 || d->avail > 0 || pr_map_count(&s->lanes_by_id) == 0);
}

void sched_backlogs_each(const struct sched *s, uint32_t *cursor, size_t max, sched_backlog_fn fn, void *data)
{
    for (; max > 0 && *cursor < s->n_dests; max--, ++*cursor) {
        const struct dest *d = s->dests[*cursor];
        if (d == NULL || d->backlog == 0)
            continue;
        struct sched_backlog b = {&d->ref, UINT64_MAX, UINT64_MAX};
        if (is_served(s, d))
            find_first_due(s, d, &b);
        fn(data, &b);
    }
    if (*cursor >= s->n_dests)
        *cursor = 0;
}

void sched_dest_has_rate(struct sched *s, struct pr_now now, struct pr_slice destination, struct pr_slice pool)
{
    enum { RATE_KEPT_S = 5 * 60 }; /* while nothing moves, the watchdog asks the lanes each minute */
    struct dest *d = sched_dest_find(s, destination, pool);
    if (d != NULL)
        d->rate_until_s = (uint32_t)(now.mono.ms / 1000 + RATE_KEPT_S);
}

static void describe(const struct sched *s, const struct dest *d, struct sched_dest_info *ret)
{
    struct pr_list *it, *tmp;
    uint64_t most = 0, limited = 0;
    *ret = (struct sched_dest_info){
        .ref = d->ref,
        .rows = d->rows,
        .backlog = d->backlog,
        .inflight = d->active,
        .held = d->held,
        .next_due_ms = UINT64_MAX,
        .credit = d->avail,
        .site_failures = d->site_failures,
    };
    pr_list_foreach(it, tmp, &d->flows) {
        const struct flow *f = pr_list_entry(it, struct flow, of_dest);
        uint64_t due = f->head_due, left = f->rows > f->jobs ? f->rows - f->jobs : 0;
        const struct tenant_stop *stop = sched_tenant_stop(f->tenant, f->class_);
        if (stop != NULL && (sched_flow_is_stopped(f) || sched_quota_is_slowed(f->queue))) {
            left += f->ring_n;
            if (left > most)
                ret->stopped_tenant = pr_slice_str(stop->tenant);
            most = PR_MAX(most, left);
            ret->stopped += left;
            continue;
        }
        struct quota_wait wait;
        if (sched_quota_waits(s, f->queue, &wait)) {
            uint64_t waits = left + f->ring_n;
            if (waits > limited) {
                ret->limited_tenant = wait.tenant;
                ret->limited_everywhere = wait.everywhere;
            }
            limited = PR_MAX(limited, waits);
            ret->limited += waits;
            ret->unanswered += wait.unanswered ? waits : 0;
        }
        ret->later += sched_dues_later(&f->dues, s->now.wall);
        if (f->in_heap && f->heap_due < due)
            due = f->heap_due;
        if (due < ret->next_due_ms) {
            ret->next_due_ms = due;
            ret->next_flow = f->id;
        }
    }
}

size_t sched_dest_list(const struct sched *s, uint32_t *cursor, struct sched_dest_info *out, size_t cap)
{
    size_t n = 0, i = *cursor;
    for (; i < s->n_dests && n < cap; i++)
        if (s->dests[i] != NULL)
            describe(s, s->dests[i], &out[n++]);
    *cursor = i < s->n_dests ? (uint32_t)i : 0;
    return n;
}

size_t sched_dest_sizes(const struct sched *s, uint32_t *cursor, struct sched_dest_size *out, size_t cap)
{
    enum { AHEAD = 16 };
    size_t n = 0, i = *cursor;
    for (; i < s->n_dests && n < cap; i++) {
        const struct dest *d = s->dests[i], *later = i + AHEAD < s->n_dests ? s->dests[i + AHEAD] : NULL;
        if (later != NULL) {
            __builtin_prefetch(&later->ref);
            __builtin_prefetch(&later->rows);
        }
        if (d != NULL)
            out[n++] = (struct sched_dest_size){d->ref, d->rows, d->name_hash};
    }
    *cursor = i < s->n_dests ? (uint32_t)i : 0;
    return n;
}

uint64_t sched_flow_rows(const struct sched *s, uint32_t flow)
{
    const struct flow *f = sched_flow_find(s, flow);
    return f == NULL ? 0 : f->rows;
}

static struct sched_flow_info info_of(const struct sched *s, const struct flow *f)
{
    enum { MINUTE_MS = 60 * 1000 };
    struct sched_flow_info info = {.rows = f->rows, .last_due_ms = sched_dues_last_ms(&f->dues), .counted = f->counted};
    struct quota_wait wait = {0};
    info.later = PR_MIN(sched_dues_later(&f->dues, s->now.wall), info.rows);
    if (info.later > 0)
        info.last = PR_MIN(sched_dues_later(&f->dues, (pr_wall){info.last_due_ms - MINUTE_MS}), info.later);
    info.issued = f->jobs - f->ring_n;
    info.flushing = f->flush != NULL;
    info.limited = sched_quota_waits(s, f->queue, &wait);
    info.limited_everywhere = wait.everywhere;
    info.unanswered = wait.unanswered;
    info.restrained = sched_tenant_stop(f->tenant, f->class_) != NULL;
    info.failing = f->queue->dest->site_failures > 0;
    return info;
}

struct sched_flow_info sched_flow_info(const struct sched *s, uint32_t flow)
{
    return info_of(s, sched_flow_find(s, flow));
}

void sched_flow_label(struct sched *s, uint32_t flow, struct sched_flow_label label)
{
    struct flow *f = sched_flow_find(s, flow);
    f->way = label.way;
    f->provider = label.provider;
    f->diverted = label.diverted;
}

size_t sched_flow_list(const struct sched *s, uint32_t *cursor, struct sched_listed_flow out[SCHED_FLOW_PAGE])
{
    struct flow *page[SCHED_FLOW_PAGE];
    size_t it = *cursor, n = sched_flow_page(s, &it, page);
    for (size_t i = 0; i < n; i++) {
        const struct flow *f = page[i];
        out[i] = (struct sched_listed_flow){.flow = f->id,
                                            .label = {f->way, f->provider, f->diverted},
                                            .class_ = (enum mail_class)f->class_,
                                            .campaign_id = f->tenant->id,
                                            .campaign_flows = f->tenant->refs,
                                            .dest_rows = f->queue->dest->rows,
                                            .dest_hash = f->queue->dest->name_hash,
                                            .info = info_of(s, f)};
    }
    *cursor = n == SCHED_FLOW_PAGE ? (uint32_t)it : 0;
    return n;
}

size_t sched_tenant_list(const struct sched *s, size_t *cursor, struct sched_tenant_info *out, size_t cap)
{
    const struct tenant *t;
    size_t n = 0;
    while (n < cap && (t = pr_map_next(&s->tenants, cursor, NULL)) != NULL)
        if (t->whole == t)
            out[n++] = (struct sched_tenant_info){pr_slice(t->name, t->name_len), t->rows};
    return n;
}

int sched_dest_get(const struct sched *s, struct pr_slice destination, struct pr_slice pool,
                   struct sched_dest_info *ret)
{
    const struct dest *d = sched_dest_find(s, destination, pool);
    if (d == NULL)
        return PR_ENOTFOUND;
    describe(s, d, ret);
    return 0;
}

enum sched_where sched_where(const struct sched *s, uint64_t msg_id, uint32_t group)
{
    const struct job *j = sched_job_find(s, msg_id, group);
    return j == NULL ? SCHED_ON_DISK : (enum sched_where)j->state;
}
