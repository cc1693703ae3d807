/* The AUTH exchange (RFC 4954). The session frames and decodes the lines; the host runs the mechanism.
 *
 *   1. AUTH (cmd_auth.c) begins the exchange: CHECKING.
 *   2. The host answers with a challenge, which goes out as 334 (AUTH, the next line is the client's response), or ends
 *      the exchange.
 *   3. The session decodes the response and gives it to the host: CHECKING again.
 *
 * The exchange ends with the host's verdict, with "*" from the client, with a line that cannot be decoded, or with the
 * host's deadline. Each failure in a session is answered later than the one before, and the last one allowed ends the
 * session. The session overwrites what a client said as soon as the host has seen it. */
#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/base/base64.h"
#include "ingress/core/session_internal.h"

bool ing_auth_offered(const struct ing_session *s, struct pr_slice *ret_mechanisms)
{
    *ret_mechanisms = pr_slice("", 0);
    if (s->o->auth == ING_AUTH_OFF || !(s->tls_active || s->o->auth_in_clear))
        return false;
    *ret_mechanisms = s->ops->auth_mechanisms(s->data);
    return ret_mechanisms->len > 0;
}

void ing_auth_forget(struct ing_session *s)
{
    struct pr_slice nothing = pr_slice(NULL, 0);
    ing_set_text(&s->login, nothing);
    ing_set_text(&s->tenant, nothing);
    ing_set_text(&s->mechanism, nothing);
    s->party = (struct principal){.rules = false};
}

void ing_auth_drop(struct ing_session *s)
{
    if (ing_state(s) == ING_AUTH || ing_state(s) == ING_CHECKING)
        s->ops->auth_abort(s->data);
}

static void note_end(struct ing_session *s, enum ing_auth_status status, bool cancelled)
{
    struct ing_note n = {.kind = ING_NOTE_AUTH, .verb = MAIL_VERB_AUTH, .mechanism = s->mechanism, .auth = status,
                         .cancelled = cancelled};
    if (s->ops->note != NULL)
        s->ops->note(s->data, &n);
}

/* Ends the exchange; only the client has to be told. */
static void end_refused(struct ing_session *s, enum ing_refusal_id id)
{
    /* READY first: a refusal may close the session, and closing must not abort an exchange that has ended. */
    ing_move(s, ING_READY, "not authenticated");
    ing_refuse(s, ING_AT_MAIL, id, pr_slice("", 0));
}

static void give_up(struct ing_session *s, enum ing_refusal_id id)
{
    s->ops->auth_abort(s->data);
    note_end(s, ING_AUTH_MALFORMED, id == ING_R_AUTH_CANCELLED);
    end_refused(s, id);
}

void ing_auth_timed_out(struct ing_session *s)
{
    s->ops->auth_abort(s->data);
    note_end(s, ING_AUTH_UNAVAILABLE, false);
    end_refused(s, ING_R_AUTH_UNAVAILABLE);
}

void ing_auth_line(struct ing_session *s, struct pr_slice line, bool too_long)
{
    struct pr_buf response = {NULL, 0, 0};
    bool wipe = s->cur_is_in;
    s->verb = MAIL_VERB_AUTH;
    line = pr_slice_trim(line);
    if (too_long) {
        give_up(s, ING_R_AUTH_TOO_LONG);
    } else if (pr_slice_eq_str(line, "*")) {
        give_up(s, ING_R_AUTH_CANCELLED);
    } else {
        (void)pr_buf_reserve(&response, line.len + 1);
        if (pr_mail_base64_decode(line, &response) != 0) {
            give_up(s, ING_R_BAD_BASE64);
        } else {
            s->until = pr_mono_add(s->now.mono, s->o->auth_timeout_ms);
            ing_move(s, ING_CHECKING, "response");
            s->ops->auth_respond(s->data, pr_buf_slice(&response));
        }
    }
    pr_buf_wipe(&response);
    if (wipe)
        pr_wipe((void *)(uintptr_t)line.ptr, line.len);
}

static void challenge(struct ing_session *s, struct pr_slice text)
{
    pr_buf_str(&s->out, "334 ");
    pr_mail_base64_encode(text, &s->out);
    pr_buf_str(&s->out, "\r\n");
    ing_note_command(s, 334);
    s->until = pr_mono_add(s->now.mono, s->o->command_timeout_ms);
    ing_move(s, ING_AUTH, "challenge");
}

/* The delay doubles with each failure, so that guessing within one session is not faster than in many sessions. */
static void failed(struct ing_session *s)
{
    enum { DOUBLINGS_MAX = 5 };
    unsigned n = s->auth_failures++;
    end_refused(s, ING_R_AUTH_FAILED);
    if (s->closing)
        return;
    if (s->o->auth_delay_ms > 0) {
        pr_mono until = pr_mono_add(s->now.mono, s->o->auth_delay_ms << PR_MIN(n, (unsigned)DOUBLINGS_MAX));
        if ((s->block & ING_BLOCK_DELAY) == 0 || s->block_until.ms < until.ms)
            s->block_until = until;
        s->block |= ING_BLOCK_DELAY;
    } else if (s->auth_failures >= s->o->auth_failures_max) {
        ing_refuse_and_close(s, ING_AT_MAIL, ING_R_TOO_MANY_AUTHS, ING_CLOSE_REFUSED);
    }
}

void ing_auth_answer(struct ing_session *s, const struct ing_event *ev)
{
    s->verb = MAIL_VERB_AUTH;
    if (ev->auth == ING_AUTH_CHALLENGE) {
        challenge(s, ev->challenge);
        return;
    }
    if (ev->auth == ING_AUTH_OK) {
        pr_assert(ev->login.len > 0);
        ing_set_text(&s->login, ev->login);
        ing_session_belongs(s, ev->party);
    }
    note_end(s, ev->auth, false);
    if (ev->auth == ING_AUTH_FAILED) {
        failed(s);
        return;
    }
    if (ev->auth != ING_AUTH_OK) {
        end_refused(s, ing_refusal_of_auth(ev->auth));
        return;
    }
    ing_move(s, ING_READY, "authenticated");
    ing_reply(s, 235, "2.7.0", "Authentication successful");
}
