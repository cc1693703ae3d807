#include "scheduler/events/webhooks/guard.h"

#include "common/base/alloc.h"
#include "common/conf/config.h"
#include "common/sys/ip_text.h"

enum { V4_AT = 12, V4_LEN = 4, SIX_TO_FOUR_AT = 2, HOST_MAX = 253, LABEL_MAX = 63, HTTP_PORT = 80, HTTPS_PORT = 443 };

#define V4(a, b, c, d, bits)                                                                                           \
    {                                                                                                                  \
        {.s6_addr = {[10] = 0xff, 0xff, a, b, c, d}}, 96 + (bits)                                                      \
    }

/* RFC 6890, without the networks for documentation, which lead nowhere. */
static const struct pr_cidr internal_v4[] = {
    V4(0, 0, 0, 0, 8),
    V4(10, 0, 0, 0, 8),
    V4(100, 64, 0, 0, 10),
    V4(127, 0, 0, 0, 8),
    V4(169, 254, 0, 0, 16),
    V4(172, 16, 0, 0, 12),
    V4(192, 0, 0, 0, 24),
    V4(192, 168, 0, 0, 16),
    V4(198, 18, 0, 0, 15),
    V4(224, 0, 0, 0, 4),
    V4(240, 0, 0, 0, 4),
    V4(168, 63, 129, 16, 32), /* looks public, but is the host of each virtual machine in Azure */
};
static const struct pr_cidr global_v6 = {{.s6_addr = {0x20}}, 3};
static const struct pr_cidr protocols_v6 = {{.s6_addr = {0x20, 0x01}}, 23}; /* Teredo is among them */
static const struct pr_cidr six_to_four = {{.s6_addr = {0x20, 0x02}}, 16};
static const struct pr_cidr nat64 = {{.s6_addr = {0x00, 0x64, 0xff, 0x9b}}, 96};

/* The IPv4 address that a gateway would pass the connection on to, or else the same address. */
static struct in6_addr behind_gateway(const struct in6_addr *address)
{
    struct pr_cidr v4 = V4(0, 0, 0, 0, 0);
    bool translated = pr_cidr_contains(&nat64, address);
    if (!translated && !pr_cidr_contains(&six_to_four, address))
        return *address;
    memcpy(&v4.net.s6_addr[V4_AT], &address->s6_addr[translated ? V4_AT : SIX_TO_FOUR_AT], V4_LEN);
    return v4.net;
}

bool sched_webhook_may_reach(const struct pr_conf_webhooks *c, const struct in6_addr *address)
{
    const struct in6_addr end = behind_gateway(address);
    if (pr_cidrs_contain(c->refused_networks, c->n_refused_networks, address) ||
        pr_cidrs_contain(c->refused_networks, c->n_refused_networks, &end))
        return false;
    if (pr_cidrs_contain(c->allowed_networks, c->n_allowed_networks, address))
        return true;
    if (IN6_IS_ADDR_V4MAPPED(&end))
        return !pr_cidrs_contain(internal_v4, PR_ARRAY_LEN(internal_v4), &end);
    return pr_cidr_contains(&global_v6, &end) && !pr_cidr_contains(&protocols_v6, &end);
}

/* The last label begins with a letter, because libraries take 0x7f.1 and 2130706433 for addresses. */
static bool is_host_name(struct pr_slice host)
{
    struct pr_slice label = {0};
    for (struct pr_slice rest = host; rest.ptr != NULL;) {
        label = pr_slice_cut(rest, '.', &rest);
        if (label.len == 0 || label.len > LABEL_MAX)
            return false;
        for (size_t i = 0; i < label.len; i++)
            if (!pr_is_alnum(label.ptr[i]) && label.ptr[i] != '-' && label.ptr[i] != '_')
                return false;
    }
    return host.len <= HOST_MAX && label.len > 0 && pr_is_alpha(label.ptr[0]);
}

static const char *read_server(struct pr_slice text, struct webhook_server *s)
{
    bool brackets = pr_slice_starts(text, PR_SLICE_LIT("["));
    size_t end = PR_MIN(pr_slice_find(text, brackets ? ']' : ':'), text.len);
    if (pr_slice_find(text, '@') != SIZE_MAX)
        return "it must not have a user or a password; requests are signed instead";
    if (brackets && end == text.len)
        return "its host is not valid";
    s->host = pr_slice_from(pr_slice_head(text, end), brackets);
    s->is_address = brackets == (pr_slice_find(s->host, ':') != SIZE_MAX) && pr_ip_parse(s->host, &s->address);
    if (!s->is_address && (brackets || !is_host_name(s->host)))
        return "its host is not valid";
    struct pr_slice rest = pr_slice_from(text, end + brackets);
    uint32_t port = s->port;
    if (rest.len > 0 && (rest.ptr[0] != ':' || pr_parse_u32(pr_slice_from(rest, 1), UINT16_MAX, &port) != 0))
        port = 0;
    s->port = (uint16_t)port;
    return port == 0 ? "its port is not valid" : NULL;
}

const char *sched_webhook_url_problem(const struct pr_conf_webhooks *c, struct pr_slice url, struct webhook_server *ret)
{
    bool tls = pr_slice_istarts(url, PR_SLICE_LIT("https://"));
    struct webhook_server s = {.port = tls ? HTTPS_PORT : HTTP_PORT};
    struct pr_slice rest;
    if (!tls && !pr_slice_istarts(url, PR_SLICE_LIT("http://")))
        return "it must begin with https:// or http://";
    if (url.len > WEBHOOK_URL_MAX)
        return "it is longer than 2048 characters";
    for (size_t i = 0; i < url.len; i++)
        if (url.ptr[i] <= ' ' || url.ptr[i] > '~' || url.ptr[i] == '\\')
            return "it must be printable ASCII, without spaces and backslashes";
    struct pr_slice server = pr_slice_from(url, pr_slice_find(url, ':') + strlen("://"));
    server = pr_slice_cut(pr_slice_cut(pr_slice_cut(server, '/', &rest), '?', &rest), '#', &rest);
    const char *problem = read_server(server, &s);
    if (problem != NULL)
        return problem;
    if (s.is_address && !sched_webhook_may_reach(c, &s.address))
        return "its address is not public, and the operator has not allowed it (customers.webhooks.allowed_networks)";
    if (ret != NULL)
        *ret = s;
    return NULL;
}
