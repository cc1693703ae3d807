/* forwarded.h - gives forwarded mail an envelope sender of ours (SRS). Thread: the lane's. */
#ifndef PR_DELIVERER_SHELL_FORWARDED_H
#define PR_DELIVERER_SHELL_FORWARDED_H

#include "deliverer/shell/job.h"
#include "deliverer/shell/worker_state.h"

/* For this attempt; the queue keeps the original sender, who gets our own reports. A second call changes nothing. */
void dlv_job_forward(const struct dlv_worker *w, struct job *job);

#endif
