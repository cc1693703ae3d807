/* accidents.h - emptied, reverted and cloned schedulers. */
#ifndef SIM_CLUSTER_ACCIDENTS_H
#define SIM_CLUSTER_ACCIDENTS_H

#include "world.h"

/* They happen until the faults end. It needs three nodes. */
void accidents_begin(struct world *w);
/* Waits until the last one is repaired. */
void accidents_end(struct world *w);

#endif
