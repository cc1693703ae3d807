#include "common/conf/parse/postfix_hop.h"

#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "common/conf/parse/value.h"

static const struct {
    const char *name, *number;
} services[] = {{"smtp", "25"},         {"lmtp", "24"},   {"submission", "587"}, {"smtps", "465"},
                {"submissions", "465"}, {"ssmtp", "465"}, {"urd", "465"}};

struct pr_slice pr_postfix_port(struct pr_slice text)
{
    uint32_t number;
    for (size_t i = 0; i < PR_ARRAY_LEN(services); i++)
        if (pr_slice_ieq_str(text, services[i].name))
            return pr_slice_str(services[i].number);
    return pr_parse_u32(text, UINT16_MAX, &number) == 0 ? text : PR_SLICE_LIT("");
}

static bool needs_no_brackets(struct pr_slice host)
{
    struct in6_addr address;
    return pr_slice_ieq_str(host, "localhost") || pr_conf_parse_address(host, &address);
}

static void add_with_ports(const char *open, const char *host, const char *close, uint16_t port, struct pr_buf *out)
{
    uint32_t number;
    if (port == 25)
        pr_buf_printf(out, "%s%s%s%c", open, host, close, 0);
    pr_buf_printf(out, "%s%s%s:%u%c", open, host, close, port, 0);
    for (size_t i = 0; i < PR_ARRAY_LEN(services); i++)
        if (pr_parse_u32(pr_slice_str(services[i].number), UINT16_MAX, &number) == 0 && number == port)
            pr_buf_printf(out, "%s%s%s:%s%c", open, host, close, services[i].name, 0);
}

void pr_postfix_hop_spellings(const struct pr_conf_route *hop, struct pr_buf *out)
{
    const struct pr_hostport *to = &hop->next_hop;
    struct pr_buf all = {0};
    if (!hop->mx_of_host)
        add_with_ports("[", to->host, "]", to->port, &all);
    if (hop->mx_of_host || needs_no_brackets(pr_slice_str(to->host)))
        add_with_ports("", to->host, "", to->port, &all);
    for (struct pr_slice rest = pr_buf_slice(&all); rest.len > 0;) {
        struct pr_slice one = pr_slice_cut(rest, '\0', &rest);
        if (!pr_slice_eq_str(one, hop->text))
            pr_buf_printf(out, "%.*s%c", PR_SLICE_ARG(one), 0);
    }
    pr_buf_fini(&all);
}

static bool skip(struct pr_slice *text, const char *prefix)
{
    bool has = pr_slice_istarts(*text, pr_slice_str(prefix));
    *text = pr_slice_from(*text, has ? strlen(prefix) : 0);
    return has;
}

static void add_host(struct pr_slice hop, struct pr_postfix_client client, struct pr_buf *out)
{
    struct pr_slice port;
    bool brackets = pr_slice_find(hop, ']') != SIZE_MAX && skip(&hop, "[");
    if (brackets)
        (void)skip(&hop, "ipv6:");
    struct pr_slice host = pr_slice_cut(hop, brackets ? ']' : ':', &port);
    bool has_port = brackets ? skip(&port, ":") || port.len > 0 : port.ptr != NULL;
    if (!has_port)
        port = pr_slice_str(client.port != NULL ? client.port : client.lmtp ? "24" : "25");
    if (pr_postfix_port(port).len > 0)
        port = pr_postfix_port(port);
    brackets = brackets || client.lmtp || client.no_mx || needs_no_brackets(host);
    pr_buf_printf(out, brackets ? "[%.*s]" : "%.*s", PR_SLICE_ARG(host));
    /* Tables of logins and TLS policies know a host as it was written. */
    if (has_port || client.lmtp || !pr_slice_eq_str(port, "25"))
        pr_buf_printf(out, ":%.*s", PR_SLICE_ARG(port));
}

bool pr_postfix_hop_next(struct pr_slice *list, struct pr_postfix_client client, struct pr_buf *out)
{
    struct pr_slice hop = pr_take_word(list, ", \t\r\n");
    if (hop.len == 0)
        return false;
    pr_buf_str(out, client.lmtp ? "lmtp:" : "");
    if (client.lmtp && skip(&hop, "unix:")) {
        bool relative = hop.len > 0 && hop.ptr[0] != '/' && client.socket_directory != NULL;
        pr_buf_printf(out, "unix:%s%s%.*s", relative ? client.socket_directory : "", relative ? "/" : "",
                      PR_SLICE_ARG(hop));
        return true;
    }
    if (client.lmtp)
        (void)skip(&hop, "inet:");
    add_host(hop, client, out);
    return true;
}
