/* What operators do to a cluster with the command, while mail flows. The seed gives the timing. */
#include "common/sys/file.h"
#include "operator.h"
#include "scheduler/api/context.h"
#include "scheduler/shard/mail/shard_results.h"
#include "scheduler/shard/shard_internal.h"
#include "scheduler/storage/raft/raft_internal.h"
#include "system.h"

enum { REPLACE_AFTER_MS = 10000 };

static void send_for(struct world *w, uint64_t ms)
{
    for (uint64_t end_us = w->us + ms * 1000; w->us < end_us; pass_ms(between(w, 20, 200)))
        ingress_send(w, 0, mail_new(w));
}

static struct proc *some_node(struct world *w) { return &w->procs[between(w, 0, w->plan.nodes - 1)]; }

static uint64_t member_id(const struct proc *p) { return ((const struct node *)p->daemon)->identity.id; }

static void destroy(struct world *w, struct proc *p)
{
    proc_kill(w, p);
    (void)pr_file_remove_tree(p->dir);
}

static void expect_leaders(struct world *w, const struct proc *p, unsigned wanted, const char *after_what)
{
    unsigned n = 0;
    for (uint32_t s = 0; s < shards_end(w); s++) {
        uint64_t newest = 0, leader = 0, term;
        for (unsigned i = 0; i < w->plan.nodes; i++) {
            uint64_t id = pr_raft_host_leader(node_shard(w, i, s)->raft, &term);
            leader = id != 0 && term > newest ? id : leader;
            newest = id != 0 && term > newest ? term : newest;
        }
        n += pr_wire_member_of(leader) == member_id(p);
    }
    if (n != wanted)
        broken("%s leads %u shards when %s has returned", p->name, n, after_what);
}

/* With a short timeout the command waits by itself; otherwise the API does. */
static void drain(struct world *w)
{
    for (unsigned i = 0; i < 4; i++) {
        const struct proc *p = some_node(w);
        command(w, some_node(w)->id, format("drain %s", p->name));
        expect_leaders(w, p, 0, "drain");
        send_for(w, between(w, 100, 1500));
        if (i % 2 == 0)
            command(w, some_node(w)->id, format("undrain %s --timeout 9s", p->name));
        else
            (void)api_insist(w, "POST cluster", format("{'op':'undrain','name':'%s'}", p->name));
        expect_leaders(w, p, 1, "undrain");
    }
}

/* The running deliverer and ingress move from the local socket to the network. */
static void first_join_token(struct world *w)
{
    command(w, 0, "join-token create --address 192.0.2.1");
    send_for(w, 10000);
    pass_ms(5000);
    if (ledger_open(w) > 0)
        broken("%zu mails stand still after the first join token", ledger_open(w));
    proc_restart(&w->procs[PROC_NODE]);
}

/* A node that finds its disk again just in time stays a member. One that does not is replaced. */
static void replace_after(struct world *w)
{
    struct proc *p = &w->procs[(shard_leader(w, 0) + 1) % w->plan.nodes];
    const uint64_t id = member_id(p);
    proc_kill(w, p);
    (void)rename(p->dir, "unmounted");
    proc_start(w, p);
    send_for(w, REPLACE_AFTER_MS - 500);
    destroy(w, p);
    send_for(w, 4000);
    if (sched_cluster_by_name(&node_shard(w, shard_leader(w, 0), 0)->map->c, pr_slice_str(p->name))->id != id)
        broken("%s is replaced, though it has not asked for all of replace_after", p->name);
    (void)rename("unmounted", p->dir);
    proc_start(w, p);
    command(w, 0, "wait quorum-plus-one");
    destroy(w, p);
    proc_start(w, p);
    send_for(w, REPLACE_AFTER_MS + 6000); /* the leader looks once a second, and then hears the members for 3 s */
    if (member_id(p) == 0)
        broken("%s is not replaced", p->name);
}

static void grow_and_shrink(struct world *w)
{
    struct proc *p = &w->procs[w->plan.nodes++];
    machines_start(w);
    send_for(w, 2000);
    command(w, 0, format("member add %s", p->name));
    send_for(w, 10000);
    p->may_fail = true;
    command(w, 0, format("member remove %s", p->name));
    destroy(w, p);
    w->plan.nodes--;
}

