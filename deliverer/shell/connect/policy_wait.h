/* policy_wait.h - jobs whose way is undecided until it is known whether their domain has an MTA-STS policy.
 *
 * Waiting jobs use up the credit of a destination that other domains share. So if the answer is slow, one job of the
 * domain waits on, with a connection of its own, and the others go back to the queue untried.
 *
 * Owns: its questions. They name jobs by reference, so a job may end meanwhile. Thread: the worker's. */
#ifndef PR_DELIVERER_SHELL_POLICY_WAIT_H
#define PR_DELIVERER_SHELL_POLICY_WAIT_H

#include "deliverer/shell/job.h"
#include "deliverer/shell/worker_state.h"

/* Asks for the domain's policy beside its MX records, so that the answer is there when its mail comes. */
void dlv_policy_look_ahead(struct dlv_worker *w, struct pr_slice domain);
/* The outlook for the job's domain is OPEN or STALLED. */
void dlv_policy_wait(struct dlv_worker *w, const struct job *job, bool stalled);
/* Call this in each turn. */
void dlv_policy_waits_expire(struct dlv_worker *w, pr_mono now);
pr_mono dlv_policy_waits_deadline(const struct dlv_worker *w);
void dlv_policy_waits_free(struct dlv_worker *w);

#endif
