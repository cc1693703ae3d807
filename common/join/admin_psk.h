/* admin_psk.h - the pre-shared keys with which a cluster's machines use TLS on a scheduler's admin port (README.md).
 *
 * Borrows: results borrow from the configuration. Thread: any. Errors: none; a key that is not valid makes the
 * handshake fail. */
#ifndef PR_JOIN_ADMIN_PSK_H
#define PR_JOIN_ADMIN_PSK_H

#include "common/conf/config.h"
#include "common/net/bus/keys.h"
#include "common/net/client/admin_tls.h"

/* For a call to the scheduler with this public key. It has admin.tls if that is set, and nothing on a bus without
 * keys. */
struct pr_admin_tls pr_admin_tls_to_key(const struct pr_config *c, struct pr_slice key);
/* The same for a scheduler of which only the address is known. It has nothing if this machine has no way to recognise
 * that scheduler. */
struct pr_admin_tls pr_admin_tls_to_address(const struct pr_config *c, const struct pr_hostport *to);
/* Is it an address of this machine's own scheduler? */
bool pr_admin_is_own(const struct pr_config *c, const struct pr_hostport *at);

/* The scheduler's side. False: the identity was not made for a public key. */
bool pr_admin_psk_accept(const struct pr_key_pair *own, struct pr_slice identity, uint8_t ret[PR_ADMIN_PSK_BYTES]);

#endif
