/* conflicts.h - warns where a configuration overrides a stored tenant, or lacks one of its pools.
 *
 * Thread: main. Errors: none; it says so if the tenants cannot be listed. */
#ifndef PR_DEPLOY_CLI_CUSTOMERS_CONFLICTS_H
#define PR_DEPLOY_CLI_CUSTOMERS_CONFLICTS_H

#include "deploy/cli/client/api.h"

void cli_warn_of_tenant_conflicts(struct api *a, const struct pr_config *next);

#endif
