/* lookup.c - routes, limits and trusted networks. They are looked up for every message, so this uses hash tables and no
 * allocation. */
#include "common/base/alloc.h"
#include "common/conf/delivery/local.h"
#include "common/conf/delivery/policy.h"
#include "common/conf/delivery/transport.h"
#include "common/conf/impl.h"
#include "common/conf/parse/value.h"
#include "common/mail/address.h"
#include "common/mail/rewrite/alias_list.h"
#include "common/mail/routing_key.h"
#include "common/mail/site.h"

void *pr_conf_most_specific(const struct pr_map *m, struct pr_slice name)
{
    if (!pr_is_ascii(name)) {
        /* Settings contain A-labels, so convert the domain. */
        struct pr_buf b = {0};
        pr_mail_domain_normalize(name, &b);
        void *same = pr_is_ascii(pr_buf_slice(&b)) ? pr_conf_most_specific(m, pr_buf_slice(&b))
                                                   : pr_map_get_str(m, PR_SLICE_LIT("*"));
        pr_buf_fini(&b);
        return same;
    }
    void *found = pr_map_get_str(m, name);
    for (size_t i = 0; found == NULL && i < name.len; i++)
        if (name.ptr[i] == '.')
            found = pr_map_get_str(m, pr_slice_from(name, i));
    return found != NULL ? found : pr_map_get_str(m, PR_SLICE_LIT("*"));
}

const struct pr_conf_route *pr_config_route(const struct pr_config *c, struct pr_slice domain)
{
    const struct conf_impl *impl = conf_impl(c);
    struct pr_slice transport = pr_mail_key_transport(domain);
    if (pr_slice_eq_str(pr_mail_key_domain(domain), MAIL_DISCARD_DOMAIN))
        return &impl->dev_null;
    if (transport.len > 0)
        return pr_conf_transport_route(c, transport);
    if (pr_conf_is_filter(domain)) {
        const struct pr_conf_route *filter = pr_map_get_str(&impl->routes, domain);
        return filter == NULL ? &impl->lost_filter : filter;
    }
    if (impl->routes.count == 0 || pr_conf_is_tls_post(domain))
        return &impl->default_route;
    const struct pr_conf_route *r = pr_conf_most_specific(&impl->routes, domain);
    return r == NULL ? &impl->default_route : r;
}

const struct pr_conf_route *pr_config_fallback(const struct pr_config *c, const struct pr_conf_route *route,
                                               size_t *ret_n)
{
    bool own = route->fallback != NULL || pr_route_kind(route)->final;
    *ret_n = own ? route->n_fallback : c->delivery.n_fallback_relays;
    return own ? route->fallback : c->delivery.fallback_relays;
}

const struct pr_conf_route *pr_config_when_blocked(const struct pr_config *c, const struct pr_conf_route *route, size_t *ret_n)
{
    bool own = route->when_blocked != NULL || pr_route_kind(route)->final;
    *ret_n = own ? route->n_when_blocked : c->delivery.n_when_blocked;
    return own ? route->when_blocked : c->delivery.when_blocked;
}

const struct pr_conf_limit *pr_config_limit(const struct pr_config *c, struct pr_slice destination)
{
    const struct conf_impl *impl = conf_impl(c);
    if (pr_conf_is_user(destination)) {
        const struct pr_conf_limit *own = pr_map_get_str(&impl->limits, destination);
        return own != NULL ? own : &impl->user_limit;
    }
    if (impl->limits.count == 0)
        return &impl->default_limit;
    const struct pr_conf_limit *l = pr_config_transport_limit(c, destination);
    if (pr_mail_is_site(destination)) {
        l = pr_map_get_str(&impl->limits, destination);
        destination = PR_SLICE_LIT("mx:*");
    }
    l = l != NULL ? l : pr_conf_most_specific(&impl->limits, destination);
    return l == NULL ? &impl->default_limit : l;
}

struct pr_slice pr_config_destination(const struct pr_config *c, struct pr_slice domain)
{
    const struct pr_conf_route *r = pr_config_route(c, domain);
    if (pr_conf_is_user(pr_mail_key_transport(domain)) && pr_map_get_str(&conf_impl(c)->limits, PR_SLICE_LIT(PR_LOCAL_HOP)) == NULL)
        return pr_mail_key_transport(domain);
    if (r->has_limits)
        return r->kind == PR_ROUTE_MX ? domain : pr_slice_str(r->destination);
    return r->kind == PR_ROUTE_MX ? pr_mail_key_domain(domain) : pr_slice_str(r->text);
}

const struct pr_conf_tls *pr_config_tls(const struct pr_config *c, struct pr_slice destination, bool *ret_named)
{
    const struct conf_impl *impl = conf_impl(c);
    const struct pr_conf_tls *t = impl->tls.count == 0 ? NULL : pr_conf_most_specific(&impl->tls, destination);
    *ret_named = t != NULL && strcmp(t->destination, "*") != 0;
    return t == NULL ? &impl->default_tls : t;
}

const struct pr_conf_credentials *pr_config_credentials(const struct pr_config *c, struct pr_slice next_hop)
{
    return pr_map_get_str(&conf_impl(c)->credentials, next_hop);
}

const struct pr_conf_table *pr_config_table(const struct pr_config *c, struct pr_slice name)
{
    for (size_t i = 0; i < c->n_tables; i++)
        if (c->tables[i].name != NULL && pr_slice_eq_str(name, c->tables[i].name))
            return &c->tables[i];
    return NULL;
}

bool pr_cidrs_contain(const struct pr_cidr *list, size_t n, const struct in6_addr *addr)
{
    for (size_t i = 0; i < n; i++)
        if (pr_cidr_contains(&list[i], addr))
            return true;
    return false;
}

