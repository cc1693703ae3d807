#include "scheduler/api/kept/letter.h"

#include "common/base/arena.h"
#include "common/base/base64.h"
#include "common/base/json.h"
#include "common/base/map.h"
#include "common/base/scan.h"
#include "common/charset/charset.h"
#include "common/mail/mime/boundaries.h"
#include "common/mail/mime/header.h"
#include "common/mail/mime/word_decode.h"

enum { DEPTH_MAX = 20, PARTS_MAX = 1000, GROWTH_MAX = 32 << 20 /* by pictures that are used more than once */ };

struct part {
    struct pr_slice header, body, type;
    enum mail_entity_encoding encoding;
};

struct letter {
    struct pr_arena arena;
    struct pr_buf text, html, attachments;
    struct pr_map pictures; /* struct part by Content-ID */
    unsigned parts;
};

/* Takes the next field, with its line end; empty: the header has ended. */
static struct pr_slice next_field(struct pr_slice *in)
{
    struct pr_slice rest = *in;
    if (pr_slice_strip(pr_slice_cut(rest, '\n', &rest)).len == 0)
        return PR_SLICE_LIT("");
    while (rest.len > 0 && (rest.ptr[0] == ' ' || rest.ptr[0] == '\t'))
        (void)pr_slice_cut(rest, '\n', &rest);
    const struct pr_slice field = pr_slice_head(*in, in->len - rest.len);
    *in = pr_slice_from(*in, field.len);
    return field;
}

static struct pr_slice value_of(struct letter *l, struct pr_slice header, const char *name)
{
    struct pr_buf text = {0};
    pr_mail_words_convert(pr_mail_header_value(header, name), pr_charset_decode, &text);
    return pr_arena_take(&l->arena, &text);
}

static struct pr_slice parameter(struct letter *l, const struct part *p, const char *field, const char *name)
{
    struct pr_buf text = {0};
    pr_mail_parameter_decode(value_of(l, p->header, field), name, &text);
    return pr_arena_take(&l->arena, &text);
}

static struct pr_slice body_of(struct letter *l, const struct part *p)
{
    struct pr_buf decoded = {0};
    return pr_mail_body_decode(p->body, p->encoding, &decoded) ? pr_arena_take(&l->arena, &decoded) : p->body;
}

static void take_leaf(struct letter *l, const struct part *p, bool is_text)
{
    struct pr_slice id = pr_mail_header_value(p->header, "Content-ID"),
                    name = parameter(l, p, "Content-Disposition", "filename");
    const bool is_html = pr_slice_ieq_str(p->type, "text/html");
    if (is_text && (is_html || p->type.len == 0 || pr_slice_ieq_str(p->type, "text/plain"))) {
        const struct pr_slice charset = parameter(l, p, "Content-Type", "charset"), body = body_of(l, p);
        struct pr_buf *out = is_html ? &l->html : &l->text;
        if (charset.len == 0 || !pr_charset_decode(charset, body, out))
            pr_buf_add(out, body);
    } else if (id.len > 2 && pr_slice_istarts(p->type, PR_SLICE_LIT("image/")) && pr_all_alnum(p->type, "/+-.")) {
        (void)pr_map_put_str(&l->pictures, pr_slice(id.ptr + 1, id.len - 2),
                             memcpy(pr_arena_alloc(&l->arena, sizeof *p), p, sizeof *p));
    } else {
        pr_json(&l->attachments,
                J_OBJECT(NULL, J_SLICE("name", name.len > 0 ? name : parameter(l, p, "Content-Type", "name")),
                         J_SLICE("type", p->type), J_UINT("size", body_of(l, p).len)));
    }
}

static void take(struct letter *l, struct pr_slice content, unsigned depth);

static void take_parts(struct letter *l, const struct mail_entity *e, struct pr_slice body,
                       unsigned depth) // NOLINT(misc-no-recursion): DEPTH_MAX
{
    struct mail_boundaries *around = pr_arena_zalloc(&l->arena, sizeof *around);
    const char *begin = NULL, *end = body.ptr + body.len;
    bool last = false;
    pr_mail_boundaries_push(around, e);
    while (body.len > 0 && !last) {
        const struct pr_slice line = pr_slice_cut(body, '\n', &body);
        if (!pr_slice_starts(line, PR_SLICE_LIT("--")) || pr_mail_boundaries_find(around, line, &last) != 0)
            continue;
        if (begin != NULL && line.ptr >= begin + 2)
            take(l, pr_slice(begin, (size_t)(line.ptr - begin) - (line.ptr[-2] == '\r' ? 2 : 1)), depth + 1);
        begin = last ? NULL : body.ptr;
    }
    if (begin != NULL)
        take(l, pr_slice(begin, (size_t)(end - begin)), depth + 1);
    pr_mail_boundaries_fini(around);
}

