/* replica_keeper.h - starts and deletes this node's replicas as the cluster's record says.
 *
 * Owns: a thread, the file `replicas`, the directories of the shards. Thread: the main one. Errors: logged. */
#ifndef PR_SCHEDULER_NODE_REPLICA_KEEPER_H
#define PR_SCHEDULER_NODE_REPLICA_KEEPER_H

#include "scheduler/api/context.h"

/* Reads which replicas the node had. PR_ECONFLICT: the directory of one is missing, and with it its votes. */
PR_MUST_USE int sched_keeper_new(struct node *n, struct replica_keeper **ret);
/* The newest record that it has acted on; borrowed until sched_keeper_watch. */
struct cluster_map *sched_keeper_record(const struct replica_keeper *k);
PR_MUST_USE int sched_keeper_open(struct replica_keeper *k);
/* From now on it follows the record. */
PR_MUST_USE int sched_keeper_watch(struct replica_keeper *k);
/* Stops all replicas, and frees k. NULL is a no-op. */
void sched_keeper_free(struct replica_keeper *k);

#endif
