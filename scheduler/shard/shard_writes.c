/* A replica that does not lead passes a write on to the leader, once. The answer takes the same way back, addressed to
 * shard 0, because every node has that.
 *
 * A write is valid for one term, so the leader's memory is enough to recognise repeats. Each write names the oldest one
 * that its sender still waits for: the leader forgets those before it, and ignores them if they come late. */
#include "scheduler/shard/shard_writes.h"

#include "common/base/alloc.h"
#include "scheduler/shard/admin/shard_erase.h"
#include "scheduler/shard/admin/shard_restore.h"
#include "scheduler/shard/customers_node.h"
#include "scheduler/shard/limits/quota_rows.h"
#include "scheduler/shard/limits/shard_copies.h"
#include "scheduler/shard/limits/shard_silence.h"
#include "scheduler/shard/limits/shard_suspend.h"
#include "scheduler/shard/reports/shard_confirm.h"
#include "scheduler/shard/reports/shard_events.h"
#include "scheduler/shard/shard_customers.h"
#include "scheduler/shard/shard_parts.h"
#include "scheduler/shard/writes.h"

enum { HERE = 0, AWAITED_MAX = 4096 };

struct taken {
    struct wire_peer_written answer;
    uint64_t from;
    struct admin_request *request; /* a reference; NULL: it is answered */
};

struct sender {
    uint64_t boot_id, oldest;
    uint64_t body_id; /* of its latest upload; UINT64_MAX: it has none in this term */
    SHARD_ARRAY(struct taken) taken;
};

struct shard_writes {
    struct pr_map senders;                         /* by member */
    size_t open;                                   /* requests */
    SHARD_ARRAY(struct wire_peer_written) awaited; /* answers that wait until their index is applied */
};

static uint64_t self(const struct shard *s) { return pr_wire_member_of(s->o.raft_id); }

static void send_to(struct shard *s, uint64_t member, uint32_t shard, struct wire_peer_msg *m)
{
    struct pr_buf frame = {0};
    pr_wire_peer_encode(m, &frame);
    s->o.to_peer(s->o.data, member, PR_PEER_RAFT, shard, pr_buf_slice(&frame));
    pr_buf_fini(&frame);
}

static void answer(struct shard *s, uint64_t from, const struct wire_peer_written *a)
{
    if (a->origin == self(s))
        sched_writes_answered(s->o.writes, a);
    else
        send_to(s, from, 0, &(struct wire_peer_msg){.type = WIRE_PEER_WRITTEN, .written = *a});
}

static void drop(struct shard *s, struct sender *x, size_t i)
{
    s->writes->open -= x->taken.items[i].request != NULL;
    sched_admin_request_unref(x->taken.items[i].request);
    x->taken.items[i] = x->taken.items[--x->taken.n];
}

static struct sender *sender_of(struct shard *s, const struct wire_peer_write *m)
{
    struct sender *x = pr_map_get(&s->writes->senders, m->origin);
    if (x == NULL) {
        x = pr_new(struct sender);
        x->body_id = UINT64_MAX;
        (void)pr_map_put(&s->writes->senders, m->origin, x);
    }
    bool restarted = x->boot_id != m->boot_id;
    x->boot_id = m->boot_id;
    x->oldest = restarted ? m->oldest : PR_MAX(x->oldest, m->oldest);
    for (size_t i = x->taken.n; i-- > 0;)
        if (restarted || x->taken.items[i].answer.serial < x->oldest)
            drop(s, x, i);
    return x;
}

/* True: the hook has taken the request, and finishes it. Otherwise the row is committed as it is. */
static bool (*const hooks[ROW_UNKNOWN + 1])(struct shard *s, struct admin_request *r, const struct pr_row *row) = {
#define ROW(kind, family, key, codec, placement, time, journalled, addresses, hook) hook,
#include "scheduler/storage/queue/rows.inc"
};

static bool belongs(const struct shard *s, enum pr_row_kind kind)
{
    return pr_row_belongs(kind, s->o.id, s->o.n_homes);
}

