/* stops.h - runs in which deliverers are stopped in order and never return, and in which volumes are slow. */
#ifndef SIM_STOPS_H
#define SIM_STOPS_H

#include "world.h"

void stops_run(struct world *w, const char *name);
void slow_volumes_run(struct world *w, const char *name);

#endif
