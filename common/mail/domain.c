/* The syntax of domains and address literals (RFC 5321 4.1.2, 4.1.3); no look-ups. */
#include "common/mail/address.h"

#include <idn2.h>

#include "common/base/scan.h"
#include "common/mail/text.h"

/* IDNA maps dots of other scripts to '.' (UTS 46) only after we have split the labels, so they must be refused: U+3002,
 * U+FF0E, U+FF61. */
static bool maps_to_dot(struct pr_slice s)
{
    const unsigned char *p = (const unsigned char *)s.ptr;
    if (s.len < 3)
        return false;
    return (p[0] == 0xe3 && p[1] == 0x80 && p[2] == 0x82) || (p[0] == 0xef && p[1] == 0xbc && p[2] == 0x8e) ||
           (p[0] == 0xef && p[1] == 0xbd && p[2] == 0xa1);
}

static bool label_byte(char c, bool underscore)
{
    return pr_is_alnum(c) || c == '-' || (unsigned char)c >= 0x80 || (underscore && c == '_');
}

/* Let-dig [Ldh-str], or a U-label. The limit counts characters, which is octets for ASCII. */
static bool label_valid(struct pr_slice label, bool underscore)
{
    size_t characters = 0;
    if (label.len == 0 || label.ptr[0] == '-' || label.ptr[label.len - 1] == '-')
        return false;
    for (size_t i = 0; i < label.len; i++) {
        unsigned char c = (unsigned char)label.ptr[i];
        if (!label_byte(label.ptr[i], underscore))
            return false;
        if (c >= 0xe0 && maps_to_dot(pr_slice_from(label, i)))
            return false;
        characters += (c & 0xc0) != 0x80;
    }
    return characters <= MAIL_LABEL_MAX;
}

static bool labels_valid(struct pr_slice domain, bool underscore)
{
    bool more = true;
    while (more) {
        struct pr_slice rest;
        struct pr_slice label = pr_slice_cut(domain, '.', &rest);
        if (!label_valid(label, underscore))
            return false;
        more = label.len < domain.len;
        domain = rest;
    }
    return true;
}

/* 192.0.2.1 without brackets is not a name: a resolver would take it for an address. */
static bool all_numeric(struct pr_slice domain)
{
    for (size_t i = 0; i < domain.len; i++)
        if (!pr_is_digit(domain.ptr[i]) && domain.ptr[i] != '.')
            return false;
    return true;
}

bool pr_mail_domain_valid(struct pr_slice domain, bool utf8)
{
    if (domain.len == 0 || domain.len > MAIL_DOMAIN_MAX)
        return false;
    if (!pr_is_ascii(domain) && (!utf8 || !pr_mail_text_valid(domain)))
        return false;
    return labels_valid(domain, true) && !all_numeric(domain);
}

/* Four decimal numbers without leading zeros, because some libraries read those as octal. */
static bool ipv4_valid(struct pr_slice s)
{
    unsigned parts = 0;
    bool more = true;
    while (more) {
        struct pr_slice rest;
        struct pr_slice part = pr_slice_cut(s, '.', &rest);
        uint32_t value;
        if (part.len > 3 || (part.len > 1 && part.ptr[0] == '0') || pr_parse_u32(part, 255, &value) != 0)
            return false;
        more = part.len < s.len;
        s = rest;
        parts++;
    }
    return parts == 4;
}

static bool ipv6_group_valid(struct pr_slice s)
{
    uint64_t value;
    return s.len <= 4 && pr_parse_hex64(s, &value) == 0;
}

/* Counts the groups on one side of "::" (or of the whole address); an IPv4 address at the end counts as two. False:
 * invalid. */
static bool ipv6_groups(struct pr_slice s, bool v4_tail, unsigned *ret_groups)
{
    unsigned groups = 0;
    bool more = s.len > 0;
    while (more) {
        struct pr_slice rest;
        struct pr_slice group = pr_slice_cut(s, ':', &rest);
        more = group.len < s.len;
        if (ipv6_group_valid(group))
            groups++;
        else if (v4_tail && !more && ipv4_valid(group))
            groups += 2;
        else
            return false;
        s = rest;
    }
    *ret_groups = groups;
    return true;
}

static bool ipv6_valid(struct pr_slice s)
{
    unsigned before, after;
    size_t gap = pr_slice_find_slice(s, PR_SLICE_LIT("::"));
    if (gap == SIZE_MAX)
        return ipv6_groups(s, true, &before) && before == 8;
    /* A second "::" appears as an empty group on the right side. */
    return ipv6_groups(pr_slice_head(s, gap), false, &before) && ipv6_groups(pr_slice_from(s, gap + 2), true, &after) &&
           before + after <= 7;
}

bool pr_mail_literal_valid(struct pr_slice literal)
{
    static const struct pr_slice tag = {"IPv6:", 5};
    if (literal.len < 3 || literal.len > MAIL_DOMAIN_MAX || literal.ptr[0] != '[' ||
        literal.ptr[literal.len - 1] != ']')
        return false;
    struct pr_slice inner = pr_slice(literal.ptr + 1, literal.len - 2);
    if (pr_slice_istarts(inner, tag))
        return ipv6_valid(pr_slice_from(inner, tag.len));
    return ipv4_valid(inner);
}

bool pr_mail_helo_valid(struct pr_slice name)
{
    if (name.len == 0 || name.len > MAIL_DOMAIN_MAX || !pr_is_ascii(name))
        return false;
    if (name.ptr[0] == '[')
        return pr_mail_literal_valid(name);
    if (name.ptr[name.len - 1] == '.')
        name.len--;
    return labels_valid(name, true);
}

bool pr_mail_helo_word(struct pr_slice name)
{
    return pr_all_printable(name, " ") && name.len > 0 && name.len <= MAIL_DOMAIN_MAX;
}

