/* route_options.h - what a route does otherwise than `delivery` says, and which login applies at its next hop.
 *
 * Owns: nothing. Thread: any. */
#ifndef PR_CONF_ROUTE_OPTIONS_H
#define PR_CONF_ROUTE_OPTIONS_H

#include "common/conf/delivery/policy.h"

/* The entry of delivery.credentials; NULL: none applies. */
const struct pr_conf_credentials *pr_route_credentials(const struct pr_config *c, const struct pr_conf_route *hop,
                                                       struct pr_slice domain);
/* NULL: no table is asked for this next hop. */
const char *pr_route_login_table(const struct pr_config *c, const struct pr_conf_route *hop);
/* Appends the keys to look up there, in order, each with a NUL. */
void pr_route_login_keys(const struct pr_config *c, const struct pr_conf_route *hop, struct pr_slice sender,
                         struct pr_buf *out);
/* For a login that was found there. */
enum pr_hop_login pr_config_table_login(const struct pr_config *c);
/* Are its values logins at next hops, or do they become some through a combined table? */
bool pr_config_is_login_table(const struct pr_config *c, const struct pr_conf_table *t);
struct pr_conf_names pr_route_status_filter(const struct pr_config *c, const struct pr_conf_route *r);
/* False: it has none of its own. Otherwise *ret has them, completed from delivery.checks. */
bool pr_route_checks(const struct pr_config *c, const struct pr_conf_route *r, struct pr_conf_checks *ret);
/* Does the system's resolver find the next hop? dane: its policy needs DNSSEC. */
bool pr_route_is_native(const struct pr_config *c, const struct pr_conf_route *hop, bool dane);

/* During the load. */
void pr_conf_route_options_index(struct pr_config *c);
/* The route of mail for which a table has named both a transport and a next hop. */
struct pr_conf_route pr_conf_route_through(const struct pr_conf_route *transport, const struct pr_conf_route *hop,
                                           struct pr_arena *arena);

#endif
