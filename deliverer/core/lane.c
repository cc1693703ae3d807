/* Life of the lane, its ticks, and its next actions.
 *
 * Events only mark destinations as touched; dlv_lane_next works through them at the end of a turn, so a hundred events
 * of one turn cost one look at each destination. */
#include "common/base/assert.h"
#include "common/base/tick/tick.h"
#include "deliverer/core/lane_internal.h"

const struct dlv_lane_options dlv_lane_defaults = {
    .seed = 1,
    .jobs_max = 4096,
    .connections_max = 1000,
    .openings_max = 16384,
    .prefetch = 2,
    .idle_ms = 5000,
    .self_ms = 30000,
    .result_retry_ms = 1000,
    .grant_margin_ms = 5000,
    .grant_hold_ms = 60000,
};

struct dlv_lane *dlv_lane_new(const struct dlv_lane_options *o, pr_mono now)
{
    struct dlv_lane *l = pr_new(struct dlv_lane);
    l->o = *o;
    pr_map_init(&l->index, o->seed);
    pr_map_init(&l->dests, o->seed);
    pr_list_init(&l->all);
    pr_list_init(&l->awake);
    pr_list_init(&l->idle);
    pr_fair_queue_init(&l->openings);
    pr_fair_queue_init(&l->places);
    pr_list_init(&l->making);
    pr_list_init(&l->dirty);
    pr_list_init(&l->credits);
    pr_list_init(&l->returns);
    dlv_reach_init(l);
    dlv_admission_init(&l->admission, now);
    pr_timerq_init(&l->timers, now.ms);
    l->next_tick = pr_mono_add(now, DLV_TICK_MS);
    return l;
}

void dlv_lane_free(struct dlv_lane *l)
{
    struct pr_list *node;
    if (l == NULL)
        return;
    pr_assert(l->n_jobs == 0 && l->open == 0 && pr_list_empty(&l->returns));
    while ((node = pr_list_first(&l->all)) != NULL)
        dlv_dest_free(l, pr_list_entry(node, struct dlv_dest, all));
    for (unsigned i = 0; i < l->shards_end; i++) {
        if (l->shards[i] != NULL) {
            pr_map_fini(&l->shards[i]->past);
            pr_map_fini(&l->shards[i]->lines);
        }
        pr_free(l->shards[i]);
    }
    for (unsigned i = 0; i < DLV_GATES_MAX; i++)
        pr_free(l->gates[i]);
    dlv_reach_fini(l);
    pr_fair_queue_fini(&l->admission.line);
    pr_fair_queue_fini(&l->openings);
    pr_fair_queue_fini(&l->places);
    pr_map_fini(&l->index);
    pr_map_fini(&l->dests);
    pr_free(l);
}

void dlv_lane_configure(struct dlv_lane *l, const struct dlv_lane_options *o)
{
    uint64_t seed = l->o.seed;
    l->o = *o;
    l->o.seed = seed;
    dlv_dests_touch(l);
}

void dlv_lane_full(struct dlv_lane *l, bool full)
{
    l->full = full;
}

struct dlv_lag *dlv_lane_lag(struct dlv_lane *l) { return &l->lag; }

void dlv_lane_drain(struct dlv_lane *l)
{
    struct pr_list *it, *tmp;
    l->drained = true;
    pr_list_foreach(it, tmp, &l->all)
    {
        struct dlv_dest *d = pr_list_entry(it, struct dlv_dest, all);
        dlv_dest_return_ready(l, d, DLV_RETURN_DRAINING);
        dlv_dest_touch(l, d);
    }
}

void dlv_lane_released(struct dlv_lane *l, uint32_t shard, uint64_t term)
{
    struct dlv_shard *s = shard < l->shards_end ? l->shards[shard] : NULL;
    if (s != NULL && term == s->term) /* a later leader may have had credit */
        s->released = true;
}

/* A shard without a leader is worth waiting for only if it has lately had mail for this lane, or is being handed over.
 * Without a goodbye, its next gate would keep the lane's slots free until their lease ends. */
bool dlv_lane_may_leave(const struct dlv_lane *l)
{
    for (unsigned i = 0; i < l->shards_end; i++) {
        const struct dlv_shard *s = l->shards[i];
        if (s != NULL && !s->released && (s->led || s->moves || s->n_accounts > 0 || !pr_list_empty(&s->jobs)))
            return false;
    }
    return !dlv_gates_have_lent(l);
}

