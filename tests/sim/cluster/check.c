/* check.c - checks of the nodes, at any time and at the end. (sink.c checks each delivered copy, node.c each log entry.) */
#include "scheduler/storage/queue/event_read.h"
#include "scheduler/shard/shard_batch.h"
#include "scheduler/shard/mail/shard_repeat.h"
#include "tests/support/support.h"
#include "counts.h"
#include "operator.h"

struct tally {
    struct stage *stage;
    uint64_t messages, bytes, groups, leases, pending;
    const struct shard *leader; /* whose core must know each lease */
};

static bool on_group(void *data, const struct pr_qread_group *g)
{
    struct tally *t = data;
    t->groups += g->n_pending > 0;
    t->pending += g->n_pending;
    return true;
}

static bool on_msg(void *data, const struct qread_msg *m)
{
    struct tally *t = data;
    t->messages++;
    t->bytes += m->size_bytes;
    if (pr_qread_groups(t->stage, m->msg_id, on_group, t) != 0)
        broken("groups of %" PRIx64 " cannot be read", m->msg_id);
    return true;
}

static bool on_lease(void *data, const struct pr_qread_lease *l)
{
    struct tally *t = data;
    t->leases++;
    if (t->leader == NULL)
        return true;
    enum sched_where where = sched_where(t->leader->sched, l->msg_id, l->group);
    if (where != SCHED_INFLIGHT && where != SCHED_HELD && where != SCHED_COMMITTING)
        broken("shard %u: message %" PRIx64 ".%u is leased, and its leader says %s", t->leader->o.id, l->msg_id, l->group,
               sched_where_names[where]);
    return true;
}

static void tally(struct shard *s, struct tally *t)
{
    uint64_t cursor = 0;
    struct qread_lease_cursor leases = {0};
    for (bool more = true; more;)
        if (pr_qread_messages(s->stage, &cursor, 1000, on_msg, t, &more) != 0)
            broken("messages cannot be read");
    for (bool more = true; more;)
        if (pr_qread_leases(s->stage, &leases, 1000, on_lease, t, &more) != 0)
            broken("leases cannot be read");
}

static void on_balance(void *data, struct pr_slice tenant, const struct event_balance *b)
{
    if (pr_event_difference(b) != 0)
        broken("the balance of %.*s is wrong by %" PRId64, PR_SLICE_ARG(tenant), pr_event_difference(b));
    *(uint64_t *)data += b->waiting;
}

/* Where the log is on, it is so from the first message. */
static void check_balance(const struct shard *s, const struct tally *t)
{
    struct event_head head;
    uint64_t waiting = 0;
    if (pr_events_balances(s->stage, &head, on_balance, &waiting) != 0)
        broken("balances cannot be read");
    if (pr_config_events_on(s->config) && waiting != t->pending)
        broken("shard %u: %" PRIu64 " recipients are pending, the balances say %" PRIu64, s->o.id, t->pending, waiting);
}

static bool quiet(const struct shard *s)
{
    return pr_raft_host_inflight(s->raft) == 0 && sched_shard_batch_bytes(s) == 0 && sched_shard_again_count(s) == 0;
}

static void check_shard(struct world *w, unsigned node, struct shard *s)
{
    const struct pr_fsm_counters *c = pr_fsm_counters(s->fsm);
    /* A paused leader may have been replaced without knowing it yet. */
    bool leads = s->leading && w->procs[PROC_NODE + node].paused_us <= w->us;
    struct tally t = {.stage = s->stage, .leader = leads && quiet(s) ? s : NULL};
    tally(s, &t);
    if (t.messages != c->messages || t.bytes != c->bytes || t.groups != c->groups_waiting || t.leases != c->leases)
        broken("node %u, shard %u: %" PRIu64 " messages (%" PRIu64 " bytes), %" PRIu64 " groups, %" PRIu64
               " leases; its counters say %" PRIu64 " (%" PRIu64 "), %" PRIu64 ", %" PRIu64,
               node, s->o.id, t.messages, t.bytes, t.groups, t.leases, c->messages, c->bytes, c->groups_waiting, c->leases);
    check_balance(s, &t);
    if (w->plan.mailings)
        (void)dictionaries_check(s);
    if (!leads)
        return;
    sched_check_invariants(s->sched);
    struct sched_stats st;
    sched_stats(s->sched, &st);
    /* Some held jobs have no lease, because their ISSUE was refused. */
    uint64_t least = st.inflight + st.committing, most = least + st.held;
    if (t.leader != NULL && (t.leases < least || t.leases > most))
        broken("node %u, shard %u: %" PRIu64 " leases, the core knows of %zu in flight, %zu held, %zu committing", node,
               s->o.id, t.leases, st.inflight, st.held, st.committing);
}

void check_rows(struct world *w)
{
    for (unsigned n = 0; n < w->plan.nodes; n++)
        for (uint32_t s = 0; s < shards_end(w); s++) {
            struct shard *shard = node_shard(w, n, s);
            struct proc *before = enter(&w->procs[PROC_NODE + n]);
            if (shard != NULL && shard_is_idle(shard))
                check_shard(w, n, shard);
            leave(before);
        }
}

