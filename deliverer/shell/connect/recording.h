/* recording.h - brings jobs to the record that the lanes share (deliverer/core/results/record.h). Thread: a lane's. */
#ifndef PR_DELIVERER_SHELL_RECORDING_H
#define PR_DELIVERER_SHELL_RECORDING_H

#include "deliverer/core/results/record.h"
#include "deliverer/shell/connect/conn.h"

/* Its destination is a site, a provider, a smarthost or an LMTP server. */
bool dlv_job_has_shared_dest(const struct job *job);
struct dlv_trait_names dlv_trait_names_of(const struct dlv_worker *w, const struct job *job, size_t rcpt);
/* Takes the lock of the records, and returns the time. */
pr_mono dlv_subject_lock(struct dlv_worker *w, const struct job *job, size_t rcpt, struct dlv_subject *ret);
static inline void dlv_subject_unlock(struct dlv_worker *w) { (void)pthread_mutex_unlock(&w->node->quiet_lock); }

/* Mail like this keeps failing, or gives way to a probe: sets job->again_ms and appends the reason. */
bool dlv_pauses(struct dlv_worker *w, struct job *job, struct pr_buf *why);

#endif
