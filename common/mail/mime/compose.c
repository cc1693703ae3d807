#include "common/mail/mime/compose.h"

#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "common/base/text.h"
#include "common/mail/dot.h"
#include "common/mail/mime/header.h"
#include "common/mail/mime/mime.h"
#include "common/mail/text.h"

/* ---- header ---- */

static void add_names(const char *field, struct mail_names names, struct pr_buf *out)
{
    size_t column = strlen(field) + 2;
    if (names.n == 0)
        return;
    pr_buf_str(out, field);
    pr_buf_str(out, ": ");
    for (size_t i = 0; i < names.n; i++)
        pr_mail_mailbox(names.list[i].name, names.list[i].address, i == 0, &column, out);
    pr_buf_str(out, "\r\n");
}

static void add_field(const struct pr_mail_compose *c, const char *name, struct pr_slice text, struct pr_buf *out)
{
    struct pr_buf plain = {0};
    bool has_words = c->keeps_words && pr_slice_find_slice(text, PR_SLICE_LIT("=?")) != SIZE_MAX;
    if (has_words && pr_mail_field_plain_value(name, text, &plain))
        pr_mail_field_plain(name, pr_buf_slice(&plain), out);
    else
        pr_mail_field_text(name, text, out);
    pr_buf_fini(&plain);
}

static void add_header(const struct pr_mail_compose *c, struct pr_buf *out)
{
    struct mail_completion own = {.date = c->date, .id = c->id, .hostname = c->hostname};
    struct pr_buf name = {NULL, 0, 0};
    add_names("From", (struct mail_names){&c->from, 1}, out);
    add_names("Reply-To", c->reply_to, out);
    add_names("To", c->to, out);
    add_names("Cc", c->cc, out);
    add_field(c, "Subject", c->subject, out);
    unsigned seen = MAIL_HEADER_FROM;
    for (size_t i = 0; i < c->n_extras; i++)
        seen |= pr_slice_ieq_str(c->extras[i].name, "Date")         ? MAIL_HEADER_DATE
                : pr_slice_ieq_str(c->extras[i].name, "Message-ID") ? MAIL_HEADER_MESSAGE_ID
                                                                    : 0;
    pr_mail_complete(&own, seen, out);
    for (size_t i = 0; i < c->n_extras; i++) {
        pr_buf_clear(&name);
        pr_buf_add(&name, c->extras[i].name);
        if (c->extras[i].structured)
            pr_mail_field_plain(pr_buf_cstr(&name), c->extras[i].value, out);
        else
            add_field(c, pr_buf_cstr(&name), c->extras[i].value, out);
    }
    pr_buf_fini(&name);
    pr_buf_str(out, "MIME-Version: 1.0\r\n");
}

static bool is_type(struct pr_slice type, const char *name)
{
    struct pr_slice parameters;
    return pr_slice_ieq_str(pr_slice_trim(pr_slice_cut(type, ';', &parameters)), name);
}

/* RFC 2046 5.2.1 forbids base64 for it; RFC 6532 3.7 allows that for message/global. */
bool pr_mail_attached_as_is(const struct mail_attachment *a) { return is_type(a->type, "message/rfc822"); }

bool pr_mail_attachment_fits(const struct mail_attachment *a)
{
    struct pr_slice rest = a->content, line;
    while (pr_mail_attached_as_is(a) && pr_text_line(&rest, &line))
        if (line.len > MAIL_LINE_MAX || pr_slice_find(line, '\0') != SIZE_MAX)
            return false;
    return true;
}

bool pr_mail_type_valid(struct pr_slice type)
{
    enum { TYPE_MAX = 200 };
    size_t slash = pr_slice_find(type, '/');
    for (size_t i = 0; i < type.len; i++)
        if (type.ptr[i] < ' ' || type.ptr[i] > '~')
            return false;
    return slash != SIZE_MAX && slash > 0 && slash + 1 < type.len && type.len <= TYPE_MAX && type.ptr[0] != ' ' &&
           !pr_slice_istarts(type, PR_SLICE_LIT("multipart/")) &&
           (!pr_slice_istarts(type, PR_SLICE_LIT("message/")) || is_type(type, "message/rfc822") || is_type(type, "message/global"));
}