static size_t queue_left(struct world *w)
{
    size_t n = 0;
    for (unsigned i = 0; i < w->plan.nodes; i++)
        for (uint32_t s = 0; s < shards_end(w); s++) {
            struct shard *shard = node_shard(w, i, s);
            n += shard == NULL ? (size_t)(s == 0 || shard_leader(w, s) == NODES_MAX) : pr_fsm_counters(shard->fsm)->messages;
        }
    return n;
}

size_t dictionaries_unused(struct world *w)
{
    size_t n = 0;
    for (unsigned i = 0; i < w->plan.nodes; i++)
        for (uint32_t s = 0; s < shards_end(w); s++)
            n += node_shard(w, i, s) == NULL ? 0 : dictionaries_check(node_shard(w, i, s));
    return n;
}

/* --- what is left, for whoever looks at a failure --- */

static bool print_group(void *data, const struct pr_qread_group *g)
{
    const struct shard *s = data;
    trace("  left: %" PRIx64 ".%u to %.*s, %u pending, %u unreported, %s%s due in %" PRId64 " ms, attempt %u, %s", g->msg_id,
          g->group, PR_SLICE_ARG(g->domain), g->n_pending, g->n_unreported, g->leased ? "leased," : "",
          g->parked ? "parked," : "", (int64_t)(g->due_ms - pr_clock_now().wall.ms), g->attempt,
          sched_where_names[sched_where(s->sched, g->msg_id, g->group)]);
    return true;
}

static bool print_msg(void *data, const struct qread_msg *m)
{
    struct shard *s = data;
    return pr_qread_groups(s->stage, m->msg_id, print_group, s) == 0;
}

static void print_core(const struct shard *s)
{
    struct sched_dest_info d[16];
    uint32_t cursor = 0;
    size_t n = sched_dest_list(s->sched, &cursor, d, PR_ARRAY_LEN(d));
    for (size_t i = 0; i < n; i++)
        trace("  %.*s: %" PRIu64 " rows, backlog %" PRIu64 ", %zu in flight, %zu held, credit %" PRIu64 ", %u failures",
              PR_SLICE_ARG(d[i].ref.destination), d[i].rows, d[i].backlog, d[i].inflight, d[i].held, d[i].credit,
              d[i].site_failures);
}

static void print_left(struct world *w)
{
    for (unsigned n = 0; n < w->plan.nodes; n++)
        for (uint32_t i = 0; i < shards_end(w); i++) {
            struct shard *s = node_shard(w, n, i);
            uint64_t cursor = 0;
            if (s == NULL)
                continue;
            struct proc *before = enter(&w->procs[PROC_NODE + n]);
            trace("shard %u: %s in term %" PRIu64 ", %" PRIu64 " messages", i, s->leading ? "leads" : "follows",
                  s->term, pr_fsm_counters(s->fsm)->messages);
            if (s->leading)
                print_core(s);
            for (bool more = s->leading; more;)
                if (pr_qread_messages(s->stage, &cursor, 1000, print_msg, s, &more) != 0)
                    more = false;
            leave(before);
        }
}

/* --- the end --- */

/* The longest hold of a lease, plus the longest wait for a retry, plus a reserve. */
enum { SETTLE_S = 900, FLUSH_S = 10 };

void settle(struct world *w, bool flush)
{
    const uint64_t limit_us = w->us + (uint64_t)SETTLE_S * SECOND_US;
    for (unsigned second = 1; ingress_pending(w) + queue_left(w) > 0; second++) {
        if (w->us >= limit_us) {
            print_left(w);
            broken("the queue does not empty: %zu left on the nodes, %zu hand-overs, %zu mails unsettled", queue_left(w),
                   ingress_pending(w), ledger_open(w));
        }
        pass_ms(1000);
        if (flush && second % FLUSH_S == 0) {
            check_rows(w);
            operator_flush(w);
        }
    }
}

static bool is_replicated(struct world *w, uint32_t shard)
{
    unsigned leader = shard_leader(w, shard);
    for (unsigned n = 0; n < w->plan.nodes && leader < NODES_MAX; n++) {
        const struct shard *s = node_shard(w, n, shard);
        if (s != NULL && (!shard_is_idle(s) || pr_fsm_spill_held(s->fsm) ||
                          !pr_raft_host_reached(s->raft, pr_fsm_applied(node_shard(w, leader, shard)->fsm))))
            return false;
    }
    return leader < NODES_MAX;
}

static void check_replicas(struct world *w, uint32_t shard)
{
    uint64_t first = 0, hash;
    for (uint64_t limit_us = w->us + 120ULL * SECOND_US; !is_replicated(w, shard); pass_ms(37))
        if (w->us >= limit_us)
            broken("a replica of shard %u does not catch up", shard);
    for (unsigned n = 0; n < w->plan.nodes; n++) {
        if (node_shard(w, n, shard) == NULL)
            continue;
        if (pr_fsm_hash(node_shard(w, n, shard)->fsm, &hash) != 0 || (first != 0 && hash != first))
            broken("shard %u: %s differs at the same index", shard, w->procs[PROC_NODE + n].name);
        first = hash;
    }
}

void check_end(struct world *w)
{
    check_rows(w);
    for (uint32_t s = 0; s < shards_end(w); s++)
        check_replicas(w, s);
    ledger_settle(w);
    if (w->plan.bystander)
        counts_check(w);
}
