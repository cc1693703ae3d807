/* libuv's loop and handles, in its order: timers, idle, prepare, input, check, close. */
#include "common/base/array.h"
#include "system.h"

enum { ACTIVE = 1, CLOSING = 2, UNREFERENCED = 4, PENDING = 8 };
enum { FREE_TURNS = 4, TURN_US = 50 }; /* a loop that never sleeps must let time pass */

struct input {
    void (*fn)(void *data);
    void *data;
};

struct sim_loop {
    struct proc *proc;
    struct thread *sleeper; /* while it waits for input */
    uv_handle_t **handles;
    size_t n_handles, cap_handles;
    struct input *inputs;
    size_t n_inputs, cap_inputs;
    int active[UV_HANDLE_TYPE_MAX], holds, closing;
    unsigned busy_turns;
    uint64_t due_ms; /* no timer is earlier */
    bool kicked, stopped;
};

struct sim_loop *loop_of(const uv_loop_t *loop) { return loop->internal_fields; }

static void kick(struct sim_loop *l)
{
    l->kicked = true;
    if (l->sleeper != NULL)
        thread_wake(l->sleeper);
}

void loop_kick(uv_loop_t *loop) { kick(loop_of(loop)); }

void loop_hold(struct sim_loop *l, int change) { l->holds += change; }

void loop_post(struct sim_loop *l, void (*fn)(void *data), void *data)
{
    PR_ARRAY_GROW(l->inputs, l->n_inputs, l->cap_inputs, 16);
    l->inputs[l->n_inputs++] = (struct input){fn, data};
    kick(l);
}

/* --- handles --- */

static int init(uv_loop_t *loop, void *handle, uv_handle_type type)
{
    struct sim_loop *l = loop_of(loop);
    uv_handle_t *h = handle;
    h->loop = loop;
    h->type = type;
    h->flags = 0;
    PR_ARRAY_GROW(l->handles, l->n_handles, l->cap_handles, 16);
    l->handles[l->n_handles++] = h;
    return 0;
}

static int set_active(void *handle, bool active)
{
    uv_handle_t *h = handle;
    if ((h->flags & CLOSING) != 0 || active == ((h->flags & ACTIVE) != 0))
        return 0;
    struct sim_loop *l = h->loop->internal_fields;
    h->flags ^= ACTIVE;
    l->active[h->type] += active ? 1 : -1;
    if ((h->flags & UNREFERENCED) == 0)
        l->holds += active ? 1 : -1;
    return 0;
}

