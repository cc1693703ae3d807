/* hidden.h - objects that a bucket with versioning or Object Lock keeps behind delete markers.
 *
 * Owns: nothing. Thread and errors: as in storage.h. */
#ifndef PR_BACKUP_HIDDEN_H
#define PR_BACKUP_HIDDEN_H

#include "common/backup/storage.h"

#define HIDDEN_ADVICE "If it was deleted in a bucket with versioning, `postrider backup undelete` brings it back"

/* A further sentence if a backup that is newer than that one is hidden, or else "". The name is "" if there is none. */
const char *pr_hidden_advice(struct pr_storage *s, const char *name);
/* Removes the delete markers of all that retention has not deleted. *count grows by the number of objects. */
PR_MUST_USE int pr_hidden_undelete(struct pr_storage *s, size_t *count, struct pr_buf *reterr);

#endif
