/* worker.h - one lane: a thread with its loop, its resolver, and its connections to the schedulers and to remote hosts.
 *
 * Owns: everything it opens. Thread: call start, reload, stop and join from main, the rest from any. */
#ifndef PR_DELIVERER_SHELL_WORKER_H
#define PR_DELIVERER_SHELL_WORKER_H

#include "common/sys/wait.h"
#include "deliverer/shell/process.h"
#include "deliverer/shell/message/signing.h"

struct dlv_worker;

PR_MUST_USE int dlv_worker_start(struct dlv_node *node, unsigned index, unsigned lanes, struct dlv_worker **ret);
/* Sets a new configuration, its keys (NULL: none) and rules; references them. */
void dlv_worker_reload(struct dlv_worker *w, struct pr_config *config, struct dlv_signing *signing, struct dlv_rules *rules);
void dlv_worker_stop(struct dlv_worker *w);
/* Waits for the end of the thread, then frees. */
void dlv_worker_join(struct dlv_worker *w);

void dlv_worker_await(struct dlv_worker *w, struct pr_wait *wait);
bool dlv_worker_alive(const struct dlv_worker *w, uint64_t max_age_ms);
/* Number of scheduler nodes that have registered the lane. */
unsigned dlv_worker_registered(const struct dlv_worker *w);
/* Number of scheduler nodes in the lane's configuration. */
unsigned dlv_worker_listed(const struct dlv_worker *w);
/* The results of earlier processes are acknowledged. */
bool dlv_worker_settled(const struct dlv_worker *w);
/* The loop has ended. */
bool dlv_worker_ended(const struct dlv_worker *w);

#endif
