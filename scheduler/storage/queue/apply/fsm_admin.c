/* fsm_admin.c - commands of operators and of the scheduler itself: HOLD, UNHOLD, DELETE, RETRY, GATE_PUT and GATE_DEL, EPOCH. */
#include "scheduler/storage/queue/apply/fsm_journal.h"
#include "scheduler/storage/queue/apply/fsm_marks.h"
#include "scheduler/storage/queue/apply/fsm_readers.h"

static struct fsm_effect *answer(struct fsm *f, enum cmd_type type, uint64_t id, enum fsm_status status, uint32_t count)
{
    struct fsm_effect *x = pr_fsm_emit(f, FSM_ADMIN_DONE, status);
    x->admin.type = type;
    x->admin.id = id;
    x->admin.count = count;
    return x;
}

/* An operator's command for one message. */
struct act {
    struct fsm *f;
    const struct cmd_admin *a;
    struct fsm_msg m;
    enum fsm_status status;
    uint32_t n_free, n_held; /* of the pending recipients that it names */
    uint32_t n_groups;       /* that it has changed */
    bool ending;
};

typedef void (*group_fn)(struct act *x, struct fsm_group *g, const struct rec_lease *lease);

static int each_group(struct act *x, group_fn fn)
{
    for (uint32_t i = 0; i < x->m.rec.n_groups; i++) {
        struct fsm_group g;
        struct rec_lease lease;
        if (!pr_rcpt_set_has_group(x->a->only, (uint16_t)i))
            continue;
        int err = pr_fsm_load_group(x->f, x->m.id, (uint16_t)i, &g);
        if (err == PR_ENOTFOUND)
            continue; /* ended */
        if (err != 0)
            return err;
        err = pr_fsm_load_lease(x->f, x->m.id, (uint16_t)i, &lease);
        if (err != 0 && err != PR_ENOTFOUND)
            return err;
        fn(x, &g, err == 0 ? &lease : NULL);
    }
    return 0;
}

static bool has_own_hold(const struct fsm_group *g, uint32_t index) { return g->rec.rcpts != NULL && g->rec.rcpts[index].held; }

static void count_named(struct act *x, struct fsm_group *g, const struct rec_lease *lease)
{
    (void)lease;
    for (uint32_t i = 0; i < g->rec.n_rcpts; i++)
        if (pr_fsm_is_meant(g, x->a->only, i))
            *(x->m.rec.held || has_own_hold(g, i) ? &x->n_held : &x->n_free) += 1;
}

/* A message or recipients that do not exist are no error: they give the status FSM_GONE. */
static int begin(struct fsm *f, const struct cmd_admin *a, struct act *x)
{
    *x = (struct act){.f = f, .a = a, .status = FSM_GONE};
    int err = pr_fsm_load_msg(f, a->msg_id, &x->m);
    if (err != 0)
        return err == PR_ENOTFOUND ? 0 : err;
    PR_TRY(each_group(x, count_named));
    x->status = a->only.len > 0 && x->n_free + x->n_held == 0 ? FSM_GONE : FSM_OK;
    return 0;
}

static int end(const struct act *x, enum cmd_type type, uint32_t recipients)
{
    struct fsm_effect *e = answer(x->f, type, x->a->msg_id, x->status, x->n_groups);
    e->admin.recipients = x->status == FSM_OK ? recipients : 0;
    e->admin.ending = x->ending;
    return 0;
}

/* While an attempt runs, the row stays; the group is parked when the attempt ends. */
static void hold_group(struct act *x, struct fsm_group *g, const struct rec_lease *lease)
{
    const bool in_part = x->a->only.len > 0;
    if (!g->had_pending || g->rec.parked)
        return;
    x->n_groups++;
    if (in_part)
        pr_fsm_need_statuses(x->f, g);
    for (uint32_t i = 0; i < g->rec.n_rcpts; i++) {
        if (!pr_fsm_is_meant(g, x->a->only, i) || has_own_hold(g, i))
            continue;
        pr_fsm_event(x->f, &x->m, g, &(struct fsm_event){.kind = MAIL_EVENT_HELD, .index = i});
        if (in_part)
            g->rec.rcpts[i].held = true;
    }
    if (lease == NULL)
        pr_fsm_reschedule(x->f, &x->m, g);
    pr_fsm_store_group(x->f, &x->m, g);
}

