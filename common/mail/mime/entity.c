#include "common/mail/mime/entity.h"

#include "common/mail/mime/lex.h"

enum { BOUNDARY_MAX = 255 }; /* RFC 2046 5.1.1 allows 70 */

void pr_mail_entity_clear(struct mail_entity *e)
{
    struct pr_buf boundary = e->boundary;
    pr_buf_clear(&boundary);
    *e = (struct mail_entity){.boundary = boundary};
}

void pr_mail_entity_fini(struct mail_entity *e) { pr_buf_fini(&e->boundary); }

static struct pr_slice without_comment(struct pr_slice s)
{
    return pr_slice_trim(pr_slice_head(s, pr_slice_find(s, '(')));
}

static void find_boundary(struct mail_entity *e, struct pr_slice s)
{
    while (s.len > 0 && e->boundary.len == 0) {
        struct pr_slice value, p = pr_mail_lex_parameter(&s), name = pr_slice_trim(pr_slice_cut(p, '=', &value));
        if (!pr_slice_ieq_str(name, "boundary"))
            continue;
        value = pr_slice_trim(value);
        if (value.len > 0 && value.ptr[0] == '"')
            pr_mail_lex_unquote(pr_slice_head(value, pr_mail_lex_skip(value, 0)), &e->boundary);
        else
            pr_buf_add(&e->boundary, without_comment(value));
        while (e->boundary.len > 0 && e->boundary.ptr[e->boundary.len - 1] == ' ')
            e->boundary.len--;
    }
    if (e->boundary.len > BOUNDARY_MAX)
        pr_buf_clear(&e->boundary);
}

static void read_type(struct mail_entity *e, struct pr_slice s)
{
    static const char *const messages[] = {"message/rfc822", "message/news", "message/external-body", NULL};
    struct pr_slice type = without_comment(pr_mail_lex_parameter(&s));
    e->has_type = true;
    e->kind = MAIL_ENTITY_LEAF;
    e->html = pr_slice_ieq_str(type, "text/html");
    e->other |= !pr_slice_istarts(type, PR_SLICE_LIT("text/"));
    if (pr_slice_istarts(type, PR_SLICE_LIT("multipart/"))) {
        find_boundary(e, s);
        e->kind = e->boundary.len > 0 ? MAIL_ENTITY_MULTIPART : MAIL_ENTITY_LEAF;
        e->digest = pr_slice_ieq_str(type, "multipart/digest");
        e->sealed = pr_slice_ieq_str(type, "multipart/signed") || pr_slice_ieq_str(type, "multipart/encrypted");
    } else if (pr_slice_istarts(type, PR_SLICE_LIT("message/")) && !pr_slice_istarts(type, PR_SLICE_LIT("message/global"))) {
        /* RFC 6532 3.5: message/global and similar types may be encoded. */
        e->kind = MAIL_ENTITY_FIELDS;
        for (size_t i = 0; messages[i] != NULL; i++)
            if (pr_slice_ieq_str(type, messages[i]))
                e->kind = MAIL_ENTITY_MESSAGE;
    }
}

static void read_encoding(struct mail_entity *e, struct pr_slice s)
{
    static const struct {
        const char *name;
        enum mail_entity_encoding encoding;
    } known[] = {
        {"7bit", MAIL_ENTITY_7BIT},     {"binary", MAIL_ENTITY_BINARY},     {"quoted-printable", MAIL_ENTITY_QP},
        {"base64", MAIL_ENTITY_BASE64}, {"x-uuencode", MAIL_ENTITY_FOREIGN}, {"uuencode", MAIL_ENTITY_FOREIGN},
        {"x-uue", MAIL_ENTITY_FOREIGN}, {"uue", MAIL_ENTITY_FOREIGN},       {"x-yenc", MAIL_ENTITY_FOREIGN},
    };
    struct pr_slice name = without_comment(pr_mail_lex_parameter(&s));
    e->has_encoding = true;
    e->encoding = MAIL_ENTITY_8BIT;
    for (size_t i = 0; i < sizeof known / sizeof known[0]; i++)
        if (pr_slice_ieq_str(name, known[i].name))
            e->encoding = known[i].encoding;
    e->unknown_encoding = e->encoding == MAIL_ENTITY_8BIT && name.len > 0 && !pr_slice_ieq_str(name, "8bit");
}

void pr_mail_entity_field(struct mail_entity *e, struct pr_slice field)
{
    struct pr_buf line = {NULL, 0, 0};
    struct pr_slice value, name = pr_slice_trim(pr_slice_cut(field, ':', &value));
    if (!pr_slice_istarts(name, PR_SLICE_LIT("Content-")) && !pr_slice_ieq_str(name, "MIME-Version"))
        return;
    for (size_t i = 0; i < value.len; i++)
        if (value.ptr[i] != '\r' && value.ptr[i] != '\n')
            pr_buf_char(&line, value.ptr[i]);
    if (pr_slice_ieq_str(name, "MIME-Version"))
        e->has_version = true;
    else if (pr_slice_ieq_str(name, "Content-Type") && !e->has_type)
        read_type(e, pr_buf_slice(&line));
    else if (pr_slice_ieq_str(name, "Content-Transfer-Encoding") && !e->has_encoding)
        read_encoding(e, pr_buf_slice(&line));
    else if (pr_slice_ieq_str(name, "Content-Disposition"))
        e->other |= pr_slice_istarts(pr_slice_trim(pr_buf_slice(&line)), PR_SLICE_LIT("attachment"));
    pr_buf_fini(&line);
}
