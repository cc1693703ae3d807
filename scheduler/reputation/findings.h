/* findings.h - the problems that one repeated check has reported, so that those which it no longer finds can end.
 * Set `log` and `kind`, and the rest to zero. Thread: one at a time. */
#ifndef PR_SCHEDULER_REPUTATION_FINDINGS_H
#define PR_SCHEDULER_REPUTATION_FINDINGS_H

#include "common/net/causes.h"

struct findings {
    struct pr_log *log;
    enum pr_problem_kind kind;
    struct {
        char *subject;
        bool found;
    } items[PR_PROBLEMS_OF_KIND_MAX];
    size_t n;
};

/* Frees the text. */
void sched_findings_add(struct findings *f, struct pr_slice subject, enum pr_severity severity, struct pr_buf *text);
/* Ends the problems that were not added since the last call. So a second call ends all, and frees everything. */
void sched_findings_settle(struct findings *f);

#endif
