/* own_tenants.h - the operator's own tenants, which share a suppression list and their sending domains.
 *
 * Each entry stays under the tenant that it came from, and readers look under all these names. So earlier entries
 * count at once, and nothing has to move when a name is added. Pure. */
#ifndef PR_MAIL_OWN_TENANTS_H
#define PR_MAIL_OWN_TENANTS_H

#include "common/base/slice.h"

/* "default" and the names, which are borrowed from a configuration. Zeroed, nobody shares anything. */
struct own_tenants {
    char *const *names;
    size_t count; /* includes "default" */
};

struct pr_slice pr_own_tenant_at(struct own_tenants own, size_t i);
bool pr_own_tenants_have(struct own_tenants own, struct pr_slice tenant);
/* Whether both are the same tenant, or both are the operator's. */
bool pr_own_tenants_share(struct own_tenants own, struct pr_slice a, struct pr_slice b);

#endif
