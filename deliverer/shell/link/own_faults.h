/* own_faults.h - the shell's part of core/reach.h: what a new connection is trying, whether its failure may be this
 * deliverer's own, and the problem that the operator sees. */
#ifndef PR_DELIVERER_SHELL_OWN_FAULTS_H
#define PR_DELIVERER_SHELL_OWN_FAULTS_H

#include "deliverer/core/reach.h"
#include "deliverer/shell/connect/conn.h"

/* The routing key and the site that a connection is made for: those of its first job, or of the failure that it probes.
 * Both are copied into the attempt, and borrowed from there. */
void dlv_attempt_route(struct conn *c, const struct job *first, struct pr_slice *ret_key, struct pr_slice *ret_site);
/* It begins to look up its hosts, or to connect to its target. */
void dlv_attempt_tries(struct conn *c);
/* The attempt has ended with this verdict. */
enum dlv_fault dlv_attempt_fault(struct conn *c, const struct dlv_verdict *v);
/* Fails a probe that still waits for name servers, because it holds a slot that other deliverers can use. */
void dlv_probe_timeout(struct conn *c);
/* At the beginning of each turn. */
void dlv_own_faults_look(struct dlv_worker *w, pr_mono now);
/* At the end of each turn. */
void dlv_own_faults_tell(struct dlv_worker *w, pr_mono now);
/* Adds the usable sources to a HELLO, marked as withdrawn if they are dead or a lane of this process is useless. */
void dlv_sources_offer(struct dlv_worker *w, struct wire_hello *h, struct pr_arena *arena);

#endif
