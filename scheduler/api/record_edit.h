/* record_edit.h - has the leader of shard 0 change the cluster's record.
 *
 * Owns: nothing. Thread: one that may block. Errors: PR_E*. */
#ifndef PR_SCHEDULER_API_RECORD_EDIT_H
#define PR_SCHEDULER_API_RECORD_EDIT_H

#include "scheduler/api/api.h"

/* Runs a request of ADMIN_CLUSTER. The shard takes one at a time, and makes some itself, so this waits for its turn.
 * PR_ENOTLEADER: this node does not lead shard 0. */
PR_MUST_USE int sched_api_edit_record(struct node *n, struct admin_request *r, uint64_t timeout_ms);

#endif
