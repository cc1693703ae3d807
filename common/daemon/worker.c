/* worker.c - a thread with a loop and a mailbox.
 *   1. start: the thread runs ops->start and reports its result; only then pr_worker_start returns.
 *   2. post: the item is added to `inbox` under the lock; the first one of a batch wakes the thread.
 *   3. the thread takes the whole inbox and passes the items on in order, one batch per turn, so that sockets are served too.
 *   4. stop: the mailbox closes at once; items posted before are still passed on, then ops->stop is called. Our own
 *      handles no longer keep the loop alive, and are closed when it has ended.
 *
 * It is woken by an eventfd of ours. A thread that uv_async_send wakes must wait, spinning, until the sender has
 * returned from it. If it has taken the sender's processor, it spins for nothing until it gives that up. */
#include <errno.h>
#include <pthread.h>
#include <sched.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "common/base/array.h"
#include "common/base/assert.h"
#include "common/base/tick/tick.h"
#include "common/sys/clock.h"
#include "common/daemon/daemon.h"
#include "common/sys/thread.h"

struct inbox {
    void **items;
    size_t n, cap;
};

struct pr_worker {
    struct pr_worker_ops ops;
    void *data;
    char name[16]; /* the kernel keeps only so much of a thread's name */
    pthread_t thread;
    uv_loop_t loop;
    uv_poll_t waiter;
    int event;
    unsigned waking; /* atomic: threads that are about to write to event */
    uv_timer_t heartbeat;
    uint64_t ticked_ms; /* atomic */

    pthread_mutex_t lock;
    pthread_cond_t started_cond;
    struct inbox inbox;
    bool started, closed; /* under lock */
    uint64_t asked;       /* under lock: see pr_worker_await */
    _Atomic uint64_t answered;
    int start_rc;

    struct inbox batch; /* used by the thread only */
    bool stop_called;
};

static void tick(struct pr_worker *w)
{
    __atomic_store_n(&w->ticked_ms, pr_clock_now().mono.ms, __ATOMIC_RELAXED);
}

static void on_heartbeat(uv_timer_t *t)
{
    tick(t->data);
    (void)uv_timer_start(t, on_heartbeat, pr_tick_in(uv_now(t->loop), PR_TICK_SECOND_MS), 0);
}

static void begin_stop(struct pr_worker *w)
{
    w->stop_called = true;
    uv_unref((uv_handle_t *)&w->waiter);
    w->ops.stop(w, w->data);
}

static void on_event(uv_poll_t *p, int status, int events)
{
    struct pr_worker *w = p->data;
    uint64_t count;
    (void)status;
    (void)events;
    if (read(w->event, &count, sizeof count) < 0 && errno != EAGAIN && errno != EINTR)
        pr_assert(false);
    pthread_mutex_lock(&w->lock);
    struct inbox taken = w->inbox;
    w->inbox = w->batch;
    w->inbox.n = 0;
    bool closed = w->closed;
    uint64_t asked = w->asked;
    pthread_mutex_unlock(&w->lock);
    w->batch = taken;
    for (size_t i = 0; i < w->batch.n; i++)
        w->ops.post(w, w->batch.items[i], w->data);
    w->answered = asked;
    /* Nothing can be posted after `closed` was set, so this batch was the last one. */
    if (closed && !w->stop_called)
        begin_stop(w);
}

static void report_start(struct pr_worker *w, int rc)
{
    pthread_mutex_lock(&w->lock);
    w->start_rc = rc;
    w->started = true;
    pthread_cond_signal(&w->started_cond);
    pthread_mutex_unlock(&w->lock);
}

static void *run(void *arg)
{
    struct pr_worker *w = arg;
    (void)pthread_setname_np(pthread_self(), w->name);
    int rc = w->ops.start(w, &w->loop, w->data);
    if (rc != 0) {
        pthread_mutex_lock(&w->lock);
        w->closed = true;
        pthread_mutex_unlock(&w->lock);
        uv_unref((uv_handle_t *)&w->waiter);
    }
    report_start(w, rc);
    uv_run(&w->loop, UV_RUN_DEFAULT);
    uv_close((uv_handle_t *)&w->waiter, NULL);
    uv_close((uv_handle_t *)&w->heartbeat, NULL);
    uv_run(&w->loop, UV_RUN_DEFAULT);
    return NULL;
}

static int create_thread(struct pr_worker *w)
{
    int rc = pr_thread_start(&w->thread, NULL, run, w);
    return rc == 0 ? 0 : PR_ENOMEM;
}

