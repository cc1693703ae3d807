#include "ingress/shell/customers/intake.h"

#include "common/base/alloc.h"
#include "common/customers/plan.h"
#include "common/link/customers.h"
#include "common/sys/clock.h"
#include "ingress/shell/checks/rates.h"
#include "ingress/shell/customers/holder.h"
#include "ingress/shell/spool/refused.h"
#include "ingress/shell/worker_internal.h"

static const uint64_t month_ms = UINT64_C(31) * 24 * 3600 * 1000;

static bool is_denied(struct intake *in)
{
    in->denial = ing_admit(&in->facts);
    return in->denial.rule != NULL;
}

static void warn_of_rate(const struct intake *in)
{
    const struct mail_heard h = {MAIL_EVENT_LIMIT_NEAR, .tenant = in->tenant, .reason = PR_SLICE_LIT("rate_limited")};
    struct pr_buf event = {0};
    for (size_t i = 0; i < in->ask.n && event.len == 0; i++)
        if (in->ask.needs[i].near && in->ask.needs[i].rule == &in->rate)
            pr_mail_heard_encode(&h, &event);
    ing_refused_record(in->worker->spool, pr_buf_slice(&event));
    pr_buf_fini(&event);
}

static void conclude(struct intake *in)
{
    const struct ing_rate_rule *by = in->ask.by;
    struct ing_admission *facts = &in->facts;
    if (in->rates != NULL)
        ing_rates_log_bulk(in->worker, in->rates, &in->ask);
    if (in->ask.verdict == ING_RATE_UNANSWERED) {
        facts->exceeded = in->has_rates ? ING_LIMIT_RATE : ING_LIMIT_UNKNOWN;
        facts->text = "limits cannot be checked now";
    } else if (in->ask.verdict == ING_RATE_REFUSED) {
        facts->exceeded = by == &in->quota  ? ING_LIMIT_MONTHLY_QUOTA
                          : by == &in->rate ? ING_LIMIT_INTAKE_RATE
                                            : ING_LIMIT_RATE;
        facts->text = by->refusal.text;
        facts->refill_ms = by->limit.per_ms * by->limit.burst / by->limit.count;
        pr_metric_add(in->worker->shared->metrics, IM_RATE_LIMITED, by->of, by->by, 0, 1);
    } else if (pr_config_events_on(in->config)) {
        warn_of_rate(in);
    }
    in->denial = ing_admit(facts);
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
    *rule = (struct ing_rate_rule){ING_RATE_RECIPIENTS, ING_RATE_TENANT, .limit = {rate.count, rate.per_ms, rate.count},
                                   .resumes = true};
    const struct ing_rate_match match = {rule, plan_counter(limit, in->lookup.object, &name)};
    ing_rate_need(ing_rates_book(in->worker->rates), &in->ask, &match, 1, PR_MAX(in->recipients, UINT64_C(1)),
                  in->recipients == 0, pr_clock_now().mono);
    in->limited = true;
    pr_buf_fini(&name);
}

static bool take(struct intake *in)
{
    static const struct cust_tenant no_plan;
    const struct cust_tenant *plan = in->lookup.state == CUST_FOUND ? &in->lookup.object->as_tenant : &no_plan;
    unsigned reserve = in->config->ingress.transactional_reserve;
    in->facts.exceeded = in->lookup.state == CUST_UNKNOWN ? ING_LIMIT_UNKNOWN : ING_LIMIT_NONE;
    in->facts.queue_messages = plan->queue_messages;
    in->facts.queue_bytes = plan->queue_bytes;
    in->facts.reserve_percent = plan_reserve(plan, in->facts.class_, reserve);
    if (is_denied(in))
        return true;
    in->ask.reserve_percent = plan_reserve(&no_plan, in->facts.class_, reserve);
    if (in->rates != NULL)
        ing_rates_need_bulk(in->worker->rates, in->rates, &in->ask);
    in->has_rates = in->ask.n > 0;
    in->ask.reserve_percent = in->facts.reserve_percent;
    need(in, PLAN_MONTHLY, (struct cust_rate){plan->monthly_quota, month_ms}, &in->quota);
    need(in, PLAN_INTAKE, plan->intake_rate, &in->rate);
    if (in->ask.n > 0 &&
        ing_rate_take(ing_rates_book(in->worker->rates), &in->ask, pr_clock_now().mono) == ING_RATE_WAIT)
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

static bool ask_plan(struct intake *in)
{
    in->facts.owned = in->inquiry.core.verdict;
    in->facts.text = in->inquiry.core.why.ptr;
    if (is_denied(in))
        return true;
    if (in->tenant.len > 0 &&
        pr_customers_ask(in->worker->customers, CUST_TENANT, in->tenant, &in->lookup) == CUST_WAIT)
        return false;
    return take(in);
}

static void on_owner(void *data)
{
    struct intake *in = data;
    if (ask_plan(in))
        in->done(in->data);
}

bool ing_intake_take(struct intake *in)
{
    in->lookup = (struct cust_ask){.answered = on_tenant, .owner = in};
    ing_rate_ask_init(&in->ask);
    in->ask.owner = in;
    in->ask.decided = on_decided;
    if (in->credential == NULL)
        return ask_plan(in);
    ing_inquiry_begin(&in->inquiry, in->worker, in->config, ing_holder_case(in->credential));
    ing_ownership_sender(&in->inquiry.core, in->sender);
    return ing_inquiry_run(&in->inquiry, on_owner, in) && ask_plan(in);
}

void ing_intake_fini(struct intake *in)
{
    ing_inquiry_fini(&in->inquiry);
    pr_customers_cancel(in->worker->customers, &in->lookup);
    ing_rate_cancel(ing_rates_book(in->worker->rates), &in->ask);
}
