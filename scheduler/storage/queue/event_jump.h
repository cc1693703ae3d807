/* event_jump.h - moves the numbers of a shard's events past all that a lost replica may have used.
 *
 * Owns: nothing. Thread: any. Errors: those of the store, PR_ETOOBIG. */
#ifndef PR_SCHEDULER_STORAGE_QUEUE_EVENT_JUMP_H
#define PR_SCHEDULER_STORAGE_QUEUE_EVENT_JUMP_H

#include "scheduler/storage/queue/command.h"
#include "scheduler/storage/store/stage.h"

/* Adds commands to the first entry of a restored shard. now_ms: wall clock. */
PR_MUST_USE int pr_events_jump(struct stage *state, uint64_t now_ms, struct cmd_batch *batch);

#endif
