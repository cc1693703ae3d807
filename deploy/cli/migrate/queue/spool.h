/* spool.h - Postfix's queue directory. Files that we work on are in its subdirectory `postrider`, where Postfix does
 * not look, and are named ID.QUEUE there.
 *
 * The directories belong to another user, so no link below the top is followed. Thread: any, for the const functions.
 * Errors: an errno, or an exit code after printing why. */
#ifndef PR_DEPLOY_CLI_MIGRATE_QUEUE_SPOOL_H
#define PR_DEPLOY_CLI_MIGRATE_QUEUE_SPOOL_H

#include <sys/stat.h>

#include "common/base/arena.h"
#include "common/base/buf.h"

struct spool_entry {
    const char *dir; /* relative to the top */
    const char *name, *id, *queue;
};

struct spool_list {
    struct spool_entry *items;
    size_t n, cap;
};

struct postfix_spool {
    const char *path;
    int fd, master_fd;
    struct pr_arena arena;
};

/* An exit code. With `lock` it is refused while Postfix or another such command runs, and keeps both from starting.
 * Call cli_spool_close in any case. */
int cli_spool_open(struct postfix_spool *s, const char *path, bool lock);
void cli_spool_close(struct postfix_spool *s);
/* Appends the files in and below a directory, which need not exist. The caller frees list->items. An exit code. */
int cli_spool_list(struct postfix_spool *s, const char *dir, struct spool_list *list);
/* A descriptor of the directory, or -1 with errno. */
int cli_spool_dir(const struct postfix_spool *s, const char *dir, bool create);
/* EWOULDBLOCK: a process of Postfix has locked it. */
int cli_spool_read(const struct postfix_spool *s, const struct spool_entry *e, struct pr_buf *out, struct stat *ret);
/* Never replaces a file. */
int cli_spool_move(const struct postfix_spool *s, const struct spool_entry *from, const char *dir, const char *name);

/* Prints a line on standard error every two seconds; *next_ms begins as 0. */
void cli_spool_progress(size_t done, size_t total, uint64_t *next_ms);

#endif
