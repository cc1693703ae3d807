/* list_mover.h - moves the suppression list in a shard's own store to shard 0. Earlier versions kept the whole list in
 * every shard; their ingress nodes still write there, and so does the API while shard 0 has no leader.
 *
 * Thread: one that may wait, between enter and leave of the replicas. Errors: those of the store and of writes.h. */
#ifndef PR_SCHEDULER_EVENTS_LIST_MOVER_H
#define PR_SCHEDULER_EVENTS_LIST_MOVER_H

#include "scheduler/shard/replicas.h"

/* Zeroed at first. */
struct list_mover {
    struct pr_buf cursor;
    pr_mono rests_until;
    bool moving;
};
void sched_list_mover_fini(struct list_mover *m);

/* Moves some hundred entries of a shard that this node leads. */
PR_MUST_USE int sched_list_mover_step(struct list_mover *m, struct replicas *r, struct writes *writes, uint32_t shard,
                                      struct pr_log *log);

#endif
