/* Events, actions and deadlines of the client.
 *
 * 1. CONNECTED: it waits for the greeting. 2. BYTES: the parser splits them into replies, and client_replies.c handles each. 3.
 *    After every event pipeline_advance sends what can be sent now. 4. There is one deadline, that of the oldest
 *    unanswered command. It counts from the last whole reply, so a peer that sends single bytes does not extend it. */
#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/mail/client/client_internal.h"

#define NOT_SMTP "the remote host does not speak SMTP"
enum { GARBLED_MS = 30000 };

static const char *const lost_texts[MAIL_STAGE_NR] = {
    [MAIL_STAGE_DNS] = "connection lost",
    [MAIL_STAGE_CONNECT] = "connection failed",
    [MAIL_STAGE_GREETING] = "connection lost before the greeting",
    [MAIL_STAGE_EHLO] = "connection lost while waiting for the reply to EHLO",
    [MAIL_STAGE_STARTTLS] = "connection lost during STARTTLS",
    [MAIL_STAGE_MAIL] = "connection lost while waiting for the reply to MAIL",
    [MAIL_STAGE_RCPT] = "connection lost while waiting for the reply to RCPT",
    [MAIL_STAGE_DATA] = "connection lost before the end of the content",
    [MAIL_STAGE_BODY] = "connection lost while waiting for the reply to the end of the content",
};
static const char *const timeout_texts[MAIL_STAGE_NR] = {
    [MAIL_STAGE_DNS] = "timed out",
    [MAIL_STAGE_CONNECT] = "timed out while connecting",
    [MAIL_STAGE_GREETING] = "timed out while waiting for the greeting",
    [MAIL_STAGE_EHLO] = "timed out while waiting for the reply to EHLO",
    [MAIL_STAGE_STARTTLS] = "timed out during STARTTLS",
    [MAIL_STAGE_MAIL] = "timed out while waiting for the reply to MAIL",
    [MAIL_STAGE_RCPT] = "timed out while waiting for the reply to RCPT",
    [MAIL_STAGE_DATA] = "timed out before the end of the content",
    [MAIL_STAGE_BODY] = "timed out while waiting for the reply to the end of the content",
};

void dlv_client_act(struct dlv_client *c, enum dlv_client_action_type type, struct dlv_mail *mail)
{
    struct dlv_client_out *out = c->out;
    pr_assert(out->n < DLV_CLIENT_ACTIONS_MAX);
    out->actions[out->n++] = (struct dlv_client_action){.type = type, .mail = mail};
    if (type == DLV_DO_WANT_CHUNK)
        out->actions[out->n - 1].seq = front_txn(c)->seq;
}

static void keep_verdict(struct dlv_client *c, const struct dlv_verdict *v)
{
    struct dlv_verdict kept = *v;
    pr_buf_clear(&c->text);
    pr_buf_add(&c->text, v->enhanced);
    pr_buf_add(&c->text, v->text);
    kept.enhanced = pr_slice_head(pr_buf_slice(&c->text), v->enhanced.len);
    kept.text = pr_slice_from(pr_buf_slice(&c->text), v->enhanced.len);
    /* The connection's verdict applies to mails that are not in doubt, so it is never UNKNOWN or DELIVERED. */
    if (kept.outcome == MAIL_OUTCOME_UNKNOWN || kept.outcome == MAIL_OUTCOME_DELIVERED)
        kept.outcome = MAIL_OUTCOME_TEMP;
    if (kept.outcome == MAIL_OUTCOME_TEMP && kept.enhanced.len > 0 && kept.enhanced.ptr[0] != '4')
        kept.enhanced = PR_SLICE_LIT("4.5.0");
    c->verdict = kept;
}

/* A connection that ends during STARTTLS or the handshake counts as a TLS failure, because another one without TLS may
 * succeed. */
static bool around_tls(const struct dlv_client *c)
{
    unsigned state = pr_sm_state(&c->sm);
    return state == ST_STARTTLS || state == ST_TLS;
}

void dlv_client_fail(struct dlv_client *c, enum dlv_close_reason reason, const struct dlv_verdict *v)
{
    if (around_tls(c) && reason != DLV_CLOSE_ABORTED)
        reason = DLV_CLOSE_TLS;
    c->reason = reason;
    keep_verdict(c, v);
    pr_sm_move(&c->sm, ST_CLOSED, dlv_close_reason_names[reason]);
    struct txn *front = front_txn(c), *back = back_txn(c);
    dlv_txn_lost(c, front, &c->verdict);
    dlv_txn_lost(c, back, &c->verdict);
    dlv_client_act(c, DLV_DO_CLOSE, NULL);
}

