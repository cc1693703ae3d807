/* calls.h - requests to several of our own HTTP servers at once, each on a thread of its own, so that those that do not
 * answer cost one timeout together.
 *
 * Borrows: what the call points to, until `wait` returns; the caller frees the answer's body. Thread: any that may
 * block. Errors: those of pr_http_call, in `rc`. */
#ifndef PR_HTTP_CALLS_H
#define PR_HTTP_CALLS_H

#include <pthread.h>
#include <semaphore.h>

#include "common/net/client/call.h"

/* A node that gets this header with another name than its own refuses the request with 503. Addresses that nodes give
 * for themselves may lead somewhere else from here, and that node must not be counted twice. */
#define PR_HTTP_FOR_NODE "X-Postrider-For"
/* With ?node=: how long the node in between waits for the answer. */
#define PR_HTTP_WAIT_MS "X-Postrider-Wait-Ms"
/* Requests with the same value are steps of one action, and so one line of the audit log. */
#define PR_HTTP_ACTION "Postrider-Action"

struct pr_http_pending {
    struct pr_http_call call;
    sem_t *turns; /* limits the calls that share it; NULL: none. The time that one waits counts against its deadline. */
    int rc;
    const char *why;
    struct http_answer answer; /* all zero unless rc is 0 */

    /* For calls.c. */
    pthread_t thread;
    bool running;
};

/* Set `call` and `turns` first; the rest is zero. */
void pr_http_call_start(struct pr_http_pending *p);
/* A no-op if it was not started. */
void pr_http_call_wait(struct pr_http_pending *p);

#endif
