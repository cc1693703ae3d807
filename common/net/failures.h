/* failures.h - whatever a daemon was configured to load, listen on or reach, and cannot, is a problem (problems.h).
 *
 * Such a problem has a scope: a static name of the code that has found it. That code marks its scope, tries everything
 * again, and sweeps, which ends what was not reported again. A reload does the same with all scopes, so no problem
 * outlives its setting. Thread: any. Errors: none. */
#ifndef PR_NET_FAILURES_H
#define PR_NET_FAILURES_H

#include "common/net/causes.h"

/* Only the next use shows whether a server is back. Without one, its failure is shown for this long. */
enum { PR_FAILURE_KEPT_MS = 2 * 60 * 60 * 1000 };

struct pr_failure {
    enum pr_problem_kind kind;
    struct pr_slice subject;
    const char *scope; /* NULL: no sweep ends it */
    uint64_t for_ms;   /* as for pr_problem */
    bool yields;       /* to another scope that has the same problem, and knows more about it */
    uint64_t cause;    /* as pr_cause.id */
    enum pr_severity severity;
};
__attribute__((format(printf, 3, 4))) void pr_failure(struct pr_log *log, struct pr_failure f, const char *format, ...);
/* scope NULL: all. */
void pr_failures_mark(struct pr_log *log, const char *scope);
void pr_failures_sweep(struct pr_log *log, const char *scope);

/* Between begin and end, each error that is written to the returned log is also the problem load_failed. Its subject is
 * the field `file`, or else the first one. */
struct pr_loading {
    struct pr_log log, *daemons;
    const char *scope;
};
struct pr_log *pr_loading_begin(struct pr_loading *l, struct pr_log *log, const char *scope);
void pr_loading_end(struct pr_loading *l);

/* Only a restart opens this port. */
void pr_admin_port_failed(struct pr_log *log, const char *setting, const char *error);
/* noun: like "milter"; it is also the scope. */
void pr_server_failed(struct pr_log *log, const char *noun, const char *name, struct pr_slice error);
void pr_server_works(struct pr_log *log, const char *noun, const char *name);
/* These servers are not listed while the problem no_delivery says the same. */
#define PR_NEXT_HOP "next hop"

/* Appends a log line in words: "users failed, file /etc/users: Permission denied". */
void pr_failure_describe(const char *event, const struct pr_log_field *fields, struct pr_buf *out);

#endif
