#include "scheduler/events/webhooks/guard.h"

#include "common/base/alloc.h"
#include "common/conf/config.h"
#include "common/conf/networks.h"
#include "common/sys/ip_text.h"

enum { HOST_MAX = 253, LABEL_MAX = 63, HTTP_PORT = 80, HTTPS_PORT = 443 };

bool sched_webhook_may_reach(const struct pr_conf_webhooks *c, const struct in6_addr *address)
{
    const struct in6_addr end = pr_address_behind_gateway(address);
    if (pr_cidrs_contain(c->refused_networks, c->n_refused_networks, address) ||
        pr_cidrs_contain(c->refused_networks, c->n_refused_networks, &end))
        return false;
    return pr_cidrs_contain(c->allowed_networks, c->n_allowed_networks, address) || pr_address_is_public(address);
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