static void queue_some_mail(struct world *w)
{
    command(w, 0, "dest suspend fast.test");
    send_for(w, 3000);
    pass_ms(3000);
}

/* The survivor has all that was committed, so nothing may be lost. */
static void lost_majority(struct world *w)
{
    queue_some_mail(w);
    destroy(w, &w->procs[1]);
    destroy(w, &w->procs[2]);
    w->plan.nodes = 1;
    pass_ms(15000);
    logs_forget();
    command(w, 0, "shard recover all --yes");
    command(w, 0, "dest resume fast.test");
}

/* The recovered shards start together, and the first leads long before the last is open. */
static void uneven_recovery(struct world *w)
{
    w->procs[0].disk_stutters = true;
    lost_majority(w);
    w->procs[0].disk_stutters = false;
}

/* The backup has mail that the journal knows to be delivered, and mail that is still to be sent. */
static void restore(struct world *w)
{
    command(w, 0, "dest suspend slow.test");
    queue_some_mail(w);
    command(w, 0, "backup now");
    command(w, 0, "dest resume fast.test");
    (void)facts_change(w, "replaceTenant");
    (void)facts_change(w, "changeSuppressions");
    w->plan.sinks = 1;
    send_for(w, 2000);
    pass_ms(20000);
    for (unsigned p = 0; p < PROC_OPERATOR; p++)
        if (w->procs[p].up)
            destroy(w, &w->procs[p]);
    logs_forget();
    command(w, 0, "restore --new-cluster");
    heal(w);
    command(w, 0, "wait ready");
    facts_check_all(w);
    command(w, 0, "dest resume *");
    command(w, 0, "dest resume slow.test");
}

static void cloned_deliverer(struct world *w)
{
    struct proc *original = &w->procs[PROC_LANE], *clone = &w->procs[PROC_LANE + w->plan.lanes];
    files_copy(original->dir, "clone");
    machine_clone(w, clone, original, ROOT "/clone");
    for (unsigned n = 0; n < w->plan.nodes; n++) {
        send_for(w, 6000);
        proc_kill(w, &w->procs[n]);
        pause_proc(w, original, 800000); /* the clone is the first to reach it again */
        proc_start(w, &w->procs[n]);
    }
    send_for(w, 6000);
    settle(w, false);
    if (clone->begun > 0 || (w->named & NAMED(PR_PROBLEM_IDENTITY_CONFLICT)) == 0)
        broken("a cloned deliverer has got mail, or nobody was told of it");
}

static void rolling_restart(struct world *w)
{
    for (struct proc *p = w->procs; p < w->procs + PROC_INGRESS; p++) {
        for (proc_restart(p); p->stopping;)
            send_for(w, 500);
        command(w, 0, "wait quorum-plus-one");
    }
    settle(w, false);
    if (w->n.accepted < w->ledger->n_mails || w->n.duplicates > 0 ||
        (w->named & NAMED(PR_PROBLEM_IDENTITY_CONFLICT)) != 0)
        broken("a rolling restart was noticed");
}

/* The leader dies between a host's refusal and the report of it. Other deliverers go on until its successor knows. */
static void back_off(struct world *w)
{
    const uint32_t gate = pr_wire_gate_shard(PR_SLICE_LIT("fast.test"), w->plan.shards);
    for (uint64_t i = 0; strict_counts(w)->refusals == 0; i++, pass_us(100))
        if (i % 500 == 0)
            ingress_send(w, 0, mail_new(w));
    proc_kill(w, &w->procs[shard_leader(w, gate)]);
    while (shard_leader(w, gate) == NODES_MAX)
        pass_ms(10);
    pass_ms(200);
    struct answer a = api_ask(w, shard_leader(w, gate), "GET silences", NULL);
    if (!answer_has(&a, "'fast.test'"))
        broken("the new leader has not heard of the back-off: %s", a.body);
    heal(w);
}

/* It learns in one turn of its loop that its last entries are committed, and that it has a successor. */
static void stalled_leader(struct world *w)
{
    for (uint32_t i = 0; i < 6; i++) {
        command(w, 0, "wait quorum-plus-one");
        const unsigned leader = shard_leader(w, i % w->plan.shards) % NODES_MAX;
        for (uint64_t n = between(w, 3, 10); n > 0; n--, pass_us(between(w, 0, 1000)))
            ingress_send(w, 0, mail_new(w));
        w->procs[leader].paused_us = w->us + between(w, 2000, 3000) * 1000;
        send_for(w, 3500);
    }
}

