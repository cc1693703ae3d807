/* Takes a mail apart. Systems that return mail break MIME in many ways, so nothing is refused: a part that never ends lasts to the
 * end, and a multipart without its boundary is text. */
#include "common/base/alloc.h"
#include "common/delivery/feedback/report_internal.h"
#include "common/mail/mime/entity.h"
#include "common/mail/mime/header.h"
#include "common/mail/mime/word_decode.h"

enum { DEPTH_MAX = 5, PARTS_MAX = 64, NOTICE_MAX = 16 * 1024, MARKER_LINE_MAX = 120 };
/* The reader runs on a loop thread, and pays for each line and tag. These bounds are far above what real reports have. */
enum { LINES_MAX = 5000, NOTICE_LINES_MAX = 1000, HEADER_LINES_MAX = 500, HEADER_MAX = 64 * 1024, TEXT_MAX = 64 * 1024, MARKUP_MAX = 4000 };

struct walk {
    struct report_parts *parts;
    struct pr_arena *arena;
    struct pr_buf plain, html, status;
    unsigned n_parts, n_markup;
};

static struct pr_slice decoded(struct pr_slice body, enum mail_entity_encoding encoding, struct pr_arena *arena)
{
    struct pr_buf out = {0};
    if (!pr_mail_body_decode(body, encoding, &out))
        return body;
    return pr_report_lines(pr_arena_take(arena, &out), LINES_MAX);
}

/* Without the Japanese of ISO-2022-JP, whose octets look like ASCII and would pass for addresses and codes. */
static void add_plain(struct pr_slice s, struct pr_buf *out)
{
    bool shifted = false;
    for (size_t i = 0; i < s.len && out->len < TEXT_MAX; i++) {
        if (s.ptr[i] == '\x1b' && i + 2 < s.len) {
            shifted = s.ptr[i + 1] == '$';
            pr_buf_char(out, ' ');
            i += 2;
        } else if (!shifted || s.ptr[i] == '\n') {
            pr_buf_char(out, s.ptr[i]);
        }
    }
    pr_buf_str(out, "\n\n");
}

static void add_html(struct pr_slice s, unsigned *n_markup, struct pr_buf *out)
{
    static const char *const entities[][2] = {{"&lt;", "<"}, {"&gt;", ">"}, {"&amp;", "&"}, {"&quot;", "\""}, {"&#39;", "'"}, {"&nbsp;", " "}};
    bool hidden = false;
    while (s.len > 0 && out->len < TEXT_MAX && *n_markup < MARKUP_MAX) {
        size_t n = 1, e = 0;
        *n_markup += s.ptr[0] == '<' || s.ptr[0] == '&';
        struct pr_slice address = s.ptr[0] == '<' ? pr_report_address(pr_slice_head(s, 100)) : s;
        if (s.ptr[0] == '<' && (address.len == 0 || address.ptr != s.ptr + 1)) { /* some forget to escape <a@example.com> */
            n = PR_MIN(pr_slice_find(s, '>'), s.len - 1) + 1;
            hidden = pr_report_starts(s, PHRASES("<style", "<script", "<title"));
            if (pr_report_starts(s, PHRASES("<br", "</div", "</tr", "</li")))
                pr_buf_char(out, '\n');
            else if (pr_report_starts(s, PHRASES("</p", "</h", "</table")))
                pr_buf_str(out, "\n\n");
            else if (pr_report_starts(s, PHRASES("</td")))
                pr_buf_char(out, ' ');
        } else if (!hidden) {
            while (s.ptr[0] == '&' && e < PR_ARRAY_LEN(entities) && !pr_slice_starts(s, pr_slice_str(entities[e][0])))
                e++;
            bool entity = s.ptr[0] == '&' && e < PR_ARRAY_LEN(entities);
            n = entity ? strlen(entities[e][0]) : 1;
            pr_buf_char(out, entity ? entities[e][1][0] : s.ptr[0]);
        }
        s = pr_slice_from(s, n);
    }
}

static size_t quoting_of(struct pr_slice line)
{
    size_t n = 0;
    while (n < line.len && (line.ptr[n] == ' ' || line.ptr[n] == '\t' || line.ptr[n] == '>'))
        n++;
    return n;
}

