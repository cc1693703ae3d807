/* fsm_admin.c - commands of operators and of the scheduler itself: HOLD, UNHOLD, DELETE, RETRY, GATE_PUT and GATE_DEL, EPOCH. */
#include "scheduler/storage/queue/apply/fsm_journal.h"
#include "scheduler/storage/queue/apply/fsm_requests.h"

static void answer(struct fsm *f, enum cmd_type type, uint64_t id, enum fsm_status status, uint32_t count)
{
    struct fsm_effect *x = pr_fsm_emit(f, FSM_ADMIN_DONE, status);
    x->admin.type = type;
    x->admin.id = id;
    x->admin.count = count;
}

/* Applies an operator's command to one group; sets *counted if the command changed the group. */
typedef void (*group_fn)(struct fsm *f, struct fsm_msg *m, struct fsm_group *g, const struct rec_lease *lease,
                         uint64_t due_ms, bool *counted);

static int each_group(struct fsm *f, struct fsm_msg *m, uint64_t due_ms, group_fn fn, uint32_t *ret_count)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < m->rec.n_groups; i++) {
        struct fsm_group g;
        struct rec_lease lease;
        int err = pr_fsm_load_group(f, m->id, (uint16_t)i, &g);
        if (err == PR_ENOTFOUND)
            continue; /* ended */
        if (err != 0)
            return err;
        err = pr_fsm_load_lease(f, m->id, (uint16_t)i, &lease);
        if (err != 0 && err != PR_ENOTFOUND)
            return err;
        bool counted = false;
        fn(f, m, &g, err == 0 ? &lease : NULL, due_ms, &counted);
        count += counted;
    }
    *ret_count = count;
    return 0;
}

/* A message that does not exist is no error: it gives the status FSM_GONE. */
static int load(struct fsm *f, uint64_t msg_id, struct fsm_msg *m, enum fsm_status *ret_status)
{
    int err = pr_fsm_load_msg(f, msg_id, m);
    *ret_status = err == PR_ENOTFOUND ? FSM_GONE : FSM_OK;
    return err == PR_ENOTFOUND ? 0 : err;
}

/* While an attempt runs, the row stays; the group is parked when the attempt ends. */
static void hold_group(struct fsm *f, struct fsm_msg *m, struct fsm_group *g, const struct rec_lease *lease,
                       uint64_t due_ms, bool *counted)
{
    (void)due_ms;
    if (!g->had_pending || g->rec.parked)
        return;
    *counted = true;
    pr_fsm_event_of_pending(f, m, g, MAIL_EVENT_HELD, NULL);
    if (lease != NULL)
        return;
    pr_fsm_drop_sched(f, g);
    g->rec.parked = true;
    pr_fsm_emit(f, FSM_ROW_GONE, FSM_HELD)->row = pr_fsm_row_of(m, g);
    pr_fsm_store_group(f, m, g);
}

int pr_fsm_apply_hold(struct fsm *f, uint64_t msg_id)
{
    struct fsm_msg m;
    enum fsm_status status;
    uint32_t count = 0;
    int err = load(f, msg_id, &m, &status);
    if (err == 0 && status == FSM_OK && m.rec.held)
        status = FSM_CONFLICT;
    if (err == 0 && status == FSM_OK) {
        pr_fsm_journal_command(f, &(struct cmd){.type = CMD_HOLD, .admin = {.msg_id = msg_id}});
        pr_fsm_set_held(f, &m, true);
        err = each_group(f, &m, 0, hold_group, &count);
        if (err == 0)
            pr_fsm_store_msg(f, &m);
    }
    if (err == 0)
        answer(f, CMD_HOLD, msg_id, status, count);
    return err;
}

/* Files the group under a new key: seq counts how often it was filed. */
static void refile(struct fsm *f, const struct fsm_msg *m, struct fsm_group *g, uint64_t due_ms)
{
    g->rec.seq++;
    g->rec.due_ms = due_ms == 0 ? f->now.ms : due_ms;
    pr_fsm_put_sched(f, m, g);
    pr_fsm_emit(f, FSM_ROW_FILED, FSM_OK)->row = pr_fsm_row_of(m, g);
}

