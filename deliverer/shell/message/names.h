/* names.h - reads from a message the names that back-offs go by (core/backoff.h). */
#ifndef PR_DELIVERER_SHELL_NAMES_H
#define PR_DELIVERER_SHELL_NAMES_H

#include "deliverer/core/backoff.h"
#include "deliverer/shell/job.h"
#include "deliverer/shell/worker_state.h"

/* Appends the domain in From; nothing if it cannot be read. */
void dlv_author_of(struct pr_slice content, struct pr_buf *out);
/* Sets only the author and the signers, from the header at the beginning of the content. */
void dlv_content_names(struct pr_slice content, struct pr_arena *arena, struct dlv_names *ret);
void dlv_job_names(const struct dlv_worker *w, const struct job *job, struct pr_arena *arena, struct dlv_names *ret);

#endif
