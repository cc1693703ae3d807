/* fsm_attempt.c - ISSUE and RELEASE_LEASE: a group gets a lease, which names the one attempt that may deliver it,
 * before the attempt starts. */
#include "scheduler/storage/queue/apply/fsm_marks.h"

/* Loads the message and the group; *ret_status is FSM_GONE if one of them does not exist. */
static int load(struct fsm *f, uint64_t msg_id, uint16_t group, struct fsm_msg *m, struct fsm_group *g,
                enum fsm_status *ret_status)
{
    int err = pr_fsm_load_msg(f, msg_id, m);
    if (err == 0)
        err = pr_fsm_load_group(f, msg_id, group, g);
    *ret_status = err == PR_ENOTFOUND || (err == 0 && g->rec.n_pending == 0) ? FSM_GONE : FSM_OK;
    return err == PR_ENOTFOUND ? 0 : err;
}

static int check_issue(struct fsm *f, const struct cmd_issue *i, struct fsm_msg *m, struct fsm_group *g,
                       enum fsm_status *ret_status)
{
    int err = load(f, i->msg_id, i->group, m, g, ret_status);
    if (err != 0 || *ret_status != FSM_OK)
        return err;
    struct rec_lease lease;
    err = pr_fsm_load_lease(f, i->msg_id, i->group, &lease);
    if (err != 0 && err != PR_ENOTFOUND)
        return err;
    if (err == 0)
        *ret_status = FSM_LEASED;
    else if (m->rec.held || g->rec.parked)
        *ret_status = FSM_HELD;
    else if (g->rec.due_ms != i->due_ms || g->rec.attempt + 1 != i->attempt || i->attempt_id == 0)
        *ret_status = FSM_STALE;
    return 0;
}

int pr_fsm_apply_issue(struct fsm *f, const struct cmd_issue *i)
{
    struct fsm_msg m;
    struct fsm_group g;
    enum fsm_status status;
    PR_TRY(check_issue(f, i, &m, &g, &status));
    if (status == FSM_OK) {
        struct rec_lease lease = {
            .attempt_id = i->attempt_id,
            .attempt = i->attempt,
            .node_id = i->node_id,
            .boot_id = i->boot_id,
            .lane = i->lane,
            .issued_ms = i->issued_ms,
        };
        pr_fsm_put_lease(f, i->msg_id, i->group, &lease);
    }
    struct fsm_effect *x = pr_fsm_emit(f, FSM_ISSUED, status);
    x->attempt.ref = (struct cmd_attempt_ref){i->msg_id, i->group, i->attempt_id};
    if (status == FSM_OK)
        x->attempt.row = pr_fsm_row_of(&m, &g);
    return 0;
}

/* Carries out the holds and deletions that came while the attempt ran. */
static void catch_up(struct fsm *f, struct fsm_msg *m, struct fsm_group *g)
{
    pr_fsm_end_deleted(f, m, g, false);
    pr_fsm_store_settled(f, m, g);
    pr_fsm_store_msg(f, m);
}

int pr_fsm_apply_release(struct fsm *f, const struct cmd_attempt_ref *r)
{
    struct fsm_msg m;
    struct fsm_group g;
    struct rec_lease lease;
    enum fsm_status status;
    int err = load(f, r->msg_id, r->group, &m, &g, &status);
    if (err == 0 && status == FSM_OK) {
        err = pr_fsm_load_lease(f, r->msg_id, r->group, &lease);
        if (err == PR_ENOTFOUND || (err == 0 && lease.attempt_id != r->attempt_id))
            status = FSM_STALE;
        err = err == PR_ENOTFOUND ? 0 : err;
    }
    if (err != 0)
        return err;
    struct fsm_effect *x = pr_fsm_emit(f, FSM_LEASE_FREED, status);
    x->attempt.ref = *r;
    if (status != FSM_OK)
        return 0;
    x->attempt.row = pr_fsm_row_of(&m, &g);
    pr_fsm_drop_lease(f, r->msg_id, r->group);
    if (m.rec.held || g.rec.rcpts != NULL)
        catch_up(f, &m, &g);
    return 0;
}
