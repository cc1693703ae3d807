/* restore_source.h - the backup that is restored: a directory of `snapshot save`, which the command has checked, or one
 * in a storage, which is checked shard by shard as it arrives. Or the queue directory of a stopped scheduler.
 *
 * Owns: the storage and the manifest. Thread: that of the restore. Errors: any, with a sentence. */
#ifndef PR_SCHEDULER_NODE_RESTORE_SOURCE_H
#define PR_SCHEDULER_NODE_RESTORE_SOURCE_H

#include "common/backup/catalog.h"
#include "common/conf/config.h"
#include "common/wire/cluster.h"
#include "common/wire/rows.h"

struct restore_source {
    /* From the operator; NULL: not given. */
    const char *dir, *place, *wanted, *damaged;
    uint64_t until_ms;

    const char *title; /* for messages */
    bool replicas;     /* dir is a queue directory */
    bool saved[WIRE_SHARDS_MAX];
    uint64_t bytes[WIRE_SHARDS_MAX];
    struct pr_storage *storage; /* NULL: a directory */
    struct backup manifest;
    struct wire_backup record;
    bool lacks_record;
    struct pr_arena arena;
    char name[BACKUP_STAMP_LEN + 1];
};

/* It needs fini even after an error. */
PR_MUST_USE int sched_restore_source_open(struct restore_source *s, const struct pr_config *c, struct pr_buf *reterr);
/* Copies a shard that is saved into a new directory. */
PR_MUST_USE int sched_restore_source_copy(struct restore_source *s, uint32_t shard, const char *to,
                                          struct pr_buf *reterr);
/* In its place, for `replicas`: makes TO/db, with all entries of the replica's log applied. */
PR_MUST_USE int sched_restore_source_replica(const struct restore_source *s, uint32_t shard, const char *to,
                                             struct pr_buf *reterr);
/* PR_ECONFLICT: a cluster other than `self` still writes to the storage. It may take half a minute to find out. */
PR_MUST_USE int sched_restore_source_check_unused(struct restore_source *s, uint64_t self, struct pr_buf *reterr);
void sched_restore_source_fini(struct restore_source *s);

#endif
