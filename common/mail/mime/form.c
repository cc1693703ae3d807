#include "common/mail/mime/form.h"

#include "common/base/hex.h"
#include "common/base/scan.h"
#include "common/mail/mime/boundaries.h"
#include "common/mail/mime/header.h"
#include "common/mail/mime/header_rewrite.h"
#include "common/mail/mime/lex.h"
#include "common/mail/mime/word_decode.h"

static const char too_many[] = "the form has more than 20000 fields";

static bool is_type(struct pr_slice value, const char *type)
{
    struct pr_slice first = pr_mail_lex_parameter(&value);
    return pr_slice_ieq_str(pr_take_word(&first, " \t("), type);
}

static struct pr_slice parameter(const struct mail_form *form, struct pr_slice value, const char *name)
{
    struct pr_buf text = {0};
    pr_mail_parameter_decode(value, name, &text);
    return pr_arena_take(form->arena, &text);
}

/* otherwise: the answer if the type names no charset. */
static bool is_latin1(const struct mail_form *form, struct pr_slice type, bool otherwise)
{
    struct pr_slice charset = parameter(form, type, "charset");
    return charset.len == 0 ? otherwise : pr_mail_is_latin1(charset);
}

/* ---- URL-encoded ---- */

static struct pr_slice unescaped(const struct mail_form *form, struct pr_slice text)
{
    struct pr_buf plain = {0};
    pr_mail_unescape(text, '%', '+', &plain);
    return pr_arena_take(form->arena, &plain);
}

static const char *read_pairs(struct mail_form *form, struct pr_slice rest, bool latin1)
{
    while (pr_slice_iends(rest, PR_SLICE_LIT("\n")) || pr_slice_iends(rest, PR_SLICE_LIT("\r")))
        rest.len--;
    while (rest.len > 0) {
        struct pr_slice value, name = pr_slice_cut(pr_slice_cut(rest, '&', &rest), '=', &value);
        if (name.len + value.len == 0)
            continue;
        if (++form->n_fields > MAIL_FORM_FIELDS_MAX)
            return too_many;
        const struct mail_form_field field = {
            .name = unescaped(form, name), .value = unescaped(form, value), .latin1 = latin1};
        form->each(form->data, &field);
    }
    return NULL;
}

const char *pr_mail_form_read_query(struct mail_form *form, struct pr_slice query)
{
    return read_pairs(form, query, false);
}

/* ---- multipart ---- */

struct reader {
    struct mail_form *form;
    struct mail_boundaries around;
    struct mail_entity entity;
    struct pr_slice group; /* the name of the multipart/mixed that is open */
    bool latin1;
};

static struct pr_slice field_value(const struct reader *r, struct pr_slice header, const char *name)
{
    struct pr_buf line = {0};
    pr_mail_lex_unfold(pr_mail_header_value(header, name), &line);
    return pr_arena_take(r->form->arena, &line);
}

/* Takes the header from the front of the part. False: it is too large. */
static bool read_header(struct reader *r, struct pr_slice *part, struct mail_form_field *ret)
{
    struct pr_slice header = pr_slice_head(*part, 0);
    pr_mail_entity_clear(&r->entity);
    for (size_t n; (n = pr_mail_field_len(*part)) > 0; *part = pr_slice_from(*part, n)) {
        header.len += n;
        if (header.len > MAIL_FORM_HEADER_MAX)
            return false;
        pr_mail_entity_field(&r->entity, pr_slice_head(*part, n));
    }
    (void)pr_slice_cut(*part, '\n', part);
    struct pr_slice disposition = field_value(r, header, "Content-Disposition");
    ret->name = r->around.n > 1 ? r->group : parameter(r->form, disposition, "name");
    ret->filename = parameter(r->form, disposition, "filename");
    ret->type = field_value(r, header, "Content-Type");
    ret->latin1 = is_latin1(r->form, ret->type, r->latin1);
    return true;
}

static const char *read_parts(struct reader *r, struct pr_slice rest);

// NOLINTNEXTLINE(misc-no-recursion): two levels
static const char *read_part(struct reader *r, struct pr_slice part)
{
    struct mail_form_field field = {0};
    struct pr_buf decoded = {0};
    if (++r->form->n_fields > MAIL_FORM_FIELDS_MAX)
        return too_many;
    if (!read_header(r, &part, &field))
        return "the header of a part of the form is larger than 16 KiB";
    if (field.name.len == 0)
        return "a part of the form has no name";
    if (r->entity.unknown_encoding || r->entity.encoding == MAIL_ENTITY_FOREIGN)
        return "a part of the form has an unknown Content-Transfer-Encoding";
    if (r->entity.kind == MAIL_ENTITY_MULTIPART && r->around.n == 1 && is_type(field.type, "multipart/mixed")) {
        r->group = field.name; /* several files under one name (RFC 7578 4.3) */
        return read_parts(r, part);
    }
    bool encoded = pr_mail_body_decode(part, r->entity.encoding, &decoded);
    field.value = encoded ? pr_arena_take(r->form->arena, &decoded) : part;
    r->form->each(r->form->data, &field);
    return NULL;
}

/* The line end before a delimiter belongs to it (RFC 2046 5.1.1). In a form with bare LF, a CR there is data. */
static struct pr_slice between(struct pr_slice delimiter, const char *next)
{
    const char *begin = delimiter.ptr + delimiter.len + 1;
    struct pr_slice part = pr_slice(begin, next == begin ? 0 : (size_t)(next - begin) - 1);
    part.len -= pr_slice_iends(delimiter, PR_SLICE_LIT("\r")) && pr_slice_iends(part, PR_SLICE_LIT("\r"));
    return part;
}

// NOLINTNEXTLINE(misc-no-recursion): two levels
static const char *read_parts(struct reader *r, struct pr_slice rest)
{
    size_t level = r->around.n;
    struct pr_slice delimiter = {0};
    pr_mail_boundaries_push(&r->around, &r->entity);
    while (rest.len > 0) {
        struct pr_slice line = pr_slice_cut(rest, '\n', &rest);
        bool last = false;
        if (pr_mail_boundaries_find(&r->around, line, &last) != level)
            continue;
        const char *fault = delimiter.len == 0 ? NULL : read_part(r, between(delimiter, line.ptr));
        pr_mail_boundaries_pass(&r->around, level, last);
        if (fault != NULL || last)
            return fault;
        delimiter = line;
    }
    return "the form is malformed or incomplete";
}

const char *pr_mail_form_read(struct mail_form *form, struct pr_slice type, struct pr_slice body)
{
    struct reader r = {.form = form, .latin1 = is_latin1(form, type, false)};
    if (body.len == 0 || pr_slice_istarts(type, PR_SLICE_LIT("application/x-www-form-urlencoded")))
        return read_pairs(form, body, r.latin1);
    pr_mail_parameter_decode(type, "boundary", &r.entity.boundary);
    const char *fault =
        is_type(type, "multipart/form-data") && r.entity.boundary.len > 0
            ? read_parts(&r, body)
            : "Content-Type must be multipart/form-data with a boundary, or application/x-www-form-urlencoded";
    pr_mail_entity_fini(&r.entity);
    pr_mail_boundaries_fini(&r.around);
    return fault;
}
