#include "paces.h"

#include "operator.h"

#include <inttypes.h>

#include "common/base/alloc.h"

#define DOMAIN "d0.fast.test"

enum { MAILS_MAX = 60, START_MS = 5000, OVERRIDE_MS = 10000 };

static const struct pace {
    const char *rate, *override;
    size_t mails;
    uint64_t pause_ms; /* from a delivery to the next message; 0: all come at once */
    uint64_t window_ms;
    size_t least, most;         /* in the first window; in each */
    uint64_t least_ms, most_ms; /* for all */
} paces[] = {
    /* The rate, and a burst of one second's worth. */
    {.rate = "5/s", .mails = 30, .window_ms = 1000, .most = 11, .least_ms = 3500, .most_ms = 15000},
    /* The only slot is given back before each message. Lanes that share a rate would each keep their own spacing. */
    {.rate = "12/min", .mails = 4, .pause_ms = 1500, .window_ms = 4800, .most = 1, .most_ms = 40000},
    {.rate = "unlimited",
     .override = "60/min",
     .mails = 60,
     .window_ms = 4000,
     .least = 3,
     .most = 6,
     .most_ms = 30000},
};

static void plan(struct world *w)
{
    unsigned machines = w->seed % 2 == 0 ? 1 : 3;
    w->plan = (struct plan){.nodes = machines,
                            .shards = 2,
                            .lanes = machines,
                            .ingresses = 1,
                            .sites = true,
                            .domains = 1,
                            .sinks = 1,
                            .crowd = true,
                            .fault_end_us = UINT64_MAX,
                            .mail_gap_us = 10000,
                            .pace = &paces[w->seed % PR_ARRAY_LEN(paces)]};
    ledger_init(w);
    configure_queue(w);
    pr_buf_printf(&w->settings, "  - {destination: " DOMAIN ", connections: %d, rate: %s}\n",
                  w->plan.pace->pause_ms > 0 ? 1 : 10, w->plan.pace->rate);
    w->plan.no_idling = w->plan.pace->pause_ms > 0;
}

static void check_windows(const struct pace *p, const uint64_t *at_ms)
{
    const uint64_t limited_until_ms = p->override == NULL ? UINT64_MAX : START_MS + OVERRIDE_MS - 100;
    for (size_t i = p->most; i < p->mails && at_ms[i] < limited_until_ms; i++)
        if (at_ms[i] - at_ms[i - p->most] < p->window_ms)
            broken("%zu messages within %" PRIu64 " ms", p->most + 1, at_ms[i] - at_ms[i - p->most]);
    if (p->least > 0 && at_ms[p->least - 1] - at_ms[0] >= p->window_ms)
        broken("fewer than %zu messages in the first %" PRIu64 " ms", p->least, p->window_ms);
    if (at_ms[p->mails - 1] - at_ms[0] < p->least_ms)
        broken("all messages within %" PRIu64 " ms", at_ms[p->mails - 1] - at_ms[0]);
}

void paces_run(struct world *w)
{
    plan(w);
    machines_start(w);
    const struct pace *p = w->plan.pace;
    uint64_t at_ms[MAILS_MAX] = {0};
    pass_ms(START_MS);
    if (p->override != NULL)
        (void)api_confirmed(w, "POST overrides",
                            format("{'action':'set','destination':'" DOMAIN "','limits':{'rate':'%s'},'for_s':%d}",
                                   p->override, OVERRIDE_MS / 1000));
    pass_ms(1000);
    const uint64_t deadline_us = w->us + p->most_ms * 1000;
    for (size_t i = 0; i < p->mails; i++) {
        w->plan.mails = p->pause_ms == 0 ? p->mails : i + 1;
        while (w->ledger->sinks[SINK_FAST].begun <= i)
            if (!world_step(w, deadline_us))
                broken("only %zu of %zu messages in %" PRIu64 " ms", i, p->mails, p->most_ms);
        at_ms[i] = w->us / 1000;
        pass_ms(p->pause_ms);
    }
    check_windows(p, at_ms);
}
