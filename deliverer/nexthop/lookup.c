#include "deliverer/nexthop/lookup.h"

#include <string.h>
#include <uv.h>

#include "common/base/alloc.h"
#include "common/mail/site.h"
#include "common/net/host_lookup.h"
#include "common/sys/clock.h"

enum { OWN_MAX = 256 };

static enum dlv_dns dns_status(enum pr_dns_status s)
{
    switch (s) {
    case PR_DNS_OK:
        return DLV_DNS_OK;
    case PR_DNS_NODATA:
        return DLV_DNS_NODATA;
    case PR_DNS_NXDOMAIN:
        return DLV_DNS_NXDOMAIN;
    case PR_DNS_TEMP:
    case PR_DNS_STATUS_NR:
        break;
    }
    return DLV_DNS_TEMP;
}

static void go_on(struct dlv_lookup *l, enum dlv_route_need need);

static void finish(struct dlv_lookup *l)
{
    if (dlv_route_pass_over(&l->route, l->options)) { /* what is asked again comes from the cache */
        dlv_lookup_cancel(l);
        memset(l->secure, 0, sizeof l->secure);
        go_on(l, DLV_NEED_MX);
        return;
    }
    dlv_route_finish(&l->route, l->options, l->dead, pr_clock_now().mono);
    l->done(l->data);
}

static void on_addr(void *data, uint64_t query_id, const struct pr_dns_answer *answer);

static void ask_addrs(struct dlv_lookup *l, int want)
{
    for (size_t i = 0; i < l->route.n_hosts; i++)
        if (!l->route.hosts[i].answered)
            l->queries[i] = pr_resolver_addr(l->resolver, pr_slice_str(l->route.hosts[i].name), want, on_addr, l);
}

static void on_addr(void *data, uint64_t query_id, const struct pr_dns_answer *answer)
{
    struct dlv_lookup *l = data;
    for (size_t i = 0; i < l->route.n_hosts; i++) {
        if (l->queries[i] != query_id)
            continue;
        l->queries[i] = 0;
        l->secure[i] = answer->secure;
        pr_free(l->aliases[i]);
        l->aliases[i] = answer->alias == NULL ? NULL : pr_strdup(answer->alias);
        dlv_route_addr(&l->route, i, dns_status(answer->status), answer->addrs, answer->n);
    }
    if (!dlv_route_addrs_done(&l->route))
        return;
    if (dlv_route_other_family(&l->route, l->options))
        ask_addrs(l, l->options->ipv6 ? AF_INET : AF_INET6);
    else
        finish(l);
}

static void on_mx(void *data, uint64_t query_id, const struct pr_dns_answer *answer)
{
    struct dlv_lookup *l = data;
    struct dlv_mx mx[PR_DNS_RECORDS_MAX];
    size_t n = PR_MIN(answer->n, (size_t)PR_DNS_RECORDS_MAX);
    (void)query_id;
    l->mx_query = 0;
    l->mx_secure = answer->secure;
    l->mx_alias = answer->alias == NULL ? NULL : pr_strdup(answer->alias);
    dlv_exchangers_read(&l->exchangers, l->name, answer);
    for (size_t i = 0; answer->status == PR_DNS_OK && i < n; i++)
        mx[i] = (struct dlv_mx){answer->mx[i].preference, answer->mx[i].host};
    go_on(l, dlv_route_mx(&l->route, l->name, dns_status(answer->status), mx, n, l->rng, l->options));
}

static void go_on(struct dlv_lookup *l, enum dlv_route_need need)
{
    const struct dlv_route_options *o = l->options;
    int want = o->ipv4 && o->ipv6 ? AF_UNSPEC : o->ipv6 ? AF_INET6 : AF_INET;
    switch (need) {
    case DLV_NEED_MX:
        l->mx_query = pr_resolver_mx(l->resolver, l->name, on_mx, l);
        break;
    case DLV_NEED_ADDRS:
        if (dlv_route_addrs_done(&l->route)) /* the MX records contain only addresses */
            finish(l);
        else
            ask_addrs(l, want);
        break;
    case DLV_NEED_NOTHING:
        finish(l);
        break;
    }
}

static struct in6_addr mapped(const struct sockaddr_in *sin)
{
    struct in6_addr a = {{{0}}};
    a.s6_addr[10] = a.s6_addr[11] = 0xff;
    memcpy(a.s6_addr + 12, &sin->sin_addr, 4);
    return a;
}

static void on_host(void *data, const struct addrinfo *list)
{
    struct dlv_lookup *l = data;
    struct in6_addr addrs[DLV_ADDRS_MAX];
    size_t n = 0;
    l->host = NULL;
    for (; list != NULL && n < DLV_ADDRS_MAX; list = list->ai_next) {
        const void *a = list->ai_addr;
        addrs[n++] = list->ai_family == AF_INET ? mapped(a) : ((const struct sockaddr_in6 *)a)->sin6_addr;
    }
    dlv_route_addr(&l->route, 0, n > 0 ? DLV_DNS_OK : DLV_DNS_NXDOMAIN, addrs, n);
    finish(l);
}

void dlv_lookup_start(struct dlv_lookup *l, struct pr_slice name, bool mx, uint16_t port)
{
    l->name = name;
    enum dlv_route_need need = dlv_route_begin(&l->route, name, mx, port, l->options);
    if (l->native != NULL && !mx && need == DLV_NEED_ADDRS && !dlv_route_addrs_done(&l->route))
        l->host = pr_host_lookup(l->native, l->route.hosts[0].name, port, on_host, l);
    else
        go_on(l, need);
}