static struct pr_slice without_dot(struct pr_slice domain)
{
    if (domain.len > 0 && domain.ptr[domain.len - 1] == '.')
        domain.len--;
    return domain;
}

/* IDNA maps wide forms and other spaces to ASCII, such as U+FF1E to '>'. They would end the address in a command. */
static bool gains_punctuation(struct pr_slice domain, const char *ascii)
{
    for (const char *p = ascii; *p != '\0'; p++)
        if (!pr_is_alnum(*p) && strchr("-._", *p) == NULL && pr_slice_find(domain, *p) == SIZE_MAX)
            return true;
    return false;
}

/* IDNA also maps wide digits to ASCII, which can spell an IP address, and drops invisible characters, which can empty a label. */
static bool stays_valid(struct pr_slice domain, const char *ascii)
{
    return !pr_mail_domain_valid(domain, true) || pr_mail_domain_valid(pr_slice_str(ascii), false);
}

int pr_mail_domain_ascii(struct pr_slice domain, struct pr_buf *out)
{
    struct pr_buf name = {0};
    char *ascii = NULL;
    if (pr_is_ascii(domain)) {
        pr_buf_add(out, domain);
        return 0;
    }
    pr_buf_add(&name, domain);
    int rc = idn2_lookup_u8((const uint8_t *)pr_buf_cstr(&name), (uint8_t **)&ascii, IDN2_NFC_INPUT | IDN2_NONTRANSITIONAL);
    pr_buf_fini(&name);
    if (rc != IDN2_OK)
        return PR_EPARSE;
    bool valid = !gains_punctuation(domain, ascii) && stays_valid(domain, ascii);
    if (valid)
        pr_buf_str(out, ascii);
    idn2_free(ascii);
    return valid ? 0 : PR_EPARSE;
}

bool pr_mail_domain_has_alabel(struct pr_slice domain)
{
    while (domain.len > 0)
        if (pr_slice_istarts(pr_slice_cut(domain, '.', &domain), PR_SLICE_LIT("xn--")))
            return true;
    return false;
}

int pr_mail_domain_unicode(struct pr_slice domain, struct pr_buf *out)
{
    struct pr_buf name = {0};
    char *text = NULL;
    pr_mail_domain_normalize(domain, &name);
    int rc = idn2_to_unicode_8z8z(pr_buf_cstr(&name), &text, 0);
    pr_buf_fini(&name);
    if (rc != IDN2_OK)
        return PR_EPARSE;
    pr_buf_str(out, text);
    idn2_free(text);
    return 0;
}

int pr_mail_mailbox_ascii(struct pr_slice mailbox, struct pr_buf *out)
{
    size_t start = out->len, at = pr_slice_rfind(mailbox, '@');
    struct pr_slice local = at == SIZE_MAX ? mailbox : pr_slice_head(mailbox, at + 1);
    if (!pr_is_ascii(local))
        return PR_EPARSE;
    pr_buf_add(out, local);
    if (at == SIZE_MAX || pr_mail_domain_ascii(pr_slice_from(mailbox, at + 1), out) == 0)
        return 0;
    out->len = start;
    return PR_EPARSE;
}

void pr_mail_domain_normalize(struct pr_slice domain, struct pr_buf *out)
{
    size_t start = out->len;
    domain = without_dot(domain);
    if (pr_mail_domain_ascii(domain, out) != 0)
        pr_buf_add(out, domain);
    for (size_t i = start; i < out->len; i++)
        out->ptr[i] = pr_lower(out->ptr[i]);
}

void pr_mail_mailbox_normalize(struct pr_slice mailbox, struct pr_buf *out)
{
    size_t begin = pr_slice_rfind(mailbox, '@') + 1; /* 0: no domain */
    pr_buf_add(out, begin == 0 ? mailbox : pr_slice_head(mailbox, begin));
    if (begin != 0)
        pr_mail_domain_normalize(pr_slice_from(mailbox, begin), out);
}

bool pr_mail_domain_eq(struct pr_slice a, struct pr_slice b)
{
    if (pr_is_ascii(a) && pr_is_ascii(b))
        return pr_slice_ieq(without_dot(a), without_dot(b));
    struct pr_buf x = {0}, y = {0};
    pr_mail_domain_normalize(a, &x);
    pr_mail_domain_normalize(b, &y);
    bool same = pr_slice_eq(pr_buf_slice(&x), pr_buf_slice(&y));
    pr_buf_fini(&x);
    pr_buf_fini(&y);
    return same;
}

static bool matches(struct pr_slice domain, struct pr_slice pattern)
{
    if (pattern.len >= 1 && pattern.ptr[0] == '.')
        return domain.len > pattern.len && pr_slice_iends(domain, pattern);
    return pr_slice_ieq(domain, pattern);
}

bool pr_mail_domain_match(struct pr_slice domain, struct pr_slice pattern)
{
    domain = without_dot(domain);
    pattern = without_dot(pattern);
    if (pattern.len >= 2 && pattern.ptr[0] == '*' && pattern.ptr[1] == '.')
        pattern = pr_slice_from(pattern, 1);
    if (pr_is_ascii(domain) && pr_is_ascii(pattern))
        return matches(domain, pattern);
    struct pr_buf d = {0}, p = {0};
    bool below = pattern.len >= 1 && pattern.ptr[0] == '.';
    pr_mail_domain_normalize(domain, &d);
    pr_buf_add(&p, pr_slice_head(pattern, below));
    pr_mail_domain_normalize(pr_slice_from(pattern, below), &p);
    bool match = matches(pr_buf_slice(&d), pr_buf_slice(&p));
    pr_buf_fini(&d);
    pr_buf_fini(&p);
    return match;
}
