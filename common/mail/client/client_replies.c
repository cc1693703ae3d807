/* Handles each reply according to the command it answers.
 *
 * 421 ends the connection at any time (RFC 5321 3.8). A reply of an unexpected class means that commands and replies no
 * longer match. The connection ends then too, because the next reply could be taken for the answer to another command. */
#include "common/base/assert.h"
#include "common/mail/client/client_internal.h"

struct reply {
    uint16_t code;
    struct pr_slice text;
};

static bool positive(const struct reply *r) { return r->code >= 200 && r->code <= 299; }
static bool negative(const struct reply *r) { return r->code >= 400; }

static enum mail_stage cmd_stage(const struct dlv_client *c, const struct cmd *cmd)
{
    switch ((enum cmd_kind)cmd->kind) {
    case CMD_GREETING:
        return MAIL_STAGE_GREETING;
    case CMD_EHLO:
    case CMD_HELO:
    case CMD_AUTH:
        return MAIL_STAGE_EHLO;
    case CMD_STARTTLS:
        return MAIL_STAGE_STARTTLS;
    case CMD_RSET:
    case CMD_XFORWARD:
    case CMD_MAIL:
    case CMD_QUIT:
        return MAIL_STAGE_MAIL;
    case CMD_RCPT:
        return MAIL_STAGE_RCPT;
    case CMD_DATA:
        return MAIL_STAGE_DATA;
    case CMD_BODY:
    case CMD_BDAT:
    case CMD_BDAT_LAST:
    case CMD_CONFIRM:
        /* Before the end of the content nothing can have been delivered. */
        return c->txns[cmd->txn].doubted ? MAIL_STAGE_BODY : MAIL_STAGE_DATA;
    case CMD_NR:
        break;
    }
    pr_unreachable();
}

enum mail_stage dlv_client_stage(struct dlv_client *c)
{
    if (pipeline_outstanding(&c->p) > 0)
        return cmd_stage(c, pipeline_head(&c->p));
    unsigned state = pr_sm_state(&c->sm);
    return state == ST_CONNECTING ? MAIL_STAGE_CONNECT : state == ST_TLS ? MAIL_STAGE_STARTTLS : MAIL_STAGE_MAIL;
}

/* What a reply means, after the rules for this host have been asked. */
static struct dlv_verdict dlv_client_verdict_of(const struct dlv_client *c, enum mail_stage stage, uint16_t code, struct pr_slice text)
{
    struct dlv_verdict v = dlv_verdict_make(stage, code, text);
    if (code >= 400 && c->o.hear != NULL)
        c->o.hear(c->o.hear_data, &v);
    return v;
}

static struct dlv_verdict verdict_of(const struct dlv_client *c, enum mail_stage stage, const struct reply *r)
{
    return dlv_client_verdict_of(c, stage, r->code, r->text);
}

static void client_replies_fail(struct dlv_client *c, enum dlv_close_reason reason, enum mail_stage stage, const struct reply *r)
{
    struct dlv_verdict v = verdict_of(c, stage, r);
    dlv_client_fail(c, reason, &v);
}

static void out_of_step(struct dlv_client *c, enum mail_stage stage, const struct reply *r)
{
    dlv_step_lost(c, stage, r->code, r->text);
}

void dlv_client_ready(struct dlv_client *c)
{
    pr_sm_move(&c->sm, ST_READY, "handshake over");
    c->was_ready = true;
    dlv_client_act(c, DLV_DO_READY, NULL);
}

static void no_tls(struct dlv_client *c)
{
    struct dlv_verdict v = dlv_verdict_own(MAIL_OUTCOME_TEMP, MAIL_SCOPE_SITE, MAIL_STAGE_STARTTLS, "4.7.4",
                                           "TLS is required, and the remote host does not offer STARTTLS");
    dlv_client_fail(c, DLV_CLOSE_TLS, &v);
}

