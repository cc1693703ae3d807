/* The agent's side of LMTP (RFC 2033). Its only client is the deliverer. A message is kept whole before anybody gets it, so a deliverer
 * that dies in the middle leaves no half of one. */
#include <errno.h>
#include <sys/mman.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/base/arena.h"
#include "common/mail/smtp/command.h"
#include "common/mail/dot.h"
#include "common/mail/smtp/forward.h"
#include "common/sys/file.h"
#include "deliverer/agent/delivery.h"

enum { READ_BYTES = 64 * 1024, COMMAND_MAX = 8192 };
enum { EXTENSIONS = MAIL_EXT_8BITMIME | MAIL_EXT_DSN | MAIL_EXT_SMTPUTF8 | MAIL_FORGIVE_UTF8 };

struct recipient {
    struct pr_slice address, original;
    unsigned notify;
};

struct session {
    int fd;
    struct pr_buf in, out;
    struct agent_delivery d;
    struct pr_arena arena; /* of the transaction */
    struct mail_forwarded client;
    struct recipient rcpts[MAIL_GROUP_RCPTS_MAX];
    size_t n_rcpts;
};

/* Sends what is to be said. False: the deliverer has gone. */
static bool flush(struct session *s)
{
    int error = pr_file_write(s->fd, pr_buf_slice(&s->out));
    pr_buf_clear(&s->out);
    return error == 0;
}

static bool read_more(struct session *s)
{
    ssize_t n;
    if (!flush(s))
        return false;
    do
        n = read(s->fd, pr_buf_reserve(&s->in, READ_BYTES), READ_BYTES);
    while (n < 0 && errno == EINTR);
    s->in.len += n > 0 ? (size_t)n : 0;
    return n > 0;
}

static void reset(struct session *s)
{
    pr_arena_fini(&s->arena);
    s->d = (struct agent_delivery){.o = s->d.o, .kept = s->d.kept};
    s->client = (struct mail_forwarded){0};
    s->n_rcpts = 0;
}

static void on_xforward(struct session *s, struct pr_slice args)
{
    const struct pr_slice *of = s->client.of;
    if (pr_mail_forward_parse(args, MAIL_XFORWARD, &s->arena, &s->client) == 0) {
        s->d.queue_id = of[MAIL_FORWARD_IDENT];
        s->d.client_address = of[MAIL_FORWARD_ADDR];
        s->d.client_name = of[MAIL_FORWARD_NAME];
        s->d.helo = of[MAIL_FORWARD_HELO];
        s->d.protocol = of[MAIL_FORWARD_PROTO];
    }
    dlv_agent_say(&s->out, "2.0.0", "Ok");
}

static void on_mail(struct session *s, struct pr_slice args)
{
    struct mail_from from;
    struct mail_reply refusal;
    if (pr_mail_command_from(args, EXTENSIONS, &from, &refusal) != 0) {
        pr_mail_reply_format(&refusal, &s->out);
        return;
    }
    s->d.sender = pr_arena_dup(&s->arena, from.path.text);
    dlv_agent_say(&s->out, "2.1.0", "Ok");
}

static struct pr_slice original_of(struct session *s, const struct mail_to *to)
{
    struct pr_buf orcpt = {0};
    struct pr_slice address = {0};
    if (to->orcpt_xtext.len > 0 && pr_mail_orcpt_decode(to->orcpt_xtext, &orcpt) == 0)
        (void)pr_slice_cut(pr_buf_slice(&orcpt), ';', &address);
    address = pr_arena_dup(&s->arena, address.len > 0 ? address : to->path.text);
    pr_buf_fini(&orcpt);
    return address;
}

static void on_rcpt(struct session *s, struct pr_slice args)
{
    struct mail_to to;
    struct mail_reply refusal = {452, "4.5.3", "Too many recipients"};
    if (s->n_rcpts == PR_ARRAY_LEN(s->rcpts) || pr_mail_command_to(args, EXTENSIONS, true, &to, &refusal) != 0) {
        pr_mail_reply_format(&refusal, &s->out);
        return;
    }
    s->d.recipient = pr_arena_dup(&s->arena, to.path.text);
    if (s->d.o->ops->check != NULL && !s->d.o->ops->check(&s->d, &s->out))
        return;
    s->rcpts[s->n_rcpts++] = (struct recipient){s->d.recipient, original_of(s, &to), to.notify};
    dlv_agent_say(&s->out, "2.1.5", "Ok");
}

/* After the decoder a CR is always part of a line end. */
static void drop_carriage_returns(struct pr_buf *b)
{
    size_t n = 0;
    for (size_t i = 0; i < b->len; i++)
        if (b->ptr[i] != '\r')
            b->ptr[n++] = b->ptr[i];
    b->len = n;
}

