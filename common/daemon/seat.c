#include "common/daemon/seat.h"

#include <pthread.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"

struct pr_seat {
    struct pr_bus_hub *hub;
    pr_seat_run_fn *run;
    int argc;
    char **argv; /* copy of the list: getopt changes its order */
    void (*changed)(void *data);
    void *data;
    pthread_t thread;
    pthread_mutex_t lock;
    enum pr_seat_state state; /* under lock, like all below */
    int code;
    bool taken, stop;
    uv_async_t wake;
    void (*on_stop)(void *daemon);
    void *daemon;
};

static void set_state(struct pr_seat *s, enum pr_seat_state state, int code)
{
    pthread_mutex_lock(&s->lock);
    s->state = state;
    s->code = code;
    pthread_mutex_unlock(&s->lock);
    s->changed(s->data);
}

static void *on_thread(void *arg)
{
    struct pr_seat *s = arg;
    set_state(s, PR_SEAT_ENDED, s->run(s->argc, s->argv, s));
    return NULL;
}

struct pr_seat *pr_seat_new(struct pr_bus_hub *hub, pr_seat_run_fn *run, int argc, char **argv, void (*changed)(void *data), void *data)
{
    struct pr_seat *s = pr_new(struct pr_seat);
    s->hub = hub;
    s->run = run;
    s->argc = argc;
    s->argv = pr_memdup(argv, ((size_t)argc + 1) * sizeof *argv);
    s->changed = changed;
    s->data = data;
    int rc = pthread_mutex_init(&s->lock, NULL);
    pr_assert(rc == 0);
    rc = pthread_create(&s->thread, NULL, on_thread, s);
    pr_assert(rc == 0);
    return s;
}

enum pr_seat_state pr_seat_look(struct pr_seat *s, int *ret_code)
{
    pthread_mutex_lock(&s->lock);
    enum pr_seat_state state = s->state;
    *ret_code = s->code;
    pthread_mutex_unlock(&s->lock);
    return state;
}

void pr_seat_stop(struct pr_seat *s)
{
    pthread_mutex_lock(&s->lock);
    s->stop = true;
    if (s->taken)
        (void)uv_async_send(&s->wake); /* under the lock, because the handle is closed only under the lock */
    pthread_mutex_unlock(&s->lock);
}

void pr_seat_free(struct pr_seat *s)
{
    (void)pthread_join(s->thread, NULL);
    (void)pthread_mutex_destroy(&s->lock);
    pr_free(s->argv);
    pr_free(s);
}

struct pr_bus_hub *pr_seat_hub(const struct pr_seat *s) { return s == NULL ? NULL : s->hub; }

static void on_wake(uv_async_t *a)
{
    struct pr_seat *s = a->data;
    pthread_mutex_lock(&s->lock);
    bool stop = s->stop;
    s->stop = false;
    pthread_mutex_unlock(&s->lock);
    if (stop)
        s->on_stop(s->daemon);
}

void pr_seat_take(struct pr_seat *s, uv_loop_t *loop, void (*on_stop)(void *daemon), void *daemon)
{
    pthread_mutex_lock(&s->lock);
    int rc = uv_async_init(loop, &s->wake, on_wake);
    pr_assert(rc == 0);
    s->wake.data = s;
    s->on_stop = on_stop;
    s->daemon = daemon;
    s->taken = true;
    if (s->stop)
        (void)uv_async_send(&s->wake);
    pthread_mutex_unlock(&s->lock);
}

void pr_seat_started(struct pr_seat *s) { set_state(s, PR_SEAT_STARTED, 0); }

void pr_seat_leave(struct pr_seat *s)
{
    pthread_mutex_lock(&s->lock);
    s->taken = false;
    uv_close((uv_handle_t *)&s->wake, NULL);
    pthread_mutex_unlock(&s->lock);
}
