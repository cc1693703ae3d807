/* form.c - forms, with the library's parser. It gives a value in pieces; a field is passed on when the next begins. */
#include <microhttpd.h>

#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "common/http/server.h"

enum { PARSER_BYTES = 16 << 10 }; /* a field's name and the header of a part must fit */

struct form {
    pr_http_field_fn each;
    void *data;
    size_t n;
    struct pr_buf name, filename, type, value;
    const char *fault;
};

static void pass_on(struct form *f)
{
    if (f->n > 0)
        f->each(f->data, pr_buf_slice(&f->name), pr_buf_slice(&f->value), pr_buf_slice(&f->filename),
                pr_buf_slice(&f->type));
    pr_buf_clear(&f->value);
}

static void replace(struct pr_buf *text, const char *with)
{
    pr_buf_clear(text);
    pr_buf_add(text, pr_slice_str(with));
}

static enum MHD_Result on_piece(void *data, enum MHD_ValueKind kind, const char *name, const char *filename,
                                const char *type, const char *encoding, const char *bytes, uint64_t offset, size_t len)
{
    static const char *const plain[] = {"", "7bit", "8bit", "binary"};
    struct form *f = data;
    (void)kind;
    /* The first piece of a value may be empty. */
    bool goes_on = offset > 0 || (f->n > 0 && f->value.len == 0 && pr_slice_eq_str(pr_buf_slice(&f->name), name) &&
                                  pr_slice_eq_str(pr_buf_slice(&f->filename), filename));
    if (name == NULL)
        f->fault = "a part of the form has no name";
    else if (!PR_IS_ONE_OF(pr_slice_trim(pr_slice_str(encoding)), plain))
        f->fault = "the parts of a form must not have a Content-Transfer-Encoding";
    else if (!goes_on && f->n == PR_HTTP_FIELDS_MAX)
        f->fault = "the form has more than 20000 fields";
    if (f->fault != NULL)
        return MHD_NO;
    if (!goes_on) {
        pass_on(f);
        f->n++;
        replace(&f->name, name);
        replace(&f->filename, filename);
        replace(&f->type, type);
    }
    pr_buf_add(&f->value, pr_slice(bytes, len));
    return MHD_YES;
}

/* Version 0.9.75 takes a lone quote for a quoted boundary of the length -1. */
static bool has_bad_boundary(struct pr_slice type)
{
    const struct pr_slice word = PR_SLICE_LIT("boundary=");
    size_t at = pr_slice_find_slice(type, word);
    return at != SIZE_MAX && type.len - at - word.len < 3 && pr_slice_find(pr_slice_from(type, at), '"') != SIZE_MAX;
}

const char *pr_http_form(const struct pr_http_request *r, struct pr_slice body, pr_http_field_fn each, void *data)
{
    struct form f = {.each = each, .data = data};
    struct MHD_PostProcessor *parser =
        has_bad_boundary(pr_slice_str(pr_http_header(r, MHD_HTTP_HEADER_CONTENT_TYPE)))
            ? NULL
            : MHD_create_post_processor(pr_http_connection(r), PARSER_BYTES, on_piece, &f);
    if (parser == NULL)
        return "Content-Type must be multipart/form-data with a boundary, or application/x-www-form-urlencoded";
    bool whole = MHD_post_process(parser, body.ptr, body.len) == MHD_YES;
    whole = MHD_destroy_post_processor(parser) == MHD_YES && whole;
    if (whole && f.fault == NULL)
        pass_on(&f);
    pr_buf_fini(&f.name);
    pr_buf_fini(&f.filename);
    pr_buf_fini(&f.type);
    pr_buf_fini(&f.value);
    return f.fault != NULL || whole ? f.fault : "the form is malformed or incomplete";
}
