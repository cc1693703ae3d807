/* audit.h - up to when the storage can be restored. It checks that the newest backup has all its pieces, and replays
 * the journal without applying it. It reads each segment once, so only `backup verify` finds later damage.
 *
 * Owns: its progress. Thread: that of the storage. Errors: those of the storage, with a sentence. */
#ifndef PR_SCHEDULER_BACKUP_AUDIT_H
#define PR_SCHEDULER_BACKUP_AUDIT_H

#include "common/backup/catalog.h"

struct backup_audit;

struct audit_subject {
    struct pr_storage *storage;
    uint64_t cluster_id;
    const char *name;
    const struct backup *manifest;
    struct pr_bits shards; /* that the cluster has now */
};
struct audit_result {
    uint64_t restorable_ms; /* 0: the backup is incomplete */
    bool gap;               /* only a new backup lets that time advance */
    size_t objects;
    uint64_t latest_ms; /* the end of the shard's journal that goes furthest */
};
/* *a is NULL at first. */
PR_MUST_USE int sched_backup_audit(struct backup_audit **a, const struct audit_subject *s, struct audit_result *ret,
                                   struct pr_buf *reterr);
void sched_backup_audit_free(struct backup_audit *a); /* NULL is a no-op */

#endif
