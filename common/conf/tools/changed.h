/* changed.h - which settings the file changes. Thread: any. */
#ifndef PR_CONF_CHANGED_H
#define PR_CONF_CHANGED_H

#include "common/conf/config.h"

/* Does the file give the setting another value than its default? element: the entry of a list of maps that has it, or NULL. */
bool pr_config_changes(const struct pr_config *c, const char *path, const void *element);

#endif