static unsigned await_leader(struct world *w)
{
    for (unsigned ms = 0; shard_leader(w, 0) == NODES_MAX; ms++, pass_ms(1))
        if (ms == 10000)
            broken("no leader is elected");
    return shard_leader(w, 0);
}

static void await_leases(struct world *w, uint64_t n)
{
    for (unsigned ms = 0; pr_fsm_counters(node_shard(w, await_leader(w), 0)->fsm)->leases < n; ms++, pass_ms(1))
        if (ms == 10000)
            broken("no jobs are issued");
}

static void send_burst(struct world *w, unsigned n)
{
    while (n-- > 0)
        ingress_send(w, 0, mail_new(w));
    await_leases(w, 5);
}

/* A new leader has no inventory from a deliverer that is stalled, but still connected. */
static void stalled_deliverer(struct world *w)
{
    send_burst(w, 20);
    pause_proc(w, &w->procs[PROC_LANE], 12ULL * SECOND_US);
    const uint64_t connected_until_us = w->us + 4ULL * SECOND_US; /* right after an election, a drain takes longer */
    (void)api_confirmed(w, "POST cluster", format("{'op':'drain','name':'%s'}", w->procs[await_leader(w)].name));
    const bool connected = w->us < connected_until_us;
    if (api_ask_any(w, "POST suspensions", "{'action':'suspend','destination':'*'}").confirmed && connected)
        broken("a suspension is confirmed, though a connected deliverer has not heard of it");
    if (api_ask_any(w, "POST actions", "{'action':'hold','all':true}").confirmed)
        broken("a hold is confirmed, though a deliverer has kept its jobs");
    operator_flush(w);
    (void)api_insist(w, "POST suspensions", "{'action':'resume','destination':'*'}");
}

/* A shorter stall ends within the time that a hold waits. */
static void late_deliverer(struct world *w)
{
    send_burst(w, 20);
    pause_proc(w, &w->procs[PROC_LANE], 3ULL * SECOND_US);
    (void)api_confirmed(w, "POST cluster", format("{'op':'drain','name':'%s'}", w->procs[await_leader(w)].name));
    (void)api_confirmed(w, "POST actions", "{'action':'hold','all':true}");
    (void)api_insist(w, "POST actions", "{'action':'release','all':true}");
}

static bool inventory_is_late;

WRAP(void, sched_shard_on_inventory, struct shard *s, const struct peer *from, const struct wire_inventory *m)
{
    if (!inventory_is_late)
        REAL(sched_shard_on_inventory)(s, from, m);
}

static void stall_again(struct world *w, void *ptr, uint64_t lane)
{
    pause_proc(w, &w->procs[PROC_LANE + lane], SECOND_US);
}

/* The deliverer answers that it has begun a job before the new leader has its inventory. */
static void late_inventory(struct world *w)
{
    pass_ms(5000);
    w->plan.sinks = 1;
    const uint64_t begun = w->ledger->sinks[0].begun;
    ingress_send(w, 0, mail_new(w));
    for (unsigned ms = 0; w->ledger->sinks[0].begun == begun; ms++, pass_ms(1))
        if (ms == 10000)
            broken("the message is not begun");
    pause_proc(w, &w->procs[PROC_LANE], 2ULL * SECOND_US);
    after(w, NULL, 2ULL * SECOND_US + 1000, stall_again, NULL, 0);
    inventory_is_late = true;
    (void)api_confirmed(w, "POST cluster", format("{'op':'drain','name':'%s'}", w->procs[await_leader(w)].name));
    (void)api_confirmed(w, "POST actions", "{'action':'hold','all':true}");
    inventory_is_late = false;
    proc_restart(&w->procs[PROC_LANE]);
    (void)api_insist(w, "POST actions", "{'action':'release','all':true}");
}

/* The new leader must leave room for the connections of a deliverer that it has never heard. */
static void silent_deliverer(struct world *w)
{
    w->plan.sinks = 1;
    w->plan.lanes = 2;
    machines_start(w);
    pass_ms(10000);
    lane_crash(w, 0, false); /* so that the second one gets the connections */
    pass_ms(6000);
    send_burst(w, 150);
    pass_ms(1500);
    pause_proc(w, &w->procs[PROC_LANE + 1], 10ULL * SECOND_US);
    proc_kill(w, &w->procs[await_leader(w)]);
    proc_start(w, &w->procs[PROC_LANE]);
    pass_ms(10000);
    heal(w);
}

