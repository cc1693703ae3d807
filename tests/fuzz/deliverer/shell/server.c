/* The deliverer's streams, and the SMTP servers at their other ends, which take their turns from the script. */
#include "common/base/list.h"
#include "common/net/stream.h"
#include "common/net/stream_unacked.h"
#include "world.h"

enum { CONNECTIONS_MAX = 200 };
enum phase { CONNECTING, GREETING, HANDSHAKE, COMMANDS, CONTENT, HUNG_UP, CLOSED };

struct pr_stream {
    struct pr_list link;
    const struct pr_stream_ops *ops;
    void *data;
    enum phase phase;
    bool tls, is_signed;
    struct pr_slice own_script, *script;
    struct pr_buf in;
    bool named[MAILS_MAX][RCPTS_MAX]; /* in this transaction */
};

static struct {
    unsigned plan, connections;
    struct pr_slice script;
    struct pr_list streams;
    bool got[MAILS_MAX][RCPTS_MAX];
} servers;

void servers_begin(unsigned plan, struct pr_slice script)
{
    memset(&servers, 0, sizeof servers);
    servers.plan = plan;
    servers.script = script;
    pr_list_init(&servers.streams);
}

bool servers_got(unsigned mail, unsigned rcpt) { return servers.got[mail][rcpt]; }

void servers_end(void) { pr_assert(pr_list_empty(&servers.streams)); }

static bool takes_turn(struct pr_stream *s, const char *turn)
{
    struct pr_slice rest;
    if (!pr_slice_eq_str(pr_slice_cut(*s->script, '|', &rest), turn))
        return false;
    *s->script = rest;
    return true;
}

/* The usual reply stands in for an empty turn. */
static void reply(struct pr_stream *s, const char *usual)
{
    struct pr_buf out = {0};
    if (takes_turn(s, "!silent"))
        return;
    if (takes_turn(s, "!reset")) {
        s->phase = CLOSED;
        return;
    }
    if (takes_turn(s, "!lost")) {
        if (!s->ops->on_silent(s))
            s->phase = CLOSED;
        return;
    }
    if (!takes_turn(s, "!close")) {
        struct pr_slice turn = pr_slice_cut(*s->script, '|', s->script);
        bool unfinished = turn.len > 1 && turn.ptr[turn.len - 1] == '\\';
        pr_buf_add(&out, turn.len == 0 ? pr_slice_str(usual) : pr_slice_head(turn, turn.len - unfinished));
        pr_buf_str(&out, unfinished ? "" : "\r\n");
        if (pr_slice_starts(pr_buf_slice(&out), PR_SLICE_LIT("354")) &&
            pr_slice_starts(pr_slice_str(usual), PR_SLICE_LIT("354")))
            s->phase = CONTENT;
        s->ops->on_data(s, pr_buf_slice(&out));
        pr_buf_fini(&out);
    } else {
        s->phase = HUNG_UP;
        s->ops->on_eof(s);
    }
}

static const char *usual_reply(struct pr_slice line)
{
    static const char ehlo[] = "250-mx.example\r\n250-PIPELINING\r\n250-8BITMIME\r\n250-DSN\r\n250 SIZE 100000";
    struct pr_slice verb = pr_slice_head(line, 4);
    if (pr_slice_eq_str(verb, "EHLO"))
        return ehlo;
    if (pr_slice_eq_str(verb, "STAR"))
        return "220 2.0.0 ready";
    if (pr_slice_eq_str(verb, "DATA"))
        return "354 go on";
    return pr_slice_eq_str(verb, "QUIT") ? "221 2.0.0 bye" : "250 2.0.0 ok";
}

/* Whatever a server has said before, submitted mail keeps its return path and its signature. */
static void note_line(struct pr_stream *s, struct pr_slice line)
{
    const struct pr_slice rcpt = PR_SLICE_LIT("RCPT TO:<u"), last = PR_SLICE_LIT("The end of ");
    if (pr_slice_starts(line, PR_SLICE_LIT("MAIL FROM:"))) {
        bool has_path = pr_slice_find_slice(line, PR_SLICE_LIT("@bounces." SENDER_DOMAIN ">")) != SIZE_MAX;
        pr_assert(has_path == ((servers.plan & (PLAN_RELAYED | PLAN_DSN)) == 0));
        memset(s->named, 0, sizeof s->named);
        s->is_signed = false;
    } else if (pr_slice_starts(line, rcpt)) {
        s->named[line.ptr[rcpt.len] - '0'][line.ptr[rcpt.len + 1] - '0'] = true;
    } else if (pr_slice_starts(line, PR_SLICE_LIT("DKIM-Signature:"))) {
        s->is_signed = true;
    } else if (pr_slice_starts(line, last)) {
        pr_assert(s->is_signed == ((servers.plan & PLAN_RELAYED) == 0));
        for (unsigned r = 0, m = (unsigned)(line.ptr[last.len] - '0'); r < RCPTS_MAX; r++)
            servers.got[m][r] |= s->named[m][r];
    }
}

