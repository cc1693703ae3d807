/* report.h - log lines and metrics about deliveries and connections. */
#ifndef PR_DELIVERER_SHELL_REPORT_H
#define PR_DELIVERER_SHELL_REPORT_H

#include "deliverer/shell/connect/conn.h"

void dlv_report_delivery(struct dlv_worker *w, const struct job *job);
/* Counts the deferrals among `results`, after which the job goes on: on another connection or at another host. Those
 * that the job still has in its own results are left to dlv_report_delivery, unless `results` are its own. */
void dlv_report_retry(struct conn *c, const struct job *job, const struct dlv_result *results, const char *remote);
/* The same for what has ended the session, if that was a reply to this job. */
void dlv_report_session_retry(struct conn *c, struct job *job, const struct dlv_verdict *v);
/* The job's destination refuses message after message, or has stopped that. always_serious: it is a relay or a large
 * provider. Call these before dlv_report_delivery. */
void dlv_report_refusing(const struct dlv_worker *w, const struct job *job, bool always_serious, struct pr_slice reply);
void dlv_report_accepting(const struct dlv_worker *w, const struct job *job);
void dlv_report_connect(struct conn *c, enum dm_connect result);
void dlv_report_tls(struct conn *c, enum dm_tls result);
void dlv_report_failed(struct conn *c, const struct dlv_verdict *v);
void dlv_report_gauges(struct dlv_worker *w);

#endif
