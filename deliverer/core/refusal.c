#include "deliverer/core/refusal.h"

static enum mail_scope scope_of(enum pr_reply_about about)
{
    switch (about) {
    case PR_ABOUT_SOURCE:
    case PR_ABOUT_SITE:
        return MAIL_SCOPE_SITE;
    case PR_ABOUT_MESSAGE:
    case PR_ABOUT_SENDER:
    case PR_ABOUT_DKIM:
    case PR_ABOUT_TENANT:
    case PR_ABOUT_DOMAIN:
    case PR_ABOUT_CAMPAIGN:
        return MAIL_SCOPE_MESSAGE;
    case PR_ABOUT_RECIPIENT:
        break;
    }
    return MAIL_SCOPE_RCPT;
}

static void set_status(struct dlv_verdict *v, char class_, const char *otherwise)
{
    if (v->enhanced.len == 0 || v->enhanced.ptr[0] != class_)
        v->enhanced = pr_slice_str(otherwise);
}

static void ask(struct dlv_verdict *v, const struct dlv_rule *r)
{
    static const enum mail_silence abouts[] = {
        [PR_ABOUT_RECIPIENT] = MAIL_SILENCE_RECIPIENT, [PR_ABOUT_SENDER] = MAIL_SILENCE_SENDER,
        [PR_ABOUT_DKIM] = MAIL_SILENCE_DKIM,           [PR_ABOUT_TENANT] = MAIL_SILENCE_TENANT,
        [PR_ABOUT_SOURCE] = MAIL_SILENCE_SOURCE,       [PR_ABOUT_SITE] = MAIL_SILENCE_SITE,
        [PR_ABOUT_DOMAIN] = MAIL_SILENCE_DOMAIN,       [PR_ABOUT_CAMPAIGN] = MAIL_SILENCE_CAMPAIGN,
    };
    v->wait_ms = r->for_ms;
    v->about = r->then == PR_REPLY_ALERT ? MAIL_SILENCE_ALERT : abouts[r->about];
    if (r->then == PR_REPLY_SLOW)
        v->heed = (struct mail_heed){MAIL_HEED_SLOW, r->rate_count, r->rate_per_ms};
    else if (r->then == PR_REPLY_OTHER_SOURCE)
        v->heed.how = MAIL_HEED_MOVE;
}

bool dlv_refusal_needs_class(const struct dlv_verdict *v)
{
    return v->outcome == MAIL_OUTCOME_PERM || v->stage >= MAIL_STAGE_DATA;
}

void dlv_refusal_class(struct dlv_verdict *v, bool dead_address, bool defers)
{
    v->says_dead = dead_address;
    if (v->outcome == MAIL_OUTCOME_PERM && defers) {
        v->outcome = MAIL_OUTCOME_TEMP;
        set_status(v, '4', "4.7.0");
    }
}

bool dlv_refusal_rule(struct dlv_verdict *v, const struct dlv_rule *r)
{
    v->rule = r->name;
    if (pr_reply_lasts(r->then))
        ask(v, r);
    if (r->then == PR_REPLY_ALERT && r->about <= PR_ABOUT_MESSAGE)
        return false; /* the code decides */
    v->scope = scope_of(r->about);
    v->hold = r->then == PR_REPLY_HOLD;
    v->outcome = r->then == PR_REPLY_BOUNCE ? MAIL_OUTCOME_PERM : MAIL_OUTCOME_TEMP;
    if (r->then == PR_REPLY_BOUNCE)
        set_status(v, '5', "5.7.0");
    else
        set_status(v, '4', "4.7.0");
    return pr_reply_lasts(r->then) && (v->about == MAIL_SILENCE_SENDER || v->about == MAIL_SILENCE_DKIM);
}

static bool has_any(struct pr_slice text, const char *const *words)
{
    for (; *words != NULL; words++)
        for (size_t at = 0; at < text.len; at++)
            if (pr_slice_istarts(pr_slice_from(text, at), pr_slice_str(*words)))
                return true;
    return false;
}

/* A reply that repeats an address is about that, and senders choose its words. */
bool dlv_refusal_over_quota(struct dlv_verdict *v)
{
    static const char *const allowances[] = {"daily ", "monthly ", "per day", "sending quota", "credits ", NULL};
    static const char *const used_up[] = {" exceeded", " reached", NULL};
    if (!has_any(v->text, allowances) || !has_any(v->text, used_up) || pr_slice_find(v->text, '@') != SIZE_MAX)
        return false;
    const struct dlv_rule rule = {.name = PR_SLICE_LIT(DLV_RULE_RELAY_QUOTA),
                                  .about = PR_ABOUT_SOURCE,
                                  .then = PR_REPLY_WAIT,
                                  .for_ms = DLV_RELAY_QUOTA_MS};
    (void)dlv_refusal_rule(v, &rule);
    return true;
}
