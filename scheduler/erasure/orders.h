/* orders.h - orders the erasure of a person, or of a deleted tenant's data (README.md).
 *
 * Thread: one that may wait, between enter and leave of the replicas. Errors: those of writes.h; PR_EAGAIN: too many
 * orders are open, or this node's replica of shard 0 is behind. */
#ifndef PR_SCHEDULER_ERASURE_ORDERS_H
#define PR_SCHEDULER_ERASURE_ORDERS_H

#include "scheduler/events/event_node.h"
#include "scheduler/storage/queue/erasure_rows.h"

/* Sets the subject and the times of row->erasure, and the row's name. PR_EDENIED: its tenant has used its share. */
PR_MUST_USE int sched_erase_person(const struct event_node *n, struct pr_slice address, struct pr_row *row,
                                   struct pr_arena *arena, uint64_t timeout_ms);
struct pr_slice sched_erasure_id(struct pr_slice row_name);
/* The command that merges news into an order. */
struct cmd sched_erasure_progress(struct pr_slice row_name, const struct wire_erasure *news, struct pr_arena *arena);

/* Removes the events, history and suppressions that this name has now. Its waiting mail must have gone. A repeat with
 * the same until_ms, the end of the tenant, does nothing. */
PR_MUST_USE int sched_erase_tenant(const struct event_node *n, struct pr_slice name, uint64_t until_ms,
                                   uint64_t timeout_ms);
/* True until they have left the records of all shards, and if that cannot be read. */
bool sched_erases_tenant(const struct event_node *n, struct pr_slice name);

#endif
