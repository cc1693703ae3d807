/* reload.h - asks one daemon to read its configuration again, and passes the outcome to the threads that wait for it; private to
 * common/net. A signal would reach all daemons of the process.
 *
 * Owns: the latest outcome, a handle of the daemon's loop. Thread: begin, end and close on the main loop, wait on any other. */
#ifndef PR_NET_RELOAD_H
#define PR_NET_RELOAD_H

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>
#include <uv.h>

#include "common/base/buf.h"
#include "common/base/err.h"

struct pr_reload {
    pthread_mutex_t lock;
    pthread_cond_t cond;
    uint64_t begun, done;
    bool started, closed;
    uv_async_t asked;
    struct pr_buf outcome;
};
void pr_reload_init(struct pr_reload *r);
void pr_reload_fini(struct pr_reload *r);
/* on_asked runs in the loop, with data in the handle. */
void pr_reload_start(struct pr_reload *r, uv_loop_t *loop, uv_async_cb on_asked, void *data);
void pr_reload_begin(struct pr_reload *r);
/* Takes over the content of outcome. */
void pr_reload_end(struct pr_reload *r, struct pr_buf *outcome);
/* No reload will follow; ends all waits. May be called again. */
void pr_reload_close(struct pr_reload *r);
/* Asks for a reload, and appends the outcome of one that began after that. PR_ETIMEOUT, PR_ECLOSED. */
PR_MUST_USE int pr_reload_wait(struct pr_reload *r, uint64_t timeout_ms, struct pr_buf *out);

#endif
