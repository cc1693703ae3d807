#include "common/conf/delivery/site.h"

#include "common/base/alloc.h"
#include "common/conf/impl.h"
#include "common/mail/address.h"
#include "common/mail/routing_key.h"
#include "common/mail/site.h"

static struct pr_slice exchangers_of(const char *domain)
{
    struct pr_slice text = pr_slice_str(domain == NULL ? "" : domain);
    return pr_mail_is_site(text) ? pr_slice_from(text, 3) : PR_SLICE_LIT("");
}

bool pr_config_has_networks(const struct pr_config *c)
{
    bool any = false;
    for (size_t i = 0; i < c->n_providers; i++)
        any = any || c->providers[i].n_networks > 0;
    return any;
}

bool pr_conf_names_sites(const struct pr_config *c)
{
    bool any = pr_config_has_networks(c);
    for (size_t i = 0; i < c->n_limits; i++)
        any = any || exchangers_of(c->limits[i].destination).len > 0;
    for (size_t i = 0; i < c->n_providers; i++)
        for (size_t d = 0; d < c->providers[i].n_domains; d++)
            any = any || exchangers_of(c->providers[i].domains[d]).len > 0;
    return any;
}

void pr_conf_sites_index(struct pr_config *c) { conf_impl(c)->by_site = pr_conf_names_sites(c); }

bool pr_config_has_sites(const struct pr_config *c) { return conf_impl(c)->by_site; }

bool pr_config_by_site(const struct pr_config *c, struct pr_slice domain)
{
    return conf_impl(c)->by_site && strcmp(pr_config_limit(c, pr_mail_key_domain(domain))->destination, "*") == 0 &&
           pr_config_route(c, domain)->kind == PR_ROUTE_MX && !pr_config_route(c, domain)->has_limits &&
           !pr_slice_starts(domain, PR_SLICE_LIT("["));
}

bool pr_config_lacks_site(const struct pr_config *c, struct pr_slice destination)
{
    return pr_config_by_site(c, destination) && !pr_mail_is_site(destination) && pr_config_provider_named(c, destination) == NULL &&
           strcmp(pr_config_limit(c, PR_SLICE_LIT("mx:*"))->destination, "*") != 0 && !pr_config_has_next_hop(c, destination);
}

static bool has(const struct pr_conf_provider *p, struct pr_slice host)
{
    for (size_t i = 0; i < p->n_domains; i++) {
        struct pr_slice pattern = exchangers_of(p->domains[i]);
        if (pattern.len > 0 && pr_mail_domain_match(host, pattern))
            return true;
    }
    return false;
}

uint32_t pr_config_providers_of_host(const struct pr_config *c, struct pr_slice host, const struct in6_addr *addrs, size_t n)
{
    uint32_t found = 0;
    for (size_t i = 0; i < PR_MIN(c->n_providers, (size_t)32); i++) {
        const struct pr_conf_provider *p = &c->providers[i];
        size_t at = 0;
        while (at < n && pr_cidrs_contain(p->networks, p->n_networks, &addrs[at]))
            at++;
        found |= p->name != NULL && ((n > 0 && at == n) || has(p, host)) ? 1u << i : 0;
    }
    return found;
}

/* All exchangers must match: a domain with a backup elsewhere must not mix two providers. */
static const struct pr_conf_provider *provider_of(const struct pr_config *c, const struct pr_slice *hosts, size_t n)
{
    for (size_t i = 0; i < c->n_providers; i++) {
        size_t at = 0;
        while (at < n && has(&c->providers[i], hosts[at]))
            at++;
        if (n > 0 && at == n)
            return &c->providers[i];
    }
    return NULL;
}

void pr_config_site(const struct pr_config *c, struct pr_slice domain, struct pr_slice site, const struct pr_slice *hosts,
                    size_t n, struct pr_buf *out)
{
    const struct pr_conf_provider *p = provider_of(c, hosts, n);
    if (p == NULL)
        p = pr_config_provider(c, domain);
    if (p != NULL) /* destinations are in lower case */
        pr_mail_domain_normalize(pr_slice_str(p->name), out);
    else
        pr_buf_add(out, strcmp(pr_config_limit(c, site)->destination, "*") == 0 ? domain : site);
}