void dlv_lane_lost(struct dlv_lane *l, uint32_t node)
{
    for (unsigned i = 0; i < l->shards_end; i++) {
        struct dlv_shard *s = l->shards[i];
        if (s == NULL || s->node != node)
            continue;
        if (s->led) {
            dlv_shard_unled(l, s);
            dlv_credit_begin(l, s);
        }
        s->moves = false;
    }
}

/* It is only kept in case more mail comes: time changes nothing for it. In a mailing to many domains most are so. */
static bool only_lingers(const struct dlv_lane *l, const struct dlv_dest *d)
{
    return dlv_gate_blank(l, d) && d->told_wants == 0 && d->n_ready == 0 && d->n_running == 0;
}

bool dlv_lane_next(struct dlv_lane *l, struct dlv_lane_action *ret, pr_mono now)
{
    struct pr_list *node;
    do {
        dlv_source_checks_plan(l, now);
        while ((node = pr_list_first(&l->dirty)) != NULL) {
            struct dlv_dest *d = pr_list_entry(node, struct dlv_dest, dirty);
            if (dlv_dest_plan(l, d, ret, now))
                return true;
            dlv_admission_settle(l, d);
            dlv_credit_settle(l, d, now);
            dlv_gate_settle(l, d, now);
            pr_list_remove(&d->dirty);
            if (dlv_admission_waits(d) && only_lingers(l, d) && d->acked_seq == d->told_ack)
                pr_list_remove(&d->awake);
        }
    } while (dlv_places_give(l, now) || dlv_admission_next(l) || l->reach.sources.changed);
    if (dlv_places_free(l, ret, now) || dlv_making_free(l, ret, now))
        return true;
    dlv_dests_end_turn(l);
    return false;
}

void dlv_lane_tick(struct dlv_lane *l, pr_mono now)
{
    struct pr_timer *t;
    while ((t = pr_timerq_pop(&l->timers, now.ms)) != NULL)
        dlv_dest_touch(l, pr_container_of(t, struct dlv_dest, timer));
    dlv_admission_tick(l, now);
    if (now.ms < l->next_tick.ms)
        return;
    l->next_tick = pr_tick_after(now, DLV_TICK_MS);
    if (l->jobless_ticks < 2)
        l->jobless_ticks++;
    dlv_shards_tick(l, now);
    dlv_reach_tick(l, now);
    struct pr_list *it, *tmp;
    pr_list_foreach(it, tmp, &l->awake)
    {
        struct dlv_dest *d = pr_list_entry(it, struct dlv_dest, awake);
        if (dlv_dest_unused(d, now))
            dlv_dest_free(l, d);
        else if (!only_lingers(l, d))
            dlv_dest_touch(l, d);
    }
}

pr_mono dlv_lane_deadline(const struct dlv_lane *l)
{
    if (l->o.opens_per_turn > 0 && l->openings.waiting > 0 && !pr_list_empty(&l->dirty))
        return (pr_mono){0};
    uint64_t due = PR_MIN(pr_timerq_next(&l->timers), l->next_tick.ms);
    due = PR_MIN(due, dlv_admission_deadline(&l->admission).ms);
    return (pr_mono){PR_MIN(due, dlv_gate_next(l).ms)};
}

void dlv_lane_count(const struct dlv_lane *l, struct dlv_lane_counts *ret)
{
    *ret = (struct dlv_lane_counts){
        .jobs = l->n_jobs,
        .ready = l->n_ready,
        .started = l->n_running,
        .done = l->n_done,
        .connections = l->open,
        .destinations = l->n_dests,
        .waiting = l->admission.line.waiting,
    };
    const struct pr_list *it;
    for (it = l->awake.next; it != &l->awake; it = it->next) {
        const struct dlv_dest *d = pr_list_entry(it, const struct dlv_dest, awake);
        ret->opening += d->opening;
        ret->idle += d->idle;
        ret->busy += d->busy;
        ret->slots += d->slots;
        ret->waiting += pr_fair_claim_waits(&d->crowd);
    }
}

bool dlv_lane_empty(const struct dlv_lane *l)
{
    return l->n_jobs == 0 && l->open == 0 && pr_list_empty(&l->returns);
}
