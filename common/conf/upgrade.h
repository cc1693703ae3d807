/* upgrade.h - notes about settings that act differently than in the release that a configuration was written for.
 * They are not among the messages of a load: a file that was free of warnings stays so, and finding them reads tables.
 *
 * Thread: any. Errors: none; files that cannot be read are reported by other checks. */
#ifndef PR_CONF_UPGRADE_H
#define PR_CONF_UPGRADE_H

#include "common/conf/load.h"
#include "common/conf/schema/defaults.h"

/* All have the severity PR_CONF_NOTE, and a hint. The caller frees them. */
struct pr_conf_errors *pr_conf_upgrade_notes(const struct pr_config *c);
/* The defaults that a higher written_for would change in this file, then one without a path. The caller frees them. */
struct pr_conf_default *pr_conf_later_defaults(const struct pr_config *c);
/* Whether written_for is set. */
bool pr_conf_names_release(const struct pr_config *c);
/* The last n warnings were introduced by that release, so they do not fail a strict check of an older file. */
void pr_conf_warned_since(const struct pr_config *c, enum pr_release release, size_t n, struct pr_conf_errors *e);

#endif
