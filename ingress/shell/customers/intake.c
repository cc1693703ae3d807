#include "ingress/shell/customers/intake.h"

#include "common/base/alloc.h"
#include "common/customers/plan.h"
#include "common/link/customers.h"
#include "common/sys/clock.h"
#include "ingress/shell/checks/rates.h"
#include "ingress/shell/worker_internal.h"

static const uint64_t month_ms = UINT64_C(31) * 24 * 3600 * 1000;

static const struct intake_refusal too_fast = {
    "intake_rate",
    {452, "4.7.1", "This account has reached its intake rate, try again later"},
    429,
    "rate_limited",
    30};
static const struct intake_refusal over_quota = {
    "monthly_quota", {452, "4.7.1", "This would exceed the monthly quota of this account"}, 429, "monthly_quota", 3600};
static const struct intake_refusal unanswered = {
    "rates_unanswered",
    {451, "4.3.0", "The limits of this account cannot be checked now, try again later"},
    503,
    "unavailable",
    5};

static void conclude(struct intake *in)
{
    if (in->ask.verdict == ING_RATE_UNANSWERED)
        in->refusal = &unanswered;
    if (in->ask.verdict != ING_RATE_REFUSED)
        return;
    in->refusal = in->ask.by == &in->quota ? &over_quota : &too_fast;
    pr_metric_add(in->worker->shared->metrics, IM_RATE_LIMITED, ING_RATE_RECIPIENTS, ING_RATE_TENANT, 0, 1);
}

static void on_decided(struct ing_rate_ask *ask)
{
    struct intake *in = ask->owner;
    conclude(in);
    in->done(in->data);
}

static void need(struct intake *in, const char *limit, struct cust_rate rate, struct ing_rate_rule *rule)
{
    struct pr_buf name = {0};
    if (rate.count == 0)
        return;
    *rule = (struct ing_rate_rule){.limit = {rate.count, rate.per_ms, rate.count}, .resumes = true};
    const struct ing_rate_match match = {rule, plan_counter(limit, in->lookup.object, &name)};
    ing_rate_need(ing_rates_book(in->worker->rates), &in->ask, &match, 1, PR_MAX(in->recipients, UINT64_C(1)),
                  in->recipients == 0, pr_clock_now().mono);
    in->limited = true;
    pr_buf_fini(&name);
}

static bool take(struct intake *in)
{
    in->refusal = in->lookup.state == CUST_UNKNOWN ? &unanswered : NULL;
    if (in->lookup.state != CUST_FOUND)
        return true;
    const struct cust_tenant *plan = &in->lookup.object->as_tenant;
    need(in, PLAN_MONTHLY, (struct cust_rate){plan->monthly_quota, month_ms}, &in->quota);
    need(in, PLAN_INTAKE, plan->intake_rate, &in->rate);
    if (in->limited && ing_rate_take(ing_rates_book(in->worker->rates), &in->ask, pr_clock_now().mono) == ING_RATE_WAIT)
        return false;
    conclude(in);
    return true;
}

static void on_tenant(struct cust_ask *ask)
{
    struct intake *in = ask->owner;
    if (take(in))
        in->done(in->data);
}

bool ing_intake_take(struct intake *in, struct pr_slice tenant)
{
    in->refusal = NULL;
    in->limited = false;
    in->lookup = (struct cust_ask){.answered = on_tenant, .owner = in};
    ing_rate_ask_init(&in->ask);
    in->ask.owner = in;
    in->ask.decided = on_decided;
    return pr_customers_ask(in->worker->customers, CUST_TENANT, tenant, &in->lookup) != CUST_WAIT && take(in);
}

void ing_intake_cancel(struct intake *in)
{
    pr_customers_cancel(in->worker->customers, &in->lookup);
    ing_rate_cancel(ing_rates_book(in->worker->rates), &in->ask);
}
