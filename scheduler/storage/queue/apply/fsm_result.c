/* fsm_result.c - RESULT: applies the outcome of an attempt to each recipient.
 *
 * DELIVERED counts from any attempt, because the mail has arrived whichever attempt sent it. Every other outcome counts
 * only from the attempt that holds the lease: a newer attempt makes older outcomes obsolete. A recipient that failed
 * but was not reported yet can still become delivered; a reported one stays failed. Its final event has been written then, and stays the only one. */
#include "scheduler/storage/queue/apply/fsm_marks.h"
#include "scheduler/storage/queue/apply/fsm_readers.h"

struct outcome {
    struct fsm_msg m;
    struct fsm_group g;
    struct rec_lease lease;
    bool leased;  /* the group has a lease */
    bool current; /* and this attempt holds it */
    bool counts;  /* the attempt tried to reach the remote host: not all outcomes are ABORTED */
    bool all_perm_fresh; /* every PERM in this result changed a recipient from pending to failed */
    uint32_t n_delivered, n_failed, n_dropped;
};

static int load(struct fsm *f, const struct cmd_result *r, struct outcome *o, enum fsm_status *ret_status)
{
    *ret_status = FSM_OK;
    int err = pr_fsm_load_msg(f, r->ref.msg_id, &o->m);
    if (err == 0)
        err = pr_fsm_load_group(f, r->ref.msg_id, r->ref.group, &o->g);
    if (err == PR_ENOTFOUND) {
        *ret_status = FSM_GONE;
        return 0;
    }
    if (err == 0)
        err = pr_fsm_load_lease(f, r->ref.msg_id, r->ref.group, &o->lease);
    o->leased = err == 0;
    o->current = o->leased && o->lease.attempt_id == r->ref.attempt_id;
    return err == PR_ENOTFOUND ? 0 : err;
}

static void set_text(struct qread_rcpt *to, const struct cmd_rcpt_result *x, struct pr_slice remote)
{
    to->code = x->code;
    to->enhanced = x->enhanced;
    to->diagnostic = x->diagnostic;
    to->remote = remote;
}

static void take_delivered(struct outcome *o, struct qread_rcpt *to)
{
    bool late = to->status == MAIL_RCPT_FAILED && !to->reported;
    if (to->status != MAIL_RCPT_PENDING && !late)
        return;
    to->status = MAIL_RCPT_DELIVERED;
    o->n_delivered++;
}

static void take_perm(struct outcome *o, struct qread_rcpt *to, bool no_report)
{
    if (to->status != MAIL_RCPT_PENDING) {
        o->all_perm_fresh = false;
        return;
    }
    to->status = MAIL_RCPT_FAILED;
    to->reported = no_report;
    o->n_failed++;
}

/* What has just happened to a recipient that was pending; MAIL_EVENT_NR: nothing. */
static enum mail_event event_of(const struct outcome *o, const struct cmd_rcpt_result *x, const struct qread_rcpt *to)
{
    if (to->status == MAIL_RCPT_DELIVERED)
        return MAIL_EVENT_DELIVERED;
    if (to->status == MAIL_RCPT_PENDING)
        return o->current && x->outcome != MAIL_OUTCOME_ABORTED ? MAIL_EVENT_DEFERRED : MAIL_EVENT_NR;
    if (x->code == CMD_CODE_DROPPED)
        return MAIL_EVENT_DELETED;
    /* This is how the leader ends recipients whose time is over. */
    return pr_slice_eq_str(x->enhanced, "4.4.7") ? MAIL_EVENT_EXPIRED : MAIL_EVENT_BOUNCED;
}

