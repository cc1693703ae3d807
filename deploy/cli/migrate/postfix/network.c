/* network.c - networks, sockets and the addresses of listeners. No name is resolved. */
#include <uv.h>

#include "common/conf/parse/postfix_hop.h"
#include "common/conf/parse/value.h"
#include "deploy/cli/migrate/postfix/convert.h"

static const char *without_brackets(struct pf_view v, const char *text)
{
    const char *rest = "", *inside = text[0] == '[' ? cli_pf_cut(v, text + 1, ']', &rest) : text;
    return PF_FORMAT(v, "%s%s", inside, rest);
}

static bool parse_network(struct pf_view v, const char *text, struct pr_cidr *ret)
{
    struct conf_fault fault = {0};
    int rc = pr_conf_parse_cidr(pr_slice_str(pf_eq(text, "localhost") ? "127.0.0.1" : without_brackets(v, text)), ret,
                                &fault);
    pr_conf_fault_fini(&fault);
    return rc == 0;
}

json_t *cli_pf_networks(struct pf_view v, const char *name)
{
    struct pr_buf exceptions = {0};
    json_t *list = json_array();
    for (const char **w = cli_pf_members(v, name); *w != NULL; w++) {
        struct pr_cidr net;
        if (cli_pf_among(*w, "?::ffff:*")) /* Postfix compares such clients by their IPv4 address */
            continue;
        if (!parse_network(v, *w + (**w == '!'), &net)) {
            bool narrows = **w == '!' || pf_eq(*w, "if");
            cli_pf_not_possible(v, name,
                                PF_FORMAT(v, "%s is not a network, and is left out%s: add the addresses by hand.", *w,
                                          narrows ? " with all that follows" : ""));
            if (narrows)
                break;
        } else if (**w == '!') {
            pr_buf_append(&exceptions, &net, sizeof net);
        } else {
            cli_migration_add_network(list, net, (const struct pr_cidr *)(const void *)exceptions.ptr,
                                      exceptions.len / sizeof net, false);
        }
    }
    pr_buf_fini(&exceptions);
    return list;
}

static bool is_chrooted(struct pf_view v)
{
    return v.service != NULL && (pf_eq(v.service->chroot, "y") ||
                                 (pf_eq(v.service->chroot, "-") && pf_eq(cli_pf_peek(v, "compatibility_level"), "0")));
}

const char *cli_pf_socket(struct pf_view v, const char *address)
{
    const char *path = address, *queue = cli_pf_peek(v, "queue_directory");
    if (pf_after(address, "inet:") != NULL)
        return address;
    if (cli_pf_among(address, "unix:* local:*"))
        (void)cli_pf_cut(v, address, ':', &path);
    if (path[0] != '/' || (is_chrooted(v) && pf_after(path, queue) == NULL))
        path = PF_FORMAT(v, "%s/%s", cli_pf_take(pf_top(v), "queue_directory", "the paths of sockets"),
                         path + (path[0] == '/'));
    PF_STEP(v, "Give the daemons' user access to the socket %s%s.", path,
            strstr(path, "/private/") != NULL ? " and its directory" : "");
    return PF_FORMAT(v, "unix:%s", path);
}

/* False: the host is a name. */
static bool add_address(struct pf_view v, json_t *list, const char *host, const char *port)
{
    const char *protocols = cli_pf_peek(pf_as(v, NULL), "inet_protocols");
    bool v4 = !pf_eq(protocols, "ipv6"), v6 = !pf_eq(protocols, "ipv4");
    struct in6_addr address;
    if (cli_pf_among(host, "loopback-only localhost"))
        return (!v4 || add_address(v, list, "127.0.0.1", port)) && (!v6 || add_address(v, list, "::1", port));
    if (pf_eq(host, "all") && !v4)
        cli_pf_close(pf_as(v, NULL), "inet_protocols",
                     "A listener on [::] accepts IPv4 too: give each listener an IPv6 address.");
    host = pf_eq(host, "all") ? (v6 ? "::" : "0.0.0.0") : without_brackets(v, host);
    if (!pr_conf_parse_address(pr_slice_str(host), &address))
        return false;
    json_array_append_new(list, json_sprintf(strchr(host, ':') != NULL ? "[%s]:%s" : "%s:%s", host, port));
    return true;
}

