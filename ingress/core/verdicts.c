#include "ingress/core/verdicts.h"

enum { HARMFUL_MS = 60 * 60 * 1000 };

void ing_verdict_refuse(struct ing_verdict *v, enum ing_refusal_id id, const char *rule)
{
    v->reply = &ing_refusals[id].reply;
    v->reason = ing_refusals[id].reason;
    v->rule = pr_slice_str(rule);
}

bool ing_verdict_sender_login(struct ing_verdict *v, enum ing_sender_login rule, struct pr_slice login, bool allowed)
{
    if (login.len == 0 || allowed)
        return false;
    if (rule == ING_SENDER_LOGIN_REJECT)
        ing_verdict_refuse(v, ING_R_SENDER_LOGIN, "sender_login");
    return rule == ING_SENDER_LOGIN_WARN;
}

bool ing_verdict_harmful(struct ing_verdict *v, uint64_t uptime_ms)
{
    if (uptime_ms > HARMFUL_MS)
        return false;
    ing_verdict_refuse(v, ING_R_HARMFUL, NULL);
    return true;
}

void ing_verdict_aliases(struct ing_verdict *v, enum mail_rewrite_state state)
{
    if (state == MAIL_REWRITE_UNKNOWN)
        ing_verdict_refuse(v, ING_R_USER, "rewrite");
    else if (state != MAIL_REWRITE_DONE)
        ing_verdict_refuse(v, state == MAIL_REWRITE_FAILED ? ING_R_LOOKUP : ING_R_ALIASES, "rewrite");
}

/* Only "no such user" counts: a full mailbox (5.2.2) may have room tomorrow. */
void ing_verdict_callout(struct ing_verdict *v, const struct mail_callout_answer *answer)
{
    if (answer == NULL || answer->says != MAIL_CALLOUT_NO)
        return;
    if (answer->enhanced.len == 0 || pr_slice_starts(answer->enhanced, PR_SLICE_LIT("5.1.")))
        ing_verdict_refuse(v, ING_R_USER, "recipients");
}

bool ing_unverified_applies(const struct mail_address *a, const struct ing_question *q, const char *callout_sender)
{
    /* Another server asks about the sender of our callouts. If we asked back, each would wait for the other. */
    bool about_us = callout_sender != NULL && q->to != NULL && pr_slice_ieq_str(q->to->path.text, callout_sender);
    return a->kind == MAIL_ADDRESS_DOMAIN && !about_us; /* not postmaster or an address literal */
}

/* An address with several aliases exists. */
const char *ing_unverified_aliases(enum mail_rewrite_state state, size_t n_results, bool sender)
{
    if (state == MAIL_REWRITE_DONE)
        return n_results == 1 ? NULL : "DUNNO";
    if (state == MAIL_REWRITE_UNKNOWN)
        return sender ? "550 5.1.7 User unknown" : "550 5.1.1 User unknown";
    return "451 4.3.0 Address lookup failed, try again later";
}

/* As Postfix has them: 5.1.7 and 4.1.7 are about a sender (RFC 3463). */
void ing_unverified_callout(const struct mail_callout_answer *answer, bool sender, struct pr_buf *out)
{
    unsigned detail = sender ? 7 : 1;
    if (answer == NULL)
        pr_buf_printf(out, "450 4.1.%u Unverified address: verification is in progress", detail);
    else if (answer->says == MAIL_CALLOUT_YES)
        pr_buf_str(out, "DUNNO");
    else if (answer->says == MAIL_CALLOUT_NO)
        pr_buf_printf(out, "550 5.1.%u Undeliverable address: %.*s", detail, PR_SLICE_ARG(answer->text));
    else
        pr_buf_printf(out, "450 4.1.%u Unverified address: %.*s", detail, PR_SLICE_ARG(answer->text));
}