/* RFC 3030 section 3: BINARYMIME requires BDAT. */
static unsigned with_dependents(unsigned bits)
{
    return bits | ((bits & DLV_CAP_CHUNKING) != 0 ? DLV_CAP_BINARYMIME : 0u);
}

void dlv_client_do_without(struct dlv_client *c, unsigned bits)
{
    c->without |= with_dependents(bits);
    c->caps.bits &= ~c->without;
}

void dlv_client_try_without(struct dlv_client *c, unsigned bits)
{
    c->suspects |= with_dependents(bits) & c->caps.bits;
    c->caps.bits &= ~c->suspects;
}

void dlv_client_passed_without(struct dlv_client *c, unsigned bits)
{
    c->without |= c->suspects & bits;
    c->suspects &= ~bits;
}

void dlv_client_forget_suspects(struct dlv_client *c)
{
    c->caps.bits |= c->suspects;
    c->suspects = 0;
    c->rcpt_suspect = false;
}

static void fail_silent(struct dlv_client *c, enum dlv_close_reason reason, const char *const texts[MAIL_STAGE_NR])
{
    enum mail_stage stage = dlv_client_stage(c);
    const char *text = stage == MAIL_STAGE_GREETING && c->strays > 0 ? NOT_SMTP : texts[stage];
    if (pr_sm_state(&c->sm) == ST_AUTH)
        text = texts == lost_texts ? "connection lost during the login" : "timed out during the login";
    struct dlv_verdict v = dlv_verdict_make(stage, 0, pr_slice_str(text));
    dlv_client_fail(c, reason, &v);
}

static void on_connected(struct dlv_client *c)
{
    if (c->o.tls == DLV_TLS_IMPLICIT) {
        client_touch(c);
        pr_sm_move(&c->sm, ST_TLS, "connected");
        dlv_client_act(c, DLV_DO_START_TLS, NULL);
        return;
    }
    pr_sm_move(&c->sm, ST_GREETING, "connected");
    dlv_pipeline_push_sent(c, CMD_GREETING, NULL);
}

static void attacked(struct dlv_client *c)
{
    /* RFC 3207 section 6: bytes that arrive in clear after the 220 may come from an attacker. */
    struct dlv_verdict v = dlv_verdict_own(MAIL_OUTCOME_TEMP, MAIL_SCOPE_SITE, MAIL_STAGE_STARTTLS, "4.7.5",
                                           "data in clear behind the reply to STARTTLS");
    dlv_client_fail(c, DLV_CLOSE_TLS, &v);
}

/* Nothing is sent before all of the bytes are read, because they cannot answer a command that follows them. */
static void on_bytes(struct dlv_client *c, struct pr_slice in)
{
    while (in.len > 0 && !closed(c)) {
        size_t used;
        if (pr_sm_state(&c->sm) == ST_TLS || pr_sm_state(&c->sm) == ST_CONNECTING) {
            attacked(c);
            return;
        }
        if (c->parser.size == 0)
            c->unasked = pipeline_outstanding(&c->p) == 0;
        if (pr_mail_reply_parse(&c->parser, in, &used) != 0) {
            if (!pr_mail_reply_is_stray(&c->parser) || !dlv_step_skip_stray(c)) {
                struct dlv_verdict v = dlv_verdict_make(dlv_client_stage(c), 0, PR_SLICE_LIT(NOT_SMTP));
                dlv_client_fail(c, DLV_CLOSE_PROTOCOL, &v);
                return;
            }
            pr_mail_reply_parser_clear(&c->parser);
        }
        in = pr_slice_from(in, used);
        if (!c->parser.done)
            continue;
        c->strays = 0;
        dlv_client_on_reply(c, c->parser.code, pr_buf_slice(&c->parser.text));
        pr_mail_reply_parser_clear(&c->parser);
    }
    if (pr_sm_state(&c->sm) == ST_TLS) {
        client_touch(c);
        dlv_client_act(c, DLV_DO_START_TLS, NULL);
    }
}

