/* Splits bytes into commands and content. The loop lets the state consume what it can, and stops when more bytes are
 * needed or when the state waits for somebody else; it keeps the rest. So the result does not depend on how the bytes
 * were split into packets.
 *
 * Only CRLF ends a command line. A bare CR or LF is part of the line and makes it invalid. */
#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "ingress/core/session_internal.h"

/* ---- lines ---- */

/* RFC 4954 4: limit for a response or a whole AUTH command, with its CRLF. */
enum { AUTH_LINE_MAX = 12288 };

static bool is_auth_line(const struct ing_session *s)
{
    if (s->o->auth == ING_AUTH_OFF)
        return false;
    return ing_state(s) == ING_AUTH || pr_slice_istarts(s->cur, PR_SLICE_LIT("AUTH "));
}

static size_t line_max(const struct ing_session *s)
{
    return is_auth_line(s) ? PR_MAX((size_t)AUTH_LINE_MAX, (size_t)s->o->command_line_max) : s->o->command_line_max;
}

/* One limit for every line of a session, because the verb of a line that is being dropped is no longer known. */
static size_t flood_max(const struct ing_session *s)
{
    size_t floor = s->o->auth == ING_AUTH_OFF ? 0 : AUTH_LINE_MAX * 2;
    return PR_MAX((size_t)s->o->flood_max, floor);
}

/* Position after the first CRLF of cur, or 0. Looks at each byte only once. */
static size_t find_line(struct ing_session *s)
{
    size_t at = s->searched;
    while (at < s->cur.len) {
        size_t n = pr_slice_find(pr_slice_from(s->cur, at), '\n');
        if (n == SIZE_MAX)
            break;
        at += n + 1;
        if (at >= 2 && s->cur.ptr[at - 2] == '\r')
            return at;
    }
    s->searched = s->cur.len;
    return 0;
}

static bool has_stray(struct pr_slice line)
{
    return pr_slice_find(line, '\r') != SIZE_MAX || pr_slice_find(line, '\n') != SIZE_MAX ||
           pr_slice_find(line, '\0') != SIZE_MAX;
}

static struct pr_slice strip_right(struct pr_slice line)
{
    while (line.len > 0 && (line.ptr[line.len - 1] == ' ' || line.ptr[line.len - 1] == '\t'))
        line.len--;
    return line;
}

static bool acceptable(struct ing_session *s, struct pr_slice line)
{
    if (has_stray(line))
        return false;
    /* These commands check their own arguments, which may hold UTF-8. */
    if (s->verb == MAIL_VERB_MAIL || s->verb == MAIL_VERB_RCPT)
        return true;
    /* The EHLO and HELO handler makes non-ASCII names printable. */
    if ((s->verb == MAIL_VERB_EHLO || s->verb == MAIL_VERB_HELO) && ing_may_submit(s))
        return pr_no_controls(strip_right(line));
    return pr_mail_command_clean(strip_right(line), false);
}

/* RFC 3207 4. BDAT is missing here: its handler must read and drop the chunk, and refuses it as well. */
static bool needs_tls_first(const struct ing_session *s)
{
    if (!s->o->tls_required || s->tls_active)
        return false;
    switch (s->verb) {
    case MAIL_VERB_MAIL:
    case MAIL_VERB_RCPT:
    case MAIL_VERB_DATA:
    case MAIL_VERB_RSET:
    case MAIL_VERB_VRFY:
    case MAIL_VERB_EXPN:
    case MAIL_VERB_HELP:
        return true;
    case MAIL_VERB_UNKNOWN:
    case MAIL_VERB_EHLO:
    case MAIL_VERB_HELO:
    case MAIL_VERB_LHLO:
    case MAIL_VERB_BDAT:
    case MAIL_VERB_NOOP:
    case MAIL_VERB_QUIT:
    case MAIL_VERB_STARTTLS:
    case MAIL_VERB_AUTH: /* its handler answers 538 */
    case MAIL_VERB_XFORWARD: /* these are for peers that are named */
    case MAIL_VERB_XCLIENT:
    case MAIL_VERB_NR:
        break;
    }
    return false;
}

