/* replaced_fields.h - removes the client's header fields that ours replace. Thread: that of the worker. */
#ifndef PR_DELIVERER_SHELL_REPLACED_FIELDS_H
#define PR_DELIVERER_SHELL_REPLACED_FIELDS_H

#include "deliverer/shell/job.h"

/* Appends the content without them. False: it has none, and nothing is appended. */
bool dlv_job_drop_replaced(const struct job *job, struct pr_slice content, struct pr_buf *out);

#endif
