/* upload_settings.h - passes the settings that a scheduler has loaded to `postrider backup upload`, in its environment.
 * The file may have changed since, and may be invalid. The upload reaches other nodes through that scheduler.
 *
 * Thread: any. Errors: none. */
#ifndef PR_BACKUP_UPLOAD_SETTINGS_H
#define PR_BACKUP_UPLOAD_SETTINGS_H

#include "common/base/arena.h"
#include "common/conf/config.h"

/* This process's environment, and the settings. Those of a machine that others have joined since its start do not
 * show that it is in a cluster. */
char **pr_upload_environment(const struct pr_config *c, bool in_cluster, struct pr_arena *arena);
/* The defaults with those settings; it borrows from the environment. NULL: a scheduler of 0.4.0 has passed none. */
struct pr_config *pr_upload_config(void);

#endif
