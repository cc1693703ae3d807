#include "common/delivery/replies/provider.h"

#include "common/base/alloc.h"
#include "common/conf/delivery/pool_relay.h"
#include "common/conf/delivery/site.h"
#include "common/mail/site.h"
#include "common/sys/ip_text.h"

enum { DOMAIN_MAX = 255 };

/* Domains that everybody knows, under one of their exchangers: so they follow a provider that the operator has named.
 */
static const struct {
    const char *exchanger, *domains[20];
} known[] = {
    {"gmail-smtp-in.l.google.com", {"gmail.com", "googlemail.com"}},
    {"outlook-com.olc.protection.outlook.com",
     {"outlook.com", "hotmail.com", "live.com", "msn.com", "hotmail.co.uk", "hotmail.fr", "hotmail.de", "hotmail.it",
      "hotmail.es", "live.co.uk", "live.fr", "live.de", "live.it", "live.nl", "outlook.fr", "outlook.de", "outlook.es",
      "outlook.it"}},
    {"mta5.am0.yahoodns.net",
     {"yahoo.com", "aol.com", "ymail.com", "rocketmail.com", "yahoo.co.uk", "yahoo.fr", "yahoo.de", "yahoo.it",
      "yahoo.es", "yahoo.ca", "yahoo.com.br"}},
    {"mx01.mail.icloud.com", {"icloud.com", "me.com", "mac.com"}},
    {"smtp-in.orange.fr", {"orange.fr", "wanadoo.fr"}},
};

static struct pr_slice exchanger_of(struct pr_slice domain)
{
    for (size_t i = 0; i < PR_ARRAY_LEN(known) && domain.len > 0; i++)
        for (const char *const *d = known[i].domains; *d != NULL; d++)
            if (**d == domain.ptr[0] && pr_slice_eq_str(domain, *d))
                return pr_slice_str(known[i].exchanger);
    return PR_SLICE_LIT("");
}

bool pr_provider_owns(struct pr_slice domain) { return exchanger_of(domain).len > 0; }

static const struct pr_conf_provider *of_host(const struct pr_config *c, struct pr_slice remote)
{
    struct in6_addr address = {0};
    if (remote.len == 0 || !pr_config_has_sites(c))
        return NULL;
    struct pr_slice rest, host = pr_slice_trim(pr_slice_cut(remote, '[', &rest));
    bool has_address = pr_config_has_networks(c) && pr_ip_parse(pr_slice_cut(rest, ']', &rest), &address);
    uint32_t found = pr_config_providers_of_host(c, host, &address, has_address);
    return found == 0 ? NULL : &c->providers[__builtin_ctz(found)];
}

/* The exchanger goes before the domain, as it does for limits. */
static const struct pr_conf_provider *find(const struct pr_config *c, struct pr_slice domain, struct pr_slice remote)
{
    if (c == NULL || c->n_providers == 0)
        return NULL;
    const struct pr_conf_provider *p = of_host(c, remote);
    p = p != NULL ? p : of_host(c, exchanger_of(domain));
    return p != NULL || domain.len == 0 ? p : pr_config_provider(c, domain);
}

/* A mailbox provider may run the relay too, which does not make it the recipient's. */
static bool is_pool_relay(const struct pr_config *c, struct pr_slice remote)
{
    size_t n = 0;
    const struct pr_conf_route *relays = c == NULL ? NULL : pr_config_pool_relays(c, &n);
    struct pr_slice rest;
    for (size_t i = 0; i < n; i++)
        if (pr_slice_ieq(pr_slice_cut(remote, ' ', &rest), pr_slice_str(relays[i].next_hop.host)))
            return true;
    return false;
}

struct pr_slice pr_provider_of(const struct pr_replies *rules, struct pr_slice domain, struct pr_slice remote)
{
    char lower[DOMAIN_MAX] = "";
    size_t len = PR_MIN(domain.len, sizeof lower);
    for (size_t i = 0; i < len; i++)
        lower[i] = pr_lower(domain.ptr[i]);
    if (is_pool_relay(pr_replies_config(rules), remote))
        remote = PR_SLICE_LIT("");
    const struct pr_conf_provider *p = find(pr_replies_config(rules), pr_slice(lower, len), remote);
    p = p != NULL ? p : find(pr_replies_shipped_providers(rules), pr_slice(lower, len), remote);
    return pr_slice_str(p == NULL ? "" : p->name);
}

struct pr_slice pr_provider_of_destination(const struct pr_replies *rules, struct pr_slice destination)
{
    struct pr_slice hash;
    if (pr_mail_is_site(destination))
        return pr_provider_of(rules, PR_SLICE_LIT(""),
                              pr_slice_cut(pr_slice_from(destination, strlen("mx:")), '~', &hash));
    return pr_provider_of(rules, destination, PR_SLICE_LIT(""));
}
