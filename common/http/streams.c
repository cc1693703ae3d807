#include "common/http/streams.h"

#include <microhttpd.h>
#include <pthread.h>
#include <time.h>

#include "common/base/alloc.h"
#include "common/base/list.h"
#include "common/http/server.h"
#include "common/sys/thread.h"

enum { WAKE_MS = 200, BLOCK = 16 * 1024 };

struct http_streams {
    struct http_workers *tenant_workers;
    pthread_mutex_t lock;
    pthread_cond_t cond;
    pthread_t thread;
    bool running, stopping;
    unsigned open;
    struct pr_list waiting; /* streams whose connections are suspended */
    struct pr_list streams;
};

struct stream {
    struct pr_list link, of_all;
    char *scope;
    struct http_streams *all;
    struct MHD_Connection *connection;
    struct pr_http_stream s;
    struct pr_buf buf;
    size_t sent;
    struct http_job job;
    bool refilled, ended;
};

struct http_streams *pr_http_streams_new(struct http_workers *tenant_workers)
{
    struct http_streams *all = pr_new(struct http_streams);
    all->tenant_workers = tenant_workers;
    (void)pthread_mutex_init(&all->lock, NULL);
    pr_cond_init(&all->cond);
    pr_list_init(&all->waiting);
    pr_list_init(&all->streams);
    return all;
}

/* The caller holds the lock. */
static void wake(struct http_streams *all)
{
    struct pr_list *n;
    while ((n = pr_list_pop_front(&all->waiting)) != NULL)
        MHD_resume_connection(pr_list_entry(n, struct stream, link)->connection);
}

static void *run(void *data)
{
    struct http_streams *all = data;
    (void)pthread_mutex_lock(&all->lock);
    while (!all->stopping) {
        struct timespec t = pr_cond_deadline(WAKE_MS);
        if (all->open == 0)
            (void)pthread_cond_wait(&all->cond, &all->lock);
        else
            (void)pthread_cond_timedwait(&all->cond, &all->lock, &t);
        wake(all);
    }
    (void)pthread_mutex_unlock(&all->lock);
    return NULL;
}

/* The caller holds the lock. */
static bool start_thread(struct http_streams *all)
{
    if (all->running)
        return true;
    all->running = pr_thread_start(&all->thread, NULL, run, all) == 0;
    return all->running;
}

static uint64_t cost_us(const struct stream *x)
{
    return pr_thread_time_us() + (x->s.request == NULL ? 0 : pr_http_charged_us(x->s.request));
}

static bool is_paced(const struct stream *x) { return x->all->tenant_workers != NULL && x->scope[0] != '\0'; }

static void refill(struct http_job *job)
{
    struct stream *x = pr_container_of(job, struct stream, job);
    uint64_t began_us = cost_us(x);
    x->ended = job->late || (!job->refused && !x->s.next(x->s.data, &x->buf));
    x->refilled = true;
    if (is_paced(x))
        pr_http_workers_spend(x->all->tenant_workers, job->tenant, cost_us(x) - began_us);
}

/* True: a worker has it, and the library will call again. */
static bool start_refill(struct stream *x)
{
    pr_buf_clear(&x->buf);
    x->sent = 0;
    x->job = (struct http_job){.connection = x->connection, .run = refill, .tenant = pr_slice_str(x->scope)};
    if (is_paced(x) && !pr_http_workers_may_spend(x->all->tenant_workers, x->job.tenant))
        return false;
    if (x->s.request != NULL && pr_http_workers_take(pr_http_workers_of(x->s.request), &x->job))
        return true;
    x->job.late = x->s.request != NULL;
    refill(&x->job);
    return false;
}

/* The library calls this whenever the connection can take more data. */
static ssize_t on_read(void *data, uint64_t position, char *out, size_t max)
{
    struct stream *x = data;
    (void)position;
    if (x->sent == x->buf.len && !x->refilled && !x->ended && start_refill(x))
        return 0;
    x->refilled = false;
    size_t n = PR_MIN(max, x->buf.len - x->sent);
    if (n > 0) {
        memcpy(out, x->buf.ptr + x->sent, n);
        x->sent += n;
        return (ssize_t)n;
    }
    (void)pthread_mutex_lock(&x->all->lock);
    bool wait = !x->ended && !x->all->stopping;
    if (wait) {
        MHD_suspend_connection(x->connection);
        pr_list_push_back(&x->all->waiting, &x->link);
    }
    (void)pthread_mutex_unlock(&x->all->lock);
    return wait ? 0 : MHD_CONTENT_READER_END_OF_STREAM;
}

static void on_free(void *data)
{
    struct stream *x = data;
    (void)pthread_mutex_lock(&x->all->lock);
    pr_list_remove(&x->link);
    pr_list_remove(&x->of_all);
    x->all->open--;
    (void)pthread_mutex_unlock(&x->all->lock);
    x->s.free(x->s.data);
    pr_buf_fini(&x->buf);
    pr_free(x->scope);
    pr_free(x);
}

/* The caller holds the lock. */
static bool has_room(const struct http_streams *all, const char *scope)
{
    unsigned same = 0;
    for (const struct pr_list *n = all->streams.next; n != &all->streams; n = n->next)
        same += strcmp(pr_list_entry(n, struct stream, of_all)->scope, scope) == 0;
    return same < (scope[0] == '\0' ? HTTP_STREAMS_MAX : HTTP_STREAMS_OF_SCOPE_MAX);
}

struct MHD_Response *pr_http_stream_response(struct http_streams *all, struct MHD_Connection *connection,
                                             const struct pr_http_stream *s, struct pr_slice scope)
{
    struct stream *x = pr_new(struct stream);
    *x = (struct stream){.all = all, .connection = connection, .s = *s, .scope = pr_strndup(scope.ptr, scope.len)};
    pr_list_init(&x->link);
    pr_list_init(&x->of_all);
    (void)pthread_mutex_lock(&all->lock);
    bool room = has_room(all, x->scope) && !all->stopping && start_thread(all);
    pr_list_push_back(&all->streams, &x->of_all);
    all->open++;
    (void)pthread_cond_signal(&all->cond);
    (void)pthread_mutex_unlock(&all->lock);
    struct MHD_Response *r =
        room ? MHD_create_response_from_callback(MHD_SIZE_UNKNOWN, BLOCK, on_read, x, on_free) : NULL;
    if (r == NULL)
        on_free(x);
    return r;
}

void pr_http_streams_stop(struct http_streams *all)
{
    (void)pthread_mutex_lock(&all->lock);
    bool running = all->running;
    all->stopping = true;
    wake(all);
    (void)pthread_cond_signal(&all->cond);
    (void)pthread_mutex_unlock(&all->lock);
    if (running)
        (void)pthread_join(all->thread, NULL);
}

void pr_http_streams_free(struct http_streams *all)
{
    (void)pthread_cond_destroy(&all->cond);
    (void)pthread_mutex_destroy(&all->lock);
    pr_free(all);
}