static void on_greeting(struct dlv_client *c, const struct reply *r)
{
    if (positive(r)) {
        pr_sm_move(&c->sm, ST_HELLO, "greeted");
        dlv_pipeline_push(c, CMD_EHLO, NULL, 0);
    } else {
        client_replies_fail(c, negative(r) ? DLV_CLOSE_REFUSED : DLV_CLOSE_PROTOCOL, MAIL_STAGE_GREETING, r);
    }
}

static void on_ehlo(struct dlv_client *c, const struct reply *r)
{
    if (r->code >= 500 && !c->o.lmtp) {
        /* RFC 5321 3.2: the server does not know EHLO. */
        dlv_pipeline_push(c, CMD_HELO, NULL, 0);
        return;
    }
    if (!positive(r)) {
        client_replies_fail(c, negative(r) ? DLV_CLOSE_REFUSED : DLV_CLOSE_PROTOCOL, MAIL_STAGE_EHLO, r);
        return;
    }
    dlv_step_greeted(c, r->text);
    dlv_caps_parse(r->text, &c->caps);
    c->caps.bits &= ~c->without;
    if (!c->tls_up && c->o.tls != DLV_TLS_NEVER && cap(c, DLV_CAP_STARTTLS)) {
        pr_sm_move(&c->sm, ST_STARTTLS, "offered");
        dlv_pipeline_push(c, CMD_STARTTLS, NULL, 0);
    } else if (!c->tls_up && c->o.tls == DLV_TLS_REQUIRED) {
        no_tls(c);
    } else if (c->o.requiretls && !cap(c, DLV_CAP_REQUIRETLS)) {
        struct dlv_verdict v = dlv_verdict_own(MAIL_OUTCOME_TEMP, MAIL_SCOPE_SITE, MAIL_STAGE_STARTTLS, "4.7.30",
                                               "the message has REQUIRETLS, which the remote host does not offer");
        dlv_client_fail(c, DLV_CLOSE_TLS, &v);
    } else {
        dlv_login_start(c);
    }
}

static void on_helo(struct dlv_client *c, const struct reply *r)
{
    if (!positive(r))
        client_replies_fail(c, negative(r) ? DLV_CLOSE_REFUSED : DLV_CLOSE_PROTOCOL, MAIL_STAGE_EHLO, r);
    else if (!c->tls_up && c->o.tls == DLV_TLS_REQUIRED)
        no_tls(c);
    else
        dlv_login_start(c);
}

static void on_starttls(struct dlv_client *c, const struct reply *r)
{
    if (r->code == 220)
        pr_sm_move(&c->sm, ST_TLS, "go");
    else
        client_replies_fail(c, DLV_CLOSE_TLS, MAIL_STAGE_STARTTLS, r);
}

/* The peer expects another command or does not know this one, which is never a reason to bounce the mail. suspect: an
 * extension that the peer may offer without supporting it. */
static void lost_track(struct dlv_client *c, enum mail_stage stage, const struct reply *r, enum dlv_cap suspect)
{
    struct dlv_verdict v = dlv_verdict_make(stage, r->code, r->text);
    v.outcome = MAIL_OUTCOME_TEMP;
    v.scope = MAIL_SCOPE_SITE;
    if (v.enhanced.len > 0 && v.enhanced.ptr[0] != '4')
        v.enhanced = PR_SLICE_LIT("4.5.0");
    if (cap(c, suspect)) {
        dlv_client_do_without(c, suspect);
        c->spare = true;
    }
    dlv_client_fail(c, DLV_CLOSE_PROTOCOL, &v);
}

/* Some servers answer "unknown command" when they dislike its parameters. */
static bool about_arguments(enum pr_mail_fault fault, const struct reply *r)
{
    return fault == MAIL_FAULT_ARGUMENTS || (fault == MAIL_FAULT_COMMAND && r->code != 503);
}

/* The host has taken some mails on this connection and refuses more: the mail goes over another one. */
static void used_up(struct dlv_client *c, const struct reply *r)
{
    struct dlv_verdict v = {.outcome = MAIL_OUTCOME_TEMP, .scope = MAIL_SCOPE_MESSAGE, .stage = MAIL_STAGE_MAIL, .code = r->code,
                            .enhanced = PR_SLICE_LIT("4.5.0"), .text = r->text};
    c->spare = true;
    pr_buf_str(c->out->send, "QUIT\r\n");
    dlv_client_fail(c, DLV_CLOSE_QUIT, &v);
}

