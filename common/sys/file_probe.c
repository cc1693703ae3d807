#include "common/sys/file_probe.h"

#include "common/base/alloc.h"
#include "common/base/buf.h"
#include "common/sys/broker.h"
#include "common/sys/thread.h"

struct pr_file_probe {
    struct pr_buf paths; /* a NUL ends each */
    size_t last_at;
    void (*done)(void *data);
    void *data;
    pthread_mutex_t lock;
    bool finished, abandoned; /* whoever sets the second one frees the probe */
};

struct pr_file_probe *pr_file_probe_new(void (*done)(void *data), void *data)
{
    struct pr_file_probe *p = pr_new(struct pr_file_probe);
    *p = (struct pr_file_probe){.done = done, .data = data};
    (void)pthread_mutex_init(&p->lock, NULL);
    return p;
}

static struct pr_slice folder_of(const char *path)
{
    const struct pr_slice whole = pr_slice_str(path);
    return pr_slice_head(whole, pr_slice_rfind(whole, '/') + 1);
}

/* One file stands for its neighbours, of which there may be thousands. */
void pr_file_probe_add(struct pr_file_probe *p, const char *path)
{
    if (p->paths.len > 0 && pr_slice_eq(folder_of(p->paths.ptr + p->last_at), folder_of(path)))
        return;
    p->last_at = p->paths.len;
    pr_buf_printf(&p->paths, "%s%c", path, '\0');
}

static void destroy(struct pr_file_probe *p)
{
    (void)pthread_mutex_destroy(&p->lock);
    pr_buf_fini(&p->paths);
    pr_free(p);
}

static void *run(void *data)
{
    struct pr_file_probe *p = data;
    struct stat st;
    for (struct pr_slice rest = pr_buf_slice(&p->paths); rest.len > 0;)
        (void)pr_stat(pr_slice_cut(rest, '\0', &rest).ptr, &st);
    (void)pthread_mutex_lock(&p->lock);
    const bool abandoned = p->abandoned;
    p->finished = true;
    if (!abandoned)
        p->done(p->data);
    (void)pthread_mutex_unlock(&p->lock);
    if (abandoned)
        destroy(p);
    return NULL;
}

void pr_file_probe_start(struct pr_file_probe *p)
{
    pthread_t thread;
    if (p->paths.len > 0 && pr_thread_start(&thread, NULL, run, p) == 0) {
        (void)pthread_detach(thread);
        return;
    }
    p->finished = true;
    p->done(p->data);
}

bool pr_file_probe_is_done(struct pr_file_probe *p)
{
    (void)pthread_mutex_lock(&p->lock);
    const bool finished = p->finished;
    (void)pthread_mutex_unlock(&p->lock);
    return finished;
}

void pr_file_probe_free(struct pr_file_probe *p)
{
    if (p == NULL)
        return;
    (void)pthread_mutex_lock(&p->lock);
    const bool finished = p->finished;
    p->abandoned = true;
    (void)pthread_mutex_unlock(&p->lock);
    if (finished)
        destroy(p);
}