/* The first header in s, without what it is indented or quoted with. */
static struct pr_slice header_in(struct pr_slice s, struct pr_arena *arena)
{
    struct pr_buf out = {0};
    struct pr_slice line;
    size_t indent = 0;
    s = pr_report_lines(pr_slice_head(s, HEADER_MAX), HEADER_LINES_MAX);
    while (pr_report_line(&s, &line)) {
        size_t quoting = quoting_of(line);
        if (out.len == 0 && pr_report_field_name(pr_slice_from(line, quoting)).len == 0)
            continue;
        if (quoting == line.len)
            break;
        indent = out.len == 0 ? quoting : indent;
        line = pr_slice_from(line, PR_MIN(indent, quoting));
        if (pr_report_field_name(line).len == 0 && line.ptr[0] != ' ' && line.ptr[0] != '\t')
            pr_buf_char(&out, ' '); /* it has lost its fold */
        pr_buf_add(&out, line);
        pr_buf_str(&out, "\r\n");
    }
    return pr_arena_take(arena, &out);
}

static void walk_entity(struct walk *w, struct pr_slice s, unsigned depth);

static bool walk_multipart(struct walk *w, struct pr_slice s, struct pr_slice boundary, unsigned depth)
{
    struct pr_slice line;
    const char *start = NULL, *end = s.ptr + s.len;
    while (pr_report_line(&s, &line)) {
        struct pr_slice mark = pr_slice_trim(line);
        if (!pr_slice_starts(mark, PR_SLICE_LIT("--")) || !pr_slice_starts(pr_slice_from(mark, 2), boundary))
            continue;
        mark = pr_slice_from(mark, 2 + boundary.len);
        if (mark.len > 0 && !pr_slice_eq_str(mark, "--"))
            continue;
        if (start != NULL)
            walk_entity(w, pr_slice(start, (size_t)(line.ptr - start)), depth + 1);
        if (mark.len > 0)
            return start != NULL;
        start = s.ptr;
    }
    if (start != NULL)
        walk_entity(w, pr_slice(start, (size_t)(end - start)), depth + 1);
    return start != NULL;
}

static void add_status(struct pr_slice s, struct pr_buf *out)
{
    pr_buf_add(out, s);
    pr_buf_str(out, "\n\n");
}

static void take_leaf(struct walk *w, struct pr_slice type, struct pr_slice body, enum mail_entity_encoding encoding)
{
    struct report_parts *p = w->parts;
    if (pr_report_starts(type, PHRASES("message/delivery-status", "message/global-delivery-status"))) {
        body = decoded(body, encoding, w->arena);
        if (!pr_report_says(body, PHRASES("recipient:", "recipient :", "reporting-mta")))
            add_plain(body, &w->plain); /* some give this type to their text for people, too */
        else
            add_status(body, &w->status);
    } else if (pr_report_starts(type, PHRASES("message/feedback-report"))) {
        p->feedback = decoded(body, encoding, w->arena);
    } else if (pr_report_starts(type, PHRASES("message/disposition-notification", "message/global-disposition-notification"))) {
        p->receipt = true;
    } else if (pr_report_starts(type, PHRASES("message/", "text/rfc822"))) {
        p->enclosed = p->attached ? p->enclosed : decoded(body, encoding, w->arena);
        p->original = p->attached ? p->original : header_in(p->enclosed, w->arena);
        p->attached = true;
    } else if (pr_report_starts(type, PHRASES("text/html"))) {
        add_html(decoded(body, encoding, w->arena), &w->n_markup, &w->html);
    } else if (type.len == 0 || pr_report_starts(type, PHRASES("text", "multipart/"))) {
        add_plain(decoded(body, encoding, w->arena), &w->plain);
    }
}

static void walk_entity(struct walk *w, struct pr_slice s, unsigned depth)
{
    struct mail_entity e = {0};
    struct pr_slice name, value, rest = s, body = s, type = PR_SLICE_LIT("");
    if (depth > DEPTH_MAX || ++w->n_parts > PARTS_MAX)
        return;
    if (depth == 0 && pr_slice_starts(s, PR_SLICE_LIT("From ")) && pr_report_line(&rest, &value))
        s = body = rest;
    while (pr_report_field(&rest, &name, &value) && name.len > 0) {
        pr_mail_entity_field(&e, pr_slice(name.ptr, (size_t)(value.ptr + value.len - name.ptr)));
        if (type.len == 0 && pr_slice_ieq_str(name, "Content-Type"))
            type = pr_report_clean(value, w->arena);
        body = rest;
    }
    if (depth == 0)
        w->parts->header = pr_report_lines(pr_slice_head(s, PR_MIN(s.len - body.len, (size_t)HEADER_MAX)), HEADER_LINES_MAX);
    if (e.kind != MAIL_ENTITY_MULTIPART || !walk_multipart(w, body, pr_buf_slice(&e.boundary), depth))
        take_leaf(w, type, body, e.encoding);
    pr_mail_entity_fini(&e);
}