/* MAIL may have been refused because of its parameters: tries without them. Parameters that the mail does not depend on
 * are left out first. */
static bool try_plainer(struct dlv_client *c, struct txn *t, const struct reply *r)
{
    unsigned light = t->said & (DLV_CAP_SIZE | DLV_CAP_DSN);
    struct content_plan plan;
    struct dlv_verdict v;
    if (t->said == 0)
        return false;
    dlv_client_try_without(c, light != 0 ? light : t->said);
    if (dlv_content_plan(c, t->mail, &plan, &v)) {
        dlv_txn_again(t);
        return true;
    }
    dlv_client_forget_suspects(c);
    if (t->said != DLV_CAP_8BITMIME)
        return false;
    /* The caller converts 8-bit content for hosts without 8BITMIME. On the next connection this host counts as one. */
    lost_track(c, MAIL_STAGE_MAIL, r, DLV_CAP_8BITMIME);
    return true;
}

static void on_mail(struct dlv_client *c, struct txn *t, const struct reply *r)
{
    if (positive(r)) {
        t->replied = t->opened = true;
        dlv_client_passed_without(c, c->rcpt_suspect ? ~(unsigned)DLV_CAP_DSN : ~0u);
        return;
    }
    if (!negative(r)) {
        lost_track(c, MAIL_STAGE_MAIL, r, DLV_CAP_PIPELINING);
        return;
    }
    enum pr_mail_fault fault = pr_mail_fault(MAIL_STAGE_MAIL, r->code, r->text);
    /* Without PIPELINING no later reply would show that this refusal is a second reply to the previous mail. */
    bool unproven = r->code >= 500 && !cap(c, DLV_CAP_PIPELINING);
    if ((fault == MAIL_FAULT_CONNECTION || unproven) && c->mails > 0) {
        used_up(c, r);
        return;
    }
    if (about_arguments(fault, r) && try_plainer(c, t, r))
        return;
    if (fault == MAIL_FAULT_COMMAND) {
        lost_track(c, MAIL_STAGE_MAIL, r, DLV_CAP_PIPELINING);
        return;
    }
    struct dlv_verdict v = verdict_of(c, MAIL_STAGE_MAIL, r);
    t->replied = t->refused = true;
    dlv_txn_decide(t, &v);
    dlv_mail_decide_rest(t->mail, &v);
}

/* RFC 5321 4.5.3.1.10: "too many recipients" does not refuse this one; the rest goes in another transaction. */
static bool too_many(const struct txn *t, const struct reply *r)
{
    if (t->accepted == 0 || (r->code != 452 && r->code != 552))
        return false;
    size_t n = pr_mail_enhanced_status(r->code, r->text);
    return n == 0 || (n == 5 && memcmp(r->text.ptr + 1, ".5.3", 4) == 0);
}

static bool has_parameters(const struct txn *t, size_t slot)
{
    const struct mail_rcpt *rcpt = &t->mail->group->rcpts[t->rcpts[slot]];
    return rcpt->notify != 0 || rcpt->orcpt.len > 0;
}

/* A recipient refused with DSN parameters is tried again without them. */
static bool rcpt_plainer(struct dlv_client *c, struct txn *t, size_t slot, const struct reply *r)
{
    if (!has_parameters(t, slot) || (!cap(c, DLV_CAP_DSN) && !t->plain) ||
        !about_arguments(pr_mail_fault(MAIL_STAGE_RCPT, r->code, r->text), r))
        return false;
    dlv_client_try_without(c, DLV_CAP_DSN);
    c->rcpt_suspect = t->plain = true;
    return true;
}

