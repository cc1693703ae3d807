#include "common/net/client/calls.h"

#include "common/sys/thread.h"

static void *run_call(void *data)
{
    struct pr_http_pending *p = data;
    bool has_turn = p->turns != NULL && sem_wait(p->turns) == 0;
    p->rc = pr_http_call(&p->call, &p->answer, &p->why);
    if (has_turn)
        (void)sem_post(p->turns);
    return NULL;
}

void pr_http_call_start(struct pr_http_pending *p)
{
    p->running = pr_thread_start(&p->thread, NULL, run_call, p) == 0;
    if (!p->running)
        (void)run_call(p);
}

void pr_http_call_wait(struct pr_http_pending *p)
{
    if (p->running)
        (void)pthread_join(p->thread, NULL);
    p->running = false;
}
