#include "common/json/read.h"

#include <math.h>
#include <stdlib.h>
#include <yajl/yajl_parse.h>

#include "common/base/array.h"
#include "common/base/buf.h"

#define ROW_TEXT "" /* the member of a row that has its text */

enum { DEPTH_MAX = 2048 }; /* jansson's limit; it frees and writes values recursively */

struct builder {
    size_t flags, values_left;
    bool too_many;
    json_t *root;
    json_t **open; /* the objects and lists around the next value */
    size_t depth, cap;
    struct pr_buf key, number;

    const struct pr_tree_rows *rows; /* or NULL */
    const json_t *list;              /* the one that they name */
    yajl_handle parser;
    const char *text, *row; /* where they begin */
    size_t skipped;         /* 1: in a member of a row that is not wanted; more: within its objects and lists */
};

static bool is_in_row(const struct builder *b) { return b->depth == 3 && b->open[1] == b->list; }

static const char *position(const struct builder *b) { return b->text + yajl_get_bytes_consumed(b->parser); }

/* ---- yajl's callbacks; 0 stops it ---- */

/* Takes the reference. */
static int add(struct builder *b, json_t *value)
{
    b->too_many = b->values_left-- == 0;
    if (b->too_many || b->depth == DEPTH_MAX) {
        json_decref(value);
        return 0;
    }
    if (b->depth == 0) {
        b->root = value;
        return json_is_object(value) || json_is_array(value) || (value != NULL && (b->flags & JSON_DECODE_ANY) != 0);
    }
    json_t *parent = b->open[b->depth - 1];
    if (json_is_array(parent))
        return json_array_append_new(parent, value) == 0;
    size_t before = json_object_size(parent);
    return json_object_setn_new_nocheck(parent, pr_buf_cstr(&b->key), b->key.len, value) == 0 &&
           ((b->flags & JSON_REJECT_DUPLICATES) == 0 || json_object_size(parent) > before);
}

static bool skips(const struct builder *b) { return b->skipped > 0; }

static int on_null(void *b) { return skips(b) || add(b, json_null()); }

static int on_boolean(void *b, int value) { return skips(b) || add(b, json_boolean(value)); }

static int on_number(void *data, const char *text, size_t len)
{
    struct builder *b = data;
    if (skips(b))
        return 1;
    uint64_t negative = text[0] == '-', size = 0;
    int rc = pr_parse_u64(pr_slice_from(pr_slice(text, len), negative), INT64_MAX + negative, &size);
    if (rc != PR_EPARSE && (b->flags & JSON_DECODE_INT_AS_REAL) == 0)
        return rc == 0 && add(b, json_integer((json_int_t)(negative ? 0 - size : size)));
    pr_buf_clear(&b->number);
    pr_buf_append(&b->number, text, len);
    double real = strtod(pr_buf_cstr(&b->number), NULL);
    return isfinite(real) && add(b, json_real(real));
}

static int on_string(void *data, const unsigned char *text, size_t len)
{
    struct builder *b = data;
    if (skips(b))
        return 1;
    return ((b->flags & JSON_ALLOW_NUL) != 0 || memchr(text, '\0', len) == NULL) &&
           add(b, json_stringn_nocheck((const char *)text, len));
}

static bool is_wanted(const struct pr_tree_rows *rows, struct pr_slice key)
{
    for (const char *const *name = rows->members; name != NULL && *name != NULL && key.len > 0; name++)
        if ((*name)[0] == key.ptr[0] && pr_slice_eq_str(key, *name))
            return true;
    return false;
}

static int on_key(void *data, const unsigned char *text, size_t len)
{
    struct builder *b = data;
    if (b->skipped <= 1 && is_in_row(b))
        b->skipped = !is_wanted(b->rows, pr_slice((const char *)text, len));
    if (skips(b))
        return 1;
    pr_buf_clear(&b->key);
    pr_buf_append(&b->key, text, len);
    return memchr(text, '\0', len) == NULL;
}

static int enter(struct builder *b, json_t *value)
{
    if (!add(b, value))
        return 0;
    PR_ARRAY_GROW(b->open, b->depth, b->cap, 8);
    b->open[b->depth++] = value;
    return 1;
}

static int skip_into(struct builder *b) { return ++b->skipped + b->depth <= DEPTH_MAX; }

static int on_object(void *data)
{
    struct builder *b = data;
    if (skips(b))
        return skip_into(b);
    if (b->depth == 2 && b->open[1] == b->list)
        b->row = position(b) - 1;
    return enter(b, json_object());
}

static int on_list(void *data)
{
    struct builder *b = data;
    if (skips(b))
        return skip_into(b);
    json_t *list = json_array();
    if (b->rows != NULL && b->depth == 1 && pr_slice_eq_str(pr_buf_slice(&b->key), b->rows->list))
        b->list = list;
    return enter(b, list);
}

static int on_end(void *data)
{
    struct builder *b = data;
    if (b->skipped > 1) {
        b->skipped--;
        return 1;
    }
    if (is_in_row(b) && json_is_object(b->open[2]))
        (void)json_object_set_new_nocheck(b->open[2], ROW_TEXT,
                                          json_stringn_nocheck(b->row, (size_t)(position(b) - b->row)));
    b->skipped = 0;
    b->depth--;
    return 1;
}