/* Only its journal knows that some recipients of each message have their copy, while the others were deferred. */
static void killed_deliverer(struct world *w)
{
    w->plan.sinks = 1;
    w->ledger->sinks[0].kind = SINK_GREY;
    for (unsigned i = 0; i < 10; i++) {
        struct mail *m = mail_new(w);
        m->groups[0].n = MAIL_RCPTS_MAX;
        ingress_send(w, 0, m);
    }
    await_leases(w, 5);
    pass_ms(20);
    for (unsigned n = 0; n < w->plan.nodes; n++)
        w->cut[PROC_LANE][n] = true;
    pass_ms(2000);
    lane_crash(w, 0, false);
    heal(w);
}

static bool log_is_full;

WRAP(int, pr_raft_host_propose, struct raft_host *h, struct pr_buf *entry, raft_host_done_fn on_done, void *data)
{
    if (!log_is_full)
        return REAL(pr_raft_host_propose)(h, entry, on_done, data);
    pr_buf_fini(entry);
    return PR_ENOSPC;
}

/* A deliverer returns its jobs while the leader can commit nothing. */
static void full_log(struct world *w)
{
    send_burst(w, 100);
    pass_ms(500);
    log_is_full = true;
    proc_restart(&w->procs[PROC_LANE]);
    pass_ms(3000);
    log_is_full = false;
    pass_ms(3000);
    check_rows(w);
}

/* A single node holds the mail that it cannot read, and sends it once its store is sound again. */
static void damaged_bodies(struct world *w)
{
    queue_some_mail(w);
    store_damage(node_shard(w, 0, 0));
    command(w, 0, "dest resume fast.test");
    pass_ms(5000);
    const struct pr_fsm_counters *n = pr_fsm_counters(node_shard(w, 0, 0)->fsm);
    if (n->held < n->messages || (w->named & NAMED(PR_PROBLEM_MESSAGE_DAMAGED)) == 0)
        broken("unreadable mail is not held, or the operator is not told");
    proc_restart(&w->procs[PROC_NODE]);
}

/* A node that hears no leader may lack changes, and must say so. */
static void isolated_node(struct world *w)
{
    static const char *const reads[] = {"GET tenants",     "GET tenants/blog", "GET tenants/wiki", "GET domains",
                                        "GET suspensions", "GET overrides",    "GET suppressions"};
    (void)api_insist(w, "PUT tenants/blog", "{}");
    for (unsigned n = 1; n < w->plan.nodes; n++)
        w->cut[0][n] = w->cut[n][0] = true;
    pass_ms(10000);
    for (size_t i = 0; i < PR_ARRAY_LEN(reads); i++) {
        struct answer a = api_ask(w, 0, reads[i], NULL);
        if (a.confirmed || a.status == 404)
            broken("%s does not say that the node may be behind: %s", reads[i], a.body);
    }
    heal(w);
}

static void stall_thread(void *data) { pass_ms(3000); }

/* It confirms changes by its replica of shard 0, while its other replicas still have what was ended. */
static void slow_follower(struct world *w)
{
    enum { NAMES = 6 };
    command(w, 0, "drain queue-3");
    for (unsigned i = 0; i < NAMES; i++)
        command(w, 0, format("dest suspend n%u.example", i));
    pass_ms(1000);
    for (uint32_t s = 1; s < w->plan.shards; s++)
        loop_post(loop_of(node_shard(w, 2, s)->raft->loop), stall_thread, NULL);
    for (unsigned i = 0; i < NAMES; i++)
        command(w, 0, format("dest resume n%u.example", i));
    struct answer a = api_insist(w, "GET suspensions", NULL);
    if (answer_has(&a, ".example"))
        broken("a suspension is listed after its end: %s", a.body);
}

static void await_end(struct world *w, const char *request, const char *unfinished)
{
    for (unsigned s = 0;; s++, pass_ms(1000)) {
        struct answer a = api_insist(w, request, NULL);
        if (!answer_has(&a, unfinished))
            return;
        if (s == 90)
            broken("background work does not end: %s", a.body);
    }
}

