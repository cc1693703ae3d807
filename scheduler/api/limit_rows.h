/* limit_rows.h - the suspensions, overrides and silences of the whole cluster, as this node knows them: from its own
 * replicas, and for the other homes from what they publish in shard 0.
 *
 * Thread: any that has entered the replicas. Errors: those of the store. */
#ifndef PR_SCHEDULER_API_LIMIT_ROWS_H
#define PR_SCHEDULER_API_LIMIT_ROWS_H

#include "scheduler/api/context.h"

/* False while the replica is rebuilt, or while a new member waits for its first copy. */
bool sched_api_has_state(struct node *n, uint32_t shard);
/* Adds what can be read, also after an error. ret_unread: a bit for each home whose rows may be missing. */
PR_MUST_USE int sched_api_known_suspensions(struct node *n, struct suspensions *l, uint64_t *ret_unread);
void sched_api_known_silences(struct node *n, struct silences *l);
/* True if the home's rows are read from its replica here, which has not applied this index yet. */
bool sched_api_rows_lag(struct node *n, uint32_t home, uint64_t index);
/* True if they are read from a replica that has just started or hears no leader. */
bool sched_api_rows_in_doubt(struct node *n, uint32_t home);

#endif
