/* loop.c - virtual loops: the handles of libuv that our shells use, and the workers of common/net, driven by one event queue.
 *
 * A turn of a loop runs due timers, posted items, the hook (Raft), check handles, timers that have become due
 * meanwhile, and prepare handles. It starts some microseconds after a post or kick, or when a timer is due, so the seed
 * decides the order in which threads run. These definitions replace those in libuv and common/daemon/worker.c when the
 * program is linked. */
#include "common/daemon/daemon.h"
#include "world.h"

enum { HANDLES_MAX = 16 };
/* Time until a running thread handles a posted item. */
static const uint64_t TURN_US = 120;

struct sim_loop {
    uv_loop_t uv; /* first */
    struct proc *proc;
    struct handle {
        uv_handle_t *handle;
        uv_handle_type type;
        void (*cb)(void);
        bool active;
        uint64_t due_ms, repeat_ms;
    } handles[HANDLES_MAX];
    size_t n_handles;
    bool turn_set;
    uint64_t wake_us; /* time of the earliest timer that has an event; UINT64_MAX: none */
    void (*hook)(void *data);
    void *hook_data;
    struct pr_worker *worker;
    struct closing { /* Closed handles, whose callbacks run at the end of the turn, as in libuv. */
        void (*fn)(void *data);
        void *data;
    } closing[2 * HANDLES_MAX];
    size_t n_closing;
};

struct item {
    struct pr_list link;
    void *ptr;
};

struct pr_worker {
    struct sim_loop loop;
    const struct pr_worker_ops *ops;
    void *data;
    struct pr_list items;
    bool stopping;
};

static struct sim_loop *of(uv_loop_t *loop)
{
    return (struct sim_loop *)loop;
}

static uint64_t now_ms(const struct sim_loop *l)
{
    return proc_now(l->proc).mono.ms;
}

/* --- turns --- */

static void run_timers(struct sim_loop *l)
{
    for (size_t i = 0; i < l->n_handles; i++) {
        struct handle *h = &l->handles[i];
        if (h->type != UV_TIMER || !h->active || h->due_ms > now_ms(l))
            continue;
        h->active = h->repeat_ms > 0;
        h->due_ms = now_ms(l) + h->repeat_ms;
        ((uv_timer_cb)h->cb)((uv_timer_t *)h->handle);
    }
}

static void run_posts(struct pr_worker *w)
{
    /* Those posted meanwhile wait for the next turn. */
    struct pr_list now, *n;
    pr_list_init(&now);
    while ((n = pr_list_pop_front(&w->items)) != NULL)
        pr_list_push_back(&now, n);
    while ((n = pr_list_pop_front(&now)) != NULL) {
        struct item *it = pr_list_entry(n, struct item, link);
        void *ptr = it->ptr;
        pr_free(it);
        w->ops->post(w, ptr, w->data);
    }
}

static void run_handles(struct sim_loop *l, uv_handle_type type)
{
    for (size_t i = 0; i < l->n_handles; i++) {
        struct handle *h = &l->handles[i];
        if (h->type != type || !h->active)
            continue;
        if (type == UV_PREPARE)
            ((uv_prepare_cb)h->cb)((uv_prepare_t *)h->handle);
        else
            ((uv_check_cb)h->cb)((uv_check_t *)h->handle);
    }
}

static void on_wake(struct world *w, void *ptr, uint64_t value);

static void set_wake(struct sim_loop *l)
{
    uint64_t due = UINT64_MAX;
    struct world *w = the_world();
    for (size_t i = 0; i < l->n_handles; i++)
        if (l->handles[i].type == UV_TIMER && l->handles[i].active)
            due = PR_MIN(due, l->handles[i].due_ms);
    if (due == UINT64_MAX)
        return;
    uint64_t at = proc_when(l->proc, due);
    if (at >= l->wake_us && l->wake_us > w->us)
        return;
    l->wake_us = at;
    after(w, l->proc, at - w->us, on_wake, l, at);
}

static void run_closing(struct sim_loop *l)
{
    while (l->n_closing > 0) {
        struct closing c = l->closing[0];
        memmove(l->closing, l->closing + 1, --l->n_closing * sizeof c);
        c.fn(c.data);
    }
}

void loop_closed(uv_loop_t *loop, void (*fn)(void *data), void *data)
{
    struct sim_loop *l = of(loop);
    pr_assert(l->n_closing < PR_ARRAY_LEN(l->closing));
    l->closing[l->n_closing++] = (struct closing){fn, data};
    loop_kick(loop);
}

static void turn(struct sim_loop *l)
{
    run_timers(l);
    if (l->worker != NULL)
        run_posts(l->worker);
    if (l->hook != NULL)
        l->hook(l->hook_data);
    run_handles(l, UV_CHECK);
    run_timers(l);
    run_handles(l, UV_PREPARE);
    run_closing(l);
    if (l->worker != NULL && !pr_list_empty(&l->worker->items))
        loop_kick(&l->uv);
    set_wake(l);
}

static void on_wake(struct world *w, void *ptr, uint64_t value)
{
    struct sim_loop *l = ptr;
    (void)w;
    if (l->wake_us != value)
        return; /* an earlier timer was set meanwhile */
    l->wake_us = UINT64_MAX;
    turn(l);
}

