/* ownership.h - decides whether this cluster may use the storage, takes it, and advises the operator otherwise.
 *
 * Owns: nothing. Thread: that of the backups. Errors: those of the storage, with a sentence. */
#ifndef PR_SCHEDULER_BACKUP_OWNERSHIP_H
#define PR_SCHEDULER_BACKUP_OWNERSHIP_H

#include "common/backup/storage.h"
#include "scheduler/backup/backups.h"
#include "scheduler/events/follower.h"

struct ownership {
    struct follower *follower;
    const struct backup_node *n;
    struct pr_storage *storage;
    bool leads, has_backups;
    uint64_t newest_of; /* the cluster of the newest backup; 0: not known */
    bool repairs;       /* a claim has the shards apply the stored journal, which they otherwise abandon */
};
/* PR_EAGAIN: the cluster is fenced. A claim may wait half a minute to see whether the owner still runs. */
PR_MUST_USE int sched_ownership_take(const struct ownership *o, bool claim, struct pr_buf *reterr);
/* Before a backup: checks the fence once more, and rewrites the lineage, which a lifecycle rule would remove. */
PR_MUST_USE int sched_ownership_renew(const struct ownership *o, struct pr_buf *reterr);
/* The time of the last claim if that was a repair, or else 0. */
uint64_t sched_ownership_repaired_ms(const struct ownership *o);

#endif
