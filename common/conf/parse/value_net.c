/* value_net.c - addresses, networks, host names, next hops. */
#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "common/conf/networks.h"
#include "common/conf/parse/value.h"
#include "common/mail/address.h"
#include "common/sys/ip_text.h"

enum { SUN_PATH_MAX = 107 };

bool pr_conf_parse_address(struct pr_slice s, struct in6_addr *ret) { return pr_ip_parse(s, ret); }

bool pr_conf_host_is_loopback(struct pr_slice host)
{
    struct in6_addr a;
    if (!pr_conf_parse_address(host, &a))
        return pr_slice_ieq_str(host, "localhost");
    return pr_address_is_loopback(&a);
}

bool pr_conf_host_valid(struct pr_slice s)
{
    if (s.len == 0 || s.len > 253)
        return false;
    bool numeric = true;
    struct pr_slice rest = s;
    while (rest.ptr != NULL) {
        struct pr_slice label = pr_slice_cut(rest, '.', &rest);
        if (label.len == 0 || label.len > 63 || label.ptr[0] == '-' || label.ptr[label.len - 1] == '-')
            return false;
        numeric = true;
        for (size_t i = 0; i < label.len; i++) {
            if (!pr_is_alnum(label.ptr[i]) && label.ptr[i] != '-')
                return false;
            numeric = numeric && pr_is_digit(label.ptr[i]);
        }
    }
    /* RFC 1123 2.1: the last label is not numeric, so a name never looks like an address. */
    return !numeric;
}

static bool is_v4(const struct in6_addr *a) { return IN6_IS_ADDR_V4MAPPED(a); }

static void address_text(const struct in6_addr *a, struct pr_buf *out)
{
    char text[INET6_ADDRSTRLEN];
    pr_buf_str(out, pr_ip_text(a, text));
}

bool pr_cidr_contains(const struct pr_cidr *c, const struct in6_addr *addr)
{
    unsigned whole = c->prefix / 8, rest = c->prefix % 8;
    if (memcmp(c->net.s6_addr, addr->s6_addr, whole) != 0)
        return false;
    if (rest == 0)
        return true;
    unsigned mask = (0xff00U >> rest) & 0xff;
    return (c->net.s6_addr[whole] & mask) == (addr->s6_addr[whole] & mask);
}

void pr_conf_cidr_text(const struct pr_cidr *c, struct pr_buf *out)
{
    address_text(&c->net, out);
    /* The parser never produces ::ffff:0:0 with a prefix below 96. */
    pr_buf_printf(out, "/%u", is_v4(&c->net) ? c->prefix - 96 : c->prefix);
}

static void clear_host_bits(struct pr_cidr *c)
{
    for (unsigned bit = c->prefix; bit < 128; bit++)
        c->net.s6_addr[bit / 8] &= (uint8_t) ~(0x80U >> (bit % 8));
}

int pr_conf_parse_cidr(struct pr_slice s, struct pr_cidr *ret, struct conf_fault *f)
{
    struct pr_slice bits;
    struct pr_slice address = pr_slice_cut(s, '/', &bits);
    struct pr_cidr c;
    if (!pr_conf_parse_address(address, &c.net))
        return pr_conf_fail(f, "like 192.0.2.0/24, 2001:db8::/32, or a single address", "\"%.*s\" is not a network",
                            PR_SLICE_ARG(s));
    bool mapped = is_v4(&c.net);
    bool v4 = mapped && pr_slice_find(address, ':') == SIZE_MAX;
    if (mapped && !v4)
        return pr_conf_fail(f, "write IPv4 networks as 192.0.2.0/24", "\"%.*s\" is a v4-mapped network",
                            PR_SLICE_ARG(s));
    uint32_t prefix = v4 ? 32 : 128;
    if (bits.ptr != NULL && pr_parse_u32(bits, prefix, &prefix) != PR_OK)
        return pr_conf_fail(f, v4 ? "0 to 32 after the slash" : "0 to 128 after the slash",
                            "\"%.*s\" has a bad prefix length", PR_SLICE_ARG(s));
    if (bits.len > 1 && bits.ptr[0] == '0')
        return pr_conf_fail(f, NULL, "\"%.*s\" has a prefix length with a leading zero", PR_SLICE_ARG(s));
    c.prefix = v4 ? prefix + 96 : prefix;
    struct in6_addr given = c.net;
    clear_host_bits(&c);
    if (memcmp(&given, &c.net, sizeof given) != 0) {
        struct pr_buf hint = {0};
        pr_buf_str(&hint, "the network is ");
        pr_conf_cidr_text(&c, &hint);
        pr_buf_str(&hint, ", the single address ");
        address_text(&given, &hint);
        pr_buf_str(&hint, v4 ? "/32" : "/128");
        int rc = pr_conf_fail(f, pr_buf_cstr(&hint), "\"%.*s\" has bits set beyond its prefix", PR_SLICE_ARG(s));
        pr_buf_fini(&hint);
        return rc;
    }
    *ret = c;
    return PR_OK;
}

