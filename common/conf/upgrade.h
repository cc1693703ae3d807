/* upgrade.h - what a machine can tell from its files about a rolling upgrade. Owns: nothing. Thread: any. */
#ifndef PR_CONF_UPGRADE_H
#define PR_CONF_UPGRADE_H

#include "common/conf/config.h"

/* May a scheduler of 0.6.0 be in the cluster? A command goes by what this machine's scheduler has noted. Otherwise it
 * may while the file has written_for, which stays there until the upgrade is final. */
bool pr_config_may_meet_old(const struct pr_config *c);
/* For the scheduler, which knows. Returns an errno. */
PR_MUST_USE int pr_config_note_old(const struct pr_config *c, bool may_meet_old);

/* For the load, after the decoding. readers: PR_CONF_BY_*. */
void pr_conf_upgrade_derive(struct pr_config *c, unsigned readers);

#endif
