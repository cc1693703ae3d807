/* backups.h - makes the backups of backup.to, on a schedule and on request, and reports when they fail.
 *
 * Owns: a thread, which starts when it is first needed. Thread: the main one, unless noted. */
#ifndef PR_SCHEDULER_BACKUP_BACKUPS_H
#define PR_SCHEDULER_BACKUP_BACKUPS_H

#include "common/backup/manifest.h"
#include "common/net/problems.h"
#include "scheduler/backup/upload.h"
#include "scheduler/events/event_node.h"
#include "scheduler/journal/uploader.h"

struct backups;

struct backup_node {
    struct event_node node;
    struct pr_metrics *metrics;
    struct uploader *uploader; /* borrowed until stop */
    struct cluster_map *(*cluster)(void *data);
    uint64_t cluster_id;
};
/* Call it once a second. Sets *x once the node has its shards. */
void sched_backups_tend(struct backups *_Atomic *x, const struct backup_node *n, struct pr_config *config);
/* Does not wait for storage that hangs. NULL is a no-op. */
void sched_backups_stop(struct backups *x);

enum { UNDO_NAME_MAX = 255, UNDO_REPORT_MAX = 4096 };
struct undo_options {
    uint64_t since_ms; /* 0: it is not an undo */
    bool dry_run;
    char tenant[UNDO_NAME_MAX + 1], campaign[UNDO_NAME_MAX + 1]; /* empty: all */
};
struct backup_options {
    bool rescue;              /* on this node, even if no shard has a leader */
    bool claim;               /* the storage becomes this cluster's */
    bool repair;              /* a claim by which a reverted queue applies the stored journal */
    struct undo_options undo; /* instead of a backup */
};
/* Any thread. A backup begins after the one that may be running. Returns the number of the request, or 0
 * if another one waits with which it cannot be combined. */
uint64_t sched_backups_request(struct backups *x, struct backup_options options);

struct backup_state {
    bool running;
    struct upload_progress progress;
    uint64_t newest_s, newest_bytes; /* 0: this node knows of none */
    uint64_t restorable_ms;          /* audit.h; 0: not known */
    uint64_t requests;
    struct backup_result {
        uint64_t request, bytes; /* it answers all requests up to this one */
        char name[BACKUP_STAMP_LEN + 1];
        char error[PR_PROBLEM_TEXT_MAX]; /* empty: it is complete */
        char report[UNDO_REPORT_MAX];    /* of an undo */
    } last_requested;
};
/* Any thread. */
struct backup_state sched_backups_state(struct backups *x);

#endif
