/* spf_macro.c - macros of SPF records (RFC 7208 7): %{ir}.%{v}._spf.%{d2} */
#include <arpa/inet.h>

#include "common/base/hex.h"
#include "common/mailauth/policy/spf_term.h"

enum { PARTS_MAX = 128, DIGITS_MAX = 3 };
#define DELIMITERS ".-+,/_="
#define LETTERS "slodiphvcrt"
#define EXPLAINING "crt" /* for explanations only */

struct macro {
    char letter;
    uint32_t keep; /* parts on the right; 0: all */
    bool reverse;
    struct pr_slice delimiters;
};

/* Parses the macro at the front of `text`, which begins with "%". Returns its length; 0: it is none. */
static size_t parse(struct pr_slice text, struct macro *ret)
{
    *ret = (struct macro){.delimiters = PR_SLICE_LIT(".")};
    if (text.len < 2)
        return 0;
    if (text.ptr[1] == '%' || text.ptr[1] == '_' || text.ptr[1] == '-') {
        ret->letter = text.ptr[1];
        return 2;
    }
    size_t end = pr_slice_find(text, '}'), at = 3;
    if (text.ptr[1] != '{' || end == SIZE_MAX || end < 3 || strchr(LETTERS, pr_lower(text.ptr[2])) == NULL)
        return 0;
    ret->letter = text.ptr[2];
    while (at < end && pr_is_digit(text.ptr[at]))
        at++;
    if (at > 3 &&
        (at - 3 > DIGITS_MAX || pr_parse_u32(pr_slice(text.ptr + 3, at - 3), 999, &ret->keep) != 0 || ret->keep == 0))
        return 0;
    ret->reverse = at < end && pr_lower(text.ptr[at]) == 'r';
    at += ret->reverse;
    if (at < end)
        ret->delimiters = pr_slice(text.ptr + at, end - at);
    for (; at < end; at++)
        if (strchr(DELIMITERS, text.ptr[at]) == NULL || text.ptr[at] == '\0')
            return 0;
    return end + 1;
}

/* Checks the text and sets *ret_last to the place of a macro at its very end, or else to SIZE_MAX. */
static bool scan(struct pr_slice text, bool explanation, size_t *ret_last)
{
    struct macro m;
    size_t n;
    *ret_last = SIZE_MAX;
    for (size_t i = 0; i < text.len; i += n) {
        n = 1;
        if (text.ptr[i] < (explanation ? ' ' : '!') || text.ptr[i] > '~')
            return false;
        if (text.ptr[i] != '%')
            continue;
        n = parse(pr_slice_from(text, i), &m);
        if (n == 0 || (n > 2 && !explanation && strchr(EXPLAINING, pr_lower(m.letter)) != NULL))
            return false;
        *ret_last = i + n == text.len ? i : SIZE_MAX;
    }
    return true;
}

bool pr_spf_macros_ok(struct pr_slice text)
{
    size_t last;
    return scan(text, false, &last);
}

bool pr_spf_explanation_ok(struct pr_slice text)
{
    size_t last;
    return scan(text, true, &last);
}

bool pr_spf_needs_name(struct pr_slice text)
{
    return pr_slice_find_slice(text, PR_SLICE_LIT("%{p")) != SIZE_MAX ||
           pr_slice_find_slice(text, PR_SLICE_LIT("%{P")) != SIZE_MAX;
}

bool pr_spf_domain_ok(struct pr_slice text)
{
    size_t last;
    if (text.len == 0 || !scan(text, false, &last))
        return false;
    if (last != SIZE_MAX)
        return true;
    /* It ends with a dot and a top label, which has a character that is no digit. */
    if (text.ptr[text.len - 1] == '.')
        text.len--;
    size_t dot = pr_slice_rfind(text, '.');
    if (dot == SIZE_MAX || dot + 1 == text.len)
        return false;
    struct pr_slice top = pr_slice_from(text, dot + 1);
    size_t digits = 0;
    for (size_t i = 0; i < top.len; i++) {
        if (!pr_is_alnum(top.ptr[i]) && top.ptr[i] != '-')
            return false;
        digits += pr_is_digit(top.ptr[i]);
    }
    return digits < top.len && top.ptr[0] != '-' && top.ptr[top.len - 1] != '-';
}

static bool is_v4(const struct in6_addr *a) { return IN6_IS_ADDR_V4MAPPED(a); }

