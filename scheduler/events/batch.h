/* batch.h - reads the next events of all shards that a consumer wants, and writes them in its format. Thread: one at a time. */
#ifndef PR_SCHEDULER_EVENTS_BATCH_H
#define PR_SCHEDULER_EVENTS_BATCH_H

#include "scheduler/events/outlet.h"
#include "scheduler/events/position.h"

struct pr_replies;

struct event_batch {
    const struct pr_conf_consumer *conf; /* borrowed */
    bool keyed;
    unsigned kinds;
    size_t events_max, bytes_max;
    uint32_t first_shard; /* takes turns, so that a busy shard starves no other */
    /* Results. */
    struct outlet_batch out; /* may be empty, though `end` has moved */
    struct event_position end;
    uint64_t missed; /* events before `end` that the log had dropped */
    bool more;
};

void sched_batch_init(struct event_batch *b, const struct pr_conf_consumer *conf, bool keyed);
/* Frees the memory; the batch is empty and usable afterwards. */
void sched_batch_fini(struct event_batch *b);
/* Leaves out the shards whose number in `from` is 0. most: up to events_max. Reads a bounded part of the logs, however little of it is wanted. After an error the batch is empty. */
PR_MUST_USE int sched_batch_fill(struct event_batch *b, struct replicas *shards, const struct pr_replies *rules, const struct event_position *from,
                                 size_t most);
/* The position from which it was filled has changed. The batch stays, with its id, unless it has read in one of the shards concerned. */
void sched_batch_follow(struct event_batch *b, const struct event_position *was, const struct event_position *is);

#endif
