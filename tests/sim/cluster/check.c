/* check.c - checks of the nodes, at any time and at the end. (sink.c checks each delivered copy, raft_host.c each log entry.) */
#include "scheduler/storage/queue/event_read.h"
#include "scheduler/shard/shard_batch.h"
#include "scheduler/shard/mail/shard_repeat.h"
#include "tests/support/support.h"
#include "world.h"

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
        for (uint32_t s = 0; s < w->plan.shards; s++) {
            struct shard *shard = node_shard(w, n, s);
            struct proc *before = dlv_client_enter(&w->procs[PROC_NODE + n]);
            if (shard != NULL)
                check_shard(w, n, shard);
            leave(before);
        }
}

size_t queue_left(struct world *w)
{
    size_t n = 0;
    for (unsigned i = 0; i < w->plan.nodes; i++)
        for (uint32_t s = 0; s < w->plan.shards; s++) {
            struct shard *shard = node_shard(w, i, s);
            n += shard == NULL ? 1 : pr_fsm_counters(shard->fsm)->messages;
        }
    return n;
}

size_t dictionaries_unused(struct world *w)
{
    size_t n = 0;
    for (unsigned i = 0; i < w->plan.nodes; i++)
        for (uint32_t s = 0; s < w->plan.shards; s++)
            n += dictionaries_check(node_shard(w, i, s));
    return n;
}

/* --- the operator --- */

struct held {
    uint64_t ids[256];
    size_t n;
};

static bool on_held(void *data, const struct qread_msg *m)
{
    struct held *h = data;
    if (m->held && h->n < PR_ARRAY_LEN(h->ids))
        h->ids[h->n++] = m->msg_id;
    return true;
}

/* An operator releases the mail that is in quarantine because deliverers died with it too often. */
void release_held(struct world *w)
{
    for (unsigned n = 0; n < w->plan.nodes; n++)
        for (uint32_t i = 0; i < w->plan.shards; i++) {
            struct shard *s = node_shard(w, n, i);
            struct held h = {.n = 0};
            uint64_t cursor = 0;
            bool more;
            if (s == NULL || !s->leading || pr_fsm_counters(s->fsm)->held == 0 ||
                pr_qread_messages(s->stage, &cursor, 1000, on_held, &h, &more) != 0)
                continue;
            struct sched_shard_post *p = pr_new(struct sched_shard_post);
            p->kind = SHARD_POST_ADMIN;
            p->admin = sched_admin_request_new(ADMIN_RELEASE);
            p->admin->ids = pr_memdup(h.ids, h.n * sizeof h.ids[0]);
            p->admin->n_ids = h.n;
            struct proc *before = dlv_client_enter(&w->procs[PROC_NODE + n]);
            trace("shard %u: %zu messages are released from quarantine", i, h.n);
            if (sched_shard_post(s, p) != 0) {
                sched_admin_request_unref(p->admin);
                sched_shard_post_free(p);
            }
            leave(before);
        }
}

/* Does what `postrider queue flush` does: tries suspended destinations and all rows, whatever their due times. */
void flush_all(struct world *w)
{
    for (unsigned n = 0; n < w->plan.nodes; n++)
        for (uint32_t i = 0; i < w->plan.shards; i++) {
            struct shard *s = node_shard(w, n, i);
            struct proc *before = dlv_client_enter(&w->procs[PROC_NODE + n]);
            struct sched_shard_post *p = pr_new(struct sched_shard_post);
            p->kind = SHARD_POST_ADMIN;
            p->admin = sched_admin_request_new(ADMIN_FLUSH);
            if (s == NULL || sched_shard_post(s, p) != 0) {
                sched_admin_request_unref(p->admin);
                sched_shard_post_free(p);
            }
            if (s != NULL && i == 0)
                s->o.to_bus(s->o.data, sched_bus_post_new(BUS_POST_FLUSH));
            leave(before);
        }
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

void print_left(struct world *w)
{
    for (unsigned n = 0; n < w->plan.nodes; n++)
        for (uint32_t i = 0; i < w->plan.shards; i++) {
            struct shard *s = node_shard(w, n, i);
            uint64_t cursor = 0;
            struct proc *before = dlv_client_enter(&w->procs[PROC_NODE + n]);
            trace("shard %u: %s in term %" PRIu64 ", %" PRIu64 " messages", i, s->leading ? "leads" : "follows",
                  s->term, pr_fsm_counters(s->fsm)->messages);
            if (s->leading)
                print_core(s);
            for (bool more = s->leading; more;)
                if (pr_qread_messages(s->stage, &cursor, 1000, print_msg, s, &more) != 0)
                    more = false;
            leave(before);
        }
    for (unsigned i = 0; i < w->plan.lanes; i++)
        lane_print(w, i);
}

void check_end(struct world *w)
{
    check_rows(w);
    for (uint32_t s = 0; s < w->plan.shards; s++) {
        uint64_t first = 0, hash;
        for (unsigned n = 0; n < w->plan.nodes; n++) {
            if (pr_fsm_hash(node_shard(w, n, s)->fsm, &hash) != 0)
                broken("node %u, shard %u: no hash", n, s);
            if (n == 0)
                first = hash;
            else if (hash != first)
                broken("shard %u: nodes 0 and %u differ at the same index", s, n);
        }
    }
    ledger_settle(w);
}
