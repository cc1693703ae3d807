#include "stops.h"

#include "common/base/alloc.h"
#include "scheduler/shard/shard_internal.h"
#include "system.h"

enum {
    STOPS = 5,
    ARRIVES_S = 25, /* far below hold_time, and below the lease of a slot */
    LONE_MAILS = 5,
    LONE_WRITES = 12, /* of the log, for one message with its site and a job that comes back once */
};

static struct plan plan_of(struct world *w)
{
    return (struct plan){.nodes = w->seed % 4 == 0 ? 1 : 3,
                         .shards = (unsigned)between(w, 1, SHARDS_MAX),
                         .ingresses = 1,
                         .sites = true,
                         .domains = between(w, 1, 7),
                         .sinks = 1,
                         .crowd = true,
                         .fault_end_us = UINT64_MAX};
}

static void begin(struct world *w)
{
    ledger_init(w);
    configure_queue(w);
    machines_start(w);
    pass_ms(5000);
}

static void slow_down_volumes(struct world *w, uint64_t longest_ms)
{
    trace("a write takes up to %" PRIu64 " ms", longest_ms);
    for (unsigned n = 0; n < w->plan.nodes; n++)
        w->procs[PROC_NODE + n].slow_disk_us = longest_ms * 1000;
}

/* --- orderly stops --- */

static bool check_lease(void *node_id, const struct pr_qread_lease *l)
{
    if (pr_slice_eq_str(l->node_id, node_id))
        broken("message %" PRIx64 " waits for %s, which has stopped", l->msg_id, (const char *)node_id);
    return true;
}

static void check_leases(struct world *w, char *node_id)
{
    for (uint32_t shard = 0; shard < shards_end(w); shard++) {
        while (shard_leader(w, shard) == NODES_MAX || !shard_is_idle(node_shard(w, shard_leader(w, shard), shard)))
            pass_ms(1);
        const unsigned node = shard_leader(w, shard);
        struct proc *before = enter(&w->procs[PROC_NODE + node]);
        struct qread_lease_cursor cursor = {0};
        for (bool more = true; more;)
            if (pr_qread_leases(node_shard(w, node, shard)->stage, &cursor, 1000, check_lease, node_id, &more) != 0)
                broken("leases cannot be read");
        leave(before);
    }
}

static void start_again(struct world *w, void *proc, uint64_t value) { proc_start(w, proc); }

static void kill_node(struct world *w, void *proc, uint64_t value)
{
    proc_kill(w, proc);
    after(w, NULL, between(w, 500, 3000) * 1000, start_again, proc, 0);
}

static void restart_node(struct world *w, void *proc, uint64_t value) { proc_restart(proc); }

static void break_links(struct world *w, void *lane, uint64_t value) { bus_reset(w, lane, NULL); }

static void set_link(struct world *w, const struct proc *lane, unsigned node, bool is_cut)
{
    w->cut[lane->id][node] = w->cut[node][lane->id] = is_cut;
}

/* Something else happens shortly before the stop, or while it lasts. */
static void disturb(struct world *w, struct proc *lane)
{
    const unsigned leader = shard_leader(w, (uint32_t)pr_rng_below(&w->rng, w->plan.shards));
    struct proc *node = &w->procs[PROC_NODE + leader % w->plan.nodes];
    const uint64_t in_us = between(w, 0, 100000 + 2 * node->slow_disk_us), kind = pr_rng_below(&w->rng, 6);
    if (kind == 0) {
        after(w, NULL, in_us, kill_node, node, 0);
    } else if (kind == 1) {
        after(w, NULL, in_us, restart_node, node, 0);
    } else if (kind == 2) {
        after(w, NULL, in_us, break_links, lane, 0);
    } else if (kind == 3 && w->plan.nodes > 1) { /* the lane needs a detour, and may have it already */
        set_link(w, lane, node->id, true);
        pass_ms(between(w, 0, 10000));
    }
    pass_ms(between(w, 0, 50));
}

