/* report.h - log lines and metrics about deliveries and connections. */
#ifndef PR_DELIVERER_SHELL_REPORT_H
#define PR_DELIVERER_SHELL_REPORT_H

#include "deliverer/shell/connect/conn.h"

void dlv_report_delivery(struct dlv_worker *w, const struct job *job);
void dlv_report_connect(struct conn *c, enum dm_connect result);
void dlv_report_tls(struct conn *c, enum dm_tls result);
void dlv_report_failed(struct conn *c, const struct dlv_verdict *v);
void dlv_report_gauges(struct dlv_worker *w);

#endif