/* True: the recipient is left for another transaction, or the connection is over. */
static bool rcpt_later(struct dlv_client *c, struct txn *t, size_t slot, const struct reply *r)
{
    enum pr_mail_fault fault = pr_mail_fault(MAIL_STAGE_RCPT, r->code, r->text);
    if (too_many(t, r) || rcpt_plainer(c, t, slot, r)) {
        t->rcpt_states[slot] = RCPT_DONE;
        return true;
    }
    if (fault == MAIL_FAULT_CONNECTION && c->mails > 0 && t->accepted == 0)
        used_up(c, r);
    else if (fault == MAIL_FAULT_COMMAND)
        lost_track(c, MAIL_STAGE_RCPT, r, DLV_CAP_PIPELINING);
    return closed(c);
}

static void on_rcpt(struct dlv_client *c, struct txn *t, size_t slot, const struct reply *r)
{
    /* A recipient is accepted although MAIL was refused: that refusal was a second reply to the previous mail. */
    if (positive(r) ? !t->opened && c->mails > 0 : !negative(r)) {
        out_of_step(c, MAIL_STAGE_RCPT, r);
        return;
    }
    t->replied = true;
    t->answered++;
    if (t->rcpt_states[slot] == RCPT_DONE)
        return;
    if (positive(r) && !pr_mail_kind(t->mail->envelope->kind)->has_content) {
        struct dlv_verdict v = verdict_of(c, MAIL_STAGE_BODY, r); /* here, too, it is the reply that counts */
        v.stage = MAIL_STAGE_RCPT;
        t->rcpt_states[slot] = RCPT_DONE;
        dlv_mail_decide(t->mail, t->rcpts[slot], &v, dlv_verdict_diagnostic(&v, t->mail->arena));
        return;
    }
    if (positive(r)) {
        t->rcpt_states[slot] = RCPT_ACCEPTED;
        t->accepted++;
        if (has_parameters(t, slot))
            dlv_client_passed_without(c, DLV_CAP_DSN);
        return;
    }
    dlv_step_note(t, r->code);
    if (rcpt_later(c, t, slot, r))
        return;
    t->rcpt_states[slot] = RCPT_DONE;
    struct dlv_verdict v = verdict_of(c, MAIL_STAGE_RCPT, r);
    dlv_mail_decide(t->mail, t->rcpts[slot], &v, dlv_verdict_diagnostic(&v, t->mail->arena));
}

static void on_data(struct dlv_client *c, struct txn *t, const struct reply *r)
{
    bool wanted = !t->refused && t->accepted > 0;
    if (r->code / 100 == 3) {
        if (wanted && t->mail->cancelled) { /* while the mail before it waited for its reply, when the connection had to stay */
            struct dlv_verdict v = dlv_verdict_cancelled();
            dlv_client_fail(c, DLV_CLOSE_ABORTED, &v);
        } else if (wanted) {
            t->step.refused = false; /* the envelope is confirmed; dlv_pipeline_advance sends the content */
        } else if (c->o.lmtp) {
            /* RFC 2033 4.2: the server should have refused DATA; the number of replies that would follow is unknown. */
            client_replies_fail(c, DLV_CLOSE_PROTOCOL, MAIL_STAGE_DATA, r);
        } else {
            dlv_txn_hollow(c, t);
        }
        return;
    }
    if (!negative(r)) {
        out_of_step(c, MAIL_STAGE_DATA, r);
        return;
    }
    if (wanted && r->code >= 500 && pr_mail_fault(MAIL_STAGE_DATA, r->code, r->text) != MAIL_FAULT_MAIL) {
        lost_track(c, MAIL_STAGE_DATA, r, DLV_CAP_PIPELINING);
        return;
    }
    /* After a surplus reply this would be the refusal of the last recipient only. A new connection tells. */
    if (wanted && r->code >= 500 && t->n > 1 && c->mails > 0) {
        out_of_step(c, MAIL_STAGE_DATA, r);
        return;
    }
    struct dlv_verdict v = verdict_of(c, MAIL_STAGE_DATA, r);
    t->refused = true;
    if (wanted)
        dlv_txn_decide(t, &v);
}

/* The peer answered in the middle of the content. Even a positive reply cannot be true, because the content was
 * incomplete. */
