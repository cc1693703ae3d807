/* Writes each command. */
#include "common/base/assert.h"
#include "common/mail/address.h"
#include "common/mail/protections.h"
#include "common/mail/smtp/forward.h"
#include "common/mail/client/client_internal.h"
#include "common/mail/client/deadline.h"

static void say_hello(struct dlv_client *c, const char *verb, struct pr_buf *out)
{
    pr_buf_str(out, verb);
    pr_buf_char(out, ' ');
    pr_buf_add(out, c->o.name);
    pr_buf_append(out, "\r\n", 2);
}

/* RFC 3461 4.3 and 4.4. */
static void say_dsn_from(const struct mail_envelope *e, struct pr_buf *out)
{
    enum { ENVID_MAX = 100 };
    if (e->ret != MAIL_RET_DEFAULT)
        pr_buf_str(out, e->ret == MAIL_RET_FULL ? " RET=FULL" : " RET=HDRS");
    if (e->envid.len > 0) {
        size_t before = out->len;
        pr_buf_str(out, " ENVID=");
        pr_mail_xtext_encode(e->envid, out);
        /* Hosts refuse a longer one, and mail is worth more than its id. */
        if (out->len - before > strlen(" ENVID=") + ENVID_MAX)
            out->len = before;
    }
}

static void say_mail(struct dlv_client *c, struct txn *t, struct pr_buf *out)
{
    const struct mail_envelope *e = t->mail->envelope;
    t->said = 0;
    pr_buf_str(out, "MAIL FROM:<");
    pr_buf_add(out, t->mail->return_path.len > 0 ? t->mail->return_path : e->sender);
    pr_buf_char(out, '>');
    if (cap(c, DLV_CAP_SIZE) && t->mail->size_bytes > 0) {
        pr_buf_str(out, " SIZE=");
        pr_buf_u64(out, t->mail->size_bytes + t->mail->prefix.len);
        t->said |= DLV_CAP_SIZE;
    }
    if (t->plan.body == MAIL_BODY_8BITMIME) {
        pr_buf_str(out, " BODY=8BITMIME");
        t->said |= DLV_CAP_8BITMIME;
    } else if (t->plan.body == MAIL_BODY_BINARYMIME) {
        pr_buf_str(out, " BODY=BINARYMIME");
        t->said |= DLV_CAP_BINARYMIME;
    }
    if (t->plan.smtputf8) {
        pr_buf_str(out, " SMTPUTF8");
        t->said |= DLV_CAP_SMTPUTF8;
    }
    if (e->requiretls && c->tls_up && cap(c, DLV_CAP_REQUIRETLS))
        pr_buf_str(out, " REQUIRETLS");
    dlv_deadline_say(t->mail, &c->caps, c->now, out);
    if (e->timing.priority != 0 && cap(c, DLV_CAP_PRIORITY))
        pr_buf_printf(out, " MT-PRIORITY=%d", e->timing.priority);
    if (cap(c, DLV_CAP_DSN) && (e->ret != MAIL_RET_DEFAULT || e->envid.len > 0)) {
        say_dsn_from(e, out);
        t->said |= DLV_CAP_DSN;
    }
    pr_buf_append(out, "\r\n", 2);
}

static void say_notify(unsigned notify, struct pr_buf *out)
{
    static const struct {
        unsigned bit;
        const char *name;
    } names[] = {{MAIL_NOTIFY_SUCCESS, "SUCCESS"}, {MAIL_NOTIFY_FAILURE, "FAILURE"}, {MAIL_NOTIFY_DELAY, "DELAY"}};
    pr_buf_str(out, " NOTIFY=");
    if ((notify & MAIL_NOTIFY_NEVER) != 0) {
        pr_buf_str(out, "NEVER");
        return;
    }
    const char *comma = "";
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        if ((notify & names[i].bit) == 0)
            continue;
        pr_buf_str(out, comma);
        pr_buf_str(out, names[i].name);
        comma = ",";
    }
}

/* RFC 3461 4.1 and 4.2. A host may refuse the recipient for an ORCPT over the limit, so that is left out. */
static void say_dsn_to(const struct mail_rcpt *r, bool delay, struct pr_buf *out)
{
    if (delay)
        say_notify((r->notify == 0 ? MAIL_NOTIFY_FAILURE : r->notify) | MAIL_NOTIFY_DELAY, out);
    else if (r->notify != 0)
        say_notify(r->notify, out);
    if (r->orcpt.len > 0) {
        size_t before = out->len, start = before + strlen(" ORCPT=");
        pr_buf_str(out, " ORCPT=");
        pr_mail_orcpt_encode(r->orcpt, out);
        if (out->len - start > MAIL_ORCPT_MAX)
            out->len = before;
    }
}

