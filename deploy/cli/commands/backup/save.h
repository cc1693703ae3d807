/* save.h - reads all shards of a running queue through the admin API: into a directory, or into storage.
 *
 * Thread: main. Errors: exit codes, after printing why. */
#ifndef PR_DEPLOY_CLI_COMMANDS_BACKUP_SAVE_H
#define PR_DEPLOY_CLI_COMMANDS_BACKUP_SAVE_H

#include "common/backup/storage.h"
#include "deploy/cli/client/cluster_view.h"
#include "deploy/cli/commands/backup/backup.h"

struct save {
    /* From the caller. */
    bool may_lack;              /* a shard may be missing */
    const char *dir;            /* with storage it holds one shard at a time, while that is checked */
    struct pr_storage *storage; /* or NULL */
    const char *name;           /* of the backup in the storage */
    struct api api;             /* if it has no configuration, that is loaded */

    struct backup b;
    struct backup stored; /* in a rescue: the newest in the storage, if it is of this cluster */
    char stored_name[BACKUP_STAMP_LEN + 1];
    struct cluster_view view; /* empty without a cluster */
    const char *wanted;       /* --node */
    bool rescue, storage_failed;
    struct cli_node from; /* supplies the present shard */
    uint32_t end;         /* the numbers of the shards are below this */
    uint64_t wait_ms, shown_ms;
    uint64_t under_way; /* bytes of the present file */
};

/* Finds out which shards there are, and fails if one cannot be read. Needs fini even then. */
int cli_save_begin(struct save *s, const struct cli *c);
/* Fills in s->b; the caller writes it as the manifest. */
int cli_save_shards(struct save *s);
void cli_save_fini(struct save *s);

#endif