static bool read_input(struct pr_stream *s)
{
    struct pr_slice in = pr_buf_slice(&s->in), end = pr_slice_str(s->phase == CONTENT ? "\r\n.\r\n" : "\r\n");
    size_t at = s->phase == CONTENT && pr_slice_starts(in, PR_SLICE_LIT(".\r\n")) ? 0 : pr_slice_find_slice(in, end);
    if (at == SIZE_MAX)
        return false;
    const char *usual = "250 2.0.0 taken";
    if (s->phase == CONTENT) {
        pr_buf_consume(&s->in, at == 0 ? 3 : at + end.len);
        s->phase = COMMANDS;
    } else {
        usual = usual_reply(pr_slice_head(in, at));
        pr_buf_consume(&s->in, at + end.len);
    }
    reply(s, usual);
    return true;
}

static void shake_hands(struct pr_stream *s)
{
    static const struct pr_tls_info info = {.version = "TLSv1.3", .cipher = "TLS_AES_128_GCM_SHA256", .bits = 128};
    s->tls = !takes_turn(s, "!refuse");
    s->phase = s->tls ? COMMANDS : CLOSED;
    s->ops->on_tls(s, s->tls ? &info : NULL, s->tls ? NULL : "handshake failure");
}

static bool step(struct pr_stream *s)
{
    switch (s->phase) {
    case CONNECTING:
        s->phase = takes_turn(s, "!refuse") ? CLOSED : takes_turn(s, "!drop") ? HUNG_UP : GREETING;
        if (s->phase != HUNG_UP)
            s->ops->on_connect(s, s->phase == CLOSED ? PR_EUNAVAIL : 0);
        return true;
    case GREETING:
        s->phase = COMMANDS;
        reply(s, "220 mx.example ESMTP");
        return true;
    case HANDSHAKE:
        shake_hands(s);
        return true;
    case COMMANDS:
    case CONTENT:
        return read_input(s);
    case HUNG_UP:
        return false;
    case CLOSED:
        break;
    }
    pr_list_remove(&s->link);
    s->ops->on_close(s, 0);
    pr_buf_fini(&s->in);
    pr_free(s);
    return true;
}

bool servers_step(void)
{
    struct pr_list *it, *tmp;
    bool any = false;
    pr_list_foreach (it, tmp, &servers.streams)
        any |= step(pr_list_entry(it, struct pr_stream, link));
    return any;
}

struct pr_stream *pr_stream_connect(uv_loop_t *loop, const struct sockaddr *to, const struct sockaddr *from,
                                    const struct pr_stream_ops *ops, void *data)
{
    struct pr_stream *s = pr_new(struct pr_stream);
    servers.connections++;
    pr_assert(servers.connections <= CONNECTIONS_MAX); /* no server may make us reconnect without end */
    *s = (struct pr_stream){.ops = ops, .data = data, .own_script = servers.script};
    s->script = (servers.plan & PLAN_ONE_SCRIPT) != 0 ? &servers.script : &s->own_script;
    pr_list_push_back(&servers.streams, &s->link);
    return s;
}

void pr_stream_write(struct pr_stream *s, struct pr_slice bytes)
{
    for (struct pr_slice rest = bytes; rest.len > 0;)
        note_line(s, pr_slice_cut(rest, '\n', &rest));
    pr_buf_add(&s->in, bytes);
}

void pr_stream_write_buf(struct pr_stream *s, struct pr_buf *bytes)
{
    pr_stream_write(s, pr_buf_slice(bytes));
    pr_buf_clear(bytes);
}

void pr_stream_start_tls_to(struct pr_stream *s, struct pr_tls_ctx *ctx, const struct pr_tls_to *to)
{
    s->phase = HANDSHAKE;
}

enum pr_tls_fault pr_stream_tls_fault(const struct pr_stream *s, const char **ret_text)
{
    *ret_text = "";
    return PR_TLS_FAULT_NONE;
}

void pr_stream_close(struct pr_stream *s, unsigned linger_ms) { s->phase = CLOSED; }
void *pr_stream_data(const struct pr_stream *s) { return s->data; }
size_t pr_stream_queued(const struct pr_stream *s) { return 0; }
const char *pr_stream_error_text(const struct pr_stream *s) { return "connection refused"; }
bool pr_stream_lacked_means(const struct pr_stream *s) { return false; }
bool pr_stream_local(const struct pr_stream *s, struct in6_addr *ret_addr, uint16_t *ret_port) { return false; }
bool pr_stream_is_tls(const struct pr_stream *s) { return s->tls; }
uint64_t pr_stream_tls_waited_ms(const struct pr_stream *s) { return 0; }
uint64_t pr_stream_unacked_ms(const struct pr_stream *s) { return 0; }
size_t pr_stream_handshakes_waiting(const uv_loop_t *loop) { return 0; }
