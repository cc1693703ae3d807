/* A campaign may have been cancelled while the shard had no leader, and this node's replica of shard 0 may not know
 * yet. So a new leader asks how far shard 0 has got, and sends no campaign's mail until it has its copies from there.
 * Without an answer it goes on with the rows that it has, as other leaders do. */
#include "scheduler/shard/campaigns/shard_hours.h"
#include "scheduler/shard/limits/shard_copies.h"
#include "scheduler/shard/reports/shard_list.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/shard/shard_parts.h"
#include "scheduler/shard/writes.h"

enum { LOOK_MS = 20, PATIENCE_MS = 2 * FRESHNESS_MS };

struct shard_catch_up {
    bool waiting;
    struct write *question; /* NULL: it has ended */
    uint64_t index;         /* of shard 0; 0: it has not answered */
    pr_mono look_at;
};

static void take_over(struct shard *s)
{
    if (s->o.id == 0 || s->o.replicas == NULL || s->o.writes == NULL)
        return;
    const struct write_wish wish = {
        .row = &(struct pr_row){.kind = ROW_CONFIRMED}, .timeout_ms = PATIENCE_MS, .wake = s};
    *s->catch_up = (struct shard_catch_up){.waiting = true, .question = sched_write_start(s->o.writes, &wish)};
    sched_suspend_tenant(s->sched, sched_shard_now(s), PR_SLICE_LIT(SCHED_ALL_CAMPAIGNS), PR_MONO_NEVER);
}

static void forget(struct shard *s)
{
    sched_write_free(s->catch_up->question);
    *s->catch_up = (struct shard_catch_up){0};
}

static bool has_caught_up(struct shard *s)
{
    struct shard_catch_up *x = s->catch_up;
    const struct list_facts zero = sched_list_facts(s->o.replicas);
    if (x->question != NULL && sched_write_poll(x->question, &x->index) != PR_EAGAIN) {
        sched_write_free(x->question);
        x->question = NULL;
    }
    if (x->index != 0 && sched_shard_copies_reach(s, x->index))
        return true;
    /* The copies are in the log by now, if the replica can give them at all. */
    uint64_t led_ms = pr_mono_since(pr_clock_now().mono, s->led_since);
    return zero.state == FRESHNESS_UNLED || (zero.state == FRESHNESS_CURRENT && led_ms >= PATIENCE_MS);
}

static void turn(struct shard *s)
{
    if (!s->catch_up->waiting)
        return;
    s->catch_up->look_at = pr_mono_add(pr_clock_now().mono, LOOK_MS);
    if (!has_caught_up(s))
        return;
    forget(s);
    sched_shard_hours_follow(s);
    sched_resume_tenant(s->sched, sched_shard_now(s), PR_SLICE_LIT(SCHED_ALL_CAMPAIGNS));
}

static pr_mono deadline(const struct shard *s) { return s->catch_up->waiting ? s->catch_up->look_at : PR_MONO_NEVER; }

const struct shard_part sched_shard_catch_up_part = {
    SHARD_STATE(catch_up), .fini = forget, .take_over = take_over,
    .step_down = forget,   .turn = turn,   .deadline = deadline,
};
