#include "common/http/workers.h"

#include <microhttpd.h>
#include <pthread.h>

#include "common/base/alloc.h"
#include "common/sys/clock.h"
#include "common/sys/thread.h"

enum { AWAY_MAX = 256 }; /* as many as there are connections */
enum { LOOK_MS = 10 };

struct http_workers {
    pthread_mutex_t lock;
    pthread_cond_t cond;
    struct pr_list jobs;
    struct http_line line; /* used instead of `jobs` if it has a budget */
    bool stopping, looking;
    unsigned n, limit;   /* threads; how many of them may be busy */
    unsigned busy, away; /* of those that run a job */
    pthread_t threads[];
};

/* The caller holds the lock. NULL: none now. */
static struct http_job *next_job(struct http_workers *w)
{
    if (w->busy >= w->limit && !w->stopping)
        return NULL;
    if (!pr_list_empty(&w->jobs))
        return pr_list_entry(pr_list_pop_front(&w->jobs), struct http_job, link);
    return pr_http_line_is_empty(&w->line) ? NULL : pr_http_line_next(&w->line, w->busy >= w->limit / 2, pr_clock_now().mono.ms);
}

/* Jobs in the line also become due by time, so one thread keeps looking. */
static void await_job(struct http_workers *w)
{
    if (w->looking || pr_http_line_is_empty(&w->line)) {
        (void)pthread_cond_wait(&w->cond, &w->lock);
        return;
    }
    struct timespec until = pr_cond_deadline(LOOK_MS);
    w->looking = true;
    (void)pthread_cond_timedwait(&w->cond, &w->lock, &until);
    w->looking = false;
}

static void *work(void *data)
{
    struct http_workers *w = data;
    (void)pthread_mutex_lock(&w->lock);
    for (;;) {
        struct http_job *job = next_job(w);
        if (job == NULL && w->stopping)
            break;
        if (job == NULL) {
            await_job(w);
            continue;
        }
        job->late = w->stopping;
        w->busy++;
        if (!pr_http_line_is_empty(&w->line))
            (void)pthread_cond_signal(&w->cond);
        (void)pthread_mutex_unlock(&w->lock);
        job->run(job);
        (void)pthread_mutex_lock(&w->lock);
        w->busy--;
        if (w->line.budget != NULL)
            pr_http_line_done(&w->line, job);
        MHD_resume_connection(job->connection); /* another thread may free the job from here on */
    }
    (void)pthread_mutex_unlock(&w->lock);
    return NULL;
}

/* The caller holds the lock. */
static void start_threads(struct http_workers *w)
{
    while (!w->stopping && w->n < w->limit + PR_MIN(w->away, (unsigned)AWAY_MAX) && pr_thread_start(&w->threads[w->n], NULL, work, w) == 0)
        w->n++;
}

struct http_workers *pr_http_workers_new(unsigned n, struct pr_http_budget *budget)
{
    struct http_workers *w = pr_calloc(1, sizeof *w + (n + AWAY_MAX) * sizeof w->threads[0]);
    w->limit = n;
    (void)pthread_mutex_init(&w->lock, NULL);
    pr_cond_init(&w->cond);
    pr_list_init(&w->jobs);
    pr_http_line_init(&w->line, budget);
    (void)pthread_mutex_lock(&w->lock);
    if (budget == NULL)
        start_threads(w);
    (void)pthread_mutex_unlock(&w->lock);
    return w;
}

bool pr_http_workers_take(struct http_workers *w, struct http_job *job)
{
    (void)pthread_mutex_lock(&w->lock);
    start_threads(w);
    bool ok = !w->stopping && w->n > 0;
    if (ok) {
        MHD_suspend_connection(job->connection);
        if (w->line.budget != NULL)
            pr_http_line_add(&w->line, job, pr_clock_now().mono.ms);
        else
            pr_list_push_back(&w->jobs, &job->link);
        (void)pthread_cond_signal(&w->cond);
    }
    (void)pthread_mutex_unlock(&w->lock);
    return ok;
}

void pr_http_workers_spend(struct http_workers *w, struct pr_slice tenant, uint64_t cost_us)
{
    (void)pthread_mutex_lock(&w->lock);
    pr_http_line_spend(&w->line, tenant, cost_us, pr_clock_now().mono.ms);
    (void)pthread_mutex_unlock(&w->lock);
}

bool pr_http_workers_may_spend(struct http_workers *w, struct pr_slice tenant)
{
    (void)pthread_mutex_lock(&w->lock);
    bool may = pr_http_line_may_spend(&w->line, tenant, pr_clock_now().mono.ms);
    (void)pthread_mutex_unlock(&w->lock);
    return may;
}

void pr_http_workers_away(struct http_workers *w, bool away)
{
    (void)pthread_mutex_lock(&w->lock);
    w->away = away ? w->away + 1 : w->away - 1;
    w->busy = away ? w->busy - 1 : w->busy + 1;
    start_threads(w);
    (void)pthread_cond_signal(&w->cond);
    (void)pthread_mutex_unlock(&w->lock);
}

void pr_http_workers_stop(struct http_workers *w)
{
    if (w == NULL)
        return;
    (void)pthread_mutex_lock(&w->lock);
    w->stopping = true;
    pr_http_line_drain(&w->line, &w->jobs);
    (void)pthread_cond_broadcast(&w->cond);
    (void)pthread_mutex_unlock(&w->lock);
    for (; w->n > 0; w->n--)
        (void)pthread_join(w->threads[w->n - 1], NULL);
}

void pr_http_workers_free(struct http_workers *w)
{
    if (w == NULL)
        return;
    pr_http_line_fini(&w->line);
    (void)pthread_cond_destroy(&w->cond);
    (void)pthread_mutex_destroy(&w->lock);
    pr_free(w);
}
