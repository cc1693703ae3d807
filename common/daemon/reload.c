#include "common/daemon/reload.h"

#include <time.h>

#include "common/base/assert.h"
#include "common/sys/thread.h"

void pr_reload_init(struct pr_reload *r)
{
    *r = (struct pr_reload){.begun = 0};
    (void)pthread_mutex_init(&r->lock, NULL);
    pr_cond_init(&r->cond);
}

void pr_reload_fini(struct pr_reload *r)
{
    pr_buf_fini(&r->outcome);
    (void)pthread_cond_destroy(&r->cond);
    (void)pthread_mutex_destroy(&r->lock);
}

void pr_reload_start(struct pr_reload *r, uv_loop_t *loop, uv_async_cb on_asked, void *data)
{
    int rc = uv_async_init(loop, &r->asked, on_asked);
    pr_assert(rc == 0);
    r->asked.data = data;
    (void)pthread_mutex_lock(&r->lock);
    r->started = true;
    (void)pthread_mutex_unlock(&r->lock);
}

void pr_reload_begin(struct pr_reload *r)
{
    (void)pthread_mutex_lock(&r->lock);
    r->begun++;
    (void)pthread_mutex_unlock(&r->lock);
}

void pr_reload_end(struct pr_reload *r, struct pr_buf *outcome)
{
    (void)pthread_mutex_lock(&r->lock);
    pr_buf_fini(&r->outcome);
    r->outcome = *outcome;
    *outcome = (struct pr_buf){0};
    r->done = r->begun;
    (void)pthread_cond_broadcast(&r->cond);
    (void)pthread_mutex_unlock(&r->lock);
}

void pr_reload_close(struct pr_reload *r)
{
    (void)pthread_mutex_lock(&r->lock);
    if (r->started && !r->closed)
        uv_close((uv_handle_t *)&r->asked, NULL);
    r->closed = true;
    (void)pthread_cond_broadcast(&r->cond);
    (void)pthread_mutex_unlock(&r->lock);
}

int pr_reload_wait(struct pr_reload *r, uint64_t timeout_ms, struct pr_buf *out)
{
    struct timespec until = pr_cond_deadline(timeout_ms);
    int rc = 0;
    (void)pthread_mutex_lock(&r->lock);
    /* A reload that is already running may have read the old file. */
    uint64_t wanted = r->begun + 1;
    if (r->started && !r->closed)
        (void)uv_async_send(&r->asked);
    while (r->done < wanted && !r->closed && rc == 0)
        if (pthread_cond_timedwait(&r->cond, &r->lock, &until) != 0)
            rc = PR_ETIMEOUT;
    if (r->done >= wanted) {
        pr_buf_add(out, pr_buf_slice(&r->outcome));
        rc = 0;
    } else if (r->closed) {
        rc = PR_ECLOSED;
    }
    (void)pthread_mutex_unlock(&r->lock);
    return rc;
}