static int init_loop(struct pr_worker *w)
{
    if (uv_loop_init(&w->loop) != 0)
        return PR_EIO;
    w->event = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (w->event < 0 || uv_poll_init(&w->loop, &w->waiter, w->event) != 0) {
        if (w->event >= 0)
            (void)close(w->event);
        (void)uv_loop_close(&w->loop);
        return PR_EIO;
    }
    (void)uv_poll_start(&w->waiter, UV_READABLE, on_event);
    uv_timer_init(&w->loop, &w->heartbeat);
    uv_timer_start(&w->heartbeat, on_heartbeat, 0, 0);
    uv_unref((uv_handle_t *)&w->heartbeat);
    w->waiter.data = w->heartbeat.data = w;
    return 0;
}

static void destroy(struct pr_worker *w)
{
    int rc = uv_loop_close(&w->loop);
    pr_assert(rc == 0);
    while (__atomic_load_n(&w->waking, __ATOMIC_ACQUIRE) != 0)
        (void)sched_yield();
    (void)close(w->event);
    pthread_cond_destroy(&w->started_cond);
    pthread_mutex_destroy(&w->lock);
    pr_free(w->inbox.items);
    pr_free(w->batch.items);
    pr_free(w);
}

int pr_worker_start(const struct pr_worker_ops *ops, void *data, const char *name, struct pr_worker **ret)
{
    struct pr_worker *w = pr_new(struct pr_worker);
    w->ops = *ops;
    w->data = data;
    size_t n = PR_MIN(strlen(name), sizeof w->name - 1);
    memcpy(w->name, name, n);
    int rc = init_loop(w);
    if (rc != 0) {
        pr_free(w);
        return rc;
    }
    pthread_mutex_init(&w->lock, NULL);
    pthread_cond_init(&w->started_cond, NULL);
    tick(w);
    rc = create_thread(w);
    if (rc != 0) {
        uv_close((uv_handle_t *)&w->waiter, NULL);
        uv_close((uv_handle_t *)&w->heartbeat, NULL);
        uv_run(&w->loop, UV_RUN_DEFAULT);
        destroy(w);
        return rc;
    }
    pthread_mutex_lock(&w->lock);
    while (!w->started)
        pthread_cond_wait(&w->started_cond, &w->lock);
    rc = w->start_rc;
    pthread_mutex_unlock(&w->lock);
    if (rc != 0) {
        pthread_join(w->thread, NULL);
        destroy(w);
        return rc;
    }
    *ret = w;
    return 0;
}

static void inbox_push(struct inbox *b, void *item)
{
    PR_ARRAY_GROW(b->items, b->n, b->cap, 64);
    b->items[b->n++] = item;
}

/* Called with the lock held; releases it first, so that the woken thread need not wait for it. */
static void unlock_and_wake(struct pr_worker *w)
{
    const uint64_t one = 1;
    (void)__atomic_add_fetch(&w->waking, 1, __ATOMIC_RELAXED);
    pthread_mutex_unlock(&w->lock);
    ssize_t n;
    do
        n = write(w->event, &one, sizeof one);
    while (n < 0 && errno == EINTR);
    pr_assert(n > 0 || errno == EAGAIN);
    (void)__atomic_sub_fetch(&w->waking, 1, __ATOMIC_RELEASE);
}

int pr_worker_post(struct pr_worker *w, void *item)
{
    pthread_mutex_lock(&w->lock);
    if (w->closed) {
        pthread_mutex_unlock(&w->lock);
        return PR_ECLOSED;
    }
    bool first = w->inbox.n == 0;
    inbox_push(&w->inbox, item);
    if (first)
        unlock_and_wake(w);
    else
        pthread_mutex_unlock(&w->lock);
    return 0;
}

/* Returns 0 once the thread is stopping. */
static uint64_t ask(struct pr_worker *w)
{
    pthread_mutex_lock(&w->lock);
    uint64_t question = w->closed ? 0 : ++w->asked;
    unlock_and_wake(w);
    return question;
}

/* The second answer comes in a later turn of the loop, so the first turn has sent its output. */
void pr_worker_await(struct pr_worker *w, struct pr_wait *wait)
{
    for (unsigned i = 0; i < 2; i++) {
        uint64_t question = ask(w);
        while (w->answered < question)
            if (!pr_wait_for(wait, "thread %s", w->name))
                return;
    }
}

bool pr_worker_alive(const struct pr_worker *w, uint64_t max_age_ms)
{
    uint64_t ticked = __atomic_load_n(&w->ticked_ms, __ATOMIC_RELAXED);
    return pr_clock_now().mono.ms <= ticked + max_age_ms;
}

void pr_worker_stop(struct pr_worker *w)
{
    pthread_mutex_lock(&w->lock);
    if (w->closed) {
        pthread_mutex_unlock(&w->lock);
        return;
    }
    w->closed = true;
    unlock_and_wake(w);
}

void pr_worker_join(struct pr_worker *w)
{
    pthread_join(w->thread, NULL);
    destroy(w);
}
