/* pool_relay.h - sources that are relays (sources[].via). Owns: nothing. Thread: any. Errors: none. */
#ifndef PR_CONF_POOL_RELAY_H
#define PR_CONF_POOL_RELAY_H

#include "common/conf/config.h"

static inline bool pr_source_is_relay(const struct pr_conf_source *s) { return s != NULL && s->via.text != NULL; }
/* Only a relay can be without one; the system then chooses. */
static inline bool pr_source_has_address(const struct pr_conf_source *s) { return s->ipv4 != NULL || s->ipv6 != NULL; }
/* A relay replaces only MX hosts, and would not apply the options or limits of a route. */
static inline bool pr_route_uses_pool_relays(const struct pr_conf_route *r)
{
    return r->kind == PR_ROUTE_MX && !r->has_own && !r->has_limits;
}

/* NULL: no source of this name is a relay. */
const struct pr_conf_source *pr_config_pool_relay(const struct pr_config *c, struct pr_slice source);
/* The next hops of all such sources. */
const struct pr_conf_route *pr_config_pool_relays(const struct pr_config *c, size_t *ret_n);
bool pr_config_has_pool_relays(const struct pr_config *c);
/* During the load. */
void pr_conf_pool_relays_index(struct pr_config *c);

#endif
