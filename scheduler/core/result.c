/* result.c - decides when a message is tried again.
 *
 * The delay follows the configured list, one step per attempt, times U(1, 1 + jitter). It is never shorter: a host that
 * greylists for five minutes refuses an attempt after four, and the next step is twice as long. The "random" number is
 * a hash of message, group and attempt. It spreads many messages as well as a random one. It also allows computing when
 * a row was filed (due time minus delay); a flush pass needs that, and it is stored nowhere. */
#include "scheduler/core/internal.h"

uint64_t sched_retry_delay(const struct sched *s, const struct flow *f, uint64_t msg_id, uint32_t group, uint32_t attempts_made)
{
    const uint64_t *own = NULL;
    size_t n_own = f == NULL || f->queue == NULL || s->act->retry == NULL ? 0 : s->act->retry(s->data, f->queue->dest->ref.destination, &own);
    size_t step = attempts_made == 0 ? 0 : attempts_made - 1;
    uint64_t early = f != NULL && f->class_ == MAIL_CLASS_TRANSACTIONAL ? s->cfg.retry_transactional_ms : 0;
    size_t extra = early != 0 && early < s->cfg.retry_ms[0];
    uint64_t base = n_own > 0      ? own[PR_MIN(step, n_own - 1)]
                    : step < extra ? early
                                   : s->cfg.retry_ms[PR_MIN(step - extra, s->cfg.n_retry - 1)];
    uint64_t span = base * s->cfg.retry_jitter_percent / 100;
    uint64_t luck = pr_hash_u64(pr_hash_u64(msg_id) ^ ((uint64_t)group << 32 | attempts_made));
    return base + luck % (span + 1);
}

static void decide(const struct sched *s, const struct job *j, const struct sched_result *r, uint32_t attempts_made,
                   struct sched_decision *ret)
{
    uint64_t delay = sched_retry_delay(s, j == NULL || !r->pending_left ? NULL : j->flow, r->ref.msg_id, r->ref.group, attempts_made - r->untried);
    if (r->aborted)
        delay = SCHED_ABORTED_MS;
    ret->expire = r->pending_left && r->expiry.ms != 0 && s->now.wall.ms >= r->expiry.ms;
    ret->next_due_ms = pr_wall_add(s->now.wall, delay).ms;
}

struct pr_slice sched_attempt_source(const struct sched *s, const struct sched_ref *ref)
{
    const struct job *j = sched_job_find(s, ref->msg_id, ref->group);
    return j == NULL || j->attempt_id != ref->attempt_id || j->dest == NULL ? PR_SLICE_LIT("") : j->dest->ref.pool;
}

int sched_result(struct sched *s, struct pr_now now, const struct sched_result *result,
                 struct sched_decision *ret_decision)
{
    int rc = 0;
    sched_step_begin(s, now);
    struct job *j = sched_job_find(s, result->ref.msg_id, result->ref.group);
    bool known = j != NULL && j->attempt_id != 0 && j->attempt_id == result->ref.attempt_id &&
                 j->state != SCHED_ISSUING && j->state != SCHED_PROPOSED;
    struct lane *l = known && j->lane != NULL ? j->lane : pr_map_get(&s->lanes_by_id, result->lane);
    if (known && j->state == SCHED_COMMITTING) {
        rc = PR_EEXIST;
    } else if (known && j->state == SCHED_HELD && result->aborted && j->boot_id != l->boot_id) {
        rc = PR_ECLOSED;
        sched_job_release(s, j, true);
    } else if (known && l != NULL) {
        struct flow *f = j->flow;
        struct dest *d = f->queue->dest;
        j->unheard = result->unheard;
        *ret_decision = (struct sched_decision){.current = true};
        decide(s, j, result, j->attempt + 1, ret_decision);
        if (l->connection != 0 && j->boot_id != l->boot_id) /* the deliverer crashed, and the host has not asked for a delay */
            ret_decision->next_due_ms = pr_wall_add(now.wall, SCHED_ABORTED_MS).ms;
        ret_decision->uncounted = j->probe && result->unreached && j->key.due_ms > now.wall.ms;
        if (ret_decision->uncounted)
            ret_decision->next_due_ms = j->key.due_ms;
        sched_probe_result(s, j, result);
        j->deferred = result->pending_left || result->aborted;
        if (!result->aborted)
            d->watch = (struct dest_watch){0};
        sched_job_move(s, j, SCHED_COMMITTING, l);
        if (!result->untried) {
            d->site_failures = result->site_failure || result->aborted ? d->site_failures + 1 : 0;
            d->failed_bytes = j->size_bytes;
        }
        sched_quota_refill(s, f->queue);
        sched_flow_update(s, f);
        sched_dispatch(s, d);
    } else {
        /* The attempt belongs to an older leader, or was given up: the state machine decides what still counts. */
        s->n_unknown++;
        *ret_decision = (struct sched_decision){.current = false};
        decide(s, j, result, j != NULL ? j->attempt + 1 : 1, ret_decision);
    }
    sched_step_end(s);
    return rc;
}

bool sched_withdraw(struct sched *s, struct pr_now now, const struct sched_ref *ref)
{
    sched_step_begin(s, now);
    struct job *j = sched_job_find(s, ref->msg_id, ref->group);
    bool found = j != NULL && j->attempt_id == ref->attempt_id && j->state == SCHED_INFLIGHT;
    if (found) {
        struct flow *f = j->flow;
        j->credit = sched_credit_find(s, j->lane, j->dest);
        sched_credit_give_back(j);
        j->unsent = true;
        if (j->wallet != NULL)
            sched_quota_job_ends(s, j);
        sched_job_move(s, j, SCHED_COMMITTING, j->lane);
        sched_flow_update(s, f);
        sched_dispatch(s, f->queue->dest);
    }
    sched_step_end(s);
    return found;
}

void sched_result_done(struct sched *s, struct pr_now now, const struct sched_ref *ref, bool ok)
{
    sched_step_begin(s, now);
    struct job *j = sched_job_find(s, ref->msg_id, ref->group);
    if (j != NULL && j->attempt_id == ref->attempt_id && j->state == SCHED_COMMITTING) {
        struct flow *f = j->flow;
        struct lane *l = j->lane;
        if (ok) /* its row still exists, because another attempt was current */
            sched_job_move(s, j, SCHED_READY, NULL);
        else if (l->connection != 0 && l->inventoried && l->connection == j->connection)
            sched_job_move(s, j, SCHED_INFLIGHT, l);
        else
            sched_job_move(s, j, SCHED_HELD, l);
        sched_flow_update(s, f);
        sched_dispatch(s, f->queue->dest);
    }
    sched_step_end(s);
}