int pr_fsm_apply_hold(struct fsm *f, const struct cmd_admin *a)
{
    struct act x;
    PR_TRY(begin(f, a, &x));
    if (x.status == FSM_OK && (x.m.rec.held || (a->only.len > 0 && x.n_free == 0)))
        x.status = FSM_CONFLICT;
    if (x.status == FSM_OK) {
        pr_fsm_journal_command(f, &(struct cmd){.type = CMD_HOLD, .admin = {.msg_id = a->msg_id, .only = a->only}});
        pr_fsm_set_held(f, &x.m, a->only.len == 0);
        PR_TRY(each_group(&x, hold_group));
        pr_fsm_store_msg(f, &x.m);
    }
    return end(&x, CMD_HOLD, x.n_free);
}

static uint64_t due_of(const struct act *x) { return x->a->due_ms == 0 ? x->f->now.ms : x->a->due_ms; }

static void unhold_group(struct act *x, struct fsm_group *g, const struct rec_lease *lease)
{
    struct pr_buf released = {0};
    for (uint32_t i = 0; i < g->rec.n_rcpts; i++) {
        if (!pr_fsm_is_meant(g, x->a->only, i) || !(x->m.rec.held || has_own_hold(g, i)))
            continue;
        pr_fsm_event(x->f, &x->m, g, &(struct fsm_event){.kind = MAIL_EVENT_RELEASED, .index = i});
        pr_rcpt_set_add(&released, g->index, i);
        if (g->rec.rcpts != NULL)
            g->rec.rcpts[i].held = g->rec.rcpts[i].resting = false;
    }
    if (released.len > 0 && g->rec.parked) {
        x->n_groups++;
        g->rec.parked = false;
        /* The flow may have been dropped meanwhile, because it had no rows left. */
        g->rec.flow_id = pr_fsm_flow_id(x->f, x->m.rec.class_, x->m.rec.tenant, x->m.rec.pool, g->rec.domain);
        pr_fsm_refile(x->f, &x->m, g, due_of(x));
    } else if (released.len > 0 && lease == NULL) {
        x->n_groups += pr_fsm_wake(x->f, &x->m, g, pr_buf_slice(&released), due_of(x));
    }
    if (released.len > 0)
        pr_fsm_store_group(x->f, &x->m, g);
    pr_buf_fini(&released);
}

int pr_fsm_apply_unhold(struct fsm *f, const struct cmd_admin *a)
{
    struct act x;
    PR_TRY(begin(f, a, &x));
    if (x.status == FSM_OK && !x.m.rec.held && x.n_held == 0)
        x.status = FSM_CONFLICT;
    if (x.status == FSM_OK) {
        pr_fsm_journal_command(f, &(struct cmd){.type = CMD_UNHOLD, .admin = *a});
        if (a->only.len > 0)
            PR_TRY(pr_fsm_spread_hold(f, &x.m));
        PR_TRY(each_group(&x, unhold_group));
        pr_fsm_set_held(f, &x.m, false);
        pr_fsm_store_msg(f, &x.m);
    }
    return end(&x, CMD_UNHOLD, x.n_held);
}

static void retry_group(struct act *x, struct fsm_group *g, const struct rec_lease *lease)
{
    bool wanted = false;
    for (uint32_t i = 0; i < g->rec.n_rcpts && !wanted; i++)
        wanted = pr_fsm_is_meant(g, x->a->only, i) && !has_own_hold(g, i);
    if (!wanted || g->rec.parked || lease != NULL)
        return;
    x->n_groups += pr_fsm_wake(x->f, &x->m, g, x->a->only, due_of(x));
    pr_fsm_store_group(x->f, &x->m, g);
}

int pr_fsm_apply_retry(struct fsm *f, const struct cmd_admin *a)
{
    struct act x;
    PR_TRY(begin(f, a, &x));
    if (x.status == FSM_OK && (x.m.rec.held || (x.n_held > 0 && x.n_free == 0)))
        x.status = FSM_HELD;
    if (x.status == FSM_OK) /* the message's own record does not change */
        PR_TRY(each_group(&x, retry_group));
    return end(&x, CMD_RETRY, x.n_free);
}

