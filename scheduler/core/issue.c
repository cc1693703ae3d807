/* issue.c - a job is sent to a lane only after its ISSUE record is committed.
 *
 *   1. dispatch picks a job and a lane and asks for the record: ISSUING;
 *   2. committed: the job is sent: INFLIGHT. If the lane has gone meanwhile, or the destination was suspended or has
 *      changed, the lease is released and the job is ready;
 *   3. refused (the row has changed, or an older lease is not released yet) or never proposed: after a second the row
 *      is read again from disk, because the copy in memory may be outdated.
 * sched_propose does steps 1 and 2 in the log entry that contains the row itself. */
#include "scheduler/core/internal.h"

void sched_issue_prepare(struct sched *s, struct job *j, struct credit *c, enum sched_where state)
{
    j->attempt_id = s->term << SCHED_ATTEMPT_TERM_SHIFT | ++s->attempt_seq;
    j->boot_id = c->lane->boot_id;
    j->connection = c->lane->connection;
    j->credit = c;
    sched_job_move(s, j, state, c->lane);
    c->issued++;
    sched_credit_update(c);
    sched_demand_served(s, c->dest);
    s->n_issued++;
}

void sched_credit_give_back(struct job *j)
{
    struct credit *c = j->credit;
    j->unheard = true;
    if (c == NULL)
        return;
    j->credit = NULL;
    c->issued--;
    sched_credit_update(c);
}

void sched_job_release(struct sched *s, struct job *j, bool lost)
{
    struct sched_ref ref = {j->key.msg_id, j->key.group, j->attempt_id};
    struct flow *f = j->flow;
    s->n_released++;
    j->unheard = !lost;
    j->losses = (uint8_t)(j->losses + lost);
    s->act->free_lease(s->data, &ref);
    if (lost && j->losses >= s->cfg.poison_limit) {
        struct sched_row row;
        sched_job_move(s, j, SCHED_QUARANTINED, NULL);
        sched_job_to_row(j, &row);
        s->act->quarantine(s->data, &row, j->losses);
    } else {
        sched_job_move(s, j, SCHED_READY, NULL);
    }
    sched_flow_update(s, f);
    sched_dispatch(s, f->queue->dest);
}

static struct job *issuing(const struct sched *s, const struct sched_ref *ref)
{
    struct job *j = sched_job_find(s, ref->msg_id, ref->group);
    if (j == NULL || j->attempt_id != ref->attempt_id || (j->state != SCHED_ISSUING && j->state != SCHED_PROPOSED))
        return NULL;
    return j;
}

static void issue_refused(struct sched *s, struct job *j)
{
    struct flow *f = j->flow;
    struct dest *d = j->dest;
    sched_credit_give_back(j);
    j->attempt_id = 0;
    sched_job_move(s, j, SCHED_HELD, NULL);
    j->wake_ms = pr_mono_add(s->now.mono, SCHED_REFUSED_MS).ms;
    sched_flow_update(s, f);
    sched_dispatch(s, d);
}

/* A suspended domain leaves its site, so the flow may have another destination than the job. */
static bool is_suspended(const struct job *j)
{
    return j->dest->suspended || j->flow->queue->dest->suspended || sched_flow_is_stopped(j->flow);
}

uint32_t sched_flow_at_lane(const struct sched *s, const struct sched_ref *ref, bool *ret_suspended)
{
    const struct job *j = sched_job_find(s, ref->msg_id, ref->group);
    bool out = j != NULL && j->attempt_id == ref->attempt_id && (j->state == SCHED_INFLIGHT || j->state == SCHED_HELD);
    *ret_suspended = out && is_suspended(j);
    return out ? j->flow->id : 0;
}

/* The job that takes the last ticket of a budget is what moves its flow to or from a relay, so it must still leave. */
static bool is_rerouted(const struct job *j)
{
    const struct sched_dest_ref *issued = &j->dest->ref, *now = &j->flow->queue->dest->ref;
    return !pr_slice_eq(issued->destination, now->destination) && (!j->ticket || pr_slice_eq(issued->pool, now->pool));
}

