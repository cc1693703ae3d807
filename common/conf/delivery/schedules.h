/* schedules.h - what destinations have of their own about time. Owns: nothing. Thread: any. Errors: none. */
#ifndef PR_CONF_SCHEDULES_H
#define PR_CONF_SCHEDULES_H

#include "common/conf/config.h"

/* The shortest of all limits[].lifetime; 0: there is none. */
uint64_t pr_config_shortest_lifetime(const struct pr_config *c);
/* For the load, before entries of limits[] take values from each other. */
void pr_conf_schedules_index(struct pr_config *c);

#endif
