#include "deploy/cli/base/smtp_client.h"

#include <unistd.h>

#include "common/base/alloc.h"
#include "common/mail/dot.h"
#include "common/mail/reply.h"
#include "common/net/client/socket.h"
#include "deploy/cli/base/cli.h"

struct dialogue {
    const struct smtp_job *job;
    struct smtp_result *result;
    int fd;
    uint64_t deadline_ms;
    const char *why;
    struct pr_buf in; /* received, not yet parsed */
    uint64_t patience_ms; /* timeout for each step; 0: one deadline for all */
};

static void say_lines(const struct dialogue *d, bool ours, struct pr_slice text)
{
    while (d->job->line != NULL && text.len > 0) {
        struct pr_slice line = pr_slice_cut(text, '\n', &text);
        if (line.len > 0 && line.ptr[line.len - 1] == '\r')
            line.len--;
        d->job->line(d->job->data, ours, line);
    }
}

static void note_reply(struct dialogue *d, const struct mail_reply_parser *p)
{
    struct smtp_result *r = d->result;
    struct pr_slice text = pr_buf_slice(&p->text);
    r->code = p->code;
    pr_buf_clear(&r->reply);
    while (text.ptr != NULL) {
        struct pr_slice line = pr_slice_cut(text, '\n', &text);
        struct pr_buf shown = {0};
        pr_buf_printf(&shown, "%u%c%.*s", (unsigned)p->code, text.ptr != NULL ? '-' : ' ', PR_SLICE_ARG(line));
        say_lines(d, false, pr_buf_slice(&shown));
        if (text.ptr == NULL)
            pr_buf_add(&r->reply, pr_buf_slice(&shown));
        pr_buf_fini(&shown);
    }
    if (r->reply.len == 0)
        pr_buf_printf(&r->reply, "%u", (unsigned)p->code);
}

static int read_reply(struct dialogue *d)
{
    struct mail_reply_parser p;
    pr_mail_reply_parser_init(&p);
    int rc = PR_OK;
    while (rc == PR_OK) {
        size_t used = 0;
        rc = pr_mail_reply_parse(&p, pr_buf_slice(&d->in), &used);
        pr_buf_consume(&d->in, used);
        if (rc != PR_OK || p.done)
            break;
        rc = pr_socket_receive(d->fd, &d->in, d->deadline_ms, &d->why);
    }
    if (rc == PR_OK)
        note_reply(d, &p);
    pr_mail_reply_parser_fini(&p);
    return rc;
}

static void begin_step(struct dialogue *d)
{
    if (d->patience_ms > 0)
        d->deadline_ms = cli_now_ms() + d->patience_ms;
}

/* Sends a line and reads its reply. True if the reply has the wanted class. */
static int command(struct dialogue *d, const char *stage, unsigned want_class, const char *fmt, ...) PR_PRINTF(4, 5);
static int command(struct dialogue *d, const char *stage, unsigned want_class, const char *fmt, ...)
{
    struct pr_buf line = {0};
    va_list ap;
    va_start(ap, fmt);
    pr_buf_vprintf(&line, fmt, ap);
    va_end(ap);
    d->result->stage = stage;
    begin_step(d);
    say_lines(d, true, pr_buf_slice(&line));
    pr_buf_str(&line, "\r\n");
    int rc = pr_socket_send(d->fd, pr_buf_slice(&line), d->deadline_ms, &d->why);
    if (rc == PR_OK)
        rc = read_reply(d);
    pr_buf_fini(&line);
    if (rc == PR_OK && d->result->code / 100 != want_class)
        rc = PR_EDENIED;
    return rc;
}

static int send_content(struct dialogue *d)
{
    enum { PIECE = 256 * 1024 };
    struct mail_dot_encoder e;
    struct pr_buf wire = {0};
    pr_mail_dot_encoder_init(&e);
    pr_mail_dot_encode(&e, d->job->content, &wire);
    pr_mail_dot_finish(&e, &wire);
    d->result->stage = "end of data";
    int rc = PR_OK;
    for (struct pr_slice left = pr_buf_slice(&wire); rc == PR_OK && left.len > 0;) {
        size_t n = PR_MIN(left.len, (size_t)PIECE);
        begin_step(d);
        rc = pr_socket_send(d->fd, pr_slice_head(left, n), d->deadline_ms, &d->why);
        left = pr_slice_from(left, n);
    }
    pr_buf_fini(&wire);
    begin_step(d);
    return rc == PR_OK ? read_reply(d) : rc;
}

