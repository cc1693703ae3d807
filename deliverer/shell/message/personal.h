/* personal.h - what only one recipient of a message gets: a signed return path, a signed field for complaints, an unsubscribe link.
 * They stay the same for days, which hosts that greylist need. Thread: that of the worker. */
#ifndef PR_DELIVERER_SHELL_PERSONAL_H
#define PR_DELIVERER_SHELL_PERSONAL_H

#include "deliverer/shell/job.h"
#include "deliverer/shell/worker_state.h"

/* The time from which the age of a return path counts. It changes only after a quarter of the maximum, so that mail
 * which has waited for weeks still leaves with a valid one. */
pr_wall dlv_return_path_date(const struct mail_envelope *e, uint64_t max_age_ms);
/* Sets job->own_fields and job->proof. Call it before rewrite.generic changes the recipient: they must name the
 * address that the queue has. */
void dlv_job_own_fields(const struct dlv_worker *w, struct job *job);
/* After that: its body gets links of its own. */
static inline bool dlv_job_has_links(const struct job *job) { return job->link.len + job->view_link.len > 0 || job->tracked.tracker.data != NULL; }
/* Appends job->proof to mail.prefix, unless the message leaves exactly as it is stored. Call it after signing, so that
 * the recipients of a message can still share a signature. */
void dlv_job_add_proof(const struct dlv_worker *w, struct job *job);
/* Appends to mail.prefix what a relay of feedback.relays repeats in its events. Call it after signing: the relay removes it. */
void dlv_job_mark_for_relay(const struct dlv_worker *w, struct job *job);
/* The domain that a return path of the job would have; empty: that of its sender. */
struct pr_slice dlv_job_path_domain(const struct dlv_worker *w, const struct job *job);
/* Sets mail.return_path. Call it when the sender has its final domain. */
void dlv_job_return_path(const struct dlv_worker *w, struct job *job);

#endif
