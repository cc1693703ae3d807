/* transfer.h - hands one queue file to a listener of kind import: its open recipients, and the reports that are owed.
 *
 * That may take several transactions. Each has a key made of the file's unchanging parts and the transaction's place,
 * so all can be repeated. The file's name is not part of it, because Postfix renames the files of a copied queue.
 *
 * Thread: any. */
#ifndef PR_DEPLOY_CLI_MIGRATE_QUEUE_TRANSFER_H
#define PR_DEPLOY_CLI_MIGRATE_QUEUE_TRANSFER_H

#include "common/conf/config.h"
#include "deploy/cli/migrate/queue/spool.h"
#include "deploy/cli/sendmail/queue_file.h"

struct transfer_job {
    const struct pr_config *config;
    const struct pr_hostport *to; /* NULL: a dry run */
    uint64_t patience_ms;         /* for so long a temporary failure is tried again */
    const struct spool_entry *entry;
    bool again; /* although the cluster knows it */
    struct stat st;
    struct queue_file file;
    struct pr_buf log; /* its files in bounce/ and trace/ */
};

struct transfer_result {
    size_t recipients, finished, returned, reports;
    bool held;
    bool known;        /* the cluster has had it, or a part of it, before */
    bool touched;      /* the queue has a part of it, or may have */
    bool unavailable;  /* the failure is not this message's */
    struct pr_buf why; /* of the failure; the caller frees it */
};

bool cli_transfer(struct transfer_job *job, struct transfer_result *ret);

#endif
