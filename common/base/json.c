#include "common/base/json.h"

#include <inttypes.h>

static bool ends_value(const struct pr_buf *b)
{
    if (b->len == 0)
        return false;
    char c = b->ptr[b->len - 1];
    return c == '"' || c == '}' || c == ']' || (c >= '0' && c <= '9') || c == 'e' /* true, false */ || c == 'l';
}

static inline void put_char(struct pr_buf *b, char c)
{
    if (b->len == b->cap)
        (void)pr_buf_reserve(b, 1);
    b->ptr[b->len++] = c;
}

static inline void put_separator(struct pr_buf *b, bool spaced, char c)
{
    put_char(b, c);
    if (spaced)
        put_char(b, ' ');
}

static inline void begin_value(struct pr_buf *b, bool spaced, struct pr_slice key)
{
    if (ends_value(b))
        put_separator(b, spaced, ',');
    if (key.ptr == NULL)
        return;
    pr_buf_json(b, key);
    put_separator(b, spaced, ':');
}

static void put_nested(struct pr_buf *b, bool spaced, const char brackets[2], const struct pr_json_item *items)
{
    put_char(b, brackets[0]);
    if (items == NULL)
        return;
    pr_json_write(b, spaced, items);
    put_char(b, brackets[1]);
}

void pr_json_write(struct pr_buf *b, bool spaced, const struct pr_json_item *items)
{
    for (const struct pr_json_item *x = items; x->type != PR_JSON_END; x++) {
        if (x->type == PR_JSON_NOTHING || (x->type == PR_JSON_TEXT_IF && x->text.len == 0))
            continue;
        if (x->type != PR_JSON_CLOSE)
            begin_value(b, spaced && x->type != PR_JSON_BREAK, x->key);
        switch (x->type) {
        case PR_JSON_NULL:
            pr_buf_str(b, "null");
            break;
        case PR_JSON_BOOL:
            pr_buf_str(b, x->u64 != 0 ? "true" : "false");
            break;
        case PR_JSON_UINT:
            pr_buf_u64(b, x->u64);
            break;
        case PR_JSON_INT:
            pr_buf_printf(b, "%" PRId64, x->i64);
            break;
        case PR_JSON_HEX:
            pr_buf_printf(b, "\"%016" PRIx64 "\"", x->u64);
            break;
        case PR_JSON_TEXT:
        case PR_JSON_TEXT_IF:
        case PR_JSON_TEXT_OR_NULL:
            if (x->type == PR_JSON_TEXT_OR_NULL && x->text.ptr == NULL)
                pr_buf_str(b, "null");
            else
                pr_buf_json(b, x->text);
            break;
        case PR_JSON_RAW:
            pr_buf_add(b, x->text);
            break;
        case PR_JSON_KEY:
            pr_buf_json(b, x->text);
            put_separator(b, spaced, ':');
            break;
        case PR_JSON_OBJECT:
        case PR_JSON_ARRAY:
            put_nested(b, spaced, x->type == PR_JSON_OBJECT ? "{}" : "[]", x->items);
            break;
        case PR_JSON_CLOSE:
        case PR_JSON_BREAK:
            put_char(b, (char)x->u64);
            break;
        case PR_JSON_NOTHING:
        case PR_JSON_END:
            break;
        }
    }
}

size_t pr_json_begin_string(struct pr_buf *b, const char *key)
{
    begin_value(b, false, pr_slice_str(key));
    put_char(b, '"');
    return b->len;
}

void pr_json_end_string(struct pr_buf *b, size_t begin)
{
    size_t i = begin;
    while (i < b->len && b->ptr[i] >= ' ' && b->ptr[i] <= '~' && b->ptr[i] != '"' && b->ptr[i] != '\\')
        i++;
    if (i == b->len) {
        put_char(b, '"');
        return;
    }
    struct pr_buf text = {0};
    pr_buf_add(&text, pr_slice_from(pr_buf_slice(b), begin));
    b->len = begin - 1;
    pr_buf_json(b, pr_buf_slice(&text));
    pr_buf_fini(&text);
}

void pr_json_printf(struct pr_buf *b, const char *key, const char *fmt, ...)
{
    size_t begin = pr_json_begin_string(b, key);
    va_list ap;
    va_start(ap, fmt);
    pr_buf_vprintf(b, fmt, ap);
    va_end(ap);
    pr_json_end_string(b, begin);
}