static void delete_group(struct act *x, struct fsm_group *g, const struct rec_lease *lease)
{
    struct fsm *f = x->f;
    const struct fsm_msg *m = &x->m;
    if (g->had_pending) {
        x->n_groups++;
        f->counters.shown.groups_waiting--;
        pr_fsm_count_waiting(f, m, -g->stored_pending);
        pr_fsm_event_of_pending(f, m, g, MAIL_EVENT_DELETED, CMD_DELETED_TEXT);
        if (lease == NULL && (g->rec.rcpts == NULL || g->rec.rcpts[0].status == MAIL_RCPT_PENDING))
            pr_fsm_withdrawn(f, m, g->index, 0); /* a running attempt may still deliver it */
    }
    pr_fsm_unschedule(f, m, g, lease);
    struct key k = pr_key_rcpt(m->id, g->index);
    pr_stage_remove(f->stage, KV_RCPT, key_slice(&k));
}

/* Only the attempt can tell whether its recipients have got the message, so they stay until it is over. */
static void delete_recipients(struct act *x, struct fsm_group *g, const struct rec_lease *lease)
{
    x->n_groups += g->had_pending;
    pr_fsm_need_statuses(x->f, g);
    for (uint32_t i = 0; i < g->rec.n_rcpts; i++) {
        if (!pr_fsm_is_meant(g, x->a->only, i))
            g->rec.rcpts[i].reported |= x->a->only.len == 0;
        else if (lease == NULL)
            pr_fsm_delete_recipient(x->f, &x->m, g, i, true);
        else
            x->ending = g->rec.rcpts[i].deleted = true;
    }
    if (lease == NULL)
        pr_fsm_store_settled(x->f, &x->m, g);
    else
        pr_fsm_store_group(x->f, &x->m, g);
}

int pr_fsm_apply_delete(struct fsm *f, const struct cmd_admin *a)
{
    struct act x;
    PR_TRY(begin(f, a, &x));
    if (x.status == FSM_OK && a->only.len == 0 && !a->lets_finish) {
        PR_TRY(each_group(&x, delete_group));
        pr_fsm_end_msg(f, &x.m);
    } else if (x.status == FSM_OK) {
        PR_TRY(each_group(&x, delete_recipients));
        pr_fsm_store_msg(f, &x.m);
    }
    if (x.ending) /* they have no final event yet, which would tell a restore */
        pr_fsm_journal_command(f, &(struct cmd){.type = CMD_DELETE, .admin = *a});
    return end(&x, CMD_DELETE, x.n_free + x.n_held);
}

int pr_fsm_apply_gate(struct fsm *f, enum cmd_type type, const struct cmd_gate *g)
{
    struct pr_slice old;
    int err = pr_stage_get(f->stage, KV_GATE, g->key, &old);
    if (err != 0 && err != PR_ENOTFOUND)
        return err;
    enum fsm_status status = FSM_OK;
    if (type == CMD_GATE_PUT)
        pr_stage_put(f->stage, KV_GATE, g->key, g->value);
    else if (err == 0)
        pr_stage_remove(f->stage, KV_GATE, g->key);
    else
        status = FSM_GONE;
    if (status == FSM_OK)
        pr_fsm_journal_command(f, &(struct cmd){.type = type, .gate = *g});
    (void)answer(f, type, 0, status, status == FSM_OK);
    return 0;
}

void pr_fsm_apply_epoch(struct fsm *f, const struct cmd_epoch *e)
{
    struct key k = pr_key_epoch();
    pr_buf_clear(&f->record);
    pr_buf_le64(&f->record, e->term);
    pr_buf_le64(&f->record, e->ahead_ms);
    pr_stage_put(f->stage, KV_META, key_slice(&k), pr_buf_slice(&f->record));
    (void)answer(f, CMD_EPOCH, e->term, FSM_OK, 1);
}

int pr_fsm_epoch(struct fsm *f, struct cmd_epoch *ret)
{
    struct key k = pr_key_epoch();
    struct pr_slice row;
    *ret = (struct cmd_epoch){0};
    int err = pr_stage_get(f->stage, KV_META, key_slice(&k), &row);
    if (err == 0 && (pr_get_le64(&row, &ret->term) != 0 || pr_get_le64(&row, &ret->ahead_ms) != 0))
        err = PR_ECORRUPT;
    return err == PR_ENOTFOUND ? 0 : err;
}
