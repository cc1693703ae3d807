#include "overload.h"

#include "operator.h"

#include "scheduler/shard/shard_internal.h"
#include "scheduler/storage/queue/rows.h"

enum {
    MAILING = 300,
    OTHERS = 5,
    SINK_MAILING = 0,
    SINK_OTHERS = 1,
    STALL_MS = 1500,
    AWAKE_MS = 100,
    LIMIT_MS = 300000
};

static const struct stop {
    const char *request, *body;
    bool by_ids;
} stops[] = {
    {"POST suspensions", "'action':'suspend','campaign':'spring'", false},
    {"POST suspensions", "'action':'suspend','tenant':'shop'", false},
    {"POST suspensions", "'action':'suspend','destination':'d0.fast.test'", false},
    {"POST actions", "'action':'hold'", true},
    {"POST actions", "'action':'delete'", true},
    {"POST actions", "'action':'hold','filter':{'campaign':'spring'}", false},
    {"POST actions", "'action':'delete','filter':{'campaign':'spring'}", false},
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
                            .sinks = 2,
                            .crowd = true,
                            .fault_end_us = UINT64_MAX,
                            .mail_gap_us = 1000000};
    ledger_init(w);
    configure_queue(w);
}

static void stall(struct world *w, void *ptr, uint64_t lane)
{
    pause_proc(w, &w->procs[PROC_LANE + lane], STALL_MS * 1000ULL);
    after(w, NULL, (STALL_MS + AWAKE_MS) * 1000ULL, stall, ptr, lane);
}

static void await_begun(struct world *w, unsigned sink, uint64_t n)
{
    for (uint64_t until_us = w->us + LIMIT_MS * 1000ULL; w->ledger->sinks[sink].begun < n;)
        if (!world_step(w, until_us))
            broken("sink %u gets fewer than %" PRIu64 " messages", sink, n);
}

static void submit(struct world *w, const char *tenant, const char *campaign, unsigned sink, unsigned n)
{
    for (unsigned i = 0; i < n; i++) {
        struct mail *m = mail_new(w);
        m->groups[0].rcpts[0].sink = sink;
        m->tenant = tenant;
        m->pool = "default";
        m->campaign = campaign;
        m->class_ = MAIL_CLASS_BULK;
        ingress_send(w, 0, m);
        pass_ms(1);
    }
}

static void stop_means_stop(struct world *w, const struct stop *stop)
{
    const struct sink *sink = &w->ledger->sinks[SINK_MAILING];
    const char *ids = "";
    for (uint64_t id = 1; stop->by_ids && id <= MAILING; id++)
        ids = format("%s%s'%s'%s", ids, id == 1 ? ",'ids':[" : ",", mail_of(w, id)->queue_id, id == MAILING ? "]" : "");
    const uint64_t busy =
        (uint64_t)pr_tree_number(api_confirmed(w, stop->request, format("{%s%s}", stop->body, ids)), "busy");
    const uint64_t begun = sink->begun;
    if (begun > MAILING / 2)
        broken("the deliverers are not too slow");
    submit(w, "bank", "", SINK_OTHERS, OTHERS);
    pass_ms(20000);
    if (sink->begun > begun + busy)
        broken("%" PRIu64 " messages were begun after the stop had returned", sink->begun - begun);
    await_begun(w, SINK_OTHERS, OTHERS);
    check_rows(w);
}

/* Each shard has its own turns, and the lanes hold some jobs of the mailing already. */
static void campaigns_take_turns(struct world *w)
{
    submit(w, "shop", "summer", SINK_MAILING, OTHERS);
    await_begun(w, SINK_MAILING, MAILING * 2 / 3);
    for (uint32_t shard = 0; shard < w->plan.shards; shard++) {
        const struct shard *s = node_shard(w, shard_leader(w, shard), shard);
        size_t it = 0;
        for (const struct pr_fsm_flow *f; (f = pr_fsm_flow_next(s->fsm, &it)) != NULL;)
            if (pr_slice_eq_str(pr_mail_campaign_of(f->tenant), "summer") &&
                sched_flow_waiting(s->sched, f->flow_id) > 0)
                broken("a small campaign waits for the end of a large one");
    }
}

void overload_run(struct world *w)
{
    plan(w);
    machines_start(w);
    pass_ms(5000);
    submit(w, "shop", "spring", SINK_MAILING, MAILING);
    await_begun(w, SINK_MAILING, 20);
    for (unsigned lane = 0; lane < w->plan.lanes; lane++)
        after(w, NULL, between(w, 0, AWAKE_MS) * 1000, stall, NULL, lane);
    pass_ms(between(w, 2000, 4000));
    size_t story = w->seed % (PR_ARRAY_LEN(stops) + 2); /* odd, so that each comes with one machine and with three */
    if (story < PR_ARRAY_LEN(stops))
        stop_means_stop(w, &stops[story]);
    else
        campaigns_take_turns(w);
}
