/* retention.h - decides what is deleted from the storage after a backup.
 *
 * Only intact backups of this queue count for `keep`, and no backup or journal goes until there are that many. So what
 * somebody deletes by mistake causes no further deletion. The last intact backup of any other queue stays.
 *
 * Owns: nothing. Thread: that of the storage. Errors: those of the storage, with a sentence. */
#ifndef PR_SCHEDULER_BACKUP_RETENTION_H
#define PR_SCHEDULER_BACKUP_RETENTION_H

#include "common/backup/catalog.h"

struct retention {
    struct pr_storage *storage;
    uint64_t cluster_id;
    const char *made; /* the backup that has just been completed */
    size_t keep;

    /* Results. */
    uint64_t needed_from_s;            /* no kept backup needs an earlier journal; 0: all of it stays */
    char spared[BACKUP_STAMP_LEN + 1]; /* a backup of another queue that stays beyond `keep`, or empty */
};
PR_MUST_USE int sched_retention_apply(struct retention *r, struct pr_buf *reterr);
/* Afterwards: deletes what a bucket with versioning has kept of that, and of earlier runs. */
PR_MUST_USE int sched_retention_purge(const struct retention *r, bool allowed, struct pr_buf *reterr);

#endif
