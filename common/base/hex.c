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

bool pr_hex_read(struct pr_slice in, size_t n, void *out)
{
    uint64_t octet;
    for (size_t i = 0; i < n; i++) {
        if (in.len != 2 * n || pr_parse_hex64(pr_slice(in.ptr + 2 * i, 2), &octet) != 0)
            return false;
        ((unsigned char *)out)[i] = (unsigned char)octet;
    }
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
    char digits[2];
    pr_hex_write(&c, 1, digits);
    pr_buf_append(out, (const char[]){prefix, pr_upper(digits[0]), pr_upper(digits[1])}, 3);
}

bool pr_hex_unescape(char prefix, struct pr_slice s, char *ret)
{
    return s.len >= 3 && s.ptr[0] == prefix && pr_hex_read(pr_slice(s.ptr + 1, 2), 1, ret);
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