static void on_tls_up(struct dlv_client *c)
{
    if (c->o.tls == DLV_TLS_IMPLICIT) {
        c->tls_up = true;
        pr_sm_move(&c->sm, ST_GREETING, "handshake done");
        dlv_pipeline_push_sent(c, CMD_GREETING, NULL);
        return;
    }
    /* RFC 3207 4.2: forget what was learned before the handshake. */
    c->tls_up = true;
    c->caps = (struct dlv_caps){.bits = 0};
    pr_mail_reply_parser_clear(&c->parser);
    pr_sm_move(&c->sm, ST_HELLO, "handshake done");
    dlv_pipeline_push(c, CMD_EHLO, NULL, 0);
}

static void on_gone(struct dlv_client *c, const struct dlv_client_event *ev)
{
    unsigned state = pr_sm_state(&c->sm);
    if (ev->type == DLV_EV_TLS_FAILED || (ev->bytes.len > 0 && state == ST_CONNECTING)) {
        struct dlv_verdict v = dlv_verdict_make(dlv_client_stage(c), 0, ev->bytes);
        dlv_client_fail(c, ev->type == DLV_EV_TLS_FAILED ? DLV_CLOSE_TLS : DLV_CLOSE_LOST, &v);
        return;
    }
    fail_silent(c, state == ST_QUIT ? DLV_CLOSE_QUIT : DLV_CLOSE_LOST, lost_texts);
}

static void on_abort(struct dlv_client *c)
{
    struct dlv_verdict v = dlv_verdict_cancelled();
    dlv_client_fail(c, DLV_CLOSE_ABORTED, &v);
}

static void on_quit_wanted(struct dlv_client *c)
{
    unsigned state = pr_sm_state(&c->sm);
    c->quitting = true;
    if (state < ST_READY)
        on_abort(c);
}

static void on_chunk_event(struct dlv_client *c, const struct dlv_client_event *ev)
{
    struct txn *t = front_txn(c);
    /* The chunk is late: its transaction has ended meanwhile. */
    if (t->state != TXN_CONTENT || !t->asked || t->mail != ev->mail)
        return;
    if (ev->type == DLV_EV_CHUNK)
        dlv_txn_chunk(c, t, ev->bytes, ev->chunks == 0 ? 1 : ev->chunks, ev->last);
    else
        dlv_txn_chunk_gone(c, t);
}

static uint64_t cmd_timeout(const struct dlv_client *c, const struct cmd *cmd)
{
    switch ((enum cmd_kind)cmd->kind) {
    case CMD_GREETING:
        return c->o.greeting_ms;
    case CMD_EHLO:
    case CMD_HELO:
    case CMD_STARTTLS:
    case CMD_AUTH:
    case CMD_RSET:
    case CMD_XFORWARD:
    case CMD_MAIL:
    case CMD_RCPT:
        return c->o.command_ms;
    case CMD_DATA:
        return c->o.data_ms;
    case CMD_BODY:
    case CMD_BDAT:
    case CMD_BDAT_LAST:
        return c->txns[cmd->txn].doubted || c->txns[cmd->txn].hollow ? c->o.dot_ms : c->o.block_ms;
    case CMD_CONFIRM:
    case CMD_QUIT:
        return c->o.quit_ms;
    case CMD_NR:
        break;
    }
    pr_unreachable();
}

static pr_mono deadline(struct dlv_client *c)
{
    unsigned state = pr_sm_state(&c->sm);
    if (state == ST_CLOSED || state == ST_CONNECTING)
        return PR_MONO_NEVER;
    if (state == ST_TLS)
        return pr_mono_add(c->since, c->o.tls_ms);
    /* A line without a code may have been the whole reply. Only the risk of a duplicate is worth the full wait. */
    bool garbled = c->strays > 0 && !c->unasked && front_txn(c)->state < TXN_CONTENT;
    if (pipeline_outstanding(&c->p) > 0)
        return pr_mono_add(c->since, PR_MIN(cmd_timeout(c, pipeline_head(&c->p)), garbled ? (uint64_t)GARBLED_MS : UINT64_MAX));
    if (front_txn(c)->state == TXN_CONTENT)
        return pr_mono_add(c->since, c->o.block_ms);
    return PR_MONO_NEVER;
}

