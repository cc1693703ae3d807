#include "scheduler/shard/limits/plan_reserve.h"

#include "common/conf/tenant_terms.h"
#include "common/customers/plan.h"
#include "common/customers/rights.h"
#include "scheduler/shard/customers.h"

enum { CREDENTIALS_READ = 100 };

/* True in doubt. A tenant that has no credential for sending gets its mail in by other ways, in any class. */
static bool may_send_transactional(struct customers *customers, struct pr_slice tenant)
{
    const struct cust_query query = {CUST_CREDENTIAL, tenant, .limit = CREDENTIALS_READ};
    struct pr_arena arena = {0};
    struct cust_page page = {0};
    bool sends = false, may = sched_customers_list(customers, &query, &arena, &page) != 0 || page.more;
    for (size_t i = 0; i < page.n && !may; i++) {
        const struct cust_credential *c = &page.items[i].as_credential;
        sends = sends || c->may_send;
        may = c->may_send && pr_credential_confine(c, MAIL_CLASS_TRANSACTIONAL) == MAIL_CLASS_TRANSACTIONAL;
    }
    pr_arena_fini(&arena);
    return may || !sends;
}

struct cust_tenant sched_plan_in_force(struct customers *customers, const struct pr_config *config,
                                       struct pr_slice tenant, struct cust_tenant plan)
{
    struct pr_tenant_terms terms;
    if (customers == NULL || !plan_is_set(&plan) || plan.has_reserve || config->ingress.transactional_reserve == 0)
        return plan;
    pr_config_tenant_terms(config, tenant, &plan, &terms);
    if (terms.reserve_if_used && !may_send_transactional(customers, tenant)) {
        plan.has_reserve = true;
        plan.reserve_percent = 0;
    }
    return plan;
}
