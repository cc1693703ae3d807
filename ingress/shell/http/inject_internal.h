/* inject_internal.h - shared by inject.c (access and the server's life) and inject_delivery.c (from request to answer). */
#ifndef PR_INGRESS_SHELL_INJECT_INTERNAL_H
#define PR_INGRESS_SHELL_INJECT_INTERNAL_H

#include <pthread.h>

#include "common/base/map.h"
#include "common/http/http.h"
#include "ingress/shell/http/inject.h"
#include "ingress/inject/inject_keys.h"
#include "ingress/inject/inject_request.h"
#include "ingress/shell/http/injection.h"

struct inject {
    const struct shared *shared;
    struct worker *const *workers;
    unsigned n_workers;
    struct pr_http *http;
    bool tls;
    unsigned per_token; /* limit of requests under way for one token */
    _Atomic bool draining;
    _Atomic unsigned turn;
    pthread_mutex_t lock;
    struct policy *policy;
    struct pr_map busy; /* name of a token -> number of its requests under way */
    struct inject_keys keys;
};

/* A request under way: what its messages share, and their progress. */
struct delivery {
    struct inject *in;
    struct policy *policy;
    const struct pr_token *token;
    struct pr_slice key; /* Idempotency-Key, or empty */
    uint64_t key_id;     /* the key as inject_keys knows it */
    uint64_t fingerprint; /* of the request, if there is a key */
    char client[PR_HTTP_CLIENT_LEN];
    struct inject_request request;
    struct ing_marked marked;
    size_t octets; /* octets of the request's body */
    struct injection *list; /* one per message */
    size_t *sizes;
    size_t n_given;
    struct pr_buf fault; /* of the first message that is refused or held for one (ingress.sender_faults) */
    struct pr_buf signers; /* of its token */
    pthread_mutex_t lock; /* protects the following fields */
    pthread_cond_t changed;
    size_t under_way, bytes;
};

/* inject_faults.c: what ingress.sender_faults does with message i, which has its content. */
enum pr_fault_then ing_inject_faults(struct delivery *d, size_t i);

static inline struct budget *budget_of(const struct inject *in)
{
    return (struct budget *)(uintptr_t)&in->shared->budget;
}

/* Handles a request that has a valid token; answers when the queue has all messages. */
void ing_inject_handle(struct delivery *d, const struct pr_http_request *req, struct pr_http_response *out);

/* The HTTP answer for each status of the spool. */
struct inject_outcome {
    unsigned status;
    const char *code, *text;
};
extern const struct inject_outcome ing_inject_outcomes[];

#endif
