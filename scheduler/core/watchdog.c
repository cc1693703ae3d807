#include "scheduler/core/watchdog.h"

#include "scheduler/core/internal.h"

enum {
    ANSWER_MS = 10 * 1000, /* the lanes are asked so long before mail counts as stuck */
    LOOKS_MAX = 16384,
    ASKS_MAX = 512,
};

/* All its mail is parked at quotas, whose tickets other shards may have. A keeper that does not answer is reported by
 * itself. */
static bool waits_for_tickets(const struct dest *d)
{
    for (int c = 0; c < MAIL_CLASS_NR; c++)
        if (!pr_list_empty(&d->classes[c].queues))
            return false;
    return d->active == 0;
}

static bool is_overdue(const struct sched *s, struct dest *d, sched_skip_fn has_reason, void *data)
{
    pr_mono now = s->now.mono;
    if (d->backlog + d->active == 0 || d->watch.since.ms == 0) {
        d->watch = (struct dest_watch){.since = {d->backlog + d->active == 0 ? 0 : now.ms}};
        return false;
    }
    if (pr_mono_since(now, d->watch.since) < SCHED_STUCK_MS - ANSWER_MS)
        return false;
    if (!waits_for_tickets(d) && !has_reason(data, &d->ref))
        return true;
    d->watch = (struct dest_watch){0};
    return false;
}

static uint64_t held_long(const struct sched *s)
{
    uint64_t n = 0;
    for (const struct pr_list *it = s->lanes.next; it != &s->lanes; it = it->next) {
        const struct lane *l = pr_list_entry(it, const struct lane, link);
        if (s->now.mono.ms + s->cfg.hold_time_ms < l->hold_until.ms + SCHED_STUCK_MS)
            continue;
        for (const struct pr_list *j = l->held.next; j != &l->held; j = j->next)
            n++;
    }
    return n;
}

void sched_watch(struct sched *s, struct pr_now now, sched_skip_fn has_reason, void *data, struct sched_stuck *ret)
{
    uint64_t most = 0;
    unsigned asks = 0;
    sched_step_begin(s, now);
    *ret = (struct sched_stuck){.held = held_long(s), .round_s = s->n_dests / ASKS_MAX + 1};
    if (s->watch_cursor >= s->n_dests)
        s->watch_cursor = 0;
    for (unsigned i = 0; i < LOOKS_MAX && asks < ASKS_MAX && s->watch_cursor < s->n_dests; i++) {
        struct dest *d = s->dests[s->watch_cursor++];
        if (d == NULL || !is_overdue(s, d, has_reason, data))
            continue;
        if (d->watch.asked.ms == 0)
            d->watch.asked = now.mono;
        sched_demand_report(s, d);
        asks++;
        if (pr_mono_since(now.mono, d->watch.asked) < ANSWER_MS)
            continue;
        uint64_t jobs = d->backlog + d->active;
        ret->paths++;
        if (jobs > most)
            ret->largest = d->ref;
        most = PR_MAX(most, jobs);
    }
    sched_step_end(s);
}

void sched_watch_explained(struct sched *s, struct pr_slice destination, struct pr_slice pool)
{
    struct dest *d = sched_dest_find(s, destination, pool);
    if (d != NULL)
        d->watch = (struct dest_watch){0};
}