static void unhold_group(struct fsm *f, struct fsm_msg *m, struct fsm_group *g, const struct rec_lease *lease,
                         uint64_t due_ms, bool *counted)
{
    (void)lease;
    pr_fsm_event_of_pending(f, m, g, MAIL_EVENT_RELEASED, NULL);
    if (!g->rec.parked || !g->had_pending)
        return;
    *counted = true;
    g->rec.parked = false;
    /* The flow may have been dropped meanwhile, because it had no rows left. */
    g->rec.flow_id = pr_fsm_flow_id(f, m->rec.class_, m->rec.tenant, m->rec.pool, g->rec.domain);
    refile(f, m, g, due_ms);
    pr_fsm_store_group(f, m, g);
}

int pr_fsm_apply_unhold(struct fsm *f, const struct cmd_admin *a)
{
    struct fsm_msg m;
    enum fsm_status status;
    uint32_t count = 0;
    int err = load(f, a->msg_id, &m, &status);
    if (err == 0 && status == FSM_OK && !m.rec.held)
        status = FSM_CONFLICT;
    if (err == 0 && status == FSM_OK) {
        pr_fsm_journal_command(f, &(struct cmd){.type = CMD_UNHOLD, .admin = *a});
        pr_fsm_set_held(f, &m, false);
        err = each_group(f, &m, a->due_ms, unhold_group, &count);
        if (err == 0)
            pr_fsm_store_msg(f, &m);
    }
    if (err == 0)
        answer(f, CMD_UNHOLD, a->msg_id, status, count);
    return err;
}

static void retry_group(struct fsm *f, struct fsm_msg *m, struct fsm_group *g, const struct rec_lease *lease,
                        uint64_t due_ms, bool *counted)
{
    uint64_t due = due_ms == 0 ? f->now.ms : due_ms;
    if (!g->had_pending || g->rec.parked || lease != NULL || g->rec.due_ms <= due)
        return;
    *counted = true;
    pr_fsm_drop_sched(f, g);
    pr_fsm_emit(f, FSM_ROW_GONE, FSM_OK)->row = pr_fsm_row_of(m, g);
    refile(f, m, g, due);
    pr_fsm_store_group(f, m, g);
}

int pr_fsm_apply_retry(struct fsm *f, const struct cmd_admin *a)
{
    struct fsm_msg m;
    enum fsm_status status;
    uint32_t count = 0;
    int err = load(f, a->msg_id, &m, &status);
    if (err == 0 && status == FSM_OK && m.rec.held)
        status = FSM_HELD;
    if (err == 0 && status == FSM_OK) /* the message's own record does not change */
        err = each_group(f, &m, a->due_ms, retry_group, &count);
    if (err == 0)
        answer(f, CMD_RETRY, a->msg_id, status, count);
    return err;
}

static void delete_group(struct fsm *f, struct fsm_msg *m, struct fsm_group *g, const struct rec_lease *lease,
                         uint64_t due_ms, bool *counted)
{
    (void)due_ms;
    if (g->had_pending) {
        *counted = true;
        f->counters.shown.groups_waiting--;
        pr_fsm_count_waiting(f, m, -g->stored_pending);
        pr_fsm_event_of_pending(f, m, g, MAIL_EVENT_DELETED, "deleted by an operator");
        if (lease == NULL && (g->rec.rcpts == NULL || g->rec.rcpts[0].status == MAIL_RCPT_PENDING))
            pr_fsm_withdrawn(f, m, g->index, 0); /* a running attempt may still deliver it */
    }
    pr_fsm_unschedule(f, m, g, lease);
    struct key k = pr_key_rcpt(m->id, g->index);
    pr_stage_remove(f->stage, KV_RCPT, key_slice(&k));
}

int pr_fsm_apply_delete(struct fsm *f, uint64_t msg_id)
{
    struct fsm_msg m;
    enum fsm_status status;
    uint32_t count = 0;
    int err = load(f, msg_id, &m, &status);
    if (err == 0 && status == FSM_OK) {
        err = each_group(f, &m, 0, delete_group, &count);
        if (err == 0)
            pr_fsm_end_msg(f, &m);
    }
    if (err == 0)
        answer(f, CMD_DELETE, msg_id, status, count);
    return err;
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
    answer(f, type, 0, status, status == FSM_OK);
    return 0;
}

void pr_fsm_apply_epoch(struct fsm *f, const struct cmd_epoch *e)
{
    struct key k = pr_key_epoch();
    pr_buf_clear(&f->record);
    pr_buf_le64(&f->record, e->term);
    pr_buf_le64(&f->record, e->ahead_ms);
    pr_stage_put(f->stage, KV_META, key_slice(&k), pr_buf_slice(&f->record));
    answer(f, CMD_EPOCH, e->term, FSM_OK, 1);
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
