/* A confirmation of the suppression list costs no write. It is stored with the shard's next entry, or after a while if
 * mail waits there. From then on it binds the next leader too: that one sends nothing that the list might stop until
 * its node has applied as much of shard 0 (shard_suppress.c). */
#include "scheduler/shard/reports/shard_confirm.h"

#include "common/base/alloc.h"
#include "scheduler/shard/campaigns/shard_hours.h"
#include "scheduler/shard/limits/shard_blocked.h"
#include "scheduler/shard/limits/shard_copies.h"
#include "scheduler/shard/limits/shard_publish.h"
#include "scheduler/shard/limits/shard_suspend.h"
#include "scheduler/shard/reports/confirmations.h"
#include "scheduler/shard/reports/shard_suppress.h"
#include "scheduler/shard/reports/shard_take_back.h"
#include "scheduler/shard/shard_batch.h"
#include "scheduler/shard/shard_parts.h"
#include "scheduler/storage/queue/suppress_read.h"

enum { LOOK_MS = 10, ASK_MS = 100, STORE_MS = 5000, UNSUBSCRIBE_MS = 8000 };

struct question {
    struct admin_request *request; /* a reference */
    struct pr_row row;
    pr_mono asked;
};

struct unsubscribe {
    struct shard_asker asker;
    uint64_t index;
    pr_mono until;
};

struct shard_confirm {
    uint64_t confirmed, spread;
    pr_mono unstored; /* since when; 0: it is stored */
    SHARD_ARRAY(struct question) questions;
    SHARD_ARRAY(struct unsubscribe) unsubscribes; /* oldest first */
    struct confirmations *others;                 /* NULL until the first unsubscribe */
};

/* ---- answering ---- */

static void take_over(struct shard *s) { s->confirm->confirmed = pr_row_number(s->stage, ROW_CONFIRMED); }

uint64_t sched_shard_confirmed(const struct shard *s) { return s->confirm->confirmed; }

bool sched_shard_confirm_write(struct shard *s, struct admin_request *r, const struct pr_row *row)
{
    if (row->gone || (row->kind == ROW_IN_FORCE && row->in_force.kind >= PUBLISHED_KIND_NR))
        return false;
    if (row->kind == ROW_IN_FORCE)
        sched_shard_publish(s, (enum published_kind)row->in_force.kind);
    *SHARD_APPEND(s->confirm->questions) = (struct question){sched_admin_request_ref(r), *row, pr_clock_now().mono};
    return true;
}

static void confirm(struct shard *s, struct question *q)
{
    static const struct waiter_ops ops = {.size = sizeof(struct admin_request *), .ended = sched_shard_admin_ended};
    bool alone = s->o.to_peer == NULL;
    int rc = alone ? 0 : sched_shard_put(s, &q->row, &ops, (void *)&q->request);
    if (alone || rc != 0)
        sched_shard_admin_ended(s, (void *)&q->request, rc);
}

/* Any further entry tells them what is committed. */
void sched_shard_spread_commit(struct shard *s, uint64_t index)
{
    if (!s->leading || s->o.to_peer == NULL || index <= s->confirm->spread)
        return;
    s->confirm->spread = pr_fsm_applied(s->fsm);
    (void)!sched_shard_put(s, &(struct pr_row){ROW_NOTHING, .gone = true}, NULL, NULL);
}

/* The row never decreases, unless a restore has left it beyond the log of shard 0. */
static void confirm_list(struct shard *s, struct question *q, uint64_t honoured)
{
    s->confirm->confirmed = PR_MAX(PR_MIN(s->confirm->confirmed, honoured), q->row.number);
    q->row.number = s->confirm->confirmed;
    struct suppress_counts own;
    if (s->o.id != 0 && (pr_suppress_read_counts(s->stage, &own) != 0 || own.rows > 0)) {
        confirm(s, q); /* its own entries are about to be dropped (scheduler/events/list_mover.c) */
        return;
    }
    if (s->o.id != 0 && s->o.to_peer != NULL && s->confirm->unstored.ms == 0)
        s->confirm->unstored = pr_clock_now().mono;
    if (s->o.id == 0 && s->raft != NULL)
        pr_raft_host_tell_commit(s->raft);
    sched_shard_admin_ended(s, (void *)&q->request, 0);
}

static void store_confirmed(struct shard *s)
{
    struct shard_confirm *x = s->confirm;
    bool overdue = pr_fsm_counters(s->fsm)->messages > 0 && pr_mono_since(pr_clock_now().mono, x->unstored) >= STORE_MS;
    if ((overdue || sched_shard_batch_bytes(s) > 0) &&
        sched_shard_put(s, &(struct pr_row){ROW_CONFIRMED, .number = x->confirmed}, NULL, NULL) == 0)
        x->unstored = (pr_mono){0};
}

