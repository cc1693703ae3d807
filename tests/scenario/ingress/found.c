/* found.c - `VERDICT found WHAT`: what a check has found goes through ingress/core/verdicts.h.
 *
 *   foreign-sender off|warn|reject   the login may not use the sender; the word is ingress.auth.sender_login
 *   harmful MINUTES                  the transaction has crashed the process, which has run so long since
 *   aliases ALIASES                  one, several, unknown, failed or loop
 *   callout ANSWER                   of the next hop: yes, none, or no or later with STATUS (- for none) and TEXT
 *   unverified ALIASES [ANSWER]      unverified_sender at MAIL, unverified_recipient at RCPT; callouts come from
 *                                    callout@ours.test */
#include "host.h"

#include "ingress/core/verdicts.h"

static unsigned one_of(struct run *r, struct pr_slice *text, const char *words)
{
    struct pr_slice word = pr_slice_cut(*text, ' ', text), rest = pr_slice_str(words);
    for (unsigned i = 0; rest.len > 0; i++)
        if (pr_slice_eq(pr_slice_cut(rest, ' ', &rest), word))
            return i;
    host_fail(r, "expected one of", words);
    return 0;
}

static uint64_t number(struct run *r, struct pr_slice word)
{
    uint64_t n = 0;
    if (pr_parse_u64(word, UINT32_MAX, &n) != 0)
        host_fail(r, "found", "not a number");
    return n;
}

static enum mail_rewrite_state aliases(struct run *r, struct pr_slice *text, size_t *ret_n)
{
    static const enum mail_rewrite_state states[] = {MAIL_REWRITE_DONE, MAIL_REWRITE_DONE, MAIL_REWRITE_UNKNOWN,
                                                     MAIL_REWRITE_FAILED, MAIL_REWRITE_LOOP};
    unsigned i = one_of(r, text, "one several unknown failed loop");
    *ret_n = i < 2 ? i + 1 : 0;
    return states[i];
}

static const struct mail_callout_answer *answer(struct run *r, struct pr_slice text, struct mail_callout_answer *a)
{
    a->says = (enum mail_callout)one_of(r, &text, "yes no later none");
    a->enhanced = pr_slice_cut(text, ' ', &a->text);
    if (pr_slice_eq_str(a->enhanced, "-"))
        a->enhanced.len = 0;
    return a->says == MAIL_CALLOUT_NR ? NULL : a;
}

static void unverified(struct run *r, struct pr_slice text)
{
    const struct ing_question *q = r->question;
    struct mail_callout_answer a;
    size_t n;
    if (!ing_unverified_applies(q->to != NULL ? &q->to->path : &q->from->path, q, "callout@ours.test"))
        return;
    enum mail_rewrite_state state = aliases(r, &text, &n);
    const char *action = ing_unverified_aliases(state, n, q->to == NULL);
    pr_buf_clear(&r->action);
    if (action != NULL)
        pr_buf_str(&r->action, action);
    else
        ing_unverified_callout(answer(r, text, &a), q->to == NULL, &r->action);
    struct pr_slice rest = pr_slice_str(pr_buf_cstr(&r->action));
    if (pr_slice_eq_str(rest, "DUNNO"))
        return;
    r->refusal.code = (uint16_t)number(r, pr_slice_cut(rest, ' ', &rest));
    r->refusal.enhanced = pr_arena_cstr(&r->texts, pr_slice_cut(rest, ' ', &rest));
    r->refusal.text = rest.ptr;
    r->verdict.reply = &r->refusal;
}

void host_found(struct run *r, struct pr_slice text)
{
    struct mail_callout_answer a;
    size_t n;
    switch (one_of(r, &text, "foreign-sender harmful aliases callout unverified")) {
    case 0:
        (void)ing_verdict_sender_login(&r->verdict, (enum ing_sender_login)one_of(r, &text, "off warn reject"),
                                       ing_session_login(r->s), false);
        break;
    case 1:
        (void)ing_verdict_harmful(&r->verdict, number(r, text) * 60 * 1000);
        break;
    case 2:
        ing_verdict_aliases(&r->verdict, aliases(r, &text, &n));
        break;
    case 3:
        ing_verdict_callout(&r->verdict, answer(r, text, &a));
        break;
    default:
        unverified(r, text);
    }
}