static void run_command(struct ing_session *s, struct pr_slice line)
{
    struct pr_slice args;
    s->verb = pr_mail_command_verb(line, &args);
    if (s->verb == MAIL_VERB_UNKNOWN && pr_mail_command_foreign(line)) {
        ing_refuse_and_close(s, ing_stage_of(s), ING_R_FOREIGN, ING_CLOSE_REFUSED);
        return;
    }
    bool good = acceptable(s, line);
    if (!good && s->verb == MAIL_VERB_BDAT) {
        /* Content of unknown length follows. */
        ing_refuse_and_close(s, ING_AT_DATA, ING_R_BAD_BDAT_SIZE, ING_CLOSE_REFUSED);
        return;
    }
    if (!good) {
        ing_refuse(s, ing_stage_of(s), ING_R_BAD_BYTES, pr_slice("", 0));
        return;
    }
    /* RFC 5321 4.2.4: 502 for commands that are known but not implemented. */
    if (s->verb == MAIL_VERB_UNKNOWN && pr_mail_command_other_protocol(line)) {
        ing_refuse(s, ing_stage_of(s), ING_R_NOT_IMPLEMENTED, pr_slice("", 0));
        return;
    }
    if (needs_tls_first(s)) {
        ing_refuse(s, ing_stage_of(s), ING_R_NEED_TLS, pr_slice("", 0));
        return;
    }
    if (s->verb == MAIL_VERB_MAIL && s->o->helo_optional && ing_state(s) == ING_START)
        ing_move(s, ING_READY, "no helo");
    const struct ing_cell *cell = ing_cell((enum ing_state)ing_state(s), s->verb);
    if (cell->handler != NULL)
        cell->handler(s, args);
    else if (cell->refusal == ING_R_UNKNOWN_VERB && line.len > 0)
        ing_ask_unknown(s, line);
    else
        ing_refuse(s, ing_stage_of(s), cell->refusal, pr_slice("", 0)); /* the line may hold credentials */
}

/* No copy is made of a password. */
static void run_filtered(struct ing_session *s, struct pr_slice line)
{
    struct pr_buf other = {NULL, 0, 0};
    if (s->o->filter_command != NULL && !pr_slice_istarts(line, PR_SLICE_LIT("AUTH")))
        s->o->filter_command(s->o->command_patterns, line, &other);
    run_command(s, other.len > 0 && other.len < s->o->command_line_max ? pr_buf_slice(&other) : line);
    pr_buf_fini(&other);
}

/* A TLS ClientHello on a port without TLS. It has no line end to wait for. */
static bool is_client_hello(struct pr_slice in)
{
    unsigned char first = (unsigned char)in.ptr[0];
    return (first == 0x16 || first >= 0x80) && pr_mail_command_foreign(pr_slice_head(in, 4));
}

/* Judges a line that has no line end yet. It is too long, or a flood, if its n octets exceed the limit (which includes
 * CRLF). */
static void wait_for_line(struct ing_session *s)
{
    if (s->line_octets + s->cur.len >= flood_max(s)) {
        ing_refuse_and_close(s, ing_stage_of(s), ING_R_FLOOD, ING_CLOSE_REFUSED);
        return;
    }
    if (!s->overlong && s->cur.len < line_max(s))
        return;
    /* Drop all but a CR at the end, which may be the first half of the line end. */
    size_t keep = s->cur.ptr[s->cur.len - 1] == '\r';
    s->overlong = true;
    s->line_octets += s->cur.len - keep;
    s->cur = pr_slice_from(s->cur, s->cur.len - keep);
    s->searched = 0;
}

