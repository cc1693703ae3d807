/* repair.h - applies to a reverted shard, while it runs, what only the storage's journal has. It can be repeated.
 *
 * Borrows: all. Thread: the follower's, on the node that leads the shard. Errors: any, with a sentence. */
#ifndef PR_SCHEDULER_JOURNAL_REPAIR_H
#define PR_SCHEDULER_JOURNAL_REPAIR_H

#include "scheduler/events/event_node.h"
#include "scheduler/events/follower.h"
#include "scheduler/journal/stored.h"

struct reverted_shard {
    struct follower *follower;
    const struct event_node *node;
    struct pr_storage *storage;
    uint64_t cluster_id;
    uint32_t shard;
    struct journal_head journal;
};
PR_MUST_USE int sched_journal_repair(const struct reverted_shard *of, struct pr_buf *reterr);

#endif
