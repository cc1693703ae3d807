/* sign_once.h - signs a message once for all its jobs. */
#ifndef PR_DELIVERER_SHELL_SIGN_ONCE_H
#define PR_DELIVERER_SHELL_SIGN_ONCE_H

#include "deliverer/shell/job.h"
#include "deliverer/shell/worker_state.h"

/* For dkim.feedback_id and replaced_fields.h; call it before the content is converted. */
void dlv_job_identify(const struct dlv_worker *w, struct job *job);
/* Makes the signatures, once per attempt, before the first part of the content is sent. head begins with the whole
 * header; whole: it is the whole content. False: the message must not be sent, and *ret_verdict says why. */
bool dlv_job_seal(struct dlv_worker *w, struct job *job, struct pr_slice head, bool whole,
                  struct dlv_verdict *ret_verdict);
void dlv_seals_free(struct dlv_worker *w);

#endif
