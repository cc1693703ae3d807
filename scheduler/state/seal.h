/* seal.h - encrypts and decrypts the private keys and webhook secrets of stored objects with a master key
 * (AES-256-GCM).
 *
 * A secret is bound to the kind, name and tenant of its object: copied into another object, it cannot be decrypted.
 * Only these three members of `owner` are read. The key ring is `keyring` in struct node, struct bus_server_options and
 * struct event_node; it lives as long as the node.
 *
 * Owns: nothing; results are in the arena. Thread: any. Errors: see each. */
#ifndef PR_SCHEDULER_STATE_SEAL_H
#define PR_SCHEDULER_STATE_SEAL_H

#include "common/base/arena.h"
#include "common/base/err.h"
#include "common/customers/objects.h"

struct keyring;

enum { SEAL_WAIT_MS = 5000 };

/* Encrypts a secret that is in clear; one that is empty or encrypted already stays as it is. The cluster's first master
 * key is made now, and this waits up to wait_ms until enough nodes have stored it. With 0 it never waits.
 * PR_EUNAVAIL: there is no master key to use yet; try again. */
PR_MUST_USE int sched_seal(struct keyring *k, const struct cust_object *owner, struct cust_secret *secret,
                           uint64_t wait_ms, struct pr_arena *arena);
/* The same for all secrets of the object. Call it before every commit. */
PR_MUST_USE int sched_seal_object(struct keyring *k, struct cust_object *o, uint64_t wait_ms, struct pr_arena *arena);
/* Points to the places of its secrets, of which some may be empty. Returns how many. */
size_t sched_secrets_of(struct cust_object *o, struct cust_secret *ret[CUST_KEYS_MAX]);

/* Never waits. The text is followed by a NUL. PR_ENOTFOUND: this node lacks the master key; the operator is told, and
 * whatever needs the secret must wait. PR_ECORRUPT: the secret is damaged, or belongs to another object. */
PR_MUST_USE int sched_unseal(struct keyring *k, const struct cust_object *owner, const struct cust_secret *secret,
                             struct pr_arena *arena, struct pr_slice *ret_clear);

#endif
