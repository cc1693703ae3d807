#include "overload.h"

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
    const char *name; /* of the suspension */
    enum admin_action action;
    enum suspension_scope scope;
    bool by_filter;
} stops[] = {
    {.action = ADMIN_SUSPEND, .scope = SUSPENSION_CAMPAIGN, .name = "spring"},
    {.action = ADMIN_SUSPEND, .scope = SUSPENSION_TENANT, .name = "shop"},
    {.action = ADMIN_SUSPEND, .scope = SUSPENSION_DESTINATION, .name = "d0.fast.test"},
    {.action = ADMIN_HOLD},
    {.action = ADMIN_DELETE},
    {.action = ADMIN_HOLD, .by_filter = true},
    {.action = ADMIN_DELETE, .by_filter = true},
};

void overload_plan(struct world *w)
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
    w->faults = false;
}

static void stall(struct world *w, void *ptr, uint64_t lane)
{
    pause_proc(w, &w->procs[PROC_LANE + lane], STALL_MS * 1000ULL);
    after(w, NULL, (STALL_MS + AWAKE_MS) * 1000ULL, stall, ptr, lane);
}

static void pass(struct world *w, uint64_t ms)
{
    for (uint64_t until_us = w->us + ms * 1000; world_step(w, until_us);)
        continue;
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
        pass(w, 1);
    }
}

/* ---- what the admin API does ---- */

static unsigned leader_of(struct world *w, uint32_t shard)
{
    for (unsigned node = 0; node < w->plan.nodes; node++)
        if (node_shard(w, node, shard)->leading)
            return node;
    broken("shard %u has no leader", shard);
}

static void ask(struct world *w, uint32_t shard, struct admin_request *r)
{
    struct proc *before = dlv_client_enter(&w->procs[PROC_NODE + leader_of(w, shard)]);
    int rc = sched_admin_request_start(node_shard(w, leader_of(w, shard), shard), r);
    leave(before);
    for (uint64_t until_us = w->us + LIMIT_MS * 1000ULL; rc == 0 && !r->done && world_step(w, until_us);)
        continue;
    if (!r->done || r->status != 0)
        broken("shard %u does not carry out request %d: %s", shard, (int)r->action, pr_strerror(r->status));
    sched_admin_request_unref(r);
}

static bool on_message(void *data, const struct qread_msg *m)
{
    struct admin_request *r = data;
    r->ids[r->n_ids++] = m->msg_id;
    return true;
}

static bool selects_all(struct shard *s, const void *filter, uint64_t msg_id)
{
    (void)s, (void)filter, (void)msg_id;
    return true;
}

/* Of an action by filter only the first request is made, as if the search took long to reach these messages. */
static void begin_stop(struct world *w, uint32_t shard, const struct stop *stop)
{
    struct admin_request *r = sched_admin_request_new(stop->action);
    struct stage *stage = node_shard(w, leader_of(w, shard), shard)->stage;
    struct pr_buf name = {0};
    if (stop->scope == SUSPENSION_CAMPAIGN)
        pr_mail_flow_campaign(PR_SLICE_LIT(""), pr_slice_str(stop->name), &name);
    else if (stop->name != NULL)
        pr_buf_str(&name, stop->name);
    r->by = pr_strdup("operator");
    r->destination = pr_strdup(pr_buf_cstr(&name));
    r->suspension = (struct admin_suspension){.scope = stop->scope, .for_ms = UINT64_MAX};
    r->ids = pr_calloc(MAILING, sizeof *r->ids);
    if (stop->by_filter)
        r->selection.selects = selects_all;
    else if (pr_qread_messages(stage, &(uint64_t){0}, MAILING, on_message, r, &(bool){false}) != 0)
        broken("the queue cannot be read");
    pr_buf_fini(&name);
    ask(w, shard, r);
}

static void await_in_force(struct world *w, uint32_t shard)
{
    struct admin_request *r = sched_admin_request_new(ADMIN_WRITE);
    struct cmd *c = pr_arena_alloc(&r->edit_arena, sizeof *c);
    *c = pr_row_command(&(struct pr_row){ROW_IN_FORCE, .in_force = {.home_index = 1}}, &r->edit_arena);
    r->command = c;
    ask(w, shard, r);
}

/* ---- the story ---- */

static void stop_means_stop(struct world *w, const struct stop *stop)
{
    const struct sink *sink = &w->ledger->sinks[SINK_MAILING];
    for (uint32_t shard = 0; shard < w->plan.shards; shard++)
        begin_stop(w, shard, stop);
    for (uint32_t shard = 0; (stop->name != NULL || stop->by_filter) && shard < w->plan.shards; shard++)
        await_in_force(w, shard);
    const uint64_t begun = sink->begun;
    if (begun > MAILING / 2)
        broken("the deliverers are not too slow");
    submit(w, "bank", "", SINK_OTHERS, OTHERS);
    pass(w, stop->by_filter ? 6000 : 20000); /* without further requests a filter ends */
    if (sink->begun > begun)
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
        const struct shard *s = node_shard(w, leader_of(w, shard), shard);
        size_t it = 0;
        for (const struct pr_fsm_flow *f; (f = pr_fsm_flow_next(s->fsm, &it)) != NULL;)
            if (pr_slice_eq_str(pr_mail_campaign_of(f->tenant), "summer") &&
                sched_flow_waiting(s->sched, f->flow_id) > 0)
                broken("a small campaign waits for the end of a large one");
    }
}

void overload_run(struct world *w)
{
    pass(w, 5000);
    submit(w, "shop", "spring", SINK_MAILING, MAILING);
    await_begun(w, SINK_MAILING, 20);
    for (unsigned lane = 0; lane < w->plan.lanes; lane++)
        after(w, NULL, between(w, 0, AWAKE_MS) * 1000, stall, NULL, lane);
    pass(w, between(w, 2000, 4000));
    size_t story = w->seed % (PR_ARRAY_LEN(stops) + 2); /* odd, so that each comes with one machine and with three */
    if (story < PR_ARRAY_LEN(stops))
        stop_means_stop(w, &stops[story]);
    else
        campaigns_take_turns(w);
}
