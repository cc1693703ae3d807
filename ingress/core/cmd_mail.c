/* MAIL FROM (RFC 5321 4.1.1.2) with SIZE, BODY, SMTPUTF8, RET, ENVID, and times. Refuses as much as possible before the
 * client sends the content: size over the limit, no memory, no queue. */
#include "ingress/core/session_internal.h"

/* Parameters belong to extensions, which only clients that said EHLO may use. */
static unsigned known_ext(const struct ing_session *s)
{
    if (!s->extended)
        return 0;
    unsigned ext = s->o->ext | (s->o->auth != ING_AUTH_OFF ? (unsigned)MAIL_EXT_AUTH : 0);
    return s->tls_active ? ext : ext & ~(unsigned)MAIL_EXT_REQUIRETLS;
}

/* RFC 4865 3: future release is for submission; strangers may not keep their mail in our queue. */
static bool timing_ok(struct ing_session *s, const struct mail_from *from, struct mail_timing *ret)
{
    enum mail_timing_fault fault = pr_mail_timing_make(&from->timing, &s->o->timing, s->now.wall, ret);
    struct mail_reply no = {fault == MAIL_TIMING_TOO_SOON ? 555 : 501, "5.5.4", pr_mail_timing_faults[fault]};
    if (fault == MAIL_TIMING_OK && ret->release.ms != 0 && !ing_relays(s))
        no = (struct mail_reply){550, "5.7.1", "Log in to use future release"};
    else if (fault == MAIL_TIMING_OK)
        return true;
    ing_refuse_reply(s, ING_AT_MAIL, no.code == 501 ? ING_WHY_SYNTAX : ING_WHY_POLICY, &no, from->path.text);
    return false;
}

void ing_checked_mail(struct ing_session *s, const struct ing_question *q, const struct ing_verdict *v)
{
    const struct mail_from *from = q->from;
    struct pr_slice who = from->path.text;
    struct mail_timing timing;
    if (v->reply != NULL) {
        ing_refuse_verdict(s, ING_AT_MAIL, v, who);
        return;
    }
    if (!timing_ok(s, from, &timing))
        return;
    enum ing_spool_status status = s->ops->spool_check(s->data, q->size_bytes);
    if (status != ING_SPOOL_OK) {
        ing_refuse(s, ING_AT_MAIL, ing_refusal_of_spool(status), who);
        return;
    }
    ing_tx_begin(s, from, v->n_mailboxes > 0 ? v->mailboxes[0] : who);
    if ((s->o->ext & MAIL_EXT_IMPORT) != 0 && !ing_import_begin(s, from)) {
        ing_tx_drop(s);
        return;
    }
    if (!ing_tx_reserve(s, 0)) {
        ing_refuse(s, ING_AT_MAIL, ING_R_MEMORY, who);
        ing_tx_drop(s);
        return;
    }
    ing_move(s, ING_MAIL, "mail");
    /* RFC 6710 4.1 */
    bool lowered = timing.priority > 0 && ing_top_class(s) != MAIL_CLASS_TRANSACTIONAL;
    timing.priority = lowered ? 0 : timing.priority;
    s->tx->timing = timing;
    ing_reply(s, 250, lowered ? "2.3.6" : "2.1.0", lowered ? "0 is the priority of this message: you may not raise it" : "Ok");
}

void ing_cmd_mail(struct ing_session *s, struct pr_slice args)
{
    struct mail_from from;
    struct mail_reply refusal;
    if (s->o->auth == ING_AUTH_REQUIRED && s->login.len == 0) {
        ing_refuse(s, ING_AT_MAIL, ING_R_NEED_AUTH, pr_slice("", 0));
        return;
    }
    if (s->o->messages_max > 0 && s->accepted >= s->o->messages_max) {
        ing_refuse_and_close(s, ING_AT_MAIL, ING_R_TOO_MANY_MESSAGES, ING_CLOSE_REFUSED);
        return;
    }
    args = ing_hold(s, ING_AT_MAIL, args);
    unsigned forgiven = ing_forgiven(s) | (s->o->forgives_utf8[ing_relays(s)] ? MAIL_FORGIVE_UTF8 : 0);
    int rc = pr_mail_command_from(args, known_ext(s) | forgiven, &from, &refusal);
    bool bare = rc != 0 && ing_path_add_origin(s, &args);
    if (bare)
        rc = pr_mail_command_from(args, known_ext(s) | forgiven, &from, &refusal);
    if (rc != 0) {
        ing_refuse_reply(s, ING_AT_MAIL, refusal.code == 553 ? ING_WHY_ADDRESS : ING_WHY_SYNTAX, &refusal, args);
        return;
    }
    /* RFC 1870 6.1 */
    if (from.has_size && from.size_bytes > s->o->message_size_max) {
        ing_refuse(s, ING_AT_MAIL, ING_R_SIZE, from.path.text);
        return;
    }
    struct ing_question q = {.stage = ING_AT_MAIL, .helo = s->helo, .from = &from, .bare = bare, .smtputf8 = from.smtputf8,
                             .size_bytes = from.has_size ? from.size_bytes : 0};
    ing_ask(s, &q);
}