/* ---- what yajl lets pass ---- */

/* yajl would turn half of a surrogate pair into another character. It has checked that each escape is complete. */
static bool has_lone_surrogate(struct pr_slice text)
{
    bool wants_low = false;
    while (text.len > 0) {
        size_t at = text.ptr[0] == '\\' ? 0 : pr_slice_find(text, '\\');
        if (at == SIZE_MAX)
            break;
        const char *p = text.ptr + at;
        bool surrogate = p[1] == 'u' && pr_lower(p[2]) == 'd' && p[3] >= '8';
        bool low = surrogate && pr_lower(p[3]) >= 'c';
        if (low != wants_low || (low && at > 0))
            return true;
        wants_low = surrogate && !low;
        text = pr_slice_from(text, at + (p[1] == 'u' ? 6 : 2));
    }
    return wants_low;
}

/* yajl's own test of UTF-8 accepts overlong forms, and it takes VT and FF for white space. */
static bool is_strict(struct pr_slice text)
{
    return pr_utf8_valid(text) && !has_lone_surrogate(text) && pr_slice_find(text, '\v') == SIZE_MAX &&
           pr_slice_find(text, '\f') == SIZE_MAX;
}

/* ---- reading ---- */

/* Returns the length of the first value, or 0. */
static size_t parse(struct builder *b, struct pr_slice text)
{
    static const yajl_callbacks callbacks = {.yajl_null = on_null,
                                             .yajl_boolean = on_boolean,
                                             .yajl_number = on_number,
                                             .yajl_string = on_string,
                                             .yajl_start_map = on_object,
                                             .yajl_map_key = on_key,
                                             .yajl_end_map = on_end,
                                             .yajl_start_array = on_list,
                                             .yajl_end_array = on_end};
    yajl_handle parser = b->parser = yajl_alloc(&callbacks, NULL, b);
    b->text = text.ptr;
    (void)yajl_config(parser, yajl_dont_validate_strings, 1);
    (void)yajl_config(parser, yajl_allow_trailing_garbage, 1); /* its own test overlooks a string without an end */
    bool ok = yajl_parse(parser, (const unsigned char *)text.ptr, text.len) == yajl_status_ok;
    size_t len = yajl_get_bytes_consumed(parser);
    ok = ok && yajl_complete_parse(parser) == yajl_status_ok;
    yajl_free(parser);
    return ok ? len : 0;
}

/* jansson's errors quote the place, with line and column. It stops where yajl has, so the limit of values holds, except
 * that it would skip a NUL after a number or a word. */
static void explain(struct pr_slice text, size_t flags, json_error_t *reterr)
{
    size_t nul = pr_slice_find(text, '\0');
    json_t *value = json_loadb(text.len == 0 ? "" : text.ptr, nul == SIZE_MAX ? text.len : nul + 1, flags, reterr);
    if (value != NULL)
        *reterr = (json_error_t){.line = -1, .column = -1, .text = "invalid token"};
    json_decref(value);
}

static json_t *read_text(struct pr_slice text, size_t flags, size_t values_max, const struct pr_tree_rows *rows,
                         json_error_t *reterr)
{
    struct builder b = {.flags = flags, .values_left = values_max, .rows = rows};
    size_t len = text.len == 0 ? 0 : parse(&b, text);
    pr_free(b.open);
    pr_buf_fini(&b.key);
    pr_buf_fini(&b.number);
    if (len > 0 && (flags & JSON_DISABLE_EOF_CHECK) == 0)
        len = pr_slice_strip(pr_slice_from(text, len)).len == 0 ? text.len : 0;
    if (len > 0 && is_strict(pr_slice_head(text, len))) {
        if (reterr != NULL)
            *reterr = (json_error_t){.position = (int)len};
        return b.root;
    }
    json_decref(b.root);
    if (reterr != NULL && b.too_many) {
        *reterr = (json_error_t){.line = -1, .column = -1, .text = "too many values"};
        reterr->text[JSON_ERROR_TEXT_LENGTH - 1] = json_error_out_of_memory; /* where json_error_code looks */
    } else if (reterr != NULL) {
        explain(text, flags, reterr);
    }
    return NULL;
}

json_t *pr_tree_read(struct pr_slice text, size_t flags, json_error_t *reterr)
{
    return read_text(text, flags, SIZE_MAX, NULL, reterr);
}

json_t *pr_tree_read_limited(struct pr_slice text, size_t flags, size_t values_max, json_error_t *reterr)
{
    return read_text(text, flags, values_max, NULL, reterr);
}

json_t *pr_tree_read_rows(struct pr_slice text, const struct pr_tree_rows *rows)
{
    return read_text(text, JSON_ALLOW_NUL, SIZE_MAX, rows, NULL);
}

struct pr_slice pr_tree_row_text(const json_t *row)
{
    const json_t *text = json_object_get(row, ROW_TEXT);
    return pr_slice(json_string_value(text), json_string_length(text));
}

bool pr_tree_too_many(const json_error_t *error) { return json_error_code(error) == json_error_out_of_memory; }
