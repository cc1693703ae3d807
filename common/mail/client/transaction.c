/* Sends one mail over the connection, in one or more transactions.
 *
 * Happy path: 1. the plan (can the content be sent to this host?), 2. MAIL, RCPTs and DATA are queued, 3. 354 or the
 * last RCPT reply opens the content, 4. the end of content puts its recipients in doubt, 5. the reply decides them, 6.
 * recipients left over (limit of recipients, 452) start the next transaction, else the mail is reported.
 * Failure: a refusal decides the recipients. A lost connection makes recipients in doubt UNKNOWN, and gives back a mail
 * without any decided recipient. */
#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/base/scan.h"
#include "common/mail/evidence.h"
#include "common/mail/client/client_internal.h"
#include "common/mail/client/deadline.h"

/* Addresses were parsed strictly when the message was accepted; this check protects the SMTP dialogue in any case. */
static bool address_fits(struct pr_slice a)
{
    return pr_no_controls(a) && a.len <= 1024;
}

static void decide_one(struct dlv_mail *m, size_t i, const struct dlv_verdict *v)
{
    dlv_mail_decide(m, i, v, dlv_verdict_diagnostic(v, m->arena));
}

static void choose_recipients(struct dlv_client *c, struct txn *t)
{
    const struct dlv_verdict utf8 =
        dlv_verdict_own(MAIL_OUTCOME_PERM, MAIL_SCOPE_RCPT, MAIL_STAGE_RCPT, "5.6.7",
                        "internationalized address, and the remote host does not offer SMTPUTF8");
    const struct dlv_verdict bad =
        dlv_verdict_own(MAIL_OUTCOME_PERM, MAIL_SCOPE_RCPT, MAIL_STAGE_RCPT, "5.1.3", "malformed recipient address");
    struct dlv_mail *m = t->mail;
    /* After BDAT the number of LMTP replies would depend on an envelope that no 354 has confirmed. */
    size_t max = (c->without & DLV_CAP_SHARED_END) != 0 || (c->o.lmtp && t->plan.bdat) ? 1 : DLV_RCPTS_MAX;
    if (c->o.prepend.original_to || c->o.prepend.delivered_to)
        max = 1;
    if (c->o.rcpts_max > 0)
        max = PR_MIN(max, c->o.rcpts_max);
    if (c->caps.rcpt_max > 0)
        max = PR_MIN(max, c->caps.rcpt_max);
    t->n = 0;
    for (size_t i = 0; i < m->group->n_rcpts && t->n < max; i++) {
        struct pr_slice address = m->group->rcpts[i].address;
        if (!dlv_mail_open(m, i))
            continue;
        if (!address_fits(address)) {
            decide_one(m, i, &bad);
            continue;
        }
        if (!pr_is_ascii(address) && !t->plan.smtputf8) {
            if (!cap(c, DLV_CAP_SMTPUTF8)) {
                decide_one(m, i, &utf8);
                continue;
            }
            t->plan.smtputf8 = true;
        }
        t->rcpts[t->n] = (uint8_t)i;
        t->rcpt_states[t->n++] = RCPT_WAITING;
    }
}

static void queue_commands(struct dlv_client *c, struct txn *t)
{
    if (c->needs_rset)
        dlv_pipeline_push(c, CMD_RSET, NULL, 0);
    c->needs_rset = false;
    for (size_t i = 0; t->mail->ident.len > 0 && cap(c, DLV_CAP_XFORWARD) && i < 2; i++)
        dlv_pipeline_push(c, CMD_XFORWARD, NULL, i);
    dlv_pipeline_push(c, CMD_MAIL, t, 0);
    for (size_t i = 0; i < t->n; i++)
        dlv_pipeline_push(c, CMD_RCPT, t, i);
    if (pr_mail_kind(t->mail->envelope->kind)->has_content && !t->plan.bdat)
        dlv_pipeline_push(c, CMD_DATA, t, 0);
}

static void release(struct dlv_client *c, struct txn *t)
{
    pr_assert(t->pending == 0 || closed(c));
    t->state = TXN_FREE;
    t->mail = NULL;
    if (t == front_txn(c) && back_txn(c)->state != TXN_FREE)
        c->front ^= 1;
}

