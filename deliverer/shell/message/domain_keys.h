/* domain_keys.h - the signing keys of sending domains, for the jobs that need one.
 *
 * The envelope names the domain, so a job asks as soon as it arrives, and no connection takes it before it has its key.
 * Without one it goes back to the queue untried.
 *
 * Owns: a cache of parsed keys, bounded by the memory budget; jobs hold references. Thread: the lane's. */
#ifndef PR_DELIVERER_SHELL_DOMAIN_KEYS_H
#define PR_DELIVERER_SHELL_DOMAIN_KEYS_H

#include "deliverer/shell/job.h"
#include "deliverer/shell/message/parsed_keys.h"
#include "deliverer/shell/worker_state.h"

/* For a job that is READY. Afterwards it is READY with job->domain set if it needs that, or it waits, or is decided. */
void dlv_domain_keys_expect(struct dlv_worker *w, struct job *job);
/* The lane stops: jobs that wait for their keys go back to the queue. */
void dlv_domain_keys_give_up(struct dlv_worker *w);
void dlv_domain_keys_free(struct dlv_worker *w);

#endif
