/* auto_connections.c - the ceilings that `connections: auto` gives a destination. */
#include "common/base/alloc.h"
#include "common/conf/delivery/site.h"
#include "common/conf/impl.h"
#include "common/mail/routing_key.h"
#include "common/mail/site.h"

enum {
    SOURCE_AT_PROVIDER = 50,
    SOURCE_ELSEWHERE = 20,
    ALL_AT_NEXT_HOP = 20,
    ALL_AT_OUTLOOK = 500, /* published; as a limit in providers.yaml it would also raise the default of 20 */
    ALL_MAX = 10000,      /* as limits[].connections */
};

static bool is_among(const struct pr_conf_route *hops, size_t n, struct pr_slice name)
{
    for (size_t i = 0; i < n; i++)
        if (pr_slice_eq(name, pr_slice_str(hops[i].text)) ||
            is_among(hops[i].when_blocked, hops[i].n_when_blocked, name))
            return true;
    return false;
}

/* A next hop from a table has a port or a prefix, or is a single word. Only the file can spell one like a domain. */
static bool is_next_hop(const struct pr_config *c, struct pr_slice name)
{
    if (pr_mail_is_site(name) || pr_config_provider_named(c, name) != NULL)
        return false;
    return pr_slice_find(name, ':') != SIZE_MAX || pr_slice_find(name, '[') != SIZE_MAX ||
           pr_slice_find(name, '.') == SIZE_MAX || is_among(c->routes, c->n_routes, name) ||
           is_among(conf_impl(c)->relays, conf_impl(c)->n_relays, name) ||
           is_among(c->delivery.when_blocked, c->delivery.n_when_blocked, name);
}

static bool is_outlook(const struct pr_config *c, const struct pr_conf_provider *p)
{
    return p == pr_config_provider(c, PR_SLICE_LIT("mx:.olc.protection.outlook.com")) ||
           p == pr_config_provider(c, PR_SLICE_LIT("outlook.com"));
}

void pr_config_limit_resolve(const struct pr_config *c, struct pr_slice destination, struct pr_conf_limit *l)
{
    if (l->connections != PR_CONF_AUTO)
        return;
    struct pr_slice name = pr_mail_key_domain(destination);
    const struct pr_conf_provider *p = pr_config_provider(c, name);
    l->was_auto = true;
    if (is_next_hop(c, name)) { /* its capacity does not depend on the number of our addresses */
        l->connections = ALL_AT_NEXT_HOP;
        return;
    }
    if (l->connections_per_source == 0)
        l->connections_per_source = p != NULL ? SOURCE_AT_PROVIDER : SOURCE_ELSEWHERE;
    size_t all = l->connections_per_source * PR_MAX(c->n_sources - conf_impl(c)->n_relays, (size_t)1);
    size_t most = p != NULL && is_outlook(c, p) ? ALL_AT_OUTLOOK : ALL_MAX;
    l->connections = (unsigned)PR_MIN(all, most);
}
