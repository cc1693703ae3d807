#include "common/sys/file_probe.h"

#include "common/base/alloc.h"
#include "common/base/buf.h"
#include "common/base/map.h"
#include "common/sys/broker.h"
#include "common/sys/stamp.h"
#include "common/sys/thread.h"

struct pr_file_probe {
    struct pr_buf paths; /* a NUL ends each */
    void (*done)(void *data);
    void *data;
    pthread_mutex_t lock;
    uint64_t result;
    bool abandoned; /* before there was a result, so the thread frees the probe */
};

struct pr_file_probe *pr_file_probe_new(void (*done)(void *data), void *data)
{
    struct pr_file_probe *p = pr_new(struct pr_file_probe);
    *p = (struct pr_file_probe){.done = done, .data = data};
    (void)pthread_mutex_init(&p->lock, NULL);
    return p;
}

void pr_file_probe_add(struct pr_file_probe *p, const char *path) { pr_buf_printf(&p->paths, "%s%c", path, '\0'); }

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
    uint64_t hash = 0;
    for (struct pr_slice rest = pr_buf_slice(&p->paths); rest.len > 0;) {
        const uint64_t stamp = pr_stat(pr_slice_cut(rest, '\0', &rest).ptr, &st) == 0 ? pr_stamp_of(&st) : 0;
        hash = pr_hash(pr_slice(&stamp, sizeof stamp), hash);
    }
    (void)pthread_mutex_lock(&p->lock);
    const bool abandoned = p->abandoned;
    p->result = hash | 1;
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
    if (p->paths.len > 0 && pr_thread_start(&thread, NULL, run, p) == 0)
        (void)pthread_detach(thread);
    else
        (void)run(p);
}

uint64_t pr_file_probe_result(struct pr_file_probe *p)
{
    (void)pthread_mutex_lock(&p->lock);
    const uint64_t result = p->result;
    (void)pthread_mutex_unlock(&p->lock);
    return result;
}

void pr_file_probe_free(struct pr_file_probe *p)
{
    if (p == NULL)
        return;
    (void)pthread_mutex_lock(&p->lock);
    const bool finished = p->result != 0;
    p->abandoned = true;
    (void)pthread_mutex_unlock(&p->lock);
    if (finished)
        destroy(p);
}
