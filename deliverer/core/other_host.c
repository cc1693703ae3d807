#include "deliverer/core/other_host.h"

static bool put_off(const struct dlv_result *r)
{
    return r->decided && ((r->outcome == MAIL_OUTCOME_TEMP && r->code >= 400) || r->outcome == MAIL_OUTCOME_UNKNOWN);
}

static bool any_put_off(const struct dlv_mail *m)
{
    for (size_t i = 0; i < m->group->n_rcpts; i++)
        if (put_off(&m->results[i]))
            return true;
    return false;
}

const struct dlv_result *dlv_first_answer_to_content(const struct dlv_mail *m)
{
    for (size_t i = 0; i < m->group->n_rcpts; i++)
        if (put_off(&m->results[i]) && m->results[i].stage == MAIL_STAGE_BODY)
            return &m->results[i];
    return NULL;
}

bool dlv_first_answer_may_resend(const struct dlv_result *r, enum refusal_cause cause, bool retried)
{
    return r->outcome == MAIL_OUTCOME_UNKNOWN || cause == REFUSAL_UNKNOWN || (cause == REFUSAL_MESSAGE && retried);
}

bool dlv_first_answer_keep(const struct dlv_mail *m, const struct dlv_habits *h, const struct dlv_target *target,
                           pr_mono now, struct dlv_first_answer *ret)
{
    size_t size = m->group->n_rcpts * sizeof *m->results;
    if (m->rule.len > 0 || m->stage < MAIL_STAGE_MAIL || !any_put_off(m) ||
        dlv_habits_agree(h, &target->addr, target->port, now))
        return false;
    for (size_t i = 0; i < m->group->n_rcpts; i++)
        if (m->results[i].decided && m->results[i].outcome == MAIL_OUTCOME_DELIVERED)
            return false;
    *ret = (struct dlv_first_answer){*target, pr_arena_alloc(m->arena, size)};
    memcpy(ret->results, m->results, size);
    return true;
}

void dlv_first_answer_reopen(struct dlv_mail *m)
{
    for (size_t i = 0; i < m->group->n_rcpts; i++)
        if (put_off(&m->results[i]))
            m->results[i].decided = false;
}

void dlv_first_answer_restore(const struct dlv_first_answer *a, struct dlv_mail *m)
{
    for (size_t i = 0; i < m->group->n_rcpts; i++) {
        struct dlv_result *r = &m->results[i];
        if (put_off(&a->results[i]) && (!r->decided || (r->code == 0 && r->outcome == MAIL_OUTCOME_TEMP)))
            *r = a->results[i];
    }
}

void dlv_first_answer_compare(const struct dlv_first_answer *a, struct dlv_mail *m, struct dlv_habits *h, pr_mono now)
{
    if (any_put_off(m))
        dlv_habits_agreed(h, &a->target.addr, a->target.port, now);
    dlv_first_answer_restore(a, m);
}
