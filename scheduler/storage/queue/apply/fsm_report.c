/* fsm_report.c - REPORT: marks recipients as reported, with or without a DSN, lets pending ones expire, and sets the next check.
 *
 * Two passes over the items, so that the command is done completely or not at all: 1. every item must be in the state
 * that its kind requires; 2. the DSN is queued, then the items are marked. Items of one group must be adjacent. */
#include "scheduler/storage/queue/apply/fsm_marks.h"
#include "scheduler/storage/queue/apply/fsm_readers.h"

struct span {
    const struct cmd_report_item *items;
    uint32_t n;
};

/* The items that belong to the same group as the one at *at. */
static struct span next_span(const struct cmd_report *r, uint32_t *at)
{
    struct span s = {&r->items[*at], 0};
    while (*at < r->n_items && r->items[*at].group == s.items[0].group) {
        s.n++;
        (*at)++;
    }
    return s;
}

static enum fsm_status check_item(const struct cmd_report *r, const struct qread_rcpt *x, bool leased)
{
    bool pending = x->status == MAIL_RCPT_PENDING;
    bool owed = (x->status == MAIL_RCPT_FAILED || x->status == MAIL_RCPT_EXPIRED) && !x->reported;
    switch (r->kind) {
    case CMD_REPORT_FAILURE:
        return owed ? FSM_OK : FSM_CONFLICT;
    case CMD_REPORT_DELAY:
        return pending ? FSM_OK : FSM_CONFLICT;
    case CMD_REPORT_EXPIRE:
    case CMD_REPORT_RETURN:
        /* A running attempt is never cut short: its result decides. */
        return pending && leased ? FSM_LEASED : pending || owed ? FSM_OK : FSM_CONFLICT;
    case CMD_REPORT_NONE:
    case CMD_REPORT_KIND_NR:
        break;
    }
    return FSM_CONFLICT;
}

static int check_span(struct fsm *f, const struct cmd_report *r, struct span s, enum fsm_status *ret)
{
    struct fsm_group g;
    struct rec_lease lease;
    int err = pr_fsm_load_group(f, r->msg_id, s.items[0].group, &g);
    if (err != 0) {
        *ret = FSM_CONFLICT;
        return err == PR_ENOTFOUND ? 0 : err;
    }
    err = pr_fsm_load_lease(f, r->msg_id, g.index, &lease);
    if (err != 0 && err != PR_ENOTFOUND)
        return err;
    bool leased = err == 0;
    pr_fsm_need_statuses(f, &g);
    *ret = FSM_OK;
    for (uint32_t i = 0; i < s.n && *ret == FSM_OK; i++)
        *ret = s.items[i].index < g.rec.n_rcpts ? check_item(r, &g.rec.rcpts[s.items[i].index], leased) : FSM_CONFLICT;
    return 0;
}

static int check_items(struct fsm *f, const struct cmd_report *r, enum fsm_status *ret)
{
    *ret = FSM_OK;
    for (uint32_t at = 0; at < r->n_items && *ret == FSM_OK;) {
        int err = check_span(f, r, next_span(r, &at), ret);
        if (err != 0)
            return err;
    }
    return 0;
}

/* Marks the items; returns how many pending recipients end here. */
static uint32_t mark(struct fsm *f, const struct cmd_report *r, struct span s, const struct fsm_msg *m, struct fsm_group *g)
{
    const struct qread_rcpt returned = {.diagnostic = PR_SLICE_LIT("returned by an operator")};
    bool ends = r->kind == CMD_REPORT_EXPIRE || r->kind == CMD_REPORT_RETURN;
    uint32_t n_ended = 0;
    for (uint32_t i = 0; i < s.n; i++) {
        struct qread_rcpt *x = &g->rec.rcpts[s.items[i].index];
        if (x->status == MAIL_RCPT_PENDING && ends) {
            x->status = r->kind == CMD_REPORT_EXPIRE ? MAIL_RCPT_EXPIRED : MAIL_RCPT_FAILED;
            n_ended++;
            pr_fsm_withdrawn(f, m, g->index, s.items[i].index);
            pr_fsm_event(f, m, g, r->kind == CMD_REPORT_EXPIRE ? &(struct fsm_event){MAIL_EVENT_EXPIRED, s.items[i].index, NULL, x}
                                                               : &(struct fsm_event){MAIL_EVENT_BOUNCED, s.items[i].index, NULL, &returned});
        }
        x->reported = x->status != MAIL_RCPT_PENDING;
    }
    return n_ended;
}

static bool any_pending(const struct fsm_group *g)
{
    for (uint32_t i = 0; i < g->rec.n_rcpts; i++)
        if (g->rec.rcpts[i].status == MAIL_RCPT_PENDING)
            return true;
    return false;
}

static int apply_span(struct fsm *f, const struct cmd_report *r, struct span s, struct fsm_msg *m, uint32_t *n_ended)
{
    struct fsm_group g;
    PR_TRY(pr_fsm_load_group(f, r->msg_id, s.items[0].group, &g));
    pr_fsm_need_statuses(f, &g);
    const uint32_t ended = mark(f, r, s, m, &g);
    *n_ended += ended;
    if (g.had_pending && !any_pending(&g) && !g.rec.parked) {
        pr_fsm_emit(f, FSM_ROW_GONE, FSM_OK)->row = pr_fsm_row_of(m, &g);
        pr_fsm_drop_sched(f, &g);
    }
    if (ended > 0)
        pr_fsm_reschedule(f, m, &g);
    pr_fsm_store_group(f, m, &g);
    return 0;
}

static int carry_out(struct fsm *f, const struct cmd_report *r, struct fsm_msg *m, uint32_t *ret_ended)
{
    *ret_ended = 0;
    for (uint32_t at = 0; r->kind != CMD_REPORT_DELAY && at < r->n_items;) {
        int err = apply_span(f, r, next_span(r, &at), m, ret_ended);
        if (err != 0)
            return err;
    }
    if (r->kind == CMD_REPORT_DELAY)
        m->rec.delay_warned = true;
    if (r->expiry_ms != 0)
        m->rec.expiry_ms = r->expiry_ms;
    if (r->next_check_ms != 0)
        pr_fsm_move_check(f, m, r->next_check_ms);
    if (r->kind == CMD_REPORT_EXPIRE)
        f->counters.shown.expired += *ret_ended;
    else
        f->counters.shown.failed += *ret_ended;
    return 0;
}

int pr_fsm_apply_report(struct fsm *f, const struct cmd_report *r)
{
    struct fsm_msg m;
    enum fsm_status status = FSM_OK;
    uint32_t n_ended = 0;
    int err = pr_fsm_load_msg(f, r->msg_id, &m);
    if (err == PR_ENOTFOUND) {
        status = FSM_GONE;
        err = 0;
    } else if (err == 0) {
        err = check_items(f, r, &status);
    }
    if (err == 0 && status == FSM_OK && r->dsn != NULL)
        err = pr_fsm_do_enqueue(f, r->dsn, true, &status);
    if (err == 0 && status == FSM_OK)
        err = carry_out(f, r, &m, &n_ended);
    if (err != 0)
        return err;
    struct fsm_effect *x = pr_fsm_emit(f, FSM_REPORT_DONE, status);
    x->report.msg_id = r->msg_id;
    x->report.n_ended = n_ended;
    if (status != FSM_OK)
        return 0;
    bool ends = m.rec.groups_left == 0 && m.rec.groups_unreported == 0;
    x->report.next_check_ms = ends ? 0 : m.rec.check_ms;
    pr_fsm_store_msg(f, &m);
    return 0;
}
