/* hearing.c - what a host means by a refusal, where the rules for replies say more than its code does (common/delivery/replies). A
 * refusal that is about us, like a block of our address, never returns a message to its sender, whatever its code. */
#include "common/delivery/replies/failure.h"
#include "common/delivery/replies/replies.h"
#include "deliverer/core/quiet.h"
#include "deliverer/shell/connect/conn.h"
#include "deliverer/shell/link/hearing.h"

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

static void ask(struct conn *c, const struct pr_conf_reply *r, struct dlv_verdict *v)
{
    static const enum mail_silence abouts[] = {
        [PR_ABOUT_RECIPIENT] = MAIL_SILENCE_RECIPIENT, [PR_ABOUT_SENDER] = MAIL_SILENCE_SENDER, [PR_ABOUT_DKIM] = MAIL_SILENCE_DKIM,
        [PR_ABOUT_TENANT] = MAIL_SILENCE_TENANT,       [PR_ABOUT_SOURCE] = MAIL_SILENCE_SOURCE, [PR_ABOUT_SITE] = MAIL_SILENCE_SITE,
        [PR_ABOUT_DOMAIN] = MAIL_SILENCE_DOMAIN,       [PR_ABOUT_CAMPAIGN] = MAIL_SILENCE_CAMPAIGN,
    };
    v->wait_ms = r->for_ms;
    v->about = r->then == PR_REPLY_ALERT ? MAIL_SILENCE_ALERT : abouts[r->about];
    if (r->then == PR_REPLY_SLOW)
        v->heed = (struct mail_heed){MAIL_HEED_SLOW, r->rate.count, r->rate.per_ms};
    else if (r->then == PR_REPLY_OTHER_SOURCE)
        v->heed.how = MAIL_HEED_MOVE;
    if (v->about != MAIL_SILENCE_SENDER && v->about != MAIL_SILENCE_DKIM)
        return;
    pr_buf_clear(&c->named);
    pr_replies_domain(c->set->replies, r, v->code, v->text, &c->named);
    v->named = pr_buf_slice(&c->named);
}

/* The class of the refusal comes before its code. The scope stays: one reply without a rule holds back no other mail. */
static void heed_class(struct conn *c, struct dlv_verdict *v)
{
    if (v->outcome != MAIL_OUTCOME_PERM && v->stage < MAIL_STAGE_DATA)
        return;
    enum pr_failure f = pr_failure_at(c->set->replies, v->stage, pr_slice_str(c->host), v->code, PR_SLICE_LIT(""), v->text);
    v->says_dead = pr_failure_is_dead_address(f);
    if (v->outcome == MAIL_OUTCOME_PERM && pr_failure_defers(f)) {
        v->outcome = MAIL_OUTCOME_TEMP;
        set_status(v, '4', "4.7.0");
    }
}

void dlv_hear(void *conn, struct dlv_verdict *v)
{
    struct conn *c = conn;
    const struct pr_conf_reply *r = pr_replies_find(c->set->replies, pr_slice_str(c->host), v->code, v->text, NULL);
    heed_class(c, v);
    if (r == NULL)
        return;
    v->rule = pr_slice_str(r->name);
    if (pr_conf_reply_lasts(r))
        ask(c, r, v);
    if (r->then == PR_REPLY_ALERT && r->about <= PR_ABOUT_MESSAGE)
        return; /* the code decides */
    v->scope = scope_of(r->about);
    v->hold = r->then == PR_REPLY_HOLD;
    v->outcome = r->then == PR_REPLY_BOUNCE ? MAIL_OUTCOME_PERM : MAIL_OUTCOME_TEMP;
    if (r->then == PR_REPLY_BOUNCE)
        set_status(v, '5', "5.7.0");
    else
        set_status(v, '4', "4.7.0");
}