static void report(struct dlv_client *c, struct txn *t)
{
    struct dlv_mail *m = t->mail;
    release(c, t);
    dlv_client_forget_suspects(c);
    c->mails++;
    dlv_client_act(c, DLV_DO_REPORT, m);
}

void dlv_txn_start(struct dlv_client *c, struct dlv_mail *mail)
{
    struct txn *t = front_txn(c)->state == TXN_FREE ? front_txn(c) : back_txn(c);
    struct dlv_verdict v;
    struct content_plan plan;
    pr_assert(t->state == TXN_FREE && t->pending == 0);
    bool fits = dlv_content_plan(c, mail, &plan, &v) && dlv_deadline_allows(mail, &c->caps, c->o.lmtp, c->now, &v);
    if (fits && !address_fits(mail->envelope->sender)) {
        v = dlv_verdict_own(MAIL_OUTCOME_PERM, MAIL_SCOPE_MESSAGE, MAIL_STAGE_MAIL, "5.1.7", "malformed sender address");
        fits = false;
    }
    t->mail = mail;
    t->plan = plan;
    t->n = t->answered = t->accepted = t->lmtp_next = 0;
    t->replied = t->opened = t->refused = t->hollow = t->asked = t->doubted = t->plain = false;
    t->seq = t->said = 0;
    t->state = TXN_ENVELOPE;
    dlv_content_init(t);
    if (fits)
        choose_recipients(c, t);
    else
        dlv_mail_decide_rest(mail, &v);
    dlv_step_begin(t);
    if (t->n == 0)
        report(c, t);
    else
        queue_commands(c, t);
}

void dlv_txn_finish(struct dlv_client *c, struct txn *t, bool clean)
{
    struct dlv_mail *m = t->mail;
    if (!clean && t->opened)
        c->needs_rset = true;
    if (dlv_mail_open_count(m) == 0) {
        report(c, t);
        return;
    }
    /* Starts the next transaction for the remaining recipients. This ends, because each one decides a recipient or
     * gives up an extension. */
    pr_assert(back_txn(c)->state == TXN_FREE);
    release(c, t);
    dlv_txn_start(c, m);
}

void dlv_txn_decide(struct txn *t, const struct dlv_verdict *v)
{
    struct pr_slice diagnostic = dlv_verdict_diagnostic(v, t->mail->arena);
    if (v->says_dead && v->stage >= MAIL_STAGE_DATA) {
        size_t open = 0;
        for (size_t i = 0; i < t->n; i++)
            open += t->rcpt_states[i] != RCPT_DONE;
        diagnostic = pr_mail_note_content(diagnostic, open, t->mail->arena);
    }
    for (size_t i = 0; i < t->n; i++) {
        if (t->rcpt_states[i] == RCPT_DONE)
            continue;
        dlv_mail_decide(t->mail, t->rcpts[i], v, diagnostic);
        t->rcpt_states[i] = RCPT_DONE;
    }
}

/* Marks recipients as in doubt and tells the caller, before the end of content is written. */
static void dlv_txn_doubt(struct dlv_client *c, struct txn *t)
{
    for (size_t i = 0; i < t->n; i++)
        if (t->rcpt_states[i] != RCPT_DONE)
            t->mail->results[t->rcpts[i]].in_doubt = true;
    t->doubted = true;
    dlv_client_act(c, DLV_DO_DOT, t->mail);
}

void dlv_txn_undoubt(struct txn *t)
{
    for (size_t i = 0; i < t->n; i++)
        t->mail->results[t->rcpts[i]].in_doubt = false;
    t->doubted = false;
}

void dlv_txn_again(struct txn *t)
{
    for (size_t i = 0; i < t->n; i++)
        t->rcpt_states[i] = RCPT_DONE;
    t->refused = true;
    t->accepted = 0;
}

void dlv_txn_want_chunk(struct dlv_client *c, struct txn *t)
{
    if (t->state != TXN_CONTENT || t->asked || t->refused)
        return;
    if (t->plan.bdat && pipeline_outstanding(&c->p) >= (cap(c, DLV_CAP_PIPELINING) ? CHUNKS_IN_FLIGHT : 1))
        return;
    t->asked = true;
    dlv_client_act(c, DLV_DO_WANT_CHUNK, t->mail);
}

