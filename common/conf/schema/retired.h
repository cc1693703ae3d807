/* retired.h - settings that a released file may name, and that have no effect.
 *
 * Owns: nothing; all texts are static. Thread: any. Errors: none. */
#ifndef PR_CONF_RETIRED_H
#define PR_CONF_RETIRED_H

#include "common/conf/schema/schema.h"

#define PR_CONF_RETIRED_TEXT "is retired, and has no effect"
#define PR_CONF_RETIRED_HINT "remove it once you no longer need to roll back; the changelog says what applies"

extern const char *const pr_conf_retired[];
extern const size_t pr_conf_n_retired;

/* True for a retired setting, and for a section that had only such settings. */
bool pr_conf_is_retired(const char *path);

#endif
