/* gate_view.c - what the gate tells about its paths, and checks of its data. */
#include "scheduler/gate/gate_internal.h"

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

int sched_gate_path_get(const struct gate *g, struct pr_now now, struct pr_slice destination, struct pr_slice pool,
                  struct gate_path_info *ret)
{
    const struct path *p = sched_path_find(g, destination, pool);
    if (p == NULL)
        return PR_ENOTFOUND;
    describe(p, now, ret);
    return 0;
}