/* False: the command is not about a row. */
static bool write_row(struct shard *s, struct admin_request *r, bool is_copy)
{
    struct pr_row row;
    if (!pr_row_of_command(r->command, &r->edit_arena, &row))
        return false;
    if (!is_copy && !belongs(s, row.kind))
        sched_shard_admin_finish(r, PR_EPARSE);
    else if (row.malformed || hooks[row.kind] == NULL || !hooks[row.kind](s, r, &row))
        sched_shard_commit(s, r);
    return true;
}

void sched_shard_write(struct shard *s, struct admin_request *r)
{
    if (!write_row(s, r, false))
        sched_shard_commit(s, r);
}

static void write_copy(struct shard *s, const struct cmd_gate *change, bool gone)
{
    struct admin_request *r = sched_admin_request_new(ADMIN_WRITE);
    struct cmd *c = pr_arena_zalloc(&r->edit_arena, sizeof *c);
    c->type = gone ? CMD_GATE_DEL : CMD_GATE_PUT;
    c->gate = (struct cmd_gate){pr_arena_dup(&r->edit_arena, change->key), pr_arena_dup(&r->edit_arena, change->value)};
    r->command = c;
    (void)write_row(s, r, true);
    sched_admin_request_unref(r);
}

static struct admin_request *propose(struct shard *s, struct sender *x, struct pr_slice entry)
{
    struct admin_request *r = sched_admin_request_new(ADMIN_WRITE);
    struct cmd *c = pr_arena_zalloc(&r->edit_arena, sizeof *c);
    struct cmd_reader reader;
    bool found = false;
    r->command = c;
    bool valid = pr_cmd_reader_init(&reader, pr_arena_dup(&r->edit_arena, entry)) == 0 &&
                 pr_cmd_reader_next(&reader, &r->edit_arena, c, &found) == 0 && found;
    if (valid && (c->type == CMD_HEARD || c->type == CMD_EVENTS || c->type == CMD_READERS || c->type == CMD_KEPT ||
                  (c->type == CMD_JOURNAL && c->journal.op == CMD_JOURNAL_REPLAY) ||
                  (c->type == CMD_STATS && belongs(s, ROW_STATS))))
        sched_shard_commit(s, r);
    else if (valid && c->type == CMD_CUSTOMERS && belongs(s, ROW_CUSTOMER))
        sched_shard_customers_write(s, r);
    else if (valid && (c->type == CMD_ERASE || c->type == CMD_DICTIONARY))
        sched_shard_erase_write(s, r);
    else if (valid && (c->type == CMD_PART || c->type == CMD_ENQUEUE))
        sched_shard_restore_mail(s, r, &x->body_id);
    else if (!valid || !write_row(s, r, false))
        sched_shard_admin_finish(r, PR_EPARSE);
    return r;
}

static void take(struct shard *s, uint64_t from, const struct wire_peer_write *m, const struct wire_peer_written *a)
{
    struct sender *x = sender_of(s, m);
    if (m->serial < x->oldest)
        return;
    for (size_t i = 0; i < x->taken.n; i++) {
        struct taken *t = &x->taken.items[i];
        if (t->answer.serial != m->serial)
            continue;
        t->from = from;
        if (t->request == NULL)
            answer(s, from, &t->answer);
        return;
    }
    struct admin_request *r = propose(s, x, m->entry);
    *SHARD_APPEND(x->taken) = (struct taken){*a, from, r};
    s->writes->open++;
}

