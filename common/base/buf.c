#include "common/base/buf.h"

#include <stdio.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/base/controls/controls.h"
#include "common/base/hex.h"

void pr_buf_init(struct pr_buf *b)
{
    *b = (struct pr_buf){NULL, 0, 0};
}

void pr_buf_fini(struct pr_buf *b)
{
    pr_free(b->ptr);
    pr_buf_init(b);
}

void pr_buf_wipe(struct pr_buf *b)
{
    if (b->cap > 0)
        pr_wipe(b->ptr, b->cap);
    pr_buf_fini(b);
}

/* Apart, so that the functions below have the usual case inline. */
__attribute__((noinline)) static void grow(struct pr_buf *b, size_t n)
{
    enum { KEEP_PLACE_MAX = 4096 };
    pr_assert(n <= SIZE_MAX / 2 - b->len);
    size_t cap = b->cap < 64 ? 64 : b->cap;
    while (cap < b->len + n)
        cap += cap / 2;
    if (b->len == 0 && b->cap > KEEP_PLACE_MAX) /* realloc would copy what nobody needs */
        pr_buf_fini(b);
    b->ptr = pr_realloc(b->ptr, cap);
    b->cap = cap;
}

char *pr_buf_reserve(struct pr_buf *b, size_t n)
{
    if (n > b->cap - b->len)
        grow(b, n);
    return b->ptr == NULL ? NULL : b->ptr + b->len; /* NULL + 0 is undefined */
}

void pr_buf_append(struct pr_buf *b, const void *p, size_t n)
{
    if (n == 0)
        return;
    memcpy(pr_buf_reserve(b, n), p, n);
    b->len += n;
}

void pr_buf_add(struct pr_buf *b, struct pr_slice s)
{
    pr_buf_append(b, s.ptr, s.len);
}

void pr_buf_str(struct pr_buf *b, const char *s)
{
    pr_buf_append(b, s, strlen(s));
}

void pr_buf_char(struct pr_buf *b, char c)
{
    *pr_buf_reserve(b, 1) = c;
    b->len++;
}

void pr_buf_u64(struct pr_buf *b, uint64_t v)
{
    size_t n = 1;
    for (uint64_t rest = v; rest >= 10; rest /= 10)
        n++;
    char *to = pr_buf_reserve(b, n);
    for (b->len += n; n > 0; v /= 10)
        to[--n] = (char)('0' + v % 10);
}

void pr_buf_vprintf(struct pr_buf *b, const char *fmt, va_list ap)
{
    va_list again;
    va_copy(again, ap);
    size_t room = b->cap - b->len; /* most texts fit, and are formatted once */
    int n = vsnprintf(pr_buf_reserve(b, 0), room, fmt, ap);
    pr_assert(n >= 0);
    if ((size_t)n >= room)
        (void)vsnprintf(pr_buf_reserve(b, (size_t)n + 1), (size_t)n + 1, fmt, again);
    b->len += (size_t)n;
    va_end(again);
}

void pr_buf_printf(struct pr_buf *b, const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    pr_buf_vprintf(b, fmt, ap);
    va_end(ap);
}

void pr_buf_consume(struct pr_buf *b, size_t n)
{
    pr_assert(n <= b->len);
    b->len -= n;
    if (b->len > 0 && n > 0)
        memmove(b->ptr, b->ptr + n, b->len);
}

const char *pr_buf_cstr(struct pr_buf *b)
{
    *pr_buf_reserve(b, 1) = '\0';
    return b->ptr;
}

char *pr_buf_steal(struct pr_buf *b, size_t *ret_len)
{
    (void)pr_buf_cstr(b);
    char *p = b->ptr;
    if (ret_len != NULL)
        *ret_len = b->len;
    pr_buf_init(b);
    return p;
}

char *pr_strdup_printf(const char *fmt, ...)
{
    struct pr_buf b = {0};
    va_list ap;
    va_start(ap, fmt);
    pr_buf_vprintf(&b, fmt, ap);
    va_end(ap);
    return pr_buf_steal(&b, NULL);
}

static inline void buf_put(struct pr_buf *b, uint64_t v, size_t n, bool big_endian)
{
    unsigned char *p = (unsigned char *)pr_buf_reserve(b, n);
#pragma GCC unroll 8 /* the compiler then makes one store of it */
    for (size_t i = 0; i < n; i++)
        p[i] = (unsigned char)(v >> (8 * (big_endian ? n - 1 - i : i)));
    b->len += n;
}

