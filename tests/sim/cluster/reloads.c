#include "reloads.h"

#include <signal.h>

#include "common/base/alloc.h"
#include "operator.h"
#include "system.h"

enum { CHANGES = 3, APART_MS = 60000 };

/* Each is another sink. */
static const char *const next_hops[] = {"mx", "[relay.slow.test]", "relay.grey.test"};

static struct {
    bool running;
    uint64_t sent[SINKS];
} seen;

bool reloads_running(void) { return seen.running; }

void reloads_check(struct world *w, struct pr_slice destination, const char *host)
{
    if (!seen.running)
        return;
    unsigned sink = sink_named(w, pr_slice_str(host));
    if (sink != sink_named(w, pr_slice_head(destination, pr_slice_find(destination, ']'))))
        broken("a job for %.*s is sent to %s", PR_SLICE_ARG(destination), host);
    seen.sent[sink]++;
}

static void plan(struct world *w)
{
    w->plan = (struct plan){.nodes = w->seed % 2 == 0 ? 1 : 3,
                            .shards = 2,
                            .lanes = (unsigned)between(w, 1, 2),
                            .ingresses = 1,
                            .sites = true,
                            .domains = 2,
                            .sinks = 1,
                            .crowd = true,
                            .fault_end_us = UINT64_MAX,
                            .mails = SIZE_MAX,
                            .mail_gap_us = SECOND_US,
                            .no_idling = chance(w, 500000)};
    ledger_init(w);
    configure_queue(w);
    /* The rate keeps jobs waiting in the lanes while they reload. */
    for (size_t i = 1; i < PR_ARRAY_LEN(next_hops); i++)
        pr_buf_printf(&w->settings, "  - {destination: \"%s\", connections: 2, rate: 1/s}\n", next_hops[i]);
}

static void reload_in_turn(struct world *w)
{
    unsigned left[PROC_NR], n = 0;
    for (unsigned i = 0; i < w->plan.nodes; i++)
        left[n++] = PROC_NODE + i;
    for (unsigned i = 0; i < w->plan.lanes; i++)
        left[n++] = PROC_LANE + i;
    while (n > 0) {
        unsigned *next = &left[pr_rng_below(&w->rng, n)];
        machine_write_config(w, &w->procs[*next]);
        loop_signal(&w->procs[*next], SIGHUP);
        *next = left[--n];
        pass_ms(APART_MS);
    }
}

void reloads_run(struct world *w)
{
    plan(w);
    seen.running = true;
    machines_start(w);
    pass_ms(10000);
    const size_t without_routes = w->settings.len, step = between(w, 1, 2);
    for (size_t i = 1; i <= CHANGES; i++) {
        w->settings.len = without_routes;
        pr_buf_printf(&w->settings, "routes: [{domain: d0.fast.test, via: \"%s\"}]\n",
                      next_hops[i * step % PR_ARRAY_LEN(next_hops)]);
        reload_in_turn(w);
    }
    if (seen.sent[SINK_SLOW] == 0 || seen.sent[SINK_GREY] == 0)
        broken("a relay has got no mail");
    w->plan.mails = w->ledger->n_mails;
    w->plan.fault_end_us = w->us;
    settle(w, false);
    check_end(w);
}
