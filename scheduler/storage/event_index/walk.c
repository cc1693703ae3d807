#include "scheduler/storage/event_index/walk.h"

#include "common/base/alloc.h"

static bool is_candidate(struct index_walk *w, uint64_t number)
{
    if (!w->looked || w->segment != number / INDEX_SEGMENT) {
        w->looked = true;
        w->segment = number / INDEX_SEGMENT;
        w->runs = pr_event_index_runs(w->index, w->segment, &w->query);
    }
    return pr_bits_has(&w->runs, (uint32_t)(number / INDEX_RUN % INDEX_RUNS));
}

uint64_t pr_index_walk_back(struct index_walk *w, bool may_match, uint64_t low, uint64_t until)
{
    for (; until > low; until = PR_MAX(low, (until - 1) / INDEX_RUN * INDEX_RUN)) {
        until = PR_MAX(low, pr_events_until(&w->head, until));
        if (until == low || is_candidate(w, until - 1) != may_match)
            break;
    }
    return until;
}

static uint64_t walk_on(struct index_walk *w, bool may_match, uint64_t from, uint64_t until)
{
    for (; from < until; from = PR_MIN(until, (from / INDEX_RUN + 1) * INDEX_RUN)) {
        from = PR_MIN(until, pr_events_from(&w->head, from));
        if (from == until || is_candidate(w, from) != may_match)
            break;
    }
    return from;
}

struct caller {
    event_fn on_event;
    void *data;
    bool wants;
};

static bool pass_on(void *data, const struct event *e)
{
    struct caller *c = data;
    c->wants = c->on_event(c->data, e);
    return c->wants;
}

int pr_index_walk_read(struct index_walk *w, struct stage *s, struct event_query *q, uint64_t most, event_fn on_event,
                       void *data)
{
    struct caller c = {on_event, data, true};
    PR_TRY(pr_events_head(s, &w->head));
    uint64_t end = q->until == 0 ? w->head.next : PR_MIN(q->until, w->head.next);
    pr_events_skip_dropped(&w->head, q);
    while (c.wants && most > 0 && (q->from = walk_on(w, false, q->from, end)) < end) {
        struct event_query part = *q;
        part.until = walk_on(w, true, q->from, PR_MIN(end, q->from + most));
        part.max_bytes = SIZE_MAX;
        most -= pr_events_between(&w->head, part.from, part.until);
        PR_TRY(pr_events_read(s, &part, pass_on, &c));
        q->from = part.from;
        q->missed = part.missed;
    }
    q->more = q->from < end;
    return 0;
}
