/* retired.h - deletes objects permanently, also in a bucket with versioning.
 *
 * A bucket does not say who has deleted an object. So the names are first recorded in retired/RUN/, and only their
 * versions are purged. A record stays until that is done, through restarts, new leaders and Object Lock.
 *
 * Owns: nothing. Thread and errors: as in storage.h. */
#ifndef PR_BACKUP_RETIRED_H
#define PR_BACKUP_RETIRED_H

#include "common/backup/storage.h"

#define BACKUP_RETIRED "retired/"

/* Records the objects, and deletes them in their order. run: the name of the backup that has just ended. */
PR_MUST_USE int pr_retired_add(struct pr_storage *s, const char *run, const struct storage_names *objects,
                               struct pr_buf *reterr);
/* Deletes the versions of recorded objects. all: must include their folders and BACKUP_RETIRED. */
PR_MUST_USE int pr_retired_purge(struct pr_storage *s, struct storage_versions *all, struct pr_buf *reterr);
/* For a folder whose objects we overwrite: deletes the noncurrent versions that were written up to that time, except
 * those behind a delete marker. */
PR_MUST_USE int pr_retired_purge_overwritten(struct pr_storage *s, struct storage_versions *all, const char *folder,
                                             uint64_t until_s, struct pr_buf *reterr);

#endif