static void on_early_end(struct dlv_client *c, struct txn *t, const struct reply *r)
{
    if (negative(r)) {
        struct dlv_verdict v = verdict_of(c, MAIL_STAGE_BODY, r);
        dlv_txn_decide(t, &v);
    }
    out_of_step(c, MAIL_STAGE_DATA, r);
}

static void decide_next_lmtp(struct txn *t, const struct dlv_verdict *v)
{
    while (t->rcpt_states[t->lmtp_next] != RCPT_ACCEPTED)
        t->lmtp_next++;
    t->rcpt_states[t->lmtp_next] = RCPT_DONE;
    dlv_mail_decide(t->mail, t->rcpts[t->lmtp_next], v, dlv_verdict_diagnostic(v, t->mail->arena));
    t->accepted--;
}

/* A peer that does not know BDAT reads the content as commands. So this connection is closed, and the mail goes over
 * another one with DATA. */
static bool no_bdat(struct dlv_client *c, struct txn *t, const struct reply *r)
{
    enum pr_mail_fault fault = pr_mail_fault(MAIL_STAGE_DATA, r->code, r->text);
    if (!t->plan.bdat || t->hollow || t->refused || t->accepted == 0 || (fault != MAIL_FAULT_COMMAND && fault != MAIL_FAULT_ARGUMENTS))
        return false;
    dlv_txn_undoubt(t);
    t->state = TXN_ENVELOPE;
    lost_track(c, MAIL_STAGE_DATA, r, DLV_CAP_CHUNKING);
    return true;
}

/* Reply to the final dot or BDAT LAST. True: the transaction is over. */
static bool on_end(struct dlv_client *c, struct txn *t, const struct reply *r)
{
    if (t->hollow)
        return true;
    if (no_bdat(c, t, r))
        return false;
    struct dlv_verdict v = verdict_of(c, MAIL_STAGE_BODY, r);
    bool answers_quit = c->said_quit && r->code == 221; /* the reply to the content is missing */
    if (answers_quit || (!positive(r) && !negative(r))) {
        dlv_client_fail(c, DLV_CLOSE_PROTOCOL, &v);
        return false;
    }
    dlv_step_note(t, r->code);
    /* RFC 2033 4.2: one reply for each recipient that was accepted, in order. */
    if (c->o.lmtp && t->accepted > 0) {
        decide_next_lmtp(t, &v);
        return t->accepted == 0;
    }
    dlv_txn_decide(t, &v);
    return true;
}

static void on_chunk(struct dlv_client *c, struct txn *t, const struct reply *r)
{
    if (positive(r)) {
        dlv_txn_want_chunk(c, t);
        return;
    }
    if (!negative(r)) {
        out_of_step(c, MAIL_STAGE_DATA, r);
        return;
    }
    if (no_bdat(c, t, r))
        return;
    /* RFC 3030 section 2: the transaction has failed; send no more chunks. */
    struct dlv_verdict v = verdict_of(c, MAIL_STAGE_BODY, r);
    if (!t->refused)
        dlv_txn_decide(t, &v);
    t->refused = true;
    t->accepted = 0;
    if (t->state == TXN_CONTENT)
        t->state = TXN_ENVELOPE; /* nothing more to send: ends when all commands are answered */
}

/* The end of the content. LMTP sends several replies: returns true when the command still waits for some. */
static bool end_of_content(struct dlv_client *c, struct txn *t, const struct reply *r)
{
    if (!t->doubted && !t->hollow && pipeline_head(&c->p)->kind == CMD_BODY) {
        on_early_end(c, t, r);
        return false;
    }
    if (r->code == 421 && !t->hollow) {
        struct dlv_verdict v = verdict_of(c, MAIL_STAGE_BODY, r);
        if (c->o.lmtp)
            decide_next_lmtp(t, &v);
        else
            dlv_txn_decide(t, &v);
        dlv_client_fail(c, DLV_CLOSE_SHUTDOWN, &v);
        return false;
    }
    bool over = on_end(c, t, r);
    if (closed(c))
        return false;
    if (!over) {
        client_touch(c);
        return true;
    }
    dlv_pipeline_answered(c);
    /* RFC 5321 4.1.1.4: the end of data ends the transaction, whatever the reply. */
    if (dlv_step_needs_proof(c, t))
        dlv_step_confirm(c, t);
    else
        dlv_txn_finish(c, t, true);
    return true;
}

