/* bus_roles.h - the local sockets of the bus, where ingress and deliverer have users of their own (separate_users).
 *
 * Those users cannot enter runtime_dir. So the scheduler binds each local socket a second time, in DIR/roles/open.
 * DIR/roles is closed, so only a process that has got the inner directory from its broker reaches these. The kernel
 * names the user of each connection, and the user decides the role. Thread: any, after pr_bus_ctx_separate. */
#ifndef PR_NET_BUS_ROLES_H
#define PR_NET_BUS_ROLES_H

#include "common/net/bus/bus.h"

/* For a scheduler, before its first socket. Does nothing unless the users exist. */
void pr_bus_ctx_separate(struct pr_bus_ctx *c);
/* That inner directory; the caller frees it. NULL: the address is not local. */
char *pr_bus_role_directory(const char *address);
/* The one in runtime_dir also has the scheduler's API for tenants' credentials, for which the ingress cannot use the
 * admin socket. Its path is no longer than the admin socket's. */
#define PR_ROLES_API_SOCKET "api"
char *pr_bus_role_directory_in(const char *runtime_dir);
/* Makes it if necessary. Returns a descriptor, or -1 with errno. */
int pr_bus_open_role_directory(const char *dir);

#endif
