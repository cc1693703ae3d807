#include "common/base/base64.h"

#include "common/base/runs/runs.h"

static const char alphabet[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

static inline void encode_group(const unsigned char *p, char *to)
{
    unsigned v = (unsigned)p[0] << 16 | (unsigned)p[1] << 8 | p[2];
    const char digits[] = {alphabet[v >> 18], alphabet[v >> 12 & 63], alphabet[v >> 6 & 63], alphabet[v & 63]};
    memcpy(to, digits, sizeof digits);
}

/* Encodes twelve octets, and reads fourteen. For little-endian processors. */
static inline void encode_four_groups(const char *p, char *to)
{
    typedef uint64_t halves __attribute__((vector_size(16)));
    typedef uint32_t groups __attribute__((vector_size(16)));
    uint64_t first, second;
    memcpy(&first, p, sizeof first);
    memcpy(&second, p + 6, sizeof second);
    halves h = {__builtin_bswap64(first), __builtin_bswap64(second)};
    groups g = (groups)(h >> 40 | (h << 16 & 0xffffff00000000));
    pr_octets v = (pr_octets)(g >> 18 | (g >> 4 & 0x3f00) | (g << 10 & 0x3f0000) | (g << 24 & 0x3f000000));
    /* Each range of the alphabet adds its distance from the end of the one before. */
    v += 'A' + ((v > 25) & ('a' - 'Z' - 1)) + ((v > 51) & ('0' - 'z' - 1)) + ((v > 61) & ('+' - '9' - 1)) +
         ((v > 62) & ('/' - '+' - 1));
    memcpy(to, &v, sizeof v);
}

void pr_mail_base64_encode(struct pr_slice in, struct pr_buf *out)
{
    size_t len = (in.len + 2) / 3 * 4, i = 0;
    char *to = pr_buf_reserve(out, len);
    for (; __BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__ && in.len - i >= 14; i += 12, to += 16)
        encode_four_groups(in.ptr + i, to);
    for (; in.len - i >= 3; i += 3, to += 4)
        encode_group((const unsigned char *)in.ptr + i, to);
    if (i < in.len) {
        unsigned char last[3] = {0};
        size_t n = in.len - i;
        memcpy(last, in.ptr + i, n);
        encode_group(last, to);
        memset(to + n + 1, '=', 3 - n);
    }
    out->len += len;
}

/* Without branches, which a processor cannot predict here. c is a digit, or padding. */
static inline unsigned value_of(unsigned char c)
{
    static const signed char offsets[8] = {[2] = 63 - '/', [3] = 52 - '0', [4] = -'A', -'A', [6] = 26 - 'a', 26 - 'a'};
    return (unsigned)(c + offsets[c >> 4] + 3 * (c == '+')) & 63;
}

int pr_base64_digit(char c) { return pr_is_alnum(c) || c == '+' || c == '/' ? (int)value_of((unsigned char)c) : -1; }

static inline pr_octets is_no_digit(pr_octets c)
{
    pr_octets lower = c | 0x20;
    return ~(((lower >= 'a') & (lower <= 'z')) | ((c >= '/') & (c <= '9')) | (c == '+'));
}

size_t pr_base64_digits(struct pr_slice text) { return pr_run(text, SIZE_MAX, is_no_digit); }

bool pr_base64_valid(struct pr_slice text)
{
    size_t n = pr_base64_digits(text), pad = text.len - n;
    if (text.len % 4 != 0 || pad > 2)
        return false;
    /* Unused bits must be zero. */
    return pad == 0 || (memcmp(text.ptr + n, "==", pad) == 0 && pr_base64_digit(text.ptr[n - 1]) % (1 << 2 * pad) == 0);
}

int pr_mail_base64_decode(struct pr_slice in, struct pr_buf *out)
{
    if (!pr_base64_valid(in))
        return PR_EPARSE;
    if (in.len == 0)
        return 0;
    const unsigned char *p = (const unsigned char *)in.ptr, *end = p + in.len;
    size_t len = in.len / 4 * 3 - (end[-1] == '=') - (end[-2] == '=');
    char *to = pr_buf_reserve(out, len);
    for (size_t i = 0; i < len; i += 3, p += 4) {
        unsigned v = value_of(p[0]) << 18 | value_of(p[1]) << 12 | value_of(p[2]) << 6 | value_of(p[3]);
        to[i] = (char)(v >> 16);
        if (i + 1 < len)
            to[i + 1] = (char)(v >> 8 & 0xff);
        if (i + 2 < len)
            to[i + 2] = (char)(v & 0xff);
    }
    out->len += len;
    return 0;
}

void pr_base64url_encode(struct pr_slice in, struct pr_buf *out)
{
    const size_t from = out->len;
    pr_mail_base64_encode(in, out);
    while (out->len > from && out->ptr[out->len - 1] == '=')
        out->len--;
    for (size_t i = from; i < out->len; i++)
        if (out->ptr[i] == '+' || out->ptr[i] == '/')
            out->ptr[i] = out->ptr[i] == '+' ? '-' : '_';
}

bool pr_base64url_decode(struct pr_slice in, struct pr_buf *out)
{
    struct pr_buf text = {0};
    bool ok = true;
    for (size_t i = 0; i < in.len; i++) {
        const char c = in.ptr[i];
        ok = ok && c != '+' && c != '/' && c != '=';
        pr_buf_char(&text, (char)(c == '-' ? '+' : c == '_' ? '/' : c));
    }
    while (text.len % 4 != 0)
        pr_buf_char(&text, '=');
    ok = ok && pr_mail_base64_decode(pr_buf_slice(&text), out) == 0;
    pr_buf_fini(&text);
    return ok;
}
