/* limits.h - counts connections per listener and per client, over all loop threads.
 *
 * Owns: its counters. Thread: any (a lock; held for one look-up per connection). */
#ifndef PR_INGRESS_SHELL_LIMITS_H
#define PR_INGRESS_SHELL_LIMITS_H

#include <netinet/in.h>
#include <stdbool.h>

#include "common/conf/config.h"

struct limits;
struct limits *ing_limits_new(uint64_t seed);
void ing_limits_free(struct limits *l);
/* The listener's max_connections, or fewer if the process may not open so many files. */
unsigned ing_limits_most(const struct pr_conf_listener *at);
/* A client is an IPv4 address or a /64 of IPv6. addr: NULL if unknown; then only the listener's limit applies. Counts
 * the connection in any case; false: over a limit. */
bool ing_limits_enter(struct limits *l, const struct pr_conf_listener *at, const struct in6_addr *addr);
/* The same for something else than a listener, with `max` for each client. `what` must be no name of a listener. */
bool ing_limits_hold(struct limits *l, const char *what, const struct in6_addr *addr, unsigned max);
/* Number of present connections of the listener; with addr, of that client. */
size_t ing_limits_count(struct limits *l, const char *listener, const struct in6_addr *addr);
void ing_limits_leave(struct limits *l, const char *listener, const struct in6_addr *addr);

#endif