bool pr_mail_field_free(struct pr_slice name)
{
    static const char *const ours[] = {"from", "sender", "reply-to", "to", "cc", "bcc", "subject", "date", "message-id", "received",
                                       "return-path", "mime-version", "dkim-signature"};
    for (size_t i = 0; i < PR_ARRAY_LEN(ours); i++)
        if (pr_slice_ieq_str(name, ours[i]))
            return false;
    return pr_mail_field_name_valid(name) && !pr_slice_istarts(name, PR_SLICE_LIT("content-")) &&
           !pr_slice_istarts(name, PR_SLICE_LIT("resent-")) && !pr_slice_istarts(name, PR_SLICE_LIT("x-postrider-"));
}

/* ---- parts ---- */

/* "=_" cannot occur in an encoded body: quoted-printable has hexadecimal digits after =, and base64 has no underscore. An
 * attached message was written before the id was made. */
static void boundary(const struct pr_mail_compose *c, const char *level, struct pr_buf *out)
{
    struct pr_slice id = c->boundary.len > 0 ? c->boundary : c->id;
    pr_buf_printf(out, "=_%s_%.*s", level, (int)PR_MIN(id.len, (size_t)40), id.ptr);
}

static bool is_8bit(const struct mail_attachment *a) { return pr_mail_attached_as_is(a) && !pr_is_ascii(a->content); }

static void open_multipart(const struct pr_mail_compose *c, const char *kind, struct pr_buf *out)
{
    bool eight = false;
    for (size_t i = 0; i < c->n_attachments && strcmp(kind, "alternative") != 0; i++)
        eight = eight || is_8bit(&c->attachments[i]);
    pr_buf_str(out, eight ? "Content-Transfer-Encoding: 8bit\r\n" : "");
    pr_buf_printf(out, "Content-Type: multipart/%s;\r\n\tboundary=\"", kind);
    boundary(c, kind, out);
    pr_buf_str(out, "\"\r\n\r\n");
}

static void next_part(const struct pr_mail_compose *c, const char *kind, struct pr_buf *out)
{
    pr_buf_str(out, "--");
    boundary(c, kind, out);
    pr_buf_str(out, "\r\n");
}

static void close_multipart(const struct pr_mail_compose *c, const char *kind, struct pr_buf *out)
{
    pr_buf_str(out, "--");
    boundary(c, kind, out);
    pr_buf_str(out, "--\r\n");
}

static void add_text(const char *subtype, struct pr_slice text, bool encoded, struct pr_buf *out)
{
    pr_buf_printf(out, "Content-Type: text/%s; charset=utf-8\r\nContent-Transfer-Encoding: quoted-printable\r\n\r\n", subtype);
    if (encoded)
        pr_buf_add(out, text);
    else
        pr_mail_quoted_printable(text, out);
}

static void add_attachment(const struct mail_attachment *a, struct pr_buf *out)
{
    bool shown = a->content_id.len > 0;
    pr_buf_str(out, "Content-Type: ");
    pr_buf_add(out, a->type.len > 0 ? a->type : PR_SLICE_LIT("application/octet-stream"));
    pr_buf_printf(out, "\r\nContent-Transfer-Encoding: %s\r\nContent-Disposition: ",
                  !pr_mail_attached_as_is(a) ? "base64" : is_8bit(a) ? "8bit" : "7bit");
    pr_buf_str(out, shown ? "inline" : "attachment");
    if (a->filename.len > 0)
        pr_mail_parameter("filename", a->filename, out);
    pr_buf_str(out, "\r\n");
    if (shown) {
        pr_buf_str(out, "Content-ID: <");
        pr_mail_text_clean(a->content_id, false, out);
        pr_buf_str(out, ">\r\n");
    }
    pr_buf_str(out, "\r\n");
    if (a->encoded) {
        pr_mail_base64_wrap(a->content, out);
        return;
    }
    if (!pr_mail_attached_as_is(a)) {
        pr_mail_base64_lines(a->content, out);
        return;
    }
    for (struct pr_slice rest = a->content, line; pr_text_line(&rest, &line);) {
        pr_buf_add(out, line);
        pr_buf_str(out, "\r\n");
    }
    pr_buf_str(out, "\r\n"); /* this one belongs to the boundary */
}

