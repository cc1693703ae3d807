#include "common/base/json.h"

#include <inttypes.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/controls/controls.h"

#define EACH_BYTE(c) (UINT64_C(0x0101010101010101) * (c))

/* Tests eight bytes at once, because event consumers and JSON logs write millions of strings. Each term sets the top
 * bit of a byte that needs escaping: not ASCII, DEL, a control byte, a quote, a backslash. */
static inline bool needs_escaping(uint64_t w)
{
    uint64_t quote = w ^ EACH_BYTE('"'), backslash = w ^ EACH_BYTE('\\');
    return ((w | (w + EACH_BYTE(1)) | (w - EACH_BYTE(' ')) | (quote - EACH_BYTE(1)) | (backslash - EACH_BYTE(1))) &
            EACH_BYTE(0x80)) != 0;
}

static inline bool is_plain(struct pr_slice s)
{
    uint64_t w = EACH_BYTE(' ');
    if (s.len < sizeof w) {
        for (size_t i = 0; i < s.len; i++)
            w = w << 8 | (unsigned char)s.ptr[i];
        return !needs_escaping(w);
    }
    for (size_t i = 0; i < s.len; i += sizeof w) {
        memcpy(&w, s.ptr + PR_MIN(i, s.len - sizeof w), sizeof w);
        if (needs_escaping(w))
            return false;
    }
    return true;
}

static bool ends_value(const struct pr_buf *b)
{
    if (b->len == 0)
        return false;
    char c = b->ptr[b->len - 1];
    return c == '"' || c == '}' || c == ']' || (c >= '0' && c <= '9') || c == 'e' /* true, false */ || c == 'l';
}

static inline char *room(struct pr_buf *b, size_t n)
{
    return b->cap - b->len >= n ? b->ptr + b->len : pr_buf_reserve(b, n);
}

static inline void put_char(struct pr_buf *b, char c)
{
    *room(b, 1) = c;
    b->len++;
}

static inline char *add_quoted(char *to, struct pr_slice s)
{
    to[0] = to[s.len + 1] = '"';
    if (s.len >= 4 && s.len <= 8) { /* most keys: two overlapping words cost less than a call */
        memcpy(to + 1, s.ptr, 4);
        memcpy(to + 1 + s.len - 4, s.ptr + s.len - 4, 4);
    } else if (s.len > 0) {
        memcpy(to + 1, s.ptr, s.len);
    }
    return to + s.len + 2;
}

static inline void put_text(struct pr_buf *b, struct pr_slice s)
{
    if (!is_plain(s)) {
        pr_buf_json(b, s);
        return;
    }
    (void)add_quoted(room(b, s.len + 2), s);
    b->len += s.len + 2;
}

/* Writes what comes before a value: the comma and the key, if there are any. */
static inline void begin_value(struct pr_buf *b, bool spaced, struct pr_slice key)
{
    bool comma = ends_value(b);
    char *to = room(b, key.len + sizeof ", \"\": ");
    if (comma)
        *to++ = ',';
    if (comma && spaced)
        *to++ = ' ';
    if (key.ptr != NULL) {
        to = add_quoted(to, key);
        *to++ = ':';
        if (spaced)
            *to++ = ' ';
    }
    b->len = (size_t)(to - b->ptr);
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
            pr_buf_str(b, x->number != 0 ? "true" : "false");
            break;
        case PR_JSON_UINT:
            pr_buf_u64(b, x->number);
            break;
        case PR_JSON_INT:
            pr_buf_printf(b, "%" PRId64, (int64_t)x->number);
            break;
        case PR_JSON_HEX:
            pr_buf_printf(b, "\"%016" PRIx64 "\"", x->number);
            break;
        case PR_JSON_TEXT:
        case PR_JSON_TEXT_IF:
        case PR_JSON_TEXT_OR_NULL:
            if (x->type == PR_JSON_TEXT_OR_NULL && x->text.ptr == NULL)
                pr_buf_str(b, "null");
            else
                put_text(b, x->text);
            break;
        case PR_JSON_RAW:
            pr_controls_replace(x->text, PR_CONTROLS_JSON, b);
            break;
        case PR_JSON_KEY:
            pr_buf_json(b, x->text);
            pr_buf_str(b, spaced ? ": " : ":");
            break;
        case PR_JSON_OBJECT:
        case PR_JSON_ARRAY:
            put_nested(b, spaced, x->type == PR_JSON_OBJECT ? "{}" : "[]", x->items);
            break;
        case PR_JSON_CLOSE:
        case PR_JSON_BREAK:
            put_char(b, (char)x->number);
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
    if (is_plain(pr_slice_from(pr_buf_slice(b), begin))) {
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