static const char hostport_hint[] = "like 127.0.0.1:2525, [::1]:2525, host.example:25, unix:/run/file";

static int bad_hostport(struct pr_slice s, struct conf_fault *f)
{
    struct in6_addr a;
    struct pr_buf hint = {0};
    if (pr_conf_parse_address(s, &a) && pr_slice_find(s, ':') != SIZE_MAX)
        pr_buf_printf(&hint, "an IPv6 address needs brackets and a port: [%.*s]:25", PR_SLICE_ARG(s));
    else if (pr_conf_parse_address(s, &a) || pr_conf_host_valid(s))
        pr_buf_printf(&hint, "a port is missing: %.*s:25", PR_SLICE_ARG(s));
    else if (s.len > 0 && (s.ptr[0] == '*' || s.ptr[0] == ':'))
        pr_buf_str(&hint, "all addresses are 0.0.0.0:PORT (IPv4) or [::]:PORT (both families)");
    else
        pr_buf_str(&hint, hostport_hint);
    int rc = pr_conf_fail(f, pr_buf_cstr(&hint), "\"%.*s\" is not an address with a port", PR_SLICE_ARG(s));
    pr_buf_fini(&hint);
    return rc;
}

static int parse_unix(struct pr_slice path, struct pr_arena *arena, struct pr_hostport *ret, struct conf_fault *f)
{
    if (path.len < 2 || path.ptr[0] != '/')
        return pr_conf_fail(f, "like unix:/run/postrider/file", "a unix socket needs an absolute path");
    if (path.len > SUN_PATH_MAX)
        return pr_conf_fail(f, "choose a shorter path", "a unix socket path has at most %d bytes", SUN_PATH_MAX);
    *ret = (struct pr_hostport){NULL, 0, pr_arena_cstr(arena, path)};
    return PR_OK;
}

/* Splits [host]:port or host:port; *ret_brackets says which form it was. A missing port becomes 0. */
static bool split_hostport(struct pr_slice s, struct pr_slice *host, uint16_t *port, bool *ret_brackets)
{
    struct pr_slice digits = {NULL, 0};
    *ret_brackets = s.len > 0 && s.ptr[0] == '[';
    if (*ret_brackets) {
        size_t end = pr_slice_find(s, ']');
        if (end == SIZE_MAX)
            return false;
        *host = pr_slice(s.ptr + 1, end - 1);
        struct pr_slice rest = pr_slice_from(s, end + 1);
        if (rest.len > 0 && rest.ptr[0] != ':')
            return false;
        if (rest.len > 0)
            digits = pr_slice_from(rest, 1);
    } else {
        *host = pr_slice_cut(s, ':', &digits);
    }
    uint32_t n = 0;
    if (digits.ptr != NULL && (pr_parse_u32(digits, 65535, &n) != PR_OK || n == 0 || digits.ptr[0] == '0'))
        return false;
    *port = (uint16_t)n;
    return true;
}

struct pr_slice pr_conf_host_ascii(struct pr_slice s, struct pr_arena *arena)
{
    size_t at = 0, begin = 0, end;
    while (at < s.len && (unsigned char)s.ptr[at] < 0x80)
        at++;
    if (at == s.len)
        return s;
    for (size_t i = 0; i < at; i++)
        begin = strchr("/:[", s.ptr[i]) != NULL ? i + 1 : begin;
    for (end = at; end < s.len && s.ptr[end] != ':' && s.ptr[end] != ']';)
        end++;
    struct pr_slice host = pr_slice(s.ptr + begin, end - begin);
    struct pr_buf b = {0};
    pr_buf_add(&b, pr_slice_head(s, begin));
    bool converted = pr_mail_domain_valid(host, true) && pr_mail_domain_ascii(host, &b) == 0;
    pr_buf_add(&b, pr_slice_from(s, end));
    struct pr_slice ret = converted ? pr_slice(pr_arena_cstr(arena, pr_buf_slice(&b)), b.len) : s;
    pr_buf_fini(&b);
    return ret;
}

int pr_conf_parse_hostport(struct pr_slice s, struct pr_arena *arena, struct pr_hostport *ret, struct conf_fault *f)
{
    if (pr_slice_starts(s, PR_SLICE_LIT("unix:")))
        return parse_unix(pr_slice_from(s, 5), arena, ret, f);
    s = pr_conf_host_ascii(s, arena);
    struct pr_slice host;
    uint16_t port = 0;
    bool brackets;
    struct in6_addr a;
    if (!split_hostport(s, &host, &port, &brackets) || port == 0 ||
        (!pr_conf_parse_address(host, &a) && !pr_conf_host_valid(host)))
        return bad_hostport(s, f);
    *ret = (struct pr_hostport){pr_arena_lower(arena, host), port, NULL};
    return PR_OK;
}

