/* half_dead.h - a part that hangs costs no more than one that dies. */
#ifndef SIM_CLUSTER_HALF_DEAD_H
#define SIM_CLUSTER_HALF_DEAD_H

#include "world.h"

/* The seed chooses the fault, the part and the size of the cluster. */
void half_dead_run(struct world *w);

#endif
