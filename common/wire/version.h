/* version.h - protocol versions and feature levels: which processes understand each other, and what the whole cluster can do.
 *
 * Every frame carries the protocol version. It changes when older processes would misunderstand new frames. HELLO and
 * HELLO_OK are read in any version, so that both sides can refuse a peer of an unknown version with a log line. So
 * their present fields must keep their place and meaning for ever.
 *
 * They also carry a feature level. It grows with each feature that must not be used before all members know it, such as
 * a new command in the log. The cluster works at a level that all its members have. A feature above
 * WIRE_LEVEL_OLDEST gets a constant here, and its code asks sched_shard_may_use or sched_node_may_use.
 *
 * Owns: nothing. Thread: any. Errors: none. */
#ifndef PR_WIRE_VERSION_H
#define PR_WIRE_VERSION_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum {
    WIRE_VERSION = 1,        /* the version that we send */
    WIRE_VERSION_OLDEST = 1, /* the oldest version that we accept */
    WIRE_FEATURE_LEVEL = 19,
    WIRE_LEVEL_OLDEST = 18, /* the lowest that we run beside. Stored data may have any lower one */
    WIRE_LEVEL_0_7 = 19,    /* all that 0.7.0 adds and 0.6.0 cannot understand */
};

/* For the operator, after the name of a process below WIRE_LEVEL_OLDEST. The problem outlasts its next greeting. */
enum { WIRE_TOO_OLD_MS = 15000 };
#define WIRE_TOO_OLD                                                                                                   \
    "is older than 0.6.0, so it is refused. Stop the whole cluster and upgrade it, or upgrade it to 0.6.0 first. If "  \
    "rollback_to holds a cluster of 0.6.0 back, remove that setting and restart its schedulers first."

bool pr_wire_version_supported(uint32_t version);

/* Returns the level at which the cluster works. present: its level so far, 0 in a new cluster; the level never decreases, because
 * data written at it stays. levels: the last one that each member sent; a 0 (member never heard) prevents any increase. */
uint32_t pr_wire_cluster_level(uint32_t present, const uint32_t *levels, size_t n);
/* May a member with that level join a cluster that works at `present`? */
bool pr_wire_level_admits(uint32_t present, uint32_t level);
/* May we exchange frames with a member that last sent `level`? If it was never heard (0), the cluster's level decides. */
bool pr_wire_level_runs_beside(uint32_t present, uint32_t level);

#endif
