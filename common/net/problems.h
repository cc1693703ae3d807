/* problems.h - what is wrong in this process right now, for the operator.
 *
 * Whoever finds a part failing says so here, once or again and again. That is the one way to the log, the metric
 * postrider_problems and its alerts, `postrider status`, `doctor` and the dashboard: ingress nodes and deliverers send
 * their list to the schedulers. The list belongs to the daemon's log, which every shell has at hand.
 *
 * Owns: copies of the texts. Thread: any. Errors: none; a log that is NULL or has no list only loses the list. */
#ifndef PR_NET_PROBLEMS_H
#define PR_NET_PROBLEMS_H

#include "common/base/buf.h"
#include "common/base/log.h"
#include "common/base/metrics.h"

/* Each has a section in docs/runbooks.md. The names travel on the bus, the numbers do not. */
enum pr_problem_kind {
    PR_PROBLEM_MAIL_STUCK,
    PR_PROBLEM_MAIL_LATE,
    PR_PROBLEM_APPLICATION_REFUSED,
    PR_PROBLEM_NO_DELIVERY,
    PR_PROBLEM_MAIL_REFUSED,
    PR_PROBLEM_DELIVERY_PAUSED,
    PR_PROBLEM_REPLICA_DAMAGED,
    PR_PROBLEM_MESSAGE_DAMAGED,
    PR_PROBLEM_DELIVERER_FAILING,
    PR_PROBLEM_LINK_DOWN,
    PR_PROBLEM_SCHEDULER_SLOW,
    PR_PROBLEM_LEADER_FLAPPING,
    PR_PROBLEM_DELIVERER_SLOW,
    PR_PROBLEM_CLOCK_WRONG,
    PR_PROBLEM_MEMORY_LOW,
    PR_PROBLEM_FILES_LOW,
    PR_PROBLEM_PROCESSOR_LOW,
    PR_PROBLEM_CERTIFICATE_EXPIRED,
    PR_PROBLEM_CERTIFICATE_EXPIRING,
    PR_PROBLEM_LOAD_FAILED,
    PR_PROBLEM_LISTEN_FAILED,
    PR_PROBLEM_SERVER_FAILING,
    PR_PROBLEM_START_FAILED,
    PR_PROBLEM_RELOAD_FAILED,
    PR_PROBLEM_SINGLE_SENDER,
    PR_PROBLEM_RENEWAL_FAILING,
    PR_PROBLEM_LIST_OUTDATED,
    PR_PROBLEM_OPT_OUTS_BYPASSED,
    PR_PROBLEM_RELAY_EVENTS_REFUSED,
    PR_PROBLEM_KEPT_MAIL_DROPPED,
    PR_PROBLEM_TRACKING_UNAVAILABLE,
    PR_PROBLEM_STATISTICS_BEHIND,
    PR_PROBLEM_EVENTS_DROPPED,
    PR_PROBLEM_NAME_SERVER_DOWN,
    PR_PROBLEM_DNS_RECORD_WRONG,
    PR_PROBLEM_LINK_BROKEN,
    PR_PROBLEM_MASTER_KEY,
    PR_PROBLEM_DOMAIN_UPKEEP,
    PR_PROBLEM_SOURCE_BLOCKED,
    PR_PROBLEM_PROVIDER_DEFERRING,
    PR_PROBLEM_COMPLAINT_RATE,
    PR_PROBLEM_GUARD_FAILING,
    PR_PROBLEM_ERASURE_OVERDUE,
    PR_PROBLEM_POOL_MISSING,
    PR_PROBLEM_MAIL_WILL_EXPIRE,
    PR_PROBLEM_STILL_SUSPENDED,
    PR_PROBLEM_TENANT_OVER_SHARE,
    PR_PROBLEM_IDENTITY_CONFLICT,
    PR_PROBLEM_NODE_FENCED,
    PR_PROBLEM_ZONE_MISSING,
    PR_PROBLEM_SHARD_DOWN,
    PR_PROBLEM_BACKUP_FAILING,
    PR_PROBLEM_JOURNAL_BEHIND,
    PR_PROBLEM_MASTER_KEY_UNSAVED,
    PR_PROBLEM_KIND_NR
};
extern const char *const pr_problem_kinds[PR_PROBLEM_KIND_NR + 1]; /* ends with NULL */
const char *pr_problem_runbook(const char *kind);

enum { PR_PROBLEMS_OF_KIND_MAX = 16, PR_PROBLEM_SUBJECT_MAX = 255, PR_PROBLEM_TEXT_MAX = 500 };

/* subject: the part, such as "shard 3" or a file; with the kind it identifies the problem. The text is a sentence that
 * says what is wrong and what follows from it. The problem ends for_ms after the last call, or with 0 only by
 * pr_problem_end. Only its beginning and its end are logged. */
__attribute__((format(printf, 5, 6))) void pr_problem(struct pr_log *log, enum pr_problem_kind kind,
                                                      struct pr_slice subject, uint64_t for_ms, const char *format,
                                                      ...);
/* The rule of common/base/shares/fair.h has refused this tenant. resource: as the manual names it, such as "queue
 * space". */
void pr_problem_over_share(struct pr_log *log, struct pr_slice tenant, const char *resource);
/* Does nothing if there is no such problem. */
void pr_problem_end(struct pr_log *log, enum pr_problem_kind kind, struct pr_slice subject);

/* Appends a JSON array of {"kind", "subject", "text", "age_ms"}, oldest first, of at most PR_PROBLEMS_JSON_MAX octets;
 * nothing if there are no problems. */
enum { PR_PROBLEMS_JSON_MAX = 64 * 1024 };
void pr_problems_json(struct pr_log *log, struct pr_buf *out);
/* Appends postrider_problems. */
void pr_problems_metrics(struct pr_log *log, enum pr_metrics_format format, struct pr_buf *out);

struct pr_problems *pr_problems_new(void);
void pr_problems_free(struct pr_problems *list);

#endif
