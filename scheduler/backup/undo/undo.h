/* undo.h - `backup undo`: adds to the running cluster what it has lost since a time. The shards of the backups are
 * opened one at a time, and the journal is applied to them.
 *
 * Borrows: what the caller sets. Thread: that of the backups. Errors: any, with a sentence. */
#ifndef PR_SCHEDULER_BACKUP_UNDO_UNDO_H
#define PR_SCHEDULER_BACKUP_UNDO_UNDO_H

#include "common/customers/objects.h"
#include "scheduler/backup/backups.h"
#include "scheduler/events/follower.h"
#include "scheduler/journal/stored.h"

struct undo {
    /* Set by the caller. */
    struct follower *follower;
    const struct event_node *node;
    const struct undo_options *options;
    struct stored_journal journal; /* its storage and cluster */
    uint64_t repaired_epoch;       /* that of the last repair; 0: there was none */
    struct pr_buf *error;

    /* For this folder. */
    struct match erased;
    struct pr_map excluded; /* tenants */
    struct journal_gaps gaps;
    struct cmd_batch writes;
    uint32_t writes_to;
    int lost_fd;
    uint64_t found, queued, held_before, lost, suppressions, objects[CUST_KIND_NR];
    struct pr_buf notes;
};
/* Appends lines for the operator. */
PR_MUST_USE int sched_undo_run(struct undo *u, struct pr_buf *report);

/* writes.c. The commands between two flushes are committed in any order, and in a dry run not at all. */
PR_MUST_USE int sched_undo_write(struct undo *u, struct cmd c);
PR_MUST_USE int sched_undo_flush(struct undo *u);
bool sched_undo_includes(const struct undo *u, struct pr_slice tenant);

/* customers.c. `saved` is shard 0 as it would be without the deletions. */
PR_MUST_USE int sched_undo_customers(struct undo *u, struct stage *saved);
/* readers.c. Call this before a command of the journal is applied to `saved`. If it deletes a tenant, the readers of
 * its campaigns are brought back. */
PR_MUST_USE int sched_undo_readers(struct undo *u, struct stage *saved, struct pr_slice entry, uint64_t time_ms);
/* mail.c. Runs the replay, which has not begun, and queues the mail that has ended undelivered in that period. */
PR_MUST_USE int sched_undo_mail(struct undo *u, const struct replay *p, uint64_t since_ms, uint64_t until_ms);

#endif