void pr_conf_hostport_text(const struct pr_hostport *h, struct pr_buf *out)
{
    if (h->unix_path != NULL) {
        pr_buf_printf(out, "unix:%s", h->unix_path);
        return;
    }
    bool v6 = pr_slice_find(pr_slice_str(h->host), ':') != SIZE_MAX;
    pr_buf_printf(out, v6 ? "[%s]:%u" : "%s:%u", h->host, (unsigned)h->port);
}

/* A smarthost: as in Postfix, brackets turn off the look-up of its MX. */
static int parse_route_host(struct pr_slice s, bool lmtp, struct pr_arena *arena, struct pr_conf_route *r,
                            struct conf_fault *f)
{
    struct pr_slice host;
    uint16_t port = 0;
    bool brackets;
    struct in6_addr a;
    if (pr_conf_parse_address(s, &a) ||
        (split_hostport(s, &host, &port, &brackets) && !brackets && pr_conf_parse_address(host, &a)))
        return pr_conf_fail(f, "put an address in brackets: [192.0.2.1]:25, [2001:db8::1]:25",
                            "\"%.*s\" is an address without brackets", PR_SLICE_ARG(s));
    if (!split_hostport(s, &host, &port, &brackets) || (!pr_conf_host_valid(host) && !pr_conf_parse_address(host, &a)))
        return pr_conf_fail(f, pr_conf_types[CONF_ROUTE].example, "\"%.*s\" is not a next hop", PR_SLICE_ARG(s));
    if (port == 0 && lmtp)
        return pr_conf_fail(f, "like lmtp:[127.0.0.1]:24", "LMTP needs a port");
    if (port == 0)
        port = r->implicit_tls ? 465 : 25;
    r->next_hop = (struct pr_hostport){pr_arena_lower(arena, host), port, NULL};
    r->implicit_tls = r->implicit_tls || (port == 465 && !lmtp); /* RFC 8314 7.3 */
    r->mx_of_host = !brackets && !lmtp;
    return PR_OK;
}

int pr_conf_parse_relay(struct pr_slice s, struct pr_arena *arena, struct pr_conf_route *r, struct conf_fault *f)
{
    s = pr_conf_host_ascii(s, arena);
    r->text = pr_arena_lower(arena, s); /* lower case, because this text names the destination in limits and listings */
    r->implicit_tls = pr_slice_starts(s, PR_SLICE_LIT("smtps:"));
    return parse_route_host(pr_slice_from(s, r->implicit_tls ? 6 : 0), false, arena, r, f);
}

int pr_conf_parse_lmtp(struct pr_slice s, struct pr_arena *arena, struct pr_conf_route *r, struct conf_fault *f)
{
    if (pr_slice_starts(s, PR_SLICE_LIT("lmtp:unix:"))) {
        r->text = pr_arena_cstr(arena, s);
        return parse_unix(pr_slice_from(s, 10), arena, &r->next_hop, f);
    }
    s = pr_conf_host_ascii(s, arena);
    r->text = pr_arena_lower(arena, s);
    return parse_route_host(pr_slice_from(s, 5), true, arena, r, f);
}

struct network {
    uint8_t bytes[16];
    unsigned prefix;
};

#define V4(a, b, c, d) {0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff, a, b, c, d}
/* Networks that never contain a stranger's address: RFC 1918, loopback, link-local, RFC 6598, unique local. */
static const struct network private_networks[] = {
    {V4(10, 0, 0, 0), 104},    {V4(172, 16, 0, 0), 108}, {V4(192, 168, 0, 0), 112},
    {V4(127, 0, 0, 0), 104},   {V4(169, 254, 0, 0), 112}, {V4(100, 64, 0, 0), 106},
    {{0xfc}, 7},               {{0xfe, 0x80}, 10},        {{[15] = 1}, 128},
};

bool pr_conf_is_private(const struct pr_cidr *c)
{
    for (size_t i = 0; i < PR_ARRAY_LEN(private_networks); i++) {
        struct pr_cidr p = {.prefix = private_networks[i].prefix};
        memcpy(&p.net, private_networks[i].bytes, sizeof p.net);
        if (c->prefix >= p.prefix && pr_cidr_contains(&p, &c->net))
            return true;
    }
    return false;
}

bool pr_conf_selector_valid(struct pr_slice s)
{
    while (s.ptr != NULL) {
        struct pr_slice label = pr_slice_cut(s, '.', &s);
        if (label.len == 0 || label.len > MAIL_LABEL_MAX || label.ptr[0] == '-' || label.ptr[label.len - 1] == '-')
            return false;
        if (!pr_all_alnum(label, "-_"))
            return false;
    }
    return true;
}
