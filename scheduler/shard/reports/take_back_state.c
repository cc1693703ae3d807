#include "scheduler/shard/reports/take_back_state.h"

void sched_take_back_listed(struct shard *s, const struct suppress_news *news, uint64_t *seen, bool all)
{
    struct shard_take_back *t = s->take_back;
    t->news[TAKE_BACK_LISTED] |= pr_suppress_news_take(news, seen, t->changed) || all;
    if (all)
        memset(t->changed, 0xff, sizeof t->changed);
}

void sched_take_back_stopped(struct shard *s) { s->take_back->news[TAKE_BACK_STOPPED] = true; }

bool sched_take_back_awaits(const struct shard *s, enum take_back_cause cause)
{
    return s->take_back->awaits[cause] || (cause == TAKE_BACK_STOPPED && s->take_back->news[cause]);
}

void sched_take_back_on_begun(struct shard *s, const struct wire_return *m)
{
    for (size_t i = 0; i < m->n; i++) {
        struct held_job *j = pr_map_get(&s->take_back->jobs, m->items[i].attempt_id);
        if (j != NULL)
            j->begun = true;
    }
}

bool sched_take_back_has_begun(const struct shard *s, uint64_t attempt_id)
{
    const struct held_job *j = pr_map_get(&s->take_back->jobs, attempt_id);
    return j != NULL && j->begun;
}

bool sched_take_back_searched(const struct shard *s) { return !s->take_back->news[TAKE_BACK_LISTED]; }
