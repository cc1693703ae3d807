/* check_consumers.h - reports what consumers of events would lack on this machine: folders, libraries, valid properties. */
#ifndef PR_DEPLOY_CLI_CHECK_CONSUMERS_H
#define PR_DEPLOY_CLI_CHECK_CONSUMERS_H

#include "common/conf/load.h"

void cli_check_consumers(const struct pr_config *c, struct pr_conf_errors *e);

#endif