static void on_time(struct dlv_client *c)
{
    if (c->now.ms < c->deadline.ms)
        return;
    unsigned state = pr_sm_state(&c->sm);
    /* Some firewalls and hosts drop what arrives together with the command they are answering, so the next connection
     * does without PIPELINING. */
    if (state == ST_READY && cap(c, DLV_CAP_PIPELINING) && pipeline_outstanding(&c->p) > 1)
        dlv_client_do_without(c, DLV_CAP_PIPELINING);
    fail_silent(c, state == ST_QUIT ? DLV_CLOSE_QUIT : DLV_CLOSE_TIMEOUT, timeout_texts);
}

static void dispatch(struct dlv_client *c, const struct dlv_client_event *ev)
{
    switch (ev->type) {
    case DLV_EV_CONNECTED:
        on_connected(c);
        break;
    case DLV_EV_BYTES:
        on_bytes(c, ev->bytes);
        break;
    case DLV_EV_TLS_UP:
        on_tls_up(c);
        break;
    case DLV_EV_TLS_FAILED:
    case DLV_EV_EOF:
    case DLV_EV_ERROR:
        on_gone(c, ev);
        break;
    case DLV_EV_MAIL:
        pr_assert(dlv_client_can_take(c));
        dlv_txn_start(c, ev->mail);
        break;
    case DLV_EV_CHUNK:
    case DLV_EV_CHUNK_GONE:
        on_chunk_event(c, ev);
        break;
    case DLV_EV_QUIT:
        on_quit_wanted(c);
        break;
    case DLV_EV_ABORT:
        on_abort(c);
        break;
    case DLV_EV_TIME:
        on_time(c);
        break;
    }
}

void dlv_client_step(struct dlv_client *c, const struct dlv_client_event *ev, struct dlv_client_out *out)
{
    pr_assert(c->out == NULL);
    out->n = 0;
    c->out = out;
    c->now = ev->now;
    if (!closed(c)) {
        dispatch(c, ev);
        dlv_pipeline_advance(c);
    }
    c->deadline = deadline(c);
    c->out = NULL;
}

struct dlv_client *dlv_client_new(const struct dlv_client_options *o)
{
    struct dlv_client *c = pr_new(struct dlv_client);
    c->o = *o;
    c->without = o->without;
    pr_sm_init(&c->sm, dlv_client_states, ST_NR, ST_CONNECTING, 0);
    pr_mail_reply_parser_init(&c->parser);
    pr_buf_init(&c->text);
    c->deadline = PR_MONO_NEVER;
    return c;
}

void dlv_client_free(struct dlv_client *c)
{
    if (c == NULL)
        return;
    pr_mail_reply_parser_fini(&c->parser);
    pr_buf_fini(&c->text);
    pr_buf_wipe(&c->auth_line);
    pr_free(c);
}

pr_mono dlv_client_deadline(const struct dlv_client *c)
{
    return c->deadline;
}

bool dlv_client_can_take(const struct dlv_client *c)
{
    const struct txn *front = &c->txns[c->front], *back = &c->txns[c->front ^ 1];
    unsigned under_way = (front->state != TXN_FREE ? 1u : 0u) + (back->state != TXN_FREE ? 1u : 0u);
    if (pr_sm_state(&c->sm) != ST_READY || c->quitting)
        return false;
    if (c->o.mails_max > 0 && c->mails + under_way >= c->o.mails_max)
        return false;
    if (c->caps.mail_max > 0 && c->mails + under_way >= c->caps.mail_max)
        return false;
    return under_way == 0 || (under_way == 1 && dlv_pipeline_room_behind(c, front));
}

bool dlv_client_idle(const struct dlv_client *c)
{
    return pr_sm_state(&c->sm) == ST_READY && c->txns[c->front].state == TXN_FREE;
}

bool dlv_client_closed(const struct dlv_client *c)
{
    return closed(c);
}

bool dlv_client_was_ready(const struct dlv_client *c)
{
    return c->was_ready;
}

unsigned dlv_client_mails(const struct dlv_client *c)
{
    return c->mails;
}

const struct dlv_caps *dlv_client_caps(const struct dlv_client *c)
{
    return &c->caps;
}

unsigned dlv_client_without(const struct dlv_client *c)
{
    return c->without;
}

enum dlv_close_reason dlv_client_close_reason(const struct dlv_client *c)
{
    return c->reason;
}

const struct dlv_verdict *dlv_client_verdict(const struct dlv_client *c)
{
    return &c->verdict;
}
