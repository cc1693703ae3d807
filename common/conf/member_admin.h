/* member_admin.h - where the admin API of a member of the cluster is, as seen from this machine.
 *
 * Borrows: the result is in the configuration or in the arena. Thread: any. Errors: none. */
#ifndef PR_CONF_MEMBER_ADMIN_H
#define PR_CONF_MEMBER_ADMIN_H

#include "common/base/arena.h"
#include "common/conf/config.h"

/* What the cluster's record has of a member. */
struct pr_member_addresses {
    struct pr_slice name, admin, address;
};

static inline bool pr_hostport_is_set(const struct pr_hostport *at)
{
    return at->host != NULL || at->unix_path != NULL;
}

/* Could a value of admin.oidc not be read? Then none of it is used. */
bool pr_config_oidc_is_lost(const struct pr_config *c);
/* Are any configured, of our own or of an identity provider? */
bool pr_config_admin_has_tokens(const struct pr_config *c);
/* Can other machines connect to it? */
bool pr_hostport_is_on_network(const struct pr_hostport *at);
/* Could a value of admin.tls not be read (parse/lost.h)? */
bool pr_config_admin_tls_is_lost(const struct pr_config *c);
/* Do the schedulers' admin APIs speak TLS over TCP? Also true if a value is lost. */
bool pr_config_admin_has_tls(const struct pr_config *c);

/* cluster.nodes has precedence. A member that listens on all addresses is reached at the host of its bus address.
 * All zero: unknown. */
struct pr_hostport pr_config_member_admin(const struct pr_config *c, const struct pr_member_addresses *m,
                                          struct pr_arena *arena);

/* The token that this machine shows to other nodes; NULL: it has none. */
const char *pr_config_admin_token(const struct pr_config *c);

#endif
