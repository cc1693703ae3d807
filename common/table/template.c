#include "common/table/template.h"

#include <string.h>

#include "common/base/hex.h"

const char *pr_template_fault(struct pr_slice text)
{
    for (size_t i = 0; i < text.len; i++) {
        if (text.ptr[i] != '%')
            continue;
        if (++i == text.len || text.ptr[i] == '\0' || strchr("%sSuUdD123456789", text.ptr[i]) == NULL)
            return "after % only s, u, d, S, U, D, 1 to 9 and % have a meaning; write %% for a percent sign";
    }
    return NULL;
}

bool pr_template_varies(struct pr_slice text)
{
    for (size_t i = 0; i + 1 < text.len; i++)
        if (text.ptr[i] == '%' && text.ptr[++i] != '%')
            return true;
    return false;
}

/* The nth label of the domain, counted from the end; empty: it has fewer. */
static struct pr_slice label(struct pr_slice domain, unsigned n)
{
    for (;;) {
        size_t dot = pr_slice_rfind(domain, '.');
        struct pr_slice last = dot == SIZE_MAX ? domain : pr_slice_from(domain, dot + 1);
        if (--n == 0 || dot == SIZE_MAX)
            return n == 0 ? last : pr_slice("", 0);
        domain = pr_slice_head(domain, dot);
    }
}

/* Empty: s has no such part. */
static struct pr_slice part(struct pr_slice s, char which)
{
    size_t at = pr_slice_rfind(s, '@');
    struct pr_slice domain = at == SIZE_MAX ? pr_slice("", 0) : pr_slice_from(s, at + 1);
    if (which == 's')
        return s;
    if (which == 'u')
        return pr_slice_head(s, at);
    return which == 'd' ? domain : label(domain, (unsigned)(which - '0'));
}

static bool fill(struct pr_slice text, struct pr_slice key, const struct pr_slice *value, pr_template_encode encode,
                 struct pr_buf *out)
{
    for (size_t i = 0; i < text.len; i++) {
        char c = text.ptr[i];
        if (c != '%' || i + 1 == text.len || (c = text.ptr[++i]) == '%') {
            pr_buf_char(out, c);
            continue;
        }
        bool of_value = value != NULL && c >= 'a';
        struct pr_slice s = part(of_value ? *value : key, pr_lower(c));
        if (s.len == 0)
            return false;
        if (encode != NULL)
            encode(s, out);
        else
            pr_buf_add(out, s);
    }
    return true;
}

bool pr_template_fill(struct pr_slice text, struct pr_slice key, pr_template_encode encode, struct pr_buf *out)
{
    return fill(text, key, NULL, encode, out);
}

bool pr_template_result(struct pr_slice text, struct pr_slice key, struct pr_slice value, struct pr_buf *out)
{
    size_t start = out->len;
    if (value.len > 0 && fill(text, key, &value, NULL, out) && out->len > start)
        return true;
    out->len = start;
    return false;
}

/* Appends octets as they are if `plain` allows, otherwise as a backslash and two hexadecimal digits. */
static void escape(struct pr_slice s, bool (*plain)(char c), struct pr_buf *out)
{
    for (size_t i = 0; i < s.len; i++)
        if (plain(s.ptr[i]))
            pr_buf_char(out, s.ptr[i]);
        else
            pr_hex_escape('\\', s.ptr[i], out);
}

static bool plain_filter(char c) { return (unsigned char)c >= 0x20 && (unsigned char)c < 0x7f && strchr("*()\\", c) == NULL; }

static bool plain_dn(char c) { return pr_is_alnum(c) || (c != '\0' && strchr("@.-_", c) != NULL); }

void pr_encode_ldap_filter(struct pr_slice s, struct pr_buf *out) { escape(s, plain_filter, out); }

void pr_encode_ldap_dn(struct pr_slice s, struct pr_buf *out) { escape(s, plain_dn, out); }