static void write_came(struct shard *s, uint64_t from, struct wire_peer_msg *m)
{
    uint64_t term;
    uint64_t leader = s->raft == NULL ? 0 : pr_wire_member_of(pr_raft_host_leader(s->raft, &term));
    struct wire_peer_write *w = &m->write;
    if (!m->relayed)
        w->origin = from == HERE ? self(s) : from;
    struct wire_peer_written a = {.origin = w->origin, .boot_id = w->boot_id, .serial = w->serial, .shard = s->o.id};
    if (w->awaited != 0) {
        a.index = w->awaited;
        if (s->writes->awaited.n < AWAITED_MAX)
            *SHARD_APPEND(s->writes->awaited) = a;
        sched_shard_spread_commit(s, w->awaited);
    } else if (s->leading) {
        a.term = s->term;
        a.outcome = WIRE_WRITTEN_OTHER_TERM;
        if (w->any_term || w->term == s->term)
            take(s, from, w, &a);
        else
            answer(s, from, &a);
    } else if (!m->relayed && leader != 0 && leader != self(s)) {
        m->relayed = true;
        send_to(s, leader, s->o.id, m);
    }
}

void sched_shard_writes_heard(struct shard *s, uint64_t from, struct wire_peer_msg *m)
{
    if (m->type == WIRE_PEER_WRITE)
        write_came(s, from, m);
    else
        answer(s, m->written.origin, &m->written);
}

/* WIRE_WRITTEN_NR: a repeat may succeed. */
static enum wire_written_outcome outcome_of(int status)
{
    switch (status) {
    case 0:
        return WIRE_WRITTEN_OK;
    case PR_EVERSION:
        return WIRE_WRITTEN_TOO_NEW;
    case PR_ETOOBIG:
        return WIRE_WRITTEN_TOO_BIG;
    case PR_EPARSE:
        return WIRE_WRITTEN_INVALID;
    default:
        return WIRE_WRITTEN_NR;
    }
}

static void answer_finished(struct shard *s, struct sender *x)
{
    for (size_t i = x->taken.n; i-- > 0;) {
        struct taken *t = &x->taken.items[i];
        if (t->request == NULL || !t->request->done)
            continue;
        t->answer.outcome = outcome_of(t->request->status);
        if (t->answer.outcome == WIRE_WRITTEN_NR) {
            drop(s, x, i);
            continue;
        }
        t->answer.index = pr_fsm_applied(s->fsm);
        t->answer.changed = t->request->changed > 0;
        sched_admin_request_unref(t->request);
        t->request = NULL;
        s->writes->open--;
        answer(s, t->from, &t->answer);
    }
}

static void turn(struct shard *s)
{
    size_t it = 0;
    for (struct sender *x; s->writes->open > 0 && (x = pr_map_next(&s->writes->senders, &it, NULL)) != NULL;)
        answer_finished(s, x);
}

/* The node's other threads read what the customers' part has published earlier in this flush. */
static void answer_awaited(struct shard *s)
{
    struct shard_writes *x = s->writes;
    if (x->awaited.n == 0)
        return;
    const struct customers_facts f = sched_customers_facts(s->o.customers);
    for (size_t i = x->awaited.n; i-- > 0;) {
        struct wire_peer_written a = x->awaited.items[i];
        if (f.applied < a.index && f.state == FRESHNESS_CURRENT)
            continue;
        x->awaited.items[i] = x->awaited.items[--x->awaited.n];
        a.index = f.applied;
        answer(s, a.origin, &a);
    }
}

static void take_over(struct shard *s) { sched_shard_copies_set_writer(s, write_copy); }

static void begin(struct shard *s) { pr_map_init(&s->writes->senders, 0); }

static void end(struct shard *s)
{
    size_t it = 0;
    for (struct sender *x; (x = pr_map_next(&s->writes->senders, &it, NULL)) != NULL;) {
        while (x->taken.n > 0)
            drop(s, x, 0);
        pr_free(x->taken.items);
        pr_free(x);
    }
    pr_map_fini(&s->writes->senders);
    pr_free(s->writes->awaited.items);
    *s->writes = (struct shard_writes){0};
    begin(s);
}

const struct shard_part sched_shard_writes_part = {
    SHARD_STATE(writes), .init = begin,           .fini = end, .take_over = take_over, .step_down = end,
    .turn = turn,        .flush = answer_awaited,
};
