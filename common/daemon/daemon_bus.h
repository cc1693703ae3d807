/* daemon_bus.h - creates a daemon's bus context, with keys if the configuration has them, and logs refusals.
 *
 * Owns: nothing. Thread: main. Errors: logged. */
#ifndef PR_NET_DAEMON_BUS_H
#define PR_NET_DAEMON_BUS_H

#include "common/base/metrics.h"
#include "common/net/bus/bus.h"
#include "common/daemon/daemon.h"

/* NULL: the keys cannot be used; the reason is logged. */
struct pr_bus_ctx *pr_daemon_bus_new(struct pr_daemon *d, const struct pr_config *c, enum pr_role role);
/* Reads keys and allow-list again after a reload. An error is logged and changes nothing. */
void pr_daemon_bus_reload(struct pr_daemon *d, struct pr_bus_ctx *bus, struct pr_config *c, enum pr_role role);

/* The name of this process on the bus. With keys it is the node that the key is bound to; if the machine has another
 * name, that follows after a slash, so that machines may share a key. Without keys it is `plain`. The caller frees it. */
char *pr_daemon_bus_name(struct pr_bus_ctx *bus, const char *plain);

/* Sets the counter `id`, whose label is one of pr_bus_refused_names. */
void pr_daemon_bus_metrics(struct pr_bus_ctx *bus, struct pr_metrics *m, size_t id);

#endif
