/* tls_reports.h - a lane's part in TLS reports (common/delivery/tls_policy/tls_report.h): it counts sessions, and posts the reports that the queue
 * has made for https: addresses.
 *
 * Owns: the counts, bounded. Thread: the worker's. */
#ifndef PR_DELIVERER_SHELL_TLS_REPORTS_H
#define PR_DELIVERER_SHELL_TLS_REPORTS_H

#include "common/delivery/tls_policy/tls_report.h"

struct dlv_worker;
struct dlv_tls_counts;
struct job;

/* to: "|URI|URI"; empty: not known. */
void dlv_tls_count(struct dlv_worker *w, struct pr_slice domain, struct pr_slice to, const struct pr_tlsrpt_session *s);
/* Call this every second: looks for the addresses that were not known. */
void dlv_tls_counts_tick(struct dlv_worker *w, pr_mono now);
/* After the resolver has closed. NULL is a no-op. */
void dlv_tls_counts_free(struct dlv_tls_counts *c);
/* Call this for a job that the lane has just admitted. True: it is such a report, and is on its way. */
bool dlv_tls_report_take(struct dlv_worker *w, struct job *job);

#endif
