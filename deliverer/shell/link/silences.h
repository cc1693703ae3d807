/* silences.h - back-offs that hosts ask for: applies them, and reports them to the queue. */
#ifndef PR_DELIVERER_SHELL_SILENCES_H
#define PR_DELIVERER_SHELL_SILENCES_H

#include "deliverer/core/backoff.h"
#include "deliverer/shell/job.h"
#include "deliverer/shell/worker_state.h"

/* Like dlv_must_wait, for a content in chunks, whose author and signatures are known only when its head has
 * come. */
bool dlv_header_must_wait(struct dlv_worker *w, struct job *job, struct pr_slice head, struct dlv_verdict *ret);
/* Starts the back-off in the job's judgement, if it has one. */
void dlv_wait(struct dlv_worker *w, const struct job *job);
/* The host wants no mail of this sender or tenant now; *ret defers it. */
bool dlv_must_wait(struct dlv_worker *w, struct job *job, struct dlv_verdict *ret);
/* A shard tells what it has stored. */
void dlv_silences_told(struct dlv_worker *w, const struct wire_demand *d);
/* Reports what shards do not know yet. */
void dlv_silences_flush(struct dlv_worker *w, pr_mono now);
void dlv_silences_free(struct dlv_worker *w);
/* Starts a back-off in this process, and reports it to the queue. */
void dlv_back_off(struct dlv_worker *w, const struct dlv_dest *d, const struct dlv_backoff *b, struct pr_slice reply);

#endif