/* Tenants are deleted and people are erased on nodes whose clocks are a day wrong. */
static void wrong_clock(struct world *w)
{
    enum { AHEAD, BEHIND, DAY_MS = 86400000 };
    (void)api_insist(w, "PUT tenants/shop0", "{}");
    (void)api_insist(w, "PUT tenants/shop1", "{}");
    command(w, 0, "dest suspend *");
    const uint64_t first = w->ledger->n_mails + 1;
    send_for(w, 3000);
    w->procs[AHEAD].clock.wall_ms = DAY_MS;
    w->procs[BEHIND].clock.wall_ms = -DAY_MS;
    pass_ms(2000);
    (void)api_ask(w, AHEAD, "DELETE tenants/shop0?mail=delete", NULL);
    (void)api_ask(w, BEHIND, "DELETE tenants/shop1?mail=delete", NULL);
    for (struct mail *m = mail_of(w, 1); m != NULL; m = mail_of(w, m->id + 1)) {
        const bool erased = m->id >= first && m->id % 4 == 2;
        if (erased)
            (void)api_ask(w, BEHIND, "POST erasures",
                          format("{'address':'r0.g0.m%" PRIu64 "@%s'}", m->id, mail_domain(w, m, 0)));
        if (erased || strcmp(mail_tenant(w, m), "default") != 0)
            m->stopped_by = erased ? "erase" : "tenant delete";
        m->groups[0].rcpts[0].withdrawn = m->stopped_by != NULL;
    }
    await_end(w, "GET tenants?state=deleted", "'removal'");
    await_end(w, "GET erasures", "'erasing'");
    heal(w);
    command(w, 0, "dest resume *");
}

static const struct story {
    const char *name;
    void (*run)(struct world *w);
    unsigned nodes, shards;
    const char *cluster;
} stories[] = {
    {"drain", drain, 3, 3, NULL},
    {"first-join-token", first_join_token, 1, 3, NULL},
    {"replace-after", replace_after, 3, 3, "replace_after: 10s"},
    {"grow-and-shrink", grow_and_shrink, 3, 3, NULL},
    {"lost-majority", lost_majority, 3, 3, NULL},
    {"restore", restore, 1, 3, NULL},
    {"cloned-deliverer", cloned_deliverer, 3, 3, NULL},
    {"rolling-restart", rolling_restart, 3, 3, NULL},
    {"back-off", back_off, 3, 3, NULL},
    {"stalled-leader", stalled_leader, 3, 3, NULL},
    {"stalled-deliverer", stalled_deliverer, 3, 1, NULL},
    {"wrong-clock", wrong_clock, 3, 3, NULL},
    {"silent-deliverer", silent_deliverer, 3, 1, NULL},
    {"killed-deliverer", killed_deliverer, 3, 1, NULL},
    {"full-log", full_log, 3, 1, NULL},
    {"damaged-bodies", damaged_bodies, 1, 1, NULL},
    {"isolated-node", isolated_node, 3, 1, NULL},
    {"slow-follower", slow_follower, 3, 3, NULL},
    {"late-deliverer", late_deliverer, 3, 1, NULL},
    {"late-inventory", late_inventory, 3, 1, NULL},
    {"uneven-recovery", uneven_recovery, 3, 3, NULL},
};
const size_t n_stories = PR_ARRAY_LEN(stories);

void story_run(struct world *w, const char *name)
{
    const struct story *s = name == NULL ? &stories[(w->seed - 1) % n_stories] : stories;
    while (name != NULL && strcmp(s->name, name) != 0)
        if (++s == stories + n_stories)
            broken("no such story");
    const bool strict = s->run == back_off;
    w->plan = (struct plan){.nodes = s->nodes,
                            .shards = s->shards,
                            .lanes = 1,
                            .ingresses = 1,
                            .sinks = strict ? 1 : 2,
                            .strict = strict,
                            .crowd = true,
                            .mailings = !strict,
                            .features = !strict,
                            .one_directory = s->nodes == 1,
                            .cluster = s->cluster};
    ledger_init(w);
    configure_queue(w);
    if (strict)
        strict_new(w);
    machines_start(w);
    command(w, 0, "wait ready");
    send_for(w, between(w, 4000, 5000));
    s->run(w);
    send_for(w, 2000);
    settle(w, false);
    check_end(w);
    if (w->plan.mailings && w->n.unpacked == 0)
        broken("no mail was packed");
}
