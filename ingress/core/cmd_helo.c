/* EHLO and HELO (RFC 5321 4.1.1.1). The name is only quoted in headers and logs, so any word is accepted; a transaction
 * under way is dropped. The extensions offered depend on the listener and on whether TLS is up (RFC 3207 4.2). */
#include "common/mail/text.h"
#include "ingress/core/session_internal.h"

/* Clients that may send mail through us can give any name: some programs send the computer's name, such as "My PC" or
 * one in Cyrillic. Others must give one word. */
static bool read_name(const struct ing_session *s, struct pr_slice args, struct pr_buf *out)
{
    bool good = pr_mail_helo_word(args) || (ing_may_submit(s) && args.len > 0 && args.len <= MAIL_DOMAIN_MAX);
    if (good)
        pr_mail_text_clean(args, true, out);
    return good;
}

static void ask(struct ing_session *s, struct pr_slice name)
{
    struct ing_question q = {.stage = ING_AT_HELO, .helo = ing_hold(s, ING_AT_HELO, name)};
    ing_ask(s, &q);
}

static void begin(struct ing_session *s, struct pr_slice args)
{
    /* RFC 2920 3.1: both end a group, so a client must not send anything after them before the reply. */
    if (s->o->refuse_early_talkers && s->cur.len > 0) {
        ing_refuse_and_close(s, ING_AT_HELO, ING_R_EARLY_EHLO, ING_CLOSE_REFUSED);
        return;
    }
    struct pr_buf name = {NULL, 0, 0};
    if (!read_name(s, args, &name))
        ing_refuse(s, ING_AT_HELO, ING_R_BAD_HELO, args);
    else if (s->helo.len == 0 || ing_harmless(s)) /* a repeated EHLO or HELO counts as a command that moves no mail */
        ask(s, pr_buf_slice(&name));
    pr_buf_fini(&name);
}

static void add_keyword(struct ing_session *s, const char *text)
{
    pr_buf_str(&s->out, "\r\n250-");
    pr_buf_str(&s->out, text);
}

/* RFC 4865 3, RFC 2852 3, RFC 6710 3 */
static void say_timing(struct ing_session *s)
{
    const struct ing_options *o = s->o;
    if ((o->ext & MAIL_EXT_FUTURERELEASE) != 0 && ing_may_submit(s)) {
        add_keyword(s, "FUTURERELEASE ");
        pr_buf_u64(&s->out, o->timing.release_max_ms / 1000);
        pr_buf_char(&s->out, ' ');
        pr_mail_time_format(pr_wall_add(s->now.wall, o->timing.release_max_ms), &s->out);
    }
    if ((o->ext & MAIL_EXT_DELIVERBY) != 0) {
        add_keyword(s, "DELIVERBY");
        if (o->timing.by_min_ms > 0)
            pr_buf_printf(&s->out, " %llu", (unsigned long long)(o->timing.by_min_ms + 999) / 1000);
    }
    if ((o->ext & MAIL_EXT_PRIORITY) != 0)
        add_keyword(s, "MT-PRIORITY MIXER"); /* three levels, as we have three classes */
}

static void say_extensions(struct ing_session *s)
{
    const struct ing_options *o = s->o;
    pr_buf_str(&s->out, "250-");
    pr_buf_add(&s->out, o->hostname);
    if (o->pipelining)
        add_keyword(s, "PIPELINING");
    if ((o->ext & MAIL_EXT_SIZE) != 0) {
        add_keyword(s, "SIZE ");
        pr_buf_u64(&s->out, o->message_size_max);
    }
    if ((o->ext & MAIL_EXT_8BITMIME) != 0)
        add_keyword(s, "8BITMIME");
    if ((o->ext & MAIL_EXT_SMTPUTF8) != 0)
        add_keyword(s, "SMTPUTF8");
    if ((o->ext & MAIL_EXT_CHUNKING) != 0)
        add_keyword(s, "CHUNKING");
    if ((o->ext & MAIL_EXT_BINARYMIME) != 0)
        add_keyword(s, "BINARYMIME");
    if ((o->ext & MAIL_EXT_DSN) != 0)
        add_keyword(s, "DSN");
    say_timing(s);
    if ((o->ext & MAIL_EXT_IMPORT) != 0)
        add_keyword(s, "XIMPORT");
    /* RFC 9422 */
    add_keyword(s, "LIMITS RCPTMAX=");
    pr_buf_u64(&s->out, o->recipients_max);
    if (o->messages_max > 0) {
        pr_buf_str(&s->out, " MAILMAX=");
        pr_buf_u64(&s->out, o->messages_max);
    }
    if (o->starttls && !s->tls_active)
        add_keyword(s, "STARTTLS");
    if ((o->ext & MAIL_EXT_REQUIRETLS) != 0 && s->tls_active)
        add_keyword(s, "REQUIRETLS");
    struct pr_slice mechanisms;
    if (ing_auth_offered(s, &mechanisms)) {
        add_keyword(s, "AUTH ");
        pr_buf_add(&s->out, mechanisms);
    }
    if ((s->may_forward & MAIL_XFORWARD) == MAIL_XFORWARD)
        add_keyword(s, "XFORWARD NAME ADDR PORT PROTO HELO IDENT SOURCE");
    if ((s->may_forward & MAIL_XCLIENT) == MAIL_XCLIENT)
        add_keyword(s, "XCLIENT NAME ADDR PORT PROTO HELO LOGIN DESTADDR DESTPORT");
    add_keyword(s, "ENHANCEDSTATUSCODES");
    pr_buf_str(&s->out, "\r\n250 HELP\r\n");
    ing_note_command(s, 250);
}

void ing_checked_helo(struct ing_session *s, const struct ing_question *q, const struct ing_verdict *v)
{
    if (v->reply != NULL) {
        ing_refuse_verdict(s, ING_AT_HELO, v, q->helo);
        return;
    }
    ing_tx_drop(s);
    ing_set_text(&s->helo, q->helo);
    s->extended = s->verb == MAIL_VERB_EHLO;
    ing_move(s, ING_READY, s->extended ? "ehlo" : "helo");
    if (s->extended) {
        say_extensions(s);
        return;
    }
    pr_buf_str(&s->out, "250 ");
    pr_buf_add(&s->out, s->o->hostname);
    pr_buf_str(&s->out, "\r\n");
    ing_note_command(s, 250);
}

void ing_cmd_ehlo(struct ing_session *s, struct pr_slice args)
{
    begin(s, args);
}

void ing_cmd_helo(struct ing_session *s, struct pr_slice args)
{
    begin(s, args);
}