static void take_rcpt(struct fsm *f, struct outcome *o, const struct cmd_result *r, const struct cmd_rcpt_result *x)
{
    struct qread_rcpt *to = &o->g.rec.rcpts[x->index];
    bool was_pending = to->status == MAIL_RCPT_PENDING;
    switch (x->outcome) {
    case MAIL_OUTCOME_DELIVERED:
        o->counts = true;
        take_delivered(o, to);
        break;
    case MAIL_OUTCOME_PERM:
        o->counts = o->counts || x->code != CMD_CODE_DROPPED;
        if (o->current)
            take_perm(o, to, x->no_report);
        break;
    case MAIL_OUTCOME_TEMP:
    case MAIL_OUTCOME_UNKNOWN:
        o->counts = true;
        break;
    case MAIL_OUTCOME_ABORTED:
    case MAIL_OUTCOME_NR:
        break;
    }
    if (!was_pending || (!o->current && to->status != MAIL_RCPT_DELIVERED))
        return;
    set_text(to, x, r->remote);
    enum mail_event kind = event_of(o, x, to);
    if (kind == MAIL_EVENT_DELETED || kind == MAIL_EVENT_EXPIRED)
        pr_fsm_withdrawn(f, &o->m, o->g.index, x->index);
    if (kind == MAIL_EVENT_DELETED) {
        to->code = 0;
        o->n_dropped++;
    }
    if (kind != MAIL_EVENT_NR)
        pr_fsm_event(f, &o->m, &o->g, &(struct fsm_event){kind, x->index, kind == MAIL_EVENT_DELETED ? NULL : r, to});
}

static void take_all(struct fsm *f, struct outcome *o, const struct cmd_result *r)
{
    pr_fsm_need_statuses(f, &o->g);
    o->all_perm_fresh = true;
    for (uint32_t i = 0; i < r->n_rcpts; i++)
        if (r->rcpts[i].index < o->g.rec.n_rcpts)
            take_rcpt(f, o, r, &r->rcpts[i]);
}

static void count_interim(struct fsm *f, const struct outcome *o, const struct cmd_result *r)
{
    for (const struct cmd_rcpt_result *x = r->rcpts; x < r->rcpts + r->n_rcpts; x++) {
        if (x->index >= o->g.rec.n_rcpts ||
            (o->g.rec.rcpts != NULL && o->g.rec.rcpts[x->index].status != MAIL_RCPT_PENDING))
            continue;
        struct qread_rcpt said = {0};
        set_text(&said, x, r->remote);
        f->counters.shown.deferred++;
        pr_fsm_event(f, &o->m, &o->g, &(struct fsm_event){MAIL_EVENT_DEFERRED, x->index, r, &said});
    }
}

/* The ready-made DSN lists exactly the failures in this result. It is queued only if all of them are new; otherwise it
 * would be wrong, so the failures stay unreported and the leader makes another DSN. */
static int take_bounce(struct fsm *f, struct outcome *o, const struct cmd_result *r, bool *ret_dropped)
{
    *ret_dropped = false;
    if (r->bounce == NULL)
        return 0;
    *ret_dropped = true;
    if (!o->current || !o->all_perm_fresh || o->n_failed == 0)
        return 0;
    enum fsm_status status;
    int err = pr_fsm_do_enqueue(f, r->bounce, true, &status);
    if (err != 0 || status != FSM_OK)
        return err;
    *ret_dropped = false;
    for (uint32_t i = 0; i < r->n_rcpts; i++)
        if (r->rcpts[i].outcome == MAIL_OUTCOME_PERM && r->rcpts[i].index < o->g.rec.n_rcpts)
            o->g.rec.rcpts[r->rcpts[i].index].reported = true;
    return 0;
}

static uint32_t count_pending(const struct fsm_group *g)
{
    uint32_t n = 0;
    for (uint32_t i = 0; i < g->rec.n_rcpts; i++)
        n += g->rec.rcpts[i].status == MAIL_RCPT_PENDING;
    return n;
}