static void on_turn(struct world *w, void *ptr, uint64_t value)
{
    struct sim_loop *l = ptr;
    (void)w;
    (void)value;
    l->turn_set = false;
    turn(l);
}

void loop_kick(uv_loop_t *loop)
{
    struct sim_loop *l = of(loop);
    struct world *w = the_world();
    if (l->turn_set)
        return;
    l->turn_set = true;
    after(w, l->proc, 1 + pr_rng_below(&w->rng, TURN_US), on_turn, l, 0);
}

void loop_hook(uv_loop_t *loop, void (*fn)(void *data), void *data)
{
    of(loop)->hook = fn;
    of(loop)->hook_data = data;
}

/* --- handles --- */

static struct handle *find(const void *handle, uv_loop_t *loop)
{
    struct sim_loop *l = of(loop);
    for (size_t i = 0; i < l->n_handles; i++)
        if (l->handles[i].handle == handle)
            return &l->handles[i];
    return NULL;
}

static int init(uv_loop_t *loop, void *handle, uv_handle_type type)
{
    struct sim_loop *l = of(loop);
    pr_assert(l->n_handles < HANDLES_MAX);
    ((uv_handle_t *)handle)->loop = loop;
    l->handles[l->n_handles++] = (struct handle){.handle = handle, .type = type};
    return 0;
}

static int start(void *handle, void (*cb)(void))
{
    struct handle *h = find(handle, ((uv_handle_t *)handle)->loop);
    pr_assert(h != NULL);
    h->cb = cb;
    h->active = true;
    return 0;
}

int uv_timer_init(uv_loop_t *loop, uv_timer_t *t)
{
    return init(loop, t, UV_TIMER);
}

int uv_timer_start(uv_timer_t *t, uv_timer_cb cb, uint64_t timeout, uint64_t repeat)
{
    struct handle *h = find(t, t->loop);
    (void)start(t, (void (*)(void))cb);
    h->due_ms = now_ms(of(t->loop)) + timeout;
    h->repeat_ms = repeat;
    set_wake(of(t->loop));
    return 0;
}

int uv_timer_stop(uv_timer_t *t)
{
    find(t, t->loop)->active = false;
    return 0;
}

int uv_prepare_init(uv_loop_t *loop, uv_prepare_t *p)
{
    return init(loop, p, UV_PREPARE);
}

int uv_prepare_start(uv_prepare_t *p, uv_prepare_cb cb)
{
    return start(p, (void (*)(void))cb);
}

int uv_prepare_stop(uv_prepare_t *p)
{
    find(p, p->loop)->active = false;
    return 0;
}

int uv_check_init(uv_loop_t *loop, uv_check_t *c)
{
    return init(loop, c, UV_CHECK);
}

int uv_check_start(uv_check_t *c, uv_check_cb cb)
{
    return start(c, (void (*)(void))cb);
}

int uv_check_stop(uv_check_t *c)
{
    find(c, c->loop)->active = false;
    return 0;
}

void uv_close(uv_handle_t *handle, uv_close_cb cb)
{
    struct sim_loop *l = of(handle->loop);
    struct handle *h = find(handle, handle->loop);
    pr_assert(h != NULL);
    *h = l->handles[--l->n_handles];
    if (cb != NULL)
        loop_closed(handle->loop, (void (*)(void *))cb, handle);
}

int uv_is_closing(const uv_handle_t *handle)
{
    return find(handle, handle->loop) == NULL;
}

uint64_t uv_now(const uv_loop_t *loop)
{
    return now_ms((const struct sim_loop *)loop);
}

/* --- workers --- */

int pr_worker_start(const struct pr_worker_ops *ops, void *data, const char *name, struct pr_worker **ret)
{
    struct pr_worker *w = pr_new(struct pr_worker);
    (void)name;
    w->ops = ops;
    w->data = data;
    w->loop.worker = w;
    w->loop.proc = the_world()->running;
    w->loop.wake_us = UINT64_MAX;
    pr_assert(w->loop.proc != NULL);
    pr_list_init(&w->items);
    *ret = w;
    int rc = ops->start(w, &w->loop.uv, data);
    if (rc != 0) {
        *ret = NULL;
        pr_free(w);
        return rc;
    }
    loop_kick(&w->loop.uv);
    return 0;
}

int pr_worker_post(struct pr_worker *w, void *ptr)
{
    if (w->stopping)
        return PR_ECLOSED;
    struct item *it = pr_new(struct item);
    it->ptr = ptr;
    pr_list_init(&it->link);
    pr_list_push_back(&w->items, &it->link);
    loop_kick(&w->loop.uv);
    return 0;
}

bool pr_worker_alive(const struct pr_worker *w, uint64_t max_age_ms)
{
    (void)max_age_ms;
    return !w->stopping;
}

void pr_worker_stop(struct pr_worker *w)
{
    if (w->stopping)
        return;
    while (!pr_list_empty(&w->items))
        run_posts(w);
    w->stopping = true;
    w->ops->stop(w, w->data);
}

void pr_worker_join(struct pr_worker *w)
{
    run_closing(&w->loop);
    pr_assert(w->loop.n_handles == 0 && pr_list_empty(&w->items));
    pr_free(w);
}