void dlv_lookup_cancel(struct dlv_lookup *l)
{
    dlv_exchangers_fini(&l->exchangers);
    if (l->resolver == NULL)
        return;
    pr_host_lookup_cancel(l->host);
    l->host = NULL;
    pr_resolver_cancel(l->resolver, l->mx_query);
    pr_free(l->mx_alias);
    l->mx_alias = NULL;
    for (size_t i = 0; i < DLV_HOSTS_MAX; i++) {
        pr_resolver_cancel(l->resolver, l->queries[i]);
        pr_free(l->aliases[i]);
        l->aliases[i] = NULL;
    }
}

/* --- mail exchangers --- */

void dlv_exchangers_read(struct dlv_exchangers *e, struct pr_slice domain, const struct pr_dns_answer *answer)
{
    dlv_exchangers_fini(e);
    e->ttl_s = answer->ttl_s;
    if (answer->status == PR_DNS_NODATA) {
        pr_buf_add(&e->names, domain);
        pr_buf_char(&e->names, '\0');
        e->n = 1;
    }
    for (size_t i = 0; answer->status == PR_DNS_OK && i < answer->n; i++) {
        if (answer->mx[i].host[0] == '\0')
            continue; /* null MX: no host takes the mail */
        pr_buf_append(&e->names, answer->mx[i].host, strlen(answer->mx[i].host) + 1);
        e->n++;
    }
}

void dlv_exchangers_list(const struct dlv_exchangers *e, struct pr_slice *out)
{
    const char *at = e->names.ptr;
    for (size_t i = 0; i < e->n; i++, at += strlen(at) + 1)
        out[i] = pr_slice_str(at);
}

void dlv_exchangers_site(const struct dlv_exchangers *e, struct pr_buf *out)
{
    struct pr_slice list[PR_DNS_RECORDS_MAX];
    dlv_exchangers_list(e, list);
    pr_mail_site_name(list, e->n, out);
}

void dlv_exchangers_copy(struct dlv_exchangers *to, const struct dlv_exchangers *from)
{
    pr_buf_clear(&to->names);
    pr_buf_add(&to->names, pr_buf_slice(&from->names));
    to->n = from->n;
    to->ttl_s = from->ttl_s;
}

void dlv_exchangers_fini(struct dlv_exchangers *e)
{
    pr_buf_fini(&e->names);
    e->n = 0;
}

/* --- our own listeners: an MX that leads to them is this server --- */

struct own {
    struct dlv_endpoint *list;
    size_t n;
};

static void add_own(struct own *o, struct in6_addr addr, uint16_t port)
{
    if (o->n < OWN_MAX)
        o->list[o->n++] = (struct dlv_endpoint){addr, port};
}

/* A listener on the wildcard address accepts connections on each of the machine's addresses. */
static void add_interfaces(struct own *o, uint16_t port)
{
    uv_interface_address_t *list;
    int n;
    if (uv_interface_addresses(&list, &n) != 0)
        return;
    for (int i = 0; i < n; i++)
        add_own(o, list[i].address.address4.sin_family == AF_INET ? mapped(&list[i].address.address4)
                                                                   : list[i].address.address6.sin6_addr, port);
    uv_free_interface_addresses(list, n);
}

static void find_own(const struct pr_config *c, struct own *o)
{
    for (size_t i = 0; i < c->ingress.n_listeners; i++) {
        const struct pr_hostport *at = &c->ingress.listeners[i].address;
        struct in6_addr addr;
        if (at->host == NULL || dlv_addr_parse(pr_slice_str(at->host), &addr) != 0)
            continue;
        bool any = memcmp(&addr, &in6addr_any, sizeof addr) == 0 || pr_slice_eq_str(pr_slice_str(at->host), "0.0.0.0");
        if (any)
            add_interfaces(o, at->port);
        else
            add_own(o, addr, at->port);
    }
}

void dlv_route_options_make(const struct pr_config *c, struct pr_arena *arena, struct dlv_route_options *ret)
{
    size_t n = c->delivery.n_refused_networks;
    struct dlv_net *refused = pr_arena_zalloc(arena, (n + 1) * sizeof *refused);
    struct own own = {.list = pr_arena_zalloc(arena, OWN_MAX * sizeof *own.list)};
    find_own(c, &own);
    for (size_t i = 0; i < n; i++)
        refused[i] = (struct dlv_net){c->delivery.refused_networks[i].net, c->delivery.refused_networks[i].prefix};
    *ret = (struct dlv_route_options){
        .hostname = pr_slice_str(c->hostname),
        .own = own.list,
        .n_own = own.n,
        .refused = refused,
        .n_refused = n,
        .ipv4 = c->delivery.ipv4,
        .ipv6 = c->delivery.ipv6,
        .port = c->delivery.smtp_port,
    };
}

void dlv_route_options_for(const struct pr_config *c, const struct pr_conf_route *hop, struct dlv_route_options *o)
{
    enum pr_ip_version own = hop->own.ip_version;
    o->ipv4 = own == PR_IP_AUTO ? c->delivery.ipv4 : own != PR_IP_6;
    o->ipv6 = own == PR_IP_AUTO ? c->delivery.ipv6 : own != PR_IP_4;
}
