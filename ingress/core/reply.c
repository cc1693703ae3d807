/* Writes replies and counts the peer's errors. Above the soft limit each reply is delayed; above the hard limit, or
 * after too many commands that move no mail, the session answers 421 and closes. An accepted message clears both
 * counts. */
#include "ingress/core/session_internal.h"

static void note(struct ing_session *s, struct ing_note *n)
{
    if (s->ops->note == NULL)
        return;
    n->verb = s->verb;
    if (s->tx != NULL) {
        n->sender = s->tx->sender;
        n->has_sender = true;
        n->n_rcpts = s->tx->n_rcpts;
        n->rcpts = s->tx->rcpts;
        n->marked = s->tx->marked.marks.of[MAIL_MARK_TENANT].len > 0 ? &s->tx->marked : NULL;
        n->header = s->tx->cut ? PR_SLICE_LIT("") : pr_buf_slice(&s->tx->chunk);
    }
    s->ops->note(s->data, n);
}

void ing_note_command(struct ing_session *s, uint16_t code)
{
    struct ing_note n = {.kind = ING_NOTE_COMMAND, .code = code};
    note(s, &n);
}

enum { STATUS_SIZE = 16 };

/* As the client gets it. A wrong password stays a 535, or mail programs would not ask for another one. */
static struct mail_reply softened(const struct ing_session *s, struct mail_reply r, char status[STATUS_SIZE])
{
    if (!s->o->soft_bounce || r.code < 500 || r.code == 535)
        return r;
    size_t len = r.enhanced == NULL ? 0 : strlen(r.enhanced);
    if (len > 0 && len < STATUS_SIZE) {
        r.enhanced = memcpy(status, r.enhanced, len + 1);
        status[0] = '4';
    }
    r.code = (uint16_t)(r.code - 100);
    return r;
}

void ing_reply(struct ing_session *s, uint16_t code, const char *enhanced, const char *text)
{
    char status[STATUS_SIZE];
    struct mail_reply r = softened(s, (struct mail_reply){code, enhanced, text}, status);
    pr_mail_reply_format(&r, &s->out);
    ing_note_command(s, r.code);
    if (s->errors > s->o->errors_soft && s->o->error_delay_ms > 0) {
        s->block |= ING_BLOCK_DELAY;
        s->block_until = pr_mono_add(s->now.mono, s->o->error_delay_ms);
    }
}

static void note_refusal(struct ing_session *s, enum ing_stage stage, enum ing_reason reason, const struct mail_reply *r,
                         struct pr_slice subject)
{
    char status[STATUS_SIZE];
    struct mail_reply sent = softened(s, *r, status);
    struct ing_note n = {.kind = ING_NOTE_REJECTED, .stage = stage, .reason = reason, .code = sent.code,
                         .enhanced = sent.enhanced, .text = r->text, .subject = subject, .rule = s->rule};
    note(s, &n);
}

/* Permanent refusals count as the peer's errors. Temporary ones (4yz) do not, except for a client that keeps starting
 * messages beyond its limits. Nor do suppressed recipients, of whom a good client cannot know. */
static bool count_error(struct ing_session *s, enum ing_stage stage, enum ing_reason reason, const struct mail_reply *r)
{
    if (reason == ING_WHY_SUPPRESSED || (r->code < 500 && (stage != ING_AT_MAIL || reason != ING_WHY_RATE)))
        return true;
    s->errors++;
    if (s->errors > s->o->errors_hard) {
        ing_refuse_and_close(s, ing_stage_of(s), ING_R_TOO_MANY_ERRORS, ING_CLOSE_REFUSED);
        return false;
    }
    return true;
}

void ing_refuse_reply(struct ing_session *s, enum ing_stage stage, enum ing_reason reason, const struct mail_reply *r,
                      struct pr_slice subject)
{
    note_refusal(s, stage, reason, r, subject);
    if (!count_error(s, stage, reason, r))
        return;
    ing_reply(s, r->code, r->enhanced, r->text);
    if (r->code == 421)
        ing_close(s, ING_CLOSE_REFUSED); /* RFC 5321 3.8: 421 announces that we close */
}

void ing_refuse_verdict(struct ing_session *s, enum ing_stage stage, const struct ing_verdict *v, struct pr_slice subject)
{
    s->rule = v->rule;
    ing_refuse_reply(s, stage, v->reason, v->reply, subject);
    s->rule = pr_slice("", 0);
    if (v->close)
        ing_close(s, ING_CLOSE_REFUSED);
}

void ing_refuse(struct ing_session *s, enum ing_stage stage, enum ing_refusal_id id, struct pr_slice subject)
{
    ing_refuse_reply(s, stage, ing_refusals[id].reason, &ing_refusals[id].reply, subject);
}

void ing_refuse_and_close(struct ing_session *s, enum ing_stage stage, enum ing_refusal_id id,
                          enum ing_close_reason reason)
{
    const struct ing_refusal *r = &ing_refusals[id];
    note_refusal(s, stage, r->reason, &r->reply, pr_slice("", 0));
    ing_reply(s, r->reply.code, r->reply.enhanced, r->reply.text);
    ing_close(s, reason);
}

bool ing_harmless(struct ing_session *s)
{
    if (++s->harmless <= s->o->harmless_max)
        return true;
    ing_refuse_and_close(s, ing_stage_of(s), ING_R_TOO_MANY_HARMLESS, ING_CLOSE_REFUSED);
    return false;
}

enum ing_stage ing_stage_of(const struct ing_session *s)
{
    switch ((enum ing_state)ing_state(s)) {
    case ING_GREETING:
    case ING_TLS:
        return ING_AT_CONNECT;
    case ING_START:
        return ING_AT_HELO;
    case ING_READY:
    case ING_AUTH:
    case ING_CHECKING:
        return ING_AT_MAIL;
    case ING_MAIL:
    case ING_RCPT:
        return ING_AT_RCPT;
    case ING_DATA:
    case ING_BDAT:
    case ING_CHUNK:
    case ING_SKIP:
        return ING_AT_DATA;
    case ING_ASK:
        return ing_ask_stage(s);
    case ING_COMMIT:
    case ING_CLOSED:
    case ING_STATE_NR:
        break;
    }
    return ING_AT_EOD;
}
