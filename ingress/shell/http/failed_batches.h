/* failed_batches.h - a dialect's batch has one status for all its messages, and its client sends no Idempotency-Key. So
 * each batch gets a random key. If it fails after some of its messages were stored, an equal batch gets the same key,
 * until one succeeds. A batch whose client has hung up has failed, and its retry may overlap or even overtake it.
 *
 * Other ingresses learn the key from a note. This one keeps it too, because notes may fail together with the queue.
 *
 * Thread: that of the request. */
#ifndef PR_INGRESS_SHELL_HTTP_FAILED_BATCHES_H
#define PR_INGRESS_SHELL_HTTP_FAILED_BATCHES_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/clock.h"

struct inject;
struct pr_http_request;

struct batch_key {
    uint64_t request; /* a hash of the content and the client */
    char text[33];
    bool repeated;
};

struct open_batch {
    struct batch_key key; /* the caller sets key.request, `http` and `arrived` */
    const struct pr_http_request *http;
    pr_mono arrived;
    /* Private, under the lock of struct inject. */
    struct open_batch *next;
    bool superseded; /* its retry has the same key, and records the outcome */
};

/* Chooses the key. The batch must stay in place until ing_batch_end. */
void ing_batch_begin(struct inject *in, struct open_batch *b);
/* stored: some of its messages may be in the queue. refused: its answer is an error. */
void ing_batch_end(struct inject *in, struct open_batch *b, bool stored, bool refused);

#endif
