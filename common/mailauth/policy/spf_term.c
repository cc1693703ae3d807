#include "common/mailauth/policy/spf_term.h"

#include <arpa/inet.h>

#include "common/base/alloc.h"

static const struct {
    const char *name;
    enum spf_kind kind;
    bool may_name, must_name; /* a domain after a colon */
    bool prefix;              /* /24//64 */
} mechanisms[] = {
    {"all", SPF_ALL, false, false, false}, {"include", SPF_INCLUDE, true, true, false},
    {"a", SPF_A, true, false, true},       {"mx", SPF_MX, true, false, true},
    {"ptr", SPF_PTR, true, false, false},  {"ip4", SPF_IP4, true, true, false},
    {"ip6", SPF_IP6, true, true, false},   {"exists", SPF_EXISTS, true, true, false},
};

/* 0 to max without leading zeros. */
static bool take_prefix(struct pr_slice digits, unsigned max, unsigned *ret)
{
    uint32_t n;
    if (pr_parse_u32(digits, max, &n) != 0 || (digits.len > 1 && digits.ptr[0] == '0'))
        return false;
    *ret = n;
    return true;
}

/* ip4:192.0.2.0/24 and ip6:2001:db8::/32 */
static const char *take_network(struct spf_term *t)
{
    char text[INET6_ADDRSTRLEN] = {0};
    struct pr_slice prefix, address = pr_slice_cut(t->domain, '/', &prefix);
    bool v4 = t->kind == SPF_IP4;
    if (address.len == 0 || address.len >= sizeof text)
        return "not an address";
    memcpy(text, address.ptr, address.len);
    t->net = (struct in6_addr){.s6_addr = {[10] = 0xff, [11] = 0xff}};
    if (inet_pton(v4 ? AF_INET : AF_INET6, text, v4 ? &t->net.s6_addr[12] : &t->net.s6_addr[0]) != 1)
        return v4 ? "not an IPv4 address" : "not an IPv6 address";
    if (prefix.ptr != NULL && !take_prefix(prefix, v4 ? 32 : 128, v4 ? &t->prefix4 : &t->prefix6))
        return "not the length of a network's prefix";
    t->domain.len = 0;
    return NULL;
}

/* Cuts the digits at the end of *arg, if the slashes are before them. */
static bool cut_prefix(struct pr_slice *arg, struct pr_slice slashes, struct pr_slice *ret)
{
    size_t at = arg->len;
    while (at > 0 && pr_is_digit(arg->ptr[at - 1]))
        at--;
    if (!pr_slice_iends(pr_slice_head(*arg, at), slashes))
        return false;
    *ret = pr_slice_from(*arg, at);
    arg->len = at - slashes.len;
    return true;
}

/* Cuts /24, //64 or /24//64 from the end (RFC 7208 5.6). Other slashes belong to the domain. */
static const char *take_prefixes(struct pr_slice *arg, struct spf_term *t)
{
    struct pr_slice digits;
    bool good = true;
    if (cut_prefix(arg, PR_SLICE_LIT("//"), &digits))
        good = take_prefix(digits, 128, &t->prefix6);
    if (good && cut_prefix(arg, PR_SLICE_LIT("/"), &digits))
        good = take_prefix(digits, 32, &t->prefix4);
    return good ? NULL : "not the length of a network's prefix";
}

static const char *parse_mechanism(struct pr_slice text, struct spf_term *t)
{
    size_t n = 0;
    while (n < text.len && text.ptr[n] != ':' && text.ptr[n] != '/')
        n++;
    struct pr_slice name = pr_slice_head(text, n), arg = pr_slice_from(text, n);
    size_t i = 0;
    while (i < PR_ARRAY_LEN(mechanisms) && !pr_slice_ieq_str(name, mechanisms[i].name))
        i++;
    if (i == PR_ARRAY_LEN(mechanisms))
        return "no such mechanism";
    t->kind = mechanisms[i].kind;
    const char *why = mechanisms[i].prefix ? take_prefixes(&arg, t) : NULL;
    if (why != NULL)
        return why;
    if (arg.len == 0)
        return mechanisms[i].must_name ? "something must follow after a colon" : NULL;
    if (arg.ptr[0] != ':' || !mechanisms[i].may_name)
        return "nothing may follow its name";
    t->domain = pr_slice_from(arg, 1);
    if (t->kind == SPF_IP4 || t->kind == SPF_IP6)
        return take_network(t);
    return pr_spf_domain_ok(t->domain) ? NULL : "not a domain";
}

/* Name of a modifier: ALPHA *( ALPHA / DIGIT / "-" / "_" / "." ), before "=". 0: it is none. */
static size_t modifier_name(struct pr_slice text)
{
    size_t n = 0;
    while (n < text.len && (pr_is_alnum(text.ptr[n]) || strchr("-_.", text.ptr[n]) != NULL))
        n++;
    return n > 0 && n < text.len && text.ptr[n] == '=' && pr_is_alpha(text.ptr[0]) ? n : 0;
}

static const char *parse_modifier(struct pr_slice text, size_t name, struct spf_term *t)
{
    struct pr_slice key = pr_slice_head(text, name);
    t->domain = pr_slice_from(text, name + 1);
    t->kind = pr_slice_ieq_str(key, "redirect") ? SPF_REDIRECT : pr_slice_ieq_str(key, "exp") ? SPF_EXP : SPF_OTHER;
    if (t->kind == SPF_OTHER)
        return pr_spf_macros_ok(t->domain) ? NULL : "not a value with macros";
    return pr_spf_domain_ok(t->domain) ? NULL : "not a domain";
}

bool pr_spf_term_next(struct pr_slice *rest, struct spf_term *ret, const char **reterr_why)
{
    *reterr_why = NULL;
    while (rest->len > 0 && rest->ptr[0] == ' ')
        *rest = pr_slice_from(*rest, 1);
    if (rest->len == 0)
        return false;
    struct pr_slice text = pr_slice_cut(*rest, ' ', rest);
    *ret = (struct spf_term){.result = SPF_PASS, .text = text, .prefix4 = 32, .prefix6 = 128};
    size_t name = modifier_name(text);
    if (name > 0) {
        *reterr_why = parse_modifier(text, name, ret);
        return *reterr_why == NULL;
    }
    static const char qualifiers[] = "+-~?";
    static const enum spf_result results[] = {SPF_PASS, SPF_FAIL, SPF_SOFTFAIL, SPF_NEUTRAL};
    const char *q = memchr(qualifiers, text.ptr[0], sizeof qualifiers - 1);
    if (q != NULL)
        ret->result = results[q - qualifiers];
    *reterr_why = parse_mechanism(pr_slice_from(text, q != NULL), ret);
    return *reterr_why == NULL;
}
