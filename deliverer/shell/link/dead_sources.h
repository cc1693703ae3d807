/* dead_sources.h - the sources from which this deliverer reaches nobody (core/reach.h). Any lane may find one; then all
 * withdraw it from the schedulers, and the operator is told. Thread: any; it has a lock. */
#ifndef PR_DELIVERER_SHELL_DEAD_SOURCES_H
#define PR_DELIVERER_SHELL_DEAD_SOURCES_H

#include "deliverer/core/reach.h"

struct dlv_dead_sources *dlv_dead_sources_new(void);
void dlv_dead_sources_free(struct dlv_dead_sources *all);
bool dlv_dead_sources_has(struct dlv_dead_sources *all, const char *source);
/* Their data is the worker. */
extern const struct dlv_source_ops dlv_dead_sources_ops;

#endif
