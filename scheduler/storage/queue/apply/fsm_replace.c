/* fsm_replace.c - REPLACE: replaces a message's pending recipients by others in one command, so that it never has both, or none.
 *
 * Two passes over the groups: 1. check that the message is as the leader saw it and that no attempt is running; 2. end
 * the pending recipients without a report, then add the new groups after the old ones. Group numbers are never reused,
 * because the keys of their rows may be written only once. Failures that still have to be reported stay as they are. */
#include "scheduler/storage/queue/apply/fsm_journal.h"
#include "scheduler/storage/queue/apply/fsm_marks.h"
#include "scheduler/storage/queue/apply/fsm_tenants.h"

static int check_groups(struct fsm *f, const struct cmd_replace *r, const struct fsm_msg *m, enum fsm_status *ret)
{
    uint32_t pending = 0;
    *ret = FSM_OK;
    for (uint32_t i = 0; i < m->rec.n_groups && *ret == FSM_OK; i++) {
        struct fsm_group g;
        struct rec_lease lease;
        int err = pr_fsm_load_group(f, m->id, (uint16_t)i, &g);
        if (err == PR_ENOTFOUND || (err == 0 && !pr_rcpt_set_has_group(r->only, g.index)))
            continue; /* ended, or not concerned */
        if (err == 0)
            err = pr_fsm_load_lease(f, m->id, (uint16_t)i, &lease);
        if (err == 0)
            *ret = FSM_LEASED;
        else if (err != PR_ENOTFOUND)
            return err;
        for (uint32_t k = 0; k < g.rec.n_rcpts; k++)
            pending += pr_fsm_is_meant(&g, r->only, k);
    }
    if (*ret == FSM_OK && (r->seen_groups != m->rec.n_groups || r->seen_pending != pending || pending == 0))
        *ret = FSM_CONFLICT;
    return 0;
}

static int check(struct fsm *f, const struct cmd_replace *r, struct fsm_msg *m, enum fsm_status *ret)
{
    const struct cmd_enqueue *by = r->by;
    int err = pr_fsm_load_msg(f, by->msg_id, m);
    if (err == PR_ENOTFOUND) {
        *ret = FSM_GONE;
        return 0;
    }
    if (err != 0)
        return err;
    *ret = FSM_INVALID;
    if (by->n_groups == 0 || by->body.len > 0 || by->body_id != 0 || m->rec.n_groups + by->n_groups > UINT16_MAX)
        return 0;
    for (uint32_t i = 0; i < by->n_groups; i++)
        if (by->groups[i].attempt_id != 0)
            return 0;
    return check_groups(f, r, m, ret);
}

/* The group's record is removed with its last recipient, unless a report is owed. */
static void end_pending(struct fsm *f, struct fsm_msg *m, struct fsm_group *g, struct pr_slice only)
{
    const struct qread_rcpt said = {.diagnostic = PR_SLICE_LIT("redirected or requeued by an operator")};
    uint32_t ended = 0;
    pr_fsm_need_statuses(f, g);
    if (g->index == m->rec.reader_group && pr_fsm_is_meant(g, only, 0))
        m->rec.reader_group = m->rec.n_groups;
    for (uint32_t i = 0; i < g->rec.n_rcpts; i++)
        if (pr_fsm_is_meant(g, only, i)) {
            pr_fsm_event(f, m, g, &(struct fsm_event){.kind = MAIL_EVENT_DELETED, .index = i, .said = &said});
            g->rec.rcpts[i].status = MAIL_RCPT_FAILED;
            g->rec.rcpts[i].reported = true;
            if (m->rec.keep_s > 0) /* it did not get the message */
                g->rec.rcpts[i].diagnostic = PR_SLICE_LIT(CMD_DELETED_TEXT);
            ended++;
        }
    if (ended == g->rec.n_pending && !g->rec.parked) {
        pr_fsm_emit(f, FSM_ROW_GONE, FSM_OK)->row = pr_fsm_row_of(m, g);
        pr_fsm_drop_sched(f, g);
    }
    pr_fsm_reschedule(f, m, g);
    pr_fsm_store_group(f, m, g);
}

static int replace(struct fsm *f, const struct cmd_replace *r, struct fsm_msg *m)
{
    const struct cmd_enqueue *by = r->by;
    if (r->only.len > 0)
        PR_TRY(pr_fsm_spread_hold(f, m));
    for (uint32_t i = 0; i < m->rec.n_groups; i++) {
        struct fsm_group g;
        int err = pr_fsm_load_group(f, m->id, (uint16_t)i, &g);
        if (err == 0 && g.had_pending && pr_rcpt_set_has_group(r->only, g.index))
            end_pending(f, m, &g, r->only);
        else if (err != 0 && err != PR_ENOTFOUND)
            return err;
    }
    pr_fsm_set_held(f, m, false);
    pr_fsm_tenant_remove(f, m);
    m->rec.delay_warned = m->rec.delay_warned && r->only.len > 0;
    m->rec.class_ = by->class_;
    m->rec.tenant = by->tenant;
    m->rec.pool = by->pool;
    m->rec.envelope = by->envelope;
    m->rec.expiry_ms = by->expiry_ms;
    pr_fsm_move_check(f, m, by->check_ms);
    pr_fsm_add_groups(f, by, m, m->rec.n_groups);
    m->rec.n_groups = (uint16_t)(m->rec.n_groups + by->n_groups);
    m->rec.groups_left = (uint16_t)(m->rec.groups_left + by->n_groups);
    pr_fsm_tenant_add(f, m);
    pr_fsm_note_edit(f, m->id, FSM_EDIT_ADDRESSES);
    pr_fsm_store_msg(f, m);
    return 0;
}

int pr_fsm_apply_replace(struct fsm *f, const struct cmd_replace *r)
{
    struct fsm_msg m;
    enum fsm_status status;
    int err = check(f, r, &m, &status);
    if (err == 0 && status == FSM_OK) {
        pr_fsm_journal_command(f, &(struct cmd){.type = CMD_REPLACE, .replace = *r}); /* before the records of its events */
        err = replace(f, r, &m);
    }
    if (err != 0)
        return err;
    struct fsm_effect *x = pr_fsm_emit(f, FSM_ADMIN_DONE, status);
    x->admin.type = CMD_REPLACE;
    x->admin.id = r->by->msg_id;
    x->admin.count = status == FSM_OK ? r->by->n_groups : 0;
    x->admin.recipients = status == FSM_OK ? r->seen_pending : 0;
    return 0;
}