#define WATCHER(name, type)                                                                                            \
    int uv_##name##_init(uv_loop_t *loop, uv_##name##_t *h) { return init(loop, h, type); }                            \
    int uv_##name##_stop(uv_##name##_t *h) { return set_active(h, false); }                                            \
    int uv_##name##_start(uv_##name##_t *h, uv_##name##_cb cb)                                                         \
    {                                                                                                                  \
        h->name##_cb = cb;                                                                                             \
        return set_active(h, true);                                                                                    \
    }                                                                                                                  \
    static void run_##name(struct sim_loop *l)                                                                         \
    {                                                                                                                  \
        for (size_t i = l->n_handles; i-- > 0 && l->active[type] > 0;)                                                 \
            if (IS(l->handles[i], type, ACTIVE))                                                                       \
                ((uv_##name##_t *)l->handles[i])->name##_cb((uv_##name##_t *)l->handles[i]);                           \
    }
#define IS(h, kind, flag) ((h)->type == (kind) && ((h)->flags & (flag)) != 0)

WATCHER(idle, UV_IDLE)
WATCHER(prepare, UV_PREPARE)
WATCHER(check, UV_CHECK)

int uv_timer_init(uv_loop_t *loop, uv_timer_t *t) { return init(loop, t, UV_TIMER); }
int uv_timer_stop(uv_timer_t *t) { return set_active(t, false); }
uint64_t uv_timer_get_due_in(const uv_timer_t *t) { return t->timeout - PR_MIN(t->timeout, uv_now(t->loop)); }

int uv_timer_start(uv_timer_t *t, uv_timer_cb cb, uint64_t timeout, uint64_t repeat)
{
    struct sim_loop *l = loop_of(t->loop);
    t->timer_cb = cb;
    t->timeout = uv_now(t->loop) + PR_MIN(timeout, (uint64_t)UINT32_MAX);
    t->repeat = repeat;
    l->due_ms = PR_MIN(l->due_ms, t->timeout);
    return set_active(t, true);
}

int uv_async_init(uv_loop_t *loop, uv_async_t *a, uv_async_cb cb)
{
    (void)init(loop, a, UV_ASYNC);
    a->async_cb = cb;
    return set_active(a, true);
}

int uv_async_send(uv_async_t *a)
{
    ((uv_handle_t *)a)->flags |= PENDING;
    loop_kick(a->loop);
    return 0;
}

int uv_signal_init(uv_loop_t *loop, uv_signal_t *s) { return init(loop, s, UV_SIGNAL); }

int uv_signal_start(uv_signal_t *s, uv_signal_cb cb, int number)
{
    s->signal_cb = cb;
    s->signum = number;
    the_world()->running->main_loop = loop_of(s->loop);
    return set_active(s, true);
}

void loop_signal(struct proc *p, int number)
{
    struct sim_loop *l = p->main_loop;
    for (size_t i = 0; i < l->n_handles; i++)
        if (IS(l->handles[i], UV_SIGNAL, ACTIVE) && ((uv_signal_t *)l->handles[i])->signum == number)
            l->handles[i]->flags |= PENDING;
    kick(l);
}

void uv_unref(uv_handle_t *h)
{
    loop_of(h->loop)->holds -= (h->flags & (ACTIVE | UNREFERENCED)) == ACTIVE;
    h->flags |= UNREFERENCED;
}

void uv_close(uv_handle_t *h, uv_close_cb cb)
{
    pr_assert(!uv_is_closing(h));
    (void)set_active(h, false);
    h->flags |= CLOSING;
    h->close_cb = cb;
    loop_of(h->loop)->closing++;
}

int uv_is_closing(const uv_handle_t *h) { return (h->flags & CLOSING) != 0; }
int uv_is_active(const uv_handle_t *h) { return (h->flags & ACTIVE) != 0; }

/* --- turns --- */

static void run_timers(struct sim_loop *l)
{
    const uint64_t now = proc_now(l->proc).mono.ms;
    if (now < l->due_ms)
        return;
    l->due_ms = NEVER;
    for (size_t i = 0; i < l->n_handles; i++) {
        uv_timer_t *t = (uv_timer_t *)l->handles[i];
        if (!IS(l->handles[i], UV_TIMER, ACTIVE))
            continue;
        if (t->timeout > now) {
            l->due_ms = PR_MIN(l->due_ms, t->timeout);
            continue;
        }
        (void)(t->repeat > 0 ? uv_timer_start(t, t->timer_cb, t->repeat, t->repeat) : uv_timer_stop(t));
        t->timer_cb(t);
    }
}

static void await_input(struct sim_loop *l, bool may_sleep)
{
    if (!may_sleep || l->kicked || l->stopped || l->closing > 0 || l->holds == 0 || l->active[UV_IDLE] > 0) {
        if (++l->busy_turns > FREE_TURNS)
            pass_us(TURN_US);
        return;
    }
    l->due_ms = NEVER;
    for (size_t i = 0; i < l->n_handles; i++)
        if (IS(l->handles[i], UV_TIMER, ACTIVE))
            l->due_ms = PR_MIN(l->due_ms, ((uv_timer_t *)l->handles[i])->timeout);
    l->busy_turns = 0;
    l->sleeper = thread_self();
    (void)thread_wait(l->due_ms == NEVER ? NEVER : proc_when(l->proc, l->due_ms));
    l->sleeper = NULL;
}

static void run_input(struct sim_loop *l)
{
    const size_t n = l->n_inputs;
    l->kicked = false;
    for (size_t i = 0; i < n; i++)
        l->inputs[i].fn(l->inputs[i].data);
    l->n_inputs -= n;
    if (l->n_inputs > 0)
        memmove(l->inputs, l->inputs + n, l->n_inputs * sizeof *l->inputs);
    for (size_t i = 0; i < l->n_handles; i++) {
        uv_handle_t *h = l->handles[i];
        if ((h->flags & (PENDING | CLOSING)) != PENDING)
            continue;
        h->flags ^= PENDING;
        if (h->type == UV_ASYNC)
            ((uv_async_t *)h)->async_cb((uv_async_t *)h);
        else if (h->type == UV_POLL)
            ((uv_poll_t *)h)->poll_cb((uv_poll_t *)h, 0, UV_READABLE);
        else
            ((uv_signal_t *)h)->signal_cb((uv_signal_t *)h, ((uv_signal_t *)h)->signum);
    }
}

static void run_closing(struct sim_loop *l)
{
    for (size_t i = l->n_handles; i-- > 0 && l->closing > 0;) {
        uv_handle_t *h = l->handles[i];
        if (!uv_is_closing(h))
            continue;
        memmove(l->handles + i, l->handles + i + 1, (--l->n_handles - i) * sizeof h);
        l->closing--;
        if (h->close_cb != NULL)
            h->close_cb(h);
    }
}

int uv_run(uv_loop_t *loop, uv_run_mode mode)
{
    struct sim_loop *l = loop_of(loop);
    while (!l->stopped && l->holds + l->closing > 0) {
        run_timers(l);
        run_idle(l);
        run_prepare(l);
        await_input(l, mode != UV_RUN_NOWAIT);
        if (l->kicked)
            run_input(l);
        run_check(l);
        run_closing(l);
        l->stopped |= mode != UV_RUN_DEFAULT;
    }
    l->stopped = false;
    return l->holds + l->closing > 0;
}

int uv_loop_init(uv_loop_t *loop)
{
    struct sim_loop *l = loop->internal_fields = pr_new(struct sim_loop);
    l->proc = the_world()->running;
    keep_reachable(l); /* input may still be on its way */
    return 0;
}

int uv_loop_close(uv_loop_t *loop) { return loop_of(loop)->n_handles == 0 ? 0 : UV_EBUSY; }
void uv_stop(uv_loop_t *loop) { loop_of(loop)->stopped = true; }
uint64_t uv_now(const uv_loop_t *loop) { return proc_now(loop_of(loop)->proc).mono.ms; }
void uv_update_time(uv_loop_t *loop) {}

/* --- the thread pool --- */

static void end_work(void *data)
{
    uv_work_t *work = data;
    loop_of(work->loop)->holds--;
    work->after_work_cb(work, 0);
}

static void *run_work(void *data)
{
    uv_work_t *work = data;
    work->work_cb(work);
    loop_post(loop_of(work->loop), end_work, work);
    return NULL;
}

int uv_queue_work(uv_loop_t *loop, uv_work_t *work, uv_work_cb run, uv_after_work_cb done)
{
    work->loop = loop;
    work->work_cb = run;
    work->after_work_cb = done;
    loop_of(loop)->holds++;
    (void)thread_start(the_world()->running, run_work, work);
    return 0;
}

int uv_cancel(uv_req_t *request) { return UV_EBUSY; }

/* --- the eventfd that wakes a worker --- */

enum { FIRST_EVENTFD = 1 << 24 };

static struct {
    uv_poll_t **of;
    size_t n, cap;
} eventfds;

WRAP(int, eventfd, unsigned count, int flags)
{
    PR_ARRAY_GROW(eventfds.of, eventfds.n, eventfds.cap, 64);
    return FIRST_EVENTFD + (int)eventfds.n++;
}

int uv_poll_init(uv_loop_t *loop, uv_poll_t *p, int fd)
{
    pr_assert(fd >= FIRST_EVENTFD);
    eventfds.of[fd - FIRST_EVENTFD] = p;
    return init(loop, p, UV_POLL);
}

int uv_poll_start(uv_poll_t *p, int events, uv_poll_cb cb)
{
    p->poll_cb = cb;
    return set_active(p, true);
}

WRAP(ssize_t, write, int fd, const void *bytes, size_t n)
{
    if (fd < FIRST_EVENTFD)
        return REAL(write)(fd, bytes, n);
    uv_handle_t *h = (uv_handle_t *)eventfds.of[fd - FIRST_EVENTFD];
    h->flags |= PENDING;
    loop_kick(h->loop);
    return (ssize_t)n;
}

WRAP(ssize_t, read, int fd, void *bytes, size_t n)
{
    return fd < FIRST_EVENTFD ? REAL(read)(fd, bytes, n) : (ssize_t)n;
}

bool loop_is_idle(const uv_loop_t *loop) { return loop_of(loop)->sleeper != NULL; }
