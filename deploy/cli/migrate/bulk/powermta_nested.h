/* powermta_nested.h - collects the TLS settings of <domain> blocks, and their routes to the domain's own MX hosts. */
#ifndef PR_DEPLOY_CLI_MIGRATE_BULK_POWERMTA_NESTED_H
#define PR_DEPLOY_CLI_MIGRATE_BULK_POWERMTA_NESTED_H

#include "deploy/cli/migrate/bulk/sending.h"

struct nested_domains {
    struct nested_domain *items;
    size_t n, cap;
};

/* own_mx: the block's route, if it is such a one; or NULL. */
void cli_powermta_nested_add(struct sending *s, struct nested_domains *all, const struct directive *block,
                             const struct scope *scope, struct directive *own_mx);
/* Converts and frees them. The other routes must have been added. */
void cli_powermta_nested_finish(struct sending *s, struct nested_domains *all);

#endif
