/* paces.h - a low rate holds in every window of time, and is used. The seed chooses the case and the cluster. */
#ifndef PR_SIM_CLUSTER_PACES_H
#define PR_SIM_CLUSTER_PACES_H

#include "world.h"

void paces_plan(struct world *w);
/* Continues the list `limits`. */
void paces_config(const struct world *w, struct pr_buf *text);
void paces_run(struct world *w);

#endif
