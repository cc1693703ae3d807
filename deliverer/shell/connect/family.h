/* family.h - the IPv4 and IPv6 addresses of a source each have their own standing. A refusal of one is a back-off of
 * the source "NAME/ipv6" or "NAME/ipv4", during which mail uses the other. If that is refused too, the source waits. */
#ifndef PR_DELIVERER_SHELL_FAMILY_H
#define PR_DELIVERER_SHELL_FAMILY_H

#include "deliverer/shell/connect/conn.h"

/* Removes the targets from `first` on that a refused address would connect to, unless there are no others. */
void dlv_family_choose(struct conn *c, struct dlv_route *r, size_t first);
/* Sets c->other_family. */
void dlv_family_connected(struct conn *c, const struct dlv_route *r);
/* The host has refused our address. True: the other one takes over. for_ms 0: no rule says how long. */
bool dlv_family_refused(struct conn *c, struct pr_slice rule, uint64_t for_ms, struct pr_slice reply);

#endif
