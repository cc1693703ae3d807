/* replica_start.h - starts a replica on this node, and connects it with the bus and the other nodes.
 *
 * Thread: any. Errors: logged. */
#ifndef PR_SCHEDULER_NODE_REPLICA_START_H
#define PR_SCHEDULER_NODE_REPLICA_START_H

#include "scheduler/api/context.h"

/* The caller frees it. */
char *sched_replica_path(const char *dir, uint32_t shard);
/* An empty directory does not count, because the disk to be mounted there may be missing. */
bool sched_replica_is_on_disk(const char *dir, uint32_t shard);

/* Starts these, in parallel, and adds them to n->replicas. ids: by shard, 0 for none. map: the record that has them. */
PR_MUST_USE int sched_replicas_start(struct node *n, const uint64_t ids[WIRE_SHARDS_MAX], struct cluster_map *map);

/* Sets the options by which a shard reaches the cluster. Borrows the map. */
void sched_replica_cluster_options(struct node *n, struct cluster_map *map, struct shard_options *o);

/* Among how many replicas the node's memory and disk are divided. */
uint32_t sched_replicas_expected(const struct node *n, const struct wire_cluster *c);

/* The node goes by this record, unless it knows a newer one. Takes the reference. */
void sched_node_take_record(void *data, struct cluster_map *map);
void sched_node_configure_shard(struct node *n, uint32_t shard, struct pr_config *config);
void sched_node_tell_bus(struct node *n, enum bus_post_kind kind, uint32_t shard);

#endif
