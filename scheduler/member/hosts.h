/* hosts.h - the members at which a frame for the leader of a shard has a chance. Thread: any. Errors: none. */
#ifndef PR_SCHEDULER_MEMBER_HOSTS_H
#define PR_SCHEDULER_MEMBER_HOSTS_H

#include "common/wire/cluster.h"

/* Those with a replica; for shard 0 of a record with places, only the voters. Returns their number. */
size_t sched_cluster_hosts(const struct wire_cluster *c, uint32_t shard, uint64_t ret[WIRE_MEMBERS_MAX]);

#endif