/* Counts the attachments of one kind; with out it also writes their parts. */
static size_t attachments(const struct pr_mail_compose *c, bool shown, const char *kind, struct pr_buf *out)
{
    size_t n = 0;
    for (size_t i = 0; i < c->n_attachments; i++) {
        if ((c->attachments[i].content_id.len > 0) != shown)
            continue;
        n++;
        if (out != NULL) {
            next_part(c, kind, out);
            add_attachment(&c->attachments[i], out);
        }
    }
    return n;
}

static void add_alternative(const struct pr_mail_compose *c, struct pr_buf *out)
{
    bool both = c->text.ptr != NULL && c->html.ptr != NULL;
    if (both) {
        open_multipart(c, "alternative", out);
        next_part(c, "alternative", out);
    }
    if (c->text.ptr != NULL || c->html.ptr == NULL)
        add_text("plain", c->text, c->encoded, out);
    if (both)
        next_part(c, "alternative", out);
    if (c->html.ptr != NULL)
        add_text("html", c->html, c->encoded, out);
    if (both)
        close_multipart(c, "alternative", out);
}

static void add_related(const struct pr_mail_compose *c, struct pr_buf *out)
{
    bool any = attachments(c, true, NULL, NULL) > 0;
    if (any) {
        open_multipart(c, "related", out);
        next_part(c, "related", out);
    }
    add_alternative(c, out);
    if (any) {
        (void)attachments(c, true, "related", out);
        close_multipart(c, "related", out);
    }
}

void pr_mail_compose(const struct pr_mail_compose *c, struct pr_buf *out)
{
    bool any = attachments(c, false, NULL, NULL) > 0;
    add_header(c, out);
    if (any) {
        open_multipart(c, "mixed", out);
        next_part(c, "mixed", out);
    }
    add_related(c, out);
    if (any) {
        (void)attachments(c, false, "mixed", out);
        close_multipart(c, "mixed", out);
    }
}

/* ---- templates ---- */

static void add_escaped(struct pr_slice s, struct pr_buf *out)
{
    static const struct {
        char c;
        const char *text;
    } escapes[] = {{'&', "&amp;"}, {'<', "&lt;"}, {'>', "&gt;"}, {'"', "&quot;"}, {'\'', "&#39;"}};
    for (size_t i = 0; i < s.len; i++) {
        size_t e = 0;
        while (e < PR_ARRAY_LEN(escapes) && escapes[e].c != s.ptr[i])
            e++;
        if (e < PR_ARRAY_LEN(escapes))
            pr_buf_str(out, escapes[e].text);
        else
            pr_buf_char(out, s.ptr[i]);
    }
}

bool pr_mail_placeholder(struct pr_slice text, struct mail_placeholder *ret)
{
    size_t at = pr_slice_find_slice(text, PR_SLICE_LIT("{{"));
    if (at == SIZE_MAX)
        return false;
    bool raw = at + 2 < text.len && text.ptr[at + 2] == '{';
    struct pr_slice close = raw ? PR_SLICE_LIT("}}}") : PR_SLICE_LIT("}}"), after = pr_slice_from(text, at + close.len);
    size_t end = pr_slice_find_slice(after, close);
    if (end == SIZE_MAX) {
        end = pr_slice_find(after, '}');
        if (end == SIZE_MAX || end == 0 || !pr_all_alnum(pr_slice_head(after, end), "_-. "))
            return false;
        *ret = (struct mail_placeholder){at, at + close.len + end + 1, pr_slice_head(after, end + 1), raw};
        return true;
    }
    *ret = (struct mail_placeholder){at, at + end + 2 * close.len, pr_slice_trim(pr_slice_head(after, end)), raw};
    return true;
}

int pr_mail_substitute(struct pr_slice text, bool html, size_t max, mail_value_fn find, void *data, struct pr_buf *out,
                       struct pr_slice *ret_name)
{
    size_t start = out->len;
    for (struct mail_placeholder p; pr_mail_placeholder(text, &p); text = pr_slice_from(text, p.end)) {
        struct pr_slice value = find(data, p.name);
        if (value.ptr == NULL) {
            *ret_name = p.name;
            return PR_ENOTFOUND;
        }
        pr_buf_add(out, pr_slice_head(text, p.begin));
        if (html && !p.raw)
            add_escaped(value, out);
        else
            pr_buf_add(out, value);
        if (out->len - start > max)
            return PR_ETOOBIG;
    }
    pr_buf_add(out, text);
    return out->len - start > max ? PR_ETOOBIG : 0;
}