/* Schedules the group again for the recipients that are still pending. */
static void file_again(struct fsm *f, struct outcome *o, const struct cmd_result *r, uint32_t n_pending, bool *ret_held)
{
    struct fsm_group *g = &o->g;
    if (!g->rec.parked)
        pr_fsm_drop_sched(f, g);
    pr_fsm_drop_lease(f, g->msg_id, g->index);
    if (o->counts) {
        g->rec.attempt++;
        f->counters.shown.deferred += n_pending;
    }
    g->rec.n_pending = (uint16_t)n_pending;
    if (r->signed_as.len > 0)
        g->rec.signed_as = r->signed_as;
    g->rec.seq++;
    g->rec.due_ms = pr_fsm_end_rest(g, r->next_due_ms == 0 ? f->now.ms : r->next_due_ms);
    g->rec.parked = pr_fsm_group_is_held(&o->m, g);
    *ret_held = g->rec.parked;
    if (g->rec.parked)
        return;
    if (r->pool.len + r->tenant.len > 0)
        g->rec.flow_id = pr_fsm_flow_id(f, o->m.rec.class_, r->tenant.len > 0 ? r->tenant : o->m.rec.tenant, r->pool, g->rec.domain);
    pr_fsm_put_sched(f, &o->m, g);
    pr_fsm_emit(f, FSM_ROW_FILED, FSM_OK)->row = pr_fsm_row_of(&o->m, g);
}

/* No recipient is pending any more: removes row and lease, and cancels another attempt that still runs. */
static void finish_group(struct fsm *f, struct outcome *o)
{
    struct fsm_group *g = &o->g;
    if (!g->had_pending)
        return;
    if (!g->rec.parked)
        pr_fsm_drop_sched(f, g);
    if (!o->leased)
        return;
    pr_fsm_drop_lease(f, g->msg_id, g->index);
    if (!o->current) {
        struct fsm_effect *x = pr_fsm_emit(f, FSM_CANCEL, FSM_OK);
        x->attempt.ref = (struct cmd_attempt_ref){g->msg_id, g->index, o->lease.attempt_id};
        x->attempt.row = pr_fsm_row_of(&o->m, g);
    }
}

/* The answer comes before the effects that it causes. The array may move when it grows, so the answer is found by its position. */
static struct fsm_effect *answer_at(struct fsm *f, size_t position)
{
    return f->effects == NULL ? &f->sink : &f->effects->items[position];
}

int pr_fsm_apply_result(struct fsm *f, const struct cmd_result *r)
{
    struct outcome o = {0};
    enum fsm_status status;
    PR_TRY(load(f, r, &o, &status));
    size_t position = f->effects == NULL ? 0 : f->effects->n;
    struct fsm_effect *x = pr_fsm_emit(f, FSM_RESULT_DONE, status);
    x->result.ref = r->ref;
    x->result.bounce_dropped = r->bounce != NULL;
    if (status == FSM_GONE)
        return 0;
    x->result.row = pr_fsm_row_of(&o.m, &o.g);
    if (r->interim) {
        count_interim(f, &o, r);
        return 0;
    }
    take_all(f, &o, r);
    bool dropped = false, held = false;
    if (!o.current && o.n_delivered == 0) {
        x->status = FSM_STALE;
        x->result.n_pending = o.g.rec.n_pending;
        return 0;
    }
    PR_TRY(take_bounce(f, &o, r, &dropped));
    f->counters.shown.delivered += o.n_delivered;
    f->counters.shown.failed += o.n_failed - o.n_dropped;
    if (o.current)
        pr_fsm_end_deleted(f, &o.m, &o.g, true);
    uint32_t n_pending = count_pending(&o.g);
    if (n_pending == 0)
        finish_group(f, &o);
    else if (o.current)
        file_again(f, &o, r, n_pending, &held);
    else if (!o.leased)
        pr_fsm_reschedule(f, &o.m, &o.g);
    x = answer_at(f, position);
    x->status = o.current ? FSM_OK : FSM_STALE;
    x->result.group_done = n_pending == 0;
    x->result.held = held;
    x->result.bounce_dropped = dropped;
    x->result.n_delivered = o.n_delivered;
    x->result.n_failed = o.n_failed;
    x->result.n_pending = n_pending;
    pr_fsm_store_group(f, &o.m, &o.g);
    o.m.delivered = o.n_delivered > 0;
    pr_fsm_store_msg(f, &o.m);
    return 0;
}
