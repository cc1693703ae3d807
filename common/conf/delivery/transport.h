/* transport.h - next hops that are chosen by who sends, or by a table, and not by the recipient's domain alone.
 *
 * The ingress chooses a transport and stores it in the routing key (common/mail/routing_key.h); pr_config_route understands such keys.
 * Owns: nothing. Thread: any. */
#ifndef PR_CONF_TRANSPORT_H
#define PR_CONF_TRANSPORT_H

#include "common/conf/config.h"

#define PR_TRANSPORT_PREFIX "transport:"
static inline bool pr_conf_is_transport(struct pr_slice name) { return pr_slice_starts(name, PR_SLICE_LIT(PR_TRANSPORT_PREFIX)); }

/* Can any mail get a transport? */
bool pr_config_has_transports(const struct pr_config *c);
/* Can the route of a recipient be an error? */
bool pr_config_has_dead_ends(const struct pr_config *c);

struct pr_transport_ask {
    struct pr_slice sender, login, tenant, listener, pool; /* empty: none */
    struct pr_slice recipient; /* asks only the transports with recipient_domains; empty: only the others */
};
/* The first transport in `routes` whose conditions all hold; NULL: none. */
const struct pr_conf_route *pr_config_transport_for(const struct pr_config *c, const struct pr_transport_ask *ask);

/* Reads the value of a routing table, in our form or Postfix's, and appends the transport; nothing for DUNNO. PR_EPARSE: appends why
 * it is none. */
PR_MUST_USE int pr_config_transport_read(const struct pr_config *c, struct pr_slice value, struct pr_buf *out);

/* Appends the routing key of a recipient. own: the transport that a table has for it; general: that of its sender, which only takes
 * the place of the default route. Either may be empty. False: the key would be too long. */
bool pr_config_routing_key(const struct pr_config *c, struct pr_slice domain, struct pr_slice own, struct pr_slice general,
                           struct pr_buf *out);

/* A transport with an entry in `limits` has destinations of its own, "DOMAIN transport:NAME" or "NEXTHOP transport:NAME". Returns that
 * entry; NULL: this is another destination. */
const struct pr_conf_limit *pr_config_transport_limit(const struct pr_config *c, struct pr_slice destination);

#endif
