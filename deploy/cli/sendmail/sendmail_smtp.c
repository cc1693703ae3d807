/* sendmail -bs: an SMTP server for one client on standard input and output, as used by mail programs and inetd. It runs
 * the session code of the ingress. A complete message is sent like all mail of the sendmail command, so it is accepted
 * even while no ingress answers. */
#include <errno.h>
#include <poll.h>
#include <string.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/sys/clock.h"
#include "common/sys/file.h"
#include "deploy/cli/base/cli.h"
#include "deploy/cli/sendmail/sendmail.h"
#include "ingress/core/session.h"

struct server {
    struct pr_config *config;
    struct ing_session *session;
    struct pr_buf content;
    struct pr_arena arena; /* for the present message */
    struct sendmail_envelope envelope;
    bool due, closing, broken, cut;
    enum { ENDS_UNKNOWN, ENDS_CRLF, ENDS_LF } ends; /* the client's line end, taken from its first line */
    char last;                                      /* the last octet received */
};

static void on_send(void *data, struct pr_slice bytes)
{
    struct server *s = data;
    s->broken = s->broken || pr_file_write(STDOUT_FILENO, bytes) != 0;
}

/* Never called, because STARTTLS is not offered. */
static void on_start_tls(void *data) { ((struct server *)data)->closing = true; }

/* Nothing to do: input is read only when the session can take it. */
static void on_pause(void *data) { (void)data; }

static void on_close(void *data, enum ing_close_reason reason)
{
    (void)reason;
    ((struct server *)data)->closing = true;
}

static bool on_reserve(void *data, size_t bytes)
{
    (void)data;
    (void)bytes;
    return true;
}

static enum ing_spool_status on_check(void *data, uint64_t size_bytes)
{
    (void)data;
    (void)size_bytes;
    return ING_SPOOL_OK;
}

static enum ing_spool_status on_open(void *data, uint64_t size_bytes, struct pr_slice *ret_id)
{
    struct server *s = data;
    (void)size_bytes;
    pr_buf_clear(&s->content);
    *ret_id = PR_SLICE_LIT("stdin");
    return ING_SPOOL_OK;
}

static bool on_append(void *data, struct pr_buf *chunk)
{
    pr_buf_add(&((struct server *)data)->content, pr_buf_slice(chunk));
    pr_buf_fini(chunk);
    return true;
}

/* The answer follows as a separate event after this step. */
static void on_commit(void *data, const struct mail_envelope *e, struct pr_buf *last)
{
    struct server *s = data;
    size_t n = 0;
    (void)on_append(s, last);
    for (size_t g = 0; g < e->n_groups; g++)
        n += e->groups[g].n_rcpts;
    const char **rcpts = pr_arena_alloc(&s->arena, (n + 1) * sizeof *rcpts);
    n = 0;
    for (size_t g = 0; g < e->n_groups; g++)
        for (size_t i = 0; i < e->groups[g].n_rcpts; i++)
            rcpts[n++] = pr_arena_cstr(&s->arena, e->groups[g].rcpts[i].address);
    s->envelope = (struct sendmail_envelope){.sender = pr_arena_cstr(&s->arena, e->sender),
                                             .rcpts = rcpts,
                                             .n_rcpts = n,
                                             .eight_bit = e->body == MAIL_BODY_8BITMIME,
                                             .utf8 = e->smtputf8};
    s->due = true;
}

static void on_abort(void *data)
{
    struct server *s = data;
    pr_buf_clear(&s->content);
    s->due = false;
}

static const struct ing_ops ops = {
    .send = on_send,
    .start_tls = on_start_tls,
    .pause = on_pause,
    .resume = on_pause,
    .close = on_close,
    .reserve = on_reserve,
    .spool_check = on_check,
    .spool_open = on_open,
    .spool_append = on_append,
    .spool_commit = on_commit,
    .spool_abort = on_abort,
};

