#include "common/mailauth/dkim/tags.h"

bool pr_dkim_is_fws(char c) { return c == ' ' || c == '\t' || c == '\r' || c == '\n'; }

struct pr_slice pr_dkim_fws_trim(struct pr_slice s)
{
    while (s.len > 0 && pr_dkim_is_fws(s.ptr[0]))
        s = pr_slice_from(s, 1);
    while (s.len > 0 && pr_dkim_is_fws(s.ptr[s.len - 1]))
        s.len--;
    return s;
}

static bool name_valid(struct pr_slice s)
{
    if (s.len == 0 || !pr_is_alpha(s.ptr[0]))
        return false;
    for (size_t i = 1; i < s.len; i++)
        if (!pr_is_alnum(s.ptr[i]) && s.ptr[i] != '_')
            return false;
    return true;
}

/* Notes and internationalized names may contain octets beyond ASCII (RFC 8616). */
static bool value_valid(struct pr_slice s)
{
    for (size_t i = 0; i < s.len; i++)
        if (pr_is_ctl(s.ptr[i]) && !pr_dkim_is_fws(s.ptr[i]))
            return false;
    return true;
}

int pr_dkim_tags_parse(struct pr_slice in, struct dkim_tags *ret)
{
    ret->n = 0;
    while (in.ptr != NULL) {
        struct pr_slice value, spec = pr_dkim_fws_trim(pr_slice_cut(in, ';', &in));
        if (spec.len == 0 && in.ptr == NULL && ret->n > 0)
            break; /* the list ends with a semicolon */
        struct dkim_tag tag = {.name = pr_dkim_fws_trim(pr_slice_cut(spec, '=', &value))};
        tag.value = pr_dkim_fws_trim(value);
        if (value.ptr == NULL || !name_valid(tag.name) || !value_valid(tag.value))
            return PR_EPARSE;
        for (size_t i = 0; i < ret->n; i++)
            if (pr_slice_eq(ret->items[i].name, tag.name))
                return PR_EPARSE; /* RFC 6376 3.2: a repeated tag makes the whole list invalid */
        if (ret->n == DKIM_TAGS_MAX)
            return PR_ETOOBIG;
        ret->items[ret->n++] = tag;
    }
    return ret->n > 0 ? 0 : PR_EPARSE;
}

const struct dkim_tag *pr_dkim_tags_find(const struct dkim_tags *t, const char *name)
{
    for (size_t i = 0; i < t->n; i++)
        if (pr_slice_eq_str(t->items[i].name, name))
            return &t->items[i];
    return NULL;
}

struct pr_slice pr_dkim_colon_next(struct pr_slice *rest) { return pr_dkim_fws_trim(pr_slice_cut(*rest, ':', rest)); }

bool pr_dkim_colon_has(struct pr_slice list, const char *word)
{
    while (list.ptr != NULL)
        if (pr_slice_eq_str(pr_dkim_colon_next(&list), word))
            return true;
    return false;
}

static int digit(char c)
{
    if (c >= 'A' && c <= 'Z')
        return c - 'A';
    if (c >= 'a' && c <= 'z')
        return c - 'a' + 26;
    if (c >= '0' && c <= '9')
        return c - '0' + 52;
    return c == '+' ? 62 : c == '/' ? 63 : -1;
}

int pr_dkim_base64_decode(struct pr_slice in, struct pr_buf *out)
{
    uint32_t bits = 0;
    unsigned n = 0, pad = 0;
    for (size_t i = 0; i < in.len; i++) {
        char c = in.ptr[i];
        int v = digit(c);
        if (pr_dkim_is_fws(c))
            continue;
        if (c == '=' && n % 4 >= 2) {
            pad++;
        } else if (v < 0 || pad > 0) {
            return PR_EPARSE;
        }
        bits = bits << 6 | (c == '=' ? 0 : (uint32_t)v);
        if (++n % 4 != 0)
            continue;
        /* RFC 4648 3.5: the bits that padding leaves unused must be zero. */
        if ((pad == 1 && (bits & 0xff) != 0) || (pad == 2 && (bits & 0xffff) != 0))
            return PR_EPARSE;
        const char bytes[3] = {(char)(bits >> 16 & 0xff), (char)(bits >> 8 & 0xff), (char)(bits & 0xff)};
        pr_buf_append(out, bytes, 3 - pad);
        bits = 0;
    }
    return n % 4 == 0 ? 0 : PR_EPARSE;
}

void pr_dkim_base64_encode(const void *bytes, size_t n, struct pr_buf *out)
{
    static const char alphabet[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    const uint8_t *p = bytes;
    for (size_t i = 0; i < n; i += 3) {
        size_t left = n - i;
        uint32_t v = (uint32_t)p[i] << 16 | (left > 1 ? (uint32_t)p[i + 1] << 8 : 0) | (left > 2 ? p[i + 2] : 0);
        pr_buf_char(out, alphabet[v >> 18]);
        pr_buf_char(out, alphabet[v >> 12 & 63]);
        pr_buf_char(out, left > 1 ? alphabet[v >> 6 & 63] : '=');
        pr_buf_char(out, left > 2 ? alphabet[v & 63] : '=');
    }
}
