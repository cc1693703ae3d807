/* upgrade.h - notes about settings that act differently than in the release that a configuration was written for.
 * They are not among the messages of a load: a file that was free of warnings stays so, and finding them reads tables.
 *
 * Thread: any. Errors: none; files that cannot be read are reported by other checks. */
#ifndef PR_CONF_UPGRADE_H
#define PR_CONF_UPGRADE_H

#include "common/conf/load.h"

/* All have the severity PR_CONF_NOTE, and a hint. The caller frees them. */
struct pr_conf_errors *pr_conf_upgrade_notes(const struct pr_config *c);

#endif
