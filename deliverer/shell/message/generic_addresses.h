/* generic_addresses.h - replaces addresses in outgoing mail (rewrite.generic). */
#ifndef PR_DELIVERER_SHELL_GENERIC_ADDRESSES_H
#define PR_DELIVERER_SHELL_GENERIC_ADDRESSES_H

#include "deliverer/shell/job.h"
#include "deliverer/shell/worker_state.h"

/* Applies rewrite.generic to the envelope, and to the header if the content is complete; once per attempt. False: the
 * message must wait, and *ret_verdict says why. */
bool dlv_job_mask(struct dlv_worker *w, struct job *job, struct dlv_verdict *ret_verdict);
/* The same for the header of a content in chunks, each time it is sent; clears out first. */
bool dlv_job_mask_header(struct dlv_worker *w, struct job *job, struct pr_slice head, struct pr_buf *out,
                         struct dlv_verdict *ret_verdict);
void dlv_generic_close(struct dlv_worker *w);

#endif