void sched_issue_done(struct sched *s, struct pr_now now, const struct sched_ref *ref, bool ok)
{
    sched_step_begin(s, now);
    struct job *j = issuing(s, ref);
    if (j != NULL && j->state == SCHED_PROPOSED) {
        pr_assert(!ok); /* an entry that commits the ISSUE has reported its row before */
        sched_credit_give_back(j);
        sched_job_free(s, j);
    } else if (j != NULL && !ok) {
        issue_refused(s, j);
    } else if (j != NULL) {
        struct lane *l = j->lane;
        if (l->connection != j->connection || l->leaving) {
            sched_job_release(s, j, false); /* it was never sent */
        } else if (is_suspended(j) || is_rerouted(j)) {
            struct dest *d = j->dest;
            sched_credit_give_back(j);
            sched_job_release(s, j, false);
            sched_dispatch(s, d);
        } else {
            struct sched_issue out;
            j->credit = NULL;
            sched_job_move(s, j, SCHED_INFLIGHT, l);
            sched_job_to_issue(s, j, &out);
            s->act->send_job(s->data, &out);
        }
    }
    sched_step_end(s);
}

int sched_propose(struct sched *s, struct pr_now now, const struct sched_row *row, uint32_t lane,
                  struct sched_issue *ret_issue)
{
    sched_step_begin(s, now);
    struct flow *f = sched_flow_find(s, row->flow);
    struct dest *d = f == NULL ? NULL : f->queue->dest;
    struct job *j = NULL;
    /* A job that already waits goes first, whether because of its class, its tenant or its age. */
    if (s->dispatching && d != NULL && !sched_flow_is_stopped(f) && d->backlog == 0 && row->key.due_ms <= now.wall.ms &&
        row->key.due_ms < f->head_due && s->active < s->cfg.inflight_max && !d->suspended && sched_share_admits(s, f->tenant->whole) &&
        sched_class_may_go(s, d, (enum mail_class)f->class_) && sched_job_find(s, row->key.msg_id, row->key.group) == NULL &&
        sched_quota_has_plenty(s, f->queue)) {
        struct credit *c = sched_pick_credit(d, lane);
        j = c == NULL ? NULL : sched_job_new(s, f, row, false);
        if (j != NULL) {
            sched_issue_prepare(s, j, c, SCHED_PROPOSED);
            sched_flow_drained(s, f);
            sched_job_to_issue(s, j, ret_issue);
        }
    }
    sched_step_end(s);
    return j != NULL ? 0 : PR_EAGAIN;
}

void sched_propose_abort(struct sched *s, struct pr_now now, const struct sched_ref *ref)
{
    sched_step_begin(s, now);
    struct job *j = issuing(s, ref);
    if (j != NULL && j->state == SCHED_PROPOSED) {
        struct dest *d = j->dest;
        sched_credit_give_back(j);
        sched_job_free(s, j);
        sched_dispatch(s, d);
    }
    sched_step_end(s);
}

void sched_returned(struct sched *s, struct pr_now now, uint32_t lane, const struct sched_ref *refs, size_t n,
                    enum sched_return reason)
{
    sched_step_begin(s, now);
    struct lane *l = pr_map_get(&s->lanes_by_id, lane);
    for (size_t i = 0; l != NULL && i < n; i++) {
        struct job *j = sched_job_find(s, refs[i].msg_id, refs[i].group);
        if (j == NULL || j->attempt_id != refs[i].attempt_id || j->state != SCHED_INFLIGHT || j->lane != l)
            continue;
        if (reason == SCHED_RETURN_NO_SLOT)
            sched_credit_block(s, l, j->dest);
        else
            sched_lane_drain(l);
        s->n_returned++;
        sched_job_release(s, j, false);
    }
    sched_step_end(s);
}
