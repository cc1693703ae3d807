/* suppliers.h - which node of a cluster supplies a shard for a backup. Thread: main. */
#ifndef PR_DEPLOY_CLI_COMMANDS_BACKUP_SUPPLIERS_H
#define PR_DEPLOY_CLI_COMMANDS_BACKUP_SUPPLIERS_H

#include "deploy/cli/client/cluster_view.h"

struct supplier_wish {
    uint32_t shard;
    const char *wanted;  /* the node of --node, or NULL */
    bool rescue;         /* a shard needs no leader; without one, its newest replica is taken */
    const json_t *tried; /* an object with the names of nodes that have failed */
};
/* The name of a node that has answered and has a replica; borrowed from the view. NULL: there is none. */
const char *cli_supplier_of(const struct cluster_view *v, const struct supplier_wish *w);
/* The last log entry that any replica has applied; 0: there is none. */
uint64_t cli_suppliers_position(const struct cluster_view *v, uint32_t shard);
/* Says why there is none, and where the replicas are. */
void cli_supplier_say_none(const struct cluster_view *v, const struct supplier_wish *w);

#endif
