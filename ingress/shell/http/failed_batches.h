/* failed_batches.h - a dialect's batch has one status for all its messages, and its client sends no Idempotency-Key. So
 * each batch gets a random key. If it fails after some of its messages were stored, an equal batch gets the same key,
 * until one succeeds.
 *
 * Other ingresses learn the key from a note. This one keeps it too, because notes may fail together with the queue.
 *
 * Thread: that of the request. */
#ifndef PR_INGRESS_SHELL_HTTP_FAILED_BATCHES_H
#define PR_INGRESS_SHELL_HTTP_FAILED_BATCHES_H

#include <stdbool.h>
#include <stdint.h>

struct inject;

struct batch_key {
    uint64_t request; /* a hash of the content and the client */
    char text[33];
    bool repeated;
};

struct batch_key ing_batch_key(struct inject *in, uint64_t request);
void ing_batch_ended(struct inject *in, const struct batch_key *k, bool failed);

#endif
