/* worker_call.c - hands work from other threads to a worker. */
#include "common/base/alloc.h"
#include "ingress/shell/worker_internal.h"

struct call {
    void (*fn)(struct worker *w, void *data);
    void *data;
};

bool ing_worker_call(struct worker *w, void (*fn)(struct worker *w, void *data), void *data)
{
    struct call *c = pr_new(struct call);
    *c = (struct call){fn, data};
    if (pr_worker_post(w->thread, c) == 0)
        return true;
    pr_free(c);
    return false;
}

void ing_worker_on_call(struct pr_worker *thread, void *item, void *worker)
{
    struct call *c = item;
    (void)thread;
    c->fn(worker, c->data);
    pr_free(c);
}
