#include "common/http/share.h"

#include "common/net/problems.h"
#include "common/sys/clock.h"

void pr_share_init(struct pr_share *s, struct pr_log *log, struct pr_share_rule rule)
{
    *s = (struct pr_share){.rule = rule, .log = log};
    pthread_mutex_init(&s->lock, NULL);
    pr_fair_init(&s->fair, rule.half_life_ms);
}

void pr_share_fini(struct pr_share *s)
{
    pr_fair_fini(&s->fair);
    pthread_mutex_destroy(&s->lock);
}

bool pr_share_take(struct pr_share *s, struct pr_slice tenant, uint64_t amount)
{
    pthread_mutex_lock(&s->lock);
    pr_fair_age(&s->fair, pr_clock_now().mono.ms);
    bool admitted = pr_fair_used(&s->fair, tenant) + amount <= s->rule.floor ||
                    pr_fair_admits(&s->fair, tenant, amount, s->rule.capacity);
    if (admitted)
        pr_fair_take(&s->fair, tenant, amount);
    pthread_mutex_unlock(&s->lock);
    if (!admitted)
        pr_problem_over_share(s->log, tenant, s->rule.resource);
    return admitted;
}

void pr_share_charge(struct pr_share *s, struct pr_slice tenant, uint64_t amount)
{
    pthread_mutex_lock(&s->lock);
    pr_fair_take(&s->fair, tenant, amount);
    pthread_mutex_unlock(&s->lock);
}

void pr_share_return(struct pr_share *s, struct pr_slice tenant, uint64_t amount)
{
    pthread_mutex_lock(&s->lock);
    pr_fair_return(&s->fair, tenant, amount);
    pthread_mutex_unlock(&s->lock);
}
