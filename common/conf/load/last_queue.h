/* last_queue.h - the file CONFIGURATION.cluster/last-queue, which says that this machine has had a queue. It is apart
 * from the data disk, so it is still there when that is not mounted, or was reverted.
 *
 * Owns: nothing. Thread: any. Errors: 0 or an errno. */
#ifndef PR_CONF_LOAD_LAST_QUEUE_H
#define PR_CONF_LOAD_LAST_QUEUE_H

#include "common/conf/config.h"

struct pr_last_queue {
    uint64_t stamp;       /* scheduler/shard/stale/stamp.h */
    const char *data_dir; /* in the arena; NULL: the machine has had no queue */
};

struct pr_last_queue pr_last_queue_load(const struct pr_config *c, struct pr_arena *arena);
/* These two do nothing if the configuration has no file. */
PR_MUST_USE int pr_last_queue_save(const struct pr_config *c, uint64_t stamp);
PR_MUST_USE int pr_last_queue_forget(const struct pr_config *c);

#endif
