/* accidents.h - emptied, reverted and cloned machines. Without accidents_new, the hooks do nothing. */
#ifndef SIM_CLUSTER_ACCIDENTS_H
#define SIM_CLUSTER_ACCIDENTS_H

#include "world.h"

/* Before the nodes start. It needs three of them. */
void accidents_new(struct world *w);
void accidents_free(struct world *w);

void accidents_node_starts(struct world *w, unsigned node);
/* False: the Raft frame or image between these nodes is dropped. */
bool accidents_pass(struct world *w, unsigned from, unsigned to, bool of_election);
/* Its disk lacks entries that it has acknowledged. */
bool accidents_took_disk(const struct world *w, unsigned node);

/* In a healed world: a copy of the first deliverer runs for a while, and must get no mail. */
void accidents_clone_deliverer(struct world *w);

#endif
