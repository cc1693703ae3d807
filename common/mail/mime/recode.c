/* Two encoders and two converters with one interface. Lines that we begin are at most 76 octets long (RFC 2045 6.7,
 * 6.8). */
#include "common/mail/mime/recode.h"

#include "common/base/base64.h"
#include "common/base/hex.h"

enum {
    LINE = 76,
    MENDED_LINE = 900 /* existing lines up to this length stay unchanged */
};

void pr_mail_recoder_init(struct mail_recoder *r, enum mail_recode kind) { *r = (struct mail_recoder){.kind = kind}; }

/* ---- quoted-printable ---- */

static void soft_break(struct mail_recoder *r, struct pr_buf *out)
{
    pr_buf_str(out, "=\r\n");
    r->column = 0;
    r->soft = true;
}

static void recode_put(struct mail_recoder *r, char c, bool plain, struct pr_buf *out)
{
    if (r->column + (plain ? 1 : 3) > LINE - 1)
        soft_break(r, out);
    /* Some programs mishandle a line with only a dot, or one that begins with "From ". A line that we begin must not
     * look like a boundary either. */
    if (r->column == 0 && (c == '.' || c == 'F' || (c == '-' && (r->soft || r->decoded))))
        plain = false;
    if (plain)
        pr_buf_char(out, c);
    else
        pr_hex_escape('=', c, out);
    r->column += plain ? 1 : 3;
}

/* A line must not end with a blank, so it is held back until more text comes. */
static void release_blank(struct mail_recoder *r, bool plain, struct pr_buf *out)
{
    if (r->n_held > 0)
        recode_put(r, r->held[0], plain, out);
    r->n_held = 0;
}

/* The octets at the start that go into the present line as they are. */
static size_t plain_run(const struct mail_recoder *r, struct pr_slice text)
{
    size_t n = 0;
    text = pr_slice_head(text, r->column == 0 || r->column >= LINE ? 0 : LINE - 1 - r->column);
    while (n < text.len && text.ptr[n] >= ' ' && text.ptr[n] <= '~' && text.ptr[n] != '=')
        n++;
    return n - (n > 0 && text.ptr[n - 1] == ' ');
}

static void qp_text(struct mail_recoder *r, struct pr_slice text, struct pr_buf *out)
{
    for (size_t i = 0; i < text.len; i++) {
        char c = text.ptr[i];
        release_blank(r, true, out);
        size_t run = plain_run(r, pr_slice_from(text, i));
        if (run > 0) {
            pr_buf_add(out, pr_slice(text.ptr + i, run));
            r->column += run;
            i += run - 1;
        } else if (c == ' ' || c == '\t')
            r->held[r->n_held++] = c;
        else
            recode_put(r, c, c > ' ' && c <= '~' && c != '=', out);
    }
}

static void mend_qp_text(struct mail_recoder *r, struct pr_slice text, struct pr_buf *out)
{
    for (size_t i = 0; i < text.len; i++) {
        char c = text.ptr[i];
        bool plain = (unsigned char)c < 0x80 && c != '\0' && c != '\r';
        if (r->escaped > 0)
            r->escaped--;
        else if (r->column >= MENDED_LINE)
            soft_break(r, out);
        if (plain)
            pr_buf_char(out, c);
        else
            pr_hex_escape('=', c, out);
        r->column += plain ? 1 : 3;
        if (c == '=')
            r->escaped = 2;
    }
}

/* ---- base64 ---- */

static void put_group(struct mail_recoder *r, struct pr_slice group, struct pr_buf *out)
{
    if (r->column == LINE) {
        pr_buf_str(out, "\r\n");
        r->column = 0;
    }
    pr_mail_base64_encode(group, out);
    r->column += 4;
}

static void base64_octets(struct mail_recoder *r, struct pr_slice s, struct pr_buf *out)
{
    size_t at = 0;
    while (at < s.len) {
        if (r->n_held == 0 && s.len - at >= 3) {
            put_group(r, pr_slice(s.ptr + at, 3), out);
            at += 3;
            continue;
        }
        r->held[r->n_held++] = s.ptr[at++];
        if (r->n_held == 3) {
            put_group(r, pr_slice(r->held, 3), out);
            r->n_held = 0;
        }
    }
}

static void mend_base64_text(struct mail_recoder *r, struct pr_slice text, struct pr_buf *out)
{
    for (size_t i = 0; i < text.len; i++) {
        char c = text.ptr[i];
        if (!pr_is_alnum(c) && c != '+' && c != '/' && c != '=')
            continue; /* RFC 2045 6.8: ignore other characters */
        if (r->column == LINE) {
            pr_buf_str(out, "\r\n");
            r->column = 0;
        }
        pr_buf_char(out, c);
        r->column++;
    }
}

/* ---- parts that may not be encoded ---- */

static void plain_text(struct mail_recoder *r, struct pr_slice text, struct pr_buf *out)
{
    for (size_t i = 0; i < text.len; i++) {
        char c = text.ptr[i];
        if (r->column >= MENDED_LINE) {
            pr_buf_str(out, "\r\n");
            r->column = 0;
        }
        pr_buf_char(out, (unsigned char)c >= 0x80 || c == '\0' || c == '\r' ? '?' : c);
        r->column++;
    }
}

/* ---- the interface ---- */

void pr_mail_recode_text(struct mail_recoder *r, struct pr_slice text, struct pr_buf *out)
{
    switch (r->kind) {
    case MAIL_RECODE_NOTHING:
        pr_buf_add(out, text);
        break;
    case MAIL_RECODE_QP:
        qp_text(r, text, out);
        break;
    case MAIL_RECODE_BASE64:
        base64_octets(r, text, out);
        break;
    case MAIL_RECODE_QP_MEND:
        mend_qp_text(r, text, out);
        break;
    case MAIL_RECODE_BASE64_MEND:
        mend_base64_text(r, text, out);
        break;
    case MAIL_RECODE_PLAIN:
        plain_text(r, text, out);
        break;
    }
}

void pr_mail_recode_line_end(struct mail_recoder *r, struct pr_slice end, struct pr_buf *out)
{
    if (r->kind == MAIL_RECODE_BASE64) {
        base64_octets(r, end, out);
        return;
    }
    if (r->kind == MAIL_RECODE_BASE64_MEND)
        return;
    if (r->kind == MAIL_RECODE_QP)
        release_blank(r, false, out);
    pr_buf_add(out, r->kind == MAIL_RECODE_NOTHING ? end : PR_SLICE_LIT("\r\n"));
    r->column = 0;
    r->escaped = 0;
    r->soft = false;
}

void pr_mail_recode_finish(struct mail_recoder *r, struct pr_buf *out)
{
    if (r->kind == MAIL_RECODE_QP)
        release_blank(r, false, out);
    if (r->kind == MAIL_RECODE_BASE64 && r->n_held > 0)
        put_group(r, pr_slice(r->held, r->n_held), out);
    r->n_held = 0;
}
