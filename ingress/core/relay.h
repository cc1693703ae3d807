/* relay.h - decides who may send where: trusted clients anywhere, all others only to our own and relay domains. Nothing
 * else permits relaying: not the sender, not a source route, not `%` or `!` in a local-part (RFC 5321 3.6, 7.9).
 *
 * Owns: copies of all names. Thread: changing one, asking any. */
#ifndef PR_INGRESS_CORE_RELAY_H
#define PR_INGRESS_CORE_RELAY_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/slice.h"
#include "common/mail/address.h"

enum ing_relay_kind {
    ING_RELAY_REFUSED,
    ING_RELAY_OWN,     /* our domain, our literal, or <postmaster> */
    ING_RELAY_PARTNER, /* a relay domain */
    ING_RELAY_TRUSTED, /* any domain, because the client is trusted */
};

struct ing_relay;
struct ing_relay *ing_relay_new(uint64_t seed);
/* NULL is a no-op. */
void ing_relay_free(struct ing_relay *r);
/* pattern: exact, or ".x" / "*.x" for everything below x. */
void ing_relay_add(struct ing_relay *r, struct pr_slice pattern, enum ing_relay_kind kind);
/* "[192.0.2.1]" or "[IPv6:...]": an address of this server. */
void ing_relay_add_literal(struct ing_relay *r, struct pr_slice literal);
/* Patterns and literals, as the configuration lists them. */
void ing_relay_add_list(struct ing_relay *r, char *const *patterns, size_t n, enum ing_relay_kind kind);
/* Single addresses that are ours in any domain, because mail for them ends here. data is borrowed. */
void ing_relay_add_addresses(struct ing_relay *r, bool (*is_ours)(const void *data, struct pr_slice mailbox), const void *data);
enum ing_relay_kind ing_relay_decide(const struct ing_relay *r, bool trusted, const struct mail_address *rcpt);
/* Is the recipient only for clients that may relay? So is one with a route in its local part, which the server behind us
 * might follow. listed: a table has its domain. */
bool ing_relay_is_foreign(const struct ing_relay *r, const struct mail_address *rcpt, bool listed);
void ing_relay_allow_routes(struct ing_relay *r, bool allowed);

#endif
