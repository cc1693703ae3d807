/* paces.h - a low rate holds in every window of time, and is used. The seed chooses the case and the cluster. */
#ifndef PR_SIM_CLUSTER_PACES_H
#define PR_SIM_CLUSTER_PACES_H

#include "world.h"

/* Continues the list `limits`. */
void paces_run(struct world *w);

#endif
