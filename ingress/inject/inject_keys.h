/* inject_keys.h - remembers the request that used each Idempotency-Key, to detect a different request with the same
 * key. It is refused before anything of it goes to the queue.
 *
 * Owns: its entries, at most INJECT_KEYS_MAX, each for INJECT_KEY_MS. Each ingress knows only the requests it has seen
 * itself. The others' are noticed by the queue. Thread: one at a time. */
#ifndef PR_INGRESS_SHELL_INJECT_KEYS_H
#define PR_INGRESS_SHELL_INJECT_KEYS_H

#include <stdbool.h>

#include "common/base/lru.h"

enum { INJECT_KEYS_MAX = 100000, INJECT_KEY_MS = 10 * 60 * 1000 /* later, the queue notices it */ };

struct inject_keys {
    struct pr_lru entries; /* never touched, so in the order of their age */
};
void ing_inject_keys_init(struct inject_keys *k, uint64_t seed);
void ing_inject_keys_fini(struct inject_keys *k);

/* key: unique to this client. False: another request has used it. True: the request is under way until inject_keys_end. */
PR_MUST_USE bool ing_inject_keys_begin(struct inject_keys *k, uint64_t key, uint64_t request, uint64_t now_ms);
/* 0: it is not known. */
uint64_t ing_inject_keys_age(const struct inject_keys *k, uint64_t key, uint64_t now_ms);
/* stored: the queue has stored some of it, or may have. If not, the client may use the key again for another request. */
void ing_inject_keys_end(struct inject_keys *k, uint64_t key, bool stored);

#endif
