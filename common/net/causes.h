/* causes.h - problems (problems.h) that several destinations share, or whose severity follows the mail that they stop.
 *
 * A problem ends with its last cause, and its causes' shares add up. Thread: any. Errors: none. */
#ifndef PR_NET_CAUSES_H
#define PR_NET_CAUSES_H

#include "common/net/problems.h"

/* A warning leaves the health good. PR_BY_SHARE is one while the problem stops a small share of new mail. */
enum pr_severity { PR_SERIOUS, PR_WARNING, PR_BY_SHARE };

/* The whole is the recent mail, which reaches back far enough to have PR_SHARE_SAMPLE messages. */
enum { PR_SHARE_SAMPLE = 100 };
static inline enum pr_severity pr_severity_of_share(uint64_t part, uint64_t whole)
{
    return part == 0 || part * 10 < whole ? PR_WARNING : PR_SERIOUS;
}

struct pr_cause {
    enum pr_problem_kind kind;
    struct pr_slice subject;
    uint64_t id;     /* such as a hash of the destination; 0: the problem has only one */
    uint64_t for_ms; /* as for pr_problem */
    enum pr_severity severity;
};
__attribute__((format(printf, 3, 4))) void pr_cause(struct pr_log *log, struct pr_cause c, const char *format, ...);
void pr_cause_end(struct pr_log *log, enum pr_problem_kind kind, struct pr_slice subject, uint64_t id);
/* Counts a new message for PR_BY_SHARE. stopped_by: the id of the cause that may have kept it from leaving, or 0. */
void pr_causes_count_mail(struct pr_log *log, uint64_t stopped_by);

#endif