static void on_transaction_reply(struct dlv_client *c, const struct cmd *cmd, const struct reply *r)
{
    struct txn *t = &c->txns[cmd->txn];
    switch ((enum cmd_kind)cmd->kind) {
    case CMD_MAIL:
        on_mail(c, t, r);
        break;
    case CMD_RCPT:
        on_rcpt(c, t, cmd->slot, r);
        break;
    case CMD_DATA:
        on_data(c, t, r);
        break;
    case CMD_BDAT:
        on_chunk(c, t, r);
        break;
    case CMD_GREETING:
    case CMD_EHLO:
    case CMD_HELO:
    case CMD_STARTTLS:
    case CMD_AUTH:
    case CMD_RSET:
    case CMD_XFORWARD:
    case CMD_BODY:
    case CMD_BDAT_LAST:
    case CMD_CONFIRM:
    case CMD_QUIT:
    case CMD_NR:
        pr_unreachable();
    }
}

/* The peer refused RSET, so it is unknown which transaction it has open. */
static void on_rset(struct dlv_client *c, const struct reply *r)
{
    if (!positive(r))
        used_up(c, r);
}

static void on_quit(struct dlv_client *c)
{
    struct dlv_verdict v = dlv_verdict_own(MAIL_OUTCOME_TEMP, MAIL_SCOPE_SITE, MAIL_STAGE_MAIL, "4.4.2", "closed");
    dlv_client_fail(c, DLV_CLOSE_QUIT, &v);
}

void dlv_client_on_reply(struct dlv_client *c, uint16_t code, struct pr_slice text)
{
    struct reply r = {code, text};
    bool asked = !c->unasked && pipeline_outstanding(&c->p) > 0;
    if (code != 421 && front_txn(c)->state == TXN_DOT && front_txn(c)->step.confirming) {
        dlv_step_reply(c, code, text, asked);
        return;
    }
    if (!asked) {
        if (code == 421)
            client_replies_fail(c, DLV_CLOSE_SHUTDOWN, dlv_client_stage(c), &r);
        else
            out_of_step(c, dlv_client_stage(c), &r);
        return;
    }
    struct cmd cmd = *pipeline_head(&c->p);
    if (cmd.kind == CMD_BODY || cmd.kind == CMD_BDAT_LAST) {
        (void)end_of_content(c, &c->txns[cmd.txn], &r);
        return;
    }
    if (cmd.kind == CMD_QUIT) {
        on_quit(c);
        return;
    }
    if (code == 421) {
        if (cmd.kind == CMD_BDAT)
            dlv_txn_undoubt(&c->txns[cmd.txn]);
        client_replies_fail(c, DLV_CLOSE_SHUTDOWN, cmd_stage(c, &cmd), &r);
        return;
    }
    dlv_pipeline_answered(c);
    switch ((enum cmd_kind)cmd.kind) {
    case CMD_GREETING:
        on_greeting(c, &r);
        break;
    case CMD_EHLO:
        on_ehlo(c, &r);
        break;
    case CMD_HELO:
        on_helo(c, &r);
        break;
    case CMD_STARTTLS:
        on_starttls(c, &r);
        break;
    case CMD_AUTH:
        dlv_login_reply(c, r.code, r.text);
        break;
    case CMD_RSET:
        on_rset(c, &r);
        break;
    case CMD_XFORWARD: /* a filter that does not want it still takes the mail */
        break;
    case CMD_MAIL:
    case CMD_RCPT:
    case CMD_DATA:
    case CMD_BDAT:
        on_transaction_reply(c, &cmd, &r);
        break;
    case CMD_BODY:
    case CMD_BDAT_LAST:
    case CMD_CONFIRM:
    case CMD_QUIT:
    case CMD_NR:
        pr_unreachable();
    }
}
