/* poster.h - makes requests to webhooks, many at a time.
 *
 * For a tenant's webhook it connects only where guard.h allows, and names go to our resolver: libcurl's takes a thread
 * for each, and waits for it when a request is cancelled. The operator's consumers are trusted, and use the system's
 * resolver and the proxy. Each needs its own poster, which keeps its URL, CA file, connection and TLS session.
 *
 * Owns: an event loop, resolver, connections, posts. Thread: one at a time. */
#ifndef PR_SCHEDULER_EVENTS_WEBHOOKS_POSTER_H
#define PR_SCHEDULER_EVENTS_WEBHOOKS_POSTER_H

#include "scheduler/events/webhook_request.h"

struct poster;
struct post;

/* rc and failure as in outlet_ops.send. The post is gone. */
typedef void (*poster_fn)(void *data, void *of_post, int rc, const struct outlet_failure *failure);

/* NULL: out of file descriptors. */
struct poster *sched_poster_new(poster_fn on_end, void *data);
/* When no post is left. NULL is a no-op. */
void sched_poster_free(struct poster *p);

struct post_wish {
    const struct pr_conf_consumer *consumer; /* NULL: it is a tenant's webhook */
    struct pr_config *config;                /* only for a tenant's */
    unsigned connections;                    /* that may stay open */
    struct pr_slice url;
    struct webhook_request request;
    void *data;
};
/* Copies what it needs. NULL: it has failed already. */
struct post *sched_poster_send(struct poster *p, const struct post_wish *wish, struct pr_buf *reterr_why);
void sched_poster_cancel(struct post *post);
/* Works on the posts for that time, or until one has ended. Only this calls on_end. */
void sched_poster_run(struct poster *p, uint64_t timeout_ms);

#endif
