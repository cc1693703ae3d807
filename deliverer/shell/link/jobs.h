/* jobs.h - a job's way from JOB to RESULT. */
#ifndef PR_DELIVERER_SHELL_JOBS_H
#define PR_DELIVERER_SHELL_JOBS_H

#include "common/sys/in_hand.h"
#include "deliverer/shell/job.h"
#include "deliverer/shell/worker_state.h"

struct pr_link;

void dlv_jobs_received(struct pr_link *from, struct pr_bus_msg *msg, const struct wire_jobs *jobs);
void dlv_jobs_cancelled(struct dlv_worker *w, const struct wire_refs *refs);
void dlv_jobs_acknowledged(struct dlv_worker *w, const struct wire_refs *refs);
void dlv_jobs_left_over(struct dlv_worker *w);

/* job_end.c */
/* The key under which in_hand notes the job while the lane works on it. */
struct in_hand_work dlv_job_work(const struct job *job);
void dlv_job_free(struct dlv_worker *w, struct job *job);
/* The job is in doubt from now on: writes that to the journal before the bytes are sent. */
void dlv_job_dot(struct dlv_worker *w, struct job *job);
/* All recipients are decided. conn may be NULL. */
void dlv_job_report(struct dlv_worker *w, struct job *job, struct conn *conn);
/* The job is undecided: it gets another connection, or is decided by the client's verdict. */
void dlv_job_requeue(struct dlv_worker *w, struct job *job, struct conn *conn, bool free);
/* Our address. Empty if there is no TCP connection. */
const char *dlv_conn_left_from(struct conn *c);

#endif