static void take_line(struct ing_session *s, size_t end)
{
    struct pr_slice line = pr_slice_head(s->cur, end - 2);
    uint64_t octets = s->line_octets + end;
    bool too_long = s->overlong || octets > line_max(s);
    bool flood = octets > flood_max(s);
    s->cur = pr_slice_from(s->cur, end);
    s->searched = 0;
    s->overlong = false;
    s->line_octets = 0;
    s->verb = MAIL_VERB_UNKNOWN;
    if (flood) {
        ing_refuse_and_close(s, ing_stage_of(s), ING_R_FLOOD, ING_CLOSE_REFUSED);
        return;
    }
    if (ing_state(s) == ING_AUTH)
        ing_auth_line(s, line, too_long);
    else if (too_long)
        ing_refuse(s, ing_stage_of(s), ING_R_LINE_TOO_LONG, pr_slice("", 0));
    else
        run_filtered(s, line);
    if (ing_state_takes_commands(ing_state(s)))
        s->until = pr_mono_add(s->now.mono, s->o->command_timeout_ms);
}

/* From MAIL on. A transaction that has begun may finish. */
static bool in_transaction(const struct ing_session *s)
{
    unsigned state = ing_state(s);
    return state == ING_MAIL || state == ING_RCPT || state == ING_BDAT;
}

/* True if it consumed something. */
static bool next_command(struct ing_session *s)
{
    if (s->shutdown && !in_transaction(s)) {
        ing_refuse_and_close(s, ing_stage_of(s), ING_R_SHUTDOWN, ING_CLOSE_SHUTDOWN);
        return false;
    }
    if (s->cur.len == 0)
        return false;
    if (!s->overlong && ing_state(s) != ING_AUTH && is_client_hello(s->cur)) {
        ing_refuse_and_close(s, ing_stage_of(s), ING_R_FOREIGN, ING_CLOSE_REFUSED);
        return false;
    }
    size_t end = find_line(s);
    if (end == 0)
        wait_for_line(s);
    else
        take_line(s, end);
    return end != 0;
}

/* ---- the loop ---- */

static bool next(struct ing_session *s)
{
    switch ((enum ing_state)ing_state(s)) {
    case ING_GREETING:
        if (s->cur.len > 0 && s->o->refuse_early_talkers)
            ing_refuse_and_close(s, ING_AT_CONNECT, ING_R_EARLY_GREETING, ING_CLOSE_REFUSED);
        return false;
    case ING_START:
    case ING_READY:
    case ING_MAIL:
    case ING_RCPT:
    case ING_BDAT:
    case ING_AUTH:
        return next_command(s);
    case ING_DATA:
        if (s->cur.len == 0)
            return false;
        ing_body_data(s);
        return true;
    case ING_CHUNK:
        if (s->cur.len == 0 && s->chunk_left > 0)
            return false;
        ing_body_chunk(s);
        return true;
    case ING_SKIP:
        if (s->cur.len == 0 && s->chunk_left > 0)
            return false;
        ing_body_skip(s);
        return true;
    case ING_TLS:
        ing_input_drop(s); /* sent in clear during a handshake: never used */
        return false;
    case ING_COMMIT:
    case ING_CHECKING:
    case ING_ASK:
    case ING_CLOSED:
    case ING_STATE_NR:
        break;
    }
    return false;
}

static void keep_rest(struct ing_session *s)
{
    enum { KEEP_CAPACITY = 1024 };
    if (s->closing)
        s->cur.len = 0;
    if (!s->cur_is_in)
        pr_buf_add(&s->in, s->cur);
    else
        pr_buf_consume(&s->in, s->in.len - s->cur.len);
    if (s->in.len == 0 && s->in.cap > KEEP_CAPACITY)
        pr_buf_fini(&s->in);
    s->cur = pr_slice("", 0);
}

void ing_input_drop(struct ing_session *s)
{
    s->cur.len = 0;
    s->searched = 0;
    s->overlong = false;
    s->line_octets = 0;
}

void ing_input_run(struct ing_session *s, struct pr_slice bytes)
{
    s->cur_is_in = s->in.len > 0;
    if (s->cur_is_in)
        pr_buf_add(&s->in, bytes);
    s->cur = s->cur_is_in ? pr_buf_slice(&s->in) : bytes;
    while (!s->closing && s->block == 0 && next(s))
        continue;
    keep_rest(s);
}
