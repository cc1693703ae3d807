/* Keeps the index of the queue (queue_index.h) while the shard leads. Mail that leaves within a second is not read. */
#include "scheduler/shard/reports/shard_objective.h"
#include "scheduler/shard/shard_parts.h"
#include "scheduler/storage/queue_index/queue_index.h"

enum { PAUSE_MS = 3 };

struct shard_index {
    uint64_t last_id, next_last_id; /* as it was two seconds ago, and one */
    pr_mono step_at;
};

static void turn(struct shard *s)
{
    struct shard_index *x = s->index;
    if (pr_clock_now().mono.ms < x->step_at.ms)
        return;
    bool more = !sched_shard_objective_is_reading(s) && /* one reader at a time */
                pr_queue_index_step(s->queue_index, x->last_id, pr_fsm_counters(s->fsm)->messages);
    x->step_at = more ? pr_mono_add(pr_clock_now().mono, sched_background_pause_ms(s->sched, PAUSE_MS)) : PR_MONO_NEVER;
}

static pr_mono deadline(const struct shard *s) { return s->index->step_at; }

static void second(struct shard *s)
{
    *s->index = (struct shard_index){.last_id = s->index->next_last_id, .next_last_id = pr_fsm_last_id(s->fsm)};
}

static void take_over(struct shard *s)
{
    *s->index = (struct shard_index){.next_last_id = pr_fsm_last_id(s->fsm), .step_at = PR_MONO_NEVER};
    pr_fsm_watch_edits(s->fsm, pr_queue_index_note, s->queue_index);
}

static void step_down(struct shard *s)
{
    pr_fsm_watch_edits(s->fsm, NULL, NULL);
    pr_queue_index_clear(s->queue_index);
}

const struct shard_part sched_shard_index_part = {
    SHARD_STATE(index), .take_over = take_over, .step_down = step_down,
    .second = second,   .turn = turn,           .deadline = deadline,
};
