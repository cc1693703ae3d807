#include "common/http/workers.h"

#include <microhttpd.h>
#include <pthread.h>

#include "common/base/alloc.h"
#include "common/sys/thread.h"

enum { AWAY_MAX = 256 }; /* as many as there are connections */

struct http_workers {
    pthread_mutex_t lock;
    pthread_cond_t cond;
    struct pr_list jobs;
    bool stopping;
    unsigned n, limit;   /* threads; how many of them may be busy */
    unsigned busy, away; /* of those that run a job */
    pthread_t threads[];
};

static void *work(void *data)
{
    struct http_workers *w = data;
    (void)pthread_mutex_lock(&w->lock);
    for (;;) {
        struct pr_list *first = w->busy < w->limit || w->stopping ? pr_list_pop_front(&w->jobs) : NULL;
        if (first == NULL && w->stopping)
            break;
        if (first == NULL) {
            (void)pthread_cond_wait(&w->cond, &w->lock);
            continue;
        }
        struct http_job *job = pr_list_entry(first, struct http_job, link);
        job->late = w->stopping;
        w->busy++;
        (void)pthread_mutex_unlock(&w->lock);
        struct MHD_Connection *connection = job->connection;
        job->run(job);
        MHD_resume_connection(connection); /* another thread may free the job from here on */
        (void)pthread_mutex_lock(&w->lock);
        w->busy--;
    }
    (void)pthread_mutex_unlock(&w->lock);
    return NULL;
}

struct http_workers *pr_http_workers_new(unsigned n)
{
    struct http_workers *w = pr_calloc(1, sizeof *w + (n + AWAY_MAX) * sizeof w->threads[0]);
    w->limit = n;
    (void)pthread_mutex_init(&w->lock, NULL);
    (void)pthread_cond_init(&w->cond, NULL);
    pr_list_init(&w->jobs);
    while (w->n < n && pr_thread_start(&w->threads[w->n], NULL, work, w) == 0)
        w->n++;
    if (w->n > 0)
        return w;
    pr_http_workers_free(w);
    return NULL;
}

bool pr_http_workers_take(struct http_workers *w, struct http_job *job)
{
    (void)pthread_mutex_lock(&w->lock);
    bool ok = !w->stopping;
    if (ok) {
        MHD_suspend_connection(job->connection);
        pr_list_push_back(&w->jobs, &job->link);
        (void)pthread_cond_signal(&w->cond);
    }
    (void)pthread_mutex_unlock(&w->lock);
    return ok;
}

void pr_http_workers_away(struct http_workers *w, bool away)
{
    (void)pthread_mutex_lock(&w->lock);
    w->away = away ? w->away + 1 : w->away - 1;
    w->busy = away ? w->busy - 1 : w->busy + 1;
    if (!w->stopping && w->n < w->limit + PR_MIN(w->away, (unsigned)AWAY_MAX) && pr_thread_start(&w->threads[w->n], NULL, work, w) == 0)
        w->n++;
    (void)pthread_cond_signal(&w->cond);
    (void)pthread_mutex_unlock(&w->lock);
}

void pr_http_workers_stop(struct http_workers *w)
{
    if (w == NULL)
        return;
    (void)pthread_mutex_lock(&w->lock);
    w->stopping = true;
    (void)pthread_cond_broadcast(&w->cond);
    (void)pthread_mutex_unlock(&w->lock);
    for (; w->n > 0; w->n--)
        (void)pthread_join(w->threads[w->n - 1], NULL);
}

void pr_http_workers_free(struct http_workers *w)
{
    if (w == NULL)
        return;
    (void)pthread_cond_destroy(&w->cond);
    (void)pthread_mutex_destroy(&w->lock);
    pr_free(w);
}
