/* convert.h - converts a message for hosts that lack an extension. */
#ifndef PR_DELIVERER_SHELL_CONVERT_H
#define PR_DELIVERER_SHELL_CONVERT_H

#include "deliverer/shell/job.h"

/* Converts addresses and content as far as the connection's host lacks extensions. A content in chunks is converted
 * while it is sent. False: the message cannot be sent to this host, and *ret_verdict says why. */
bool dlv_job_fit(struct conn *c, struct job *job, struct dlv_verdict *ret_verdict);
/* to: enum mail_target. It borrows from the job. */
struct mail_transcoder *dlv_job_transcoder(const struct job *job, unsigned to);
/* Writes the header with domains in ASCII; clears out first. */
void dlv_job_fit_header(struct pr_slice head, struct pr_buf *out);
/* The verdict for a message with an address that has no ASCII form. */
struct dlv_verdict dlv_job_unfit(void);

#endif
