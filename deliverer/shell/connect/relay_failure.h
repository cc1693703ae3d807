/* relay_failure.h - failures of a relay in a pool. If it takes no mail at all, its source is backed off, and the
 * schedulers prefer the rest of the pool. */
#ifndef PR_DELIVERER_SHELL_RELAY_FAILURE_H
#define PR_DELIVERER_SHELL_RELAY_FAILURE_H

#include "deliverer/core/refusal.h"
#include "deliverer/shell/job.h"
#include "deliverer/shell/worker_state.h"

/* True if the reply says that our account has used up its quota; it then defers the message. */
bool dlv_relay_over_quota(struct dlv_verdict *v);
/* A relay has its own rules about senders, sizes and content. The pool's other sources may still deliver such mail. */
void dlv_relay_defer_rejections(const struct dlv_worker *w, struct job *job);
/* Asks for the back-off after such a reply, or after a failure of the whole relay. */
void dlv_relay_back_off(struct job *job, enum dlv_site site, struct pr_slice error);

#endif