/* False: the deliverer has gone. *ret_error: why the content could not be kept, or 0. */
static bool receive(struct session *s, int *ret_error)
{
    struct mail_dot_decoder decoder;
    struct pr_buf piece = {0};
    pr_mail_dot_decoder_init(&decoder, MAIL_DOT_NORMALIZE);
    s->d.size = 0;
    s->d.content = memfd_create("message", MFD_CLOEXEC);
    *ret_error = s->d.content < 0 ? errno : 0;
    while (!decoder.done && (s->in.len > 0 || read_more(s))) {
        pr_buf_clear(&piece);
        pr_buf_consume(&s->in, pr_mail_dot_decode(&decoder, pr_buf_slice(&s->in), &piece));
        if (!s->d.o->ops->wants_crlf)
            drop_carriage_returns(&piece);
        if (*ret_error == 0 && !s->d.o->ops->ignores_content)
            *ret_error = pr_file_write(s->d.content, pr_buf_slice(&piece));
        s->d.size += piece.len;
    }
    pr_buf_fini(&piece);
    return decoder.done;
}

static const struct agent_delivery *delivery_to(struct session *s, size_t i)
{
    s->d.recipient = s->rcpts[i].address;
    s->d.original = s->rcpts[i].original;
    s->d.notify = s->rcpts[i].notify;
    return &s->d;
}

/* Each recipient's reply leaves before the next delivery begins: if the deliverer has gone, the others are left to its successor. */
static bool on_data(struct session *s)
{
    int error;
    if (s->n_rcpts == 0) {
        pr_buf_str(&s->out, "503 5.5.1 No valid recipients\r\n");
        return true;
    }
    pr_buf_str(&s->out, "354 Go on\r\n");
    bool alive = receive(s, &error);
    for (size_t i = 0; alive && i < s->n_rcpts; i++) {
        if (error != 0)
            dlv_agent_say(&s->out, "4.3.0", "The message cannot be kept for its delivery: %s", strerror(error));
        else
            s->d.o->ops->deliver(delivery_to(s, i), &s->out);
        bool closes = pr_slice_starts(pr_buf_slice(&s->out), PR_SLICE_LIT("421"));
        alive = flush(s) && !closes;
    }
    if (s->d.content >= 0)
        (void)close(s->d.content);
    reset(s);
    return alive;
}

/* False: the session is over. */
static bool on_command(struct session *s, struct pr_slice line)
{
    struct pr_slice args;
    enum mail_verb verb = pr_mail_command_verb(line, &args);
    if (verb == MAIL_VERB_DATA)
        return on_data(s);
    if (verb == MAIL_VERB_LHLO) {
        pr_buf_printf(&s->out, "250-%s\r\n250-PIPELINING\r\n250-8BITMIME\r\n250-SMTPUTF8\r\n250-ENHANCEDSTATUSCODES\r\n"
                               "250-XAGENT\r\n250 XFORWARD NAME ADDR PROTO HELO IDENT\r\n",
                      s->d.o->hostname);
    } else if (verb == MAIL_VERB_XFORWARD) {
        on_xforward(s, args);
    } else if (verb == MAIL_VERB_MAIL) {
        on_mail(s, args);
    } else if (verb == MAIL_VERB_RCPT) {
        on_rcpt(s, args);
    } else if (verb == MAIL_VERB_RSET) {
        reset(s);
        dlv_agent_say(&s->out, "2.0.0", "Ok");
    } else {
        pr_buf_str(&s->out, verb == MAIL_VERB_QUIT ? "221 2.0.0 Bye\r\n" : "500 5.5.1 Unknown command\r\n");
    }
    return verb != MAIL_VERB_QUIT;
}

void dlv_agent_serve(const struct agent_options *o, int fd)
{
    void *kept = NULL;
    struct session s = {.fd = fd, .d = {.o = o, .kept = &kept}};
    struct pr_buf line = {0};
    pr_buf_printf(&s.out, "220 %s LMTP Postrider's delivery agent\r\n", o->hostname);
    for (bool alive = true; alive;) {
        size_t end = pr_slice_find_slice(pr_buf_slice(&s.in), PR_SLICE_LIT("\r\n"));
        if (end == SIZE_MAX) {
            alive = s.in.len < COMMAND_MAX && read_more(&s);
            continue;
        }
        pr_buf_clear(&line);
        pr_buf_append(&line, s.in.ptr, end);
        pr_buf_consume(&s.in, end + 2);
        alive = on_command(&s, pr_buf_slice(&line));
    }
    (void)flush(&s);
    if (kept != NULL)
        o->ops->release(kept);
    pr_arena_fini(&s.arena);
    pr_buf_fini(&line);
    pr_buf_fini(&s.in);
    pr_buf_fini(&s.out);
}
