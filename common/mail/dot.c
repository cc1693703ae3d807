/* The inbound stream of DATA.
 *
 *              '.'            CR              LF
 *   LINE_START ----> DOT ------------> DOT_CR ----> end of data
 *      | ^            | other: dot       | other: the CR was bare
 *      | | LF         | dropped          |
 *      v |            v                  v
 *     TEXT --CR--> CR (other: the CR was bare, back to TEXT) --CR--> CR_CR (LF: one line end, as in Postfix)
 *
 * Only the two octets CR LF lead to LINE_START. So a dot after a bare LF or CR or a NUL is text: it can neither end the
 * data nor be removed. Normalisation changes only the output; the state follows the octets as received. */
#include "common/mail/dot.h"

#include "common/mail/dot_scan.h"

enum { LINE_START, TEXT, CR, CR_CR, DOT, DOT_CR };
enum { FATAL_DEFECTS = MAIL_DOT_BARE_LF | MAIL_DOT_BARE_CR | MAIL_DOT_NUL };

void pr_mail_dot_decoder_init(struct mail_dot_decoder *d, enum mail_dot_policy policy)
{
    *d = (struct mail_dot_decoder){.policy = policy, .state = LINE_START};
}

static void emit(const struct mail_dot_decoder *d, const char *p, size_t n, struct pr_buf *out)
{
    if (d->policy == MAIL_DOT_NORMALIZE || (d->defects & FATAL_DEFECTS) == 0)
        pr_buf_append(out, p, n);
}

static void count_octets(struct mail_dot_decoder *d, size_t n)
{
    d->line_len += n;
    if (d->line_len > d->longest_line)
        d->longest_line = d->line_len;
    if (d->line_len > MAIL_LINE_MAX)
        d->defects |= MAIL_DOT_LONG_LINE;
}

static void end_line(struct mail_dot_decoder *d, struct pr_buf *out)
{
    emit(d, "\r\n", 2, out);
    d->line_len = 0;
}

/* Notes a bare CR, a bare LF or a NUL, and normalises it if the policy says so. */
static void stray(struct mail_dot_decoder *d, enum mail_dot_defect defect, struct pr_buf *out)
{
    d->defects |= defect;
    end_line(d, out);
}

/* Handles one octet when no special state is pending. */
static void take_text(struct mail_dot_decoder *d, char c, struct pr_buf *out)
{
    d->state = TEXT;
    if (c == '\r') {
        d->state = CR;
    } else if (c == '\n') {
        stray(d, MAIL_DOT_BARE_LF, out);
    } else if (c == '\0') {
        d->defects |= MAIL_DOT_NUL;
    } else {
        if ((unsigned char)c >= 0x80)
            d->eight_bit = true;
        count_octets(d, 1);
        emit(d, &c, 1, out);
    }
}

static void take_octet(struct mail_dot_decoder *d, char c, struct pr_buf *out)
{
    if (d->state == LINE_START && c == '.') {
        d->state = DOT;
    } else if (d->state == DOT && c == '\r') {
        d->state = DOT_CR;
    } else if (d->state == DOT_CR && c == '\n') {
        d->done = true;
    } else if ((d->state == CR || d->state == CR_CR) && c == '\n') {
        end_line(d, out);
        d->state = LINE_START;
    } else if (d->state == CR && c == '\r') {
        d->defects |= MAIL_DOT_BARE_CR;
        d->state = CR_CR;
    } else if (d->state == CR_CR) {
        end_line(d, out);
        d->state = CR;
        take_octet(d, c, out);
    } else {
        if (d->state == CR || d->state == DOT_CR)
            stray(d, MAIL_DOT_BARE_CR, out);
        take_text(d, c, out);
    }
}

/* Copies whole lines of ordinary text at once. Starts in LINE_START (not at a dot) or in TEXT. Returns the number of
 * octets copied: up to the end of the input, a dot at a line start, or an octet that take_octet must handle. */
static size_t take_run(struct mail_dot_decoder *d, struct pr_slice in, struct pr_buf *out)
{
    size_t at = 0;
    bool stop = false;
    while (!stop) {
        if (d->state == LINE_START) {
            at += pr_mail_plain_lines(in.ptr + at, in.len - at, &d->longest_line, &d->eight_bit);
            d->defects |= d->longest_line > MAIL_LINE_MAX ? MAIL_DOT_LONG_LINE : 0U;
        }
        size_t n = dot_scan(in.ptr + at, in.len - at, &d->eight_bit);
        at += n;
        if (n > 0) {
            count_octets(d, n);
            d->state = TEXT;
        }
        if (in.len - at >= 2 && in.ptr[at] == '\r' && in.ptr[at + 1] == '\n') {
            at += 2;
            d->line_len = 0;
            d->state = LINE_START;
            stop = at == in.len || in.ptr[at] == '.';
        } else {
            stop = true;
        }
    }
    emit(d, in.ptr, at, out);
    return at;
}

size_t pr_mail_dot_decode(struct mail_dot_decoder *d, struct pr_slice in, struct pr_buf *out)
{
    size_t at = 0;
    while (at < in.len && !d->done) {
        if (d->state == TEXT || (d->state == LINE_START && in.ptr[at] != '.'))
            at += take_run(d, pr_slice_from(in, at), out);
        if (at < in.len)
            take_octet(d, in.ptr[at++], out);
    }
    return at;
}

/* True if no line is longer than MAIL_LINE_MAX. Looks backwards from the farthest place where a line may end, and goes on from
 * there: most octets are never read. False also for a line of just that length. */
static bool lines_are_short(struct pr_slice s)
{
    while (s.len > MAIL_LINE_MAX) {
        const char *end = memrchr(s.ptr, '\n', MAIL_LINE_MAX + 1);
        if (end == NULL)
            return false;
        s = pr_slice_from(s, (size_t)(end - s.ptr) + 1);
    }
    return true;
}

bool pr_mail_is_plain(struct pr_slice content)
{
    return pr_is_ascii(content) && lines_are_short(content);
}
