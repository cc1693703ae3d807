#include "scheduler/gate/gate_internal.h"
#include "tests/support/support.h"

void sched_gate_check_invariants(const struct gate *g)
{
    for (size_t i = 0; i < g->n_ids; i++) {
        const struct path *p = g->by_id[i];
        struct pr_list *it, *tmp;
        uint32_t n = 0, accepted = 0;
        uint64_t charged = 0;
        if (p == NULL)
            continue;
        pr_assert(p->control.window.size >= 1 && p->control.window.size <= p->limit.connections);
        pr_assert(p->n_entries > 0 || p->state != GATE_NORMAL || p->resting > 0 || p->learned != NULL ||
                  pr_timer_armed(&p->timer));
        pr_list_foreach (it, tmp, (struct pr_list *)(uintptr_t)&p->entries) {
            const struct entry *e = pr_list_entry(it, struct entry, of_path);
            pr_assert(e->path == p && e->charged >= e->slots && e->rate_charged >= e->rate);
            pr_assert(!e->acked || e->charged == (e->slots > e->open ? e->slots : e->open));
            pr_assert(p->limit.rate_count == 0 || e->slots == 0 || e->rate > 0);
            pr_assert(pr_list_empty(&e->lane->out) && pr_list_linked(&e->unacked) == !e->acked);
            n++;
            accepted += e->accepted;
            charged += e->charged;
        }
        pr_assert(n == p->n_entries && accepted == p->accepted && charged == p->charged);
    }
    sched_held_check(g);
}

bool sched_gate_learning(const struct gate *g) { return g->learning; }
