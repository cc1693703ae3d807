#include "scheduler/storage/queue/apply/fsm_marks.h"

#include "scheduler/storage/queue/apply/fsm_readers.h"

struct tally {
    uint32_t pending, held, resting;
};

static struct tally tally_of(const struct fsm_group *g)
{
    struct tally t = {.pending = g->rec.rcpts == NULL ? g->rec.n_pending : 0};
    for (uint32_t i = 0; g->rec.rcpts != NULL && i < g->rec.n_rcpts; i++) {
        const struct qread_rcpt *r = &g->rec.rcpts[i];
        if (r->status != MAIL_RCPT_PENDING)
            continue;
        t.pending++;
        t.held += r->held;
        t.resting += r->resting && !r->held;
    }
    return t;
}

bool pr_fsm_is_meant(const struct fsm_group *g, struct pr_slice only, uint32_t index)
{
    return (g->rec.rcpts == NULL || g->rec.rcpts[index].status == MAIL_RCPT_PENDING) &&
           pr_rcpt_set_has(only, g->index, index);
}

/* ---- holds ---- */

bool pr_fsm_group_is_held(const struct fsm_msg *m, const struct fsm_group *g)
{
    const struct tally t = tally_of(g);
    return m->rec.held || (t.held > 0 && t.held == t.pending);
}

int pr_fsm_spread_hold(struct fsm *f, struct fsm_msg *m)
{
    for (uint32_t i = 0; m->rec.held && i < m->rec.n_groups; i++) {
        struct fsm_group g;
        int err = pr_fsm_load_group(f, m->id, (uint16_t)i, &g);
        if (err == PR_ENOTFOUND)
            continue;
        PR_TRY(err);
        pr_fsm_need_statuses(f, &g);
        for (uint32_t k = 0; k < g.rec.n_rcpts; k++)
            g.rec.rcpts[k].held = true;
        pr_fsm_store_group(f, m, &g);
    }
    pr_fsm_set_held(f, m, false);
    return 0;
}

/* ---- the schedule ---- */

static void move_row(struct fsm *f, const struct fsm_msg *m, struct fsm_group *g, uint64_t due_ms)
{
    pr_fsm_drop_sched(f, g);
    pr_fsm_emit(f, FSM_ROW_GONE, FSM_OK)->row = pr_fsm_row_of(m, g);
    pr_fsm_refile(f, m, g, due_ms);
}

uint64_t pr_fsm_end_rest(struct fsm_group *g, uint64_t due_ms)
{
    if (g->rec.rest_due_ms == 0)
        return due_ms;
    const struct tally t = tally_of(g);
    for (uint32_t i = 0; i < g->rec.n_rcpts; i++)
        g->rec.rcpts[i].resting = false;
    if (t.resting == 0)
        return due_ms;
    return t.held + t.resting == t.pending ? g->rec.rest_due_ms : PR_MIN(due_ms, g->rec.rest_due_ms);
}

void pr_fsm_reschedule(struct fsm *f, const struct fsm_msg *m, struct fsm_group *g)
{
    const struct tally t = tally_of(g);
    if (t.pending == 0 || g->rec.parked)
        return;
    if (pr_fsm_group_is_held(m, g)) {
        pr_fsm_drop_sched(f, g);
        g->rec.parked = true;
        pr_fsm_emit(f, FSM_ROW_GONE, FSM_HELD)->row = pr_fsm_row_of(m, g);
    } else if (t.held + t.resting == t.pending) {
        move_row(f, m, g, pr_fsm_end_rest(g, 0));
    }
}

void pr_fsm_store_settled(struct fsm *f, struct fsm_msg *m, struct fsm_group *g)
{
    if (tally_of(g).pending == 0)
        pr_fsm_unschedule(f, m, g, NULL);
    pr_fsm_reschedule(f, m, g);
    pr_fsm_store_group(f, m, g);
}

bool pr_fsm_wake(struct fsm *f, const struct fsm_msg *m, struct fsm_group *g, struct pr_slice only, uint64_t due_ms)
{
    const bool is_later = g->rec.due_ms > due_ms;
    if (only.len > 0)
        pr_fsm_need_statuses(f, g);
    for (uint32_t i = 0; g->rec.rcpts != NULL && i < g->rec.n_rcpts; i++)
        g->rec.rcpts[i].resting = !pr_fsm_is_meant(g, only, i) && (is_later || g->rec.rcpts[i].resting);
    if (!is_later)
        return false;
    g->rec.rest_due_ms = g->rec.due_ms;
    move_row(f, m, g, due_ms);
    return true;
}

/* ---- deletions ---- */

void pr_fsm_delete_recipient(struct fsm *f, const struct fsm_msg *m, struct fsm_group *g, uint32_t index, bool unsent)
{
    const struct qread_rcpt ended = {
        .status = MAIL_RCPT_FAILED, .reported = true, .diagnostic = PR_SLICE_LIT(CMD_DELETED_TEXT)};
    pr_fsm_need_statuses(f, g);
    g->rec.rcpts[index] = ended;
    if (unsent)
        pr_fsm_withdrawn(f, m, g->index, index);
    pr_fsm_event(f, m, g, &(struct fsm_event){.kind = MAIL_EVENT_DELETED, .index = index, .said = &ended});
}

void pr_fsm_end_deleted(struct fsm *f, const struct fsm_msg *m, struct fsm_group *g, bool unsent)
{
    for (uint32_t i = 0; g->rec.rcpts != NULL && i < g->rec.n_rcpts; i++)
        if (g->rec.rcpts[i].deleted && g->rec.rcpts[i].status == MAIL_RCPT_PENDING)
            pr_fsm_delete_recipient(f, m, g, i, unsent);
}