/* Sends all recipients; the first refusal ends this unless the envelope says otherwise. */
static int send_recipients(struct dialogue *d, const struct smtp_envelope *e)
{
    size_t taken = 0;
    int rc = PR_OK;
    for (size_t i = 0; i < e->n_rcpts && rc == PR_OK; i++) {
        rc = command(d, "RCPT", 2, "%s", e->rcpts[i]);
        taken += rc == PR_OK;
        if (rc == PR_EDENIED && e->ret_refusals != NULL)
            pr_buf_add(&e->ret_refusals[i], pr_buf_slice(&d->result->reply));
        if (rc == PR_EDENIED && (e->partial || e->verify || (e->skips_rejected && d->result->code / 100 == 5)) && d->result->code != 421)
            rc = PR_OK;
    }
    return rc == PR_OK && taken == 0 ? PR_EDENIED : rc;
}

static int send_envelope(struct dialogue *d)
{
    const struct smtp_job *job = d->job;
    if (job->envelope != NULL) {
        int rc = command(d, "MAIL", 2, "%s", job->envelope->mail);
        return rc == PR_OK ? send_recipients(d, job->envelope) : rc;
    }
    int rc = command(d, "MAIL", 2, "MAIL FROM:<%s>", job->sender);
    return rc == PR_OK ? command(d, "RCPT", 2, "RCPT TO:<%s>", job->recipient) : rc;
}

static int talk(struct dialogue *d)
{
    const struct smtp_job *job = d->job;
    d->result->stage = "greeting";
    int rc = read_reply(d);
    if (rc == PR_OK && d->result->code / 100 != 2)
        rc = PR_EDENIED;
    if (rc == PR_OK)
        rc = command(d, "EHLO", 2, "EHLO %s", job->helo);
    if (rc == PR_OK)
        rc = send_envelope(d);
    bool verify = job->envelope != NULL && job->envelope->verify;
    if (rc == PR_OK && !verify)
        rc = command(d, "DATA", 3, "DATA");
    if (rc == PR_OK && !verify)
        rc = send_content(d);
    d->result->accepted = rc == PR_OK && d->result->code / 100 == 2;
    /* Send QUIT; the reply does not matter. */
    if (rc == PR_OK || rc == PR_EDENIED)
        (void)!pr_socket_send(d->fd, PR_SLICE_LIT("QUIT\r\n"), d->deadline_ms, &d->why);
    return rc == PR_EDENIED ? PR_OK : rc;
}

int cli_smtp_send(const struct smtp_job *job, struct smtp_result *ret)
{
    *ret = (struct smtp_result){.stage = "connect", .why = ""};
    struct dialogue d = {.job = job, .result = ret, .deadline_ms = job->deadline_ms};
    uint64_t now = cli_now_ms();
    if (job->envelope != NULL && job->deadline_ms > now)
        d.patience_ms = job->deadline_ms - now;
    int rc = pr_socket_connect(PR_SOCKET_OURS(job->to), job->deadline_ms, &d.fd, &ret->why);
    if (rc != PR_OK)
        return rc;
    rc = talk(&d);
    if (rc != PR_OK)
        ret->why = rc == PR_ECLOSED ? "the server hung up" : pr_strerror(rc);
    (void)close(d.fd);
    pr_buf_fini(&d.in);
    return rc;
}

struct pr_slice cli_smtp_queue_id(struct pr_slice reply)
{
    static const char words[] = "queued as ";
    size_t at = pr_slice_find_slice(reply, pr_slice_str(words));
    if (at == SIZE_MAX)
        return (struct pr_slice){NULL, 0};
    struct pr_slice id = pr_slice_from(reply, at + sizeof words - 1);
    size_t n = 0;
    while (n < id.len && (pr_is_alnum(id.ptr[n]) || id.ptr[n] == '-' || id.ptr[n] == '_'))
        n++;
    return pr_slice_head(id, n);
}
