#include "common/base/base64.h"

static const char alphabet[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

void pr_mail_base64_encode(struct pr_slice in, struct pr_buf *out)
{
    for (size_t i = 0; i < in.len; i += 3) {
        size_t n = in.len - i;
        unsigned a = (unsigned char)in.ptr[i];
        unsigned b = n > 1 ? (unsigned char)in.ptr[i + 1] : 0;
        unsigned c = n > 2 ? (unsigned char)in.ptr[i + 2] : 0;
        unsigned v = a << 16 | b << 8 | c;
        pr_buf_char(out, alphabet[v >> 18]);
        pr_buf_char(out, alphabet[v >> 12 & 63]);
        pr_buf_char(out, n > 1 ? alphabet[v >> 6 & 63] : '=');
        pr_buf_char(out, n > 2 ? alphabet[v & 63] : '=');
    }
}

int pr_base64_digit(char c)
{
    if (c >= 'A' && c <= 'Z')
        return c - 'A';
    if (c >= 'a' && c <= 'z')
        return c - 'a' + 26;
    if (pr_is_digit(c))
        return c - '0' + 52;
    return c == '+' ? 62 : c == '/' ? 63 : -1;
}

/* Decodes one group of four characters, `pad` of which are padding. */
static bool decode_group(const char *p, unsigned pad, struct pr_buf *out)
{
    unsigned v = 0;
    for (unsigned i = 0; i < 4; i++) {
        int bits = i < 4 - pad ? pr_base64_digit(p[i]) : 0;
        if (bits < 0)
            return false;
        v = v << 6 | (unsigned)bits;
    }
    if ((v & ((1U << 8 * pad) - 1)) != 0)
        return false; /* unused bits must be zero */
    for (unsigned i = 0; i < 3 - pad; i++)
        pr_buf_char(out, (char)(v >> (16 - 8 * i) & 0xff));
    return true;
}

int pr_mail_base64_decode(struct pr_slice in, struct pr_buf *out)
{
    size_t start = out->len;
    if (in.len % 4 != 0)
        return PR_EPARSE;
    for (size_t i = 0; i < in.len; i += 4) {
        const char *p = in.ptr + i;
        unsigned pad = i + 4 < in.len || p[3] != '=' ? 0 : p[2] == '=' ? 2 : 1;
        if (!decode_group(p, pad, out)) {
            out->len = start;
            return PR_EPARSE;
        }
    }
    return 0;
}