/* Unlike pr_mail_words_decode it takes any character set: most agree with ASCII, and that is enough to know the words. */
static struct pr_slice subject_of(struct pr_slice header, struct pr_arena *arena)
{
    struct pr_slice s = pr_slice_head(pr_mail_header_value(header, "Subject"), PR_REPORT_TEXT_MAX);
    struct pr_buf out = {0};
    for (size_t at; (at = pr_slice_find_slice(s, PR_SLICE_LIT("=?"))) != SIZE_MAX;) {
        struct pr_slice rest = pr_slice_from(s, at + 2);
        (void)pr_slice_cut(rest, '?', &rest);
        struct pr_slice encoding = pr_slice_cut(rest, '?', &rest), text = pr_slice_cut(rest, '?', &rest);
        if (encoding.len != 1 || rest.len == 0)
            break;
        if (pr_report_clean(pr_slice_head(s, at), arena).len > 0)
            pr_buf_add(&out, pr_slice_head(s, at));
        size_t start = out.len;
        (void)pr_mail_body_decode(text, pr_lower(encoding.ptr[0]) == 'b' ? MAIL_ENTITY_BASE64 : MAIL_ENTITY_QP, &out);
        out.len -= out.len > start && out.ptr[out.len - 1] == '\n';
        for (size_t i = start; i < out.len; i++)
            out.ptr[i] = out.ptr[i] == '_' ? ' ' : out.ptr[i];
        s = pr_slice_from(rest, 1);
    }
    pr_buf_add(&out, s);
    return pr_report_clean(pr_arena_take(arena, &out), arena);
}

/* Does the copy of the original begin with this line? */
static bool begins_copy(struct pr_slice line)
{
    line = pr_slice_from(line, quoting_of(line));
    if (pr_report_starts(line, PHRASES("received: from", "received: by", "received: (", "return-path:", "dkim-signature:", "x-received:",
                                       "arc-seal:", "content-type: message/rfc822", "content-type: text/rfc822")))
        return true;
    if (line.len > MARKER_LINE_MAX)
        return false;
    if (pr_report_starts(line, PHRASES("--", "|-", "==", "**", "__")))
        return pr_report_says(line, PHRASES("copy of", "original message", "original mail", "returned message", "unsent message",
                                            "returned mail", "undelivered message", "message text", "message header", "headers of",
                                            "forwarded message", "ursprüngliche nachricht", "originalnachricht", "message d'origine",
                                            "mensaje original", "messaggio originale", "mensagem original", "oorspronkelijk bericht"));
    return pr_report_starts(line, PHRASES("original message follows", "original message headers", "original message:",
                                          "original message as", "message headers follow", "below is a copy", "included is a copy",
                                          "your message reads", "a copy of the original", "the first 50 lines"));
}

void pr_report_parts(struct pr_slice mail, struct pr_arena *arena, struct report_parts *ret)
{
    const struct pr_slice none = PR_SLICE_LIT("");
    struct walk w = {.parts = ret, .arena = arena};
    *ret = (struct report_parts){.header = none, .status = none, .feedback = none, .original = none, .enclosed = none};
    walk_entity(&w, mail.len == 0 ? none : pr_report_lines(pr_slice_head(mail, PR_REPORT_READ_MAX), LINES_MAX), 0);
    ret->status = pr_report_lines(pr_arena_take(arena, &w.status), LINES_MAX);
    ret->subject = subject_of(ret->header, arena);
    bool has_plain = pr_slice_find(pr_buf_slice(&w.plain), '@') != SIZE_MAX || w.plain.len > w.html.len / 8;
    struct pr_slice line, text = pr_report_lines(pr_arena_take(arena, has_plain ? &w.plain : &w.html), LINES_MAX), rest = text;
    pr_buf_fini(&w.plain);
    pr_buf_fini(&w.html);
    ret->notice = text;
    while (pr_report_line(&rest, &line))
        if (begins_copy(line)) {
            ret->notice.len = (size_t)(line.ptr - text.ptr);
            bool is_part = pr_report_says(line, PHRASES("content-type:"));
            while (is_part && pr_report_line(&rest, &line) && line.len > 0)
                continue;
            if (ret->original.len == 0)
                ret->original = header_in(is_part ? rest : pr_slice_from(text, ret->notice.len), arena);
            break;
        }
    ret->notice = pr_report_lines(pr_slice_head(ret->notice, NOTICE_MAX), NOTICE_LINES_MAX);
}