bool pr_config_trusted(const struct pr_config *c, const struct in6_addr *addr)
{
    return pr_cidrs_contain(c->ingress.trusted_networks, c->ingress.n_trusted_networks, addr);
}

const struct pr_conf_login *pr_config_login(const struct pr_config *c, struct pr_slice login)
{
    struct pr_buf name = {0};
    pr_mail_mailbox_normalize(login, &name);
    const struct pr_conf_login *l = pr_map_get_str(&conf_impl(c)->logins, pr_buf_slice(&name));
    pr_buf_fini(&name);
    return l;
}

static enum mail_domain_role role_of(const void *data, struct pr_slice domain)
{
    return (enum mail_domain_role)(uintptr_t)pr_conf_most_specific(&conf_impl(data)->roles, domain);
}

bool pr_config_has_canonical(const struct pr_config *c)
{
    return c->rewrite.maps[MAIL_MAP_SENDER_CANONICAL].n + c->rewrite.maps[MAIL_MAP_RECIPIENT_CANONICAL].n +
               c->rewrite.maps[MAIL_MAP_CANONICAL].n + c->rewrite.n_masquerade_domains >
           0;
}

/* Bits of the uses in a list like rewrite.canonical_classes. */
static unsigned uses_of(char *const *list, size_t n)
{
    static const struct {
        const char *name;
        enum mail_rewrite_what what;
    } classes[] = {
        {"envelope_sender", MAIL_REWRITE_SENDER},
        {"envelope_recipient", MAIL_REWRITE_RECIPIENT},
        {"header_sender", MAIL_REWRITE_HEADER_SENDER},
        {"header_recipient", MAIL_REWRITE_HEADER_RECIPIENT},
    };
    unsigned uses = 0;
    for (size_t i = 0; i < n; i++)
        for (size_t j = 0; j < PR_ARRAY_LEN(classes); j++)
            uses |= strcmp(list[i], classes[j].name) == 0 ? 1u << classes[j].what : 0;
    return uses;
}

/* The domain for names without one must be ours, or their mail would be sent to another server. */
static const char *origin_of(const struct pr_config *c)
{
    if (c->rewrite.origin != NULL)
        return c->rewrite.origin;
    for (size_t i = 0; role_of(c, pr_slice_str(c->hostname)) != MAIL_DOMAIN_OWN && i < c->ingress.n_own_domains; i++)
        if (pr_is_alnum(c->ingress.own_domains[i][0]))
            return c->ingress.own_domains[i];
    return c->hostname;
}

static bool wants_whole(const void *config, const char *table)
{
    const struct pr_conf_table *t = pr_config_table(config, pr_slice_str(table));
    return t != NULL && t->whole_addresses;
}

static bool is_local(const void *config, struct pr_slice domain) { return pr_config_is_local(config, domain); }

void pr_config_rewrite_rules(const struct pr_config *c, struct mail_rewrite_rules *ret)
{
    *ret = (struct mail_rewrite_rules){
        .delimiters = c->rewrite.recipient_delimiter,
        .origin = origin_of(c),
        .host = c->hostname,
        .keeps_domain = c->rewrite.origin == NULL,
        .as_postfix = c->rewrite.as_postfix,
        .role = role_of,
        .wants_whole = wants_whole,
        .data = c,
        .is_local = is_local,
        .config = c,
        .canonical_off = ~uses_of(c->rewrite.canonical_classes, c->rewrite.n_canonical_classes),
        .masquerade = {c->rewrite.masquerade_domains, c->rewrite.n_masquerade_domains, c->rewrite.masquerade_exceptions,
                       c->rewrite.n_masquerade_exceptions, uses_of(c->rewrite.masquerade_classes, c->rewrite.n_masquerade_classes)},
        .expansion_max = c->rewrite.expansion_max,
        .depth_max = c->rewrite.depth_max,
    };
    for (unsigned i = 0; i < MAIL_MAP_NR; i++) {
        ret->maps[i].tables = c->rewrite.maps[i].tables;
        ret->maps[i].n = c->rewrite.maps[i].n;
    }
}

const struct pr_conf_limit *pr_conf_limit_of_provider(const struct pr_config *c, const struct pr_conf_limit *l)
{
    struct pr_slice name = pr_slice_str(l->destination);
    if (!conf_impl(c)->by_site || name.len == 0 || pr_slice_eq_str(name, "*") || pr_mail_is_site(name))
        return NULL;
    const struct pr_conf_provider *p = pr_config_provider(c, name);
    const struct pr_conf_limit *own = p == NULL ? NULL : pr_map_get_str(&conf_impl(c)->limits, pr_slice_str(p->name));
    return own == l ? NULL : own;
}

void pr_config_http_address(const struct pr_config *c, const struct pr_hostport *at, struct pr_buf *out)
{
    if (at->host == NULL)
        return;
    bool any = strcmp(at->host, "*") == 0 || strcmp(at->host, "0.0.0.0") == 0 || strcmp(at->host, "::") == 0;
    const char *host = any ? c->hostname : at->host;
    bool v6 = strchr(host, ':') != NULL;
    pr_buf_printf(out, "%s%s%s:%u", v6 ? "[" : "", host, v6 ? "]" : "", at->port);
}

bool pr_conf_rate_network(const struct pr_conf_ingress_rate *r, struct pr_cidr *ret)
{
    struct conf_fault ignored = {0};
    bool ok = r->by == PR_RATE_CLIENT && pr_conf_parse_cidr(pr_slice_str(r->match), ret, &ignored) == PR_OK;
    pr_conf_fault_fini(&ignored);
    return ok;
}
