/* powermta.h - the parts of `postrider migrate powermta`. Thread: main. */
#ifndef PR_DEPLOY_CLI_MIGRATE_BULK_POWERMTA_H
#define PR_DEPLOY_CLI_MIGRATE_BULK_POWERMTA_H

#include "deploy/cli/migrate/bulk/sending.h"

#define POWERMTA_WAITS "retry:4.3.5 The route is not converted: see migration-report.txt"

/* The name of its pool. */
static inline const char *cli_powermta_mta_name(const struct directive *mta)
{
    return strcmp(mta->value, "{default}") == 0 ? "default" : mta->value;
}

/* ---- powermta_domains.c ---- */

void cli_powermta_domains(struct sending *s);
/* A new list of what the pattern of a <domain> stands for. */
json_t *cli_powermta_domains_of(struct sending *s, struct directive *d, const char *pattern);
/* The block's smtp-hosts or route, or NULL. */
struct directive *cli_powermta_hops(const struct directive *block);
/* Gives them to an entry of `routes`, and returns the first; NULL: none can be used. */
const char *cli_powermta_set_hops(struct sending *s, struct directive *block, json_t *route);

/* ---- powermta_routes.c ---- */

/* The `via` of a block whose mail does not leave by its own next hops, and the directive that says so; or NULL. */
const char *cli_powermta_other_route(struct sending *s, struct directive *block, struct directive **ret_by);
/* Before pools are made of the virtual MTAs. */
void cli_powermta_routed_sources(struct sending *s);
/* After the routes of top-level domains. */
void cli_powermta_pool_routes(struct sending *s);

/* ---- powermta_clients.c: listeners, relay rights and logins; after the pools ---- */

void cli_powermta_clients(struct sending *s, const char *dir);

#endif
