/* The new number is the time in microseconds. No shard writes a million events a second, so that is beyond every number
 * in use, also if the same backup is restored twice. It stays below 2^53, which JavaScript can still count. */
#include "scheduler/storage/queue/event_jump.h"

#include "scheduler/storage/queue/event_read.h"

/* If the clock is behind the last jump, only a margin is left. */
#define MARGIN (UINT64_C(1) << 36)

/* The head has no room for another jump, so the two oldest become one, and the events between them must go. */
static int drop_oldest(struct stage *state, const struct event_head *head, struct cmd_batch *batch)
{
    struct event_mark at;
    PR_TRY(pr_events_mark(state, EVENT_BY_NUMBER, head->jumps[1].to, &at));
    return pr_cmd_batch_add(batch,
                            &(struct cmd){.type = CMD_EVENTS, .events = {CMD_EVENTS_DROP, at.number, at.offset}});
}

int pr_events_jump(struct stage *state, uint64_t now_ms, struct cmd_batch *batch)
{
    struct event_head head;
    PR_TRY(pr_events_head(state, &head));
    if (head.n_jumps == EVENT_JUMPS_MAX)
        PR_TRY(drop_oldest(state, &head, batch));
    uint64_t to = now_ms * 1000 > head.next ? now_ms * 1000 : head.next + MARGIN;
    return pr_cmd_batch_add(batch, &(struct cmd){.type = CMD_EVENTS, .events = {.op = CMD_EVENTS_JUMP, .first = to}});
}
