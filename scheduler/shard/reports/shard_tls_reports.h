/* shard_tls_reports.h - TLS reports (RFC 8460) from the counts that deliverers keep as notes of this shard (common/delivery/tls_policy/tls_report.h).
 *
 * Thread: the shard's, except for sched_tls_tally_next. */
#ifndef PR_SCHEDULER_SHARD_SHARD_TLS_REPORTS_H
#define PR_SCHEDULER_SHARD_SHARD_TLS_REPORTS_H

#include "common/delivery/tls_policy/tls_report.h"
#include "scheduler/shard/shard.h"

/* Reads the next day and domain from *cursor on, and moves it on; begin with an empty one. domain: normalised; empty: any. *ret: zeroed,
 * and freed by the caller in any case. PR_ENOTFOUND: there is no more. */
PR_MUST_USE int sched_tls_tally_next(struct stage *stage, struct pr_slice domain, uint64_t now_ms, struct pr_buf *cursor, struct pr_tlsrpt_tally *ret);
struct pr_tlsrpt_sender sched_tls_report_sender(const struct pr_config *c);

/* ADMIN_TLS_REPORTS */
void sched_shard_tls_reports_now(struct shard *s, struct admin_request *r);

#endif
