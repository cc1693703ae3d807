#include "ingress/core/admission.h"

#include "common/base/shares/fair.h"
#include "common/customers/plan.h"

static struct ing_denial later(const char *rule, const char *text)
{
    return (struct ing_denial){rule, {451, "4.3.0", text}, 503, "unavailable", 5};
}

static struct ing_denial limited(const char *rule, const char *code, unsigned retry_after_s, const char *text)
{
    return (struct ing_denial){rule, {452, "4.7.1", text}, 429, code, retry_after_s};
}

/* A client that waits for longer than the refill would stay below its rate. */
static unsigned rate_retry_s(const struct ing_admission *a)
{
    enum { MOST_S = 30 };
    uint64_t half_s = a->refill_ms / 2000;
    return a->refill_ms == 0 || half_s > MOST_S ? MOST_S : half_s > 0 ? (unsigned)half_s : 1;
}

/* The shard applies the same rule to what is queued, which only it knows. */
static bool fits_empty_queue(const struct ing_admission *a)
{
    uint64_t before_last = a->batch_messages == 0 ? 0 : a->batch_messages - 1;
    uint64_t messages = pr_fair_unreserved(a->queue_messages, a->reserve_percent);
    uint64_t bytes = pr_fair_unreserved(a->queue_bytes, a->reserve_percent);
    return plan_has_room(messages, before_last) && plan_has_room(bytes, before_last * a->message_bytes);
}

struct ing_denial ing_admit(const struct ing_admission *a)
{
    static const char too_large[] = "This batch is larger than the queue limit of this account: send smaller ones";
    if (a->owned == ING_OWNED_REVOKED)
        return (struct ing_denial){ING_RULE_CREDENTIAL, {530, "5.7.0", a->text}, 401, "unauthorized", 0};
    if (a->owned == ING_OWNED_NO)
        return (struct ing_denial){ING_RULE_OWN_DOMAINS, {550, "5.7.1", a->text}, 403, "sender_refused", 0};
    if (a->owned == ING_OWNED_UNKNOWN)
        return later(ING_RULE_OWN_DOMAINS, "Your sending domains cannot be looked up now, try again later");
    if (a->suppressed) {
        const struct mail_reply reply = {550, pr_mail_cause_status(a->cause), pr_mail_cause_text(a->cause)};
        return (struct ing_denial){"suppression", reply, 422, "suppressed", 0};
    }
    if (!fits_empty_queue(a))
        return (struct ing_denial){"too_large", {552, "5.3.4", too_large}, 413, "too_large", 0};
    switch (a->exceeded) {
    case ING_LIMIT_UNKNOWN:
        return later("rates_unanswered", "The limits of this account cannot be checked now, try again later");
    case ING_LIMIT_RATE:
        return limited("rate", "rate_limited", rate_retry_s(a), a->text);
    case ING_LIMIT_INTAKE_RATE:
        return limited("intake_rate", "rate_limited", rate_retry_s(a),
                       "This account has reached its intake rate, try again later");
    case ING_LIMIT_MONTHLY_QUOTA:
        return limited("monthly_quota", "monthly_quota", 3600,
                       a->reserve_percent == 0
                           ? "This would exceed the monthly quota of this account"
                           : "This would exceed the monthly quota of this account for mail that is not transactional");
    case ING_LIMIT_NONE:
        break;
    }
    return (struct ing_denial){0};
}
