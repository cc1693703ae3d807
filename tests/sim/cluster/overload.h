/* overload.h - deliverers that are too slow for a mailing. The seed chooses the cluster, and how the mailing is
 * stopped. */
#ifndef PR_SIM_CLUSTER_OVERLOAD_H
#define PR_SIM_CLUSTER_OVERLOAD_H

#include "world.h"

void overload_run(struct world *w);

#endif
