/* RCPT TO (RFC 5321 4.1.1.3): checks the syntax, then whether the client may send there, then the number of recipients.
 * Only the parsed mailbox decides about relaying; see relay.h. */
#include "common/base/alloc.h"
#include "common/mail/suppression.h"
#include "ingress/core/session_internal.h"

/* Refuses this recipient and keeps the others. */
static void cmd_rcpt_refuse(struct ing_session *s, enum ing_refusal_id id, struct pr_slice who)
{
    s->tx->rcpt_refused = true;
    ing_refuse(s, ING_AT_RCPT, id, who);
}

void ing_checked_rcpt(struct ing_session *s, const struct ing_question *q, const struct ing_verdict *v)
{
    struct pr_slice who = q->to->path.text;
    if (v->reply != NULL) {
        s->tx->rcpt_refused = true;
        ing_refuse_verdict(s, ING_AT_RCPT, v, who);
    } else if (q->relays && !v->relay) {
        cmd_rcpt_refuse(s, ING_R_RELAY, who);
    } else if (ing_tx_is_full(s, q->to, v->mailboxes, v->n_mailboxes)) {
        cmd_rcpt_refuse(s, ING_R_TOO_MANY_RCPTS, who); /* RFC 5321 4.5.3.1.10, as above */
    } else if (!ing_tx_add_rcpts(s, q->to, v->mailboxes, v->owners, v->n_mailboxes)) {
        cmd_rcpt_refuse(s, ING_R_MEMORY, who);
    } else {
        s->tx->smtputf8 = q->smtputf8;
        if (ing_state(s) == ING_MAIL)
            ing_move(s, ING_RCPT, "rcpt");
        ing_reply(s, 250, "2.1.5", "Ok");
    }
}

void ing_cmd_rcpt(struct ing_session *s, struct pr_slice args)
{
    struct mail_to to;
    struct mail_reply refusal;
    unsigned ext = (s->extended ? s->o->ext : 0) | ing_forgiven(s) | (s->o->forgives_utf8[ing_relays(s)] ? MAIL_FORGIVE_UTF8 : 0);
    args = ing_hold(s, ING_AT_RCPT, args);
    int rc = pr_mail_command_to(args, ext, s->tx->smtputf8, &to, &refusal);
    bool bare = rc != 0 && ing_path_add_origin(s, &args);
    if (bare || (rc == 0 && ing_path_replace_literal(s, &to.path, &args)))
        rc = pr_mail_command_to(args, ext, s->tx->smtputf8, &to, &refusal);
    if (rc != 0) {
        s->tx->rcpt_refused = true;
        ing_refuse_reply(s, ING_AT_RCPT, refusal.code == 553 ? ING_WHY_ADDRESS : ING_WHY_SYNTAX, &refusal, args);
        return;
    }
    bool relays = s->o->relay != NULL && !ing_relays(s) && ing_relay_is_foreign(s->o->relay, &to.path, false);
    if (relays && !s->o->relay_by_verdict) {
        cmd_rcpt_refuse(s, ING_R_RELAY, to.path.text);
        return;
    }
    if (s->o->judges && !s->tx->leaves)
        s->tx->leaves = s->o->relay == NULL || ing_relay_decide(s->o->relay, false, &to.path) == ING_RELAY_REFUSED;
    /* RFC 5321 4.5.3.1.10: recipients over the limit get a temporary refusal, the others are kept. */
    if (s->tx->n_given >= s->o->recipients_max) {
        cmd_rcpt_refuse(s, ING_R_TOO_MANY_RCPTS, to.path.text);
        return;
    }
    struct ing_question q = ing_question_of(s, ING_AT_RCPT);
    q.to = &to;
    q.smtputf8 = q.smtputf8 || to.path.utf8;
    q.relays = relays;
    q.bare = bare;
    ing_ask(s, &q);
}

size_t ing_session_rcpts_ahead(const struct ing_session *s, struct pr_slice *ret, size_t max)
{
    const struct pr_slice verb = PR_SLICE_LIT("RCPT TO:");
    size_t n = 0;
    for (struct pr_slice in = s->cur, rest; n < max && pr_slice_istarts(in, verb);) {
        struct pr_slice line = pr_slice_cut(in, '\n', &in);
        struct mail_address a;
        if (pr_mail_address_parse(pr_slice_trim(pr_slice_from(line, verb.len)), MAIL_ADDRESS_ALLOW_UTF8, &a, &rest) == 0)
            ret[n++] = a.text;
    }
    return n;
}

void ing_session_foresee(const struct ing_session *s, struct mail_suppress_query *ret)
{
    const struct principal *login = s->login.len > 0 ? &s->party : NULL;
    struct ing_marked m;
    ing_marks_decide(NULL, s->o->party, login, &s->o->pools, &m);
    *ret = (struct mail_suppress_query){.tenant = m.marks.of[MAIL_MARK_TENANT],
                                        .class_ = PR_MIN(ing_top_class(s), m.class_),
                                        .individual = m.may_bypass,
                                        .tenant_open = (ing_marks_may(s->o->party, login) & 1u << MAIL_MARK_TENANT) != 0};
}
