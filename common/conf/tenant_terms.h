/* tenant_terms.h - resolves a tenant from the configuration and from what the cluster has stored (NULL: nothing).
 *
 * An entry of tenants[] with its name replaces the stored tenant. queue.lifetimes[] overrides a stored lifetime, and
 * pools[] a stored pool. What a stored tenant leaves unset comes from the entry "*".
 *
 * Borrows: the configuration. Thread: any. Errors: none. */
#ifndef PR_CONF_TENANT_TERMS_H
#define PR_CONF_TENANT_TERMS_H

#include "common/conf/config.h"

struct cust_tenant;

enum tenant_term { TERM_CONNECTIONS, TERM_RATE, TERM_QUOTA, TERM_RESERVE, TERM_NR };

struct pr_tenant_terms {
    struct pr_conf_tenant limits;       /* without a name */
    bool stored[TERM_NR];               /* the cluster has stored it */
    const struct pr_conf_tenant *entry; /* of the file, which gives the others; may be NULL */
    bool reserve_if_used; /* no setting asks for the reserve, or says that the tenant sends transactional mail */
};

/* The entry of tenants[] with this name, or NULL. */
const struct pr_conf_tenant *pr_config_tenant_entry(const struct pr_config *c, struct pr_slice tenant);
/* What the configuration sets for this name alone. Appends FILE:LINE of the first such setting; false: there is none.
 */
bool pr_config_tenant_overrides(const struct pr_config *c, struct pr_slice tenant, struct cust_tenant *ret,
                                struct pr_buf *where);

void pr_config_tenant_terms(const struct pr_config *c, struct pr_slice tenant, const struct cust_tenant *stored,
                            struct pr_tenant_terms *ret);
/* Appends "tenants[].rate, FILE:12" or "rate of the stored tenant". */
void pr_tenant_terms_where(const struct pr_config *c, const struct pr_tenant_terms *t, enum tenant_term term,
                           struct pr_buf *out);
/* What a tenant with these limits may use of the destination. */
void pr_tenant_terms_share(const struct pr_config *c, const struct pr_tenant_terms *t, struct pr_slice destination,
                           struct pr_tenant_share *ret);
/* stored_ms 0: none is stored for the class. */
uint64_t pr_config_tenant_lifetime(const struct pr_config *c, struct pr_slice tenant, unsigned class_,
                                   uint64_t stored_ms);
/* Returns `stored` if that pool applies to the message, or else the one that it has `named`. It may no longer exist. */
struct pr_slice pr_config_tenant_pool(const struct pr_config *c, struct pr_slice tenant, struct pr_slice sender,
                                      struct pr_slice named, struct pr_slice stored);

#endif
