/* logfd.h - the log sink of a daemon: lines are collected in memory and written to a descriptor by one background thread.
 *
 * Text: `2026-11-21T07:30:00.123Z info postrider-ingress event key=value ...`; JSON: one object a line with time,
 * level, program, event and the fields; Postfix: as its mail log (common/base/log_postfix.h). The buffer is limited to
 * 4 MiB: when it is full, lines below warn are dropped, and their number is logged when there is room again. Lines of
 * level error are written at once. Owns: its thread and ring, not the descriptor. Thread: any. */
#ifndef PR_NET_LOGFD_H
#define PR_NET_LOGFD_H

#include "common/base/log.h"

enum pr_log_format { PR_LOG_TEXT, PR_LOG_JSON, PR_LOG_POSTFIX, PR_LOG_FORMAT_NR };

struct pr_logfd_options {
    int fd;              /* 2 */
    const char *program; /* "postrider-ingress" */
    enum pr_log_level level;
    enum pr_log_format format;
};

struct pr_log *pr_logfd_new(const struct pr_logfd_options *o);
/* Changes level and format while running (reload). */
void pr_logfd_configure(struct pr_log *log, enum pr_log_level level, enum pr_log_format format);
/* Writes the lines that wait for others, unless the output is stalled. Returns the bytes logged so far. */
uint64_t pr_logfd_flush(struct pr_log *log);
/* Appends the last line of level error, in words. */
void pr_logfd_last_error(struct pr_log *log, struct pr_buf *out);
/* Writes what is left, just before _exit. Other threads may still log; their lines are lost. */
void pr_logfd_end(struct pr_log *log);
/* Writes what is left, then frees. NULL is a no-op. */
void pr_logfd_free(struct pr_log *log);
/* Number of lines by level, and of dropped lines: for metrics. */
void pr_logfd_counts(struct pr_log *log, uint64_t ret_by_level[PR_LOG_LEVEL_NR], uint64_t *ret_dropped);

#endif
