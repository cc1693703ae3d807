/* The deliverers' TCP streams, and the SMTP servers at their other ends. A server sees at once that a connection has
 * ended, so its counts are exact. */
#include "bystander.h"
#include "common/net/stream_unacked.h"
#include "counts.h"
#include "submission.h"
#include "system.h"

enum phase { CONNECTING, GREETING, COMMANDS, CONTENT, TAKEN, HUNG_UP, CLOSED };

struct pr_stream {
    struct pr_list link;
    struct proc *proc;
    struct sim_loop *loop;
    const struct pr_stream_ops *ops;
    void *data;
    unsigned sink, source; /* source: the last byte of its address */
    enum phase phase;
    bool counted, busy;
    uint64_t unacked_us; /* since when its content is being lost */
    uint64_t mail_us;    /* when the client wrote its last MAIL */
    struct pr_buf in, out;
    const char *rcpts[MAIL_RCPTS_MAX];
    size_t n_rcpts;
};

static struct pr_list streams = {&streams, &streams};

static uint64_t pace(struct world *w, const struct pr_stream *s)
{
    enum sink_kind kind = w->ledger->sinks[s->sink].kind;
    if (kind == SINK_SLOW && w->faults)
        return (chance(w, 50000) ? between(w, 5000, 40000) : between(w, 300, 3000)) * 1000;
    if (w->bystander != NULL && s->sink == BUSY_SINK) /* its rate is judged, and must not depend on its own luck */
        return between(w, 55, 70) * 1000;
    return (kind == SINK_SILENT && w->faults ? between(w, 1000, 8000) : between(w, 5, 120)) * 1000;
}

static void end_transaction(struct world *w, struct pr_stream *s)
{
    while (s->n_rcpts > 0)
        attempt_ended(w, pr_slice_str(s->rcpts[--s->n_rcpts]));
}

static void hang_up(struct world *w, struct pr_stream *s)
{
    for (size_t i = 0; s->phase == TAKEN && i < s->n_rcpts; i++)
        sink_excuse(w, pr_slice_str(s->rcpts[i]));
    end_transaction(w, s);
    if (s->counted)
        sink_closed(w, s->sink);
    s->counted = false;
    s->phase = HUNG_UP;
}

/* --- the server --- */

static struct pr_slice address_in(struct pr_slice line)
{
    (void)pr_slice_cut(line, '<', &line);
    return pr_slice_head(line, pr_slice_find(line, '>'));
}

/* `commands` begins with MAIL. A return path does not name the mail, but the pipelined RCPT does. NULL: a report. */
static const struct mail *mail_in(struct world *w, struct pr_slice commands)
{
    const struct pr_slice sender = address_in(pr_slice_cut(commands, '\n', &commands));
    if (sender.len == 0)
        return NULL;
    const struct mail *m = mail_for(w, address_in(commands));
    if (m == NULL)
        broken("no known recipient follows MAIL FROM:<%.*s>", PR_SLICE_ARG(sender));
    submission_check_sender(m, sender);
    return m;
}

static const char *answer_rcpt(struct world *w, struct pr_stream *s, struct pr_slice address)
{
    unsigned code = bystander_blocks(w, s->sink, s->source) ? REPLY_BLOCK : sink_answers(w, s->sink, address);
    if (code == 421)
        hang_up(w, s);
    if (code == REPLY_UNAUTHENTICATED)
        return "550 5.7.515 Access denied, the sending domain does not meet the required authentication level";
    if (code == 554)
        return "554 5.7.1 Sender address rejected: Access denied";
    if (code != 250)
        return code == 550   ? "550 5.1.1 no such user"
               : code == 421 ? "421 4.3.0 local error, closing the connection"
               : code == 450 ? "450 4.2.0 try again later"
               : code == 451 ? "451 4.3.0 local error"
                             : BYSTANDER_BLOCK;
    pr_assert(s->n_rcpts < MAIL_RCPTS_MAX);
    s->rcpts[s->n_rcpts++] = pr_arena_cstr(&w->texts, address);
    attempt_began(w, address);
    return "250 2.1.5 ok";
}