static void hand_over(struct server *s)
{
    struct pr_buf text = {0};
    int code = cli_sendmail_submit(s->config, &s->envelope, pr_buf_slice(&s->content), false, &text);
    static const struct mail_reply later = {451, "4.3.0", "The message cannot be taken now"},
                                   never = {554, "5.7.1", "The mail system refuses this message"};
    struct ing_event ev = {.kind = ING_EV_COMMITTED, .now = pr_clock_now(), .id = PR_SLICE_LIT("sendmail")};
    if (code != 0)
        ev.reply = code == EX_TEMPFAIL ? &later : &never;
    if (code != 0)
        (void)cli_sendmail_fail("sendmail", code, "%s", pr_buf_cstr(&text));
    s->due = false;
    ing_session_step(s->session, &ev);
    pr_arena_fini(&s->arena);
    pr_arena_init(&s->arena);
    pr_buf_fini(&text);
}

static void step(struct server *s, enum ing_event_kind kind, struct pr_slice bytes)
{
    struct ing_event ev = {.kind = kind, .now = pr_clock_now(), .bytes = bytes};
    ing_session_step(s->session, &ev);
    while (s->due)
        hand_over(s);
}

/* Programs on a pipe may end lines with LF. This is decided once for the whole dialogue: if it uses CRLF, a bare LF is
 * content and must not be able to end the message. */
static void sendmail_smtp_take(struct server *s, struct pr_slice bytes)
{
    struct pr_buf lines = {0};
    size_t first = pr_slice_find(bytes, '\n');
    if (s->ends == ENDS_UNKNOWN && first != SIZE_MAX)
        s->ends = (first == 0 ? s->last : bytes.ptr[first - 1]) == '\r' ? ENDS_CRLF : ENDS_LF;
    for (size_t i = 0; s->ends == ENDS_LF && i < bytes.len; i++) {
        if (bytes.ptr[i] == '\n' && (i == 0 ? s->last : bytes.ptr[i - 1]) != '\r')
            pr_buf_char(&lines, '\r');
        pr_buf_char(&lines, bytes.ptr[i]);
    }
    s->last = bytes.ptr[bytes.len - 1];
    step(s, ING_EV_BYTES, s->ends == ENDS_LF ? pr_buf_slice(&lines) : bytes);
    pr_buf_fini(&lines);
}

static void end(struct server *s)
{
    s->cut = strcmp(ing_session_state_name(s->session), "data") == 0;
    step(s, ING_EV_EOF, pr_slice(NULL, 0));
}

static void serve(struct server *s)
{
    enum { PIECE = 65536 };
    char *bytes = pr_malloc(PIECE);
    step(s, ING_EV_CONNECTED, pr_slice(NULL, 0));
    while (!s->closing && !s->broken) {
        uint64_t t = cli_now_ms(), due = ing_session_deadline(s->session).ms;
        struct pollfd p = {.fd = STDIN_FILENO, .events = POLLIN};
        if (poll(&p, 1, due <= t ? 0 : due - t > 60000 ? 60000 : (int)(due - t)) <= 0) {
            if (cli_now_ms() >= due)
                step(s, ING_EV_DEADLINE, pr_slice(NULL, 0));
            continue;
        }
        ssize_t n = read(STDIN_FILENO, bytes, PIECE);
        if (n > 0)
            sendmail_smtp_take(s, pr_slice(bytes, (size_t)n));
        else if (n == 0 || errno != EINTR)
            end(s);
    }
    pr_free(bytes);
}

int cli_sendmail_smtp(struct pr_config *config)
{
    struct server s = {.config = config};
    struct ing_options o;
    struct ing_peer peer = {.address = PR_SLICE_LIT("127.0.0.1"), .trusted = true};
    ing_options_init(&o);
    o.hostname = pr_slice_str(config->hostname);
    o.ext = MAIL_EXT_SIZE | MAIL_EXT_8BITMIME | MAIL_EXT_SMTPUTF8;
    o.line_policy = MAIL_DOT_NORMALIZE;
    o.refuse_early_talkers = false;
    o.message_size_max = config->ingress.message_size_max;
    o.recipients_max = config->ingress.recipients_max;
    o.error_delay_ms = 0;
    s.session = ing_session_new(&o, &ops, &s, &peer);
    serve(&s);
    ing_session_free(s.session);
    pr_buf_fini(&s.content);
    pr_arena_fini(&s.arena);
    if (s.cut)
        return cli_sendmail_fail("sendmail", EX_DATAERR, "the input ended before the message did: it is not sent");
    return s.broken ? EX_IOERR : 0;
}