static void say_rcpt(struct dlv_client *c, const struct txn *t, size_t slot, struct pr_buf *out)
{
    const struct mail_rcpt *r = &t->mail->group->rcpts[t->rcpts[slot]];
    pr_buf_str(out, "RCPT TO:<");
    pr_buf_add(out, r->address);
    pr_buf_char(out, '>');
    /* RFC 2852 4.1.4: the host is asked to report delays at least, and the sender hears that the message was relayed. */
    bool lost = dlv_deadline_is_lost(t->mail, &c->caps, c->o.lmtp), traced = lost || (t->mail->envelope->timing.trace && !c->o.lmtp);
    struct mail_rcpt wish = {.notify = r->notify, .orcpt = r->orcpt};
    if (r->notify != 0 && t->mail->return_path.len > 0 && (t->mail->envelope->protections & MAIL_PROTECT_BOUNCES) != 0)
        wish.notify = (r->notify & ~(unsigned)MAIL_NOTIFY_NEVER) | MAIL_NOTIFY_FAILURE;
    if (cap(c, DLV_CAP_DSN) || cap(c, DLV_CAP_AGENT))
        say_dsn_to(&wish, lost, out);
    /* A host with DSN takes over the duty to report the delivery; otherwise we report it (RFC 3461 5.2.1, 5.2.2). */
    t->mail->results[t->rcpts[slot]].taken = traced                ? MAIL_TAKEN_TRACED
                                             : cap(c, DLV_CAP_DSN) ? MAIL_TAKEN_OVER
                                             : c->o.lmtp           ? MAIL_TAKEN_DELIVERED
                                                                   : MAIL_TAKEN_RELAYED;
    pr_buf_append(out, "\r\n", 2);
}

/* Tells a content filter from whom the mail of the MAIL command after it came. */
static void say_forward(struct dlv_client *c, unsigned part, struct pr_buf *out)
{
    static const unsigned parts[2] = {1 << MAIL_FORWARD_NAME | 1 << MAIL_FORWARD_ADDR,
                                      1 << MAIL_FORWARD_PROTO | 1 << MAIL_FORWARD_HELO | 1 << MAIL_FORWARD_IDENT | 1 << MAIL_FORWARD_SOURCE};
    unsigned at = c->p.sent;
    while (c->p.list[at % PIPELINE_MAX].kind != CMD_MAIL)
        at++;
    const struct dlv_mail *m = c->txns[c->p.list[at % PIPELINE_MAX].txn].mail;
    const struct mail_envelope *e = m->envelope;
    struct mail_forwarded f = {.of = {
                                   [MAIL_FORWARD_NAME] = e->client_name,
                                   [MAIL_FORWARD_ADDR] = e->client_address,
                                   [MAIL_FORWARD_PROTO] = e->protocol,
                                   [MAIL_FORWARD_HELO] = e->helo,
                                   [MAIL_FORWARD_IDENT] = m->ident,
                                   [MAIL_FORWARD_SOURCE] = e->submitted ? PR_SLICE_LIT("LOCAL") : PR_SLICE_LIT("REMOTE"),
                               }};
    pr_buf_str(out, "XFORWARD");
    pr_mail_forward_write(&f, parts[part] & c->caps.forward, out);
    pr_buf_append(out, "\r\n", 2);
}

void dlv_client_enter(struct dlv_client *c, const struct cmd *cmd)
{
    struct pr_buf *out = c->out->send;
    struct txn *t = &c->txns[cmd->txn];
    switch ((enum cmd_kind)cmd->kind) {
    case CMD_EHLO:
    case CMD_CONFIRM:
        say_hello(c, c->o.lmtp ? "LHLO" : "EHLO", out);
        break;
    case CMD_HELO:
        say_hello(c, "HELO", out);
        break;
    case CMD_STARTTLS:
        pr_buf_str(out, "STARTTLS\r\n");
        break;
    case CMD_AUTH:
        pr_buf_add(out, pr_buf_slice(&c->auth_line));
        pr_buf_wipe(&c->auth_line);
        break;
    case CMD_RSET:
        pr_buf_str(out, "RSET\r\n");
        break;
    case CMD_XFORWARD:
        say_forward(c, cmd->slot, out);
        break;
    case CMD_MAIL:
        say_mail(c, t, out);
        break;
    case CMD_RCPT:
        say_rcpt(c, t, cmd->slot, out);
        break;
    case CMD_DATA:
        pr_buf_str(out, "DATA\r\n");
        break;
    case CMD_QUIT:
        pr_buf_str(out, "QUIT\r\n");
        break;
    case CMD_GREETING:
    case CMD_BODY:
    case CMD_BDAT:
    case CMD_BDAT_LAST:
    case CMD_NR:
        pr_unreachable();
    }
}
