/* master_keys.h - the threads that look after the node's key ring (scheduler/state/keyring.h): one exchanges keys with
 * the other schedulers, one encrypts stored secrets again after a rotation (reseal.c).
 *
 * Owns: the threads. Thread: the main one. Errors: PR_EUNAVAIL: no thread can be started. */
#ifndef PR_SCHEDULER_NODE_MASTER_KEYS_H
#define PR_SCHEDULER_NODE_MASTER_KEYS_H

#include "scheduler/api/context.h"

/* Sets n->master_keys. */
PR_MUST_USE int sched_master_keys_start(struct node *n);
/* Call it before the peers stop. Nobody waits for a key afterwards; the key ring stays. */
void sched_master_keys_stop(struct node *n);

#endif