/* Does now what would otherwise happen within the next seconds. False: it is not done yet. */
static bool put_in_force(struct shard *s, const struct wire_in_force *q)
{
    if (q->home_index == 0)
        return !sched_shard_is_publishing(s, (enum published_kind)q->kind);
    if (!sched_shard_copies_reach(s, q->zero_index) || !s->o.read_books(s->o.data, (uint32_t)q->home, q->home_index))
        return false;
    sched_shard_suspend_follow(s);
    sched_shard_hours_follow(s);
    sched_shard_blocked_follow(s);
    return !sched_take_back_awaits(s, TAKE_BACK_STOPPED);
}

static void answer_questions(struct shard *s)
{
    struct shard_confirm *x = s->confirm;
    uint64_t honoured = sched_shard_suppress_honoured(s);
    size_t left = 0;
    for (size_t i = 0; i < x->questions.n; i++) {
        struct question *q = &x->questions.items[i];
        bool of_list = q->row.kind == ROW_CONFIRMED;
        uint64_t waited_ms = pr_mono_since(pr_clock_now().mono, q->asked);
        bool recalled = !sched_take_back_awaits(s, TAKE_BACK_LISTED) || waited_ms >= TAKE_BACK_WAIT_MS;
        if (of_list && recalled && q->row.number <= honoured)
            confirm_list(s, q, honoured);
        else if (!of_list && put_in_force(s, &q->row.in_force))
            confirm(s, q);
        else if (waited_ms >= CONFIRM_MS)
            sched_shard_admin_ended(s, (void *)&q->request, PR_ETIMEOUT);
        else
            x->questions.items[left++] = *q;
    }
    x->questions.n = left;
}

/* ---- asking ---- */

bool sched_shard_confirm_awaits(struct shard *s, const struct shard_asker *asker)
{
    if (s->o.id != 0 || !s->leading || s->o.writes == NULL || s->o.replicas == NULL)
        return false;
    *SHARD_APPEND(s->confirm->unsubscribes) =
        (struct unsubscribe){*asker, pr_fsm_applied(s->fsm), pr_mono_add(pr_clock_now().mono, UNSUBSCRIBE_MS)};
    return true;
}

static struct pr_bits all_shards(const struct shard *s)
{
    const struct wire_cluster *c = s->map == NULL || s->map->c.n_places == 0 ? NULL : &s->map->c;
    struct pr_bits all = {0};
    for (uint32_t i = 0; i < (c == NULL ? s->o.n_homes : c->n_places); i++)
        if (c == NULL || c->places[i].life != WIRE_SHARD_RETIRED)
            pr_bits_add(&all, i);
    return all;
}

/* A shard without a leader sends nothing, and its next leader catches up first. */
static void acknowledge_unsubscribes(struct shard *s)
{
    struct shard_confirm *x = s->confirm;
    size_t left = 0;
    if (x->others == NULL)
        x->others = sched_confirmations_new(s->o.writes, s);
    const struct confirm_wish wish = {x->unsubscribes.items[x->unsubscribes.n - 1].index, all_shards(s),
                                      s->o.directory};
    uint64_t confirmed = sched_confirmations_poll(x->others, &wish);
    for (size_t i = 0; i < x->unsubscribes.n; i++) {
        const struct unsubscribe *u = &x->unsubscribes.items[i];
        if (u->index <= confirmed)
            sched_shard_acknowledge(s, &u->asker, WIRE_ACK_OK, 0);
        else if (pr_clock_now().mono.ms >= u->until.ms)
            sched_shard_acknowledge(s, &u->asker, sched_shard_ack_of_error(PR_EUNKNOWN), 0);
        else
            x->unsubscribes.items[left++] = *u;
    }
    x->unsubscribes.n = left;
}

/* ---- the part ---- */

static void turn(struct shard *s)
{
    if (s->confirm->questions.n > 0)
        answer_questions(s);
    if (s->confirm->unsubscribes.n > 0)
        acknowledge_unsubscribes(s);
    if (s->confirm->unstored.ms != 0)
        store_confirmed(s);
}

static pr_mono deadline(const struct shard *s)
{
    const struct shard_confirm *x = s->confirm;
    if (x->questions.n + x->unsubscribes.n == 0)
        return PR_MONO_NEVER;
    return pr_mono_add(pr_clock_now().mono, x->questions.n > 0 ? LOOK_MS : ASK_MS);
}

static void fini(struct shard *s)
{
    struct shard_confirm *x = s->confirm;
    for (size_t i = 0; i < x->questions.n; i++)
        sched_shard_admin_ended(s, (void *)&x->questions.items[i].request, PR_ENOTLEADER);
    sched_confirmations_free(x->others);
    pr_free(x->questions.items);
    pr_free(x->unsubscribes.items);
    *x = (struct shard_confirm){0};
}

static void step_down(struct shard *s)
{
    for (size_t i = 0; i < s->confirm->unsubscribes.n; i++)
        sched_shard_acknowledge(s, &s->confirm->unsubscribes.items[i].asker, sched_shard_ack_of_error(PR_EUNKNOWN), 0);
    fini(s);
}

const struct shard_part sched_shard_confirm_part = {
    SHARD_STATE(confirm),   .fini = fini, .take_over = take_over,
    .step_down = step_down, .turn = turn, .deadline = deadline,
};