static void stop_for_good(struct world *w, unsigned index)
{
    struct proc *lane = &w->procs[PROC_LANE + index];
    char *node_id = pr_arena_cstr(&w->texts, pr_slice_str(lane_node_id(w, index)));
    disturb(w, lane);
    proc_stop(lane);
    while (lane->up)
        (void)world_step(w, NEVER);
    if (w->plan.nodes > 1 && chance(w, 300000)) { /* only what is in the log counts */
        pass_us(between(w, 0, 2000));
        const unsigned leader = shard_leader(w, 0);
        bool all_up = true;
        for (unsigned n = 0; n < w->plan.nodes; n++)
            all_up = all_up && w->procs[PROC_NODE + n].up;
        if (leader < NODES_MAX && all_up)
            kill_node(w, &w->procs[PROC_NODE + leader], 0);
    }
    check_leases(w, node_id);
    for (unsigned n = 0; n < w->plan.nodes; n++)
        set_link(w, lane, PROC_NODE + n, false);
}

static void check_arrivals(const struct world *w)
{
    for (size_t i = 0; i < w->ledger->n_mails; i++) {
        const struct mail *m = w->ledger->mails[i];
        if (m->fate == FATE_ACCEPTED && m->taken_us == 0 && w->us - m->given_us > ARRIVES_S * SECOND_US)
            broken("mail %" PRIu64 " has not arrived within %d s", m->id, ARRIVES_S);
    }
}

static void send_mail(struct world *w, void *ptr, uint64_t gap_ms)
{
    if (w->us >= w->plan.fault_end_us)
        return;
    struct mail *m = mail_new(w);
    m->given_us = w->us;
    ingress_send(w, 0, m);
    check_arrivals(w);
    after(w, NULL, between(w, 1, 2 * gap_ms) * 1000, send_mail, NULL, gap_ms);
}

void stops_run(struct world *w, const char *name)
{
    w->plan = plan_of(w);
    w->plan.lanes = 2;
    w->plan.few_connections = chance(w, 500000);
    begin(w);
    if (chance(w, 700000))
        slow_down_volumes(w, between(w, 20, 300));
    send_mail(w, NULL, between(w, 80, 300));
    for (unsigned i = 0; i < STOPS; i++) {
        pass_ms(between(w, 5000, 8000));
        stop_for_good(w, i % w->plan.lanes);
        machine_replace(w, &w->procs[PROC_LANE + i % w->plan.lanes], format("new-%u", i + 1));
    }
    w->plan.fault_end_us = w->us;
    for (; ingress_pending(w) + ledger_open(w) > 0; pass_ms(500))
        check_arrivals(w);
    settle(w, false);
    check_end(w);
    if (w->n.duplicates > 0)
        broken("%" PRIu64 " copies have arrived twice", w->n.duplicates);
}

/* --- slow volumes --- */

/* The pauses leave a connection open, or only credit, or nothing. */
void slow_volumes_run(struct world *w, const char *name)
{
    w->plan = plan_of(w);
    w->plan.lanes = (unsigned)between(w, 1, LANES_MAX);
    w->plan.few_connections = chance(w, 500000);
    w->plan.no_idling = chance(w, 300000);
    begin(w);
    pass_ms(20000); /* until the leaders are spread */
    /* In a cluster, a write must take less than an election. */
    const uint64_t write_ms = between(w, 200, w->plan.nodes == 1 ? 4000 : 700);
    slow_down_volumes(w, write_ms);
    for (unsigned i = 0; i < LONE_MAILS; i++) {
        struct mail *m = mail_new(w);
        const uint64_t limit_ms = 1000 + LONE_WRITES * write_ms, deadline_us = w->us + limit_ms * 1000;
        const uint64_t returned = w->n.returned;
        ingress_send(w, 0, m);
        while (m->taken_us == 0)
            if (!world_step(w, deadline_us))
                broken("a lone message has not arrived within %" PRIu64 " ms", limit_ms);
        /* Its job may be issued just as the connection of the last message closes. */
        if (w->n.returned - returned > (i > 0))
            broken("a lone message was given back %" PRIu64 " times", w->n.returned - returned);
        pass_ms(between(w, 0, 15000));
    }
    settle(w, false);
    check_end(w);
}
