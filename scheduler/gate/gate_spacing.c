#include "scheduler/gate/gate_spacing.h"

/* A rate with a shorter interval has a burst that covers one message more. */
enum { STORED_FROM_MS = 1001 };

static uint64_t interval_ms(const struct path *p)
{
    return p->limit.rate_count == 0 ? 0 : p->limit.rate_per_ms / p->limit.rate_count;
}

static void write_row(struct gate *g, const struct path *p, bool gone)
{
    if (interval_ms(p) < STORED_FROM_MS)
        return;
    const struct learned_row row = {sched_learned_group_key(g, p, SPACING_GROUP), gone, {.written_ms = g->now.wall.ms}};
    sched_learned_rows_add(&g->learned.rows, row);
}

void sched_spacing_sent(struct gate *g, const struct path *p) { write_row(g, p, false); }

void sched_spacing_forget(struct gate *g, const struct path *p) { write_row(g, p, true); }

bool sched_spacing_recall(struct gate *g, struct path *p, uint64_t age_ms)
{
    sched_path_flag(g, p);
    if (age_ms >= interval_ms(p))
        return false;
    p->resting = p->limit.rate_count;
    pr_timerq_set(&g->rests, &p->rested, g->now.mono.ms + interval_ms(p) - age_ms);
    return true;
}