static const char *answer(struct world *w, struct pr_stream *s, struct pr_slice line)
{
    const struct pr_slice verb = pr_slice_head(line, 4);
    if (pr_slice_eq_str(verb, "EHLO"))
        return "250-sink\r\n250-PIPELINING\r\n250-8BITMIME\r\n250 ENHANCEDSTATUSCODES";
    if (pr_slice_eq_str(verb, "RCPT")) {
        const char *reply = answer_rcpt(w, s, address_in(line));
        if (reply[0] != '2')
            counts_note_reply(address_in(line), reply);
        return reply;
    }
    if (pr_slice_eq_str(verb, "DATA")) {
        s->phase = s->n_rcpts > 0 ? CONTENT : COMMANDS;
        return s->n_rcpts > 0 ? "354 go on" : "554 5.5.1 no valid recipients";
    }
    end_transaction(w, s);
    const char *refusal =
        pr_slice_eq_str(verb, "MAIL") ? strict_refusal(w, s->sink, mail_in(w, pr_buf_slice(&s->in)), s->mail_us) : NULL;
    if (refusal != NULL)
        hang_up(w, s);
    return refusal != NULL ? refusal : pr_slice_eq_str(verb, "QUIT") ? "221 2.0.0 bye" : "250 2.0.0 ok";
}

static void read_commands(struct world *w, struct pr_stream *s)
{
    for (size_t end; s->phase == COMMANDS && (end = pr_slice_find(pr_buf_slice(&s->in), '\n')) != SIZE_MAX;) {
        const char *reply = answer(w, s, pr_slice(s->in.ptr, end));
        trace("%s: %.*s: %.3s", w->ledger->sinks[s->sink].name, (int)end - 1, s->in.ptr, reply);
        pr_buf_printf(&s->out, "%s\r\n", reply);
        pr_buf_consume(&s->in, end + 1);
    }
}

static void read_content(struct world *w, struct pr_stream *s)
{
    const char *dot = memmem(s->in.ptr, s->in.len, "\r\n.\r\n", 5);
    if (dot == NULL)
        return;
    const size_t len = (size_t)(dot - s->in.ptr) + 2;
    for (size_t i = 0; i < s->n_rcpts; i++)
        sink_took(w, s->sink, pr_slice_str(s->rcpts[i]), pr_slice(s->in.ptr, len));
    pr_buf_consume(&s->in, len + 3);
    s->phase = TAKEN;
}

static enum lane_ill illness(const struct world *w, const struct pr_stream *s)
{
    const struct bystander *b = w->bystander;
    if (b != NULL && b->closed != 0 && b->closed == s->source)
        return b->drops ? ILL_PORT_DROPS : ILL_PORT_REJECTS;
    return s->proc->ill;
}

static bool breaks(struct world *w, const struct pr_stream *s)
{
    const struct sink *sink = &w->ledger->sinks[s->sink];
    if (s->phase == COMMANDS && (illness(w, s) == ILL_PORT_DROPS || illness(w, s) == ILL_PORT_REJECTS))
        return true;
    return !sink->up || (w->faults && chance(w, s->phase == GREETING && sink->kind == SINK_FLAPPING ? 100000 : 5000));
}

static void step_after(struct pr_stream *s, uint64_t us);

static void connected(struct world *w, struct pr_stream *s)
{
    s->phase = GREETING;
    s->ops->on_connect(s, s->counted ? 0 : PR_EUNAVAIL);
    if (s->counted)
        step_after(s, pace(w, s) / 2);
    else
        pr_stream_close(s, 0);
}

/* On the client's loop, so that a reply has been read once it is given. */
static void step(void *data)
{
    struct world *w = the_world();
    struct pr_stream *s = data;
    s->busy = false;
    if (s->phase == CLOSED)
        return;
    if (s->phase == CONTENT && s->proc->loses_content) {
        s->unacked_us = s->unacked_us == 0 ? w->us : s->unacked_us;
        step_after(s, SECOND_US);
        return;
    }
    s->unacked_us = 0;
    if (s->phase == CONNECTING) {
        connected(w, s);
    } else if (breaks(w, s)) {
        hang_up(w, s);
    } else if (s->phase == COMMANDS) {
        read_commands(w, s);
    } else if (s->phase == CONTENT) {
        read_content(w, s);
    } else {
        pr_buf_str(&s->out, s->phase == GREETING ? "220 sink ESMTP\r\n" : "250 2.0.0 taken\r\n");
        for (size_t i = 0; i < s->n_rcpts; i++)
            counts_note_reply(pr_slice_str(s->rcpts[i]), "250");
        end_transaction(w, s);
        s->phase = COMMANDS;
    }
    if (s->out.len > 0)
        s->ops->on_data(s, pr_buf_slice(&s->out));
    pr_buf_clear(&s->out);
    if (s->phase == HUNG_UP)
        s->ops->on_eof(s);
    else if (s->phase == TAKEN || (s->phase == COMMANDS && s->in.len > 0))
        step_after(s, pace(w, s) / (s->phase == TAKEN ? 4 : 1));
}