static void add_address(const struct in6_addr *a, struct pr_buf *out)
{
    const uint8_t *b = a->s6_addr;
    if (is_v4(a))
        pr_buf_printf(out, "%u.%u.%u.%u", b[12], b[13], b[14], b[15]);
    for (size_t i = 0; i < 16 && !is_v4(a); i++)
        pr_buf_printf(out, "%s%X.%X", i == 0 ? "" : ".", (unsigned)b[i] >> 4, b[i] & 15U);
}

/* The form for people, which only explanations have. */
static void add_readable(const struct in6_addr *a, struct pr_buf *out)
{
    char text[INET6_ADDRSTRLEN];
    if (is_v4(a))
        add_address(a, out);
    else if (inet_ntop(AF_INET6, a, text, sizeof text) != NULL)
        pr_buf_str(out, text);
}

void pr_policy_reverse(const struct in6_addr *addr, struct pr_buf *out)
{
    const uint8_t *b = addr->s6_addr;
    if (is_v4(addr)) {
        pr_buf_printf(out, "%u.%u.%u.%u.in-addr.arpa", b[15], b[14], b[13], b[12]);
        return;
    }
    for (size_t i = 16; i-- > 0;)
        pr_buf_printf(out, "%x.%x.", b[i] & 15U, (unsigned)b[i] >> 4);
    pr_buf_str(out, "ip6.arpa");
}

static void add_value(const struct spf_macros *m, char letter, struct pr_buf *out)
{
    struct pr_slice local = m->q->local.len == 0 ? PR_SLICE_LIT("postmaster") : m->q->local;
    switch (letter) {
    case 's':
        pr_buf_add(out, local);
        pr_buf_char(out, '@');
        pr_buf_add(out, m->q->domain);
        break;
    case 'l':
        pr_buf_add(out, local);
        break;
    case 'o':
        pr_buf_add(out, m->q->domain);
        break;
    case 'd':
        pr_buf_add(out, m->domain);
        break;
    case 'i':
        add_address(&m->q->client, out);
        break;
    case 'h':
        pr_buf_add(out, m->q->helo);
        break;
    case 'v':
        pr_buf_str(out, is_v4(&m->q->client) ? "in-addr" : "ip6");
        break;
    case 'c':
        add_readable(&m->q->client, out);
        break;
    case 't':
        pr_buf_u64(out, m->q->now_s);
        break;
    default: {
        struct pr_slice name = letter == 'p' ? m->name : m->q->receiver;
        pr_buf_add(out, name.len == 0 ? PR_SLICE_LIT("unknown") : name);
    }
    }
}

/* Splits the value, reverses its parts, keeps the last ones, and joins them with dots (RFC 7208 7.3). */
static void add_transformed(const struct macro *m, struct pr_slice value, struct pr_buf *out)
{
    struct pr_slice parts[PARTS_MAX];
    size_t n = 0, from = 0;
    for (size_t i = 0; i <= value.len && n < PARTS_MAX; i++)
        if (i == value.len || memchr(m->delimiters.ptr, value.ptr[i], m->delimiters.len) != NULL) {
            parts[n++] = pr_slice(value.ptr == NULL ? NULL : value.ptr + from, i - from);
            from = i + 1;
        }
    size_t skip = m->keep == 0 || m->keep >= n ? 0 : n - m->keep;
    for (size_t i = skip; i < n; i++) {
        if (i > skip)
            pr_buf_char(out, '.');
        if (m->letter >= 'A' && m->letter <= 'Z')
            pr_percent_encode(parts[m->reverse ? n - 1 - i : i], out);
        else
            pr_buf_add(out, parts[m->reverse ? n - 1 - i : i]);
    }
}

void pr_spf_expand(const struct spf_macros *m, struct pr_slice text, struct pr_buf *out)
{
    struct pr_buf value = {0};
    struct macro macro;
    size_t n;
    for (size_t i = 0; i < text.len; i += n) {
        n = text.ptr[i] == '%' ? parse(pr_slice_from(text, i), &macro) : 0;
        if (n == 0) {
            pr_buf_char(out, text.ptr[i]);
            n = 1;
        } else if (n == 2) {
            pr_buf_str(out, macro.letter == '%' ? "%" : macro.letter == '_' ? " " : "%20");
        } else {
            pr_buf_clear(&value);
            add_value(m, pr_lower(macro.letter), &value);
            add_transformed(&macro, pr_buf_slice(&value), out);
        }
    }
    pr_buf_fini(&value);
}
