/* The outbound streams for DATA (with doubled dots) and BDAT (without), and the check that precedes both.
 *
 * Both turn every stray CR or LF into CRLF. So nothing in a message can look like the end of data to a receiver that
 * accepts other line ends. */
#include "common/mail/dot.h"

#include "common/base/assert.h"
#include "common/mail/dot_scan.h"

enum { LINE_START, TEXT, CR, CR_CR /* both: seen, not yet written */, FINISHED };

/* The writer's position: in[run, at) is to be copied unchanged. */
struct writer {
    struct pr_slice in;
    size_t run, at;
    unsigned state;
    unsigned defects; /* found */
    struct pr_buf *out;
};

static void flush_run(struct writer *w)
{
    if (w->at > w->run)
        pr_buf_append(w->out, w->in.ptr + w->run, w->at - w->run);
    w->run = w->at;
}

/* Handles a CR, LF or NUL. */
static void take_special(struct writer *w)
{
    char c = w->in.ptr[w->at];
    bool last = w->at + 1 == w->in.len;
    if (c == '\r' && !last && w->in.ptr[w->at + 1] == '\n') {
        w->at += 2; /* both octets stay in the run */
        w->state = LINE_START;
        return;
    }
    flush_run(w);
    w->run = ++w->at;
    if (c == '\r') {
        w->state = CR;
    } else if (c != '\0') {
        w->defects |= MAIL_DOT_BARE_LF;
        pr_buf_append(w->out, "\r\n", 2);
        w->state = LINE_START;
    } else {
        w->defects |= MAIL_DOT_NUL;
    }
}

/* Each CR is a line end, except that CR CR LF is only one: programs write that when they convert CR LF once more. */
static void take_after_cr(struct writer *w)
{
    char c = w->in.ptr[w->at];
    if (c != '\n') {
        w->defects |= MAIL_DOT_BARE_CR;
        if (w->state == CR_CR)
            pr_buf_append(w->out, "\r\n", 2);
    }
    if (c != '\r')
        pr_buf_append(w->out, "\r\n", 2);
    if (c == '\r' || c == '\n')
        w->run = ++w->at;
    w->state = c == '\r' ? CR_CR : LINE_START;
}

/* Returns the defects found. */
static unsigned encode(unsigned *state, struct pr_slice in, bool stuff, struct pr_buf *out)
{
    struct writer w = {.in = in, .state = *state, .out = out};
    bool high = false;
    pr_assert(*state != FINISHED);
    while (w.at < in.len) {
        if (w.state == CR || w.state == CR_CR) {
            take_after_cr(&w);
            continue;
        }
        if (w.state == LINE_START && stuff && in.ptr[w.at] == '.') {
            flush_run(&w);
            pr_buf_char(out, '.');
        }
        if (w.state == LINE_START)
            w.at += pr_mail_plain_run(in.ptr + w.at, in.len - w.at);
        size_t n = dot_scan(in.ptr + w.at, in.len - w.at, &high);
        w.at += n;
        if (n > 0)
            w.state = TEXT;
        if (w.at < in.len)
            take_special(&w);
    }
    flush_run(&w);
    *state = w.state;
    return w.defects;
}

static void finish(unsigned *state, struct pr_buf *out)
{
    pr_assert(*state != FINISHED);
    if (*state == CR_CR)
        pr_buf_append(out, "\r\n", 2);
    if (*state != LINE_START)
        pr_buf_append(out, "\r\n", 2);
    *state = FINISHED;
}

void pr_mail_dot_encoder_init(struct mail_dot_encoder *e) { e->state = LINE_START; }

void pr_mail_dot_encode(struct mail_dot_encoder *e, struct pr_slice in, struct pr_buf *out)
{
    (void)encode(&e->state, in, true, out);
}

void pr_mail_dot_finish(struct mail_dot_encoder *e, struct pr_buf *out)
{
    finish(&e->state, out);
    pr_buf_append(out, ".\r\n", 3);
}

void pr_mail_crlf_encoder_init(struct mail_crlf_encoder *e)
{
    e->state = LINE_START;
    e->defects = 0;
}

void pr_mail_crlf_encode(struct mail_crlf_encoder *e, struct pr_slice in, struct pr_buf *out)
{
    e->defects |= encode(&e->state, in, false, out);
}

void pr_mail_crlf_finish(struct mail_crlf_encoder *e, struct pr_buf *out)
{
    if (e->state == CR)
        e->defects |= MAIL_DOT_BARE_CR;
    finish(&e->state, out);
}

void pr_mail_line_check_init(struct pr_mail_line_check *c) { *c = (struct pr_mail_line_check){.line_len = 0}; }

void pr_mail_line_check(struct pr_mail_line_check *c, struct pr_slice in)
{
    for (size_t at = 0; at < in.len;) {
        if (c->line_len == 0)
            at += pr_mail_plain_lines(in.ptr + at, in.len - at, &c->longest_line, &c->eight_bit);
        size_t n = dot_scan(in.ptr + at, in.len - at, &c->eight_bit);
        c->line_len += n;
        if (c->line_len > c->longest_line)
            c->longest_line = c->line_len;
        at += n;
        /* The encoders remove NUL and end a line at CR and at LF, so the check does the same. */
        for (; at < in.len && dot_is_special(in.ptr[at]); at++)
            if (in.ptr[at] != '\0')
                c->line_len = 0;
    }
}
