/* gate_view.c - what the gate tells about its paths, and checks of its data. */
#include "scheduler/gate/gate_internal.h"

static enum gate_bound bound_of(const struct path *p, const struct gate_path_info *i)
{
    if (p->stopped)
        return GATE_BOUND_SUSPENDED;
    if (p->state == GATE_SUSPENDED || p->state == GATE_PROBE)
        return GATE_BOUND_BACKOFF;
    if (i->rated && i->wants > i->open)
        return GATE_BOUND_RATE;
    if (p->per_hour != 0 && i->wants > i->open && (i->per_hour >= p->per_hour / 2 || i->open <= 1))
        return GATE_BOUND_LEARNED_RATE;
    if (i->wants <= PR_MIN(i->window, p->part))
        return GATE_BOUND_NONE;
    if (p->part < i->window)
        return sched_site_allows(p->site) < p->site->connections ? GATE_BOUND_LEARNED_NETWORK : GATE_BOUND_CONNECTIONS;
    if (i->window == i->limit)
        return GATE_BOUND_CONNECTIONS;
    uint32_t learned = i->learned[GATE_LESSON_CONNECTIONS].level;
    return learned != 0 && i->window >= learned ? GATE_BOUND_LEARNED_CONNECTIONS : GATE_BOUND_LEARNING;
}

static uint64_t per_hour(const struct pace *p, pr_mono now)
{
    return ((uint64_t)p->went + p->went_before) * 3600 * 1000 / PR_MAX(pr_mono_since(now, p->since) + p->before_ms, (uint64_t)1000);
}

static void describe(const struct path *p, struct pr_now now, struct gate_path_info *ret)
{
    struct pr_list *it, *tmp;
    *ret = (struct gate_path_info){
        .destination = p->destination, .pool = p->pool, .state = p->state, .stopped = p->stopped,
        .rated = sched_path_at_rate(p, now.mono), .limit = p->limit.connections,
        .window = sched_path_allows(p), .last_error = pr_slice(p->error, p->error_len),
    };
    if (pr_timer_armed(&p->timer) && p->state == GATE_SUSPENDED)
        ret->left_ms = p->timer.due_ms > now.mono.ms ? p->timer.due_ms - now.mono.ms : 1;
    pr_list_foreach(it, tmp, (struct pr_list *)(uintptr_t)&p->entries) {
        const struct entry *e = pr_list_entry(it, struct entry, of_path);
        ret->granted += e->charged;
        ret->open += e->open;
        ret->wants += sched_entry_wants(e);
    }
    bool sends = p->n_entries > 0 && p->streak == 0 && !p->stopped;
    ret->per_hour = sends ? per_hour(&p->pace, now.mono) : 0;
    ret->all_per_hour = sends ? per_hour(&p->site->pace, now.mono) : 0;
    sched_learned_show(p, now, ret->learned);
    ret->refusals = ret->learned[GATE_LESSON_CONNECTIONS].level == 0 ? 0 : sched_window_mark(&p->control.window)->tries;
    ret->bound = bound_of(p, ret);
    ret->rated = ret->rated || ret->bound == GATE_BOUND_LEARNED_RATE;
}

size_t sched_gate_path_list(const struct gate *g, struct pr_now now, uint32_t *cursor, struct gate_path_info *out, size_t cap)
{
    size_t n = 0, i = *cursor;
    for (; i < g->n_ids && n < cap; i++)
        if (g->by_id[i] != NULL)
            describe(g->by_id[i], now, &out[n++]);
    *cursor = i < g->n_ids ? (uint32_t)i : 0;
    return n;
}

bool sched_gate_has_lent(const struct gate *g)
{
    for (size_t i = 0; i < g->n_ids; i++) {
        const struct path *p = g->by_id[i];
        if (p != NULL && (p->charged > 0 || p->resting > 0))
            return true;
    }
    return false;
}

int sched_gate_path_get(const struct gate *g, struct pr_now now, struct pr_slice destination, struct pr_slice pool,
                  struct gate_path_info *ret)
{
    const struct path *p = sched_path_find(g, destination, pool);
    if (p == NULL)
        return PR_ENOTFOUND;
    describe(p, now, ret);
    return 0;
}
