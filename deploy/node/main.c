/* postrider-node: scheduler, deliverer and ingress in one process, so that mail passes between them without a copy.
 *
 * The scheduler starts first, because the others look for what it has bound, and stops last, because they still have results for it.
 * If one of them ends, all do: the supervisor starts the process again. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/assert.h"
#include "common/base/slice.h"
#include "common/net/bus/bus.h"
#include "common/daemon/notify.h"
#include "common/daemon/seat.h"
#include "common/sys/heap.h"
#include "common/sys/rights.h"
#include "deliverer/agent/agent.h"
#include "deliverer/shell/process.h"
#include "ingress/shell/process.h"
#include "scheduler/api/context.h"

static pr_seat_run_fn *const daemons[] = {sched_node_run, dlv_node_run, ing_ingress_run};
enum { DAEMONS = PR_ARRAY_LEN(daemons) };

struct host {
    int argc;
    char **argv;
    struct pr_bus_hub *hub;
    struct pr_seat *seats[DAEMONS];
    unsigned n; /* seats taken */
    uv_loop_t loop;
    uv_async_t changed;
    uv_signal_t sigterm, sigint;
    bool stopping;
    int code;
};

static void on_changed(void *data)
{
    struct host *h = data;
    (void)uv_async_send(&h->changed);
}

static void next_daemon(struct host *h)
{
    h->seats[h->n] = pr_seat_new(h->hub, daemons[h->n], h->argc, h->argv, on_changed, h);
    h->n++;
}

/* Starts one after the other, and stops them in the opposite order. */
static void step(uv_async_t *a)
{
    struct host *h = a->data;
    int code = 0;
    for (unsigned i = 0; i < h->n && !h->stopping; i++)
        if (pr_seat_look(h->seats[i], &h->code) == PR_SEAT_ENDED)
            h->stopping = true;
    if (!h->stopping && pr_seat_look(h->seats[h->n - 1], &code) == PR_SEAT_STARTED) {
        if (h->n < DAEMONS)
            next_daemon(h);
        else
            pr_notify_ready();
    }
    while (h->stopping && h->n > 0) {
        struct pr_seat *last = h->seats[h->n - 1];
        if (pr_seat_look(last, &code) != PR_SEAT_ENDED) {
            pr_seat_stop(last);
            return;
        }
        h->code = h->code != 0 ? h->code : code;
        pr_seat_free(last);
        h->n--;
    }
    if (h->n == 0)
        uv_stop(&h->loop);
}

static void on_signal(uv_signal_t *s, int signum)
{
    struct host *h = s->data;
    if (h->stopping)
        _exit(128 + signum);
    h->stopping = true;
    pr_notify_stopping();
    on_changed(h);
}

static void watch(struct host *h, uv_signal_t *s, int signum)
{
    int rc = uv_signal_init(&h->loop, s);
    pr_assert(rc == 0);
    s->data = h;
    rc = uv_signal_start(s, on_signal, signum);
    pr_assert(rc == 0);
}

static int run(struct host *h)
{
    int rc = uv_loop_init(&h->loop);
    pr_assert(rc == 0);
    rc = uv_async_init(&h->loop, &h->changed, step);
    pr_assert(rc == 0);
    h->changed.data = h;
    watch(h, &h->sigterm, SIGTERM);
    watch(h, &h->sigint, SIGINT);
    h->hub = pr_bus_hub_new();
    next_daemon(h);
    uv_run(&h->loop, UV_RUN_DEFAULT);
    pr_bus_hub_free(h->hub);
    uv_close((uv_handle_t *)&h->changed, NULL);
    uv_close((uv_handle_t *)&h->sigterm, NULL);
    uv_close((uv_handle_t *)&h->sigint, NULL);
    uv_run(&h->loop, UV_RUN_DEFAULT);
    (void)uv_loop_close(&h->loop);
    return h->code;
}

int main(int argc, char **argv)
{
    struct host h = {.argc = argc, .argv = argv};
    if (dlv_agent_is_meant(argc, argv))
        return dlv_agent_run(argv);
    if (argc == 2 && (strcmp(argv[1], "-h") == 0 || strcmp(argv[1], "--help") == 0)) {
        (void)printf("usage: postrider-node [-c FILE] [--check]\n"
                     "Scheduler, deliverer and ingress of one machine in one process: `postrider run` starts it if one_process is true.\n"
                     "The options are those of postrider-scheduler.\n");
        return EXIT_SUCCESS;
    }
    if (!pr_rights_end_supervising())
        return EXIT_FAILURE;
    pr_heap_watch();
    return run(&h);
}
