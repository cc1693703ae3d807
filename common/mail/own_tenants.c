#include "common/mail/own_tenants.h"

struct pr_slice pr_own_tenant_at(struct own_tenants own, size_t i)
{
    return pr_slice_str(i == 0 ? "default" : own.names[i - 1]);
}

bool pr_own_tenants_have(struct own_tenants own, struct pr_slice tenant)
{
    for (size_t i = 0; i < own.count && tenant.len > 0; i++)
        if (pr_slice_eq(pr_own_tenant_at(own, i), tenant))
            return true;
    return false;
}

bool pr_own_tenants_share(struct own_tenants own, struct pr_slice a, struct pr_slice b)
{
    return pr_slice_eq(a, b) || (pr_own_tenants_have(own, a) && pr_own_tenants_have(own, b));
}
