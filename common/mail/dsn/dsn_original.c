/* The third part of a report: the original, or its header. */
#include "common/mail/dsn/dsn_internal.h"
#include "common/mail/mime/transcode.h"

/* RFC 3461 4.3: RET=FULL applies to failures only. Without RET small messages are returned whole, as people expect. */
static bool returns_content(const struct mail_dsn *d)
{
    return d->kind == MAIL_DSN_FAILURE && d->original->ret != MAIL_RET_HDRS && d->content_complete && d->content.len > 0 &&
           d->content.len <= MAIL_DSN_CONTENT_MAX;
}

/* Writes CRLF line ends and encodes non-ASCII text, because nothing may be encoded around message/rfc822 (RFC 2046
 * 5.2.1). */
static void encode(struct pr_slice in, const struct style *as, struct pr_buf *out)
{
    struct mail_transcoder *t = pr_mail_transcoder_new(MAIL_TO_TEXT | MAIL_TO_LINES | (as->utf8 ? 0U : MAIL_TO_7BIT));
    struct mail_crlf_encoder encoder;
    struct pr_buf text = {NULL, 0, 0};
    pr_mail_transcoder_look(t, in);
    if (pr_mail_transcoder_begin(t)) {
        pr_mail_transcoder_write(t, in, &text);
        pr_mail_transcoder_end(t, &text);
        in = pr_buf_slice(&text);
    }
    pr_mail_crlf_encoder_init(&encoder);
    pr_mail_crlf_encode(&encoder, in, out);
    pr_mail_crlf_finish(&encoder, out);
    pr_buf_fini(&text);
    pr_mail_transcoder_free(t);
}

/* Returns the whole message if it can be written with lines and octets that every host accepts. */
static bool add_content(struct pr_buf *out, const struct mail_dsn *d, const struct style *as)
{
    struct pr_mail_line_check check;
    if (!returns_content(d))
        return false;
    encode(d->content, as, out);
    pr_mail_line_check_init(&check);
    pr_mail_line_check(&check, pr_buf_slice(out));
    bool good = check.longest_line <= MAIL_LINE_MAX && out->len <= returned_max(d->content.len) &&
                (as->utf8 || pr_is_ascii(pr_buf_slice(out)));
    if (!good)
        pr_buf_clear(out);
    return good;
}

/* Writes one line with CRLF. A line too long for SMTP is folded, never inside a character. */
static void add_header_line(struct pr_buf *out, struct pr_slice line)
{
    while (line.len > MAIL_LINE_MAX - 1) {
        size_t n = MAIL_LINE_MAX - 1;
        while (n > MAIL_LINE_MAX - 4 && ((unsigned char)line.ptr[n] & 0xc0) == 0x80)
            n--;
        pr_buf_append(out, line.ptr, n);
        pr_buf_str(out, "\r\n ");
        line = pr_slice_from(line, n);
    }
    pr_buf_add(out, line);
    add_crlf(out);
}

/* Writes the header lines up to the empty one, with limited length. */
static void add_header_lines(struct pr_buf *out, struct pr_slice header, const struct style *as)
{
    struct pr_buf text = {NULL, 0, 0};
    header = pr_slice_head(header, MAIL_DSN_CONTENT_MAX);
    size_t max = returned_max(header.len) - MAIL_LINE_MAX - 2;
    encode(header, as, &text);
    for (size_t i = 0; i < text.len && !as->utf8; i++)
        if ((unsigned char)text.ptr[i] >= 0x80)
            text.ptr[i] = '?';
    struct pr_slice left = pr_buf_slice(&text);
    while (left.len > 0 && left.ptr[0] != '\r') {
        struct pr_slice line = pr_slice_head(left, pr_slice_find(left, '\r'));
        if (out->len + line.len + line.len / 200 > max)
            break;
        add_header_line(out, line);
        left = pr_slice_from(left, line.len + 2);
    }
    pr_buf_fini(&text);
}

void pr_mail_dsn_original(const struct mail_dsn *d, const struct style *as, struct part *p)
{
    bool full = add_content(&p->body, d, as), global = as->utf8 && d->original->smtputf8 && !pr_is_ascii(d->header);
    if (!full)
        add_header_lines(&p->body, d->header, as);
    if (full)
        p->type = global ? "message/global" : "message/rfc822";
    else
        p->type = global ? "message/global-headers" : "text/rfc822-headers";
    p->description = full ? "Undelivered message" : "Header of the message";
    p->encoding = pr_is_ascii(pr_buf_slice(&p->body)) ? NULL : "8bit";
}