static void send_part(struct dlv_client *c, struct txn *t, struct pr_slice bytes, bool last)
{
    if (last) {
        t->state = TXN_DOT;
        dlv_txn_doubt(c, t);
    }
    if (t->plan.bdat)
        dlv_pipeline_push_sent(c, last ? CMD_BDAT_LAST : CMD_BDAT, t);
    dlv_content_append(c, t, bytes, last, c->out->send);
    client_touch(c);
}

void dlv_txn_content(struct dlv_client *c, struct txn *t)
{
    t->state = TXN_CONTENT;
    if (!t->plan.bdat)
        dlv_pipeline_push_sent(c, CMD_BODY, t);
    if (t->mail->complete)
        send_part(c, t, t->mail->content, true);
    else
        dlv_txn_want_chunk(c, t);
}

void dlv_txn_chunk(struct dlv_client *c, struct txn *t, struct pr_slice bytes, uint32_t n, bool last)
{
    t->asked = false;
    t->seq += n;
    send_part(c, t, bytes, last);
    dlv_txn_want_chunk(c, t);
}

void dlv_txn_chunk_gone(struct dlv_client *c, struct txn *t)
{
    t->asked = false;
    struct dlv_verdict v = dlv_verdict_own(MAIL_OUTCOME_ABORTED, MAIL_SCOPE_MESSAGE, MAIL_STAGE_DATA, "4.3.0",
                                           "the content could not be read from the queue");
    dlv_mail_decide_rest(t->mail, &v);
    dlv_client_fail(c, DLV_CLOSE_ABORTED, &v);
}

void dlv_txn_hollow(struct dlv_client *c, struct txn *t)
{
    t->hollow = true;
    t->state = TXN_DOT;
    dlv_pipeline_push_sent(c, CMD_BODY, t);
    pr_buf_str(c->out->send, ".\r\n");
}

static bool nothing_decided(const struct dlv_mail *m)
{
    for (size_t i = 0; i < m->group->n_rcpts; i++)
        if (m->results[i].decided)
            return false;
    return true;
}

static void requeue(struct dlv_client *c, struct txn *t)
{
    struct dlv_mail *m = t->mail;
    bool spare = c->spare || (c->mails > 0 && (!t->replied || c->reason == DLV_CLOSE_SHUTDOWN));
    release(c, t);
    dlv_client_act(c, DLV_DO_REQUEUE, m);
    c->out->actions[c->out->n - 1].free = spare;
}

static void decide_doubted(struct txn *t, const struct dlv_verdict *v)
{
    /* RFC 5321 4.5.3.2.6: without a reply after the final dot the message may have been accepted. */
    struct dlv_verdict unknown = dlv_verdict_make(MAIL_STAGE_BODY, 0, v->text);
    struct pr_slice diagnostic = dlv_verdict_diagnostic(&unknown, t->mail->arena);
    for (size_t i = 0; i < t->n; i++)
        if (t->mail->results[t->rcpts[i]].in_doubt)
            dlv_mail_decide(t->mail, t->rcpts[i], &unknown, diagnostic);
}

/* A reply that a rule has explained would be the same on another connection. But one to the end of the content is about the mail before
 * this one, whose sender or domain may be another. */
static bool may_go_elsewhere(const struct txn *t, const struct dlv_verdict *v)
{
    if (v->rule.len > 0)
        return v->stage == MAIL_STAGE_BODY && !t->replied;
    return v->outcome == MAIL_OUTCOME_TEMP;
}

void dlv_txn_lost(struct dlv_client *c, struct txn *t, const struct dlv_verdict *v)
{
    if (t->state == TXN_FREE)
        return;
    t->pending = 0;
    if (t->doubted)
        decide_doubted(t, v);
    else if (t->state == TXN_ENVELOPE && nothing_decided(t->mail) && may_go_elsewhere(t, v)) {
        requeue(c, t);
        return;
    }
    dlv_mail_decide_rest(t->mail, v);
    report(c, t);
}