static void on_step(struct world *w, void *stream, uint64_t value)
{
    loop_post(((struct pr_stream *)stream)->loop, step, stream);
}

static void step_after(struct pr_stream *s, uint64_t us)
{
    if (!s->busy && s->phase < HUNG_UP)
        after(the_world(), s->proc, us, on_step, s, 0);
    s->busy = true;
}

/* --- the client --- */

static uint32_t number_of(const void *address) { return ntohl(((const struct sockaddr_in *)address)->sin_addr.s_addr); }

struct pr_stream *pr_stream_connect(uv_loop_t *loop, const struct sockaddr *to, const struct sockaddr *from,
                                    const struct pr_stream_ops *ops, void *data)
{
    struct world *w = the_world();
    struct pr_stream *s = pr_new(struct pr_stream);
    *s = (struct pr_stream){.proc = w->running,
                            .loop = loop_of(loop),
                            .ops = ops,
                            .data = data,
                            .sink = number_of(to) - SINK_NETWORK,
                            .source = from == NULL ? 0 : number_of(from) & 0xff};
    pr_assert(s->sink < SINKS);
    trace("connects to %s", w->ledger->sinks[s->sink].name);
    keep_reachable(s); /* its steps outlive it */
    pr_list_push_back(&streams, &s->link);
    loop_hold(s->loop, 1);
    s->counted = illness(w, s) == ILL_NONE;
    if (s->counted)
        sink_opened(w, s->sink);
    if (illness(w, s) != ILL_PORT_DROPS)
        step_after(s, 500);
    return s;
}

void pr_stream_write(struct pr_stream *s, struct pr_slice bytes)
{
    struct world *w = the_world();
    const char *mail = memmem(bytes.ptr, bytes.len, "MAIL FROM:", 10);
    if (mail != NULL) {
        s->proc->begun++;
        s->mail_us = w->us;
        sink_begun(w, s->sink, mail_in(w, pr_slice_from(bytes, (size_t)(mail - bytes.ptr))));
    }
    pr_buf_add(&s->in, bytes);
    step_after(s, pace(w, s) / (pr_slice_starts(bytes, PR_SLICE_LIT("EHLO")) ? 2 : 1));
}

void pr_stream_write_buf(struct pr_stream *s, struct pr_buf *bytes)
{
    pr_stream_write(s, pr_buf_slice(bytes));
    pr_buf_clear(bytes);
}

static void tell_closed(void *data)
{
    struct pr_stream *s = data;
    loop_hold(s->loop, -1);
    s->ops->on_close(s, 0);
    pr_buf_fini(&s->in);
    pr_buf_fini(&s->out);
}

void pr_stream_close(struct pr_stream *s, unsigned linger_ms)
{
    if (s->phase == CLOSED)
        return;
    trace("closes a connection to %s", the_world()->ledger->sinks[s->sink].name);
    hang_up(the_world(), s);
    s->phase = CLOSED;
    pr_list_remove(&s->link);
    loop_post(s->loop, tell_closed, s);
}

void smtp_forget(struct world *w, struct proc *p)
{
    struct pr_list *it, *tmp;
    pr_list_foreach (it, tmp, &streams)
        if (pr_list_entry(it, struct pr_stream, link)->proc == p)
            pr_stream_close(pr_list_entry(it, struct pr_stream, link), 0);
}

uint64_t pr_stream_unacked_ms(const struct pr_stream *s)
{
    return s->unacked_us == 0 ? 0 : (the_world()->us - s->unacked_us) / 1000;
}

void *pr_stream_data(const struct pr_stream *s) { return s->data; }
size_t pr_stream_queued(const struct pr_stream *s) { return 0; }
const char *pr_stream_error_text(const struct pr_stream *s) { return "connection refused"; }
bool pr_stream_lacked_means(const struct pr_stream *s) { return s->proc->ill == ILL_NO_FILES; }
bool pr_stream_local(const struct pr_stream *s, struct in6_addr *ret_addr, uint16_t *ret_port) { return false; }
bool pr_stream_is_tls(const struct pr_stream *s) { return false; }
uint64_t pr_stream_tls_waited_ms(const struct pr_stream *s) { return 0; }
