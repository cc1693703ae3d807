/* charging.h - brings the results of jobs to the evidence that the lanes share (deliverer/core/charges.h), and narrows
 * what a failure holds back to what the evidence supports.
 *
 * Owns: nothing. Thread: a lane's. Errors: none. */
#ifndef PR_DELIVERER_SHELL_CHARGING_H
#define PR_DELIVERER_SHELL_CHARGING_H

#include "deliverer/shell/job.h"
#include "deliverer/shell/worker_state.h"

/* Call this when a host has decided the job. It may lower the scope in job->mail, and narrow or remove its back-off. */
void dlv_charge(struct dlv_worker *w, struct job *job);
/* Mail like this keeps failing, or gives way to a probe: sets job->again_ms and appends the reason. */
bool dlv_pauses(struct dlv_worker *w, struct job *job, struct pr_buf *why);
/* The host has ended the session, as it did for mail of this kind before. Another try would only end a connection that
 * other mail needs. Never true after the first attempt, so that the mail still reaches the other mail exchangers. */
bool dlv_ends_sessions(struct dlv_worker *w, const struct job *job, const struct dlv_verdict *v);

#endif