static void take(struct letter *l, struct pr_slice content, unsigned depth) // NOLINT(misc-no-recursion): DEPTH_MAX
{
    struct mail_entity e = {0};
    struct part p = {.body = content};
    if (depth > DEPTH_MAX || ++l->parts > PARTS_MAX)
        return;
    pr_mail_entity_clear(&e);
    for (struct pr_slice field; (field = next_field(&p.body)).len > 0;)
        pr_mail_entity_field(&e, field);
    p.header = pr_slice_head(content, content.len - p.body.len);
    (void)pr_slice_cut(p.body, '\n', &p.body);
    p.type = pr_slice_strip(pr_slice_cut(value_of(l, p.header, "Content-Type"), ';', &(struct pr_slice){0}));
    p.encoding = e.encoding;
    if (e.kind == MAIL_ENTITY_MULTIPART && p.body.len > 0)
        take_parts(l, &e, p.body, depth);
    else
        take_leaf(l, &p, !e.other);
    pr_mail_entity_fini(&e);
}

static void embed_pictures(struct letter *l, struct pr_buf *out)
{
    enum { ID_MAX = 998 };
    const struct pr_slice scheme = PR_SLICE_LIT("cid:");
    struct pr_slice rest = pr_buf_slice(&l->html);
    for (size_t at; out->len < GROWTH_MAX && (at = pr_slice_find_slice(rest, scheme)) != SIZE_MAX;) {
        struct pr_slice id = pr_slice(rest.ptr + at + scheme.len, 0);
        while (id.len < PR_MIN(rest.len - at - scheme.len, (size_t)ID_MAX) &&
               strchr("\"'>) \r\n", id.ptr[id.len]) == NULL)
            id.len++;
        const struct part *picture = pr_map_get_str(&l->pictures, id);
        pr_buf_add(out, pr_slice_head(rest, picture != NULL ? at : at + scheme.len + id.len));
        if (picture != NULL) {
            pr_buf_printf(out, "data:%.*s;base64,", PR_SLICE_ARG(picture->type));
            pr_mail_base64_encode(body_of(l, picture), out);
        }
        rest = pr_slice_from(rest, at + scheme.len + id.len);
    }
    pr_buf_add(out, rest);
}

void sched_letter_json(struct pr_slice content, struct pr_buf *out)
{
    static const char *const fields[] = {"from", "to", "cc", "subject", "date"};
    struct letter l = {0};
    struct pr_buf html = {0};
    pr_map_init(&l.pictures, 0);
    pr_json(&l.attachments, J_OPEN_ARRAY(NULL));
    take(&l, content, 0);
    pr_json(&l.attachments, J_CLOSE_ARRAY);
    embed_pictures(&l, &html);
    for (size_t i = 0; i < PR_ARRAY_LEN(fields); i++)
        pr_json(out, J_SLICE(fields[i], value_of(&l, content, fields[i])));
    pr_json(out, J_SLICE("text", pr_buf_slice(&l.text)), J_SLICE("html", pr_buf_slice(&html)),
            J_RAW("attachments", pr_buf_slice(&l.attachments)));
    pr_buf_fini(&html);
    pr_buf_fini(&l.text);
    pr_buf_fini(&l.html);
    pr_buf_fini(&l.attachments);
    pr_map_fini(&l.pictures);
    pr_arena_fini(&l.arena);
}

void sched_letter_renew(struct pr_slice content, struct pr_slice message_id, pr_wall now, struct pr_slice to,
                        struct pr_buf *out)
{
    const struct pr_slice outdated =
        pr_slice_str(to.len > 0 ? "Date Message-ID DKIM-Signature To Cc" : "Date Message-ID DKIM-Signature");
    for (struct pr_slice field; (field = next_field(&content)).len > 0;)
        if (!pr_has_iword(outdated, pr_slice_trim(pr_slice_cut(field, ':', &(struct pr_slice){0}))))
            pr_buf_add(out, field);
    if (to.len > 0)
        pr_buf_printf(out, "To: <%.*s>\r\n", PR_SLICE_ARG(to));
    pr_buf_printf(out, "Message-ID: <%.*s>\r\nDate: ", PR_SLICE_ARG(message_id));
    pr_mail_date_format(now, out);
    pr_buf_str(out, "\r\n");
    pr_buf_add(out, content);
}