json_t *cli_pf_addresses(struct pf_view v)
{
    json_t *list = json_array();
    const char *name = v.service->name, *colon = strrchr(name, ':');
    struct pr_slice number = pr_postfix_port(pr_slice_str(colon == NULL ? name : colon + 1));
    const char *port = number.len > 0 ? number.ptr : NULL;
    const char *hosts = colon == NULL || colon == name
                            ? cli_pf_take(pf_as(v, NULL), "inet_interfaces", "ingress.listeners[].address")
                            : PF_FORMAT(v, "%.*s", (int)(colon - name), name);
    for (const char **w = pf_words(v, hosts); *w != NULL; w++)
        if (port == NULL || !add_address(v, list, *w, port))
            cli_pf_mark(v.service->entry, PF_NOT_POSSIBLE,
                        PF_FORMAT(v,
                                  "Nothing listens at %s: write the IP address and port as numbers, and convert again.",
                                  port == NULL ? name : *w));
    return list;
}

bool cli_pf_is_disabled(struct pf_view v)
{
    const char *list = cli_pf_take(pf_as(v, NULL), "master_service_disable", "ingress.listeners"),
               *name = v.service->name;
    bool off = cli_pf_among("inet", list) || cli_pf_among(PF_FORMAT(v, "%s/inet", name), list) ||
               cli_pf_among(PF_FORMAT(v, "%s.inet", name), list);
    if (off)
        cli_pf_mark(v.service->entry, PF_NOT_NEEDED, "master_service_disable turns it off.");
    return off;
}

static bool is_listened_on(struct pf_view v, const uv_interface_address_t *a, const char *address)
{
    for (const char **w = pf_words(v, cli_pf_peek(v, "inet_interfaces")); *w != NULL; w++)
        if (pf_eq(*w, "all") || (a->is_internal && cli_pf_among(*w, "loopback-only localhost")) ||
            pf_eq(without_brackets(v, *w), address))
            return true;
    return false;
}

static void add_subnet(struct pf_view v, uv_interface_address_t a, struct pr_buf *out)
{
    char text[INET6_ADDRSTRLEN];
    int family = a.address.address4.sin_family, prefix = 0;
    bool v4 = family == AF_INET;
    uint8_t *address = v4 ? (uint8_t *)&a.address.address4.sin_addr : a.address.address6.sin6_addr.s6_addr;
    const uint8_t *mask = v4 ? (uint8_t *)&a.netmask.netmask4.sin_addr : a.netmask.netmask6.sin6_addr.s6_addr;
    if (pf_eq(cli_pf_peek(v, "inet_protocols"), v4 ? "ipv6" : "ipv4") ||
        uv_inet_ntop(family, address, text, sizeof text) != 0 || !is_listened_on(v, &a, text))
        return;
    for (size_t i = 0; i < (v4 ? sizeof(struct in_addr) : sizeof(struct in6_addr)); i++) {
        address[i] &= mask[i];
        prefix += __builtin_popcount(mask[i]);
    }
    if (prefix > 0 && uv_inet_ntop(family, address, text, sizeof text) == 0)
        pr_buf_printf(out, v4 ? " %s/%d" : " [%s]/%d", text, prefix);
}

static void trust_subnets(struct pf_view v)
{
    uv_interface_address_t *list;
    struct pr_buf text = {0};
    int n;
    if (uv_interface_addresses(&list, &n) == 0) {
        for (int i = 0; i < n; i++)
            add_subnet(v, list[i], &text);
        uv_free_interface_addresses(list, n);
    }
    struct pf_entry *e = pr_arena_alloc(&v.x->cf.arena, sizeof *e);
    *e = (struct pf_entry){.name = "mynetworks",
                           .value = pr_arena_cstr(&v.x->cf.arena, pr_slice_trim(pr_buf_slice(&text)))};
    (void)pr_map_put_str(&v.x->cf.parameters, pr_slice_str(e->name), e);
    PF_STEP(v,
            "The subnets of this machine may relay (%s). If Postfix ran on another one, or they change, correct "
            "ingress.trusted_networks.",
            e->value);
    pr_buf_fini(&text);
}

void cli_pf_default_networks(struct pf_view v)
{
    static const char name[] = "mynetworks_style";
    if (pf_given(v, "mynetworks"))
        return;
    const char *style = pf_given(v, name) ? cli_pf_take(v, name, "ingress.trusted_networks") : "host";
    if (pf_eq(style, "subnet")) {
        trust_subnets(v);
        return;
    }
    if (!pf_eq(style, "host"))
        cli_pf_not_possible(v, name, "Only loopback is trusted: add your networks to ingress.trusted_networks.");
    PF_STEP(
        v,
        "Only loopback may relay. Compare ingress.trusted_networks with what Postfix's `postconf mynetworks` prints.");
}
