/* The answer to a callout becomes a note for the ingress nodes. */

#include "common/mail/callout.h"
#include "scheduler/shard/shard_notes.h"

enum { LATER_MS = 60 * 1000 };

/* A refusal that is not about the recipient says nothing of it. */
static struct mail_callout_answer answer_of(const struct wire_result *in, const struct wire_rcpt_result *r)
{
    struct mail_callout_answer a = {.code = r->code, .enhanced = r->enhanced, .text = r->diagnostic};
    /* The diagnostic begins with the code and the status again. */
    if (r->code != 0 && a.text.len > 4)
        a.text = pr_slice_from(a.text, 4);
    if (a.enhanced.len > 0 && pr_slice_starts(a.text, a.enhanced))
        a.text = pr_slice_trim(pr_slice_from(a.text, a.enhanced.len));
    a.says = r->outcome == MAIL_OUTCOME_DELIVERED                                   ? MAIL_CALLOUT_YES
             : r->outcome == MAIL_OUTCOME_PERM && in->scope == MAIL_SCOPE_RCPT ? MAIL_CALLOUT_NO
                                                                               : MAIL_CALLOUT_LATER;
    return a;
}

void sched_shard_callout_over(struct shard *s, const struct wire_result *in, struct pr_slice address)
{
    const struct pr_config *c = s->config;
    const struct wire_rcpt_result *r = &in->rcpts[0];
    const struct mail_callout_answer a = answer_of(in, r);
    const uint64_t lifetimes[MAIL_CALLOUT_NR] = {c->ingress.callouts.positive_expire_ms, c->ingress.callouts.negative_expire_ms, LATER_MS};
    struct pr_buf key = {0}, value = {0};
    if (r->outcome == MAIL_OUTCOME_ABORTED)
        return; /* nobody was asked yet */
    pr_mail_callout_key(address, &key);
    pr_mail_callout_format(&a, &value);
    /* While the next hop is down, who existed before still does; who did not may have come meanwhile. */
    struct mail_callout_answer before;
    bool existed = pr_mail_callout_parse(sched_shard_noted(s, pr_buf_slice(&key)), &before) && before.says == MAIL_CALLOUT_YES;
    if (a.says != MAIL_CALLOUT_LATER || !existed)
        sched_shard_note(s, pr_buf_slice(&key), pr_buf_slice(&value), 0, lifetimes[a.says]);
    pr_buf_fini(&key);
    pr_buf_fini(&value);
}
