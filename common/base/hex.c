#include "common/base/hex.h"

void pr_hex_write(const void *bytes, size_t n, char *out)
{
    static const char digits[] = "0123456789abcdef";
    for (const unsigned char *p = bytes; n > 0; n--, p++) {
        *out++ = digits[*p >> 4];
        *out++ = digits[*p & 15];
    }
}

void pr_hex_encode(struct pr_slice in, struct pr_buf *out)
{
    pr_hex_write(in.ptr, in.len, pr_buf_reserve(out, 2 * in.len));
    out->len += 2 * in.len;
}

static bool is_digit(char c) { return pr_is_digit(c) || (pr_lower(c) >= 'a' && pr_lower(c) <= 'f'); }

static unsigned value_of(char digit) { return ((unsigned)digit & 15) + 9 * ((unsigned)digit >> 6); }

static inline bool read_octet(const char *p, char *ret)
{
    if (!is_digit(p[0]) || !is_digit(p[1]))
        return false;
    *ret = (char)(value_of(p[0]) << 4 | value_of(p[1]));
    return true;
}

bool pr_hex_read(struct pr_slice in, size_t n, void *out)
{
    for (size_t i = 0; i < n; i++)
        if (in.len != 2 * n || !read_octet(in.ptr + 2 * i, (char *)out + i))
            return false;
    return in.len == 2 * n;
}

bool pr_hex_decode(struct pr_slice in, struct pr_buf *out)
{
    bool ok = pr_hex_read(in, in.len / 2, pr_buf_reserve(out, in.len / 2));
    out->len += ok ? in.len / 2 : 0;
    return ok;
}

void pr_hex_escape(char prefix, char c, struct pr_buf *out)
{
    pr_hex_write_escape(prefix, c, pr_buf_reserve(out, 3));
    out->len += 3;
}

bool pr_hex_unescape(char prefix, struct pr_slice s, char *ret)
{
    return s.len >= 3 && s.ptr[0] == prefix && read_octet(s.ptr + 1, ret);
}

void pr_percent_encode(struct pr_slice in, struct pr_buf *out)
{
    for (size_t i = 0; i < in.len; i++) {
        char c = in.ptr[i];
        if (pr_is_alnum(c) || c == '-' || c == '.' || c == '_' || c == '~')
            pr_buf_char(out, c);
        else
            pr_hex_escape('%', c, out);
    }
}
