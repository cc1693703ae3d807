/* reloads.h - the routes change while mail flows, and the daemons read each change in a drawn order, a minute apart. */
#ifndef PR_SIM_CLUSTER_RELOADS_H
#define PR_SIM_CLUSTER_RELOADS_H

#include "world.h"

void reloads_run(struct world *w);
bool reloads_running(void);
/* A job that was given under the limits of this destination is sent to this host. */
void reloads_check(struct world *w, struct pr_slice destination, const char *host);

#endif
