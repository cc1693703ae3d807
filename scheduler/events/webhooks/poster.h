/* poster.h - makes many requests at a time to tenants' webhooks, and connects only where guard.h allows.
 *
 * Names go to our resolver: libcurl's takes a thread for each, and waits for it when a request is cancelled.
 *
 * Owns: resolver, connections, posts. Thread: that of the loop. Callbacks never come from inside a call. */
#ifndef PR_SCHEDULER_EVENTS_WEBHOOKS_POSTER_H
#define PR_SCHEDULER_EVENTS_WEBHOOKS_POSTER_H

#include <uv.h>

#include "scheduler/events/webhook_request.h"

struct poster;
struct post;

/* rc and failure as in outlet_ops.send. The post is gone. */
typedef void (*poster_fn)(void *data, void *of_post, int rc, const struct outlet_failure *failure);

struct poster *sched_poster_new(uv_loop_t *loop, poster_fn on_end, void *data);
/* When no post is left. The loop must run on until its handles are closed. */
void sched_poster_free(struct poster *p);

struct post_wish {
    struct pr_config *config;
    unsigned connections; /* that may stay open */
    struct pr_slice url;
    struct webhook_request request;
    void *data;
};
/* Copies what it needs. NULL: it has failed already. */
struct post *sched_poster_send(struct poster *p, const struct post_wish *wish, struct pr_buf *reterr_why);
void sched_poster_cancel(struct post *post);

#endif
