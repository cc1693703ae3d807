/* raft_bulk.h - transfers a checkpoint of the store to a member that lags: limits shared by all hosts of a process,
 * frames, the serving side and the fetching side. Users of raft_host.h need only the budget from here.
 *
 * The fetcher pulls everything: it opens a checkpoint, reads the list of files, then their pieces, a few at a time, and
 * repeats requests that get no answer. So frames may be lost, repeated and reordered, and a fetch continues after an
 * interruption. Each piece carries a hash. When a file is complete, it is read back from the disk and compared with
 * these hashes before the checkpoint counts as complete. */
#ifndef PR_RAFT_RAFT_BULK_H
#define PR_RAFT_RAFT_BULK_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/buf.h"

struct bulk_limits {
    uint32_t fetches;      /* at the same time, for all hosts that share the budget; 1..64 */
    uint32_t serves;       /* members served at the same time; 1..64 */
    uint64_t bytes_per_s;  /* for serving and for fetching separately; 1 MB..100 GB */
    uint64_t disk_reserve; /* bytes that a fetch must leave free on the volume */
};
void pr_bulk_limits_default(struct bulk_limits *l);

/* Limits that the hosts of one process share. Thread: any. */
struct bulk_budget;
struct bulk_budget *pr_bulk_budget_new(const struct bulk_limits *limits);
/* Call it after the last host has ended. NULL is a no-op. */
void pr_bulk_budget_free(struct bulk_budget *b);

#endif
