/* auth_failures.h - counts failed AUTHs per client network (/24 of IPv4, /64 of IPv6), over all loop threads.
 *
 * Each failure adds one to the network's bucket; the bucket drains at the configured rate and is full at the configured
 * count. While it is full, only generated secrets from that network are checked (auth_credential.c). Refusals then add
 * nothing, so the lock ends in time however often somebody tries. The same wrong password again does not count either:
 * a device with an old password must not lock out its whole office.
 *
 * Owns: a limited number of buckets; the least recently used are dropped first. Thread: any (a lock held for one
 * look-up). */
#ifndef PR_INGRESS_SHELL_AUTH_FAILURES_H
#define PR_INGRESS_SHELL_AUTH_FAILURES_H

#include <netinet/in.h>
#include <stdbool.h>

#include "common/base/clock.h"
#include "common/conf/config.h"

struct guard;
struct guard *ing_guard_new(uint64_t seed);
void ing_guard_free(struct guard *g);
/* rate.count 0: never full. */
bool ing_guard_full(struct guard *g, const struct in6_addr *addr, const struct pr_rate *rate, pr_mono now);
/* said: hash of what the client sent; 0: it cannot be compared with other attempts. */
void ing_guard_failed(struct guard *g, const struct in6_addr *addr, const struct pr_rate *rate, uint64_t said, pr_mono now);

#endif