void pr_buf_be16(struct pr_buf *b, uint16_t v) { buf_put(b, v, 2, true); }
void pr_buf_be32(struct pr_buf *b, uint32_t v) { buf_put(b, v, 4, true); }
void pr_buf_be64(struct pr_buf *b, uint64_t v) { buf_put(b, v, 8, true); }
void pr_buf_le16(struct pr_buf *b, uint16_t v) { buf_put(b, v, 2, false); }
void pr_buf_le32(struct pr_buf *b, uint32_t v) { buf_put(b, v, 4, false); }
void pr_buf_le64(struct pr_buf *b, uint64_t v) { buf_put(b, v, 8, false); }

static inline int get(struct pr_slice *s, size_t n, bool big_endian, uint64_t *ret_v)
{
    if (s->len < n)
        return PR_EPARSE;
    const unsigned char *p = (const unsigned char *)s->ptr;
    uint64_t v = 0;
#pragma GCC unroll 8
    for (size_t i = 0; i < n; i++)
        v |= (uint64_t)p[i] << (8 * (big_endian ? n - 1 - i : i));
    *s = pr_slice_from(*s, n);
    *ret_v = v;
    return 0;
}

void pr_buf_u8(struct pr_buf *b, unsigned v)
{
    pr_buf_char(b, (char)(unsigned char)v);
}

void pr_buf_len16(struct pr_buf *b, struct pr_slice s)
{
    s = pr_slice_head(s, UINT16_MAX);
    pr_buf_le16(b, (uint16_t)s.len);
    pr_buf_add(b, s);
}

void pr_buf_len32(struct pr_buf *b, struct pr_slice s)
{
    pr_assert(s.len <= UINT32_MAX);
    pr_buf_le32(b, (uint32_t)s.len);
    pr_buf_add(b, s);
}

#define DEFINE_GET(name, type, n, big)                 \
    int name(struct pr_slice *s, type *ret_v)          \
    {                                                  \
        uint64_t v;                                    \
        int rc = get(s, n, big, &v);                   \
        if (rc == 0)                                   \
            *ret_v = (type)v;                          \
        return rc;                                     \
    }

DEFINE_GET(pr_get_be16, uint16_t, 2, true)
DEFINE_GET(pr_get_be32, uint32_t, 4, true)
DEFINE_GET(pr_get_be64, uint64_t, 8, true)
DEFINE_GET(pr_get_le16, uint16_t, 2, false)
DEFINE_GET(pr_get_le32, uint32_t, 4, false)
DEFINE_GET(pr_get_le64, uint64_t, 8, false)
DEFINE_GET(pr_get_u8, uint8_t, 1, true)

int pr_get_bytes(struct pr_slice *s, size_t n, struct pr_slice *ret_bytes)
{
    if (s->len < n)
        return PR_EPARSE;
    *ret_bytes = pr_slice_head(*s, n);
    *s = pr_slice_from(*s, n);
    return 0;
}

int pr_get_len16(struct pr_slice *s, struct pr_slice *ret_bytes)
{
    uint16_t n;
    return pr_get_le16(s, &n) == 0 ? pr_get_bytes(s, n, ret_bytes) : PR_EPARSE;
}

int pr_get_len32(struct pr_slice *s, struct pr_slice *ret_bytes)
{
    uint32_t n;
    return pr_get_le32(s, &n) == 0 ? pr_get_bytes(s, n, ret_bytes) : PR_EPARSE;
}

/* Length of the valid UTF-8 sequence at the front, or 0. */
static size_t valid_sequence(struct pr_slice s)
{
    for (size_t n = 1; n <= 4 && n <= s.len; n++)
        if (pr_utf8_valid(pr_slice_head(s, n)))
            return n;
    return 0;
}

static bool is_plain_json(char c) { return (unsigned char)c >= ' ' && (unsigned char)c < 0x7f && c != '"' && c != '\\'; }

void pr_buf_json(struct pr_buf *b, struct pr_slice s)
{
    pr_buf_char(b, '"');
    while (s.len > 0) {
        char c = s.ptr[0];
        size_t n = 0;
        while (n < s.len && is_plain_json(s.ptr[n])) /* copied in one piece: the event log's consumers write millions of these */
            n++;
        if (n == 0 && (n = valid_sequence(s)) == 0) {
            pr_buf_str(b, "\\ufffd");
            n = 1;
        } else if (c == '"' || c == '\\') {
            pr_buf_char(b, '\\');
            pr_buf_char(b, c);
        } else if (pr_is_ctl(c)) {
            pr_buf_str(b, "\\u00");
            pr_hex_encode(pr_slice(&c, 1), b);
        } else if (!is_plain_json(c)) {
            pr_controls_replace(pr_slice_head(s, n), PR_CONTROLS_JSON, b);
        } else {
            pr_buf_append(b, s.ptr, n);
        }
        s = pr_slice_from(s, n);
    }
    pr_buf_char(b, '"');
}
