/* upload.h - one run of `postrider backup upload`, as a child process.
 *
 * Owns: the child, and its directory for scratch files. Thread: one that may block; the child dies with it. */
#ifndef PR_SCHEDULER_BACKUP_UPLOAD_H
#define PR_SCHEDULER_BACKUP_UPLOAD_H

#include <sys/types.h>

#include "common/base/buf.h"
#include "common/base/clock.h"
#include "common/base/log.h"

struct pr_config;

struct upload_options {
    const struct pr_config *config;
    const char *name;
    bool rescue, in_cluster;
    struct pr_log *log;
};

struct upload_progress {
    uint64_t shards_done, shards, bytes;
};

struct backup_upload {
    pid_t pid; /* 0: none runs */
    struct upload_progress progress;

    /* For upload.c. */
    int fd;
    char *scratch;
    struct pr_log *log;
    struct pr_buf line, said;
    pr_mono heard;
};

/* PR_EIO, with a sentence. */
PR_MUST_USE int sched_upload_start(struct backup_upload *u, const struct upload_options *w, struct pr_buf *reterr);
/* Waits for news up to that long. PR_EAGAIN: it goes on; otherwise it has ended, and PR_EIO comes with its words. */
PR_MUST_USE int sched_upload_poll(struct backup_upload *u, int wait_ms, struct pr_buf *reterr);
/* A no-op if none runs. */
void sched_upload_kill(struct backup_upload *u);
/* Removes what a crash has left. */
void sched_upload_clean(const char *data_dir);

#endif
