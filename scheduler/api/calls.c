#include "scheduler/api/calls.h"

#include "common/conf/joined.h"
#include "common/join/admin_psk.h"
#include "common/wire/version.h"

struct pr_admin_tls sched_admin_tls_to(struct node *n, const struct pr_config *c, struct pr_slice name,
                                       const struct wire_member *member)
{
    struct pr_slice key = member == NULL ? PR_SLICE_LIT("") : member->key;
    bool by_list = member == NULL || !pr_config_lists_only_addresses(c);
    for (size_t i = 0; by_list && i < c->cluster.n_listed; i++)
        if (pr_slice_eq_str(name, c->cluster.listed[i].name) && c->cluster.listed[i].key != NULL)
            key = pr_slice_str(c->cluster.listed[i].key);
    struct pr_admin_tls t = pr_admin_tls_to_key(n->first_config, key);
    /* After a start the record may be older than the level that the data has reached. */
    t.may_be_old = n->lone_level < WIRE_LEVEL_0_7 && !sched_node_may_use(n, WIRE_LEVEL_0_7);
    return t;
}
